//! Restarts the server in place: after a restore of etcd, or as another Kubernetes version, which is fixed for a process.
//!
//! The listening socket stays open, so clients wait instead of being refused. It is passed as standard input.

use object::internal::version::Version;
use std::ffi::OsString;
use std::io;
use std::net::TcpListener;
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::process::CommandExt;
use std::process::{Command, Stdio};

/// Holds `PID:VERSION`. The process ID keeps child processes from mistaking it for their own.
const VARIABLE: &str = "_STANCHION_RESTART";
/// Holds `PID:VERSION` for a rehearsal, with the ID of the parent process.
const REHEARSAL: &str = "_STANCHION_REHEARSAL";

/// The state that a server passes on to its next incarnation.
pub(super) struct Restart {
    /// The Kubernetes version to serve.
    pub version: Version,
    pub socket: OwnedFd,
}

impl Restart {
    /// Returns the state that this process has received, if it is the result of a restart.
    pub fn received() -> io::Result<Option<Self>> {
        let Some(version) = version_in(VARIABLE, std::process::id()) else { return Ok(None) };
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
        let error = command(VARIABLE, self.version).stdin(self.socket).exec();
        io::Error::new(error.kind(), format!("failed to restart as Kubernetes {}: {error}", self.version))
    }
}

/// Runs the checks of a start as `version` in a child process, which exits before it would serve.
pub(super) async fn rehearse(version: Version) -> io::Result<()> {
    let output =
        tokio::task::spawn_blocking(move || command(REHEARSAL, version).stdin(Stdio::null()).output()).await??;
    if output.status.success() {
        return Ok(());
    }
    let log = String::from_utf8_lossy(&output.stderr);
    let cause = log.rsplit_once("stanchion: ").map_or(&*log, |(_, cause)| cause).trim();
    Err(io::Error::other(format!("this server could not restart as Kubernetes {version}: {cause}")))
}

/// Returns the version to check, if this process is a rehearsal.
pub(super) fn rehearsed_version() -> Option<Version> {
    version_in(REHEARSAL, std::os::unix::process::parent_id())
}

/// Returns this program with its arguments, and with `version` in `variable`.
fn command(variable: &str, version: Version) -> Command {
    // The file may have been replaced or deleted since the start.
    let program = std::env::current_exe().ok().filter(|path| path.exists());
    let (mut command, mut words) =
        (Command::new(program.unwrap_or_else(|| "/proc/self/exe".into())), std::env::args_os());
    command.arg0(words.next().unwrap_or_else(|| OsString::from("stanchion"))).args(words);
    command.env(variable, format!("{}:{version}", std::process::id()));
    command
}

fn version_in(variable: &str, pid: u32) -> Option<Version> {
    std::env::var(variable).ok()?.strip_prefix(&format!("{pid}:"))?.parse().ok()
}
