//! Resolves a Service to the addresses that the server may connect to.

use super::routing::{Destination, Routing};
use crate::api::codec::Stored;
use crate::api::simulated;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use kinds::read::Read;
use object::{Value, go};
use std::borrow::Cow;
use std::net::IpAddr;
use std::sync::Arc;
use store::{ListOptions, Range, Store};

const SERVICES: &str = "/registry/services/";
const ENDPOINTS: &str = "/registry/endpoints/";
const SLICES: &str = "/registry/endpointslices/";
const NODES: &str = "/registry/nodes/";
const PODS: &str = "/registry/pods/";
/// The label of an EndpointSlice that names its Service.
const SERVICE_NAME: &str = "kubernetes.io/service-name";

/// A host and a port.
pub(crate) type Address = (String, u16);

/// Looks up Services. Nothing else balances their traffic here, so the addresses of their endpoints are used, as upstream
/// does with `--enable-aggregator-routing`.
#[derive(Clone)]
pub(crate) struct Resolver {
    store: Arc<dyn Store>,
    pub routing: Arc<Routing>,
}

/// Why a Service has no address.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Unresolved {
    /// The addresses of its Pods are invented, and can belong to another host. The value is `NAMESPACE/NAME`.
    #[error(
        "the Pods of Service {0} are simulated and run no program; to serve it from a local port, use --service-route {0}=PORT"
    )]
    Simulated(String),
    /// The message is upstream's.
    #[error("{0}")]
    Unavailable(String),
}

/// A ready endpoint of a Service.
#[derive(Debug, PartialEq, Eq)]
struct Candidate {
    address: Address,
    node: String,
    /// The namespace and the name of the Pod in `targetRef`. An empty namespace means that of the Service.
    pod: Option<(String, String)>,
}

impl Resolver {
    pub fn new(store: Arc<dyn Store>, routing: Arc<Routing>) -> Self {
        Resolver { store, routing }
    }

    /// Returns the ready addresses of a Service port, starting at a random one.
    pub fn resolve(&self, namespace: &str, name: &str, port: u16) -> Result<Vec<Address>, Unresolved> {
        let destination = self.routing.destination(namespace, name, port);
        if let Some(Destination::Address(host, port)) = destination {
            return Ok(vec![(host.clone(), *port)]);
        }
        let mut addresses = Vec::new();
        for candidate in self.candidates(namespace, name, port).map_err(Unresolved::Unavailable)? {
            let node = self.node_of(namespace, &candidate).map_err(Unresolved::Unavailable)?;
            let address = candidate.address;
            if destination.is_some() || !self.is_invented(&address.0, &node).map_err(Unresolved::Unavailable)? {
                addresses.push(address);
            }
        }
        let first = (getrandom::u32().unwrap_or(0) as usize).checked_rem(addresses.len());
        addresses.rotate_left(first.ok_or_else(|| Unresolved::Simulated(format!("{namespace}/{name}")))?);
        Ok(addresses)
    }

    /// Returns the node of an endpoint. One that is written by hand may name only its Pod.
    fn node_of(&self, service_namespace: &str, candidate: &Candidate) -> Result<String, String> {
        let Some((namespace, name)) = candidate.pod.as_ref().filter(|_| candidate.node.is_empty()) else {
            return Ok(candidate.node.clone());
        };
        let namespace = if namespace.is_empty() { service_namespace } else { namespace.as_str() };
        let pod = self.get(&format!("{PODS}{namespace}/{name}"))?;
        Ok(pod.map(|pod| pod.sub("spec").text("nodeName").to_owned()).unwrap_or_default())
    }

    /// Returns whether an address on a node is one that the simulation has invented.
    pub fn is_invented(&self, host: &str, node: &str) -> Result<bool, String> {
        let Ok(address) = host.parse::<IpAddr>() else { return Ok(false) };
        if node.is_empty() || !simulated::can_be_invented(address) {
            return Ok(false);
        }
        let node = self.get(&format!("{NODES}{node}"))?;
        Ok(node.map_or(self.routing.simulates, |node| simulated::was_simulated(&node)))
    }

