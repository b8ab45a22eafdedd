//! Resource limits of the process.

use rustix::process::{Resource, Rlimit, Signal, getrlimit, setrlimit};
use tokio::signal::unix::{SignalKind, signal};

/// The size of a thread's stack: room for the deepest object that JSON may nest. Only the used part is resident.
pub const STACK: usize = 16 << 20;

/// Raises the limit on open files to its maximum, and turns an exceeded file size limit into an ordinary write error.
/// Must be called inside a runtime.
pub fn prepare() -> std::io::Result<()> {
    let limit = getrlimit(Resource::Nofile);
    let raised = setrlimit(Resource::Nofile, Rlimit { current: limit.maximum, ..limit });
    // macOS reports an unlimited maximum, but may reject a limit above OPEN_MAX. Its default is only 256.
    #[cfg(target_os = "macos")]
    let raised = raised.or_else(|_| {
        const OPEN_MAX: u64 = 10_240;
        setrlimit(Resource::Nofile, Rlimit { current: limit.current.map(|current| current.max(OPEN_MAX)), ..limit })
    });
    if let Err(error) = raised {
        tracing::debug!(%error, "failed to raise the limit on open files");
    }
    // The handler stays installed after the stream is dropped.
    signal(SignalKind::from_raw(Signal::XFSZ.as_raw())).map(drop)
}
