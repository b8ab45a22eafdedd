//! The request pipeline before the handlers: audit, impersonation, flow control, authorization and routing.

use crate::answer::{Body, Failure, Response, Warnings};
use crate::auth::{UserInfo, impersonation};
use crate::authorize::{self, Attributes, Decision};
use crate::limits::Seat;
use crate::request::{Query, RequestInfo};
use crate::server::Server;
use crate::{aggregator, audit, handlers, metrics};
use bytes::Bytes;
use futures_util::future::BoxFuture;
use http::Request;
use http_body_util::BodyExt;
use object::status::Qualified;
use object::{Status, Value, json};
use parking_lot::Mutex;
use std::pin::Pin;
use std::sync::Arc;
use std::time::Instant;

impl Server {
    /// Handles a request whose body has been read.
    pub async fn handle(self: &Arc<Self>, request: Request<Bytes>, user: UserInfo) -> http::Response<Body> {
        self.handle_erased(request, user).await
    }

    /// Erases the pipeline's type. Otherwise an optimized build compiles it again in every crate that awaits it.
    #[inline(never)]
    fn handle_erased<'s>(
        self: &'s Arc<Self>,
        request: Request<Bytes>,
        user: UserInfo,
    ) -> BoxFuture<'s, http::Response<Body>> {
        Box::pin(self.run_pipeline(request, user))
    }

    async fn run_pipeline(self: &Arc<Self>, request: Request<Bytes>, user: UserInfo) -> http::Response<Body> {
        let (parts, body) = request.into_parts();
        let query = Query::of_request(&parts);
        let info = RequestInfo::new(&parts.method, parts.uri.path(), &query);
        let (began, _in_flight) = (Instant::now(), self.metrics.begin(&info));
        let entry = match &self.options.audit {
            // Boxed to keep the future of unaudited requests small.
            Some(log) => Box::pin(log.begin(&parts, &info, &user, &body)).await,
            None => None,
        };
        let mut response = match entry {
            None => self.answer(&parts, body, &query, &info, user, None).await,
            Some(mut entry) => {
                let acting = Mutex::default();
                let answering = self.answer(&parts, body, &query, &info, user, Some(&acting));
                let mut response = Box::pin(entry.during(answering)).await;
                if let Some(user) = acting.into_inner() {
                    entry.acts_as(&user);
                }
                Box::pin(entry.complete(&mut response)).await;
                response
            }
        };
        let asked = metrics::Asked { info: &info, query: &query, headers: &parts.headers };
        self.metrics.answered(&self.catalogue(), asked, &mut response, began.elapsed());
        response
    }

    /// Admits and routes a request. `acting` receives the impersonated user, if any.
    async fn answer(
        self: &Arc<Self>,
        parts: &http::request::Parts,
        body: Bytes,
        query: &Query,
        info: &RequestInfo,
        sender: UserInfo,
        acting: Option<&Mutex<Option<UserInfo>>>,
    ) -> http::Response<Body> {
        let (result, warnings) = match self.admit(parts, info, sender, acting).await {
            Err(failure) => (Err(failure), Warnings::default()),
            Ok((user, seat)) => {
                if let Some(backend) = self.backends.route(&info.path) {
                    // The backend calls back to authorize the request, which needs a seat too.
                    drop(seat);
                    (Box::pin(aggregator::forward(self, backend, parts, body, &user)).await, Warnings::default())
                } else if info.is_resource {
                    handlers::answer(self, parts, body, query, info, &user).await
                } else if info.path == crate::export::PATH {
                    (Box::pin(crate::export::respond(self, info, &user)).await, Warnings::default())
                } else {
                    (self.page(parts, info, &body).await, Warnings::default())
                }
            }
        };
        let mut response = match result {
            Ok(response) => response,
            Err(failure) => handlers::refuse(failure, parts, query),
        };
        warnings.write_to(&mut response);
        response
    }

    /// Handles a non-resource request.
    async fn page(&self, parts: &http::request::Parts, info: &RequestInfo, body: &Bytes) -> Result<Response, Failure> {
        crate::request::deadline::timeout(info, &Query::of_request(parts))?;
        if !parts.method.is_safe() && matches!(info.path.trim_end_matches('/'), "/version" | "/api/v1") {
            return Err(Failure::no_such_method());
        }
        let pages =
            [crate::discovery::respond, crate::openapi::respond, crate::health::respond, crate::openid::respond];
        let page = pages.iter().find_map(|page| page(self, info, parts));
        if let Some(page) = page.or_else(|| crate::debug::respond(self.options.verbosity.as_ref(), info, body)) {
            return Ok(page);
        }
        // Boxed to keep the future of other requests small.
        Box::pin(crate::metrics::respond(self, info)).await.ok_or_else(Failure::page_not_found)
    }

    /// Applies impersonation, waits for a seat and authorizes the request. Returns the effective user.
    async fn admit(
        &self,
        parts: &http::request::Parts,
        info: &RequestInfo,
        sender: UserInfo,
        acting: Option<&Mutex<Option<UserInfo>>>,
    ) -> Result<(UserInfo, Seat), Failure> {
        let authorizer = &*self.options.authorizer;
        let target = parts.uri.path_and_query().map_or(parts.uri.path(), |t| t.as_str());
        let audited = acting.map(|acting| (acting, sender.clone()));
        let user = impersonation::user(authorizer, sender, &parts.headers, target).await?;
        if let Some((acting, sender)) = audited
            && sender != user
        {
            *acting.lock() = Some(user.clone());
        }
        let seat = self.turnstiles.enter(info, &user).await.ok_or(Failure::Busy)?;
        self.authorize(info, &user).await?;
        Ok((user, seat))
    }

    async fn authorize(&self, info: &RequestInfo, user: &UserInfo) -> Result<(), Failure> {
        let method = info.method.as_str().to_ascii_lowercase();
        let attributes = attributes(info, user, if info.is_resource { info.verb.name() } else { &method });
        let evaluation = self.options.authorizer.evaluate(attributes).await;
        match evaluation.decision {
            Decision::Allow(reason) => {
                self.metrics.identity.authorized(true);
                audit::annotate("authorization.k8s.io/decision", || "allow".to_owned());
                audit::annotate("authorization.k8s.io/reason", || reason.to_string());
                Ok(())
            }
            Decision::Deny(reason) => {
                self.metrics.identity.authorized(false);
                if let Some(error) = evaluation.error {
                    audit::annotate("authorization.k8s.io/reason", || "internal error".to_owned());
                    return Err(Failure::Text(500, format!("Internal Server Error: {:?}: {error}\n", info.path)));
                }
                audit::annotate("authorization.k8s.io/decision", || "forbid".to_owned());
                audit::annotate("authorization.k8s.io/reason", || reason.clone());
                Err(forbidden(&attributes, &reason).into())
            }
        }
    }

    /// 403 for an update or a patch that would create its object, unless the user may create it.
    pub(crate) async fn check_creates(&self, info: &RequestInfo, user: &UserInfo) -> Result<(), Failure> {
        let attributes = attributes(info, user, "create");
        match self.options.authorizer.authorize(attributes).await {
            Decision::Allow(_) => Ok(()),
            Decision::Deny(reason) => Err(forbidden(&attributes, &reason).into()),
        }
    }

    /// Sends a loopback request through the whole pipeline. An error response becomes [`Failure::Object`].
    pub(crate) fn own_request<'a>(
        self: &'a Arc<Self>,
        method: http::Method,
        path: &str,
        body: Option<&Value>,
    ) -> Pin<Box<dyn Future<Output = Result<Value, Failure>> + Send + 'a>> {
        let text = body.map(json::to_vec).unwrap_or_default();
        let request = Request::builder()
            .method(method)
            .uri(path)
            .header(http::header::CONTENT_TYPE, "application/json")
            .header(http::header::USER_AGENT, "kube-apiserver/v1.33.13")
            .body(Bytes::from(text));
        Box::pin(async move {
            let request = request.map_err(Status::internal)?;
            let response = self.handle(request, UserInfo::server()).await;
            let (head, body) = response.into_parts();
            let bytes = body.collect().await.map(|b| b.to_bytes()).unwrap_or_default();
            let object = json::parse(&bytes).map_err(Status::internal)?;
            let code = head.status.as_u16();
            if code < 400 { Ok(object) } else { Err(Failure::Object(code, Box::new(object))) }
        })
    }
}

