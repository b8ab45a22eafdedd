//! Webhook calls. Errors use the messages of Go's HTTP client and upstream's REST client.

use super::resolve::{Resolver, Unresolved};
use super::routing::Routing;
use super::transport::{Peer, Repeatable, Transport, text};
use super::{Review, review, tls};
use bytes::{Bytes, BytesMut};
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_LENGTH, CONTENT_TYPE, HOST, LOCATION, RETRY_AFTER, USER_AGENT};
use http::uri::Authority;
use http::{HeaderMap, HeaderValue, Method, StatusCode, Uri};
use http_body_util::{BodyExt, Full};
use hyper::body::Incoming;
use hyper::{Request, Response};
use object::{Value, go};
use parking_lot::Mutex;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use store::Store;
use tokio::time::{Instant, sleep, timeout_at};

/// The maximum size of a response in bytes. Upstream has no limit.
const MAX_RESPONSE: usize = 64 << 20;
/// The maximum number of retries that a webhook can request with `Retry-After`.
const RETRIES: usize = 10;
/// How many redirects are followed.
const REDIRECTS: usize = 10;
/// The maximum length of a response that an error message quotes.
const MAX_REPEATED: usize = 2048;
/// The maximum number of CA bundles with pooled connections.
const BUNDLES: usize = 256;

/// Where a webhook is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Target {
    /// At a URL.
    Url(String),
    /// At a service of the cluster.
    Service {
        /// The service's namespace.
        namespace: String,
        /// The service's name.
        name: String,
        /// The service's port.
        port: u16,
        /// The path; may be empty.
        path: String,
    },
}

/// A webhook's `clientConfig`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClientConfig {
    /// Where it is.
    pub target: Target,
    /// The authorities that its certificate may be signed by: base64 of PEM. Empty for the system's.
    pub bundle: String,
}

impl ClientConfig {
    /// Reads a `clientConfig`.
    pub fn read(value: &Value) -> Self {
        let text = |path: &[&str]| value.str_at(path).unwrap_or_default().to_owned();
        let port = value.at(&["service", "port"]).and_then(Value::as_int).and_then(|p| u16::try_from(p).ok());
        let target = match value.str_at(&["url"]) {
            Some(url) => Target::Url(url.to_owned()),
            None => Target::Service {
                namespace: text(&["service", "namespace"]),
                name: text(&["service", "name"]),
                port: port.unwrap_or(443),
                path: text(&["service", "path"]),
            },
        };
        ClientConfig { target, bundle: text(&["caBundle"]) }
    }

    fn url(&self) -> String {
        match &self.target {
            Target::Url(url) => url.clone(),
            Target::Service { namespace, name, port, path } => {
                let slash = if path.starts_with('/') { "" } else { "/" };
                format!("https://{name}.{namespace}.svc:{port}{slash}{path}")
            }
        }
    }
}

/// Calls webhooks.
pub struct WebhookClient {
    resolver: Resolver,
    transports: Mutex<HashMap<String, Arc<Transport>>>,
    exchange: Option<Exchange>,
}

/// Posts a review to a URI without a socket. The result is `None` if the connection is refused.
type Exchange = Box<dyn Fn(Uri, Bytes) -> store::BoxFuture<'static, Option<Response<Bytes>>> + Send + Sync>;

impl WebhookClient {
    /// A client that finds services in a store.
    pub fn new(store: Arc<dyn Store>) -> Self {
        WebhookClient { resolver: Resolver::new(store, Arc::default()), transports: Mutex::default(), exchange: None }
    }

    /// Returns a client that applies routes to Services.
    #[doc(hidden)]
    pub fn with_routing(mut self, routing: Arc<Routing>) -> Self {
        self.resolver.routing = routing;
        self
    }

    /// Returns why a webhook is not called, and whether it is skipped, if its Pods are simulated.
    pub(crate) fn simulated(&self, config: &ClientConfig) -> Option<(Unresolved, bool)> {
        let routing = &self.resolver.routing;
        let Target::Service { namespace, name, port, .. } = &config.target else { return None };
        let why = routing.simulates.then(|| self.resolver.resolve(namespace, name, *port))?.err()?;
        matches!(why, Unresolved::Simulated(_)).then_some((why, routing.skips_simulated))
    }

