//! The behaviour of the command itself.

use crate::support::simulate;

#[test]
fn a_seed_writes_the_same_trace_in_another_process() {
    let from = test_seed::vary(0).to_string();
    let (_, output) = simulate(&["run", "--from", &from, "--seeds", "6", "--twice", "--no-shrink"]);
    assert!(output.contains("6 seeds:") && !output.contains("not deterministic"), "{output}");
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

#[test]
fn a_replay_that_skips_a_promise_is_an_error() {
    let fault = r#"{"Episode": "name"}, {"Inject": {"Crash": {"seconds": 1}}}"#;
    let interrupted =
        format!(r#"{fault}, {{"Expect": {{"Rejects": ["Admin", {{"Delete": "Tenant/solar"}}, "protected"]}}}}"#);
    let invisible = r#"{"Episode": "name"}, {"Expect": {"Is": ["Lease/default/leader", null]}}"#;
    let file = tempfile::NamedTempFile::new().unwrap();
    for (steps, message) in [(interrupted.as_str(), "promises were not checked"), (invisible, "step 2: the oracles")] {
        let scenario = format!(r#"{{"seed": 1, "topology": "InServer", "target": "Manager", "steps": [{steps}]}}"#);
        std::fs::write(&file, scenario).unwrap();
        let (code, output) = simulate(&["replay", file.path().to_str().unwrap()]);
        assert!(code == Some(2) && output.contains(message), "{output}");
    }
}

#[test]
fn a_selection_without_an_effect_is_an_error() {
    for flags in ["--groups charts", "--episodes moved-data", "--workload episodes --groups permits"] {
        let arguments = Vec::from_iter(["run", "--seeds", "1"].into_iter().chain(flags.split(' ')));
        assert_eq!(simulate(&arguments).0, Some(2), "{flags}");
    }
}

#[test]
fn a_run_names_the_groups_that_it_leaves_out() {
    let (code, output) = simulate(&["run", "--workload", "mixed", "--groups", "permits", "--seeds", "1"]);
    let omitted = output.lines().find_map(|line| line.strip_prefix("groups that were not run: ")).unwrap_or_default();
    assert!(code == Some(0) && omitted.starts_with("replications,applications,moves,"), "{output}");
    assert_eq!(simulate(&["run", "--groups", "permit"]).0, Some(2));
}
