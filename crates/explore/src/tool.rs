//! Runs the build tools of a project: kustomize and Go.

use crate::Error;
use crate::deadline::Deadline;
use rustix::process::{Pid, Signal, kill_process_group};
use std::fs::File;
use std::io::{self, Read, Seek};
use std::os::unix::process::CommandExt;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::time::Duration;

/// The interval at which a running tool and the deadline are checked.
const POLL: Duration = Duration::from_millis(10);

/// Why a tool has no output.
#[derive(Debug, thiserror::Error)]
pub(crate) enum ToolError {
    #[error("{0} is not installed")]
    Missing(String),
    #[error("failed to run {0}: {1}")]
    Start(String, io::Error),
    #[error("{0} failed ({1}):\n{2}")]
    Failed(String, ExitStatus, String),
}

/// Runs a program, and returns its standard output or its failure.
///
/// The outer error is the end of the exploration, which kills the program with its process group.
pub(crate) fn output(command: &mut Command, deadline: &Deadline<'_>) -> Result<Result<Vec<u8>, ToolError>, Error> {
    let program = command.get_program().to_string_lossy().into_owned();
    let (stdout, stderr) = (tempfile::tempfile()?, tempfile::tempfile()?);
    command.stdin(Stdio::null()).stdout(stdout.try_clone()?).stderr(stderr.try_clone()?).process_group(0);
    let mut child = match command.spawn() {
        Ok(child) => child,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Err(ToolError::Missing(program))),
        Err(error) => return Ok(Err(ToolError::Start(program, error))),
    };
    let status = loop {
        if let Some(status) = child.try_wait()? {
            break status;
        }
        if let Err(end) = deadline.check() {
            let _ = kill_process_group(Pid::from_child(&child), Signal::KILL);
            child.wait()?;
            return Err(end);
        }
        std::thread::sleep(POLL);
    };
    Ok(match status.success() {
        true => Ok(contents(stdout)?),
        false => Err(ToolError::Failed(program, status, String::from_utf8_lossy(&contents(stderr)?).trim().to_owned())),
    })
}

fn contents(mut file: File) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    file.rewind()?;
    file.read_to_end(&mut bytes)?;
    Ok(bytes)
}

/// Builds the kustomization in a directory, and returns its YAML stream.
pub(crate) fn kustomize(directory: &Path, deadline: &Deadline<'_>) -> Result<Vec<u8>, Error> {
    for (program, verb) in [("bin/kustomize", "build"), ("kustomize", "build"), ("kubectl", "kustomize")] {
        match output(Command::new(program).arg(verb).arg(Path::new(".").join(directory)), deadline)? {
            Err(ToolError::Missing(_)) => {}
            result => return result.map_err(|error| Error::input(directory, error)),
        }
    }
    let remedy = "install kustomize or kubectl, or pass the output of `kustomize build`";
    Err(Error::input(directory, format!("its kustomization has to be built; {remedy}")))
}
