//! `ingressOptions.hostnameCollisionScope`: a host and path belong to one Ingress, even under parallel requests.
//!
//! An admitted route is reserved in an annotation of a Lease until a cache of Ingresses shows it. The write that drops a
//! reservation records the resource version of that Ingress, and a replica whose cache is older lists instead. So every
//! replica sees a competing route. Tenants with the scope `Cluster` share one Lease, and every other tenant has its own.

use super::{Check, Write, deny};
use crate::api::objects::IngressSpec;
use crate::api::tenant::{CollisionScope, Tenant, read_spec};
use crate::api::{TENANTS, discovery};
use crate::generated::reference;
use crate::quota::digest;
use crate::quota::ledger::{self, ATTEMPTS, LIFETIME};
use crate::shared::Shared;
use client::cache::Selection;
use client::resources::LEASES;
use client::{Cache, Error, ListParams, Resource};
use kinds::read::Read;
use object::{Value, json, map};
use runtime::admission::Request;
use runtime::internal::controller::is_race;
use runtime::internal::typed;
use runtime::status::generation;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

pub const INGRESSES: Resource = Resource::known("networking.k8s.io", "v1", "ingresses", "Ingress", true);
const SHARED_LEASE: &str = "stanchion-hostnames";
const ANNOTATION: &str = "stanchion.dev/reservations";
/// Holds the resource version that a cache must have reached, and until when, in Unix seconds.
const WATERMARK: &str = "stanchion.dev/watermark";
const BY_ROUTE: &str = "route";
/// The bytes of the shared Lease that one tenant may reserve, out of the 256 KiB that annotations can hold.
const TENANT_SHARE: usize = 24 << 10;

/// Hosts by the digest of a host and a path.
type Routes<'a> = BTreeMap<String, &'a str>;

/// Checks that the routes that a write adds are free and, unless `dry_run` is set, reserves them.
pub(super) async fn reserve(write: &Write<'_>, ingress: &Value, dry_run: bool) -> Check {
    let Write { shared, request, tenant, .. } = *write;
    let Some(lease) = lease_name(tenant) else { return Ok(()) };
    let added = difference(Some(ingress), request.old);
    if added.is_empty() {
        return Ok(());
    }
    let competes = |namespace: &str, name: &str| match namespace == request.namespace {
        true => name != request.name,
        false => shared.tenancy.tenant_of(namespace).is_some_and(|other| match scope(tenant) {
            CollisionScope::Cluster => true,
            CollisionScope::Tenant => other == tenant.name(),
            _ => false,
        }),
    };
    let _guard = shared.hostname_locks.lock(&lease).await;
    for _ in 0..ATTEMPTS {
        let mut reservations = Reservations::read(shared, &lease).await?;
        let ingresses = match cache(shared, reservations.watermark.0) {
            Some(cache) => cache,
            None => list(write).await?,
        };
        // In this order, a route whose reservation is dropped is in the index.
        reservations.drop_stored(&ingresses);
        let mut others: Vec<_> = added.keys().flat_map(|route| ingresses.indexed(BY_ROUTE, route)).collect();
        others.dedup_by(|left, right| Arc::ptr_eq(left, right));
        for other in others.iter().filter(|other| competes(other.namespace(), other.name())) {
            // The cache may still show a route that was just removed.
            let live = shared.client.api(&INGRESSES).find(other.namespace(), other.name()).await?;
            check_free(&added, live.as_ref().map(routes).unwrap_or_default().keys().map(String::as_str))?;
        }
        for entry in reservations.entries.iter().filter(|entry| competes(&entry.namespace, &entry.name)) {
            check_free(&added, entry.routes.iter().map(String::as_str))?;
        }
        reservations.insert(request, ingress, tenant.name(), &added, shared.now().as_second() + LIFETIME.as_secs());
        if lease == SHARED_LEASE && reservations.size_of(tenant.name()) > TENANT_SHARE {
            let why =
                "the tenant has too many pending Ingress paths; add at most 1,000 in one request, and retry later";
            return deny("IngressHostnameCollision", why.to_owned());
        }
        if dry_run || reservations.write(shared).await? {
            return Ok(());
        }
        if reservations.lease.is_none() {
            create(shared, &lease, tenant).await?;
        }
    }
    Err(contended(&lease).into())
}

/// Drops the reservations of the stored routes that a write removes, so that they are free as soon as it succeeds.
pub async fn release(shared: &Shared, request: &Request<'_>, ingress: Option<&Value>) {
    let tenant = shared.tenancy.namespace(request.namespace).and_then(|it| shared.tenancy.of(&it).ok()?);
    let Some(lease) = tenant.as_deref().and_then(lease_name) else { return };
    let removed = difference(request.old, ingress);
    if removed.is_empty() {
        return;
    }
    let _guard = shared.hostname_locks.lock(&lease).await;
    let released = async {
        for _ in 0..ATTEMPTS {
            let mut reservations = Reservations::read(shared, &lease).await?;
            if !reservations.remove(request.namespace, request.name, &removed) || reservations.write(shared).await? {
                return Ok(());
            }
        }
        Err(contended(&lease))
    };
    if let Err(error) = released.await {
        tracing::warn!(%error, "failed to release a hostname reservation; it will expire");
    }
}

