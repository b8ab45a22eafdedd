//! Connections to kubelets and Pods on behalf of clients.

use super::Request;
use crate::api::relay;
use crate::api::response::{Outcome, Response};
use crate::api::webhooks::{Peer, Transport};
use bytes::Bytes;
use http::{HeaderValue, StatusCode, header};
use http_body_util::Full;
use hyper::body::Incoming;
use kinds::read::Read;
use object::{Status, Value};
use rustls::sign::{CertifiedKey, SingleCertAndKey};
use std::fmt;
use std::sync::Arc;
use std::time::Duration;
use tls_trust::Trust;

/// How long a backend may take to start its response to a write, which a client's disconnect does not cancel.
const WRITE_TIMEOUT: Duration = Duration::from_secs(600);
const DEFAULT_PORT: u16 = 10250;

/// The configuration of [`Kubelets`].
pub struct KubeletOptions {
    /// The client certificate for kubelets.
    pub identity: CertifiedKey,
    /// Whether that certificate is for [`Kubelets::USER`], which the server then binds to `system:kubelet-api-admin`.
    pub binds_user: bool,
    /// The CAs of the kubelets' serving certificates.
    pub trust: Trust,
    /// The types of a Node's addresses, in order of preference.
    pub address_types: Vec<String>,
    /// The time limit for connecting, including the TLS handshake.
    pub timeout: Duration,
    /// Whether the `proxy` subresources may connect to loopback addresses.
    pub proxies_to_loopback: bool,
    /// Whether they rewrite the links in HTML pages.
    pub rewrites_links: bool,
}

/// The client for kubelets and Pods. Each request has its own connection.
pub struct Kubelets {
    pub(super) options: KubeletOptions,
    kubelet: Transport,
    unverified_kubelet: Transport,
    https: Transport,
    http: Transport,
}

/// How to connect. Only a kubelet is shown the server's client certificate.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Channel {
    Kubelet,
    UnverifiedKubelet,
    Https,
    Http,
}

/// A server to connect to. It is displayed as `host:port`.
#[derive(Debug)]
pub(super) struct Target {
    pub channel: Channel,
    pub host: String,
    pub port: u16,
}

/// Why a target sent no response.
#[derive(Debug, thiserror::Error)]
pub(super) enum Unreachable {
    #[error("invalid request: {0}")]
    Invalid(#[from] http::Error),
    #[error("{0}")]
    Connection(String),
    #[error("timeout awaiting response headers")]
    Timeout,
    #[error("the server is shutting down")]
    Shutdown,
}

impl Kubelets {
    /// The user in the client certificate that the server issues to itself.
    pub const USER: &str = "system:kube-apiserver-kubelet-client";

    /// Creates a client.
    pub fn new(options: KubeletOptions) -> Result<Self, rustls::Error> {
        let identity = Arc::new(SingleCertAndKey::from(options.identity.clone()));
        let tls = |config| Transport::new(Arc::new(config)).with_connect_timeout(options.timeout);
        Ok(Kubelets {
            kubelet: tls(options.trust.builder()?.with_client_cert_resolver(identity.clone())),
            unverified_kubelet: tls(Trust::insecure().builder()?.with_client_cert_resolver(identity)),
            https: tls(Trust::insecure().builder()?.with_no_client_auth()),
            http: Transport::plain().with_connect_timeout(options.timeout),
            options,
        })
    }

    /// Sends a client's request to `path`, which includes the query.
    pub(super) async fn forward(
        &self,
        request: &Request<'_>,
        target: &Target,
        path: &str,
        mut headers: http::HeaderMap,
    ) -> Result<http::Response<Incoming>, Unreachable> {
        let transport = match target.channel {
            Channel::Kubelet => &self.kubelet,
            Channel::UnverifiedKubelet => &self.unverified_kubelet,
            Channel::Https => &self.https,
            Channel::Http => &self.http,
        };
        if !matches!(target.channel, Channel::Http | Channel::Https) {
            // A cookie can be the credential for a proxy in front of this server.
            headers.remove(header::COOKIE);
        }
        headers.insert(header::HOST, HeaderValue::try_from(target.to_string()).map_err(http::Error::from)?);
        let (method, body) = (&request.parts.method, Full::<Bytes>::new(request.body.clone()));
        let mut outgoing = http::Request::builder().method(method).uri(path).body(body)?;
        *outgoing.headers_mut() = headers;
        let (peer, resolver) = (Peer::Host(target.host.clone(), target.port), &request.rest.backends.resolver);
        let mut stop = request.registry.shutdown.signal();
        tokio::select! {
            sent = transport.send(&peer, resolver, &outgoing) => Ok(sent.map_err(Unreachable::Connection)?.0),
            () = tokio::time::sleep(WRITE_TIMEOUT), if !method.is_safe() => Err(Unreachable::Timeout),
            _ = stop.wait_for(|stop| *stop) => Err(Unreachable::Shutdown),
        }
    }
}

impl Target {
    /// Returns the kubelet of a Node.
    pub fn kubelet(request: &Request<'_>, node: &Value) -> Outcome<Self> {
        let preferred: Vec<&str> = match &request.rest.kubelets {
            Some(kubelets) => kubelets.options.address_types.iter().map(String::as_str).collect(),
            None => vec!["Hostname", "InternalDNS", "InternalIP", "ExternalDNS", "ExternalIP"],
        };
        let status = node.sub("status");
        let addresses = status.list("addresses");
        let Some(found) = preferred.iter().find_map(|kind| addresses.iter().find(|it| it.text("type") == *kind)) else {
            let known = addresses.iter().map(|it| format!("{{{} {}}}", it.text("type"), it.text("address")));
            let known = known.collect::<Vec<_>>().join(" ");
            return Err(Status::unknown(format!("no preferred addresses found; known addresses: [{known}]")).into());
        };
        let port = u16::try_from(status.sub("daemonEndpoints").sub("kubeletEndpoint").int("Port")).ok();
        let port = port.filter(|port| *port != 0).unwrap_or(DEFAULT_PORT);
        Ok(Target { channel: Channel::Kubelet, host: found.text("address").to_owned(), port })
    }

    /// Returns the target's response to the client, as a tunnel if it accepts an upgrade.
    pub fn respond(&self, request: &Request<'_>, response: http::Response<Incoming>) -> Outcome<Response> {
        match (response.status(), relay::upgrade(request.parts)) {
            (StatusCode::SWITCHING_PROTOCOLS, Some(client)) => Ok(relay::tunnel(client.clone(), response)),
            (StatusCode::SWITCHING_PROTOCOLS, None) => {
                Err(Status::unknown(format!("{self} switched protocols without a request to do so")).into())
            }
            // The client would conclude that its own credentials are wrong.
            (StatusCode::UNAUTHORIZED, _) if !matches!(self.channel, Channel::Http | Channel::Https) => {
                let remedy = "its authentication.x509.clientCAFile must contain the CA of that certificate";
                Err(Status::unknown(format!(
                    "the kubelet at {self} rejected the API server's client certificate; {remedy}"
                ))
                .into())
            }
            _ => Ok(relay::response(response, &request.registry.shutdown, || ())),
        }
    }
}

impl fmt::Display for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Target { host, port, .. } = self;
        if host.contains(':') { write!(f, "[{host}]:{port}") } else { write!(f, "{host}:{port}") }
    }
}

impl fmt::Debug for Kubelets {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Kubelets").finish_non_exhaustive()
    }
}
