//! HTTP requests with limits on time and size.

use std::time::Duration;

use bytes::Bytes;
use http::header::{self, AUTHORIZATION, HOST, LOCATION, PROXY_AUTHORIZATION, USER_AGENT};
use http::{HeaderMap, HeaderName, HeaderValue, Method, Response, StatusCode};
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;
use url::{Position, Url};

use super::proxy::{Proxy, ProxyHint};
use super::{Error, MAX_BYTES, Stream, Tls, connect, encrypt, invalid};

/// The longest timeout that a definition can request.
const MAX_TIMEOUT: Duration = Duration::from_secs(60);
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(120);
const MAX_REDIRECTS: usize = 10;
/// The headers that follow a redirect to another origin. Any other one may be a credential for the first.
const PUBLIC_HEADERS: [HeaderName; 5] =
    [header::ACCEPT, header::ACCEPT_ENCODING, header::CONTENT_TYPE, header::IF_MODIFIED_SINCE, header::IF_NONE_MATCH];

/// An outgoing request.
#[derive(Default)]
pub struct Request {
    pub method: Method,
    pub url: String,
    pub headers: HeaderMap,
    pub body: Bytes,
    pub tls: Tls,
}

/// Where a request has ended after its redirects.
pub struct Arrival {
    pub url: Url,
    /// Whether a redirect to another origin has removed the `Authorization` header.
    pub has_dropped_credentials: bool,
    /// The proxy that forwarded a plain HTTP request. The response can be its own.
    pub forwarder: Option<ProxyHint>,
}

#[derive(Clone, Copy, PartialEq)]
enum Route {
    Direct,
    /// Through the environment's proxy, if it has one.
    Proxied,
}

/// Sends a request and follows redirects. The timeout covers all of it.
pub async fn send(request: Request, timeout: Duration) -> Result<Response<Vec<u8>>, Error> {
    if request.body.len() > MAX_BYTES {
        return Err(Error::TooLarge("request", MAX_BYTES));
    }
    let timeout = if timeout.is_zero() { MAX_TIMEOUT } else { timeout.min(MAX_TIMEOUT) };
    let followed = tokio::time::timeout(timeout, follow(request, MAX_BYTES, Route::Direct)).await;
    Ok(followed.map_err(|_| Error::Timeout(timeout))??.0)
}

/// Like [`send`], but through the environment's proxy, and for a response of up to `limit` bytes.
pub async fn download(request: Request, limit: usize) -> Result<(Response<Vec<u8>>, Arrival), Error> {
    let url = request.url.clone();
    let followed = tokio::time::timeout(DOWNLOAD_TIMEOUT, Box::pin(follow(request, limit, Route::Proxied))).await;
    followed.map_err(|_| Error::Timeout(DOWNLOAD_TIMEOUT).through(ProxyHint::for_url(&url)))?
}

async fn follow(mut request: Request, limit: usize, route: Route) -> Result<(Response<Vec<u8>>, Arrival), Error> {
    let mut url = Url::parse(&request.url).map_err(|error| match error {
        url::ParseError::RelativeUrlWithoutBase => unsupported_scheme(),
        error => invalid("URL")(error),
    })?;
    let mut has_dropped_credentials = false;
    for _ in 0..=MAX_REDIRECTS {
        let proxy = match route {
            Route::Direct => None,
            Route::Proxied => Proxy::for_url(&url)?,
        };
        let response = exchange(&request, &url, limit, proxy.as_ref()).await;
        let response = response.map_err(|error| error.through(proxy.as_ref().map(Proxy::hint)))?;
        let location = response.headers().get(LOCATION).and_then(|location| str::from_utf8(location.as_bytes()).ok());
        let (code @ (301..=303 | 307 | 308), Some(location)) = (response.status().as_u16(), location) else {
            let forwarder = proxy.filter(Proxy::forwards).map(|proxy| proxy.hint());
            return Ok((response, Arrival { url, has_dropped_credentials, forwarder }));
        };
        let next = url.join(location).map_err(invalid("redirect"))?;
        if !keeps_credentials(&url, &next) {
            has_dropped_credentials |= request.headers.contains_key(AUTHORIZATION);
            let public =
                PUBLIC_HEADERS.into_iter().filter_map(|name| request.headers.remove(&name).map(|it| (name, it)));
            request.headers = public.collect();
        }
        if code <= 303 && request.method != Method::HEAD {
            (request.method, request.body) = (Method::GET, Bytes::new());
        }
        url = next;
    }
    Err(Error::Invalid("response", format!("more than {MAX_REDIRECTS} redirects")))
}

