//! Injected faults as an HTTP client sees them. `clients/go` checks them with client-go.

use super::{MAPS, PATIENCE, PROGRAM, Traced, outline, request};
use http_body_util::BodyExt;
use object::json;
use std::io::{BufRead, BufReader};
use std::process::{Command, Stdio};

#[tokio::test]
async fn faults_hit_the_selected_requests_and_are_marked() {
    let rules = "
rules:
- {fault: lost-response, verbs: [create], skip: 1, times: 1}
- {fault: conflict, names: [a], times: 2}
- {fault: too-many-requests, verbs: [get], times: 1}
- {fault: internal-error, verbs: [delete], clients: [test], times: 1}
- {fault: delay, verbs: [delete], delay: 1h}
";
    let mut t = Traced::start(rules, &[]);
    let path = format!("{MAPS}/a");
    let created = t.must("POST", MAPS, "{metadata: {name: a}}").await;
    for name in ["a", "b", "b"] {
        t.send("POST", MAPS, &format!("{{metadata: {{name: {name}}}}}")).await;
    }
    t.send("PUT", &path, &json::to_string(&created)).await;
    t.send("PUT", &path, &json::to_string(&created)).await;
    let patched = t.must("PATCH", &path, "{data: {k: v}}").await;
    t.send("PATCH", &path, &format!("{{metadata: {{resourceVersion: '{}'}}}}", patched.meta_str("resourceVersion")))
        .await;
    t.must("GET", "/readyz", "").await;
    let busy = t.client.send(&request("GET", &path, "")).await.unwrap();
    assert_eq!(busy.headers["retry-after"], "1");
    t.send("DELETE", &path, "").await;
    t.send("DELETE", &format!("{path}?timeout=10ms"), "").await;
    t.must("GET", &path, "").await;
    let expected = [
        "create 201 Created a",
        // A write that fails by itself does not use up the rule.
        "create 409 AlreadyExists",
        "create 504 Timeout (lost-response) Created b",
        "create 409 AlreadyExists",
        "update 409 Conflict (conflict)",
        // The object really has a newer version now.
        "update 409 Conflict",
        // A patch without a resourceVersion cannot conflict.
        r#"patch 200 Updated a data.k:>"v""#,
        "patch 409 Conflict (conflict)",
        "get 200",
        "get 429 TooManyRequests (too-many-requests)",
        "delete 500 InternalError (internal-error)",
        "delete 504 Timeout (delay)",
        "get 200",
    ];
    assert_eq!(t.own_requests().iter().map(outline).collect::<Vec<_>>(), expected);
}

#[tokio::test]
async fn trace_diff_finds_the_duplicate_that_a_lost_response_causes() {
    let mut runs = ["", "", "rules: [{fault: lost-response, times: 1}]"]
        .map(|it| Traced::start(it, &["--controllers=-serviceaccount-controller"]));
    for t in &mut runs {
        while t.send("POST", MAPS, "{metadata: {generateName: a-}, data: {k: v}}").await.0 == 504 {}
    }
    let diff = |other: &Traced| {
        let output = Command::new(PROGRAM)
            .args(["trace", "diff"])
            .args([runs[0].directory(), other.directory()])
            .output()
            .unwrap();
        (output.status.code().unwrap(), String::from_utf8(output.stdout).unwrap())
    };
    assert_eq!(diff(&runs[1]), (0, "0 differences in 1 object\n".to_owned()));
    let expected = "ConfigMap default/a-* exists twice instead of once\n1 difference in 2 objects\n";
    assert_eq!(diff(&runs[2]), (1, expected.to_owned()));
}

#[tokio::test]
async fn a_watch_expires_with_an_error_event() {
    let mut t = Traced::start("rules: [{fault: expired-watch}]", &[]);
    let watch = t.client.stream(&request("GET", &format!("{MAPS}?watch=1"), "")).await.unwrap();
    let body = tokio::time::timeout(PATIENCE, watch.collect()).await.unwrap().unwrap().to_bytes();
    let event = json::parse(&body).unwrap();
    assert_eq!((event.str_at(&["type"]), event.str_at(&["object", "reason"])), (Some("ERROR"), Some("Expired")));
    assert_eq!(outline(&t.own_requests()[0]), "watch 200 (expired-watch)");
}

#[tokio::test]
async fn a_seed_repeats_its_faults() {
    let mut runs = Vec::new();
    for seed in [5, 5, 6] {
        let mut t =
            Traced::start(&format!("{{seed: {seed}, rules: [{{fault: internal-error, probability: 0.5}}]}}"), &[]);
        let mut codes = Vec::new();
        for _ in 0..32 {
            codes.push(t.send("GET", MAPS, "").await.0);
        }
        runs.push(codes);
    }
    assert!(runs[0] == runs[1] && runs[1] != runs[2], "{runs:?}");
}

/// Returns the command for a server with a faults file.
fn server(scratch: &tempfile::TempDir, rules: &str) -> Command {
    std::fs::write(scratch.path().join("faults.yaml"), rules).unwrap();
    let mut command = Command::new(PROGRAM);
    command.args(["server", "--listen=127.0.0.1:0", "--data-dir=data"]);
    command.current_dir(scratch).env("STANCHION_FAULTS", "faults.yaml");
    command
}

#[test]
fn bad_settings_prevent_the_start_and_write_no_data() {
    let scratch = tempfile::tempdir().unwrap();
    let valid = "rules: [{fault: conflict}]";
    for (rules, flags, expected) in [
        (valid, &[][..], "requires --in-memory"),
        (
            "rules:\n- fault: conflict\n  verbs: [get]",
            &["--in-memory"],
            "faults.yaml: line 3: conflict does not apply to get",
        ),
        (valid, &["--in-memory", "--trace=faults.yaml"], "failed to write the trace to faults.yaml: not a directory"),
    ] {
        let output = server(&scratch, rules).args(flags).output().unwrap();
        let errors = String::from_utf8_lossy(&output.stderr);
        assert!(!output.status.success() && errors.contains(expected), "{errors}");
        assert!(!scratch.path().join("data").exists());
    }
}

#[test]
fn a_rule_that_never_matched_is_reported() {
    let scratch = tempfile::tempdir().unwrap();
    let mut command = server(&scratch, "rules:\n- {fault: conflict, resources: [pod]}");
    let mut child = command.arg("--in-memory").stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    BufReader::new(child.stdout.as_mut().unwrap()).read_line(&mut String::new()).unwrap();
    assert!(compat::server::kill().arg(child.id().to_string()).status().unwrap().success());
    let errors = String::from_utf8(child.wait_with_output().unwrap().stderr).unwrap();
    assert!(
        errors.contains("the fault rule on line 2 of faults.yaml injected nothing; it matched 0 requests"),
        "{errors}"
    );
}
