//! Lets the simulator replace the `helm` program and the repositories, because a paused clock cannot wait for a process or a socket.

use std::sync::OnceLock;

use client::{BoxFuture, Client};

static SUBSTITUTE: OnceLock<Substitute> = OnceLock::new();

/// The standard output of a command, or its error.
pub type Output = BoxFuture<'static, Result<String, Box<dyn std::error::Error + Send + Sync>>>;

/// A model of Helm with one chart.
pub struct Substitute {
    /// The output of `helm version --short`.
    pub version: &'static str,
    /// The archive that every download yields.
    pub archive: Vec<u8>,
    /// Executes a command line with its standard input.
    pub run: fn(arguments: Vec<String>, input: Vec<u8>, Client) -> Output,
}

/// Replaces Helm in this process. Only the first call has an effect.
pub fn substitute(model: Substitute) {
    _ = SUBSTITUTE.set(model);
}

pub(super) fn configured() -> Option<&'static Substitute> {
    SUBSTITUTE.get()
}
