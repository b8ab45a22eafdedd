//! Runs the build tools of a project: kustomize and Go.

use crate::Error;
use std::io;
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};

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

/// Runs a program, and returns its standard output.
pub(crate) fn output(command: &mut Command) -> Result<Vec<u8>, ToolError> {
    let program = command.get_program().to_string_lossy().into_owned();
    match command.stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => Ok(output.stdout),
        Ok(output) => {
            Err(ToolError::Failed(program, output.status, String::from_utf8_lossy(&output.stderr).trim().to_owned()))
        }
        Err(error) if error.kind() == io::ErrorKind::NotFound => Err(ToolError::Missing(program)),
        Err(error) => Err(ToolError::Start(program, error)),
    }
}

/// Builds the kustomization in a directory, and returns its YAML stream.
pub(crate) fn kustomize(directory: &Path) -> Result<Vec<u8>, Error> {
    for (program, verb) in [("bin/kustomize", "build"), ("kustomize", "build"), ("kubectl", "kustomize")] {
        match output(Command::new(program).arg(verb).arg(Path::new(".").join(directory))) {
            Err(ToolError::Missing(_)) => {}
            result => return result.map_err(|error| Error::input(directory, error)),
        }
    }
    let remedy = "install kustomize or kubectl, or pass the output of `kustomize build`";
    Err(Error::input(directory, format!("its kustomization has to be built; {remedy}")))
}
