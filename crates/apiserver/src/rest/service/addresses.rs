//! The default ServiceCIDR, and an IPAddress for each allocated cluster IP.
//!
//! Allocation reads the Services themselves. These objects publish the result and reserve the addresses. A periodic
//! repair corrects any mismatch.

use super::Services;
use super::allocation::{ADDRESSES, SERVICES, ranges};
use crate::api::generated::time;
use crate::api::response::{Failure, Outcome};
use crate::registry::{self, Stored};
use http::Method;
use kinds::admission::service_ips;
use object::{Map, Value, map};
use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;
use store::{Expect, ListOptions, Range, ReadError, Write};

/// The name of upstream's allocator.
const MANAGED_BY: &str = "ipallocator.k8s.io";
const MANAGED_BY_LABEL: &str = "ipaddress.kubernetes.io/managed-by";
const FAMILY_LABEL: &str = "ipaddress.kubernetes.io/ip-family";
/// How often it is looked whether all is in order, as upstream.
const INTERVAL: Duration = Duration::from_secs(180);

/// Creates the default ServiceCIDR, repairs the IPAddresses, and starts the periodic repair.
pub(super) async fn ensure(services: &Arc<Services>) -> Result<(), Failure> {
    ensure_range(services).await?;
    reconcile_range(services).await?;
    repair(services).await?;
    let (held, mut stop) = (Arc::downgrade(services), services.registry.shutdown.signal());
    tokio::spawn(async move {
        while tokio::time::timeout(INTERVAL, stop.changed()).await.is_err() {
            let Some(services) = held.upgrade() else { return };
            if let Err(failure) = repair(&services).await {
                tracing::warn!(?failure, "failed to repair Service IP allocations");
            }
        }
    });
    Ok(())
}

/// Adds a newly configured secondary range to the default ServiceCIDR. Services depend on the stored ranges, so any other
/// difference is only reported.
async fn reconcile_range(services: &Services) -> Outcome<()> {
    let configured = services.cidrs.cidrs();
    let upgrade = |range: &Value| {
        let stored: Vec<String> = ranges::cidrs(range).map(str::to_owned).collect();
        if !configured.starts_with(&stored) {
            tracing::warn!(
                ?stored,
                ?configured,
                "the ServiceCIDR \"kubernetes\" takes precedence over --service-cluster-ip-range; delete it to apply the flag"
            );
            return None;
        }
        let mut upgraded = range.clone();
        upgraded.set_at(&["spec", "cidrs"], configured.clone().into());
        (stored != configured).then_some(upgraded)
    };
    services.registry.rewrite(&format!("{}{}", ranges::SERVICE_CIDRS, ranges::DEFAULT), upgrade).await.map(drop)
}

/// Creates the default ServiceCIDR unless it exists.
pub(super) async fn ensure_range(services: &Services) -> Outcome<()> {
    let key = format!("{}{}", ranges::SERVICE_CIDRS, ranges::DEFAULT);
    if services.registry.store.get(&key, None).await.map_err(registry::read_failure)?.is_some() {
        return Ok(());
    }
    let catalogue = services.registry.catalogue();
    let Some(resource) = catalogue.resource("networking.k8s.io", "v1", "servicecidrs") else { return Ok(()) };
    let range = Value::Object(map! {
        "apiVersion" => "networking.k8s.io/v1",
        "kind" => "ServiceCIDR",
        "metadata" => map! { "name" => ranges::DEFAULT },
        "spec" => map! { "cidrs" => services.cidrs.cidrs() },
    });
    let mut range = services.registry.new_object(resource, range, "kube-apiserver")?;
    let condition = map! {
        "type" => "Ready",
        "status" => "True",
        "reason" => "",
        "message" => "Kubernetes default Service CIDR is ready",
        "lastTransitionTime" => time((services.registry.clock)()),
    };
    range.set_at(&["status", "conditions"], Value::Array(vec![Value::Object(condition)]));
    let stored = Stored::new(&range, resource.strategy.fingerprint());
    services.registry.write_bootstrap(vec![Write::put(key, Expect::Absent, stored.raw().clone())]).await
}

/// Updates the IPAddresses after a write of a Service. The local replica suffices: it has that write, and the periodic
/// repair covers those of other servers.
pub(super) async fn follow(services: &Services, key: &str) {
    let Some((namespace, name)) = key.strip_prefix(SERVICES).and_then(|place| place.split_once('/')) else { return };
    let Some((before, given)) = before_and_now(services, key, name) else { return };
    let owner = (namespace.to_owned(), name.to_owned());
    for address in &given {
        create(services, address, &owner).await;
    }
    for address in before.iter().filter(|address| !given.contains(address)) {
        let Ok(Some(object)) = read_cached(services, &format!("{ADDRESSES}{address}")) else { continue };
        if is_ours(&object) && parent(&object) == owner {
            remove(services, &object).await;
        }
    }
}

