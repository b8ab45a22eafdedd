//! The `proxy` subresource of Pods, Services and Nodes.

mod links;

use self::links::Links;
use super::hooks::Handler;
use super::kubelets::{Channel, Target};
use super::{Request, connect};
use crate::api::relay;
use crate::api::response::{Failure, Outcome, Response, plain};
use crate::registry;
use http::{HeaderValue, Method, header};
use kinds::read::Read;
use object::status::Qualified;
use object::{Status, Value, go};
use percent_encoding::{AsciiSet, CONTROLS, utf8_percent_encode};
use std::fmt::Display;
use std::net::IpAddr;
use url::{Position, Url};

/// The characters that are escaped in a path.
const ESCAPED: &AsciiSet =
    &CONTROLS.add(b' ').add(b'"').add(b'#').add(b'%').add(b'<').add(b'>').add(b'?').add(b'\\').add(b'^').add(b'`');

/// Returns the handler of the `proxy` subresource, if the request is for it.
pub(super) fn handler(request: &Request<'_>) -> Option<Handler> {
    (request.info.subresource == "proxy").then_some(|request| Box::pin(handle(request)))
}

async fn handle(request: &mut Request<'_>) -> Outcome<Response> {
    connect::admit(request).await?;
    let (request, kind) = (&*request, request.resource.kind.to_lowercase());
    let invalid = || Status::bad_request(format!("invalid {kind} request {}", go::quote(&request.info.name)));
    let id = Id::parse(&request.info.name).ok_or_else(invalid)?;
    let target = match kind.as_str() {
        "node" => node(request, id).await?,
        "service" => service(request, id).await?,
        _ => pod(request, id).await?,
    };
    let Some(kubelets) = &request.rest.kubelets else {
        let why = "proxying to pods and nodes is not supported without --enable-kubelet-access";
        return Err(unreachable(format!("dial tcp {target}: {why}")));
    };
    let target = checked(request, target).await?;
    let (parts, prefix, path) = (request.parts, prefix(request), escape(&connect::path(request)));
    let query = parts.uri.query().map(|query| format!("?{query}")).unwrap_or_default();
    // The relative links of a page need the trailing slash.
    if path.is_empty() && matches!(parts.method, Method::GET | Method::HEAD) && relay::upgrade(parts).is_none() {
        let mut response = plain(301, "");
        response.headers_mut().insert(header::LOCATION, header_value(format!("{prefix}/{query}"))?);
        return Ok(response);
    }
    let path = if path.is_empty() { "/" } else { &path };
    let mut headers = request.rest.backends.forwarded_headers(parts);
    headers.insert("x-forwarded-uri", header_value(format!("{prefix}{path}"))?);
    let mut response =
        kubelets.forward(request, &target, &format!("{path}{query}"), headers).await.map_err(unreachable)?;
    let is_redirect = response.status().is_redirection();
    if let Some(location) = response.headers().get(header::LOCATION) {
        match location.to_str().ok().and_then(|location| path_on_target(&target, path, location)) {
            Some(path) => {
                let path = if path.starts_with(&format!("{prefix}/")) { path } else { format!("{prefix}{path}") };
                response.headers_mut().insert(header::LOCATION, header_value(path)?);
            }
            None if is_redirect => return Err(relay::forbidden_redirect()),
            None => {}
        }
    }
    let response = target.respond(request, response)?;
    let links = Links { authority: target.to_string(), prefix: prefix.into() };
    Ok(if kubelets.options.rewrites_links { links.rewrite(response) } else { response })
}

/// `NAME`, `NAME:PORT` or `SCHEME:NAME:PORT`.
#[derive(Clone, Copy)]
struct Id<'a> {
    channel: Channel,
    name: &'a str,
    port: &'a str,
}

impl<'a> Id<'a> {
    fn parse(text: &'a str) -> Option<Self> {
        let (channel, name, port) = match text.split(':').collect::<Vec<_>>()[..] {
            [name] => (Channel::Http, name, ""),
            [name, port] | ["" | "http", name, port] => (Channel::Http, name, port),
            ["https", name, port] => (Channel::Https, name, port),
            _ => return None,
        };
        (!name.is_empty()).then_some(Id { channel, name, port })
    }

