//! The connection pool for webhooks, per authority and CA bundle.

use super::resolve::{Address, Resolver};
use super::tls;
use bytes::Bytes;
use http_body_util::Full;
use hyper::body::Incoming;
use hyper::client::conn::http1::{SendRequest, handshake};
use hyper::{Request, Response};
use hyper_util::rt::TokioIo;
use parking_lot::Mutex;
use rustls::ClientConfig;
use rustls_pki_types::ServerName;
use socket2::{SockRef, TcpKeepalive};
use std::collections::HashMap;
use std::io;
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::net::TcpStream;
use tokio::time::Instant;
use tokio_rustls::TlsConnector;

/// The maximum number of idle connections per authority.
const IDLE: usize = 32;
/// How long an unused connection stays in the pool (Go's default).
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);
/// Ends an idle stream, such as a followed log, whose peer has lost power.
const KEEPALIVE: TcpKeepalive =
    TcpKeepalive::new().with_time(Duration::from_secs(30)).with_interval(Duration::from_secs(15));

/// The destination of a request.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Peer {
    /// A host and a port.
    Host(String, u16),
    /// A service: namespace, name, port.
    Service(String, String, u16),
}

impl Peer {
    /// The name that the certificate has to have.
    pub fn name(&self) -> String {
        match self {
            Peer::Host(host, _) => host.trim_start_matches('[').trim_end_matches(']').to_owned(),
            Peer::Service(namespace, name, _) => format!("{name}.{namespace}.svc"),
        }
    }
}

/// A connection pool for one TLS configuration.
pub(crate) struct Transport {
    /// `None` for plain HTTP.
    tls: Option<Arc<ClientConfig>>,
    connect_timeout: Option<Duration>,
    idle: Mutex<HashMap<Route, Vec<(Sender, Instant)>>>,
}

type Sender = SendRequest<Full<Bytes>>;

/// A peer and the address that it resolved to. Pooling by address stops traffic to a removed Service endpoint.
type Route = (Peer, Address);

/// A connection with a response in flight.
pub(crate) struct Connection(Route, Sender);

impl Transport {
    pub fn new(tls: Arc<ClientConfig>) -> Self {
        Transport { tls: Some(tls), connect_timeout: None, idle: Mutex::default() }
    }

    /// Creates a pool of unencrypted connections.
    pub fn plain() -> Self {
        Transport { tls: None, connect_timeout: None, idle: Mutex::default() }
    }

    /// Limits the time to connect and the time for the TLS handshake. Zero sets no limit.
    pub fn with_connect_timeout(self, timeout: Duration) -> Self {
        Transport { connect_timeout: Some(timeout).filter(|timeout| !timeout.is_zero()), ..self }
    }

