//! Ends responses that the client has stopped reading, because each can hold a snapshot of a whole collection.
//!
//! Only time during which data is waiting counts, so an idle watch and a slow reader continue. A blocked socket ends its
//! connection (see [`super::socket`]). An HTTP/2 stream that is blocked by flow control ends alone, which is done here.

use crate::api::response::{Completion, Relayed};
use bytes::Bytes;
use http::Response;
use hyper::body::{Body, Frame, SizeHint};
use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::{Context, Poll, ready};
use std::time::Duration;
use tokio::time::{Sleep, sleep};

type BoxError = Box<dyn std::error::Error + Send + Sync>;

/// How long a response may wait for the client. It is kube-apiserver's limit for a whole request.
pub(super) const STALL_TIMEOUT: Duration = Duration::from_secs(60);
/// The largest chunk of an HTTP/2 response, in bytes. Taking one counts as progress.
const CHUNK: usize = 64 * 1024;

/// The event that a stream's task is waiting for.
#[derive(Clone, Copy)]
enum Awaited {
    /// The body has no data yet, or is relayed and has no time limit.
    Body,
    /// The body has yielded a chunk, which needs room in the client's window.
    Client,
}

thread_local! {
    /// The result of the last poll of an [`Outgoing`] body. hyper stops polling a body that it cannot send, so only the
    /// task around both can enforce a timeout.
    static AWAITED: Cell<Option<Awaited>> = const { Cell::new(None) };
}

/// Spawns the task of each HTTP/2 stream, and drops it once it has stalled, which resets the stream.
#[derive(Clone, Copy)]
pub(super) struct StreamExecutor;

impl<F: Future + Send + 'static> hyper::rt::Executor<F> for StreamExecutor {
    fn execute(&self, stream: F) {
        let mut stream = Box::pin(stream);
        let mut deadline: Option<Pin<Box<Sleep>>> = None;
        tokio::spawn(poll_fn(move |context| {
            AWAITED.set(None);
            if stream.as_mut().poll(context).is_ready() {
                return Poll::Ready(());
            }
            match AWAITED.get() {
                Some(Awaited::Body) => deadline = None,
                Some(Awaited::Client) => deadline = Some(Box::pin(sleep(STALL_TIMEOUT))),
                None => {}
            }
            let Some(deadline) = &mut deadline else { return Poll::Pending };
            ready!(deadline.as_mut().poll(context));
            tracing::debug!("reset a stream that the client stopped reading");
            Poll::Ready(())
        }));
    }
}

/// A response body on its way to the client. It reports its progress, and fails if its source was cut off.
pub(super) struct Outgoing<B> {
    body: Pin<Box<B>>,
    /// The unsent part of the last frame.
    rest: Bytes,
    chunk: usize,
    completion: Option<Completion>,
    /// The event that the stream waits for after it has yielded a chunk.
    then: Awaited,
}

impl<B> Outgoing<B> {
    /// Wraps the body of a response.
    pub fn wrap(mut response: Response<B>, is_http2: bool) -> Response<Self> {
        let completion = response.extensions_mut().remove();
        let then = if response.extensions().get::<Relayed>().is_some() { Awaited::Body } else { Awaited::Client };
        let chunk = if is_http2 { CHUNK } else { usize::MAX };
        response.map(|body| Outgoing { body: Box::pin(body), rest: Bytes::new(), chunk, completion, then })
    }
}

impl<B: Body<Data = Bytes, Error: Into<BoxError>>> Body for Outgoing<B> {
    type Data = Bytes;
    type Error = BoxError;

