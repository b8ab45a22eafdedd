//! Outgoing connections of definitions: HTTP requests, chart downloads and email.
//!
//! Every connection is opened here. The host is resolved once and each address is checked against the [`Policy`], so
//! neither DNS nor a redirect leads to a denied address. Errors name the host only, because URLs often hold tokens.

pub(crate) mod http;
mod policy;
mod proxy;
mod records;
pub(crate) mod smtp;

use std::sync::Arc;
use std::time::Duration;

use parking_lot::RwLock;
use rustls_pki_types::pem::PemObject;
use rustls_pki_types::{CertificateDer, PrivateKeyDer, ServerName};
use tls_trust::Trust;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;

pub use policy::{Policy, Rule};
#[doc(hidden)]
pub use proxy::ProxyHint;

/// The largest request body, response body or email, in bytes.
const MAX_BYTES: usize = 4 << 20;

static POLICY: RwLock<Policy> = RwLock::new(Policy::new(Vec::new()));

/// Sets the policy for all outgoing connections that definitions open in this process.
pub fn set_policy(policy: Policy) {
    *POLICY.write() = policy;
}

/// Returns whether an administrator has listed the allowed destinations.
pub(crate) fn has_allow_list() -> bool {
    !POLICY.read().is_empty()
}

/// Why an outgoing call failed.
#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("connections to {0} are not allowed; see --workflow-egress-allow")]
    Denied(String),
    #[error("failed to connect to {0}: {1}")]
    Connect(String, std::io::Error),
    #[error("the connection failed: {0}")]
    Io(#[from] std::io::Error),
    #[error("the proxy responded: {0}")]
    Proxy(::http::StatusCode),
    #[error("the request failed: {0}")]
    Http(#[from] hyper::Error),
    #[error("no complete response within {0:?}")]
    Timeout(Duration),
    #[error("the {0} is larger than {1} bytes")]
    TooLarge(&'static str, usize),
    #[error("invalid {0}: {1}")]
    Invalid(&'static str, String),
    #[error("the mail server responded: {0}")]
    Rejected(String),
    #[error("{0}; {1}")]
    Proxied(Box<Error>, ProxyHint),
}

impl Error {
    /// Names the proxy of a request, if it had one that can have caused this error.
    fn through(self, proxy: Option<ProxyHint>) -> Self {
        match (&self, proxy) {
            (Error::Connect(..) | Error::Io(_) | Error::Proxy(_) | Error::Http(_) | Error::Timeout(_), Some(proxy)) => {
                Error::Proxied(Box::new(self), proxy)
            }
            _ => self,
        }
    }
}

/// Certificates and a key in PEM format. Without a CA, the system's trust store is used.
#[derive(Clone, Default)]
pub(crate) struct Tls {
    pub ca: Option<Vec<u8>>,
    pub identity: Option<(Vec<u8>, Vec<u8>)>,
    /// Whether any server certificate is accepted.
    pub is_insecure: bool,
}

trait Stream: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Stream for T {}

fn invalid<E: ToString>(what: &'static str) -> impl Fn(E) -> Error {
    move |error| Error::Invalid(what, error.to_string())
}

async fn connect(host: &str, port: u16) -> Result<TcpStream, Error> {
    let policy = POLICY.read().clone();
    let target = || format!("{host}:{port}");
    if !policy.may_resolve(host, port) {
        return Err(Error::Denied(target()));
    }
    let found = tokio::net::lookup_host((host, port)).await.map_err(|error| Error::Connect(target(), error))?;
    let allowed: Vec<_> = found.filter(|address| policy.allows(host, *address)).collect();
    if allowed.is_empty() {
        return Err(Error::Denied(target()));
    }
    TcpStream::connect(&allowed[..]).await.map_err(|error| Error::Connect(target(), error))
}

async fn encrypt(stream: Box<dyn Stream>, host: &str, tls: &Tls) -> Result<Box<dyn Stream>, Error> {
    let certificates =
        |pem| CertificateDer::pem_slice_iter(pem).collect::<Result<Vec<_>, _>>().map_err(invalid("certificate"));
    let trust = tls.ca.as_deref().map_or(Ok(Trust::system()), Trust::from_pem).map_err(invalid("CA certificate"))?;
    let trust = if tls.is_insecure { Trust::insecure() } else { trust };
    let builder = trust.builder().map_err(invalid("TLS configuration"))?;
    let config = match &tls.identity {
        None => builder.with_no_client_auth(),
        Some((chain, key)) => {
            let key = PrivateKeyDer::from_pem_slice(key).map_err(invalid("client key"))?;
            builder.with_client_auth_cert(certificates(chain)?, key).map_err(invalid("client certificate"))?
        }
    };
    let name = ServerName::try_from(host.to_owned()).map_err(invalid("host name"))?;
    let stream = tokio_rustls::TlsConnector::from(Arc::new(config)).connect(name, stream).await;
    Ok(Box::new(stream.map_err(|error| Error::Connect(host.to_owned(), error))?))
}