impl crate::http::Handler for Server {
    type Body = Body;

    async fn handle(self: &Arc<Self>, request: Request<Bytes>, user: UserInfo) -> http::Response<Body> {
        self.metrics.identity.authenticated(&user.name);
        Server::handle(self, request, user).await
    }

    fn certified(&self, end: i64) {
        self.metrics.identity.certified(end - (self.options.clock)().as_second());
    }

    async fn refused(&self, parts: &http::request::Parts) {
        self.metrics.identity.refused(parts.headers.contains_key(http::header::AUTHORIZATION));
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

/// Returns the authorization attributes of a request.
fn attributes<'a>(info: &'a RequestInfo, user: &'a UserInfo, verb: &'a str) -> Attributes<'a> {
    Attributes {
        user,
        verb,
        group: &info.group,
        version: &info.version,
        resource: &info.resource,
        subresource: &info.subresource,
        name: &info.name,
        namespace: &info.namespace,
        path: &info.path,
    }
}

/// 403, as upstream words it.
fn forbidden(attributes: &Attributes<'_>, reason: &str) -> Status {
    let why = authorize::denial(attributes, reason);
    let resource = Qualified { group: attributes.group, name: attributes.resource };
    let mut status = Status::forbidden(resource, attributes.name, &why);
    if attributes.is_page() {
        status.details = Some(Default::default());
    }
    status
}