    /// Returns a client whose reviews go through `exchange` instead of the network.
    #[doc(hidden)]
    pub fn with_exchange(self, exchange: Exchange) -> Self {
        WebhookClient { exchange: Some(exchange), ..self }
    }

    /// Whether the `caBundle` can be used at all; the error is upstream's text.
    pub(crate) fn check(&self, config: &ClientConfig) -> Result<(), String> {
        self.transport_of(config).map(drop)
    }

    /// Sends a review and returns the response, whose field types are checked. The error is upstream's message.
    pub(crate) async fn call(
        &self,
        config: &ClientConfig,
        kind: &'static Review,
        body: Vec<u8>,
        timeout: Duration,
    ) -> Result<Value, String> {
        let timeout = crate::api::request::deadline::remaining().map_or(timeout, |left| left.min(timeout));
        let transport = self.transport_of(config)?;
        let call = self.within(&transport, timeout);
        let url = config.url();
        let (uri, shown) = address(&url, timeout).ok_or_else(|| format!("parse {}: invalid URL", go::quote(&url)))?;
        let wrapped = |why: String| format!("Post {}: {why}", go::quote(&shown));
        let reply = match &self.exchange {
            None => call.post(config, uri, body.into()).await,
            Some(exchange) => call.post_through(exchange, uri, body.into()).await,
        };
        let reply = reply.map_err(|fault| match fault {
            Fault::Request(why) => wrapped(why),
            Fault::Deadline => wrapped("context deadline exceeded".to_owned()),
            Fault::Body(why) => {
                format!("unexpected error when reading response body. Please retry. Original error: {why}")
            }
        })?;
        read(&reply, kind)
    }

    /// Returns the body of an https URL that responds with 200. The bearer token is sent only to the URL's own host.
    pub(crate) async fn get_as(
        &self,
        url: &str,
        bundle: &str,
        bearer: Option<&str>,
        timeout: Duration,
    ) -> Result<Bytes, String> {
        let uri: Uri = url.parse().map_err(|e| format!("parse {}: {e}", go::quote(url)))?;
        if uri.scheme_str() != Some("https") {
            return Err(format!("{} is not an https URL", go::quote(url)));
        }
        let transport = self.transport(bundle)?;
        let bearer = bearer.map(|token| HeaderValue::try_from(format!("Bearer {token}").into_bytes())).transpose();
        let bearer = bearer.map_err(|error| format!("invalid bearer token: {error}"))?;
        let call = Call { authorization: bearer.as_ref().zip(uri.authority()), ..self.within(&transport, timeout) };
        let config = ClientConfig { target: Target::Url(url.to_owned()), bundle: bundle.to_owned() };
        let reply =
            call.follow(&config, Method::GET, uri.clone(), Bytes::new()).await.map_err(|fault| match fault {
                Fault::Request(why) | Fault::Body(why) => format!("Get {}: {why}", go::quote(url)),
                Fault::Deadline => format!("Get {}: context deadline exceeded", go::quote(url)),
            })?;
        match reply.status.as_u16() {
            200 => Ok(reply.body),
            code => Err(format!("Get {}: unexpected response status {code}", go::quote(url))),
        }
    }

    fn within<'c>(&'c self, transport: &'c Transport, timeout: Duration) -> Call<'c> {
        let deadline = Instant::now() + timeout;
        Call { transport, resolver: &self.resolver, deadline, authorization: None }
    }

    /// Returns the Service resolver.
    pub(super) fn resolver(&self) -> &Resolver {
        &self.resolver
    }

    fn transport_of(&self, config: &ClientConfig) -> Result<Arc<Transport>, String> {
        match &config.target {
            Target::Url(_) => self.transport(&config.bundle),
            Target::Service { namespace, name, port, .. } => {
                self.transport(&self.resolver.bundle(namespace, name, *port, &config.bundle))
            }
        }
    }

    fn transport(&self, bundle: &str) -> Result<Arc<Transport>, String> {
        let mut transports = self.transports.lock();
        if let Some(transport) = transports.get(bundle) {
            return Ok(transport.clone());
        }
        let transport = Arc::new(Transport::new(tls::client_config(bundle)?));
        if transports.len() >= BUNDLES {
            transports.clear();
        }
        transports.insert(bundle.to_owned(), transport.clone());
        Ok(transport)
    }
}

