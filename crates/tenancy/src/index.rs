//! Which namespace belongs to which tenant.

use crate::api::objects::OwnerReference;
use crate::api::tenant::{Tenant, Unparsable};
use client::Cache;
use object::Value;
use object::selector::Labels;
use parking_lot::RwLock;
use runtime::internal::controller::Error;
use runtime::status::is_deleted;
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;

/// The label that binds a namespace to a tenant.
pub const TENANT_LABEL: &str = "capsule.clastix.io/tenant";

const BY_TENANT: &str = "tenant";
/// How long a request waits for a cache.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(20);

/// Tenants and namespaces as the server has them.
#[derive(Clone)]
pub struct Tenancy {
    pub(crate) tenants: Arc<Cache>,
    pub(crate) namespaces: Arc<Cache>,
    /// The cached Tenants that can be parsed, by name.
    parsed: Arc<RwLock<HashMap<String, Arc<Tenant>>>>,
    /// Signals each change of either cache.
    changes: watch::Sender<()>,
}

impl std::fmt::Debug for Tenancy {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Tenancy").field("tenants", &self.tenants).field("namespaces", &self.namespaces).finish()
    }
}

impl Tenancy {
    /// The tenancy of these caches.
    pub fn new(tenants: Arc<Cache>, namespaces: Arc<Cache>) -> Self {
        namespaces.index(BY_TENANT, |namespace| namespace.label(TENANT_LABEL).map(str::to_owned).into_iter().collect());
        let tenancy = Tenancy { tenants, namespaces, parsed: Arc::default(), changes: watch::channel(()).0 };
        let parsed = tenancy.parsed.clone();
        tenancy.tenants.subscribe(move |change| match change.new.clone().map(Tenant::read) {
            Some(Ok(tenant)) => _ = parsed.write().insert(change.key(), Arc::new(tenant)),
            _ => _ = parsed.write().remove(&change.key()),
        });
        for cache in [&tenancy.tenants, &tenancy.namespaces] {
            let changes = tenancy.changes.clone();
            cache.subscribe(move |_| changes.send_replace(()));
        }
        tenancy
    }

    /// Parses a Tenant. That costs nothing for the version in the cache.
    pub(crate) fn parse(&self, object: &Arc<Value>) -> Result<Arc<Tenant>, Unparsable> {
        let known = self.parsed.read().get(object.name()).filter(|it| Arc::ptr_eq(&it.object, object)).cloned();
        known.map_or_else(|| Tenant::read(object.clone()).map(Arc::new), Ok)
    }

    /// Returns a Tenant, even if it is being deleted.
    pub(crate) fn find(&self, name: &str) -> Result<Option<Arc<Tenant>>, Unparsable> {
        self.tenants.get("", name).map(|object| self.parse(&object)).transpose()
    }

    /// Returns the Tenant that the label of a namespace names.
    pub(crate) fn of(&self, namespace: &Value) -> Result<Option<Arc<Tenant>>, Unparsable> {
        namespace.label(TENANT_LABEL).map_or(Ok(None), |name| self.find(name))
    }

    /// Returns the Tenants that can be parsed, by name.
    pub(crate) fn parsed(&self) -> Vec<Arc<Tenant>> {
        self.tenants.list().iter().filter_map(|object| self.parse(object).ok()).collect()
    }

    /// Waits until one of the two caches shows an object, or its absence, as the server has it now.
    pub(crate) async fn catch_up(&self, cache: &Cache, name: &str) -> Result<(), Error> {
        let Some(api) = cache.api().filter(|_| object::names::dns1123_subdomain(name).is_empty()) else {
            return Ok(());
        };
        let (kind, before, mut changes) = (&api.resource().kind, cache.get("", name), self.changes.subscribe());
        let live = match api.get_metadata("", name).await {
            Err(error) if error.is_not_found() => None,
            read => Some(read.map_err(|error| Error::transient(format!("failed to get {kind} {name}: {error}")))?),
        };
        let was_cached =
            |it: &Value| before.as_ref().is_some_and(|before| before.meta_str("uid") == it.meta_str("uid"));
        let is_current = || match (cache.get("", name), &live) {
            (Some(cached), Some(live)) => resource_version(&cached) >= resource_version(live),
            (Some(cached), None) => !was_cached(&cached),
            (None, live) => live.as_ref().is_none_or(was_cached),
        };
        let reached = async { while !is_current() && changes.changed().await.is_ok() {} };
        let late = |_| Error::transient(format!("the manager has not observed {kind} {name} yet; try again"));
        tokio::time::timeout(CATCH_UP_TIMEOUT, reached).await.map_err(late)
    }

