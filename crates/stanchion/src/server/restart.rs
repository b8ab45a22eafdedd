//! Restarts the server in place as another Kubernetes version, because the version is fixed for a process.
//!
//! The listening socket stays open, so clients wait instead of being refused. It is passed as standard input.

use object::internal::version::Version;
use std::ffi::OsString;
use std::io;
use std::net::TcpListener;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::Command;

/// Holds `PID:VERSION`. The process ID keeps child processes from mistaking it for their own.
const VARIABLE: &str = "_STANCHION_RESTART";

/// What a server passes on to its next incarnation.
pub(super) struct Restart {
    /// The Kubernetes version to serve.
    pub version: Version,
    pub socket: OwnedFd,
}

impl Restart {
    /// Returns what this process has received, if it is the result of a restart.
    pub fn received() -> io::Result<Option<Self>> {
        let value = std::env::var(VARIABLE).unwrap_or_default();
        let version = value.strip_prefix(&format!("{}:", std::process::id())).and_then(|text| text.parse().ok());
        let Some(version) = version else { return Ok(None) };
        let socket = io::stdin().as_fd().try_clone_to_owned()?;
        // Otherwise the socket would stay open during the shutdown, and in child processes.
        rustix::stdio::dup2_stdin(std::fs::File::open("/dev/null")?)?;
        Ok(Some(Restart { version, socket }))
    }

    /// Returns the socket for accepting connections. Must be called inside a runtime.
    pub fn into_listener(self) -> io::Result<tokio::net::TcpListener> {
        let socket = TcpListener::from(self.socket);
        socket.set_nonblocking(true)?;
        tokio::net::TcpListener::from_std(socket)
    }

    /// Runs this program again with the same arguments and process ID. Returns only if that fails.
    pub fn execute(self) -> io::Error {
        // The file may have been replaced or deleted since the start.
        let program = std::env::current_exe().ok().filter(|path| path.exists());
        let mut words = std::env::args_os();
        let error = Command::new(program.unwrap_or_else(|| "/proc/self/exe".into()))
            .arg0(words.next().unwrap_or_else(|| OsString::from("stanchion")))
            .args(words)
            .env(VARIABLE, format!("{}:{}", std::process::id(), self.version))
            .stdin(self.socket)
            .exec();
        io::Error::new(error.kind(), format!("failed to restart as Kubernetes {}: {error}", self.version))
    }
}