/// The characters that Go escapes in a URL path.
const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
    .remove(b'-')
    .remove(b'_')
    .remove(b'.')
    .remove(b'~')
    .remove(b'$')
    .remove(b'&')
    .remove(b'+')
    .remove(b',')
    .remove(b'/')
    .remove(b':')
    .remove(b';')
    .remove(b'=')
    .remove(b'@');

/// Returns the request URL, parsed and as text: the path is cleaned and the timeout is the query.
fn address(url: &str, timeout: Duration) -> Option<(Uri, String)> {
    let (scheme, rest) = url.split_once("://")?;
    let rest = rest.split(['?', '#']).next()?;
    let (host, path) = rest.split_once('/').unwrap_or((rest, ""));
    let seconds = timeout.as_millis().div_ceil(1000);
    let shown = format!("{}://{host}/{}?timeout={seconds}s", scheme.to_ascii_lowercase(), clean_path(path));
    Some((shown.parse().ok()?, shown))
}

/// Normalizes a path as client-go does: decodes it, resolves empty, `.` and `..` segments, and encodes it again.
fn clean_path(path: &str) -> String {
    let decoded: Vec<u8> = percent_decode_str(path).collect();
    let mut segments = Vec::new();
    for segment in decoded.split(|byte| *byte == b'/') {
        match segment {
            b"" | b"." => {}
            b".." => drop(segments.pop()),
            name => segments.push(percent_encode(name, ESCAPED).to_string()),
        }
    }
    segments.join("/")
}

/// Why a call has no response.
pub(super) enum Fault {
    /// The request failed.
    Request(String),
    /// The call timed out.
    Deadline,
    /// The response body was cut off.
    Body(String),
}

/// A webhook's HTTP response.
pub(super) struct Reply {
    /// The code.
    pub status: StatusCode,
    headers: HeaderMap,
    /// The body.
    pub body: Bytes,
}

/// The parameters of a call.
pub(super) struct Call<'c> {
    /// Where connections are.
    pub transport: &'c Transport,
    /// The Service resolver.
    pub resolver: &'c Resolver,
    /// When it has to be over.
    pub deadline: Instant,
    /// The `Authorization` header for a host and port.
    pub authorization: Option<(&'c HeaderValue, &'c Authority)>,
}

impl Call<'_> {
    /// Posts the review, and retries if the response requests that.
    pub async fn post(&self, config: &ClientConfig, uri: Uri, body: Bytes) -> Result<Reply, Fault> {
        for attempt in 0.. {
            let reply = self.follow(config, Method::POST, uri.clone(), body.clone()).await?;
            let wait = retry_after(&reply).filter(|_| attempt < RETRIES);
            let Some(seconds) = wait else { return Ok(reply) };
            let slept = timeout_at(self.deadline, sleep(Duration::from_secs(seconds))).await;
            slept.map_err(|_| Fault::Deadline)?;
        }
        Err(Fault::Deadline)
    }

    async fn post_through(&self, exchange: &Exchange, uri: Uri, body: Bytes) -> Result<Reply, Fault> {
        let response = timeout_at(self.deadline, exchange(uri, body)).await.map_err(|_| Fault::Deadline)?;
        let (head, body) = response.ok_or_else(|| Fault::Request("connection refused".to_owned()))?.into_parts();
        Ok(Reply { status: head.status, headers: head.headers, body })
    }

    /// One exchange with its redirects.
    async fn follow(
        &self,
        config: &ClientConfig,
        mut method: Method,
        mut uri: Uri,
        body: Bytes,
    ) -> Result<Reply, Fault> {
        for _ in 0..=REDIRECTS {
            let body = if method == Method::POST { body.clone() } else { Bytes::new() };
            let reply = self.exchange(config, &uri, &method, body).await?;
            let location = reply.headers.get(LOCATION).and_then(|l| l.to_str().ok());
            let (Some(location), true) = (location, reply.status.is_redirection()) else { return Ok(reply) };
            match reply.status.as_u16() {
                301..=303 => method = Method::GET,
                307 | 308 => {}
                _ => return Ok(reply),
            }
            uri = join(&uri, location)
                .ok_or_else(|| Fault::Request(format!("failed to parse Location header {}", go::quote(location))))?;
        }
        Err(Fault::Request(format!("stopped after {REDIRECTS} redirects")))
    }

    async fn exchange(&self, config: &ClientConfig, uri: &Uri, method: &Method, body: Bytes) -> Result<Reply, Fault> {
        let default_port = if uri.scheme_str() == Some("http") { 80 } else { 443 };
        let (host, port) = (uri.host().unwrap_or_default().to_owned(), uri.port_u16().unwrap_or(default_port));
        let peer = match &config.target {
            Target::Service { namespace, name, port: own, .. }
                if host == format!("{name}.{namespace}.svc") && port == *own =>
            {
                Peer::Service(namespace.clone(), name.clone(), port)
            }
            _ => Peer::Host(host, port),
        };
        let mut request = request(uri, method, body).map_err(|e| Fault::Request(e.to_string()))?;
        if let Some((value, _)) = self.authorization.filter(|(_, to)| uri.authority() == Some(to)) {
            request.headers_mut().insert(AUTHORIZATION, value.clone());
        }
        let sent = timeout_at(self.deadline, self.transport.send(&peer, self.resolver, &request)).await;
        let (response, connection) = sent.map_err(|_| Fault::Deadline)?.map_err(Fault::Request)?;
        let read = timeout_at(self.deadline, collect(response)).await;
        let reply = read.map_err(|_| Fault::Body("context deadline exceeded".to_owned()))?.map_err(Fault::Body)?;
        self.transport.keep(connection);
        Ok(reply)
    }
}

