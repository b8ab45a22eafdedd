//! The network transport: HTTP/2 or HTTP/1.1 to the server of a kubeconfig.

mod http2;
mod pool;
mod proxy;

use crate::kubeconfig::{ConfigError, Credential, Credentials, Kubeconfig, TlsFiles};
use crate::{Body, BoxFuture, Error, Response, Transport, failures};
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::{HeaderMap, Method, StatusCode, Uri, header};
use parking_lot::Mutex;
use pool::Pool;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;
use tokio::time::{sleep, timeout};

/// How long a response other than a watch can stall. An API server reports its own timeout after a minute.
const STALL_TIMEOUT: Duration = Duration::from_secs(70);
/// The interval and the timeout of probes on an idle connection.
const KEEP_ALIVE: Duration = Duration::from_secs(30);
/// How often `Retry-After` is honoured for one request, as in client-go.
const MAX_RETRIES: usize = 10;
/// The delays before a request is sent again, in milliseconds.
const RESEND_DELAYS: [u64; 6] = [0, 10, 50, 100, 250, 500];
/// The minimum interval between two reads of the certificate files.
const RELOAD: Duration = Duration::from_secs(1);

/// A [`Transport`] to the cluster of a kubeconfig. It connects on first use, and opens as many connections as it needs.
///
/// A request that the server did not process is sent again. After a connection breaks, only a read is.
pub struct Connection {
    server: Uri,
    /// The server's URL without a trailing slash.
    base: String,
    credentials: Credentials,
    impersonation: HeaderMap,
    files: TlsFiles,
    state: Mutex<State>,
}

struct State {
    /// The kubeconfig, with the certificates that the files had at `reloaded`.
    config: Kubeconfig,
    reloaded: Instant,
    /// The shared and the dedicated pool, each with the client certificate that it presents.
    pools: [Option<(Vec<u8>, Arc<Pool>)>; 2],
}

/// A request extension that selects a connection which other requests cannot congest.
#[derive(Clone, Copy)]
pub(crate) struct Dedicated;

/// Why an attempt has no response.
enum AttemptError {
    /// The server did not process the request, so it is safe to send it again.
    Unprocessed(String),
    /// The connection or the stream broke. The server may have processed the request.
    Interrupted(String),
    /// Connecting failed or timed out.
    Failed(String),
}

impl Connection {
    /// Validates a kubeconfig without connecting or running its credential plugin.
    pub fn new(config: &Kubeconfig) -> Result<Self, ConfigError> {
        Self::reloading(config, TlsFiles::default())
    }

    /// Returns a connection like [`Connection::new`] that reloads its certificates when their files change.
    #[doc(hidden)]
    pub fn reloading(config: &Kubeconfig, files: TlsFiles) -> Result<Self, ConfigError> {
        let server = config.server.parse::<Uri>().ok().filter(|uri| matches!(uri.scheme_str(), Some("http" | "https")));
        let server = server.ok_or_else(|| ConfigError::Invalid(format!("server {:?} is not a URL", config.server)))?;
        let pool = Pool::new(config, &server, &config.certificate, &config.key)?;
        // Like kubectl, never send credentials in clear text.
        let anonymous = Kubeconfig::default();
        Ok(Connection {
            credentials: Credentials::new(if server.scheme_str() == Some("https") { config } else { &anonymous })?,
            impersonation: config.impersonation.headers()?,
            base: config.server.trim_end_matches('/').to_owned(),
            server,
            files,
            state: Mutex::new(State {
                config: config.clone(),
                reloaded: Instant::now(),
                pools: [Some((config.certificate.clone(), Arc::new(pool))), None],
            }),
        })
    }

    /// Returns a pool, replacing it after a certificate was rotated. Running requests keep their old connections.
    fn pool(&self, credential: &Credential, is_dedicated: bool) -> Result<Arc<Pool>, ConfigError> {
        let state = &mut *self.state.lock();
        state.reload(&self.files);
        let State { config, pools, .. } = state;
        let (certificate, key) = match config.exec.is_some() && !credential.certificate.is_empty() {
            true => (&credential.certificate, &credential.key),
            false => (&config.certificate, &config.key),
        };
        let slot = &mut pools[usize::from(is_dedicated)];
        if let Some((_, pool)) = slot.as_ref().filter(|(presented, _)| presented == certificate) {
            return Ok(pool.clone());
        }
        let pool = Arc::new(Pool::new(config, &self.server, certificate, key)?);
        Ok(slot.insert((certificate.clone(), pool)).1.clone())
    }

