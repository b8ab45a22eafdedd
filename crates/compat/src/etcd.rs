//! An etcd for one test, on free loopback ports and with its own data directory. It stops with the test.

use crate::ports::free_port;
use std::path::PathBuf;
use std::process::{Child, Command, Stdio};
use tempfile::TempDir;

/// A running etcd of one member.
pub struct Etcd {
    child: Child,
    program: PathBuf,
    flags: Vec<String>,
    folder: TempDir,
    /// The client endpoint, as `HOST:PORT`.
    pub endpoint: String,
}

impl Etcd {
    /// Starts etcd for plain HTTP clients; it may take a moment to respond. Mark the test `#[ignore = "needs etcd"]`.
    ///
    /// # Panics
    ///
    /// If etcd cannot be started.
    pub fn require(flags: &[&str]) -> Self {
        Self::start_with("http", flags).expect("failed to start etcd")
    }

    /// Like [`Etcd::start_with`], for plain HTTP clients and with default flags.
    pub fn start() -> Option<Self> {
        Self::start_with("http", &[])
    }

    /// Starts etcd with additional flags, for `http` or `https` clients. Returns `None` if the process cannot be set up.
    ///
    /// # Panics
    ///
    /// If etcd is not on `PATH`, so that no test passes without it.
    pub fn start_with(scheme: &str, flags: &[&str]) -> Option<Self> {
        let program = which::which("etcd").expect("etcd must be on PATH (Debian package: etcd-server)");
        let folder = tempfile::tempdir().ok()?;
        let (endpoint, peer) = (format!("127.0.0.1:{}", free_port()), format!("http://127.0.0.1:{}", free_port()));
        let client = format!("{scheme}://{endpoint}");
        let data = folder.path().join("data").display().to_string();
        let cluster = format!("test={peer}");
        let own = [
            ["--name", "test"],
            ["--data-dir", &data],
            ["--listen-client-urls", &client],
            ["--advertise-client-urls", &client],
            ["--listen-peer-urls", &peer],
            ["--initial-advertise-peer-urls", &peer],
            ["--initial-cluster", &cluster],
            ["--logger", "zap"],
            ["--log-level", "fatal"],
        ];
        let flags: Vec<String> = own.as_flattened().iter().chain(flags).map(|&flag| flag.to_owned()).collect();
        let child = spawn(&program, &flags)?;
        Some(Etcd { child, program, flags, folder, endpoint })
    }

    /// Returns etcd's data directory.
    pub fn data_dir(&self) -> PathBuf {
        self.folder.path().join("data")
    }

    /// Kills etcd as SIGKILL does, if it still runs.
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Restarts a stopped etcd with its data, on the same port. Returns false on failure.
    pub fn restart(&mut self) -> bool {
        self.kill();
        match spawn(&self.program, &self.flags) {
            Some(child) => self.child = child,
            None => return false,
        }
        true
    }
}

impl Drop for Etcd {
    fn drop(&mut self) {
        self.kill();
    }
}

fn spawn(program: &PathBuf, flags: &[String]) -> Option<Child> {
    let mut command = Command::new(program);
    command.args(flags).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    command.spawn().inspect_err(|error| eprintln!("failed to run {}: {error}", program.display())).ok()
}
