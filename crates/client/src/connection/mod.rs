//! The network transport: HTTP/2 or HTTP/1.1 to the server of a kubeconfig.

mod proxy;

use crate::kubeconfig::{ConfigError, Credential, Credentials, Kubeconfig};
use crate::{Body, BoxFuture, Error, Response, Transport};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::{HeaderMap, StatusCode, Uri, header};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper_rustls::{FixedServerNameResolver, HttpsConnector};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy;
use hyper_util::rt::{TokioExecutor, TokioTimer};
use parking_lot::Mutex;
use proxy::Dialer;
use rustls::pki_types::ServerName;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::timeout;

/// The limit for connecting, including the proxy and the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a response other than a watch can stall. An API server reports its own timeout after a minute.
const STALL_TIMEOUT: Duration = Duration::from_secs(70);
/// The interval and the timeout of probes on an idle connection.
const KEEP_ALIVE: Duration = Duration::from_secs(30);
/// How often `Retry-After` is honoured for one request, as in client-go.
const MAX_RETRIES: usize = 10;

type Pool = legacy::Client<TimeoutConnector<HttpsConnector<Dialer>>, Full<Bytes>>;

/// A [`Transport`] to the cluster of a kubeconfig. It connects on first use and reconnects as needed.
pub struct Connection {
    config: Kubeconfig,
    credentials: Credentials,
    impersonation: HeaderMap,
    dialer: Dialer,
    server_name: ServerName<'static>,
    /// The open connections, with the client certificate that they present.
    pool: Mutex<Option<(Vec<u8>, Pool)>>,
}

impl Connection {
    /// Validates a kubeconfig without connecting or running its credential plugin.
    pub fn new(config: &Kubeconfig) -> Result<Self, ConfigError> {
        let server = config.server.parse::<Uri>().ok().filter(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
        let server = server.ok_or_else(|| ConfigError::Invalid(format!("server {:?} is not a URL", config.server)))?;
        let name = match config.tls_server_name.as_str() {
            "" => server.host().unwrap_or_default().trim_matches(['[', ']']),
            name => name,
        };
        config.tls()?;
        // Like kubectl, never send credentials in clear text.
        let anonymous = Kubeconfig::default();
        Ok(Connection {
            credentials: Credentials::new(if server.scheme_str() == Some("https") { config } else { &anonymous })?,
            impersonation: config.impersonation.headers()?,
            dialer: Dialer::new(config, &server, KEEP_ALIVE)?,
            server_name: name.to_owned().try_into().map_err(|e| ConfigError::Tls(format!("{name:?}: {e}")))?,
            pool: Mutex::default(),
            config: config.clone(),
        })
    }

    /// Returns the pool, replacing it when a credential plugin has rotated the client certificate.
    fn pool(&self, credential: &Credential) -> Result<Pool, ConfigError> {
        let mut current = self.pool.lock();
        if let Some((_, pool)) = current.as_ref().filter(|(certificate, _)| *certificate == credential.certificate) {
            return Ok(pool.clone());
        }
        let mut tls = self.config.tls_with(&credential.certificate, &credential.key)?;
        tls.alpn_protocols = vec![b"h2".to_vec(), b"http/1.1".to_vec()];
        let name = Arc::new(FixedServerNameResolver::new(self.server_name.clone()));
        let mut connector = TimeoutConnector::new(HttpsConnector::new(self.dialer.clone(), tls, false, name));
        connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
        let pool = legacy::Client::builder(TokioExecutor::new())
            .timer(TokioTimer::new())
            .pool_timer(TokioTimer::new())
            .http2_keep_alive_interval(KEEP_ALIVE)
            .http2_keep_alive_timeout(KEEP_ALIVE)
            .build(connector);
        Ok(current.insert((credential.certificate.clone(), pool)).1.clone())
    }

    async fn attempt(&self, request: &http::Request<Bytes>, credential: &Credential) -> Result<Response, Error> {
        let mut request = request.clone().map(Full::new);
        let is_watch = is_watch(request.uri());
        let url = format!("{}{}", self.config.server.trim_end_matches('/'), request.uri());
        *request.uri_mut() = url.parse().map_err(|e| self.unreachable(&e))?;
        let headers = request.headers_mut();
        if let Some(authorization) = &credential.authorization {
            headers.insert(header::AUTHORIZATION, authorization.clone());
        }
        if !headers.contains_key("impersonate-user") {
            headers.extend(self.impersonation.clone());
        }
        let pool = self.pool(credential).map_err(|e| Error::Transport(e.to_string()))?;
        let response = timeout(STALL_TIMEOUT, pool.request(request)).await.map_err(|e| self.unreachable(&e))?;
        let limit = if is_watch { Duration::MAX } else { STALL_TIMEOUT };
        Ok(response.map_err(|e| self.unreachable(&e))?.map(|body| chunks(body, limit)))
    }

    fn unreachable(&self, error: &(dyn std::error::Error + 'static)) -> Error {
        let causes = std::iter::successors(Some(error.source().unwrap_or(error)), |error| error.source());
        let causes = causes.map(ToString::to_string).collect::<Vec<_>>().join(": ");
        let causes = causes.replace("deadline has elapsed", "timed out");
        Error::Transport(format!("cannot reach {}: {causes}", self.config.server))
    }
}

impl Transport for Connection {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            let (mut retries, mut is_refreshed) = (0, false);
            loop {
                let credential = self.credentials.current().await.map_err(|e| Error::Transport(e.to_string()))?;
                let response = self.attempt(&request, &credential).await?;
                let is_rejected = response.status() == StatusCode::UNAUTHORIZED;
                if is_rejected && !is_refreshed && self.credentials.invalidate(&credential).await {
                    is_refreshed = true;
                    continue;
                }
                let Some(delay) = retry_after(&response).filter(|_| retries < MAX_RETRIES) else { return Ok(response) };
                drop(response);
                retries += 1;
                tokio::time::sleep(delay).await;
            }
        })
    }
}

pub(crate) fn is_watch(uri: &Uri) -> bool {
    uri.query().is_some_and(|query| query.split('&').any(|pair| matches!(pair, "watch=true" | "watch=1")))
}

/// Returns the delay that an overloaded or failing server requests, unless it would stall the caller.
fn retry_after(response: &Response) -> Option<Duration> {
    let is_temporary = response.status() == StatusCode::TOO_MANY_REQUESTS || response.status().is_server_error();
    let seconds = response.headers().get(header::RETRY_AFTER).filter(|_| is_temporary)?.to_str().ok()?.parse().ok()?;
    Some(Duration::from_secs(seconds)).filter(|delay| *delay <= STALL_TIMEOUT)
}

/// Returns the chunks of a body, failing when none arrives within `limit`.
fn chunks(body: Incoming, limit: Duration) -> Body {
    Box::pin(stream::try_unfold(body.into_data_stream(), move |mut body| async move {
        let failed = |cause: &dyn std::fmt::Display| Error::Transport(format!("failed to read the response: {cause}"));
        let chunk = timeout(limit, body.next()).await.map_err(|_| failed(&"timed out"))?;
        Ok(chunk.transpose().map_err(|error| failed(&error))?.map(|chunk| (chunk, body)))
    }))
}
