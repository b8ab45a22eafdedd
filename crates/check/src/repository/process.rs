//! Runs the user's programs with limits on time and output.

use std::fs::File;
use std::io::{self, Read, Seek};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::time::{Duration, Instant};

const MAX_OUTPUT: u64 = 128 << 20;
const MAX_MESSAGE: usize = 1000;
const POLL_INTERVAL: Duration = Duration::from_millis(4);
/// A proxy with an invalid port. Go fails on it before it resolves a name or opens a connection.
const NO_NETWORK: &str = "http://network-disabled-by-stanchion:99999";

/// Why a program returned no output.
#[derive(Debug, thiserror::Error)]
pub(super) enum RunError {
    #[error("{0}")]
    Io(#[from] io::Error),
    /// The program's own message.
    #[error("{0}")]
    Failed(String),
    #[error("it did not finish in {} s; see --build-timeout", .0.as_secs())]
    Timeout(Duration),
    #[error("its output exceeds {} MiB", MAX_OUTPUT >> 20)]
    TooLarge,
}

impl RunError {
    /// Rewrites the program's message.
    pub fn edit(self, rewrite: impl FnOnce(&str) -> String) -> Self {
        match self {
            RunError::Failed(message) => RunError::Failed(rewrite(&message)),
            other => other,
        }
    }

    /// Returns whether the program failed because [`disable_network`] stopped a request.
    pub fn needs_network(&self) -> bool {
        matches!(self, RunError::Failed(message) if message.contains("proxyconnect"))
    }
}

/// Makes Git, and HTTP requests to other hosts, fail in a Go program.
pub(super) fn disable_network(command: &mut Command) {
    command.envs(["HTTP_PROXY", "HTTPS_PROXY", "http_proxy", "https_proxy"].map(|name| (name, NO_NETWORK)));
    command.env_remove("NO_PROXY").env_remove("no_proxy").env("GIT_ALLOW_PROTOCOL", "none");
}

/// Returns the standard output of a program that succeeds.
pub(super) fn run(command: &mut Command, timeout: Duration) -> Result<Vec<u8>, RunError> {
    // Unlike pipes, files need no reading threads, and a surviving grandchild cannot block them.
    let (stdout, stderr) = (tempfile::tempfile()?, tempfile::tempfile()?);
    let mut child = command.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?).spawn()?;
    let status = wait(&mut child, [&stdout, &stderr], timeout).inspect_err(|_| {
        // These fail only if the process has already ended.
        let _ = child.kill();
        let _ = child.wait();
    })?;
    if status.success() {
        return Ok(content(stdout)?);
    }
    if status.code().is_none() {
        // A signal says nothing about the input.
        return Err(io::Error::other(status.to_string()).into());
    }
    let stderr = String::from_utf8_lossy(&content(stderr)?).into_owned();
    // A crash is a fault of this version of the program, and the deployer may have another.
    if stderr.lines().any(|line| line.starts_with("panic: ")) && stderr.contains("\ngoroutine ") {
        return Err(io::Error::other("it crashed; try another version").into());
    }
    let message = message(&stderr);
    Err(RunError::Failed(if message.is_empty() { status.to_string() } else { message }))
}

fn wait(child: &mut Child, [stdout, stderr]: [&File; 2], timeout: Duration) -> Result<ExitStatus, RunError> {
    let start = Instant::now();
    loop {
        let status = child.try_wait()?;
        match status {
            _ if stdout.metadata()?.len() + stderr.metadata()?.len() > MAX_OUTPUT => return Err(RunError::TooLarge),
            Some(status) => return Ok(status),
            None if start.elapsed() > timeout => return Err(RunError::Timeout(timeout)),
            None => std::thread::sleep(POLL_INTERVAL),
        }
    }
}

fn content(mut file: File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.take(MAX_OUTPUT).read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Returns the error as one line, without the warnings before it and Helm's advice after it.
fn message(stderr: &str) -> String {
    // kubectl can log its error, after a time and a process ID that differ in each run.
    let quoted = stderr.split_once("\"command failed\" err=").map(|(_, quoted)| quoted.trim());
    let logged = quoted.and_then(|quoted| object::json::parse(quoted.as_bytes()).ok());
    let stderr = logged.as_ref().and_then(object::Value::as_str).or(quoted).unwrap_or(stderr);
    let start = ["\nError: ", "\nerror: "].iter().find_map(|marker| stderr.find(marker)).unwrap_or(0);
    let error = stderr[start..].trim().trim_start_matches("Error: ").trim_start_matches("error: ");
    let error = error.split("Use --debug flag").next().unwrap_or_default();
    error.split_whitespace().collect::<Vec<_>>().join(" ").chars().take(MAX_MESSAGE).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn shell(script: &str, timeout: Duration) -> Result<Vec<u8>, RunError> {
        run(Command::new("sh").args(["-c", script]), timeout)
    }

    #[test]
    fn a_logged_error_loses_its_time() {
        let logged = r#"E0104 10:31:40.452726 3484 run.go:72] "command failed" err="unknown field \"a\"\n""#;
        assert_eq!(message(logged), r#"unknown field "a""#);
    }

    #[test]
    fn programs_are_bounded() {
        let long = Duration::from_secs(600);
        assert_eq!(shell("echo a", long).unwrap(), b"a\n");
        let failed = shell("printf '# Warning: old\\nError: bad\\n  input\\n' >&2; exit 1", long);
        assert_eq!(failed.unwrap_err().to_string(), "bad input");
        assert!(matches!(shell("kill -9 $$", Duration::MAX), Err(RunError::Io(_))));
        let crashed = shell("printf 'panic: nil pointer\\n\\ngoroutine 1 [running]:\\n' >&2; exit 2", long);
        assert!(matches!(crashed, Err(RunError::Io(_))));
        assert!(matches!(shell("exec sleep 600", Duration::ZERO), Err(RunError::Timeout(_))));
        assert!(matches!(shell("exec cat /dev/zero", long), Err(RunError::TooLarge)));
    }
}
