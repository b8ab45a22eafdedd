//! A server whose start may fail, and whose log can be read.

use super::support::PROGRAM;
use std::io::{BufRead, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};

/// Starts a server and kills it once it is ready. Returns its log, as an error if it did not become ready.
pub fn run_once(data_dir: &Path, flags: &[&str]) -> Result<String, String> {
    let log = tempfile::NamedTempFile::new().unwrap();
    let mut command = Command::new(PROGRAM);
    command.args(["server", "--listen=127.0.0.1:0", "--data-dir"]).arg(data_dir).args(flags);
    let mut child = command.stdout(Stdio::piped()).stderr(log.reopen().unwrap()).spawn().unwrap();
    let is_ready = BufReader::new(child.stdout.take().unwrap()).lines().next().is_some();
    child.kill().unwrap();
    child.wait().unwrap();
    let log = std::fs::read_to_string(log.path()).unwrap();
    if is_ready { Ok(log) } else { Err(log) }
}

/// Runs a command that must succeed, and returns its output.
#[track_caller]
pub fn succeed(command: &mut Command) -> String {
    let output = command.output().unwrap();
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

/// A process that ends with the test.
pub struct KillOnDrop(pub std::process::Child);

impl Drop for KillOnDrop {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
