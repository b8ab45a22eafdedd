//! Connections through the proxy that `HTTPS_PROXY`, `HTTP_PROXY` and `NO_PROXY` select.
//!
//! An administrator has chosen the proxy, so the policy applies to the destination and not to the proxy's address.

use std::fmt;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use bytes::Bytes;
use http::header::{HOST, PROXY_AUTHORIZATION};
use http::{HeaderValue, Uri};
use http_body_util::Empty;
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::SocksV5;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};
use hyper_util::rt::TokioIo;
use tokio::net::TcpStream;
use tower_service::Service;
use url::Url;

use super::records::Records;
use super::{Error, POLICY, Stream, Tls, encrypt, invalid};

/// A network that requires a proxy may not answer queries for outside names.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);

/// The proxy for one destination.
pub(super) struct Proxy {
    intercept: Intercept,
    destination: Uri,
}

/// The end of the message about a failed request: its proxy, without credentials, and how to bypass it.
#[derive(Clone, Debug)]
pub struct ProxyHint {
    address: String,
    destination: String,
}

impl ProxyHint {
    /// Returns the hint for an HTTP or HTTPS URL, if the environment selects a proxy for it.
    pub fn for_url(url: &str) -> Option<Self> {
        Some(Proxy::for_url(&Url::parse(url).ok()?).ok()??.hint())
    }
}

impl fmt::Display for ProxyHint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "the request used the proxy {}; to connect directly, add {} to NO_PROXY",
            self.address, self.destination
        )
    }
}

impl Proxy {
    /// Returns the proxy that the environment selects for an HTTP or HTTPS URL.
    pub fn for_url(url: &Url) -> Result<Option<Self>, Error> {
        match (url.scheme(), url.host_str(), url.port_or_known_default()) {
            (scheme @ ("http" | "https"), Some(host), Some(port)) => {
                Proxy::select(&format!("{scheme}://{host}:{port}"), |name| std::env::var(name).ok())
            }
            _ => Ok(None),
        }
    }

    /// Returns the proxy for an origin such as `https://example.com:443`. As in Go, loopback addresses have none.
    fn select(origin: &str, variable: impl Fn(&str) -> Option<String>) -> Result<Option<Self>, Error> {
        let destination: Uri = origin.parse().map_err(invalid("URL"))?;
        let read =
            |name: &str| [name, &name.to_lowercase()].into_iter().filter_map(&variable).find(|it| !it.is_empty());
        let name = if destination.scheme_str() == Some("https") { "HTTPS_PROXY" } else { "HTTP_PROXY" };
        let is_loopback = |host: &str| host == "localhost" || host.parse::<IpAddr>().is_ok_and(|ip| ip.is_loopback());
        let Some(url) = read(name).filter(|_| !is_loopback(host(&destination))) else { return Ok(None) };
        let exempt = read("NO_PROXY").unwrap_or_default();
        let intercept =
            |exempt: &str| Matcher::builder().all(url.as_str()).no(exempt).build_strict().ok()?.intercept(&destination);
        // The URL is not quoted because it can contain a password.
        if intercept("").is_none_or(|it| it.uri().scheme_str().is_some_and(|scheme| scheme.starts_with("socks4"))) {
            return Err(Error::Invalid("proxy", format!("{name} must be an http, https or socks5 URL")));
        }
        Ok(intercept(&exempt).map(|intercept| Proxy { intercept, destination }))
    }

    /// Returns whether requests go to the proxy with their complete URL, instead of through a tunnel.
    pub fn forwards(&self) -> bool {
        self.destination.scheme_str() == Some("http") && !self.is_socks()
    }

    pub fn authorization(&self) -> Option<&HeaderValue> {
        self.intercept.basic_auth()
    }

    pub fn hint(&self) -> ProxyHint {
        ProxyHint { address: self.address(), destination: host(&self.destination).to_owned() }
    }

    /// Opens a connection to the proxy if it [forwards](Proxy::forwards) requests, and otherwise a tunnel through it.
    pub async fn connect(&self) -> Result<Box<dyn Stream>, Error> {
        self.check_destination().await?;
        let address = self.address();
        let failed = |error| Error::Connect(format!("proxy {address}"), error);
        if self.is_socks() {
            let proxy = format!("http://{address}").parse().map_err(invalid("proxy"))?;
            let mut socks = SocksV5::new(proxy, HttpConnector::new());
            if let Some((user, password)) = self.intercept.raw_auth() {
                socks = socks.with_auth(user.to_owned(), password.to_owned());
            }
            let stream = socks.call(self.destination.clone()).await;
            return Ok(Box::new(
                stream.map_err(|error| failed(std::io::Error::other(error.to_string())))?.into_inner(),
            ));
        }
        let mut stream: Box<dyn Stream> = Box::new(TcpStream::connect(&address).await.map_err(failed)?);
        if self.is_encrypted() {
            stream = encrypt(stream, host(self.intercept.uri()), &Tls::default()).await?;
        }
        if self.forwards() { Ok(stream) } else { self.tunnel(stream).await }
    }

