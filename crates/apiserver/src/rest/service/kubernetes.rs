//! The service `kubernetes` in the namespace `default`, by which programs inside a cluster find the server.

use super::{Services, addresses};
use crate::api::generated::{time, uid};
use crate::api::response::Failure;
use crate::registry::{self, Stored};
use kinds::admission::service_ips::family_of;
use object::{Map, Value, map};
use std::collections::BTreeSet;
use std::net::SocketAddr;
use std::sync::Arc;
use store::{Expect, Write};

/// Creates the `kubernetes` Service and points its endpoints at the advertised address, unless there is none. The
/// default ServiceCIDR is created in any case.
pub(crate) async fn ensure(services: &Arc<Services>, advertised: &str) -> Result<(), Failure> {
    if let Ok(address) = advertised.parse::<SocketAddr>() {
        ensure_service(services, address).await?;
        ensure_endpoints(services, &[address]).await?;
    }
    addresses::ensure(services).await
}

async fn ensure_service(services: &Services, address: SocketAddr) -> Result<(), Failure> {
    let cluster_ip = services.cidrs.api_server_ip();
    let (family, cluster_ip) = (family_of(cluster_ip), cluster_ip.to_string());
    let port = i64::from(address.port());
    let service = map! {
        "clusterIP" => cluster_ip.as_str(),
        "clusterIPs" => vec![cluster_ip.as_str()],
        "internalTrafficPolicy" => "Cluster",
        "ipFamilies" => vec![family],
        "ipFamilyPolicy" => "SingleStack",
        "ports" => vec![map! { "name" => "https", "port" => 443i64, "protocol" => "TCP", "targetPort" => port }],
        "sessionAffinity" => "None",
        "type" => "ClusterIP",
    };
    let labels = map! { "component" => "apiserver", "provider" => "kubernetes" };
    let service = map! { "spec" => service, "status" => map! { "loadBalancer" => Map::new() } };
    put(services, "v1", "Service", "services", map! { "labels" => labels }, service, false).await
}

/// Points the Service at servers. An EndpointSlice has one port and one IP family, which the lowest address decides.
pub(crate) async fn ensure_endpoints(services: &Services, servers: &[SocketAddr]) -> Result<(), Failure> {
    let Some(address) = servers.iter().min() else { return Ok(()) };
    let similar = servers.iter().filter(|it| it.port() == address.port() && it.is_ipv4() == address.is_ipv4());
    let ips: BTreeSet<String> = similar.map(|it| it.ip().to_string()).collect();
    let port = |port: i64| vec![map! { "name" => "https", "port" => port, "protocol" => "TCP" }];
    let number = i64::from(address.port());
    let subset = map! { "addresses" => Vec::from_iter(ips.iter().map(|ip| map! { "ip" => ip.as_str() })), "ports" => port(number) };
    let meta = map! { "labels" => map! { "endpointslice.kubernetes.io/skip-mirror" => "true" } };
    put(services, "v1", "Endpoints", "endpoints", meta, map! { "subsets" => vec![subset] }, true).await?;
    let endpoint = |ip: &String| map! { "addresses" => vec![ip.as_str()], "conditions" => map! { "ready" => true } };
    let slice = map! {
        "addressType" => if address.is_ipv4() { "IPv4" } else { "IPv6" },
        "endpoints" => Vec::from_iter(ips.iter().map(endpoint)),
        "ports" => port(number),
    };
    let meta = map! { "labels" => map! { "kubernetes.io/service-name" => "kubernetes" }, "generation" => 1i64 };
    put(services, "discovery.k8s.io/v1", "EndpointSlice", "endpointslices", meta, slice, true).await
}

/// Stores an object named `kubernetes`. An existing one is replaced only if `replace` is true and it differs. `own` is
/// its additional metadata.
async fn put(
    services: &Services,
    api_version: &str,
    kind: &str,
    plural: &str,
    own: Map,
    content: Map,
    replace: bool,
) -> Result<(), Failure> {
    let key = format!("/registry/{plural}/default/kubernetes");
    let there = services.registry.store.get(&key, None).await.map_err(registry::read_failure)?;
    let mut meta = own;
    let expect = match there {
        None => {
            meta.insert("name", "kubernetes");
            meta.insert("namespace", "default");
            meta.insert("uid", uid()?);
            meta.insert("creationTimestamp", time((services.registry.clock)()));
            Expect::Absent
        }
        Some(_) if !replace => return Ok(()),
        Some(entry) => {
            let old = registry::stored(&entry)?.value(0);
            if content.iter().all(|(key, value)| old.get(key) == Some(value)) {
                return Ok(());
            }
            meta = old.metadata().cloned().unwrap_or(meta);
            if let Some(Value::Int(generation)) = meta.get_mut("generation") {
                *generation += 1;
            }
            Expect::Revision(entry.mod_revision)
        }
    };
    let mut object = Value::Object(content);
    object.set_at(&["metadata"], Value::Object(meta));
    object.set_at(&["apiVersion"], api_version.into());
    object.set_at(&["kind"], kind.into());
    let catalogue = services.registry.catalogue();
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let fingerprint = catalogue.resource(group, version, plural).map_or(1, |r| r.strategy.fingerprint());
    let stored = Stored::new(&object, fingerprint);
    services.registry.write_bootstrap(vec![Write::put(key, expect, stored.raw().clone())]).await
}
