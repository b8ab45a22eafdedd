//! The listener: sockets, TLS, connections and their limits. It passes complete requests to a [`Handler`] without
//! interpreting them.

mod compress;
pub(crate) mod finishing;
mod progress;
mod socket;
mod tls;
mod websocket;

pub use tls::{Tls, TlsError, TlsFiles, server_config};

use crate::api::response::Relayed;
use crate::auth::{Authenticator, Certified, UserInfo, user_of_certificate};
use crate::filters::audit::Peer;
use bytes::{Bytes, BytesMut};
use finishing::Finishing;
use futures_util::FutureExt;
use http::{HeaderValue, Request, Response, StatusCode, header};
use http_body_util::{BodyExt, Either, Full};
use hyper::body::{Body, Incoming};
use hyper::service::service_fn;
use hyper_util::rt::{TokioIo, TokioTimer};
use hyper_util::server::conn::auto;
use hyper_util::server::graceful::GracefulShutdown;
use object::Status;
use progress::{Outgoing, StreamExecutor};
use socket::Socket;
use std::future::Future;
use std::net::SocketAddr;
use std::panic::AssertUnwindSafe;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::time::Instant;
use tokio_rustls::TlsAcceptor;
use websocket::UpgradeRequest;

/// The largest request body, in bytes (upstream's limit).
pub const MAX_BODY: usize = 3 * 1024 * 1024;
/// The largest body that is read from an unauthenticated client to keep its connection open, in bytes.
const MAX_DISCARDED: usize = 256 * 1024;
/// A write with a longer body, in bytes, gets its own thread, so that it does not delay other requests.
const LONG: usize = 128 * 1024;
/// How long a client may take for the TLS handshake.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for the head of a request. It is longer than clients keep idle connections.
const HEAD_TIMEOUT: Duration = Duration::from_secs(120);
/// How long a client may take to send a body.
const BODY_TIMEOUT: Duration = Duration::from_secs(60);
/// How long the input of a rejected client is drained.
const LINGER: Duration = Duration::from_secs(2);

/// Handles the requests of a [`Listener`].
pub trait Handler: Send + Sync + 'static {
    /// The response body, which is a stream for a watch.
    type Body: Body<Data = Bytes, Error: Into<Box<dyn std::error::Error + Send + Sync>> + Send> + Send + 'static;

    /// Handles a request whose body has been read.
    fn handle(
        self: &Arc<Self>,
        request: Request<Bytes>,
        user: UserInfo,
    ) -> impl Future<Output = Response<Self::Body>> + Send;

    /// Called for a request with a client certificate. `end` is its expiry in seconds since 1970.
    fn certified(&self, end: i64) {
        let _ = end;
    }

    /// Called for a request whose credentials were rejected.
    fn refused(&self, parts: &http::request::Parts) -> impl Future<Output = ()> + Send {
        let _ = parts;
        std::future::ready(())
    }

    /// Returns whether a request is dropped when its client disconnects, even if it has side effects.
    #[doc(hidden)]
    fn is_cancellable(&self) -> bool {
        false
    }

    /// The largest request body, in bytes.
    fn max_body(&self) -> usize {
        MAX_BODY
    }

    /// Whether requests are to carry an [`audit::Peer`](crate::filters::audit::Peer).
    fn wants_peers(&self) -> bool {
        false
    }
}

/// A socket that listens, and how its connections are treated.
pub struct Listener {
    socket: TcpListener,
    tls: Option<Arc<Tls>>,
    authenticator: Arc<Authenticator>,
}

impl Listener {
    /// Binds `address`; port 0 takes a free one.
    pub async fn bind(
        address: SocketAddr,
        tls: Option<Arc<Tls>>,
        authenticator: Authenticator,
    ) -> std::io::Result<Self> {
        Ok(Self::over(TcpListener::bind(address).await?, tls, authenticator))
    }

