//! The transport of requests.

use crate::Error;
use bytes::Bytes;
use futures_util::stream::{self, Stream};
use std::future::Future;
use std::pin::Pin;

/// A future that a trait object can return.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

/// A streamed response body.
pub type Body = Pin<Box<dyn Stream<Item = Result<Bytes, Error>> + Send>>;

/// An HTTP response.
pub type Response = http::Response<Body>;

/// Sends one request to a server and returns its response, whose body may be an endless stream.
pub trait Transport: Send + Sync + 'static {
    /// Sends a request. Its URI is a path with a query, because the transport knows the server. It fails only if there
    /// is no response, regardless of the status code.
    fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>>;
}

/// A body that is there in full.
pub fn whole(body: impl Into<Bytes>) -> Body {
    let body = body.into();
    Box::pin(stream::iter((!body.is_empty()).then_some(Ok(body))))
}
