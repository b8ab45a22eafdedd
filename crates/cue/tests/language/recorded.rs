//! Cases whose results were recorded from CUE 0.16.1.
//!
//! Each case is a file, a line `=> RESULT` with the JSON of its field `x` or the word `error`, and an empty line.

use crate::export;
use cue::{Budget, ErrorKind};
use std::io::Write;
use std::process::{Command, Stdio};

pub fn cases() -> impl Iterator<Item = (&'static str, &'static str)> {
    let cases = include_str!("recorded.txt").trim_end().split("\n\n");
    cases.map(|case| case.split_once("\n=> ").expect("each case has a result"))
}

/// Compares all cases, ignoring the order of fields.
fn compare(evaluate: impl Fn(&str) -> Result<String, String>) {
    let parse = |json: &str| object::json::parse(json.as_bytes()).expect("the result is JSON");
    let differences: Vec<_> = cases()
        .filter_map(|(source, expected)| match (evaluate(source), expected) {
            (Err(_), "error") => None,
            (Ok(actual), _) if expected != "error" && parse(&actual) == parse(expected) => None,
            (Ok(actual) | Err(actual), _) => Some(format!("{source}\n expected {expected}\n   actual {actual}")),
        })
        .collect();
    assert!(differences.is_empty(), "{}", differences.join("\n\n"));
}

#[test]
fn results_match_the_recording() {
    compare(|source| {
        export(source, "x", Budget::default()).map_err(|error| {
            assert_ne!(error.kind, ErrorKind::Budget, "{source}");
            error.to_string()
        })
    });
}

#[test]
#[ignore = "needs cue"]
fn the_recording_matches_cue() {
    compare(|source| {
        let mut command = Command::new("cue");
        command.args(["export", "-", "-e", "x"]).env("CUE_REGISTRY", "none");
        let mut child = command
            .stdin(Stdio::piped())
            .stdout(Stdio::piped())
            .stderr(Stdio::piped())
            .spawn()
            .expect("cue is on PATH");
        child.stdin.take().unwrap().write_all(source.as_bytes()).unwrap();
        let output = child.wait_with_output().unwrap();
        let text = |bytes| String::from_utf8(bytes).unwrap();
        if output.status.success() { Ok(text(output.stdout)) } else { Err(text(output.stderr)) }
    });
}

#[test]
fn forms_of_older_versions_are_accepted() {
    for (source, expected) in [
        ("x: [1] + [2, ...]", "[1,2]"),
        ("x: 2 * [1] + [0] * 1", "[1,1,0]"),
        ("x: [-7 div 2, -7 mod 2, -7 quo 2, -7 rem 2]", "[-4,1,-3,-1]"),
        ("import \"strings\"\nx: 1", "1"),
        ("x: >=1 & <=1", "1"),
        ("error: 1, x: error", "1"),
    ] {
        assert_eq!(export(source, "x", Budget::default()).as_deref(), Ok(expected), "{source}");
    }
}
