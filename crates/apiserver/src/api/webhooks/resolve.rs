//! Resolves a Service to the addresses of its endpoints.

use crate::api::codec::Stored;
use object::{Value, go};
use std::sync::Arc;
use store::{ListOptions, Range, Store};

const SERVICES: &str = "/registry/services/";
const ENDPOINTS: &str = "/registry/endpoints/";
const SLICES: &str = "/registry/endpointslices/";
/// The label of slices that names their service.
const SERVICE_NAME: &str = "kubernetes.io/service-name";

/// A host and a port.
pub(crate) type Address = (String, u16);

/// Looks services up. Their traffic is not balanced by anything else here, so the addresses of their endpoints are
/// used, as upstream does with `--enable-aggregator-routing`.
pub(crate) struct Resolver {
    store: Arc<dyn Store>,
}

impl Resolver {
    pub fn new(store: Arc<dyn Store>) -> Self {
        Resolver { store }
    }

    /// Returns the ready addresses of a Service port, starting at a random one. Errors use upstream's wording.
    pub fn resolve(&self, namespace: &str, name: &str, port: u16) -> Result<Vec<Address>, String> {
        let quoted = go::quote(name);
        let service = self.get(&format!("{SERVICES}{namespace}/{name}"))?;
        let Some(service) = service else { return Err(format!("service {quoted} not found")) };
        match service.str_at(&["spec", "type"]).unwrap_or("ClusterIP") {
            "ExternalName" => {
                let host = service.str_at(&["spec", "externalName"]).unwrap_or_default();
                return Ok(vec![(host.to_owned(), port)]);
            }
            "ClusterIP" if service.str_at(&["spec", "clusterIP"]) == Some("None") => {
                return Err("cannot route to service with ClusterIP \"None\"".to_owned());
            }
            "ClusterIP" | "LoadBalancer" | "NodePort" => {}
            other => return Err(format!("unsupported service type {}", go::quote(other))),
        }
        let ports = service.at(&["spec", "ports"]).and_then(Value::as_array).unwrap_or_default();
        let found = ports.iter().find(|p| p.get("port").and_then(Value::as_int) == Some(i64::from(port)));
        let Some(found) = found else { return Err(format!("no service port {port} found for service {quoted}")) };
        let port_name = found.str_at(&["name"]).unwrap_or_default();
        let endpoints = self.get(&format!("{ENDPOINTS}{namespace}/{name}"))?;
        let mut addresses = endpoints.map(|endpoints| of_endpoints(&endpoints, port_name)).unwrap_or_default();
        if addresses.is_empty() {
            let page =
                self.store.replica().list(&Range::prefix(format!("{SLICES}{namespace}/")), &ListOptions::default());
            let slices = page.map_err(|e| e.to_string())?.entries;
            let slices = slices.iter().filter_map(|entry| Stored::read(entry.value.clone()));
            let of_service = |slice: &Stored| {
                slice.labels().is_some_and(|l| l.get(SERVICE_NAME).and_then(Value::as_str) == Some(name))
            };
            addresses = slices.filter(of_service).flat_map(|slice| of_slice(&slice.value(0), port_name)).collect();
        }
        let first = (getrandom::u32().unwrap_or(0) as usize).checked_rem(addresses.len());
        addresses.rotate_left(first.ok_or_else(|| format!("no endpoints available for service {quoted}"))?);
        Ok(addresses)
    }

    fn get(&self, key: &str) -> Result<Option<Value>, String> {
        let entry = self.store.replica().get(key, None).map_err(|e| e.to_string())?;
        let stored = entry.and_then(|entry| Stored::read(entry.value));
        Ok(stored.map(|stored| stored.value(0)))
    }
}

fn port_of(ports: Option<&Value>, name: &str) -> Option<u16> {
    let ports = ports.and_then(Value::as_array)?;
    let port = ports.iter().find(|p| p.str_at(&["name"]).unwrap_or_default() == name)?;
    u16::try_from(port.get("port")?.as_int()?).ok()
}

fn items<'v>(value: &'v Value, field: &str) -> &'v [Value] {
    value.get(field).and_then(Value::as_array).unwrap_or_default()
}

fn of_endpoints(endpoints: &Value, port_name: &str) -> Vec<Address> {
    let subsets = items(endpoints, "subsets").iter().flat_map(|subset| {
        let port = port_of(subset.get("ports"), port_name);
        items(subset, "addresses").iter().filter_map(move |address| Some((address.str_at(&["ip"])?.to_owned(), port?)))
    });
    subsets.collect()
}

fn of_slice(slice: &Value, port_name: &str) -> Vec<Address> {
    let port = port_of(slice.get("ports"), port_name);
    let ready = |endpoint: &&Value| endpoint.at(&["conditions", "ready"]).and_then(Value::as_bool) != Some(false);
    let address = |endpoint| Some((items(endpoint, "addresses").first()?.as_str()?.to_owned(), port?));
    items(slice, "endpoints").iter().filter(ready).filter_map(address).collect()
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
        let resolver = Resolver::new(store.clone());
        for [a, b] in [["10.0.0.1", "10.0.0.2"], ["10.0.0.2", "10.0.0.3"]] {
            let endpoints =
                format!(r#"{{"subsets":[{{"ports":[{{"port":1}}],"addresses":[{{"ip":"{a}"}},{{"ip":"{b}"}}]}}]}}"#);
            put(ENDPOINTS, &endpoints).await.unwrap();
            let first = (0..100).map(|_| resolver.resolve("n", "s", 443).unwrap().remove(0).0);
            assert_eq!(Vec::from_iter(first.collect::<std::collections::BTreeSet<_>>()), [a, b]);
        }
    }

    #[test]
    fn the_port_of_a_name_is_taken() {
        let endpoints = br#"{"subsets":[{"ports":[{"name":"a","port":1}],"addresses":[{"ip":"10.0.0.1"}]},
            {"ports":[{"name":"b","port":2}],"addresses":[{"ip":"10.0.0.2"}]}]}"#;
        let endpoints = json::parse(endpoints).unwrap();
        assert_eq!(of_endpoints(&endpoints, "b"), [("10.0.0.2".to_owned(), 2)]);
        assert_eq!(of_endpoints(&endpoints, "c"), []);
        let slice = br#"{"ports":[{"name":"","port":8}],"endpoints":[
            {"addresses":["10.0.0.3"],"conditions":{"ready":false}},{"addresses":["10.0.0.4"]}]}"#;
        let slice = json::parse(slice).unwrap();
        assert_eq!(of_slice(&slice, ""), [("10.0.0.4".to_owned(), 8)]);
    }
}
