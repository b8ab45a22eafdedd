//! Errors of a standalone manager.

use std::net::SocketAddr;
use std::path::PathBuf;

/// The reason that a manager cannot start or continue.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A request for the Secret with the webhook certificate failed.
    #[error("failed to read or write the webhook certificate Secret: {0}")]
    Secret(#[source] client::Error),
    /// Every attempt to write that Secret conflicted with another writer.
    #[error("failed to write the Secret {0}: another writer keeps changing it")]
    SecretContended(String),
    /// A request for the webhook configurations or their owner failed.
    #[error("failed to apply the webhook configurations: {0}")]
    Configuration(#[source] client::Error),
    /// A certificate could not be issued.
    #[error("failed to issue the webhook certificate: {0}")]
    Issue(#[from] rcgen::Error),
    /// The stored certificate or key is malformed.
    #[error("failed to parse the webhook certificate: {0}")]
    Pem(#[from] rustls::pki_types::pem::Error),
    /// The certificate or key is unusable.
    #[error("failed to configure TLS for the webhooks: {0}")]
    Tls(#[from] rustls::Error),
    /// The CA for the client certificates of API servers is unusable.
    #[error("failed to load the webhook client CA {path}: {1}", path = .0.display())]
    ClientCa(PathBuf, #[source] Box<dyn std::error::Error + Send + Sync>),
    /// An address could not be bound.
    #[error("failed to listen on {0}: {1}")]
    Listen(SocketAddr, #[source] std::io::Error),
    /// The Lease was not renewed in time.
    #[error("the lease was lost")]
    LeaseLost,
}
