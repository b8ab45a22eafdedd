//! A server for one test: the built binary on a free port, with its own data directory. It stops with the test.

use crate::client::Target;
use rustls::RootCertStore;
use rustls_pki_types::{CertificateDer, pem::PemObject};
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tempfile::TempDir;

/// The users of the recordings: an administrator, and two of group `dev` without rights of their own.
pub const TOKENS: &str =
    "admintoken,admin,admin,\"system:masters\"\nalicetoken,alice,alice,\"dev\"\nbobtoken,bob,bob,\"dev\"\n";

/// A running server.
pub struct Server {
    child: Child,
    program: PathBuf,
    flags: Vec<String>,
    folder: TempDir,
    /// Where it listens.
    pub target: Target,
    /// Its URL.
    pub url: String,
    /// The administrator's kubeconfig.
    pub kubeconfig: PathBuf,
}

impl Server {
    /// Starts `program server` in memory with the recordings' users, and waits until it is ready.
    pub fn start(program: &Path, flags: &[&str]) -> Result<Self, String> {
        Self::launch(program, &[&["--in-memory"], flags].concat())
    }

    /// Like [`Server::start`], but with its data on disk.
    pub fn start_durable(program: &Path, flags: &[&str]) -> Result<Self, String> {
        Self::launch(program, flags)
    }

    fn launch(program: &Path, flags: &[&str]) -> Result<Self, String> {
        let folder = tempfile::tempdir().map_err(|e| e.to_string())?;
        std::fs::write(folder.path().join("tokens.csv"), TOKENS).map_err(|e| e.to_string())?;
        let flags: Vec<String> = flags.iter().map(|&flag| flag.to_owned()).collect();
        let (child, url) = spawn(program, folder.path(), &flags, "127.0.0.1:0")?;
        let tls = client_config(&folder.path().join("pki/ca.crt"))?;
        let kubeconfig = folder.path().join("admin.kubeconfig");
        let target = Target { address: address(&url)?, tls };
        Ok(Server { child, program: program.to_owned(), flags, folder, target, url, kubeconfig })
    }

    /// Kills the server as SIGKILL does, if it still runs.
    pub fn kill(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }

    /// Restarts a stopped server with its data, on another port. Returns the time until it was ready.
    pub fn restart(&mut self) -> Result<Duration, String> {
        self.restart_on("127.0.0.1:0")
    }

    /// Like [`Server::restart`], but on the port that it had.
    pub fn restart_in_place(&mut self) -> Result<Duration, String> {
        self.restart_on(&self.target.address.to_string())
    }

    fn restart_on(&mut self, listen: &str) -> Result<Duration, String> {
        self.kill();
        let start = Instant::now();
        (self.child, self.url) = spawn(&self.program, self.folder.path(), &self.flags, listen)?;
        self.target.address = address(&self.url)?;
        Ok(start.elapsed())
    }

    /// Like [`Server::restart`], with other flags from now on.
    pub fn restart_with(&mut self, flags: &[&str]) -> Result<Duration, String> {
        self.flags = flags.iter().map(|&flag| flag.to_owned()).collect();
        self.restart()
    }

    /// Makes the target trust the CAs that the server has now, such as after a rotation.
    #[doc(hidden)]
    pub fn reload_cas(&mut self) -> Result<(), String> {
        self.target.tls = client_config(&self.folder().join("pki/ca.crt"))?;
        Ok(())
    }

    /// Waits up to `patience` for the server to exit, and returns whether it succeeded.
    pub fn ended_within(&mut self, patience: Duration) -> Result<bool, String> {
        let start = Instant::now();
        loop {
            match self.child.try_wait().map_err(|e| e.to_string())? {
                Some(status) => return Ok(status.success()),
                None if start.elapsed() > patience => {
                    return Err(format!("the server is still running after {patience:?}"));
                }
                None => std::thread::sleep(Duration::from_millis(5)),
            }
        }
    }

    /// Returns the server's data directory.
    pub fn folder(&self) -> &Path {
        self.folder.path()
    }

    /// The server's process.
    pub fn id(&self) -> u32 {
        self.child.id()
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

/// `program manager` beside a server, which ends with its owner.
pub struct Manager(Child);

impl Manager {
    /// Starts a manager of a server.
    ///
    /// # Errors
    ///
    /// The program cannot be started.
    pub fn start(server: &Server, flags: &[&str]) -> Result<Self, String> {
        let mut command = Command::new(&server.program);
        let command = command.args(["manager", "--kubeconfig"]).arg(&server.kubeconfig).args(flags);
        command.spawn().map(Manager).map_err(|e| e.to_string())
    }

    /// Its process.
    pub fn id(&self) -> u32 {
        self.0.id()
    }
}

impl Drop for Manager {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Starts the binary, waits until it is ready, and returns its URL.
fn spawn(program: &Path, folder: &Path, flags: &[String], listen: &str) -> Result<(Child, String), String> {
    let mut child = Command::new(program)
        .args(["server", "--listen", listen])
        .arg("--data-dir")
        .arg(folder)
        .arg("--token-auth-file")
        .arg(folder.join("tokens.csv"))
        .args(flags)
        .stdout(Stdio::piped())
        .spawn()
        .map_err(|e| format!("{}: {e}", program.display()))?;
    let stdout = child.stdout.take().ok_or("failed to capture the server's output")?;
    let mut lines = BufReader::new(stdout).lines();
    let mut next = || lines.next().and_then(Result::ok).ok_or("the server exited before it was ready");
    let url = next()?.split(" on ").nth(1).and_then(|s| s.split(' ').next()).unwrap_or_default().to_owned();
    next()?;
    Ok((child, url))
}

fn address(url: &str) -> Result<SocketAddr, String> {
    url.trim_start_matches("https://").parse().map_err(|_| format!("no address in {url}"))
}

/// A TLS configuration that trusts one authority.
fn client_config(authority: &Path) -> Result<Arc<rustls::ClientConfig>, String> {
    let mut roots = RootCertStore::empty();
    let unreadable = |error| format!("{}: {error}", authority.display());
    for certificate in CertificateDer::pem_file_iter(authority).map_err(unreadable)? {
        roots.add(certificate.map_err(unreadable)?).map_err(|e| e.to_string())?;
    }
    let provider = Arc::new(tls_trust::ring_provider());
    let config = rustls::ClientConfig::builder_with_provider(provider)
        .with_safe_default_protocol_versions()
        .map_err(|e| e.to_string())?
        .with_root_certificates(roots)
        .with_no_client_auth();
    Ok(Arc::new(config))
}

/// Returns a command that passes its arguments to the shell's `kill`, because a minimal system has no such program.
pub fn kill() -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", r#"kill "$@""#, "kill"]);
    command
}