    /// All tenants, by name.
    pub fn tenants(&self) -> Vec<Arc<Value>> {
        self.tenants.list()
    }

    /// A tenant that is not being deleted.
    pub fn tenant(&self, name: &str) -> Option<Arc<Value>> {
        self.tenants.get("", name).filter(|t| !is_deleted(t))
    }

    /// The tenants that a selector selects and that are not being deleted, by name.
    pub fn select(&self, selector: &Labels) -> Vec<Arc<Value>> {
        let mut found = self.tenants.select("", selector);
        found.retain(|t| !is_deleted(t));
        found
    }

    /// A tenant's namespaces that are not being deleted, by name.
    pub fn namespaces(&self, tenant: &str) -> Vec<Arc<Value>> {
        let mut found = self.namespaces.indexed(BY_TENANT, tenant);
        found.retain(|n| !is_terminating(n));
        found
    }

    /// All of a tenant's namespaces, by name.
    pub fn all_namespaces(&self, tenant: &str) -> Vec<Arc<Value>> {
        self.namespaces.indexed(BY_TENANT, tenant)
    }

    /// The name of the tenant that a namespace belongs to.
    pub fn tenant_of(&self, namespace: &str) -> Option<String> {
        self.namespaces.get("", namespace)?.label(TENANT_LABEL).map(str::to_owned)
    }

    /// A namespace.
    pub fn namespace(&self, name: &str) -> Option<Arc<Value>> {
        self.namespaces.get("", name)
    }

    /// All namespaces.
    pub fn every_namespace(&self) -> Vec<Arc<Value>> {
        self.namespaces.list()
    }
}

/// Returns the resourceVersion of an object as a number.
pub(crate) fn resource_version(object: &Value) -> Option<u64> {
    object.meta_str("resourceVersion").parse().ok()
}

/// Whether a namespace is being deleted.
pub fn is_terminating(namespace: &Value) -> bool {
    keeper::internal::territory::is_terminating(namespace)
}

/// Returns whether an object has an owner reference to `owner`.
pub(crate) fn is_owned_by(object: &Value, owner: &Value) -> bool {
    OwnerReference::of(object).any(|reference| reference.uid == owner.meta_str("uid"))
}

/// Returns the patch that removes a namespace's references to Tenants other than the one that its label names. A move that
/// admission has not seen leaves one, and the garbage collector would delete the namespace with its former Tenant.
pub(crate) fn without_former_owners(namespace: &Value) -> Option<Value> {
    let is_former = |owner: &OwnerReference<'_>| owner.is_tenant() && namespace.label(TENANT_LABEL) != Some(owner.name);
    let (former, kept): (Vec<_>, Vec<_>) = OwnerReference::all(namespace).partition(|(owner, _)| is_former(owner));
    let kept: Vec<Value> = kept.into_iter().map(|(_, entry)| entry.clone()).collect();
    (!former.is_empty()).then(|| object::map! { "metadata" => object::map! { "ownerReferences" => kept } }.into())
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    #[test]
    fn namespaces_belong_to_tenants_by_their_label() {
        let read = |texts: &[&str]| Cache::of(texts.iter().map(|t| yaml::parse(t.as_bytes()).unwrap()).collect());
        let tenancy = Tenancy::new(
            read(&[
                "metadata: {name: a, labels: {x: z}}",
                "metadata: {name: b, deletionTimestamp: '2026-01-01T00:00:00Z', labels: {x: z}}",
            ]),
            read(&[
                "metadata: {name: a-1, labels: {capsule.clastix.io/tenant: a}}",
                "{metadata: {name: a-2, labels: {capsule.clastix.io/tenant: a}}, status: {phase: Terminating}}",
                "metadata: {name: other}",
            ]),
        );
        let names = |all: Vec<Arc<Value>>| all.iter().map(|o| o.name().to_owned()).collect::<Vec<_>>();
        assert_eq!(names(tenancy.namespaces("a")), ["a-1"]);
        assert_eq!(names(tenancy.all_namespaces("a")), ["a-1", "a-2"]);
        assert_eq!(names(tenancy.select(&Labels::parse("x=z").unwrap())), ["a"]);
        assert_eq!((tenancy.tenant_of("a-2").as_deref(), tenancy.tenant_of("other")), (Some("a"), None));
        assert!(tenancy.tenant("b").is_none());
    }
}
