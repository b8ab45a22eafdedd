//! Stanchion's own controllers create, update and delete their objects, with and without faults.

use super::{PATIENCE, PROGRAM, Traced};
use object::{Value, json, yaml};
use std::collections::BTreeSet;
use std::process::Command;
use std::time::{Duration, Instant};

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

async fn run_scenario(t: &mut Traced) {
    for scenario in ["1", "2"].map(scenario) {
        for mut object in list(&scenario, "objects") {
            let path = object.remove_at(&["path"]).unwrap().as_str().unwrap().to_owned();
            object.metadata_mut().insert("name", path.rsplit('/').next());
            write(t, "APPLY", &path, &json::to_string(&object)).await;
        }
        wait_for(t, scenario.str_at(&["state"]).unwrap()).await;
    }
    for deletion in list(&scenario("2"), "deletions") {
        write(t, "DELETE", deletion.str_at(&["path"]).unwrap(), "").await;
        wait_for(t, deletion.str_at(&["state"]).unwrap()).await;
    }
    let recorded = format!("{:?}", t.requests());
    assert!(!recorded.contains("hunter") && !recorded.contains("aHVudGVy"), "the trace has the value of a Secret");
}

#[tokio::test]
async fn the_report_has_no_finding_about_the_controllers() {
    let mut t = Traced::start("", &FLAGS);
    run_scenario(&mut t).await;
    let report = Command::new(PROGRAM).args(["trace", "report"]).arg(t.directory()).output().unwrap();
    if std::env::var_os("KEEP").is_some() {
        t.scratch.disable_cleanup(true);
        println!("{}", t.directory().display());
    }
    assert!(report.status.success(), "{}", String::from_utf8_lossy(&[report.stdout, report.stderr].concat()));
}

#[tokio::test]
async fn the_controllers_converge_under_faults() {
    let rules = list(&scenario("1"), "faults");
    let faults = object::map! { "seed" => (test_seed::vary(36) % (1 << 62)) as i64, "rules" => rules.clone() };
    let mut t = Traced::start(&json::to_string(&faults.into()), &FLAGS);
    run_scenario(&mut t).await;
    if std::env::var_os("KEEP").is_some() {
        t.scratch.disable_cleanup(true);
        println!("{}", t.directory().display());
    }
    let fired: BTreeSet<u32> = t.requests().iter().filter_map(|request| Some(request.fault?.rule)).collect();
    assert_eq!(fired.len(), rules.len());
}