/// The addresses that a service may have had until it was written, and those that it has.
fn before_and_now(services: &Services, key: &str, name: &str) -> Option<(Vec<String>, Vec<String>)> {
    let now = || Some(read_cached(services, key).ok()?.iter().flat_map(addresses).collect::<Vec<String>>());
    if !services.registry.shared {
        // Read under the lock, so that an older state never replaces a newer one.
        let mut known = services.addresses.lock();
        let given = now()?;
        let before = if given.is_empty() { known.remove(key) } else { known.insert(key.into(), given.clone()) };
        return Some((before.unwrap_or_default(), given));
    }
    // Other servers write Services too, so only the IPAddresses show the previous addresses. The Service is read after
    // them, so that a new address is never mistaken for a released one.
    let page = services.registry.store.replica().list(&Range::prefix(ADDRESSES), &ListOptions::default()).ok()?;
    let name = format!("\"{name}\"");
    let mentions = page.entries.iter().filter(|e| memchr::memmem::find(&e.value, name.as_bytes()).is_some());
    let before = mentions.filter_map(|entry| entry.key.strip_prefix(ADDRESSES)).map(str::to_owned).collect();
    Some((before, now()?))
}

/// An object as the store's replica has it.
fn read_cached(services: &Services, key: &str) -> Result<Option<Value>, ReadError> {
    let entry = services.registry.store.replica().get(key, None)?;
    let Some(entry) = entry else { return Ok(None) };
    let unreadable = || ReadError::Unavailable(registry::why_unreadable(key, &entry.value));
    Ok(Some(Stored::read(entry.value.clone()).ok_or_else(unreadable)?.value(0)))
}

async fn all(services: &Services, prefix: &str) -> Outcome<Vec<Value>> {
    let page = services
        .registry
        .store
        .list(&Range::prefix(prefix), ListOptions::default())
        .await
        .map_err(registry::read_failure)?;
    page.entries.iter().map(|entry| Ok(registry::stored(entry)?.value(0))).collect()
}

/// Creates the IPAddresses that are missing or wrong, and deletes those that no Service has.
async fn repair(services: &Services) -> Outcome<()> {
    // The Services are read last, so they are never older than the IPAddresses.
    let held = all(services, ADDRESSES).await?;
    let stored_services = all(services, SERVICES).await?;
    if !services.registry.shared {
        index_addresses(&mut services.addresses.lock(), &stored_services);
    }
    let Repair { wrong, missing } = plan(&held, &stored_services);
    for address in wrong {
        tracing::warn!(address = address.name(), "deleting an IPAddress that matches no Service");
        remove(services, address).await;
    }
    for (address, owner) in missing {
        create(services, &address, &owner).await;
    }
    Ok(())
}

/// Records the addresses of unknown Services. Known entries were recorded at a write and are newer.
fn index_addresses(known: &mut HashMap<store::Key, Vec<String>>, stored_services: &[Value]) {
    for service in stored_services {
        let given: Vec<String> = addresses(service).collect();
        if !given.is_empty() {
            let key = format!("{SERVICES}{}/{}", service.namespace(), service.name());
            known.entry(key.as_str().into()).or_insert(given);
        }
    }
}

/// Namespace and name of a service.
type Owner = (String, String);

/// The changes that repair the IPAddresses.
#[derive(Debug, Default)]
struct Repair<'a> {
    /// To be removed.
    wrong: Vec<&'a Value>,
    /// The addresses to create afterwards, each with its Service.
    missing: BTreeMap<String, Owner>,
}

fn plan<'a>(held: &'a [Value], stored_services: &[Value]) -> Repair<'a> {
    let mut owners: BTreeMap<String, Vec<Owner>> = BTreeMap::new();
    for service in stored_services {
        for address in addresses(service) {
            owners.entry(address).or_default().push(owner(service));
        }
    }
    let mut repair = Repair::default();
    for address in held {
        match owners.get(address.name()) {
            Some(stored_services) => {
                if is_of_service(address) && stored_services.contains(&parent(address)) && is_labelled(address) {
                    owners.remove(address.name());
                } else {
                    repair.wrong.push(address);
                }
            }
            // Those of others are theirs.
            None if is_ours(address) => repair.wrong.push(address),
            None => {}
        }
    }
    let first = |(address, stored_services): (String, Vec<Owner>)| Some((address, stored_services.into_iter().next()?));
    repair.missing = owners.into_iter().filter_map(first).collect();
    repair
}

/// The addresses that a service has.
fn addresses(service: &Value) -> impl Iterator<Item = String> {
    let list = service.at(&["spec", "clusterIPs"]).and_then(Value::as_array).unwrap_or_default();
    list.iter().filter_map(|a| Some(service_ips::parse(a.as_str()?)?.to_string()))
}

fn owner(service: &Value) -> Owner {
    (service.namespace().to_owned(), service.name().to_owned())
}

/// Namespace and name of the service that an address is of.
fn parent(address: &Value) -> Owner {
    let text = |key: &str| address.str_at(&["spec", "parentRef", key]).unwrap_or_default().to_owned();
    (text("namespace"), text("name"))
}

