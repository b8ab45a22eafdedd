//! A control plane in a temporary directory, started as envtest starts it.
//!
//! Set `REFERENCE_ASSETS` to a directory with the real `kube-apiserver` and `etcd` to check the expectations themselves.

use super::{Authority, Running, assets, free_port};
use compat::client::{Client, Request, Target};
use std::path::PathBuf;
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

const DEFAULT_FLAGS: &str = "--bind-address=127.0.0.1 --advertise-address=127.0.0.1 --endpoint-reconciler-type=none \
    --cert-dir=. --token-auth-file=tokens.csv --authorization-mode=RBAC --allow-privileged=true \
    --disable-admission-plugins=ServiceAccount --service-cluster-ip-range=10.0.0.0/24 \
    --service-account-issuer=https://issuer.test --service-account-key-file=proxy.crt \
    --service-account-signing-key-file=proxy.key";

pub struct Environment {
    pub ca: Authority,
    pub target: Target,
    server: Option<Running>,
    _etcd: Running,
    etcd_url: String,
    assets: PathBuf,
    pub directory: tempfile::TempDir,
}

pub fn reference_assets() -> Option<PathBuf> {
    std::env::var_os("REFERENCE_ASSETS").map(PathBuf::from)
}

impl Environment {
    /// Writes the credentials and starts etcd.
    pub fn new() -> Self {
        let (directory, ca) = (tempfile::tempdir().unwrap(), Authority::new());
        let write = |name: &str, content: &str| std::fs::write(directory.path().join(name), content).unwrap();
        write("tokens.csv", "admintoken,admin,1,system:masters\nalicetoken,alice,2,dev\n");
        write("ca.crt", &ca.pem);
        for name in ["apiserver", "proxy"] {
            let (certificate, key) = ca.sign(&["127.0.0.1"], name, "test");
            write(&format!("{name}.crt"), &certificate.pem());
            write(&format!("{name}.key"), &key.serialize_pem());
        }
        assert!(assets(directory.path()).status.success());
        let assets = reference_assets().unwrap_or_else(|| directory.path().to_owned());
        let etcd_url = format!("http://127.0.0.1:{}", free_port());
        let flags = [
            format!("--data-dir={}/data", directory.path().display()),
            format!("--listen-client-urls={etcd_url}"),
            format!("--advertise-client-urls={etcd_url}"),
            "--listen-peer-urls=http://127.0.0.1:0".to_owned(),
        ];
        let _etcd = Running::start(&assets, "etcd", &flags);
        let tls = tls_trust::Trust::from_pem(ca.pem.as_bytes()).unwrap().builder().unwrap().with_no_client_auth();
        let target = Target { address: ([127, 0, 0, 1], free_port()).into(), tls: Arc::new(tls) };
        Environment { ca, target, server: None, _etcd, etcd_url, assets, directory }
    }

    /// Returns the kube-apiserver command. `flags` replace the default flags of the same name.
    pub fn command(&self, flags: &str) -> Command {
        let is_replaced = |default: &str| {
            flags
                .replace("--authorization-config", "--authorization-mode")
                .contains(default.split_inclusive('=').next().unwrap())
        };
        let mut command = Command::new(self.assets.join("kube-apiserver"));
        command.current_dir(&self.directory).env("TMPDIR", self.directory.path());
        command.args(DEFAULT_FLAGS.split(' ').filter(|default| !is_replaced(default))).args(flags.split_whitespace());
        command
            .arg(format!("--etcd-servers={}", self.etcd_url))
            .arg(format!("--secure-port={}", self.target.address.port()));
        command
    }

    /// Kills kube-apiserver if it is running, starts it, and waits until it is ready.
    pub async fn start(&mut self, flags: &str) {
        self.server = None;
        let mut server = Running(self.command(flags).spawn().unwrap());
        let (mut client, deadline) = (Client::new(self.target.clone()), Instant::now() + Duration::from_secs(120));
        while !client.send(&Request::new("GET", "/readyz")).await.is_ok_and(|response| response.code == 200) {
            assert!(
                server.0.try_wait().unwrap().is_none() && Instant::now() < deadline,
                "failed to start with {flags}"
            );
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
        self.server = Some(server);
    }
}