    /// Uses a socket that is already bound.
    pub fn over(socket: TcpListener, tls: Option<Arc<Tls>>, authenticator: Authenticator) -> Self {
        Listener { socket, tls, authenticator: Arc::new(authenticator) }
    }

    /// The address it really listens on.
    pub fn address(&self) -> std::io::Result<SocketAddr> {
        self.socket.local_addr()
    }

    /// Serves until `stop` becomes true. It then stops accepting connections, tells clients to reconnect, waits up to
    /// `drain` for running requests, and closes all connections. Returns whether all requests completed.
    pub async fn serve<H: Handler>(self, handler: Arc<H>, mut stop: watch::Receiver<bool>, drain: Duration) -> bool {
        let graceful = GracefulShutdown::new();
        let mut builder = auto::Builder::new(StreamExecutor);
        builder.http1().timer(TokioTimer::new()).header_read_timeout(HEAD_TIMEOUT);
        builder
            .http2()
            .timer(TokioTimer::new())
            .keep_alive_interval(Duration::from_secs(30))
            .keep_alive_timeout(Duration::from_secs(20))
            .max_concurrent_streams(250)
            .initial_stream_window_size(256 * 1024)
            .initial_connection_window_size(1024 * 1024);
        let builder = Arc::new(builder);
        loop {
            let (stream, peer) = tokio::select! {
                accepted = self.socket.accept() => match accepted {
                    Ok(accepted) => accepted,
                    Err(error) => {
                        // Out of descriptors, most likely: others must close before this helps.
                        tracing::warn!(%error, "failed to accept a connection");
                        tokio::time::sleep(Duration::from_millis(50)).await;
                        continue;
                    }
                },
                () = stopped(&mut stop) => break,
            };
            let (acceptor, builder) = (self.tls.as_ref().map(|tls| tls.acceptor()), builder.clone());
            let (handler, authenticator) = (handler.clone(), self.authenticator.clone());
            let (watcher, mut stop) = (graceful.watcher(), stop.clone());
            tokio::spawn(async move {
                let _ = stream.set_nodelay(true);
                let accepted = tokio::select! {
                    accepted = accept(stream, acceptor) => accepted,
                    // A shutdown does not wait for an incomplete handshake.
                    () = stopped(&mut stop) => None,
                };
                drop(stop);
                let Some((io, certified)) = accepted else { return };
                let remote = !peer.ip().to_canonical().is_loopback();
                let patience = match &io {
                    Stream::Plain(socket) => socket.patience(),
                    Stream::Tls(stream) => stream.get_ref().0.patience(),
                };
                let service = service_fn(move |mut request: Request<Incoming>| {
                    if handler.wants_peers() {
                        request.extensions_mut().insert(Peer(peer));
                    }
                    let is_http2 = request.version() == http::Version::HTTP_2;
                    // hyper omits the body of a response to HEAD over HTTP/1 only.
                    let bodiless = request.method() == http::Method::HEAD && is_http2;
                    let strip = move |body| if bodiless { Either::Right(Full::default()) } else { body };
                    let patience = patience.clone();
                    let finish = move |response: WireResponse<H::Body>| {
                        // The streams of an HTTP/2 connection share its socket, and have their own timeouts.
                        let is_relayed = !is_http2 && response.extensions().get::<Relayed>().is_some();
                        patience.store(is_relayed, Ordering::Relaxed);
                        Outgoing::wrap(response.map(strip), is_http2)
                    };
                    respond(handler.clone(), authenticator.clone(), certified.clone(), remote, request)
                        .map(|reply| reply.map(finish))
                });
                let connection = match io {
                    Stream::Plain(io) => {
                        let connection = builder.serve_connection_with_upgrades(TokioIo::new(io), service).into_owned();
                        watcher.watch(connection).await
                    }
                    Stream::Tls(io) => {
                        let connection =
                            builder.serve_connection_with_upgrades(TokioIo::new(*io), service).into_owned();
                        watcher.watch(connection).await
                    }
                };
                if let Err(error) = connection {
                    tracing::debug!(error = &*error, "connection closed");
                }
            });
        }
        tokio::time::timeout(drain, graceful.shutdown()).await.is_ok()
    }
}

