//! TCP connections to a server, direct or through an HTTP, HTTPS or SOCKS5 proxy.

use crate::BoxFuture;
use crate::kubeconfig::{ConfigError, Kubeconfig};
use http::Uri;
use hyper_rustls::{HttpsConnector, MaybeHttpsStream};
use hyper_util::client::legacy::connect::HttpConnector;
use hyper_util::client::legacy::connect::proxy::{SocksV5, Tunnel};
use hyper_util::client::proxy::matcher::Matcher;
use hyper_util::rt::TokioIo;
use std::net::IpAddr;
use std::task::{Context, Poll};
use std::time::Duration;
use tower_service::Service;

/// Opens the byte stream over which TLS to the server runs.
#[derive(Clone)]
pub(super) enum Dialer {
    Direct(HttpConnector),
    Tunnel(Tunnel<HttpsConnector<HttpConnector>>),
    Socks(SocksV5<HttpConnector>),
}

impl Dialer {
    /// Selects `proxy-url`, or else the environment's proxy, which as in Go never applies to loopback addresses.
    pub(super) fn new(config: &Kubeconfig, server: &Uri, keep_alive: Duration) -> Result<Self, ConfigError> {
        // The URL is not quoted because it can contain a password.
        let unsupported = || ConfigError::invalid("the proxy must be an http, https or socks5 URL");
        let mut tcp = HttpConnector::new();
        tcp.enforce_http(false);
        tcp.set_nodelay(true);
        tcp.set_keepalive(Some(keep_alive));
        let proxy = match config.proxy_url.as_str() {
            "" if is_loopback(server) => None,
            "" => Matcher::from_env().intercept(server),
            url => {
                let matcher = Matcher::builder().all(url).build_strict().map_err(|_| unsupported())?;
                Some(matcher.intercept(server).ok_or_else(unsupported)?)
            }
        };
        let Some(proxy) = proxy else { return Ok(Dialer::Direct(tcp)) };
        let address = proxy.uri().clone();
        match address.scheme_str() {
            Some("http" | "https") => {
                let tunnel = Tunnel::new(address, HttpsConnector::from((tcp, config.tls()?)));
                Ok(Dialer::Tunnel(match proxy.basic_auth() {
                    Some(header) => tunnel.with_auth(header.clone()),
                    None => tunnel,
                }))
            }
            Some("socks5" | "socks5h") => {
                let (host, port) = (address.host().unwrap_or_default(), address.port_u16().unwrap_or(1080));
                let socks = SocksV5::new(format!("socks5://{host}:{port}").parse().map_err(|_| unsupported())?, tcp);
                Ok(Dialer::Socks(match proxy.raw_auth() {
                    Some((user, password)) => socks.with_auth(user.to_owned(), password.to_owned()),
                    None => socks,
                }))
            }
            _ => Err(unsupported()),
        }
    }
}

fn is_loopback(server: &Uri) -> bool {
    let host = server.host().unwrap_or_default().trim_matches(['[', ']']);
    host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback())
}

impl Service<Uri> for Dialer {
    type Response = MaybeHttpsStream<TokioIo<tokio::net::TcpStream>>;
    type Error = Box<dyn std::error::Error + Send + Sync>;
    type Future = BoxFuture<'static, Result<Self::Response, Self::Error>>;

    fn poll_ready(&mut self, _: &mut Context<'_>) -> Poll<Result<(), Self::Error>> {
        Poll::Ready(Ok(()))
    }

    fn call(&mut self, server: Uri) -> Self::Future {
        let dialer = self.clone();
        Box::pin(async move {
            Ok(match dialer {
                Dialer::Direct(mut tcp) => MaybeHttpsStream::Http(tcp.call(server).await?),
                Dialer::Tunnel(mut tunnel) => tunnel.call(server).await?,
                Dialer::Socks(mut socks) => MaybeHttpsStream::Http(socks.call(server).await?),
            })
        })
    }
}
