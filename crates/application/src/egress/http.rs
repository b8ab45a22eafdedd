//! HTTP requests with limits on time and size.

use std::time::Duration;

use bytes::Bytes;
use http::header::{CONTENT_TYPE, HOST, LOCATION, USER_AGENT};
use http::{HeaderMap, HeaderValue, Method, Response, Uri};
use http_body_util::{BodyExt, Full};
use hyper_util::rt::TokioIo;

use super::{Error, MAX_BYTES, Stream, Tls, connect, encrypt, invalid};

/// The longest timeout that a definition can request.
const MAX_TIMEOUT: Duration = Duration::from_secs(60);
const DOWNLOAD_TIMEOUT: Duration = Duration::from_secs(120);
const MAX_REDIRECTS: usize = 10;

/// An outgoing request.
#[derive(Default)]
pub struct Request {
    pub method: Method,
    pub url: String,
    pub headers: HeaderMap,
    pub body: Bytes,
    pub tls: Tls,
}

/// Sends a request and follows redirects. The timeout covers all of it.
pub async fn send(request: Request, timeout: Duration) -> Result<Response<Vec<u8>>, Error> {
    if request.body.len() > MAX_BYTES {
        return Err(Error::TooLarge("request", MAX_BYTES));
    }
    let timeout = if timeout.is_zero() { MAX_TIMEOUT } else { timeout.min(MAX_TIMEOUT) };
    tokio::time::timeout(timeout, follow(request, MAX_BYTES)).await.map_err(|_| Error::Timeout(timeout))?
}

/// Like [`send`], for a response of up to `limit` bytes.
pub async fn download(request: Request, limit: usize) -> Result<Response<Vec<u8>>, Error> {
    tokio::time::timeout(DOWNLOAD_TIMEOUT, follow(request, limit))
        .await
        .map_err(|_| Error::Timeout(DOWNLOAD_TIMEOUT))?
}

/// Returns the absolute URL for a link in the document at `base`.
pub fn resolve_url(base: &str, link: &str) -> Result<String, Error> {
    Ok(resolve(&base.parse().map_err(invalid("URL"))?, link)?.to_string())
}

async fn follow(mut request: Request, limit: usize) -> Result<Response<Vec<u8>>, Error> {
    let mut uri: Uri = request.url.trim().parse().map_err(invalid("URL"))?;
    for _ in 0..=MAX_REDIRECTS {
        let response = exchange(&request, &uri, limit).await?;
        let location = response.headers().get(LOCATION).and_then(|location| location.to_str().ok());
        let (code @ (301..=303 | 307 | 308), Some(location)) = (response.status().as_u16(), location) else {
            return Ok(response);
        };
        let next = resolve(&uri, location)?;
        if (next.scheme(), next.authority()) != (uri.scheme(), uri.authority()) {
            // Any other header may be a credential for the first host.
            request.headers =
                request.headers.remove(CONTENT_TYPE).map(|kind| (CONTENT_TYPE, kind)).into_iter().collect();
        }
        if code <= 303 {
            (request.method, request.body) = (Method::GET, Bytes::new());
        }
        uri = next;
    }
    Err(Error::Invalid("response", format!("more than {MAX_REDIRECTS} redirects")))
}

fn resolve(base: &Uri, location: &str) -> Result<Uri, Error> {
    let (scheme, authority) = (base.scheme_str().unwrap_or_default(), base.authority().map_or("", |all| all.as_str()));
    let directory = base.path().rsplit_once('/').map_or("", |(directory, _)| directory);
    let absolute = match location {
        _ if location.starts_with("http://") || location.starts_with("https://") => location.to_owned(),
        _ if location.starts_with("//") => format!("{scheme}:{location}"),
        _ if location.starts_with('/') => format!("{scheme}://{authority}{location}"),
        _ => format!("{scheme}://{authority}{directory}/{location}"),
    };
    absolute.parse().map_err(invalid("redirect"))
}

async fn exchange(request: &Request, uri: &Uri, limit: usize) -> Result<Response<Vec<u8>>, Error> {
    let (Some(scheme @ ("http" | "https")), Some(authority)) = (uri.scheme_str(), uri.authority()) else {
        return Err(Error::Invalid("URL", "it must start with http:// or https://".to_owned()));
    };
    let host = authority.host().trim_matches(['[', ']']);
    let port = authority.port_u16().unwrap_or(if scheme == "https" { 443 } else { 80 });
    let mut stream: Box<dyn Stream> = Box::new(connect(host, port).await?);
    if scheme == "https" {
        stream = encrypt(stream, host, &request.tls).await?;
    }
    let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
    // Dropping the set closes the connection, also after a timeout.
    let mut tasks = tokio::task::JoinSet::new();
    tasks.spawn(connection);
    let (head, mut incoming) = sender.send_request(message(request, uri, authority.as_str())?).await?.into_parts();
    let mut body = Vec::new();
    while let Some(frame) = incoming.frame().await {
        body.extend_from_slice(&frame?.into_data().unwrap_or_default());
        if body.len() > limit {
            return Err(Error::TooLarge("response", limit));
        }
    }
    Ok(Response::from_parts(head, body))
}

fn message(request: &Request, uri: &Uri, authority: &str) -> Result<http::Request<Full<Bytes>>, Error> {
    let target = uri.query().map_or_else(|| uri.path().to_owned(), |query| format!("{}?{query}", uri.path()));
    let builder = http::Request::builder().method(&request.method).uri(target);
    let mut message = builder.body(Full::new(request.body.clone())).map_err(invalid("request"))?;
    let headers = message.headers_mut();
    headers.clone_from(&request.headers);
    let (user, host) = authority.rsplit_once('@').unwrap_or(("", authority));
    headers.insert(HOST, host.parse().map_err(invalid("host"))?);
    headers.entry(USER_AGENT).or_insert(HeaderValue::from_static("stanchion"));
    if !user.is_empty() {
        let user: Vec<u8> = percent_encoding::percent_decode_str(user).collect();
        let basic = format!("Basic {}", base64::Engine::encode(&base64::engine::general_purpose::STANDARD, user));
        headers.entry(http::header::AUTHORIZATION).or_insert(basic.parse().map_err(invalid("user"))?);
    }
    Ok(message)
}
