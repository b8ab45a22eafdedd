//! Messages that the author of a test has to see.
//!
//! envtest notices at once when kube-apiserver exits, but it discards the process's output and exit code, and calls
//! the failure a timeout. So a message goes to the test's own standard error.

use crate::test_servers::Registry;
use std::fs::{File, OpenOptions};
use std::io::{IsTerminal, Write};
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt};
use std::os::unix::process::parent_id;

/// Reports why the server failed, once for all of envtest's attempts, and keeps it for `stanchion envtest list`.
pub fn report_failure(error: &str) {
    if !is_discarded() {
        return;
    }
    let message = format!("kube-apiserver of test process {} failed: {error}", parent_id());
    let registry = Registry::open().ok();
    if registry.as_ref().and_then(Registry::last_failure).as_ref() != Some(&message) {
        write(&message);
        // The message has been shown, and there is nowhere to report this failure.
        let _ = registry.map(|registry| registry.record_failure(&message));
    }
}

/// Shows a warning, whether or not this process's output is discarded.
pub fn warn(message: &str) {
    if is_discarded() {
        write(&format!("warning: {message}"));
    } else {
        crate::terminal::note!("stanchion: warning: {message}");
    }
}

fn is_discarded() -> bool {
    let own = rustix::fs::fstat(std::io::stderr()).ok();
    let null = rustix::fs::stat("/dev/null").ok();
    own.zip(null).is_some_and(|(own, null)| own.st_rdev == null.st_rdev)
}

fn write(message: &str) {
    let target = open(&format!("/proc/{}/fd/2", parent_id())).or_else(|| open("/dev/tty"));
    if let Some(mut target) = target {
        let _ = target.write_all(format!("stanchion: {message}\n").as_bytes());
    }
}

/// Opens a pipe or terminal. In a regular file, the parent's next write would overwrite the message.
fn open(path: &str) -> Option<File> {
    // Opening a pipe without a reader must not block.
    let flags = rustix::fs::OFlags::NONBLOCK | rustix::fs::OFlags::NOCTTY;
    let file = OpenOptions::new().append(true).custom_flags(flags.bits().cast_signed()).open(path).ok()?;
    (file.is_terminal() || file.metadata().ok()?.file_type().is_fifo()).then_some(file)
}
