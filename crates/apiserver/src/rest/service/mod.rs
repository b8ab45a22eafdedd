//! Services, IPAddresses and ServiceCIDRs.

mod addresses;
mod allocation;
mod kubernetes;

pub(super) use kubernetes::{ensure as bootstrap, ensure_endpoints};

use super::config::{PortRange, ServiceCidrs};
use super::hooks::{Handler, Hooks, Pending, Reservation};
use super::{Request, proxy};
use crate::admission::Loopback;
use crate::api::response::Outcome;
use crate::auth::UserInfo;
use crate::registry::catalogue::Resource;
use crate::registry::{self, Registry, place};
use allocation::{Allocated, Allocation, AllocationRequest};
use object::Value;
use std::collections::HashMap;
use std::sync::Arc;

/// The state and the hooks of Services.
pub(crate) struct Services {
    registry: Arc<Registry>,
    loopback: Loopback,
    cidrs: ServiceCidrs,
    node_ports: PortRange,
    /// The addresses and ports in use. The lock serializes the allocations of this server.
    taken: Arc<tokio::sync::Mutex<Allocated>>,
    /// The cluster IPs of each Service, by key. Not used if other servers write to the store.
    addresses: parking_lot::Mutex<HashMap<store::Key, Vec<String>>>,
}

impl Services {
    pub fn new(registry: Arc<Registry>, loopback: Loopback, cidrs: ServiceCidrs, node_ports: PortRange) -> Self {
        Services { registry, loopback, cidrs, node_ports, taken: Arc::default(), addresses: Default::default() }
    }
}

impl Hooks for Services {
    fn handler(&self, request: &Request<'_>) -> Option<Handler> {
        proxy::handler(request)
    }

    fn allocates(&self) -> bool {
        true
    }

    fn allocate<'a>(
        &'a self,
        request: &'a Request<'_>,
        old: Option<&'a Value>,
        service: &'a mut Value,
        dry_run: bool,
    ) -> Pending<'a, Outcome<Reservation>> {
        Some(Box::pin(async move {
            let mut allocation = Allocation::default();
            allocation
                .complete(&AllocationRequest { services: self, resource: &request.resource, old, dry_run }, service)
                .await?;
            Ok(allocation.into_reservation())
        }))
    }

    fn committed<'a>(&'a self, _: &'a Request<'_>, _: &'a Resource, key: &'a str) -> Pending<'a, ()> {
        Some(Box::pin(addresses::follow(self, key)))
    }

    fn removed<'a>(&'a self, request: &'a Request<'_>, key: &'a str) -> Pending<'a, ()> {
        Some(Box::pin(delete_endpoints(request, key)))
    }
}

/// Deletes the Endpoints of a deleted Service, so that a new Service of the same name does not inherit them. As upstream,
/// this bypasses admission, and a failure is only logged.
async fn delete_endpoints(request: &Request<'_>, service: &str) {
    let registry = request.registry;
    let endpoints = request.catalogue.resource("", "v1", "endpoints");
    let Some(endpoints) = endpoints else { return };
    let (namespace, name) = place(&request.resource, service);
    let key = registry::key(endpoints, namespace, name);
    if registry.store.get(&key, None).await.is_ok_and(|entry| entry.is_none()) {
        return;
    }
    match registry.delete_or_mark(&key, None).await {
        Ok(_) => request.committed(endpoints, &key).await,
        Err(_) => tracing::error!(namespace, name, "failed to delete the Endpoints of a deleted Service"),
    }
}

/// The hooks of IPAddresses. Only the server may create one for an address that a Service has.
pub(super) struct IpAddresses;

impl Hooks for IpAddresses {
    fn allocates(&self) -> bool {
        true
    }

    fn allocate<'a>(
        &'a self,
        request: &'a Request<'_>,
        old: Option<&'a Value>,
        address: &'a mut Value,
        dry_run: bool,
    ) -> Pending<'a, Outcome<Reservation>> {
        if old.is_some() || *request.user == UserInfo::server() {
            return None;
        }
        Some(Box::pin(async move {
            let (services, mut allocation) = (&*request.rest.services, Allocation::default());
            allocation
                .check_unallocated(&AllocationRequest { services, resource: &request.resource, old, dry_run }, address)
                .await?;
            Ok(allocation.into_reservation())
        }))
    }
}

/// The hooks of ServiceCIDRs. The default one is recreated when it is deleted.
pub(super) struct ServiceRanges;

impl Hooks for ServiceRanges {
    fn committed<'a>(&'a self, request: &'a Request<'_>, _: &'a Resource, _: &'a str) -> Pending<'a, ()> {
        Some(Box::pin(async move {
            if let Err(failure) = addresses::ensure_range(&request.rest.services).await {
                tracing::warn!(?failure, "failed to create the default ServiceCIDR");
            }
        }))
    }
}