/// Completes when the server is to stop.
async fn stopped(stop: &mut watch::Receiver<bool>) {
    // A dropped sender also means stop.
    let _ = stop.wait_for(|stop| *stop).await;
}

enum Stream {
    Plain(Socket),
    Tls(Box<tokio_rustls::server::TlsStream<Socket>>),
}

/// Performs the TLS handshake. Returns the stream and the user of the client certificate.
async fn accept(stream: TcpStream, acceptor: Option<TlsAcceptor>) -> Option<(Stream, Option<Arc<Certified>>)> {
    let Some(acceptor) = acceptor else { return Some((Stream::Plain(Socket::new(stream)), None)) };
    let handshake = async {
        let stream = reject_plaintext(stream).await?;
        acceptor.accept(Socket::new(stream)).await
    };
    match tokio::time::timeout(HANDSHAKE_TIMEOUT, handshake).await {
        Ok(Ok(stream)) => {
            let chain = stream.get_ref().1.peer_certificates();
            let certified = chain.and_then(|c| c.first()).and_then(|c| user_of_certificate(c)).map(Arc::new);
            Some((Stream::Tls(Box::new(stream)), certified))
        }
        Ok(Err(error)) => {
            tracing::debug!(%error, "TLS handshake failed");
            None
        }
        Err(_) => None,
    }
}

/// Sends upstream's error to a client that speaks HTTP without TLS. Returns the stream of any other client.
async fn reject_plaintext(mut stream: TcpStream) -> std::io::Result<TcpStream> {
    let mut start = [0; 5];
    let count = stream.peek(&mut start).await?;
    if !matches!(start.get(..count), Some(b"GET /" | b"HEAD " | b"POST " | b"PUT /" | b"OPTIO")) {
        return Ok(stream);
    }
    let text = "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n";
    stream.write_all(text.as_bytes()).await?;
    stream.shutdown().await?;
    linger(&mut stream).await;
    Err(std::io::Error::other("the client did not start a TLS handshake"))
}

/// Drains the socket briefly, because closing it with unread bytes can discard the last response.
async fn linger(stream: &mut TcpStream) {
    // On the heap, for else every connection had room for it.
    let mut rest = vec![0; 4096];
    let read = async { while let Ok(1..) = stream.read(&mut rest).await {} };
    let _ = tokio::time::timeout(LINGER, read).await;
}

type WireResponse<B> = Response<Either<Either<B, compress::Gzip<B>>, Full<Bytes>>>;

