//! The loopback server that Helm uses as its cluster. It exists for one operation, so a Helm process that outlives the
//! manager can write nothing.

use std::io;
use std::sync::Arc;

use bytes::Bytes;
use client::{Client, Response, Transport};
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use futures_util::{FutureExt, StreamExt, TryStreamExt};
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Limited, StreamBody};
use hyper::body::{Frame, Incoming};
use hyper::server::conn::http1;
use hyper::service::service_fn;
use hyper_util::rt::TokioIo;
use tokio::net::TcpListener;
use tokio::sync::{mpsc, oneshot};
use tokio::task::JoinSet;

use super::gatekeeper::rejection;
use super::sha256;

/// The largest request body, in bytes. An API server accepts less.
const MAX_BODY: usize = 8 << 20;
const MAX_CONNECTIONS: usize = 256;
/// The number of requests that can wait for their handler.
const QUEUE: usize = 16;

pub(super) type Exchange = (Request<Bytes>, oneshot::Sender<Response>);

pub(super) struct Gateway {
    listener: TcpListener,
    pub address: Address,
}

#[derive(Clone)]
pub(super) struct Address {
    /// `http://IP:PORT`.
    pub origin: String,
    /// The random prefix of all paths, which authenticates Helm. Kubernetes clients send no token without TLS.
    secret: String,
}

impl Address {
    pub fn url(&self) -> String {
        format!("{}/{}", self.origin, self.secret)
    }
}

impl Gateway {
    pub async fn bind() -> io::Result<Self> {
        let listener = TcpListener::bind("127.0.0.1:0").await?;
        let mut random = [0; 32];
        getrandom::fill(&mut random)?;
        let address = Address { origin: format!("http://{}", listener.local_addr()?), secret: sha256(&random) };
        Ok(Gateway { listener, address })
    }

    /// Passes requests to `handle` until `work` ends.
    pub async fn serve<'a, T>(
        self,
        handle: impl Fn(Request<Bytes>) -> BoxFuture<'a, Response>,
        work: impl Future<Output = T>,
    ) -> T {
        let (sender, receiver) = mpsc::channel(QUEUE);
        let mut server = JoinSet::new();
        server.spawn(self.accept(sender));
        relay(receiver, handle, work).await
    }

    async fn accept(self, sender: mpsc::Sender<Exchange>) {
        let mut connections = JoinSet::new();
        while let Ok((stream, _)) = self.listener.accept().await {
            _ = stream.set_nodelay(true);
            let (secret, sender) = (self.address.secret.clone(), sender.clone());
            let service = service_fn(move |request| {
                exchange(request, secret.clone(), sender.clone())
                    .map(|response| Ok::<_, io::Error>(response.map(|body| StreamBody::new(body.map_ok(Frame::data)))))
            });
            connections.spawn(http1::Builder::new().serve_connection(TokioIo::new(stream), service));
            while connections.try_join_next().is_some() {}
            if connections.len() >= MAX_CONNECTIONS {
                connections.join_next().await;
            }
        }
    }
}

/// Like [`Gateway::serve`], for work that sends its requests through a client in this process.
pub(super) async fn serve_in_memory<'a, F: Future>(
    handle: impl Fn(Request<Bytes>) -> BoxFuture<'a, Response>,
    work: impl FnOnce(Client) -> F,
) -> F::Output {
    let (sender, receiver) = mpsc::channel(QUEUE);
    relay(receiver, handle, work(Client::new(Arc::new(InMemory(sender))))).await
}

struct InMemory(mpsc::Sender<Exchange>);

impl Transport for InMemory {
    fn send(&self, request: Request<Bytes>) -> BoxFuture<'_, client::Result<Response>> {
        submit(request, &self.0).map(Ok).boxed()
    }
}

async fn relay<'a, T>(
    mut receiver: mpsc::Receiver<Exchange>,
    handle: impl Fn(Request<Bytes>) -> BoxFuture<'a, Response>,
    work: impl Future<Output = T>,
) -> T {
    let mut handlers = FuturesUnordered::new();
    let mut work = std::pin::pin!(work);
    loop {
        tokio::select! {
            outcome = &mut work => return outcome,
            Some((request, reply)) = receiver.recv() => {
                let response = handle(request);
                handlers.push(async move { drop(reply.send(response.await)) }.boxed());
            }
            Some(()) = handlers.next() => {}
        }
    }
}

async fn exchange(request: Request<Incoming>, secret: String, sender: mpsc::Sender<Exchange>) -> Response {
    let (mut head, body) = request.into_parts();
    let target = head.uri.path_and_query().and_then(|target| authenticate(target.as_str(), &secret));
    let Some(target) = target.and_then(|target| target.parse().ok()) else {
        return rejection(StatusCode::FORBIDDEN, "Helm may only connect to the cluster of its release");
    };
    head.uri = target;
    let Ok(body) = Limited::new(body, MAX_BODY).collect().await else {
        return rejection(StatusCode::PAYLOAD_TOO_LARGE, "the request is too large");
    };
    let mut request = Request::new(body.to_bytes());
    (*request.method_mut(), *request.uri_mut(), *request.headers_mut()) = (head.method, head.uri, head.headers);
    submit(request, &sender).await
}

async fn submit(request: Request<Bytes>, sender: &mpsc::Sender<Exchange>) -> Response {
    let (reply, response) = oneshot::channel();
    _ = sender.send((request, reply)).await;
    response.await.unwrap_or_else(|_| rejection(StatusCode::SERVICE_UNAVAILABLE, "the operation has ended"))
}

/// Returns a request target without the secret prefix, if it has that. Digests are compared, so timing reveals nothing.
fn authenticate<'a>(target: &'a str, secret: &str) -> Option<&'a str> {
    let target = target.strip_prefix('/')?;
    let (given, rest) = target.split_at(target.find('/')?);
    (sha256(given.as_bytes()) == sha256(secret.as_bytes())).then_some(rest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_requests_with_the_secret_pass() {
        assert_eq!(authenticate("/s3/api/v1?watch=1", "s3"), Some("/api/v1?watch=1"));
        for target in ["/api/v1", "/s/api", "/s33/api", "/s3", "//api", "*"] {
            assert_eq!(authenticate(target, "s3"), None, "{target}");
        }
    }
}
