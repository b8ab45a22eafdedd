//! Proxies an authorized request to an extension API server, with the user's identity in headers.

use super::{Backend, Backends};
use crate::api::response::{Body, Completion, Failure, Outcome, Response};
use crate::api::webhooks::{Connection, Resolver};
use crate::auth::UserInfo;
use crate::rest::config::FrontProxy;
use bytes::Bytes;
use futures_util::{StreamExt, stream};
use http::header::{self, HeaderMap, HeaderName, HeaderValue};
use http::request::Parts;
use http::{Request, StatusCode};
use http_body_util::{BodyExt, Full, StreamBody};
use hyper::body::Incoming;
use hyper::upgrade::OnUpgrade;
use hyper_util::rt::TokioIo;
use object::Status;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use std::sync::Arc;
use std::time::Duration;

/// How long a backend may take to start its response. The body, such as a watch, has no time limit.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(60);
/// The characters of an extra attribute's key that are escaped in a header name.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// Headers that apply to a single connection (RFC 9110, section 7.6.1).
const HOP_BY_HOP: [&str; 7] =
    ["connection", "keep-alive", "proxy-authorization", "proxy-connection", "te", "transfer-encoding", "upgrade"];

/// Forwards a request and streams the response. Protocol upgrades become a tunnel.
pub(crate) async fn forward(
    backends: &Backends,
    backend: Arc<Backend>,
    parts: &Parts,
    body: Bytes,
    user: &UserInfo,
) -> Outcome<Response> {
    if !backend.observed.load().available {
        return Err(Failure::Text(503, "service unavailable\n".to_owned()));
    }
    let target = parts.uri.path_and_query().map_or("/", |target| target.as_str());
    let request = Request::builder().method(&parts.method).uri(target).body(Full::new(body));
    let mut request = request.map_err(Status::internal)?;
    *request.headers_mut() = forwarded_headers(&parts.headers, &backends.front_proxy);
    let upgrade = parts.headers.get(header::UPGRADE).zip(parts.extensions.get::<OnUpgrade>());
    if let Some((protocol, _)) = upgrade {
        request.headers_mut().insert(header::UPGRADE, protocol.clone());
        request.headers_mut().insert(header::CONNECTION, HeaderValue::from_static("Upgrade"));
    }
    let (mut response, connection) = tokio::time::timeout(RESPONSE_TIMEOUT, send(backends, &backend, request, user))
        .await
        .map_err(|_| Status::timeout("request did not complete within the allotted timeout"))?
        .map_err(|why| Status::new(503, "ServiceUnavailable", format!("error trying to reach service: {why}")))?;
    if let Some((_, client)) = upgrade.filter(|_| response.status() == StatusCode::SWITCHING_PROTOCOLS) {
        tokio::spawn(tunnel(client.clone(), hyper::upgrade::on(&mut response)));
        return Ok(response.map(|_| Body::Whole(Bytes::new())));
    }
    // A client that follows a redirect could send its credentials wherever the backend points.
    if response.status().is_redirection() && response.headers().contains_key(header::LOCATION) {
        let why = "the backend attempted to redirect this request, which is not permitted";
        return Err(Failure::Text(502, why.to_owned()));
    }
    let (head, body) = response.into_parts();
    let mut response = relay(backends, backend, body, connection);
    (*response.status_mut(), *response.headers_mut()) = (head.status, end_to_end(&head.headers));
    Ok(response)
}

/// Sends a request to a backend on behalf of a user.
pub(super) async fn send(
    backends: &Backends,
    backend: &Backend,
    mut request: Request<Full<Bytes>>,
    user: &UserInfo,
) -> Result<(http::Response<Incoming>, Connection), String> {
    identify(request.headers_mut(), backend, user).map_err(|error| format!("failed to encode the user: {error}"))?;
    backend.transport.as_ref()?.send(&backend.peer, &Resolver::new(backends.registry.store.clone()), &request).await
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

/// Returns a client's headers without its credentials, and without any header that the backend trusts as an identity.
fn forwarded_headers(headers: &HeaderMap, front_proxy: &FrontProxy) -> HeaderMap {
    let FrontProxy { username_headers, uid_headers, group_headers, extra_header_prefixes, .. } = front_proxy;
    let configured = [username_headers, uid_headers, group_headers, extra_header_prefixes];
    let mut prefixes: Vec<String> = configured.into_iter().flatten().map(|name| name.to_ascii_lowercase()).collect();
    prefixes.extend(["x-remote-".to_owned(), "impersonate-".to_owned()]);
    let mut forwarded = end_to_end(headers);
    for name in headers.keys() {
        let is_ours =
            matches!(name.as_str(), "authorization" | "host" | "accept-encoding" | "content-length" | "expect");
        if is_ours || prefixes.iter().any(|prefix| name.as_str().starts_with(prefix)) {
            forwarded.remove(name);
        }
    }
    forwarded
}

fn end_to_end(headers: &HeaderMap) -> HeaderMap {
    let listed = headers.get_all(header::CONNECTION).iter().filter_map(|value| value.to_str().ok());
    let mut kept = headers.clone();
    for name in listed.flat_map(|names| names.split(',')).chain(HOP_BY_HOP) {
        kept.remove(name.trim());
    }
    kept
}

/// Streams a response body. If the backend fails or this server shuts down, the client sees a broken response. A fully
/// read connection returns to the pool.
fn relay(backends: &Backends, backend: Arc<Backend>, body: Incoming, connection: Connection) -> Response {
    let completion = Completion::default();
    let state = (body, Some(connection), backend, completion.clone());
    let frames = stream::unfold(state, |(mut body, mut connection, backend, completion)| async move {
        let frame = body.frame().await.transpose().ok()?;
        // A body of known length is not polled again after its last frame.
        if frame.is_none() || hyper::body::Body::is_end_stream(&body) {
            completion.complete();
            if let (Ok(transport), Some(connection)) = (&backend.transport, connection.take()) {
                transport.keep(connection);
            }
        }
        Some((Ok(frame?), (body, connection, backend, completion)))
    });
    let mut stop = backends.registry.shutdown.signal();
    let frames = frames.take_until(async move { stop.wait_for(|stop| *stop).await.is_ok() });
    let mut response = Response::new(Body::stream(StreamBody::new(frames)));
    response.extensions_mut().insert(completion);
    response
}

async fn tunnel(client: OnUpgrade, backend: OnUpgrade) {
    let Ok((client, backend)) = tokio::try_join!(client, backend) else { return };
    if let Err(error) = tokio::io::copy_bidirectional(&mut TokioIo::new(client), &mut TokioIo::new(backend)).await {
        tracing::debug!(%error, "upgraded connection to an extension API server failed");
    }
}
