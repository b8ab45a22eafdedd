//! State shared by the controllers and admission.

pub(crate) mod administrators;
pub(crate) mod classes;
pub(crate) mod custom_quotas;
pub(crate) mod limits;
mod locks;
pub(crate) mod pending;
pub(crate) mod quotas;
pub(crate) mod rules;
pub(crate) mod watches;

use crate::api::configuration::{self, Configuration};
use crate::api::subject::is_superuser;
use crate::index::Tenancy;
use crate::replication::dependencies::Progress;
use crate::resources::identity::Defaults;
use crate::resources::principal::Principal;
use crate::trust::Trust;
use administrators::Administrators;
use classes::Classes;
use client::events::{EventType, Marks, Recorder};
use client::internal::Priority;
use client::{Cache, Client, Clock, Queue};
use keeper::Keeper;
use locks::Locks;
use object::Value;
use parking_lot::Mutex;
use pending::PendingScopes;
use quotas::Quotas;
use rules::RuleCache;
use runtime::admission::Request;
use runtime::internal::Semantics;
use runtime::metrics::Metrics;
use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

/// The UID and the generation of an object.
type Version = (String, i64);

/// The index of parents by the users that work for them.
pub(crate) const BY_ACCOUNT: &str = "account";
/// Prefix of the keys of replications in the keeper.
pub(crate) const REPLICATION_PREFIX: &str = "replication/";
/// The longest message of an event, in characters: that of the newer kind of events.
const LONGEST_EVENT: usize = 1024;

/// The state that the controllers share.
pub(crate) struct Shared {
    pub client: Client,
    pub keeper: Keeper,
    pub clock: Clock,
    pub recorder: Recorder,
    pub metrics: Metrics,
    pub tenancy: Tenancy,
    pub trust: Arc<Trust>,
    pub administrators: Administrators,
    pub quotas: Quotas,
    pub configurations: Arc<Cache>,
    /// The configuration that was parsed last, with its source.
    pub parsed_configuration: Mutex<(Option<Arc<Value>>, Arc<Configuration>)>,
    pub tenant_owners: Arc<Cache>,
    pub cluster_role_bindings: Arc<Cache>,
    /// ServiceAccounts that are labelled as owners.
    pub promoted_owners: Arc<Cache>,
    /// ServiceAccounts that are labelled for the promotions in rules.
    pub promoted_accounts: Arc<Cache>,
    pub classes: Classes,
    pub rules: RuleCache,
    /// By the namespace of a ServiceAccount whose write waits for the caches.
    pub account_locks: Locks,
    pub hostname_locks: Locks,
    /// Held, by namespace, while a Tenant's metadata is applied to the objects there or withdrawn from them.
    pub metadata_locks: Locks,
    /// Opened by the first collision check. The number is the highest resource version that the cache has held.
    pub ingresses: OnceLock<(Arc<Cache>, Arc<AtomicU64>)>,
    /// Set when the API server is known not to call admission.
    pub lacks_admission: AtomicBool,
    /// For each resource whose CRD lacked fields at startup, the warning for its writes.
    pub schema_warnings: OnceLock<HashMap<String, String>>,
    /// The Applications, while their controller runs.
    pub contenders: Mutex<Option<std::sync::Weak<dyn keeper::internal::Contenders>>>,
    pub tenant_resources: Arc<Cache>,
    pub global_tenant_resources: Arc<Cache>,
    /// Opened when the first replication has a paged inventory.
    pub inventory_pages: OnceLock<Arc<Cache>>,
    pub permits: Arc<Cache>,
    pub permit_templates: Arc<Cache>,
    pub global_permit_templates: Arc<Cache>,
    /// Keys of both kinds: `NAMESPACE/NAME`, or `NAME`.
    pub replications: Queue,
    /// For how much of them there is work.
    pub pending: PendingScopes,
    /// The progress of each replication, by its key, with the UID and generation that were reconciled.
    pub gaps: Mutex<HashMap<String, (Version, Progress)>>,
    /// The restored objects that the inventory of each replication lacks, by its key.
    pub unlisted: Mutex<HashMap<String, Vec<keeper::Item>>>,
    /// The value of `--semantics`.
    pub semantics: Semantics,
    /// The user as whom the client works.
    pub user: String,
    /// The users that are impersonated for parents, by the parents' keys.
    pub impersonated: Mutex<HashMap<String, String>>,
    /// Whether the controllers have stopped. Admission must then ignore their memory, because others write in their place.
    pub has_resigned: AtomicBool,
    /// The RoleBindings that the Tenant controller generates, if it runs.
    pub bindings: OnceLock<Arc<Cache>>,
    /// The ClusterRoles whose bindings to the tenant's user have been awaited, by the UIDs of the Tenant and the namespace.
    pub granted: Mutex<HashMap<String, BTreeSet<String>>>,
    /// Set once the managed objects have been listed after the start.
    pub is_listed: AtomicBool,
}

impl Shared {
    /// The service accounts that stand in where none is named.
    pub fn defaults(&self) -> Defaults {
        Defaults::read(self.configurations.get("", "default").as_deref())
    }

