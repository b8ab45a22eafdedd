//! The entry points of the request pipeline.

use super::listener::{Handler, Listener};
use super::{Server, debug, health, metrics, pages};
use crate::admission::Pipeline;
use crate::api::request::{Query, RequestInfo};
use crate::api::response::{Body, Response};
use crate::auth::UserInfo;
use crate::filters::{Host, Origin};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::Request;
use http::request::Parts;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinHandle;

impl Server {
    /// Handles a request whose body has been read.
    pub async fn handle(self: &Arc<Self>, request: Request<Bytes>, user: UserInfo) -> http::Response<Body> {
        self.handle_erased(request, user, Origin::Controller).await
    }

    /// Runs [`Listener::serve`] in a new task.
    ///
    /// It is not generic, so the HTTP stack is compiled in this crate, which is optimized for speed.
    #[doc(hidden)]
    #[inline(never)]
    pub fn spawn_on(
        self: Arc<Self>,
        listener: Listener,
        stop: watch::Receiver<bool>,
        drain: Duration,
    ) -> JoinHandle<bool> {
        tokio::spawn(listener.serve(self, stop, drain))
    }

    /// Erases the pipeline's type. Otherwise an optimized build compiles it again in every crate that awaits it.
    #[inline(never)]
    fn handle_erased(&self, request: Request<Bytes>, user: UserInfo, origin: Origin) -> BoxFuture<'_, Response> {
        let handling = Box::pin(self.filters.handle(self, request, user, origin));
        match self.registry.tracer.get() {
            None => handling,
            Some(tracer) => Box::pin(tracer.record(handling)),
        }
    }
}

impl Pipeline for Server {
    fn handle_loopback(&self, request: Request<Bytes>) -> BoxFuture<'_, Response> {
        self.handle_erased(request, UserInfo::server(), Origin::Loopback)
    }
}

impl Host for Server {
    fn status_endpoint(&self, parts: &Parts, info: &RequestInfo, body: &Bytes) -> Option<Response> {
        health::respond(self, info, parts)
            .or_else(|| debug::respond(self.options.verbosity.as_ref(), info, body))
            .or_else(|| metrics::respond(self, info))
            .or_else(|| pages::respond(self, info, &parts.headers))
    }
}

impl Handler for Server {
    type Body = Body;

    async fn handle(self: &Arc<Self>, request: Request<Bytes>, user: UserInfo) -> http::Response<Body> {
        self.registry.metrics.identity.authenticated(&user.name);
        self.handle_erased(request, user, Origin::Network).await
    }

    fn certified(&self, end: i64) {
        self.registry.metrics.identity.certified(end - (self.options.clock)().as_second());
    }

    async fn refused(&self, parts: &Parts) {
        self.registry.metrics.identity.refused(parts.headers.contains_key(http::header::AUTHORIZATION));
        if let Some(log) = &self.options.audit {
            let query = Query::parse(parts.uri.query());
            let info = RequestInfo::new(&parts.method, parts.uri.path(), &query);
            Box::pin(log.unauthenticated(parts, &info)).await;
        }
    }

    fn wants_peers(&self) -> bool {
        self.options.audit.is_some()
    }
}
