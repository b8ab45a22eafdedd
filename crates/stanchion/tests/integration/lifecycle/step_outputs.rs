//! Step outputs stay readable in the status, as in 0.3.0, unless they may derive from a Secret.

use crate::lifecycle::support::{APPLICATIONS, Cluster, eventually, to_json};
use object::{Value, yaml};

/// Creates the objects of a fixture, runs its Application `outputs` through one suspension, and compares the outputs.
fn run(fixture: &[u8]) -> Cluster {
    let cluster = Cluster::start(&["--manager"]);
    let fixture = yaml::parse(fixture).unwrap();
    cluster.wait_for(APPLICATIONS);
    for entry in fixture.get("objects").and_then(Value::as_array).unwrap() {
        let collection = entry.str_at(&["collection"]).unwrap();
        cluster.ok("POST", collection, &object::json::to_string(entry.get("object").unwrap()));
    }
    let path = format!("{APPLICATIONS}/outputs");
    let wait_for = |phase: &str| eventually(phase, || cluster.get(&path).str_at(&["status", "status"]) == Some(phase));
    // The later steps know only from the stored outputs which values are confidential.
    wait_for("workflowSuspending");
    cluster.cli("app resume outputs");
    wait_for("running");

    let mut outputs = cluster.get(&path).remove_at(&["status", "workflow", "outputs"]).unwrap();
    for value in outputs.as_object_mut().unwrap().values_mut().filter(|value| confidential::is_sealed(value)) {
        *value = "sealed".into();
    }
    assert_eq!(object::json::to_string(&outputs), object::json::to_string(fixture.get("outputs").unwrap()));
    cluster
}

#[test]
fn only_outputs_that_derive_from_a_secret_are_sealed() {
    let cluster = run(include_bytes!("step_outputs.yaml"));
    let copy = cluster.get("/api/v1/namespaces/default/configmaps/copy");
    assert_eq!(object::json::to_string(copy.get("data").unwrap()), to_json("password: TEST-PASSWORD"));
}

#[test]
fn a_password_that_components_pass_to_each_other_stays_sealed_after_a_wait() {
    run(include_bytes!("step_outputs_of_components.yaml"));
}