/// Returns whether a redirect stays in its origin, or leads from HTTP to HTTPS on the same host.
fn keeps_credentials(from: &Url, to: &Url) -> bool {
    from.origin() == to.origin() || from.host() == to.host() && (from.scheme(), to.scheme()) == ("http", "https")
}

fn unsupported_scheme() -> Error {
    Error::Invalid("URL", "it must start with http:// or https://".to_owned())
}

async fn exchange(
    request: &Request,
    url: &Url,
    limit: usize,
    proxy: Option<&Proxy>,
) -> Result<Response<Vec<u8>>, Error> {
    let (scheme @ ("http" | "https"), Some(host), Some(port)) =
        (url.scheme(), url.host_str(), url.port_or_known_default())
    else {
        return Err(unsupported_scheme());
    };
    let host = host.trim_matches(['[', ']']);
    let mut stream: Box<dyn Stream> = match proxy {
        Some(proxy) => proxy.connect().await?,
        None => Box::new(connect(host, port).await?),
    };
    if scheme == "https" {
        stream = encrypt(stream, host, &request.tls).await?;
    }
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    // Dropping the set closes the connection, also after a timeout.
    let mut tasks = tokio::task::JoinSet::new();
    tasks.spawn(connection);
    let forwarder = proxy.filter(|proxy| proxy.forwards());
    let (head, mut incoming) = sender.send_request(message(request, url, forwarder)?).await?.into_parts();
    if forwarder.is_some() && head.status == StatusCode::PROXY_AUTHENTICATION_REQUIRED {
        return Err(Error::Proxy(head.status));
    }
    let mut body = Vec::new();
    while let Some(frame) = incoming.frame().await {
        body.extend_from_slice(&frame?.into_data().unwrap_or_default());
        if body.len() > limit {
            return Err(Error::TooLarge("response", limit));
        }
    }
    body.shrink_to_fit();
    Ok(Response::from_parts(head, body))
}

fn message(request: &Request, url: &Url, forwarder: Option<&Proxy>) -> Result<http::Request<Full<Bytes>>, Error> {
    let (host, path) =
        (&url[Position::BeforeHost..Position::AfterPort], &url[Position::BeforePath..Position::AfterQuery]);
    let target = if forwarder.is_some() { format!("http://{host}{path}") } else { path.to_owned() };
    let builder = http::Request::builder().method(&request.method).uri(target);
    let mut message = builder.body(Full::new(request.body.clone())).map_err(invalid("request"))?;
    let headers = message.headers_mut();
    headers.clone_from(&request.headers);
    headers.insert(HOST, host.parse().map_err(invalid("host"))?);
    headers.entry(USER_AGENT).or_insert(HeaderValue::from_static("stanchion"));
    headers.extend(forwarder.and_then(Proxy::authorization).map(|header| (PROXY_AUTHORIZATION, header.clone())));
    if !url.username().is_empty() || url.password().is_some() {
        let user = format!("{}:{}", url.username(), url.password().unwrap_or_default());
        let user: Vec<u8> = percent_encoding::percent_decode_str(&user).collect();
        let basic = format!("Basic {}", base64::Engine::encode(&base64::engine::general_purpose::STANDARD, user));
        headers.entry(AUTHORIZATION).or_insert(basic.parse().map_err(invalid("user"))?);
    }
    Ok(message)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_stay_in_their_origin_or_move_to_https() {
        for (from, to, expected) in [
            ("https://r/a", "https://R:443/b", true),
            ("http://r/a", "https://r/a", true),
            ("https://r/a", "http://r/a", false),
            ("https://r/a", "https://r:444/a", false),
            ("http://r/a", "https://cdn.r/a", false),
            ("https://r/a", "https://r@other/a", false),
        ] {
            assert_eq!(keeps_credentials(&from.parse().unwrap(), &to.parse().unwrap()), expected, "{from} {to}");
        }
    }
}