/// The routes that one write adds to an Ingress.
#[derive(Default, Serialize, Deserialize)]
#[serde(default)]
struct Reservation {
    tenant: String,
    namespace: String,
    name: String,
    uid: String,
    generation: i64,
    routes: Vec<String>,
    /// In Unix seconds.
    expires: i64,
}

/// The unexpired reservations in a Lease.
struct Reservations {
    lease: Option<Value>,
    entries: Vec<Reservation>,
    /// See [`WATERMARK`].
    watermark: (u64, i64),
}

impl Reservations {
    async fn read(shared: &Shared, name: &str) -> Result<Self, Error> {
        let lease = shared.client.api(&LEASES).find(ledger::namespace(shared), name).await?;
        Ok(Reservations::of(lease, shared.now().as_second()))
    }

    /// Parses a Lease at a time in Unix seconds.
    fn of(lease: Option<Value>, now: i64) -> Self {
        let stored = lease.as_ref().and_then(|lease| json::parse(lease.annotation(ANNOTATION)?.as_bytes()).ok());
        let mut entries: Vec<Reservation> = stored.and_then(|stored| typed::read(&stored).ok()).unwrap_or_default();
        entries.retain(|entry| entry.expires > now);
        let watermark = lease.as_ref().and_then(|lease| {
            let (version, until) = lease.annotation(WATERMARK)?.split_once(' ')?;
            version.parse().ok().zip(until.parse().ok().filter(|until| *until > now))
        });
        Reservations { lease, entries, watermark: watermark.unwrap_or_default() }
    }

    /// Drops the reservations whose write is stored.
    fn drop_stored(&mut self, ingresses: &Cache) {
        let watermark = &mut self.watermark;
        self.entries.retain(|entry| {
            let stored = ingresses.get(&entry.namespace, &entry.name).filter(|stored| {
                let routes = indexed_routes(stored);
                stored.meta_str("uid") == entry.uid
                    && generation(stored) >= entry.generation
                    && entry.routes.iter().all(|route| routes.binary_search(route).is_ok())
            });
            let Some(version) = stored.and_then(|stored| version(&stored)) else { return true };
            *watermark = (watermark.0.max(version), watermark.1.max(entry.expires));
            false
        });
    }

    /// Reserves routes until `expires`, in Unix seconds.
    fn insert(&mut self, request: &Request<'_>, ingress: &Value, tenant: &str, routes: &Routes<'_>, expires: i64) {
        let Request { namespace, name, .. } = *request;
        self.remove(namespace, name, routes);
        let uid = request.old.unwrap_or(ingress).meta_str("uid");
        let [tenant, namespace, name, uid] = [tenant, namespace, name, uid].map(str::to_owned);
        let (generation, routes) = (request.old.map_or(0, generation) + 1, routes.keys().cloned().collect());
        self.entries.push(Reservation { tenant, namespace, name, uid, generation, routes, expires });
    }

    /// Returns the bytes that a tenant's reservations take.
    fn size_of(&self, tenant: &str) -> usize {
        self.entries
            .iter()
            .filter(|entry| entry.tenant == tenant)
            .map(|entry| json::to_vec(&typed::write(entry)).len())
            .sum()
    }

    /// Removes routes from the reservations of an Ingress. Returns whether it had any reservation.
    fn remove(&mut self, namespace: &str, name: &str, routes: &Routes<'_>) -> bool {
        let mut is_found = false;
        self.entries.retain_mut(|entry| {
            if entry.namespace != namespace || entry.name != name {
                return true;
            }
            is_found = true;
            entry.routes.retain(|route| !routes.contains_key(route));
            !entry.routes.is_empty()
        });
        is_found
    }

    /// Stores the reservations. Returns false if the Lease is missing or has changed.
    async fn write(&self, shared: &Shared) -> Result<bool, Error> {
        let Some(mut lease) = self.lease.clone() else { return Ok(false) };
        lease.set_at(&["metadata", "annotations", ANNOTATION], json::to_string(&typed::write(&self.entries)).into());
        let (version, until) = self.watermark;
        lease.set_at(&["metadata", "annotations", WATERMARK], format!("{version} {until}").into());
        match shared.client.api(&LEASES).update(&lease).await {
            Err(error) if is_race(&error) => Ok(false),
            written => written.map(|_| true),
        }
    }
}

async fn create(shared: &Shared, name: &str, tenant: &Tenant) -> Result<(), Error> {
    let mut metadata = map! { "name" => name };
    if name != SHARED_LEASE {
        metadata.insert("ownerReferences", vec![reference(&TENANTS, &tenant.object)]);
    }
    let lease = map! { "apiVersion" => LEASES.api_version(), "kind" => &*LEASES.kind, "metadata" => metadata };
    ledger::create_internal(shared, &LEASES, &lease.into()).await.map(drop)
}