    /// Sends a request and returns the response head. Errors use Go's wording. Pass the connection to
    /// [`Transport::keep`] after reading the body.
    ///
    /// Requests are spread over the endpoints of a Service, and one that refuses the connection is skipped.
    pub async fn send(
        &self,
        peer: &Peer,
        resolver: &Resolver,
        request: &Request<Full<Bytes>>,
    ) -> Result<(Response<Incoming>, Connection), String> {
        let addresses = match peer {
            Peer::Host(host, port) => vec![(host.clone(), *port)],
            Peer::Service(namespace, name, port) => {
                resolver.resolve(namespace, name, *port).map_err(|it| it.to_string())?
            }
        };
        let mut failure = String::new();
        for address in addresses {
            let route = (peer.clone(), address);
            while let Some(mut sender) = self.take(&route) {
                if sender.ready().await.is_err() {
                    continue;
                }
                match sender.try_send_request(request.clone()).await {
                    Ok(response) => return Ok((response, Connection(route, sender))),
                    // The peer closed the idle connection before the request was sent, or possibly while it was.
                    Err(error) if error.message().is_some() => {}
                    Err(error) if error.error().is_incomplete_message() && is_repeatable(request) => {}
                    Err(error) => return Err(text(error.error())),
                }
            }
            let (host, port) = &route.1;
            let dialed = self.in_time(dial(host, *port)).await;
            match dialed.unwrap_or_else(|| Err(format!("dial tcp {host}:{port}: i/o timeout"))) {
                Ok(stream) => {
                    let opened = self.in_time(self.open(stream, &peer.name())).await;
                    let mut sender = opened.ok_or("net/http: TLS handshake timeout")??;
                    let response = sender.send_request(request.clone()).await.map_err(|e| text(&e))?;
                    return Ok((response, Connection(route, sender)));
                }
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }

    /// Returns a connection to the pool.
    pub fn keep(&self, Connection(route, sender): Connection) {
        let mut idle = self.idle.lock();
        let pooled = idle.entry(route).or_default();
        if pooled.len() < IDLE {
            pooled.push((sender, Instant::now()));
        }
    }

    fn take(&self, route: &Route) -> Option<Sender> {
        let (mut idle, now) = (self.idle.lock(), Instant::now());
        idle.retain(|_, pooled| {
            pooled.retain(|(sender, since)| !sender.is_closed() && now - *since < IDLE_TIMEOUT);
            !pooled.is_empty()
        });
        idle.get_mut(route)?.pop().map(|(sender, _)| sender)
    }

    async fn in_time<T>(&self, step: impl Future<Output = T>) -> Option<T> {
        match self.connect_timeout {
            Some(timeout) => tokio::time::timeout(timeout, step).await.ok(),
            None => Some(step.await),
        }
    }

    async fn open(&self, stream: TcpStream, host: &str) -> Result<Sender, String> {
        let _ = stream.set_nodelay(true);
        let _ = SockRef::from(&stream).set_tcp_keepalive(&KEEPALIVE);
        let Some(config) = &self.tls else { return start_http(stream).await };
        let name = ServerName::try_from(host.to_owned()).map_err(|e| format!("x509: {e}"))?;
        let stream = TlsConnector::from(config.clone()).connect(name, stream).await;
        start_http(stream.map_err(|e| tls::failure(&e, host))?).await
    }
}

/// Marks a request that may be sent twice although its method is not safe, such as a review.
#[derive(Clone, Copy)]
pub(super) struct Repeatable;

fn is_repeatable<B>(request: &Request<B>) -> bool {
    request.method().is_safe() || request.extensions().get::<Repeatable>().is_some()
}

async fn start_http(stream: impl AsyncRead + AsyncWrite + Send + Unpin + 'static) -> Result<Sender, String> {
    let (sender, connection) = handshake(TokioIo::new(stream)).await.map_err(|e| text(&e))?;
    tokio::spawn(connection.with_upgrades());
    Ok(sender)
}

/// Connects to the first reachable address of a host. If there is none, the error of an IPv4 address is preferred.
async fn dial(host: &str, port: u16) -> Result<TcpStream, String> {
    let bare = host.trim_start_matches('[').trim_end_matches(']');
    let found = tokio::net::lookup_host((bare, port)).await;
    let mut addresses: Vec<SocketAddr> = match found {
        Ok(found) => found.collect(),
        Err(_) => return Err(format!("dial tcp: lookup {bare}: no such host")),
    };
    addresses.sort_by_key(SocketAddr::is_ipv6);
    let mut first = None;
    for address in addresses {
        match TcpStream::connect(address).await {
            Ok(stream) => return Ok(stream),
            Err(error) => {
                first.get_or_insert_with(|| format!("dial tcp {address}: {}", io_text("connect", &error)));
            }
        }
    }
    Err(first.unwrap_or_else(|| format!("dial tcp: lookup {bare}: no such host")))
}

/// A failed system call in Go's words.
pub(super) fn io_text(call: &str, error: &io::Error) -> String {
    let why = match error.kind() {
        io::ErrorKind::ConnectionRefused => "connection refused",
        io::ErrorKind::ConnectionReset => "connection reset by peer",
        io::ErrorKind::HostUnreachable => "no route to host",
        io::ErrorKind::NetworkUnreachable => "network is unreachable",
        io::ErrorKind::TimedOut => "connection timed out",
        io::ErrorKind::BrokenPipe => "broken pipe",
        _ => return format!("{call}: {error}"),
    };
    format!("{call}: {why}")
}

/// A failed exchange in Go's words.
pub(super) fn text(error: &hyper::Error) -> String {
    let mut source = std::error::Error::source(error);
    while let Some(inner) = source {
        if let Some(io) = inner.downcast_ref::<io::Error>() {
            return match io.kind() {
                io::ErrorKind::UnexpectedEof => "EOF".to_owned(),
                _ => io_text("read", io),
            };
        }
        source = inner.source();
    }
    if error.is_incomplete_message() || error.is_canceled() || error.is_closed() {
        return "EOF".to_owned();
    }
    if error.is_parse() {
        return format!("net/http: HTTP/1.x transport connection broken: malformed HTTP response: {error}");
    }
    error.to_string()
}