    fn poll_frame(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Option<Result<Frame<Bytes>, BoxError>>> {
        let this = self.get_mut();
        if this.rest.is_empty() {
            AWAITED.set(Some(Awaited::Body));
            let frame = ready!(this.body.as_mut().poll_frame(context));
            AWAITED.set(Some(this.then));
            let Some(frame) = frame else {
                let is_cut_off = this.completion.as_ref().is_some_and(|completion| !completion.is_complete());
                return Poll::Ready(is_cut_off.then(|| Err("the source of the response was cut off".into())));
            };
            match frame.map_err(Into::<BoxError>::into)?.into_data() {
                Ok(data) if data.len() > this.chunk => this.rest = data,
                other => return Poll::Ready(Some(Ok(other.map_or_else(|trailers| trailers, Frame::data)))),
            }
        }
        AWAITED.set(Some(this.then));
        let data = if this.rest.len() > this.chunk {
            this.rest.split_to(this.chunk)
        } else {
            // The last chunk can outlive the task in the connection's buffer, where a slice would retain the whole frame.
            Bytes::copy_from_slice(&std::mem::take(&mut this.rest))
        };
        Poll::Ready(Some(Ok(Frame::data(data))))
    }

    fn is_end_stream(&self) -> bool {
        self.rest.is_empty() && self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        if self.rest.is_empty() { self.body.size_hint() } else { SizeHint::new() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::{StreamExt, stream};
    use http::Request;
    use http_body_util::{BodyExt, Empty, StreamBody};
    use hyper::body::Incoming;
    use hyper::client::conn::http2::{Builder, SendRequest};
    use hyper_util::rt::{TokioExecutor, TokioIo};
    use std::convert::Infallible;
    use std::sync::Arc;

    const SIZE: usize = 1 << 20;

    /// Connects to a server whose running responses each hold a reference to `held`.
    async fn connect(held: &Arc<()>) -> SendRequest<Empty<Bytes>> {
        let (near, far) = tokio::io::duplex(CHUNK);
        let held = Arc::downgrade(held);
        let service = hyper::service::service_fn(move |request: Request<Incoming>| {
            let held = held.upgrade();
            let pause = if request.uri().path() == "/idle" { 10 * STALL_TIMEOUT } else { Duration::ZERO };
            let frames = stream::iter([(Duration::ZERO, 1), (pause, SIZE - 1)]).then(move |(pause, size)| {
                let _held = &held;
                async move {
                    sleep(pause).await;
                    Ok::<_, Infallible>(Frame::data(Bytes::from(vec![b'x'; size])))
                }
            });
            let mut response = Response::new(StreamBody::new(frames));
            if request.uri().path() == "/cut-off" {
                response.extensions_mut().insert(Completion::default());
            }
            std::future::ready(Ok::<_, Infallible>(Outgoing::wrap(response, true)))
        });
        let server = hyper::server::conn::http2::Builder::new(StreamExecutor);
        tokio::spawn(server.serve_connection(TokioIo::new(far), service));
        let mut client = Builder::new(TokioExecutor::new());
        let handshake = client.initial_stream_window_size(CHUNK as u32).handshake(TokioIo::new(near));
        let (sender, connection) = handshake.await.unwrap();
        tokio::spawn(connection);
        sender
    }

    async fn get(sender: &mut SendRequest<Empty<Bytes>>, path: &str) -> Incoming {
        let request = Request::get(format!("http://test{path}")).body(Empty::new()).unwrap();
        sender.send_request(request).await.unwrap().into_body()
    }

    #[tokio::test(start_paused = true)]
    async fn a_stalled_stream_ends_and_an_idle_one_on_its_connection_continues() {
        let held = Arc::new(());
        let mut sender = connect(&held).await;
        let (stalled, idle) = (get(&mut sender, "/").await, get(&mut sender, "/idle").await);
        sleep(STALL_TIMEOUT / 2).await;
        assert_eq!(Arc::strong_count(&held), 3);
        sleep(STALL_TIMEOUT).await;
        assert_eq!(Arc::strong_count(&held), 2);
        assert!(stalled.collect().await.is_err());
        assert_eq!(idle.collect().await.unwrap().to_bytes().len(), SIZE);
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_reader_gets_everything() {
        let mut sender = connect(&Arc::new(())).await;
        let (mut body, mut size) = (get(&mut sender, "/").await, 0);
        while let Some(frame) = body.frame().await {
            size += frame.unwrap().data_ref().unwrap().len();
            sleep(STALL_TIMEOUT / 12).await;
        }
        assert_eq!(size, SIZE);
    }

    #[tokio::test(start_paused = true)]
    async fn a_response_whose_source_was_cut_off_fails() {
        let mut sender = connect(&Arc::new(())).await;
        assert!(get(&mut sender, "/cut-off").await.collect().await.is_err());
    }
}
