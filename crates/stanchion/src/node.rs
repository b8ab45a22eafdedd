//! `stanchion node`: joining real nodes.

use crate::cluster::{ClusterArgs, Connection, Failure, Kubeconfig};
use crate::server::shell_word;
use crate::terminal::{note, print};
use base64::{Engine, engine::general_purpose::STANDARD};
use client::resources::{CONFIG_MAPS, SECRETS};
use client::{Client, DeleteParams};
use kinds::read::Read;
use object::{Value, map};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// How long the server may take to sign cluster-info with a new token.
const SIGNING_TIMEOUT: Duration = Duration::from_secs(60);

#[derive(Debug, clap::Args)]
pub struct Args {
    #[command(subcommand)]
    command: Command,

    #[command(flatten)]
    cluster: ClusterArgs,
}

#[derive(Debug, clap::Subcommand)]
enum Command {
    /// Create a bootstrap token, and print the kubeadm join command that uses it
    JoinCommand {
        /// Time for which nodes can join with the token, such as 30m or 48h; 0 sets no limit
        #[arg(long, value_name = "TIME", default_value = "24h", value_parser = object::duration::go)]
        ttl: Duration,
    },
}

#[derive(Debug, thiserror::Error)]
enum JoinError {
    #[error("the cluster has no ConfigMap kube-public/cluster-info: start the server with --workloads real")]
    NotPublished,
    #[error("the ConfigMap kube-public/cluster-info has no valid kubeconfig: delete it, and restart the server")]
    Malformed,
    #[error("nodes and Pods cannot reach the server at {0}: restart it with --listen and an address of its machine")]
    Loopback(String),
    #[error("invalid --ttl: joining needs at least 1m")]
    ShortTtl,
    #[error(
        "the server does not accept bootstrap tokens: check its flags --workloads and --enable-bootstrap-token-auth"
    )]
    NotAccepted,
    #[error("the server did not sign the token: check that its bootstrap-signer-controller runs")]
    NotSigned,
}

/// Runs the command.
pub fn run(args: Args) -> Result<(), Failure> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let Command::JoinCommand { ttl } = args.command;
    if !ttl.is_zero() && ttl < SIGNING_TIMEOUT {
        return Err(JoinError::ShortTtl.into());
    }
    let (client, config) = args.cluster.configured_client()?;
    print(&runtime.block_on(join_command(&client, ttl))?);
    // This is no error, because the token still works with a file, and nodes may take another route than this command.
    if let Err(error) = runtime.block_on(try_discovery(config)) {
        note!(
            "warning: this command fails unless anonymous users can read /api/v1/namespaces/kube-public/configmaps/cluster-info \
            ({error}); allow that, or join with --discovery-file and --tls-bootstrap-token"
        );
    }
    Ok(())
}

/// Reads cluster-info without credentials, as kubeadm does.
async fn try_discovery(config: Kubeconfig) -> Result<Value, Failure> {
    let Kubeconfig { server, authority, insecure, tls_server_name, proxy_url, .. } = config;
    let anonymous = Kubeconfig { server, authority, insecure, tls_server_name, proxy_url, ..Kubeconfig::default() };
    cluster_info(&Client::new(Arc::new(Connection::new(&anonymous)?))).await
}

async fn join_command(client: &Client, ttl: Duration) -> Result<String, Failure> {
    let (endpoint, hash) = discover(&cluster_info(client).await?).ok_or(JoinError::Malformed)?;
    if endpoint.parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback()) {
        return Err(JoinError::Loopback(endpoint).into());
    }
    let (id, secret, secrets) = (random_word(6)?, random_word(16)?, client.api(&SECRETS));
    let token = secrets.create("kube-system", &token(&id, &secret, ttl)?).await?;
    if let Err(error) = verify(client, &id, &secret).await {
        // If this fails too, the token stays unused, because it was never shown.
        _ = secrets.delete(token.namespace(), token.name(), &DeleteParams::default()).await;
        return Err(error);
    }
    let endpoint = shell_word(&endpoint);
    Ok(format!("kubeadm join {endpoint} --token {id}.{secret} --discovery-token-ca-cert-hash sha256:{hash}\n"))
}

async fn cluster_info(client: &Client) -> Result<Value, Failure> {
    Ok(client.api(&CONFIG_MAPS).find("kube-public", "cluster-info").await?.ok_or(JoinError::NotPublished)?)
}

/// Checks that the server accepts a token, and waits until it has signed cluster-info with it.
async fn verify(client: &Client, id: &str, secret: &str) -> Result<(), Failure> {
    let reviews = client.resource_of("authentication.k8s.io/v1", "TokenReview").await?.ok_or(JoinError::NotAccepted)?;
    let review = map! { "spec" => map! { "token" => format!("{id}.{secret}") } };
    if !client.api(&reviews).create("", &review.into()).await?.sub("status").flag("authenticated") {
        return Err(JoinError::NotAccepted.into());
    }
    let started = Instant::now();
    while !cluster_info(client).await?.sub("data").has(&format!("jws-kubeconfig-{id}")) {
        if started.elapsed() > SIGNING_TIMEOUT {
            return Err(JoinError::NotSigned.into());
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
    }
    Ok(())
}

/// Returns the server's `HOST:PORT`, and the SHA-256 digest of its CA's public key.
fn discover(cluster_info: &Value) -> Option<(String, String)> {
    let kubeconfig = object::yaml::parse(cluster_info.sub("data").text("kubeconfig").as_bytes()).ok()?;
    let cluster = kubeconfig.list("clusters").first()?.sub("cluster");
    let ca = STANDARD.decode(cluster.text("certificate-authority-data")).ok()?;
    let (_, pem) = x509_parser::pem::parse_x509_pem(&ca).ok()?;
    let digest = ring::digest::digest(&ring::digest::SHA256, pem.parse_x509().ok()?.public_key().raw);
    let hash = digest.as_ref().iter().map(|byte| format!("{byte:02x}")).collect();
    Some((cluster.text("server").strip_prefix("https://")?.to_owned(), hash))
}

fn token(id: &str, secret: &str, ttl: Duration) -> Result<Value, jiff::Error> {
    let mut data = map! {
        "token-id" => id, "token-secret" => secret, "description" => "Created by stanchion node join-command",
        "usage-bootstrap-authentication" => "true", "usage-bootstrap-signing" => "true",
        "auth-extra-groups" => "system:bootstrappers:kubeadm:default-node-token",
    };
    if !ttl.is_zero() {
        data.insert("expiration", format!("{:.0}", jiff::Timestamp::now().checked_add(ttl)?));
    }
    let metadata = map! { "name" => format!("bootstrap-token-{id}") };
    Ok(map! { "metadata" => metadata, "type" => "bootstrap.kubernetes.io/token", "stringData" => data }.into())
}

/// Returns random lowercase letters and digits.
fn random_word(length: usize) -> Result<String, getrandom::Error> {
    (0..length).map(|_| Ok(char::from_digit(getrandom::u32()? % 36, 36).unwrap_or('0'))).collect()
}