    /// Returns the current configuration.
    pub fn configuration(&self) -> Arc<Configuration> {
        let (source, parsed) = &mut *self.parsed_configuration.lock();
        let current = self.configurations.get("", configuration::NAME);
        if current.as_ref().map(Arc::as_ptr) != source.as_ref().map(Arc::as_ptr) {
            *parsed = Arc::new(current.as_deref().map(Configuration::read).unwrap_or_default());
            *source = current;
        }
        parsed.clone()
    }

    /// Returns whether the API server is known not to call admission.
    pub fn lacks_admission(&self) -> bool {
        self.lacks_admission.load(Ordering::Relaxed)
    }

    pub fn now(&self) -> jiff::Timestamp {
        (self.clock)()
    }

    /// Records the identity that is about to write for a parent.
    pub fn acts_as(&self, parent: &str, principal: &Principal) {
        let mut impersonated = self.impersonated.lock();
        match principal.user() {
            Some(user) => drop(impersonated.insert(parent.to_owned(), user)),
            None => drop(impersonated.remove(parent)),
        }
    }

    /// Returns how long to postpone the running reconciliation if it is not urgent, and the lists that save its requests
    /// are still being read.
    pub fn await_lists(&self) -> Option<Duration> {
        let waits = !self.is_listed.load(Ordering::Relaxed) && Priority::current() == Priority::Background;
        waits.then(|| runtime::internal::resync_after(Duration::from_millis(200)))
    }

    /// Returns a cached TenantResource, or a GlobalTenantResource if the namespace is empty.
    pub fn replication(&self, namespace: &str, name: &str) -> Option<Arc<Value>> {
        if namespace.is_empty() { &self.global_tenant_resources } else { &self.tenant_resources }.get(namespace, name)
    }

    /// Whether this user is the manager.
    pub fn is_controller(&self, user: &str) -> bool {
        user == self.user
    }

    /// Returns whether a user is a ServiceAccount that writes for some parent.
    pub fn is_account(&self, user: &str) -> bool {
        if !user.starts_with("system:serviceaccount:") {
            return false;
        }
        // If another replica runs the controllers, only the statuses name the account.
        self.impersonated.lock().values().any(|principal| principal == user)
            || self.parents().into_iter().any(|cache| !cache.indexed(BY_ACCOUNT, user).is_empty())
    }

    /// Records a warning event.
    pub fn warn(&self, object: &Value, reason: &str, message: &str) {
        self.event(object, EventType::Warning, reason, message);
    }

    /// Records an event. The configuration specifies the namespace for events about cluster-scoped objects.
    pub fn event(&self, object: &Value, kind: EventType, reason: &str, message: &str) {
        let configuration = self.configuration();
        let marks = Marks { namespace: &configuration.events.namespace, ..Marks::default() };
        let end = message.char_indices().nth(LONGEST_EVENT).map_or(message.len(), |(at, _)| at);
        let message = message.get(..end).unwrap_or(message);
        self.recorder.event_with(object, marks, kind, reason, message);
    }

    /// There is work for a TenantResource or GlobalTenantResource.
    pub fn enqueue(&self, key: &str) {
        self.pending.whole(key);
        self.replications.add(key.to_owned());
    }

    /// Requests work for a replication in some namespaces.
    pub fn enqueue_namespaces(&self, key: &str, namespaces: BTreeSet<String>, is_change: bool) {
        self.pending.add(key, pending::Request { is_whole: false, namespaces, is_change });
        self.replications.add(key.to_owned());
    }

    /// Requests work in some namespaces from the TenantResources of a tenant.
    pub fn enqueue_in_tenant(&self, tenant: &str, namespaces: &BTreeSet<String>, is_change: bool) {
        for home in self.tenancy.all_namespaces(tenant) {
            for parent in self.tenant_resources.in_namespace(home.name()) {
                self.enqueue_namespaces(&client::cache::key(&parent), namespaces.clone(), is_change);
            }
        }
    }

    /// Returns the caches of the kinds that manage objects.
    pub fn parents(&self) -> [&Arc<Cache>; 3] {
        [&self.global_tenant_resources, &self.tenant_resources, &self.permits]
    }

    /// Returns the user that this process impersonates for the parent with a key.
    pub fn impersonated_for(&self, parent: &str) -> Option<String> {
        self.impersonated.lock().get(parent).filter(|_| !self.has_resigned.load(Ordering::Relaxed)).cloned()
    }

    /// Returns the keys of the parents that protect an object, even if no status shows that yet.
    pub fn protectors(&self, object: &keeper::ObjectKey) -> Vec<Arc<str>> {
        if self.has_resigned.load(Ordering::Relaxed) { Vec::new() } else { self.keeper.protectors(object) }
    }

    /// Returns whether the sender of a request is in `system:masters`, or the configuration lists it.
    pub fn is_named_administrator(&self, request: &Request<'_>) -> bool {
        is_superuser(request) || self.configuration().administrators.iter().any(|it| it.includes(request))
    }
}
