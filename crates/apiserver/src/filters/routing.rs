//! Selects the endpoint of an authorized request.

use super::flow_control::Seat;
use super::{Head, Host};
use crate::api::request::deadline;
use crate::api::response::{Failure, Outcome, Response, Warnings};
use crate::auth::UserInfo;
use crate::endpoints::{self, Context, discovery, export, openapi, openid};
use crate::rest::apiservice;
use bytes::Bytes;

/// Runs the endpoint of a request, which occupies `seat` until it returns.
pub(super) async fn route(
    context: &Context,
    host: &dyn Host,
    head: Head<'_>,
    body: Bytes,
    user: &UserInfo,
    seat: Seat,
) -> (Outcome<Response>, Warnings) {
    let (Head { parts, query, info, .. }, rest) = (head, &*context.rest);
    let result = if let Some(backend) = rest.backends.route(&info.path) {
        if backend.is_usage() {
            Box::pin(apiservice::usage::respond(&rest.registry, info, query)).await
        } else {
            // The backend calls back to authorize the request, which needs a seat too.
            drop(seat);
            Box::pin(apiservice::forward(&rest.backends, backend, parts, body, user)).await
        }
    } else if info.is_resource {
        return endpoints::handle(rest, host, parts, body, query, info, user).await;
    } else if info.path == export::PATH {
        Box::pin(export::respond(context, info, user)).await
    } else {
        non_resource(context, host, head, &body)
    };
    (result, Warnings::default())
}

fn non_resource(context: &Context, host: &dyn Host, head: Head<'_>, body: &Bytes) -> Outcome<Response> {
    let Head { parts, query, info, .. } = head;
    deadline::timeout(info, query)?;
    if !parts.method.is_safe() && matches!(info.path.trim_end_matches('/'), "/version" | "/api/v1") {
        return Err(Failure::no_such_method());
    }
    let documents = [discovery::respond, openapi::respond, openid::respond];
    let document = documents.iter().find_map(|respond| respond(context, info, parts));
    document.or_else(|| host.status_endpoint(parts, info, body)).ok_or_else(Failure::page_not_found)
}