    fn port_number(self) -> Outcome<Option<u16>> {
        let invalid =
            |_| Status::bad_request(format!("invalid port {}: must be a number", go::quote(self.port))).into();
        (!self.port.is_empty()).then(|| self.port.parse().map_err(invalid)).transpose()
    }
}

async fn node(request: &Request<'_>, id: Id<'_>) -> Outcome<Target> {
    let kubelet = Target::kubelet(request, &find(request, "nodes", id.name).await?)?;
    check_real(request, &kubelet.host, id.name)?;
    Ok(match id.port_number()? {
        Some(port) if port != kubelet.port => Target { channel: id.channel, port, ..kubelet },
        _ => kubelet,
    })
}

async fn pod(request: &Request<'_>, id: Id<'_>) -> Outcome<Target> {
    let pod = find(request, "pods", id.name).await?;
    let host = pod.sub("status").text("podIP");
    check_address(request, host.parse().ok())?;
    check_real(request, host, pod.sub("spec").text("nodeName"))?;
    let first = pod.sub("spec").list("containers").iter().find_map(|container| container.list("ports").first());
    let port = id.port_number()?.or_else(|| first?.int("containerPort").try_into().ok());
    let port = port.unwrap_or(if id.channel == Channel::Https { 443 } else { 80 });
    Ok(Target { channel: id.channel, host: host.to_owned(), port })
}

/// Selects a ready endpoint at random.
async fn service(request: &Request<'_>, id: Id<'_>) -> Outcome<Target> {
    let no_endpoints = |name| unavailable(format!("no endpoints available for service {}", go::quote(name)));
    let service = find(request, "services", id.name).await?;
    let mut port_name = id.port;
    if let Ok(number) = id.port.parse::<i64>() {
        let declared = service.sub("spec").list("ports").iter().find(|port| port.int("port") == number);
        let missing = || unavailable(format!("no service port {number} found for service {}", go::quote(id.name)));
        port_name = declared.ok_or_else(missing)?.text("name");
    }
    let endpoints = find(request, "endpoints", id.name).await?;
    if endpoints.list("subsets").is_empty() {
        return Err(no_endpoints(id.name));
    }
    let mut candidates = Vec::new();
    for subset in endpoints.list("subsets") {
        let port = subset.list("ports").iter().find(|port| port.text("name") == port_name);
        if let Some(port) = port.and_then(|port| u16::try_from(port.int("port")).ok()) {
            candidates.extend(subset.list("addresses").iter().map(|address| (address, port)));
        }
    }
    let start = getrandom::u32().unwrap_or_default() as usize % candidates.len().max(1);
    candidates.rotate_left(start);
    for (address, port) in candidates {
        if let Some(pod) = pod_of(request, address).await {
            check_real(request, address.text("ip"), pod.sub("spec").text("nodeName"))?;
            return Ok(Target { channel: id.channel, host: address.text("ip").to_owned(), port });
        }
    }
    Err(no_endpoints(&request.info.name))
}

/// Returns the Pod that an endpoint names, if it has the same address. Otherwise anyone who can write Endpoints could
/// reach any host through this server.
async fn pod_of(request: &Request<'_>, endpoint: &Value) -> Option<Value> {
    let pod = find(request, "pods", endpoint.sub("targetRef").text("name")).await.ok()?;
    pod.sub("status").list("podIPs").iter().any(|address| address.text("ip") == endpoint.text("ip")).then_some(pod)
}

/// Rejects the invented address of a simulated Pod or node.
fn check_real(request: &Request<'_>, host: &str, node: &str) -> Outcome<()> {
    if request.rest.backends.resolver.is_invented(host, node).map_err(Status::internal)? {
        return Err(unreachable("proxying to pods and nodes is not supported when they are simulated"));
    }
    Ok(())
}

/// Reads a core object in the request's namespace, or returns 404.
async fn find(request: &Request<'_>, plural: &str, name: &str) -> Outcome<Value> {
    let missing = || Status::not_found(Qualified { group: "", name: plural }, name);
    let resource = request.catalogue.resource("", "v1", plural).ok_or_else(missing)?;
    let key = registry::key(resource, &request.info.namespace, name);
    let entry = request.registry.store.get(&key, None).await.map_err(registry::read_failure)?;
    Ok(registry::stored(&entry.ok_or_else(missing)?)?.value(0))
}

