//! The addresses at which an Application can be reached.

use client::ListParams;
use client::resources::NODES;
use object::Value;

use super::{Error, resources};
use crate::api::spec::{list, text};
use crate::multicluster::Fleet;
use crate::tracker::{Entry, Trackers};

/// An address of a Service or an Ingress.
#[derive(Clone, Debug)]
pub struct Endpoint {
    /// The object.
    pub entry: Entry,
    /// `HOST:PORT`, or a URL.
    pub address: String,
    /// Whether the address is only reachable inside the cluster.
    pub is_internal: bool,
}

/// Returns the endpoints of the Services and Ingresses of an Application.
///
/// # Errors
///
/// If one of them cannot be read.
pub async fn endpoints(fleet: &Fleet, trackers: &Trackers) -> Result<Vec<Endpoint>, Error> {
    let mut all: Vec<Endpoint> = Vec::new();
    for entry in
        resources::entries(trackers).filter(|it| matches!(it.identity.kind.kind.as_str(), "Service" | "Ingress"))
    {
        let Some(live) = fleet.live(entry).await.map_err(Error::Rejected)? else { continue };
        let mut nodes = Vec::new();
        if live.str_at(&["spec", "type"]) == Some("NodePort") {
            let client = fleet.client_as(&entry.cluster, None).map_err(Error::Rejected)?;
            nodes = match client.api(&NODES).list("", &ListParams::default()).await {
                Err(error) if error.is_forbidden() => Vec::new(),
                listed => listed?.items,
            };
        }
        all.retain(|known| known.entry.key() != entry.key());
        let found = addresses(&live, &nodes).into_iter();
        all.extend(found.map(|(address, is_internal)| Endpoint { entry: entry.clone(), address, is_internal }));
    }
    Ok(all)
}

fn addresses(live: &Value, nodes: &[Value]) -> Vec<(String, bool)> {
    let balancer = list(live, &["status", "loadBalancer", "ingress"]).first();
    let balancer = balancer.and_then(|it| it.str_at(&["hostname"]).or(it.str_at(&["ip"])));
    let mut all = Vec::new();
    for rule in list(live, &["spec", "rules"]) {
        let host = rule.str_at(&["host"]).or(balancer).unwrap_or("*");
        let mut certified = list(live, &["spec", "tls"]).iter().map(|tls| list(tls, &["hosts"]));
        let scheme =
            if certified.any(|hosts| hosts.is_empty() || hosts.contains(&host.into())) { "https" } else { "http" };
        all.extend(
            list(rule, &["http", "paths"]).iter().map(|it| (format!("{scheme}://{host}{}", text(it, "path")), false)),
        );
    }
    let node = ["ExternalIP", "InternalIP"].into_iter().find_map(|kind| {
        let mut addresses = nodes.iter().flat_map(|node| list(node, &["status", "addresses"]));
        addresses.find(|address| text(address, "type") == kind)?.str_at(&["address"])
    });
    for port in list(live, &["spec", "ports"]) {
        let number = |key| port.get(key).and_then(Value::as_int).unwrap_or_default();
        all.push(match (live.str_at(&["spec", "type"]), balancer) {
            (Some("NodePort"), _) => (format!("{}:{}", node.unwrap_or("<node>"), number("nodePort")), false),
            (_, Some(host)) => (format!("{host}:{}", number("port")), false),
            _ => (format!("{}.{}:{}", live.name(), live.namespace(), number("port")), true),
        });
    }
    all
}