    /// Sends a request with one credential, and again for as long as that is safe.
    async fn exchange(&self, request: &http::Request<Bytes>, credential: &Credential) -> Result<Response, Error> {
        let unreachable = |cause: &str| Error::Transport(format!("cannot reach {}: {cause}", self.base));
        let mut request = request.clone();
        *request.uri_mut() = format!("{}{}", self.base, request.uri()).parse().map_err(|e| unreachable(&causes(&e)))?;
        let headers = request.headers_mut();
        if let Some(authorization) = &credential.authorization {
            headers.insert(header::AUTHORIZATION, authorization.clone());
        }
        if !headers.contains_key("impersonate-user") {
            headers.extend(self.impersonation.clone());
        }
        let is_dedicated = request.extensions().get::<Dedicated>().is_some();
        let mut delays = RESEND_DELAYS.into_iter();
        loop {
            let pool = self.pool(credential, is_dedicated).map_err(|e| Error::Transport(e.to_string()))?;
            let cause = match timeout(STALL_TIMEOUT, pool.send(&request)).await.map_err(|_| unreachable("timed out"))? {
                Ok(response) if is_watch(request.uri()) => return Ok(response),
                Ok(response) => return Ok(response.map(fail_when_stalled)),
                Err(AttemptError::Unprocessed(cause)) => cause,
                Err(AttemptError::Interrupted(cause)) if request.method() == Method::GET => cause,
                Err(AttemptError::Interrupted(cause) | AttemptError::Failed(cause)) => return Err(unreachable(&cause)),
            };
            let delay = delays.next().ok_or_else(|| unreachable(&cause))?;
            tracing::debug!(method = %request.method(), path = request.uri().path(), cause, "resending a request");
            sleep(Duration::from_millis(delay)).await;
        }
    }
}

impl State {
    fn reload(&mut self, files: &TlsFiles) {
        if *files == TlsFiles::default() || self.reloaded.elapsed() < RELOAD {
            return;
        }
        self.reloaded = Instant::now();
        match files.reload(&self.config) {
            Ok(Some(config)) => {
                tracing::info!(server = config.server, "reloaded the kubeconfig's certificates");
                (self.config, self.pools) = (config, [None, None]);
            }
            Err(error) if failures::should_warn("certificates", &self.config.server) => {
                tracing::warn!(%error, "failed to reload the kubeconfig's certificates; using the previous ones");
            }
            Ok(None) | Err(_) => {}
        }
    }
}

impl Transport for Connection {
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
        Box::pin(async move {
            let (mut retries, mut is_refreshed) = (0, false);
            loop {
                let credential = self.credentials.current().await.map_err(|e| Error::Transport(e.to_string()))?;
                let response = self.exchange(&request, &credential).await?;
                let is_rejected = response.status() == StatusCode::UNAUTHORIZED;
                if is_rejected && !is_refreshed && self.credentials.invalidate(&credential).await {
                    is_refreshed = true;
                    continue;
                }
                let Some(delay) = retry_after(&response).filter(|_| retries < MAX_RETRIES) else { return Ok(response) };
                drop(response);
                retries += 1;
                sleep(delay).await;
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

/// Returns a body that fails when no chunk arrives in time.
fn fail_when_stalled(body: Body) -> Body {
    Box::pin(stream::try_unfold(body, |mut body| async move {
        let chunk = timeout(STALL_TIMEOUT, body.next()).await.map_err(|_| failed_read(&"timed out"))?;
        Ok(chunk.transpose()?.map(|chunk| (chunk, body)))
    }))
}

fn failed_read(cause: &dyn std::fmt::Display) -> Error {
    Error::Transport(format!("failed to read the response: {cause}"))
}

/// Returns the chain of causes, without the outermost error if that only wraps them.
fn causes(error: &(dyn std::error::Error + 'static)) -> String {
    let is_wrapper = error.is::<hyper_util::client::legacy::Error>();
    let first = error.source().filter(|_| is_wrapper).unwrap_or(error);
    let causes = std::iter::successors(Some(first), |error| error.source()).map(ToString::to_string);
    causes.collect::<Vec<_>>().join(": ").replace("deadline has elapsed", "timed out")
}
