//! One HTTP/2 connection, with a count of its open streams.

use super::{AttemptError, KEEP_ALIVE};
use crate::{Error, Response};
use bytes::Bytes;
use futures_util::stream;
use h2::client::{ResponseFuture, SendRequest};
use h2::{Ping, PingPong, Reason, RecvStream};
use http::{Method, header};
use parking_lot::Mutex;
use std::sync::{Arc, Weak};
use std::task::{Context, Poll, Waker};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncWrite};
use tokio::time::{Instant, sleep, timeout};

/// The unread data that one response can buffer.
const STREAM_WINDOW: u32 = 2 << 20;
/// Large, as in Go, so that unread responses do not block the others.
const CONNECTION_WINDOW: u32 = 1 << 30;
/// How long an unused connection stays open, as in Go.
const IDLE_TIMEOUT: Duration = Duration::from_secs(90);

/// A connection. After it is dropped, it closes with its last stream.
pub(super) struct Channel {
    /// `None` once the connection accepts no more streams.
    sender: Mutex<Option<Sender>>,
}

struct Sender {
    requests: SendRequest<Bytes>,
    /// Each open stream holds a clone.
    streams: Arc<()>,
    last_used: Instant,
}

/// A request that was sent.
pub(super) struct Stream {
    response: ResponseFuture,
    slot: Arc<()>,
}

impl Channel {
    /// Starts HTTP/2 on a byte stream. The connection takes one request until the server's limit is known; then, or when
    /// it fails, `settling` is dropped.
    pub(super) async fn handshake(
        io: impl AsyncRead + AsyncWrite + Send + Unpin + 'static,
        settling: impl Send + 'static,
    ) -> Result<Arc<Channel>, h2::Error> {
        let (requests, mut connection) = h2::client::Builder::new()
            .initial_max_send_streams(1)
            .initial_window_size(STREAM_WINDOW)
            .initial_connection_window_size(CONNECTION_WINDOW)
            .enable_push(false)
            .handshake(io)
            .await?;
        let pings = connection.ping_pong().ok_or(Reason::INTERNAL_ERROR)?;
        let sender = Sender { requests, streams: Arc::default(), last_used: Instant::now() };
        let channel = Arc::new(Channel { sender: Mutex::new(Some(sender)) });
        let keep_alive = keep_alive(Arc::downgrade(&channel), pings, settling);
        tokio::spawn(async move {
            tokio::select! {
                _ = connection => {}
                () = keep_alive => tracing::debug!("closing a connection that does not respond to pings"),
            }
        });
        Ok(channel)
    }

    /// Returns whether the connection takes new streams, now or when others end. It does not after GOAWAY.
    pub(super) fn is_open(&self) -> bool {
        let mut context = Context::from_waker(Waker::noop());
        let is_ready =
            |sender: &Sender| matches!(sender.requests.clone().poll_ready(&mut context), Poll::Ready(Ok(())));
        self.sender.lock().as_ref().is_some_and(is_ready)
    }

    /// Sends a request, unless the connection is full or closed.
    pub(super) fn try_send(&self, request: &http::Request<Bytes>) -> Option<Result<Stream, AttemptError>> {
        let mut sender = self.sender.lock();
        let sender = sender.as_mut().filter(|it| it.open_streams() < it.requests.current_max_send_streams())?;
        sender.last_used = Instant::now();
        let (mut head, body) = request.clone().into_parts();
        if !body.is_empty() || head.method != Method::GET {
            head.headers.insert(header::CONTENT_LENGTH, body.len().into());
        }
        let sent = sender.requests.clone().send_request(http::Request::from_parts(head, ()), body.is_empty());
        Some(sent.map_err(|error| AttemptError::Unprocessed(error.to_string())).map(|(response, mut upload)| {
            if !body.is_empty() {
                // If the stream has failed already, the response reports why.
                let _ = upload.send_data(body, true);
            }
            Stream { response, slot: sender.streams.clone() }
        }))
    }
}

impl Sender {
    fn open_streams(&self) -> usize {
        Arc::strong_count(&self.streams) - 1
    }
}

impl Stream {
    /// Waits for the response. Its body occupies the stream until it ends or is dropped.
    pub(super) async fn response(self) -> Result<Response, AttemptError> {
        let response = self.response.await.map_err(|error| {
            // RFC 9113, section 8.7. h2 reports a GOAWAY only to the streams above the last one that it names.
            if error.is_remote() && (error.is_go_away() || error.reason() == Some(Reason::REFUSED_STREAM)) {
                AttemptError::Unprocessed(error.to_string())
            } else {
                AttemptError::Interrupted(error.to_string())
            }
        })?;
        Ok(response.map(|body| {
            Box::pin(stream::try_unfold((body, self.slot), |(mut body, slot)| async move {
                Ok(next_chunk(&mut body).await?.map(|chunk| (chunk, (body, slot))))
            })) as crate::Body
        }))
    }
}

async fn next_chunk(body: &mut RecvStream) -> Result<Option<Bytes>, Error> {
    match body.data().await.transpose() {
        Ok(chunk) => Ok(chunk.inspect(|chunk| _ = body.flow_control().release_capacity(chunk.len()))),
        // This is how a server stops the upload of a request to which it has responded.
        Err(error) if error.is_reset() && error.reason() == Some(Reason::NO_ERROR) => Ok(None),
        Err(error) => Err(super::failed_read(&error)),
    }
}

/// Pings the server, and returns when it does not respond. Retires the connection when it is idle.
async fn keep_alive(channel: Weak<Channel>, mut pings: PingPong, settling: impl Send) {
    // A server sends its settings first, so they are in effect when the first ping returns.
    let mut settling = Some(settling);
    while let Ok(Ok(_)) = timeout(KEEP_ALIVE, pings.ping(Ping::opaque())).await {
        drop(settling.take());
        sleep(KEEP_ALIVE).await;
        if let Some(channel) = channel.upgrade() {
            channel.sender.lock().take_if(|it| it.open_streams() == 0 && it.last_used.elapsed() >= IDLE_TIMEOUT);
        }
    }
}
