//! The connections to one server that present one client certificate.

use super::http2::{Channel, Stream};
use super::proxy::Dialer;
use super::{AttemptError, KEEP_ALIVE, causes, failed_read};
use crate::kubeconfig::{ConfigError, Kubeconfig};
use crate::{Body, Response};
use bytes::Bytes;
use futures_util::TryStreamExt;
use http::Uri;
use http_body_util::{BodyExt, Full};
use hyper_rustls::{FixedServerNameResolver, HttpsConnector};
use hyper_timeout::TimeoutConnector;
use hyper_util::client::legacy;
use hyper_util::client::legacy::connect::Connection;
use hyper_util::rt::{TokioExecutor, TokioIo, TokioTimer};
use parking_lot::Mutex;
use rustls::pki_types::ServerName;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use tokio::time::Instant;
use tower_service::Service;

/// The limit for connecting, including the proxy and the TLS handshake.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(10);

type Connector = TimeoutConnector<HttpsConnector<Dialer>>;

/// Opens another HTTP/2 connection when all are at the server's limit of streams, so a request never waits for a watch to end.
pub(super) struct Pool {
    connector: Connector,
    channels: Mutex<Vec<Arc<Channel>>>,
    /// Locked while a connection is being opened. Holds the time and the cause of the last failure to connect.
    dialing: Arc<tokio::sync::Mutex<Option<(Instant, String)>>>,
    /// Set once the server has declined HTTP/2.
    is_http1: AtomicBool,
    http1: legacy::Client<Connector, Full<Bytes>>,
}

impl Pool {
    pub(super) fn new(config: &Kubeconfig, server: &Uri, certificate: &[u8], key: &[u8]) -> Result<Self, ConfigError> {
        let name = match config.tls_server_name.as_str() {
            "" => server.host().unwrap_or_default().trim_matches(['[', ']']),
            name => name,
        };
        let name = ServerName::try_from(name.to_owned()).map_err(|e| ConfigError::Tls(format!("{name:?}: {e}")))?;
        let tls = config.tls_with(certificate, key)?;
        let dialer = Dialer::new(config, server, KEEP_ALIVE)?;
        let connector = |protocols: &[&str]| {
            let mut tls = tls.clone();
            tls.alpn_protocols = protocols.iter().map(|protocol| protocol.as_bytes().to_vec()).collect();
            let name = Arc::new(FixedServerNameResolver::new(name.clone()));
            let mut connector = TimeoutConnector::new(HttpsConnector::new(dialer.clone(), tls, false, name));
            connector.set_connect_timeout(Some(CONNECT_TIMEOUT));
            connector
        };
        let mut http1 = legacy::Client::builder(TokioExecutor::new());
        Ok(Pool {
            connector: connector(&["h2", "http/1.1"]),
            channels: Mutex::default(),
            dialing: Arc::default(),
            is_http1: AtomicBool::new(server.scheme_str() != Some("https")),
            http1: http1.pool_timer(TokioTimer::new()).build(connector(&["http/1.1"])),
        })
    }

    /// Sends a request with an absolute URI once.
    pub(super) async fn send(&self, request: &http::Request<Bytes>) -> Result<Response, AttemptError> {
        if let Some(stream) = self.open_stream(request).await? {
            return stream.response().await;
        }
        let response = self.http1.request(request.clone().map(Full::new)).await.map_err(|error| {
            let cause = causes(&error);
            if error.is_connect() { AttemptError::Failed(cause) } else { AttemptError::Interrupted(cause) }
        })?;
        Ok(response.map(|body| Box::pin(body.into_data_stream().map_err(|error| failed_read(&error))) as Body))
    }

    /// Sends a request over HTTP/2. Returns `None` if the server supports only HTTP/1.1.
    async fn open_stream(&self, request: &http::Request<Bytes>) -> Result<Option<Stream>, AttemptError> {
        if let Some(sent) = self.try_send(request) {
            return sent.map(Some);
        }
        let waiting_since = Instant::now();
        let mut dialing = self.dialing.clone().lock_owned().await;
        if self.is_http1.load(Ordering::Relaxed) {
            return Ok(None);
        }
        if let Some(sent) = self.try_send(request) {
            return sent.map(Some);
        }
        // Requests that waited for the same attempt share its failure, instead of timing out one after another.
        if let Some((_, cause)) = dialing.as_ref().filter(|(failed, _)| *failed > waiting_since) {
            return Err(AttemptError::Failed(cause.clone()));
        }
        let io = self
            .connector
            .clone()
            .call(request.uri().clone())
            .await
            .map_err(|error| AttemptError::Failed(dialing.insert((Instant::now(), causes(&*error))).1.clone()))?;
        if !io.connected().is_negotiated_h2() {
            self.is_http1.store(true, Ordering::Relaxed);
            return Ok(None);
        }
        // The lock is released when both the new connection's limit is known and the connection is in the pool.
        let dialing = Arc::new(dialing);
        let channel = Channel::handshake(TokioIo::new(io), dialing.clone()).await;
        let channel = channel.map_err(|error| AttemptError::Failed(error.to_string()))?;
        let sent = channel.try_send(request);
        self.channels.lock().push(channel);
        sent.unwrap_or_else(|| Err(AttemptError::Unprocessed("the server allows no streams".to_owned()))).map(Some)
    }

    /// Sends a request over the oldest connection that has room, so that surplus connections become idle and close.
    fn try_send(&self, request: &http::Request<Bytes>) -> Option<Result<Stream, AttemptError>> {
        let mut channels = self.channels.lock();
        channels.retain(|channel| channel.is_open());
        channels.iter().find_map(|channel| channel.try_send(request))
    }
}
