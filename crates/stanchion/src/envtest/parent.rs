//! Stops the process when the test process that started it exits.

use rustix::process::{Signal, getpid, getppid, kill_process};
use std::thread;
use std::time::Duration;

/// The variable that lets the process outlive its parent.
pub const DETACH: &str = "STANCHION_ENVTEST_DETACH";
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Sends this process SIGTERM once its parent has exited, unless `STANCHION_ENVTEST_DETACH` is true.
///
/// Linux's parent-death signal is not used: it fires when the parent's *thread* exits, which can happen at any time.
pub fn exit_with_parent() {
    let detach = std::env::var(DETACH).unwrap_or_default();
    if crate::server::flag_values::parse_bool(&detach) == Some(true) {
        return;
    }
    let parent = getppid();
    thread::spawn(move || {
        while getppid() == parent {
            thread::sleep(POLL_INTERVAL);
        }
        // Each further signal skips a stage of the graceful shutdown.
        while kill_process(getpid(), Signal::TERM).is_ok() {
            thread::sleep(Duration::from_secs(1));
        }
    });
}
