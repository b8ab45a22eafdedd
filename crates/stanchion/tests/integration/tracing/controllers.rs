//! Stanchion's own controllers create, update and delete their objects, with and without faults.

use super::{PATIENCE, PROGRAM, Traced};
use object::{Value, json, yaml};
use std::collections::BTreeSet;
use std::process::Command;
use std::time::{Duration, Instant};
use trace::record::{Action, Request};

const FLAGS: [&str; 6] = [
    "--manager",
    "--workloads=simulated",
    "--simulated-nodes=2",
    "--simulated-pod-start=20ms",
    "--simulated-pod-run=20ms",
    "--log-level=error",
];

/// Repeats a write that admission rejects until the controllers have caught up.
async fn write(t: &mut Traced, method: &str, path: &str, body: &str) {
    let start = Instant::now();
    loop {
        let (code, status) = t.send(method, path, body).await;
        if code < 300 {
            return;
        }
        assert!(start.elapsed() < PATIENCE, "{method} {path}: {}", json::to_string(&status));
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
}

async fn wait_for(t: &mut Traced, state: &str) {
    let start = Instant::now();
    for line in state.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let [path, field, expected] = line.splitn(3, ' ').collect::<Vec<_>>()[..] else { panic!("{line}") };
        let field: Vec<&str> = field.split('.').collect();
        let read = |object: &Value| object.at(&field).cloned().unwrap_or_default();
        loop {
            let object = t.send("GET", path, "").await.1;
            let items = object.get("items").and_then(Value::as_array);
            let found = items.map_or_else(|| read(&object), |items| Value::Array(items.iter().map(read).collect()));
            if json::to_string(&found) == expected {
                break;
            }
            if start.elapsed() > PATIENCE {
                t.scratch.disable_cleanup(true);
                panic!("{line}: found {}; see the trace in {}", json::to_string(&found), t.directory().display());
            }
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
}

fn scenario(version: &str) -> Value {
    let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/integration/tracing/controllers.yaml");
    yaml::parse(std::fs::read_to_string(file).unwrap().replace("VERSION", version).as_bytes()).unwrap()
}

fn list(scenario: &Value, key: &str) -> Vec<Value> {
    scenario.get(key).unwrap().as_array().unwrap().to_vec()
}

async fn apply(t: &mut Traced, mut object: Value) {
    let path = object.remove_at(&["path"]).unwrap().as_str().unwrap().to_owned();
    object.metadata_mut().insert("name", path.rsplit('/').next());
    write(t, "APPLY", &path, &json::to_string(&object)).await;
}

async fn run_scenario(t: &mut Traced) {
    for scenario in ["1", "2"].map(scenario) {
        for object in list(&scenario, "objects") {
            apply(t, object).await;
        }
        wait_for(t, scenario.str_at(&["state"]).unwrap()).await;
    }
    for deletion in list(&scenario("2"), "deletions") {
        write(t, "DELETE", deletion.str_at(&["path"]).unwrap(), "").await;
        wait_for(t, deletion.str_at(&["state"]).unwrap()).await;
    }
    let requests = t.requests();
    let is_read = |request: &&Request| matches!(request.verb.as_str(), "get" | "list" | "watch");
    assert_eq!(requests.iter().find(|request| request.code == 499 && !is_read(request)), None, "a write was cancelled");
    let recorded = format!("{requests:?}");
    assert!(!recorded.contains("hunter") && !recorded.contains("aHVudGVy"), "the trace has the value of a Secret");
}

#[tokio::test]
async fn the_report_has_no_finding_about_the_controllers() {
    let mut t = Traced::start("", &FLAGS);
    run_scenario(&mut t).await;
    let report = Command::new(PROGRAM).args(["trace", "report"]).arg(t.directory()).output().unwrap();
    assert!(report.status.success(), "{}", String::from_utf8_lossy(&[report.stdout, report.stderr].concat()));
    // The report tolerates no-op writes that are spread over time. These would come from the server's defaults.
    let mut effects = t.requests().into_iter().flat_map(|request| request.effects);
    let has_defaults = |resource: &str| ["limitranges", "networkpolicies"].contains(&resource);
    assert_eq!(effects.find(|effect| effect.action == Action::Unchanged && has_defaults(&effect.resource)), None);
}

#[tokio::test]
async fn the_controllers_converge_under_faults() {
    let rules = list(&scenario("1"), "faults");
    let faults = object::map! { "seed" => (test_seed::vary(36) % (1 << 62)) as i64, "rules" => rules.clone() };
    let mut t = Traced::start(&json::to_string(&faults.into()), &FLAGS);
    run_scenario(&mut t).await;
    let fired: BTreeSet<u32> = t.requests().iter().filter_map(|request| Some(request.fault?.rule)).collect();
    assert_eq!(fired.len(), rules.len());
}

#[tokio::test]
async fn one_failed_request_neither_fails_a_permit_nor_waits_for_a_resync() {
    // A permit is applied twice: as a dry run, and when it is activated.
    let rules = "
rules:
- {clients: [capsule], fault: internal-error, verbs: [patch], names: [permit-1], resources: [configmaps], times: 1}
- {clients: [capsule], fault: lost-response, verbs: [patch], names: [permit-1], resources: [configmaps], times: 1}
- {clients: [capsule], fault: too-many-requests, names: [replica-1], times: 2}
- {clients: [capsule], fault: internal-error, verbs: [list], resources: [configmaps], namespaces: [default], times: 2}
";
    let mut t = Traced::start(rules, &["--manager", "--log-level=error"]);
    let scenario = scenario("1");
    let is_tenancy = |line: &str| ["permit", "secrets"].iter().any(|part| line.contains(part));
    for object in
        list(&scenario, "objects").into_iter().take_while(|object| object.str_at(&["kind"]) != Some("Application"))
    {
        apply(&mut t, object).await;
    }
    let lines = scenario.str_at(&["state"]).unwrap().lines().filter(|line| line.contains("solar") && is_tenancy(line));
    wait_for(&mut t, &lines.collect::<Vec<_>>().join("\n")).await;
    // Only this copy shows that the list has succeeded after its faults.
    wait_for(&mut t, r#"/api/v1/namespaces/solar/configmaps/source kind "ConfigMap""#).await;
    assert_eq!(t.requests().iter().filter(|request| request.fault.is_some()).count(), 6);
}

#[tokio::test]
async fn a_rollout_continues_after_a_failed_scale_down() {
    // The first update of a ReplicaSet scales the old one down, because the new one is created with its size.
    let rules = "rules: [{clients: ['*/deployment-controller'], fault: internal-error, verbs: [update], resources: [replicasets], times: 5}]";
    let mut t = Traced::start(rules, &FLAGS[1..]);
    let path = "/apis/apps/v1/namespaces/default/deployments/web";
    for (image, generation) in [("web:1", 1), ("web:2", 2)] {
        let deployment = format!(
            "{{path: {path}, apiVersion: apps/v1, kind: Deployment, spec: {{selector: {{matchLabels: {{app: web}}}},
              template: {{metadata: {{labels: {{app: web}}}}, spec: {{containers: [{{name: web, image: '{image}'}}]}}}}}}}}"
        );
        apply(&mut t, yaml::parse(deployment.as_bytes()).unwrap()).await;
        let state = format!("{path} status.observedGeneration {generation}\n{path} status.updatedReplicas 1");
        wait_for(&mut t, &format!("{state}\n{path} status.replicas 1\n{path} status.availableReplicas 1")).await;
    }
    assert_eq!(t.requests().iter().filter(|request| request.fault.is_some()).count(), 5);
}