/// Returns whether an IPAddress refers to a Service.
fn is_of_service(address: &Value) -> bool {
    let text = |key: &str| address.str_at(&["spec", "parentRef", key]).unwrap_or_default();
    text("group").is_empty() && text("resource") == "services"
}

fn is_ours(address: &Value) -> bool {
    address.str_at(&["metadata", "labels", MANAGED_BY_LABEL]) == Some(MANAGED_BY)
}

fn is_labelled(address: &Value) -> bool {
    is_ours(address) && address.str_at(&["metadata", "labels", FAMILY_LABEL]) == Some(family(address.name()))
}

fn family(address: &str) -> &'static str {
    if address.contains(':') { "IPv6" } else { "IPv4" }
}

fn labels(address: &str) -> Map {
    map! { FAMILY_LABEL => family(address), MANAGED_BY_LABEL => MANAGED_BY }
}

async fn create(services: &Services, address: &str, (namespace, name): &Owner) {
    if !matches!(services.registry.store.replica().get(&format!("{ADDRESSES}{address}"), None), Ok(None)) {
        return;
    }
    let parent = map! { "resource" => "services", "namespace" => namespace.as_str(), "name" => name.as_str() };
    let object = Value::Object(map! {
        "apiVersion" => "networking.k8s.io/v1",
        "kind" => "IPAddress",
        "metadata" => map! { "name" => address, "labels" => labels(address) },
        "spec" => map! { "parentRef" => parent },
    });
    match services.loopback.request(Method::POST, "/apis/networking.k8s.io/v1/ipaddresses", Some(&object)).await {
        Err(failure) if failure.code() != 409 => {
            tracing::warn!(?failure, address, "failed to create the IPAddress of a Service");
        }
        _ => {}
    }
}

/// Removes an IPAddress, unless it is another one by now.
async fn remove(services: &Services, address: &Value) {
    let path = format!("/apis/networking.k8s.io/v1/ipaddresses/{}", address.name());
    let options = Value::Object(map! { "preconditions" => map! { "uid" => address.meta_str("uid") } });
    match services.loopback.request(Method::DELETE, &path, Some(&options)).await {
        Err(failure) if !matches!(failure.code(), 404 | 409) => {
            tracing::warn!(?failure, address = address.name(), "failed to delete the IPAddress of a Service");
        }
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn address(name: &str, labels: Map, parent: &str) -> Value {
        let mut object = json::parse(format!(r#"{{"spec":{{"parentRef":{parent}}}}}"#).as_bytes()).unwrap();
        object.set_at(&["metadata"], Value::Object(map! { "name" => name, "labels" => labels }));
        object
    }

    #[test]
    fn addresses_recorded_at_a_write_take_precedence() {
        let service = |name: &str| {
            let text =
                format!(r#"{{"metadata":{{"namespace":"a","name":"{name}"}},"spec":{{"clusterIPs":["10.0.0.9"]}}}}"#);
            json::parse(text.as_bytes()).unwrap()
        };
        let key = |name: &str| store::Key::from(format!("{SERVICES}a/{name}").as_str());
        let mut known = HashMap::from([(key("written"), vec!["10.0.0.8".to_owned()])]);
        index_addresses(&mut known, &[service("written"), service("new")]);
        assert_eq!(known[&key("written")], ["10.0.0.8"]);
        assert_eq!(known[&key("new")], ["10.0.0.9"]);
    }

    #[test]
    fn addresses_are_brought_in_order_with_the_services() {
        let service = r#"{"metadata":{"namespace":"a","name":"web"},"spec":{"clusterIPs":["10.0.0.9"]}}"#;
        let stored_services = [json::parse(service.as_bytes()).unwrap()];
        const RIGHT: &str = r#"{"resource":"services","namespace":"a","name":"web"}"#;
        const OTHER: &str = r#"{"resource":"services","namespace":"a","name":"other"}"#;
        const GATEWAY: &str = r#"{"group":"gw.io","resource":"gateways","namespace":"a","name":"web"}"#;
        let none = Map::default();
        for (what, name, labels, parent, removed, made) in [
            ("right", "10.0.0.9", labels("10.0.0.9"), RIGHT, false, false),
            ("of a service that has it not", "10.0.0.9", labels("10.0.0.9"), OTHER, true, true),
            ("of somebody else", "10.0.0.9", labels("10.0.0.9"), GATEWAY, true, true),
            ("without labels", "10.0.0.9", none.clone(), RIGHT, true, true),
            ("of another family", "10.0.0.9", labels("::1"), RIGHT, true, true),
            ("left over", "10.0.0.8", labels("10.0.0.8"), RIGHT, true, true),
            ("of a service that is not there", "10.0.0.8", labels("10.0.0.8"), OTHER, true, true),
            ("turned into another's", "10.0.0.8", labels("10.0.0.8"), GATEWAY, true, true),
            ("another's", "10.0.0.8", none.clone(), GATEWAY, false, true),
        ] {
            let held = [address(name, labels, parent)];
            let repair = plan(&held, &stored_services);
            assert_eq!((!repair.wrong.is_empty(), !repair.missing.is_empty()), (removed, made), "{what}");
        }
    }
}
