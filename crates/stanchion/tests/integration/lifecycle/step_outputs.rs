//! Step outputs stay readable in the status, as in 0.3.0, unless they may derive from a Secret.

use crate::lifecycle::support::{APPLICATIONS, Cluster, eventually, to_json};
use object::{Value, yaml};

#[test]
fn only_outputs_that_derive_from_a_secret_are_sealed() {
    let cluster = Cluster::start(&["--manager"]);
    let fixture = yaml::parse(include_bytes!("step_outputs.yaml")).unwrap();
    cluster.wait_for(APPLICATIONS);
    for entry in fixture.get("objects").and_then(Value::as_array).unwrap() {
        let collection = entry.str_at(&["collection"]).unwrap();
        cluster.ok("POST", collection, &object::json::to_string(entry.get("object").unwrap()));
    }
    let path = format!("{APPLICATIONS}/outputs");
    let wait_for = |phase: &str| eventually(phase, || cluster.get(&path).str_at(&["status", "status"]) == Some(phase));
    // The later steps know only from the stored outputs what is confidential.
    wait_for("workflowSuspending");
    cluster.cli("app resume outputs");
    wait_for("running");

    let mut outputs = cluster.get(&path).remove_at(&["status", "workflow", "outputs"]).unwrap();
    for value in outputs.as_object_mut().unwrap().values_mut().filter(|value| confidential::is_sealed(value)) {
        *value = "sealed".into();
    }
    assert_eq!(object::json::to_string(&outputs), object::json::to_string(fixture.get("outputs").unwrap()));
    let copy = cluster.get("/api/v1/namespaces/default/configmaps/copy");
    assert_eq!(object::json::to_string(copy.get("data").unwrap()), to_json("password: TEST-PASSWORD"));
}
