//! Tests of the `simulate` command. `scripts/test simulator/seeds` runs the generated seeds.
#![allow(clippy::unwrap_used)]

use std::path::Path;
use std::process::Command;

/// Runs the command, and returns its exit code and its output.
fn simulate(arguments: &[&str]) -> (Option<i32>, String) {
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_simulate"));
    let output = command.args(arguments).arg("--output").arg(directory.path()).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Replays each scenario in a directory of the crate.
fn replay_all(directory: &str) -> Vec<(String, Option<i32>, String)> {
    let files = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join(directory)).unwrap();
    let replay = |path: std::path::PathBuf| {
        let (code, output) = simulate(&["replay", path.to_str().unwrap()]);
        (path.display().to_string(), code, output)
    };
    let results: Vec<_> = files.map(|entry| replay(entry.unwrap().path())).collect();
    assert!(!results.is_empty(), "{directory} has no scenario");
    results
}

#[test]
fn a_seed_writes_the_same_trace_in_another_process() {
    let from = test_seed::vary(0).to_string();
    let (_, output) = simulate(&["run", "--from", &from, "--seeds", "6", "--twice", "--no-shrink"]);
    assert!(output.contains("6 seeds:") && !output.contains("not deterministic"), "{output}");
}

#[test]
fn saved_regressions_pass() {
    for (file, code, output) in replay_all("scenarios/fixed") {
        assert_eq!(code, Some(0), "{file}: {output}");
    }
}

#[test]
fn a_file_that_is_no_scenario_is_an_error() {
    let (code, output) = simulate(&["replay", concat!(env!("CARGO_MANIFEST_DIR"), "/Cargo.toml")]);
    assert!(code == Some(2) && output.contains("failed to read"), "{output}");
}

#[test]
fn a_run_that_tests_nothing_is_an_error() {
    assert_eq!(simulate(&["run", "--seeds", "0"]).0, Some(2));
    let file = tempfile::NamedTempFile::new().unwrap();
    let misspelt = r#"{"Inject": {"Outage": {"resource": "tenant", "seconds": 1}}},
        {"Do": ["Admin", {"Delete": "Tenat/solar"}]}, {"Wait": {"AfterWrite": 9999}}"#;
    for (steps, message) in [("", "has no steps"), (misspelt, r#"set "ineffective": 3"#)] {
        let scenario = format!(r#"{{"seed": 1, "topology": "InServer", "target": "Manager", "steps": [{steps}]}}"#);
        std::fs::write(&file, scenario).unwrap();
        let (code, output) = simulate(&["replay", file.path().to_str().unwrap()]);
        assert!(code == Some(2) && output.contains(message), "{output}");
    }
}
