//! Proxies an authorized request to an extension API server, with the user's identity in headers.

use super::{Backend, Backends};
use crate::api::relay;
use crate::api::response::{Failure, Outcome, Response};
use crate::api::webhooks::Connection;
use crate::auth::UserInfo;
use crate::rest::config::FrontProxy;
use bytes::Bytes;
use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::request::Parts;
use http::{Request, StatusCode};
use http_body_util::Full;
use hyper::body::Incoming;
use object::Status;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::sync::Arc;
use std::time::Duration;

/// How long a backend may take to start its response. The body, such as a watch, has no time limit.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// The characters of an extra attribute's key that are escaped in a header name.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// Forwards a request and streams the response. Protocol upgrades become a tunnel.
pub(crate) async fn forward(
    backends: &Backends,
    backend: Arc<Backend>,
    parts: &Parts,
    body: Bytes,
    user: &UserInfo,
) -> Outcome<Response> {
    let observed = backend.observed.load_full();
    if let Some(why) = &observed.simulated {
        return Err(Status::new(503, "ServiceUnavailable", format!("error trying to reach service: {why}")).into());
    }
    if !observed.available {
        return Err(Failure::Text(503, "service unavailable\n".to_owned()));
    }
    let target = parts.uri.path_and_query().map_or("/", |target| target.as_str());
    let request = Request::builder().method(&parts.method).uri(target).body(Full::new(body));
    let mut request = request.map_err(Status::internal)?;
    *request.headers_mut() = backends.forwarded_headers(parts);
    let (response, connection) = tokio::time::timeout(RESPONSE_TIMEOUT, send(backends, &backend, request, user))
        .await
        .map_err(|_| Status::timeout("request did not complete within the allotted timeout"))?
        .map_err(|why| Status::new(503, "ServiceUnavailable", format!("error trying to reach service: {why}")))?;
    if let Some(client) = relay::upgrade(parts).filter(|_| response.status() == StatusCode::SWITCHING_PROTOCOLS) {
        return Ok(relay::tunnel(client.clone(), response));
    }
    if response.status().is_redirection() && response.headers().contains_key(header::LOCATION) {
        return Err(relay::forbidden_redirect());
    }
    Ok(relay::response(response, &backends.registry.shutdown, move || {
        if let Ok(transport) = &backend.transport {
            transport.keep(connection);
        }
    }))
}

/// Sends a request to a backend on behalf of a user.
pub(super) async fn send(
    backends: &Backends,
    backend: &Backend,
    mut request: Request<Full<Bytes>>,
    user: &UserInfo,
) -> Result<(http::Response<Incoming>, Connection), String> {
    identify(request.headers_mut(), backend, user).map_err(|error| format!("failed to encode the user: {error}"))?;
    backend.transport.as_ref()?.send(&backend.peer, &backends.resolver, &request).await
}

fn identify(headers: &mut HeaderMap, backend: &Backend, user: &UserInfo) -> Result<(), http::Error> {
    let mut add = |name: &str, value: &str| -> Result<bool, http::Error> {
        Ok(headers.try_append(HeaderName::try_from(name)?, HeaderValue::from_bytes(value.as_bytes())?)?)
    };
    add("host", &backend.authority())?;
    add("x-remote-user", &user.name)?;
    if !user.uid.is_empty() {
        add("x-remote-uid", &user.uid)?;
    }
    for group in &user.groups {
        add("x-remote-group", group)?;
    }
    for (key, values) in &user.extra {
        for value in values {
            add(&format!("x-remote-extra-{}", utf8_percent_encode(key, ESCAPED)), value)?;
        }
    }
    Ok(())
}

impl Backends {
    /// Returns a client's headers without its credentials, and without any header that a backend trusts as an identity.
    pub fn forwarded_headers(&self, parts: &Parts) -> HeaderMap {
        let FrontProxy { username_headers, uid_headers, group_headers, extra_header_prefixes, .. } = &self.front_proxy;
        let configured = [username_headers, uid_headers, group_headers, extra_header_prefixes];
        let prefixes: Vec<String> = configured.into_iter().flatten().map(|name| name.to_ascii_lowercase()).collect();
        let mut forwarded = relay::request_headers(parts);
        for name in parts.headers.keys().filter(|name| prefixes.iter().any(|prefix| name.as_str().starts_with(prefix)))
        {
            forwarded.remove(name);
        }
        forwarded
    }
}