/// Checks the addresses of a target, and replaces its name with one of them, so that a second lookup cannot return
/// another. A kubelet keeps its name, which its certificate is verified against.
async fn checked(request: &Request<'_>, mut target: Target) -> Outcome<Target> {
    let found = tokio::net::lookup_host((target.host.clone(), target.port)).await;
    let found = found.map_err(|_| unreachable(format!("dial tcp: lookup {}: no such host", target.host)))?;
    let addresses: Vec<IpAddr> = found.map(|address| address.ip()).collect();
    addresses.iter().try_for_each(|address| check_address(request, Some(*address)))?;
    if let Some(address) = addresses.iter().min().filter(|_| target.channel != Channel::Kubelet) {
        target.host = address.to_string();
    }
    Ok(target)
}

fn check_address(request: &Request<'_>, address: Option<IpAddr>) -> Outcome<()> {
    let allows_loopback = request.rest.kubelets.as_ref().is_some_and(|it| it.options.proxies_to_loopback);
    match address {
        Some(address) if is_global_unicast(address) || allows_loopback && address.is_loopback() => Ok(()),
        _ => Err(Status::bad_request("address not allowed").into()),
    }
}

fn is_global_unicast(address: IpAddr) -> bool {
    let address = address.to_canonical();
    let link_local = match address {
        IpAddr::V4(v4) => v4.is_link_local() || v4.is_broadcast(),
        IpAddr::V6(v6) => v6.is_unicast_link_local(),
    };
    !(address.is_loopback() || address.is_multicast() || address.is_unspecified() || link_local)
}

/// Returns the request's path up to and including `/proxy`.
fn prefix(request: &Request<'_>) -> String {
    let info = request.info;
    let namespace = if info.namespace.is_empty() { String::new() } else { format!("/namespaces/{}", info.namespace) };
    escape(&format!("/api/v1{namespace}/{}/{}/proxy", info.resource, info.name))
}

/// Resolves the `Location` of a response from `path`. Returns `None` if it is on another server.
fn path_on_target(target: &Target, path: &str, location: &str) -> Option<String> {
    let scheme = if target.channel == Channel::Http { "http" } else { "https" };
    let base = Url::parse(&format!("{scheme}://{target}{path}")).ok()?;
    let resolved = base.join(location).ok().filter(|resolved| resolved.origin() == base.origin())?;
    Some(resolved[Position::BeforePath..].to_owned())
}

fn escape(path: &str) -> String {
    utf8_percent_encode(path, ESCAPED).to_string()
}

fn header_value(text: String) -> Outcome<HeaderValue> {
    Ok(HeaderValue::try_from(text.into_bytes()).map_err(Status::internal)?)
}

fn unavailable(message: String) -> Failure {
    Status::new(503, "ServiceUnavailable", message).into()
}

fn unreachable(cause: impl Display) -> Failure {
    unavailable(format!("error trying to reach service: {cause}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ids_name_a_scheme_and_a_port() {
        for (id, wanted) in [
            ("a", Some(("a", ""))),
            ("a:http", Some(("a", "http"))),
            ("https:a:443", Some(("a", "443"))),
            (":a:", Some(("a", ""))),
            ("ftp:a:1", None),
            ("a:b:c:d", None),
            (":1", None),
        ] {
            assert_eq!(Id::parse(id).map(|id| (id.name, id.port)), wanted, "{id}");
        }
    }

    #[test]
    fn local_addresses_are_not_global() {
        assert!(is_global_unicast("10.0.0.1".parse().unwrap()));
        for address in ["127.0.0.1", "::ffff:127.0.0.1", "0.0.0.0", "169.254.0.1", "fe80::1"] {
            assert!(!is_global_unicast(address.parse().unwrap()), "{address}");
        }
    }

    #[test]
    fn a_location_stays_on_its_target() {
        let target = Target { channel: Channel::Http, host: "10.0.0.1".to_owned(), port: 80 };
        for (location, wanted) in [
            ("c?d", Some("/a/c?d")),
            ("http://10.0.0.1/c", Some("/c")),
            ("/../%2e%2e/c", Some("/c")),
            ("http://10.0.0.1:81/", None),
            ("//other.invalid/", None),
        ] {
            assert_eq!(path_on_target(&target, "/a/b", location).as_deref(), wanted, "{location}");
        }
    }
}
