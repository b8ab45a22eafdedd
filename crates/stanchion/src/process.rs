//! Resource limits of the process.

use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use tokio::signal::unix::{SignalKind, signal};

/// The size of a thread's stack: room for the deepest object that JSON may nest. Only the used part is resident.
pub const STACK: usize = 16 << 20;

/// Raises the limit on open files to its maximum, and turns an exceeded file size limit into an ordinary write error.
/// Must be called inside a runtime.
pub fn prepare() -> std::io::Result<()> {
    let limit = getrlimit(Resource::Nofile);
    if let Err(error) = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit }) {
        tracing::debug!(%error, "failed to raise the limit on open files");
    }
    // The handler stays installed after the stream is dropped.
    signal(SignalKind::from_raw(Signal::XFSZ.as_raw())).map(drop)
}