    /// Returns the `caBundle` to use for a Service. With a local route, it includes the CA of the routes.
    pub fn bundle<'b>(&self, namespace: &str, name: &str, port: u16, bundle: &'b str) -> Cow<'b, str> {
        let is_local = matches!(self.routing.destination(namespace, name, port), Some(Destination::Address(..)));
        if !is_local || self.routing.ca.is_empty() {
            return bundle.into();
        }
        // Manifests often have a placeholder, which an injector replaces in a cluster.
        let own = super::trust(bundle).ok().and_then(|_| STANDARD.decode(bundle).ok()).unwrap_or_default();
        STANDARD.encode([self.routing.ca.as_bytes(), b"\n", &own].concat()).into()
    }

    /// Returns at least one endpoint, or upstream's error.
    fn candidates(&self, namespace: &str, name: &str, port: u16) -> Result<Vec<Candidate>, String> {
        let quoted = go::quote(name);
        let service = self.get(&format!("{SERVICES}{namespace}/{name}"))?;
        let Some(service) = service else { return Err(format!("service {quoted} not found")) };
        let spec = service.sub("spec");
        match spec.text("type") {
            "ExternalName" => {
                return Ok(vec![Candidate {
                    address: (spec.text("externalName").to_owned(), port),
                    node: String::new(),
                    pod: None,
                }]);
            }
            "" | "ClusterIP" if spec.text("clusterIP") == "None" => {
                return Err("cannot route to service with ClusterIP \"None\"".to_owned());
            }
            "" | "ClusterIP" | "LoadBalancer" | "NodePort" => {}
            other => return Err(format!("unsupported service type {}", go::quote(other))),
        }
        let found = spec.list("ports").iter().find(|it| it.int("port") == i64::from(port));
        let port_name = found.ok_or_else(|| format!("no service port {port} found for service {quoted}"))?.text("name");
        let endpoints = self.get(&format!("{ENDPOINTS}{namespace}/{name}"))?;
        let mut candidates = endpoints.map(|endpoints| of_endpoints(&endpoints, port_name)).unwrap_or_default();
        if candidates.is_empty() {
            let page =
                self.store.replica().list(&Range::prefix(format!("{SLICES}{namespace}/")), &ListOptions::default());
            let slices = page.map_err(|e| e.to_string())?.entries;
            let slices = slices.iter().filter_map(|entry| Stored::read(entry.value.clone()));
            let of_service = |slice: &Stored| {
                slice.labels().is_some_and(|l| l.get(SERVICE_NAME).and_then(Value::as_str) == Some(name))
            };
            candidates = slices.filter(of_service).flat_map(|slice| of_slice(&slice.value(0), port_name)).collect();
        }
        if candidates.is_empty() { Err(format!("no endpoints available for service {quoted}")) } else { Ok(candidates) }
    }

    fn get(&self, key: &str) -> Result<Option<Value>, String> {
        let entry = self.store.replica().get(key, None).map_err(|e| e.to_string())?;
        let stored = entry.and_then(|entry| Stored::read(entry.value));
        Ok(stored.map(|stored| stored.value(0)))
    }
}

fn port_of(parent: &Value, name: &str) -> Option<u16> {
    u16::try_from(parent.list("ports").iter().find(|port| port.text("name") == name)?.opt_int("port")?).ok()
}

fn candidate(endpoint: &Value, host: Option<&Value>, port: Option<u16>) -> Option<Candidate> {
    let target = Some(endpoint.sub("targetRef")).filter(|target| target.text("kind") == "Pod");
    let pod = target.map(|target| (target.text("namespace").to_owned(), target.text("name").to_owned()));
    Some(Candidate { address: (host?.as_str()?.to_owned(), port?), node: endpoint.text("nodeName").to_owned(), pod })
}

fn of_endpoints(endpoints: &Value, port_name: &str) -> Vec<Candidate> {
    let subsets = endpoints.list("subsets").iter().flat_map(|subset| {
        let port = port_of(subset, port_name);
        subset.list("addresses").iter().filter_map(move |address| candidate(address, address.get("ip"), port))
    });
    subsets.collect()
}