fn request(uri: &Uri, method: &Method, body: Bytes) -> Result<Request<Full<Bytes>>, http::Error> {
    let path = uri.path_and_query().map_or("/", |p| p.as_str());
    let mut builder = Request::builder()
        .method(method)
        .uri(path)
        .extension(Repeatable)
        .header(HOST, uri.authority().map_or("", |a| a.as_str()))
        .header(USER_AGENT, "kube-apiserver-admission")
        .header(ACCEPT, "application/json, */*")
        .header(CONTENT_TYPE, "application/json");
    if method == Method::POST {
        builder = builder.header(CONTENT_LENGTH, body.len());
    }
    builder.body(Full::new(body))
}

async fn collect(response: Response<Incoming>) -> Result<Reply, String> {
    let (parts, mut body) = response.into_parts();
    let mut bytes = BytesMut::new();
    while let Some(frame) = body.frame().await {
        let frame = frame.map_err(|e| match text(&e).as_str() {
            "EOF" => "unexpected EOF".to_owned(),
            other => other.to_owned(),
        })?;
        if let Ok(data) = frame.into_data() {
            if bytes.len() + data.len() > MAX_RESPONSE {
                return Err(format!("the response exceeds {MAX_RESPONSE} bytes"));
            }
            bytes.extend_from_slice(&data);
        }
    }
    Ok(Reply { status: parts.status, headers: parts.headers, body: bytes.freeze() })
}

/// Returns the seconds after which the webhook requests a retry.
fn retry_after(reply: &Reply) -> Option<u64> {
    let busy = reply.status == StatusCode::TOO_MANY_REQUESTS || reply.status.is_server_error();
    reply.headers.get(RETRY_AFTER).filter(|_| busy)?.to_str().ok()?.parse().ok()
}

/// Where a redirect leads.
fn join(base: &Uri, location: &str) -> Option<Uri> {
    let authority = base.authority()?;
    let target = match location {
        absolute if absolute.contains("://") => absolute.to_owned(),
        other if other.starts_with("//") => format!("https:{other}"),
        path if path.starts_with('/') => format!("https://{authority}{path}"),
        relative => {
            let directory = base.path().rsplit_once('/').map_or("", |(directory, _)| directory);
            format!("https://{authority}{directory}/{relative}")
        }
    };
    target.parse().ok()
}

/// Decodes the review in a response.
fn read(reply: &Reply, kind: &'static Review) -> Result<Value, String> {
    let content_type = reply.headers.get(CONTENT_TYPE).and_then(|v| v.to_str().ok()).unwrap_or_default();
    if !(200..=206).contains(&reply.status.as_u16()) {
        return Err(status_error(reply, content_type));
    }
    if reply.body.is_empty() {
        let content_type = if content_type.is_empty() { "application/json" } else { content_type };
        let code = reply.status.as_u16();
        return Err(format!("0-length response with status code: {code} and content type: {content_type}"));
    }
    review::decode(&reply.body, kind)
}

