//! The shutdown state that long-running requests and background tasks observe.

use std::sync::atomic::{AtomicBool, Ordering};
use tokio::sync::watch;

/// A shutdown in two steps: it is announced, and then it starts.
#[derive(Default)]
pub(crate) struct Shutdown {
    announced: AtomicBool,
    started: watch::Sender<bool>,
}

impl Shutdown {
    /// Marks the server as about to stop. Nothing is interrupted yet.
    pub fn announce(&self) {
        self.announced.store(true, Ordering::Relaxed);
    }

    /// Returns whether the server is about to stop.
    pub fn is_announced(&self) -> bool {
        self.announced.load(Ordering::Relaxed)
    }

    /// Stops watches and background tasks.
    pub fn start(&self) {
        self.announce();
        self.started.send_replace(true);
    }

    /// Returns a signal that becomes true when the shutdown starts.
    pub fn signal(&self) -> watch::Receiver<bool> {
        self.started.subscribe()
    }
}