fn of_slice(slice: &Value, port_name: &str) -> Vec<Candidate> {
    let port = port_of(slice, port_name);
    let ready = slice.list("endpoints").iter().filter(|it| it.sub("conditions").sub("ready").as_bool() != Some(false));
    ready.filter_map(|endpoint| candidate(endpoint, endpoint.list("addresses").first(), port)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[tokio::test]
    async fn every_current_endpoint_is_used() {
        let store: Arc<dyn Store> = Arc::new(store::Embedded::in_memory(store::Options::default()));
        let put = |prefix: &str, text: &str| {
            let value = Stored::new(&json::parse(text.as_bytes()).unwrap(), 1).raw().clone();
            store.write(store::Write::put(format!("{prefix}n/s"), store::Expect::Any, value))
        };
        put(SERVICES, r#"{"spec":{"ports":[{"port":443}]}}"#).await.unwrap();
        let resolver = Resolver::new(store.clone(), Arc::default());
        for [a, b] in [["10.0.0.1", "10.0.0.2"], ["10.0.0.2", "10.0.0.3"]] {
            let endpoints =
                format!(r#"{{"subsets":[{{"ports":[{{"port":1}}],"addresses":[{{"ip":"{a}"}},{{"ip":"{b}"}}]}}]}}"#);
            put(ENDPOINTS, &endpoints).await.unwrap();
            let first = (0..100).map(|_| resolver.resolve("n", "s", 443).unwrap().remove(0).0);
            assert_eq!(Vec::from_iter(first.collect::<std::collections::BTreeSet<_>>()), [a, b]);
        }
    }

    #[tokio::test]
    async fn the_address_of_a_simulated_pod_needs_a_route() {
        let store: Arc<dyn Store> = Arc::new(store::Embedded::in_memory(store::Options::default()));
        let put = |key: &str, text: &str| {
            let value = Stored::new(&object::yaml::parse(text.as_bytes()).unwrap(), 1).raw().clone();
            store.write(store::Write::put(format!("/registry/{key}"), store::Expect::Any, value))
        };
        put("services/n/s", "spec: {ports: [{port: 443}]}").await.unwrap();
        put("nodes/simulated", "metadata: {labels: {simulated.stanchion.dev/node: 'true'}}").await.unwrap();
        put("nodes/unlabeled", "status: {nodeInfo: {containerRuntimeVersion: 'simulated://1'}}").await.unwrap();
        put("nodes/real", "metadata: {name: real}").await.unwrap();
        for (ip, node, route, expected) in [
            ("10.244.0.2", "simulated", None, None),
            ("198.51.100.2", "simulated", None, None),
            ("10.244.0.2", "unlabeled", None, None),
            ("10.244.0.2", "deleted", None, None),
            ("10.244.0.2", "real", None, Some(("10.244.0.2", 1))),
            ("10.244.0.2", "", None, Some(("10.244.0.2", 1))),
            ("127.0.0.1", "simulated", None, Some(("127.0.0.1", 1))),
            ("10.244.0.2", "simulated", Some("n/s=endpoints"), Some(("10.244.0.2", 1))),
            ("10.244.0.2", "simulated", Some("n/s=9443"), Some(("127.0.0.1", 9443))),
        ] {
            let endpoints =
                format!("subsets: [{{ports: [{{port: 1}}], addresses: [{{ip: {ip}, nodeName: '{node}'}}]}}]");
            put("endpoints/n/s", &endpoints).await.unwrap();
            let routes = route.iter().map(|text: &&str| text.parse().unwrap()).collect();
            let resolver =
                Resolver::new(store.clone(), Routing { routes, simulates: true, ..Routing::default() }.into());
            let expected = expected.map(|(host, port)| vec![(host.to_owned(), port)]);
            let expected = expected.ok_or(Unresolved::Simulated("n/s".to_owned()));
            assert_eq!(resolver.resolve("n", "s", 443), expected, "{ip} on {node}");
        }
        put("pods/n/p", "spec: {nodeName: simulated}").await.unwrap();
        let by_pod = "subsets: [{ports: [{port: 1}], addresses: [{ip: 10.244.0.2, targetRef: {kind: Pod, name: p}}]}]";
        put("endpoints/n/s", by_pod).await.unwrap();
        let resolver = Resolver::new(store.clone(), Arc::default());
        assert_eq!(resolver.resolve("n", "s", 443), Err(Unresolved::Simulated("n/s".to_owned())));
    }

    #[test]
    fn the_port_of_a_name_is_taken() {
        let at = |host: &str, port| Candidate { address: (host.to_owned(), port), node: String::new(), pod: None };
        let endpoints = br#"{"subsets":[{"ports":[{"name":"a","port":1}],"addresses":[{"ip":"10.0.0.1"}]},
            {"ports":[{"name":"b","port":2}],"addresses":[{"ip":"10.0.0.2"}]}]}"#;
        let endpoints = json::parse(endpoints).unwrap();
        assert_eq!(of_endpoints(&endpoints, "b"), [at("10.0.0.2", 2)]);
        assert_eq!(of_endpoints(&endpoints, "c"), []);
        let slice = br#"{"ports":[{"name":"","port":8}],"endpoints":[
            {"addresses":["10.0.0.3"],"conditions":{"ready":false}},{"addresses":["10.0.0.4"]}]}"#;
        let slice = json::parse(slice).unwrap();
        assert_eq!(of_slice(&slice, ""), [at("10.0.0.4", 8)]);
    }
}
