//! A durable API server on the loopback interface, with its etcd if it has one.

use crate::Result;
use crate::connection::{Connection, Protocol};
use bench::report;
use compat::client::{Request, Target};
use std::net::{SocketAddr, TcpListener, TcpStream};
use std::path::Path;
use std::process::{Child, Command};
use std::sync::Arc;
use std::time::{Duration, Instant};
use tempfile::TempDir;

const START_TIMEOUT: Duration = Duration::from_secs(300);

#[derive(Clone, Copy, PartialEq, clap::ValueEnum)]
pub enum Flavor {
    /// kube-apiserver and etcd
    Reference,
    /// Stanchion with its embedded store
    Embedded,
    /// Stanchion and etcd
    Etcd,
    /// The server of ready-made bytes in [`crate::floor`]
    #[value(skip)]
    Floor,
}

impl Flavor {
    pub fn title(self) -> &'static str {
        match self {
            Flavor::Reference => "kube-apiserver + etcd",
            Flavor::Embedded => "Stanchion",
            Flavor::Etcd => "Stanchion + etcd",
            Flavor::Floor => "Floor",
        }
    }
}

pub struct Cluster {
    pub target: Target,
    /// The serving certificate, which the webhook uses too.
    pub identity: rcgen::CertifiedKey<rcgen::KeyPair>,
    /// The time from starting the API server until `/readyz` succeeded.
    pub start_time: Duration,
    command: Command,
    server: Option<Process>,
    etcd: Option<Process>,
    directory: TempDir,
}

impl Cluster {
    pub async fn start(flavor: Flavor, program: &Path) -> Result<Self> {
        let directory = tempfile::tempdir()?;
        let signing_key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let cert = rcgen::CertificateParams::new(["127.0.0.1".to_owned()])?.self_signed(&signing_key)?;
        let identity = rcgen::CertifiedKey { cert, signing_key };
        std::fs::write(directory.path().join("tls.crt"), identity.cert.pem())?;
        std::fs::write(directory.path().join("tls.key"), identity.signing_key.serialize_pem())?;
        std::fs::write(directory.path().join("tokens.csv"), compat::server::TOKENS)?;
        let (address, store, peer) = (free_address()?, free_address()?, free_address()?);
        let mut etcd = None;
        if matches!(flavor, Flavor::Reference | Flavor::Etcd) {
            let flags = format!(
                "--listen-client-urls=http://{store} --advertise-client-urls=http://{store} --listen-peer-urls=http://{peer}"
            );
            let process = etcd.insert(Process::spawn(Command::new("etcd").args(flags.split(' ')), &directory)?);
            process.until(&directory, async || TcpStream::connect(store).is_ok()).await?;
        }
        let own = format!("server --listen={address} --data-dir=data --controllers=-*");
        let (binary, flags) = match flavor {
            Flavor::Embedded => (std::path::absolute(program)?, own),
            Flavor::Etcd => (std::path::absolute(program)?, format!("{own} --storage=etcd://{store}")),
            Flavor::Floor => (program.to_owned(), format!("--serve-floor={address}")),
            Flavor::Reference => {
                let flags = format!(
                    "--etcd-servers=http://{store} --secure-port={} --bind-address=127.0.0.1 --advertise-address=127.0.0.1 \
                     --endpoint-reconciler-type=none --authorization-mode=RBAC --service-cluster-ip-range=10.0.0.0/24 \
                     --service-account-issuer=https://kubernetes.default.svc --service-account-key-file=tls.crt \
                     --service-account-signing-key-file=tls.key --request-timeout=10m",
                    address.port()
                );
                ("kube-apiserver".into(), flags)
            }
        };
        let mut command = Command::new(binary);
        command.args(flags.split(' '));
        if flavor != Flavor::Floor {
            command.args(["--tls-cert-file=tls.crt", "--tls-private-key-file=tls.key"]);
            command.args(["--token-auth-file=tokens.csv", "--disable-admission-plugins=ServiceAccount"]);
        }

        let mut roots = rustls::RootCertStore::empty();
        roots.add(identity.cert.der().clone())?;
        // Go clients prefer AES-128.
        let mut provider = tls_trust::ring_provider();
        provider.cipher_suites = vec![rustls::crypto::ring::cipher_suite::TLS13_AES_128_GCM_SHA256];
        let tls = rustls::ClientConfig::builder_with_provider(provider.into()).with_safe_default_protocol_versions()?;
        let target = Target { address, tls: Arc::new(tls.with_root_certificates(roots).with_no_client_auth()) };
        let mut cluster =
            Cluster { target, identity, start_time: Duration::ZERO, command, server: None, etcd, directory };
        cluster.restart().await?;
        Ok(cluster)
    }

    /// Kills the API server and starts it on the same data. Returns the value of [`Cluster::cpu`] before the start.
    pub async fn restart(&mut self) -> Result<f64> {
        self.server = None;
        let (began, cpu) = (Instant::now(), self.cpu()?);
        let server = self.server.insert(Process::spawn(&mut self.command, &self.directory)?);
        let is_ready = async || match Connection::open(&self.target, Protocol::Http1).await {
            Ok(mut connection) => connection.drain(&Request::new("GET", "/readyz")).await.is_ok(),
            Err(_) => false,
        };
        server.until(&self.directory, is_ready).await?;
        self.start_time = began.elapsed();
        Ok(cpu)
    }

    /// Returns the CPU time that all processes have used, in microseconds.
    pub fn cpu(&self) -> Result<f64> {
        self.ids().map(|id| Ok(report::processor_time(id)?.as_secs_f64() * 1e6)).sum()
    }

    /// Returns the resident memory of all processes, in MB.
    pub fn memory(&self) -> Result<f64> {
        self.ids().map(|id| Ok(report::resident(id)? as f64 / 1e6)).sum()
    }

    fn ids(&self) -> impl Iterator<Item = u32> {
        self.server.iter().chain(&self.etcd).map(|process| process.0.id())
    }
}

fn free_address() -> Result<SocketAddr> {
    Ok(TcpListener::bind("127.0.0.1:0")?.local_addr()?)
}

struct Process(Child);

impl Process {
    fn spawn(command: &mut Command, directory: &TempDir) -> Result<Self> {
        let log = std::fs::File::options().create(true).append(true).open(directory.path().join("log"))?;
        let child = command.current_dir(directory).stdout(log.try_clone()?).stderr(log).spawn();
        Ok(Process(child.map_err(|error| format!("failed to start {}: {error}", command.get_program().display()))?))
    }

    async fn until(&mut self, directory: &TempDir, is_ready: impl AsyncFn() -> bool) -> Result<()> {
        let began = Instant::now();
        while !is_ready().await {
            if self.0.try_wait()?.is_some() || began.elapsed() > START_TIMEOUT {
                return Err(
                    format!("failed to start: {}", std::fs::read_to_string(directory.path().join("log"))?).into()
                );
            }
            tokio::time::sleep(began.elapsed() / 30).await;
        }
        Ok(())
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
