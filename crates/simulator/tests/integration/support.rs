//! Runs the command, and replays the saved scenarios.

use std::path::{Path, PathBuf};
use std::process::Command;

/// The controllers that a scenario is about.
#[derive(Clone, Copy, Debug, PartialEq)]
pub enum Family {
    Applications,
    Tenancy,
    Builtin,
}

impl Family {
    fn of(scenario: &Path) -> Self {
        let text = std::fs::read_to_string(scenario).unwrap();
        if text.contains("core.oam.dev") {
            Self::Applications
        } else if text.contains("capsule.clastix.io") {
            Self::Tenancy
        } else {
            Self::Builtin
        }
    }
}

/// Runs the command, and returns its exit code and its output.
pub fn simulate(arguments: &[&str]) -> (Option<i32>, String) {
    let directory = tempfile::tempdir().unwrap();
    let mut command = Command::new(env!("CARGO_BIN_EXE_simulate"));
    let output = command.args(arguments).arg("--output").arg(directory.path()).output().unwrap();
    (output.status.code(), String::from_utf8([output.stdout, output.stderr].concat()).unwrap())
}

/// Replays the saved scenarios of a family on all cores, and reports every one that fails.
pub fn assert_regressions_pass(family: Family) {
    let entries = std::fs::read_dir(Path::new(env!("CARGO_MANIFEST_DIR")).join("scenarios/fixed")).unwrap();
    let files: Vec<PathBuf> =
        entries.map(|entry| entry.unwrap().path()).filter(|file| Family::of(file) == family).collect();
    assert!(!files.is_empty(), "{family:?} has no scenario");

    let share = files.len().div_ceil(std::thread::available_parallelism().unwrap().get());
    let failures: String = std::thread::scope(|scope| {
        let threads: Vec<_> = files.chunks(share).map(|files| scope.spawn(|| failures_of(files))).collect();
        threads.into_iter().map(|thread| thread.join().unwrap()).collect()
    });
    assert!(failures.is_empty(), "{failures}");
}

fn failures_of(files: &[PathBuf]) -> String {
    let failure = |file: &PathBuf| {
        let (code, output) = simulate(&["replay", file.to_str().unwrap()]);
        (code != Some(0)).then(|| format!("{}: {output}\n", file.display()))
    };
    files.iter().filter_map(failure).collect()
}
