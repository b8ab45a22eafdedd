//! Graceful shutdown on a signal, in steps that lose no data.

use futures_util::FutureExt;
use std::io;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// The signals that request a shutdown.
pub(super) struct Ending {
    terminate: Signal,
    interrupt: Signal,
}

impl Ending {
    /// From now on these signals end nothing by themselves.
    pub fn catch() -> io::Result<Self> {
        Ok(Ending { terminate: signal(SignalKind::terminate())?, interrupt: signal(SignalKind::interrupt())? })
    }

    /// Returns whether a signal has arrived that has not been waited for.
    pub fn is_pending(&mut self) -> bool {
        self.signalled().now_or_never().is_some()
    }

    /// Waits for the next signal. The first requests the shutdown, and each further one shortens the wait.
    pub async fn signalled(&mut self) {
        tokio::select! {
            _ = self.terminate.recv() => {}
            _ = self.interrupt.recv() => {}
        }
    }
}
