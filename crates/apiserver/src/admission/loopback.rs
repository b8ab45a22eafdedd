//! The client with which the server sends requests to itself.

use crate::api::response::{Failure, Outcome, Response};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::{Method, Request, header};
use http_body_util::BodyExt;
use object::{Status, Value, json};
use std::sync::Weak;

/// The whole request pipeline.
pub(crate) trait Pipeline: Send + Sync {
    /// Handles a request as the user `system:apiserver`.
    fn handle_loopback(&self, request: Request<Bytes>) -> BoxFuture<'_, Response>;
}

/// A client of the pipeline that does not keep the server alive.
#[derive(Clone)]
pub(crate) struct Loopback(Weak<dyn Pipeline>);

impl Loopback {
    pub fn new(pipeline: Weak<dyn Pipeline>) -> Self {
        Loopback(pipeline)
    }

    /// Sends a request and returns the response's object. An error response becomes [`Failure::Object`].
    pub fn request(&self, method: Method, path: &str, body: Option<&Value>) -> BoxFuture<'_, Outcome<Value>> {
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(header::CONTENT_TYPE, "application/json")
            .header(header::USER_AGENT, format!("kube-apiserver/{}", object::internal::version::selected().release()))
            .body(Bytes::from(body.map(json::to_vec).unwrap_or_default()));
        Box::pin(async move {
            let request = request.map_err(Status::internal)?;
            let stopped = || Status::new(503, "ServiceUnavailable", "the server has stopped");
            let pipeline = self.0.upgrade().ok_or_else(stopped)?;
            let (head, body) = pipeline.handle_loopback(request).await.into_parts();
            let bytes = body.collect().await.map(|body| body.to_bytes()).unwrap_or_default();
            let object = json::parse(&bytes).map_err(Status::internal)?;
            let code = head.status.as_u16();
            if code < 400 { Ok(object) } else { Err(Failure::Object(code, Box::new(object))) }
        })
    }
}
