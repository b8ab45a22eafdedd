//! `stanchion check` with one and with several versions.

use super::{PROGRAM, crd, thing};
use object::{Value, json};
use std::io::Write;
use std::process::{Command, Stdio};

const DEVICE_CLASS: &str =
    r#"{"apiVersion":"resource.k8s.io/v1","kind":"DeviceClass","metadata":{"name":"a"},"spec":{}}"#;

/// Checks objects from standard input, and returns the exit code and the output.
fn check(flags: &[&str], objects: &[&str]) -> (i32, String) {
    let mut command = Command::new(PROGRAM);
    command.arg("check").args(flags).arg("-").env_remove("STANCHION_KUBERNETES_VERSION");
    let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().unwrap();
    // A usage error exits before the input is read.
    let _ = child.stdin.take().unwrap().write_all(objects.join("\n").as_bytes());
    let output = child.wait_with_output().unwrap();
    (output.status.code().unwrap(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

#[test]
fn each_finding_is_reported_once_with_its_versions() {
    let ruled =
        crd("a.example.com", r#"{"type":"integer","x-kubernetes-validations":[{"rule":"self < 5","message":"no"}]}"#);
    let unsigned = crd("b.example.com", r#"{"type":"integer","format":"int32","maximum":4294967295}"#);
    let objects = [&ruled, &unsigned, &thing("a.example.com", "7"), &thing("b.example.com", "2"), DEVICE_CLASS];
    let (code, output) = check(&["--kubernetes-version=1.36,1.33,1.34", "-o=json"], &objects);
    let report = json::parse(output.as_bytes()).unwrap();
    let findings = report.get("findings").and_then(Value::as_array).unwrap();
    let expected = [
        ("warning", "maximum: the maximum is not of type integer with format int32", r#"["1.36"]"#),
        ("error", "spec: Invalid value: 7: no", r#"["1.33","1.34","1.36"]"#),
        ("error", "Maximum boundary value must be of type integer with format int32 in spec", r#"["1.36"]"#),
        ("error", "it exists in Kubernetes 1.34 and later", r#"["1.33"]"#),
    ];
    assert_eq!((code, findings.len()), (1, expected.len()), "{output}");
    for (finding, (severity, message, versions)) in findings.iter().zip(expected) {
        assert_eq!(finding.str_at(&["severity"]), Some(severity), "{output}");
        assert!(finding.str_at(&["message"]).unwrap().contains(message), "{output}");
        assert_eq!(json::to_string(finding.get("kubernetesVersions").unwrap()), versions, "{output}");
    }
    let (_, text) = check(&["--kubernetes-version=1.33,1.36"], &objects);
    assert!(text.contains("error: Thing a: spec: Invalid value: 7: no [1.33, 1.36]\n"), "{text}");
    let (_, single) = check(&["--kubernetes-version=1.33", "-o=json"], &objects[..4]);
    assert_eq!(single, check(&["-o=json"], &objects[..4]).1);
    assert!(!single.contains("kubernetesVersions"), "{single}");
}

#[test]
fn a_later_api_fails_only_if_the_version_was_requested() {
    for (flags, expected) in [
        (&[][..], 0),
        (&["--strict"], 1),
        (&["--kubernetes-version=1.33", "--ignore-missing-schemas"], 1),
        (&["--kubernetes-version=1.34,1.37", "--strict"], 0),
    ] {
        let (code, output) = check(flags, &[DEVICE_CLASS]);
        assert_eq!(code, expected, "{flags:?}: {output}");
    }
}

#[test]
fn unusable_version_lists_are_rejected() {
    for (flags, message) in [
        (&["--kubernetes-version=1.33,1.20"][..], "the supported versions are 1.33, "),
        (&["--kubernetes-version=1.33,1.36", "--cost"], "--cost supports only one --kubernetes-version"),
    ] {
        let (code, output) = check(flags, &[DEVICE_CLASS]);
        assert!(code != 0 && output.contains(message), "{flags:?}: {output}");
    }
}