async fn respond<H: Handler>(
    handler: Arc<H>,
    authenticator: Arc<Authenticator>,
    certified: Option<Arc<Certified>>,
    remote: bool,
    request: Request<Incoming>,
) -> Result<WireResponse<H::Body>, std::convert::Infallible> {
    let (mut parts, body) = request.into_parts();
    websocket::reveal_token(&mut parts.headers);
    // Over HTTP/2 the host is part of the address.
    if parts.version == http::Version::HTTP_11 && !parts.headers.contains_key(header::HOST) {
        return Ok(no_host());
    }
    if let Some(certified) = &certified {
        handler.certified(certified.end);
    }
    let certified = certified.as_deref().map(|certified| &certified.user);
    let Some(user) = authenticator.authenticate_request(certified, &parts).await else {
        handler.refused(&parts).await;
        let mut response = reject(Status::unauthorized());
        // An HTTP/1.1 connection is reusable only once the body has been read.
        if parts.version < http::Version::HTTP_2
            && !matches!(tokio::time::timeout(LINGER, whole(body, MAX_DISCARDED)).await, Ok(Ok(_)))
        {
            response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
        }
        return Ok(response);
    };
    let body = match whole(body, handler.max_body()).await {
        Ok(body) => body,
        Err(status) => {
            let mut response = reject(status);
            // The rest of the body is unread, so the connection cannot be reused.
            if parts.version < http::Version::HTTP_2 {
                response.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("close"));
            }
            return Ok(response);
        }
    };
    let compressible = compress::wanted(&parts.method, &parts.headers);
    let upgrade = UpgradeRequest::of(&parts);
    let request = Request::from_parts(parts, body);
    let Some(mut response) = handle(handler, request, user).await else {
        return Ok(reject(Status::internal("the server could not finish this request")));
    };
    if let Some(upgrade) = upgrade
        && let Some(messages) = response.extensions_mut().remove()
    {
        let relayed = response.extensions_mut().remove::<Relayed>();
        let mut granted = upgrade.grant(response, messages).map(|head| Either::Right(Full::from(head)));
        _ = relayed.map(|mark| granted.extensions_mut().insert(mark));
        return Ok(granted);
    }
    Ok(if compressible { compress::response(response, remote).await } else { compress::plain(response) })
}

/// Runs the handler. A panic affects only its own request, and returns `None`.
async fn handle<H: Handler>(handler: Arc<H>, request: Request<Bytes>, user: UserInfo) -> Option<Response<H::Body>> {
    if request.method().is_safe() || handler.is_cancellable() && request.body().len() <= LONG {
        return AssertUnwindSafe(handler.handle(request, user)).catch_unwind().await.ok();
    }
    let is_long = request.body().len() > LONG;
    let work = Finishing::new(async move { handler.handle(request, user).await });
    if is_long {
        let runtime = tokio::runtime::Handle::current();
        return tokio::task::spawn_blocking(move || runtime.block_on(work)).await.ok().flatten();
    }
    work.await
}

/// The whole body, within its limits of size and time.
async fn whole(mut body: Incoming, limit: usize) -> Result<Bytes, Status> {
    if body.is_end_stream() {
        return Ok(Bytes::new());
    }
    let end = Instant::now() + BODY_TIMEOUT;
    let mut fits = body.size_hint().lower() <= limit as u64;
    let mut collected = BytesMut::new();
    while fits {
        match tokio::time::timeout_at(end, body.frame()).await {
            Ok(None) => return Ok(collected.freeze()),
            Ok(Some(Ok(frame))) => {
                // Trailers are ignored.
                let Ok(data) = frame.into_data() else { continue };
                fits = collected.len() + data.len() <= limit;
                if fits {
                    collected.extend_from_slice(&data);
                }
            }
            Ok(Some(Err(error))) => {
                return Err(Status::bad_request(format!("failed to read the request body: {error}")));
            }
            Err(_) => return Err(Status::timeout("timed out reading the request body")),
        }
    }
    // A client that is still sending does not read, and would lose the response if the connection closed now.
    tokio::spawn(tokio::time::timeout(LINGER, async move { while let Some(Ok(_)) = body.frame().await {} }));
    Err(Status::too_large(format!("limit is {limit}")))
}

/// Returns Go's 400 response to a request without a host.
fn no_host<B>() -> WireResponse<B> {
    let text = Bytes::from_static(b"400 Bad Request: missing required Host header");
    let mut response = Response::new(Either::Right(Full::from(text)));
    *response.status_mut() = StatusCode::BAD_REQUEST;
    let headers = response.headers_mut();
    headers.insert(header::CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
    headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    response
}

fn reject<B>(status: Status) -> WireResponse<B> {
    let mut response = Response::new(Either::Right(Full::from(object::json::to_vec(&status.to_value()))));
    *response.status_mut() = StatusCode::from_u16(status.code).unwrap_or(StatusCode::INTERNAL_SERVER_ERROR);
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static("application/json"));
    response
}