/// Returns the error of upstream's REST client for a failure code.
fn status_error(reply: &Reply, content_type: &str) -> String {
    if let Some(message) = review::failure_message(&reply.body) {
        return message;
    }
    let is_text = content_type.is_empty() || content_type.trim_start().to_ascii_lowercase().starts_with("text/");
    let body = reply.body.get(..MAX_REPEATED).unwrap_or(&reply.body);
    let detail = if is_text { String::from_utf8_lossy(body).trim().to_owned() } else { "unknown".to_owned() };
    let text = match reply.status.as_u16() {
        409 => "the server reported a conflict",
        404 => "the server could not find the requested resource",
        400 => "the server rejected our request for an unknown reason",
        401 => "the server has asked for the client to provide credentials",
        403 | 415 => return detail,
        406 if detail.is_empty() || detail == "unknown" => {
            "the server was unable to respond with a content type that the client supports"
        }
        406 => return detail,
        405 => "the server does not allow this method on the requested resource",
        422 => "the server rejected our request due to an error in our request",
        503 => "the server is currently unable to handle the request",
        504 => {
            "the server was unable to return a response in the time allotted, but may still be processing the request"
        }
        429 => "the server has received too many requests and has asked us to try again later",
        500.. => {
            return format!(
                "an error on the server ({}) has prevented the request from succeeding",
                go::quote(&detail)
            );
        }
        code => return format!("the server responded with the status code {code} but did not return more information"),
    };
    text.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn addresses_have_the_timeout() {
        for (config, expected) in [
            (r#"{"url":"https://a.b:8443"}"#, "https://a.b:8443/?timeout=5s"),
            (r#"{"url":"https://a.b//validate/"}"#, "https://a.b/validate?timeout=5s"),
            (r#"{"url":"https://[::1]:1/../a/./b/../%63%2Fd%3F"}"#, "https://[::1]:1/a/c/d%3F?timeout=5s"),
            (r#"{"url":"HTTPS://a.b/x y"}"#, "https://a.b/x%20y?timeout=5s"),
            (r#"{"service":{"namespace":"n","name":"s"}}"#, "https://s.n.svc:443/?timeout=5s"),
            (r#"{"service":{"namespace":"n","name":"s","path":"/p","port":9}}"#, "https://s.n.svc:9/p?timeout=5s"),
        ] {
            let config = ClientConfig::read(&json::parse(config.as_bytes()).unwrap());
            let (uri, shown) = address(&config.url(), Duration::from_secs(5)).unwrap();
            assert_eq!((shown.as_str(), uri.to_string().as_str()), (expected, expected));
        }
    }

    #[test]
    fn redirect_locations_are_resolved() {
        let base: Uri = "https://h:1/a/b?timeout=5s".parse().unwrap();
        for (location, expected) in [
            ("/x", "https://h:1/x"),
            ("c", "https://h:1/a/c"),
            ("https://o/y", "https://o/y"),
            ("//p/z", "https://p/z"),
        ] {
            assert_eq!(join(&base, location).unwrap().to_string(), expected);
        }
    }

    #[test]
    fn error_responses_get_upstreams_messages() {
        let with = |code: u16, body: &'static str| Reply {
            status: StatusCode::from_u16(code).unwrap(),
            headers: HeaderMap::new(),
            body: body.into(),
        };
        for (code, content_type, body, expected) in [
            (404, "", "x", "the server could not find the requested resource"),
            (
                500,
                "application/json",
                "x",
                "an error on the server (\"unknown\") has prevented the request from succeeding",
            ),
            (500, "text/plain", " x ", "an error on the server (\"x\") has prevented the request from succeeding"),
            (403, "application/json", "x", "unknown"),
            (418, "", "x", "the server responded with the status code 418 but did not return more information"),
            (503, "", r#"{"status":"Failure","message":"m"}"#, "m"),
        ] {
            assert_eq!(status_error(&with(code, body), content_type), expected);
        }
    }
}