    /// Returns the host and the port of the proxy.
    fn address(&self) -> String {
        let uri = self.intercept.uri();
        let default_port = if self.is_encrypted() { 443 } else { 80 };
        let port = uri.port_u16().unwrap_or(if self.is_socks() { 1080 } else { default_port });
        format!("{}:{port}", uri.host().unwrap_or_default())
    }

    fn is_encrypted(&self) -> bool {
        self.intercept.uri().scheme_str() == Some("https")
    }

    fn is_socks(&self) -> bool {
        self.intercept.uri().scheme_str().is_some_and(|scheme| scheme.starts_with("socks"))
    }

    /// Applies the policy. The proxy resolves the name, so a listed one is accepted as it is. Without a list, a name is
    /// denied if it resolves to a denied address here.
    async fn check_destination(&self) -> Result<(), Error> {
        let policy = POLICY.read().clone();
        let (host, port) = (host(&self.destination), self.destination.port_u16().unwrap_or_default());
        let is_allowed = match host.parse() {
            Ok(ip) => policy.allows(host, SocketAddr::new(ip, port)),
            Err(_) if !policy.is_empty() => policy.may_resolve(host, port),
            Err(_) => match tokio::time::timeout(LOOKUP_TIMEOUT, tokio::net::lookup_host((host, port))).await {
                Ok(Ok(mut found)) => found.all(|address| policy.allows(host, address)),
                Ok(Err(_)) | Err(_) => true,
            },
        };
        if is_allowed { Ok(()) } else { Err(Error::Denied(format!("{host}:{port}"))) }
    }

    async fn tunnel(&self, stream: Box<dyn Stream>) -> Result<Box<dyn Stream>, Error> {
        let authority = self.destination.authority().map_or("", |authority| authority.as_str());
        let mut request = http::Request::connect(authority).header(HOST, authority);
        if let Some(authorization) = self.authorization() {
            request = request.header(PROXY_AUTHORIZATION, authorization);
        }
        let request = request.body(Empty::<Bytes>::new()).map_err(invalid("request"))?;
        let (mut sender, connection) = hyper::client::conn::http1::handshake(TokioIo::new(stream)).await?;
        let mut tasks = tokio::task::JoinSet::new();
        tasks.spawn(connection.with_upgrades());
        let response = sender.send_request(request).await?;
        if !response.status().is_success() {
            return Err(Error::Proxy(response.status()));
        }
        let (reader, writer) = tokio::io::split(TokioIo::new(hyper::upgrade::on(response).await?));
        Ok(Box::new(tokio::io::join(Records::new(reader), writer)))
    }
}

fn host(uri: &Uri) -> &str {
    uri.host().unwrap_or_default().trim_matches(['[', ']'])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_environment_selects_a_proxy_as_in_go() {
        for (environment, origin, expected) in [
            ("HTTPS_PROXY=p:1 HTTP_PROXY=q:2", "https://a.example:443", Ok(Some("http://p:1/"))),
            ("HTTPS_PROXY= https_proxy=socks5://p", "https://a.example:443", Ok(Some("socks5://p/"))),
            ("HTTPS_PROXY=p:1 ALL_PROXY=q:2", "http://a.example:80", Ok(None)),
            ("HTTPS_PROXY=p:1 no_proxy=b,.example", "https://a.example:443", Ok(None)),
            ("HTTPS_PROXY=p:1 NO_PROXY=192.0.2.0/24", "https://192.0.2.1:443", Ok(None)),
            ("HTTPS_PROXY=p:1", "https://localhost:443", Ok(None)),
            ("HTTPS_PROXY=p:1", "https://[::1]:443", Ok(None)),
            ("HTTPS_PROXY=ftp://u:secret@p", "https://a.example:443", Err(false)),
        ] {
            let variable = |name: &str| {
                environment.split(' ').find_map(|it| Some(it.strip_prefix(name)?.strip_prefix('=')?.to_owned()))
            };
            let found = Proxy::select(origin, variable).map_err(|error| error.to_string().contains("secret"));
            let found = found.map(|proxy| proxy.map(|proxy| proxy.intercept.uri().to_string()));
            assert_eq!(found, expected.map(|it| it.map(str::to_owned)), "{environment} {origin}");
        }
    }
}
