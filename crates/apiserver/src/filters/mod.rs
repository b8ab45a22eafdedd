//! The stages before the endpoints: audit, tracing, impersonation, flow control, authorization, faults and routing.

pub(crate) mod audit;
mod authorization;
pub(crate) mod faults;
pub(crate) mod flow_control;
mod recording;
mod routing;

use crate::admission::Dispatcher;
use crate::api::metrics::{self, Metrics};
use crate::api::request::{Query, RequestInfo};
use crate::api::response::{Failure, Outcome, Response, Warnings};
use crate::api::tracer;
use crate::auth::authorize::Authorizer;
use crate::auth::impersonation::constrained::{self, Mode};
use crate::auth::request::attributes;
use crate::auth::{UserInfo, impersonation};
use crate::endpoints;
use crate::registry::Registry;
use bytes::Bytes;
use faults::Faults;
use flow_control::{FlowControl, Seat};
use http::Request;
use http::header::HeaderName;
use http::request::Parts;
use object::internal::version::gate_enabled;
use parking_lot::Mutex;
use std::sync::{Arc, OnceLock};
use tokio::time::Instant;

/// The interface between the pipeline and the server that runs it.
pub(crate) trait Host: Dispatcher {
    /// Returns the response of an endpoint that reports on the server itself, such as `/readyz`, if the path is one.
    fn status_endpoint(&self, parts: &Parts, info: &RequestInfo, body: &Bytes) -> Option<Response>;
}

/// The request pipeline after authentication.
pub(crate) struct Filters {
    pub audit: Option<Arc<audit::Log>>,
    pub faults: OnceLock<Arc<Faults>>,
    pub flow_control: FlowControl,
    pub authorizer: Arc<dyn Authorizer>,
    pub endpoints: endpoints::Context,
}

/// Where a request comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Origin {
    Network,
    /// A client in this process.
    Controller,
    /// The server itself.
    Loopback,
}

/// Receives the impersonated user of an audited request, and the constraint that permitted it.
type Impersonation = Mutex<Option<(UserInfo, Option<Mode>)>>;

/// The parsed head of a request.
#[derive(Clone, Copy)]
struct Head<'a> {
    parts: &'a Parts,
    query: &'a Query,
    info: &'a RequestInfo,
    origin: Origin,
}

impl<'a> Head<'a> {
    /// Returns a header, or an empty string.
    fn header(self, name: HeaderName) -> &'a str {
        self.parts.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default()
    }
}

impl Filters {
    /// Handles a request, and records it in the audit log, the trace and the metrics.
    pub async fn handle(&self, host: &dyn Host, request: Request<Bytes>, user: UserInfo, origin: Origin) -> Response {
        let (parts, body) = request.into_parts();
        let query = Query::of_request(&parts);
        let info = RequestInfo::new(&parts.method, parts.uri.path(), &query);
        let head = Head { parts: &parts, query: &query, info: &info, origin };
        recording::request(head, &user);
        let (began, _in_flight) = (Instant::now(), self.metrics().begin(&info));
        let entry = match &self.audit {
            // Boxed to keep the future of unaudited requests small.
            Some(log) => Box::pin(log.begin(&parts, &info, &user, &body)).await,
            None => None,
        };
        let mut response = match entry {
            None => self.respond(host, head, body, user, None).await,
            Some(mut entry) => {
                let impersonated = Mutex::default();
                let responding = self.respond(host, head, body, user, Some(&impersonated));
                let mut response = Box::pin(entry.during(responding)).await;
                if let Some((user, mode)) = impersonated.into_inner() {
                    entry.acts_as(&user);
                    if let Some(mode) = mode {
                        entry.constrained_by(&mode.verb());
                    }
                }
                Box::pin(entry.complete(&info, &mut response)).await;
                response
            }
        };
        if origin == Origin::Network {
            audit::identify(&parts, response.headers_mut());
        }
        tracer::amend(|record| record.code = response.status().as_u16());
        let is_served = self.registry().catalogue().serves(&info);
        let observed = metrics::ObservedRequest { info: &info, query: &query, headers: &parts.headers };
        self.metrics().record_response(observed, is_served, &mut response, began.elapsed());
        response
    }

    /// Filters and routes a request. `impersonated` receives the impersonated user, if any.
    async fn respond(
        &self,
        host: &dyn Host,
        head: Head<'_>,
        body: Bytes,
        sender: UserInfo,
        impersonated: Option<&Impersonation>,
    ) -> Response {
        let traced_body = tracer::is_recording().then(|| body.clone());
        // A handler in this process can attach fault rules to a single request.
        let faults = head.parts.extensions.get::<Arc<Faults>>().or(self.faults.get());
        let (result, warnings) = match (self.enter(head, sender, impersonated).await, faults) {
            (Ok((user, seat)), None) => routing::route(&self.endpoints, host, head, body, &user, seat).await,
            (Ok((user, seat)), Some(faults)) => {
                let route = Box::pin(routing::route(&self.endpoints, host, head, body.clone(), &user, seat));
                Box::pin(faults.around(self.registry(), head, body, &user, route)).await
            }
            (Err(failure), _) => (Err(failure), Warnings::default()),
        };
        if let Some(body) = traced_body {
            recording::warnings(self.registry(), head, &body, &warnings);
            if let Err(failure) = &result {
                recording::failure(self.registry(), head, &body, failure);
            }
        }
        let mut response = result.unwrap_or_else(|failure| endpoints::error_response(failure, head.parts, head.query));
        warnings.write_to(&mut response);
        response
    }

    /// Applies impersonation, waits for a seat and authorizes the request. Returns the effective user.
    async fn enter(
        &self,
        Head { parts, query, info, .. }: Head<'_>,
        sender: UserInfo,
        impersonated: Option<&Impersonation>,
    ) -> Outcome<(UserInfo, Seat)> {
        let target = parts.uri.path_and_query().map_or(parts.uri.path(), |target| target.as_str());
        let audited = impersonated.map(|impersonated| (impersonated, sender.clone()));
        let (user, mode) = if impersonation::is_requested(&parts.headers) && gate_enabled("ConstrainedImpersonation") {
            let verb = authorization::verb(info);
            Box::pin(constrained::user(&*self.authorizer, attributes(info, &sender, &verb), &parts.headers)).await?
        } else {
            (impersonation::user(&*self.authorizer, sender, &parts.headers, target).await?, None)
        };
        if let Some((impersonated, sender)) = audited
            && sender != user
        {
            *impersonated.lock() = Some((user.clone(), mode));
        }
        recording::effective_user(&user);
        let seat = self.flow_control.enter(info, &user).await.ok_or(Failure::Busy)?;
        authorization::authorize(&*self.authorizer, self.metrics(), info, query, &user).await?;
        Ok((user, seat))
    }

    fn registry(&self) -> &Arc<Registry> {
        &self.endpoints.rest.registry
    }

    fn metrics(&self) -> &Metrics {
        &self.registry().metrics
    }
}