/// Returns the cache of all Ingresses if it is healthy and has reached a resource version.
fn cache(shared: &Shared, minimum: u64) -> Option<Arc<Cache>> {
    let (cache, reached) = shared.ingresses.get_or_init(|| {
        let cache = Cache::open_reduced(shared.client.api(&INGRESSES), Selection::default(), reduce);
        cache.index(BY_ROUTE, indexed_routes);
        let reached = Arc::new(AtomicU64::new(0));
        let highest = reached.clone();
        cache.subscribe(move |change| {
            highest.fetch_max(version(change.object()).unwrap_or_default(), Ordering::Release);
        });
        (cache, reached)
    });
    let is_healthy = shared.client.monitor().is_none_or(|monitor| monitor.problems().is_empty());
    (cache.is_synced() && is_healthy && reached.load(Ordering::Acquire) >= minimum).then(|| cache.clone())
}

/// Reduces an Ingress to its identity and the sorted digests of its routes.
fn reduce(ingress: &mut Value) {
    let fields = ["namespace", "name", "uid", "resourceVersion", "generation"];
    let metadata: object::Map = fields.into_iter().map(|key| (key, ingress.sub("metadata").sub(key).clone())).collect();
    let routes: Vec<String> = routes(ingress).into_keys().collect();
    *ingress = map! { "metadata" => metadata, "routes" => routes }.into();
}

fn indexed_routes(reduced: &Value) -> Vec<String> {
    reduced.strings("routes").into_iter().map(str::to_owned).collect()
}

fn version(ingress: &Value) -> Option<u64> {
    ingress.meta_str("resourceVersion").parse().ok()
}

/// Lists the Ingresses in the tenant's collision scope, in the form of [`cache`].
async fn list(write: &Write<'_>) -> Result<Arc<Cache>, Error> {
    let own = write.shared.tenancy.all_namespaces(write.tenant.name());
    let namespaces = match scope(write.tenant) {
        CollisionScope::Namespace => vec![write.request.namespace],
        CollisionScope::Tenant => own.iter().map(|namespace| namespace.name()).collect(),
        _ => vec![""],
    };
    let mut ingresses = Vec::new();
    for namespace in namespaces {
        ingresses.extend(discovery::list(&write.shared.client, &INGRESSES, namespace, ListParams::default()).await?);
    }
    ingresses.iter_mut().for_each(reduce);
    let listed = Cache::of(ingresses);
    listed.index(BY_ROUTE, indexed_routes);
    Ok(listed)
}

fn check_free<'a>(added: &Routes<'_>, used: impl IntoIterator<Item = &'a str>) -> Check {
    let Some(host) = used.into_iter().find_map(|route| added.get(route)) else { return Ok(()) };
    deny(
        "IngressHostnameCollision",
        format!("hostname {host} is already used across the cluster: please, reach out to the system administrators"),
    )
}

fn scope(tenant: &Tenant) -> CollisionScope {
    tenant.spec.ingress_options.hostname_collision_scope
}

/// Returns the name of a tenant's Lease, or `None` if the tenant allows collisions.
fn lease_name(tenant: &Tenant) -> Option<String> {
    match scope(tenant) {
        CollisionScope::Cluster => Some(SHARED_LEASE.to_owned()),
        CollisionScope::Tenant | CollisionScope::Namespace => Some(format!("{SHARED_LEASE}-{}", tenant.uid())),
        CollisionScope::Disabled => None,
    }
}

fn routes(ingress: &Value) -> Routes<'_> {
    let mut routes = Routes::new();
    for rule in read_spec::<IngressSpec<'_>>(ingress).unwrap_or_default().rules.into_iter().flatten() {
        routes.extend(rule.http.paths.iter().map(|it| (digest(&format!("{} {}", rule.host, it.path), 10), rule.host)));
    }
    routes
}

/// Returns the routes of `ingress` that `other` does not have.
fn difference<'a>(ingress: Option<&'a Value>, other: Option<&Value>) -> Routes<'a> {
    let (mut own, other) = (ingress.map(routes).unwrap_or_default(), other.map(routes).unwrap_or_default());
    own.retain(|route, _| !other.contains_key(route));
    own
}

fn contended(lease: &str) -> Error {
    Error::Content(format!("failed to update Lease {lease}: too many concurrent updates; try again"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_reservation_and_watermark_hold_until_they_expire() {
        let lease = json::parse(include_bytes!("collisions.fixture.json")).ok();
        for (now, entries, version) in [(1000, 1, 4711), (1030, 0, 4711), (1040, 0, 0)] {
            let stored = Reservations::of(lease.clone(), now);
            assert_eq!((stored.entries.len(), stored.watermark.0), (entries, version), "{now}");
        }
    }
}
