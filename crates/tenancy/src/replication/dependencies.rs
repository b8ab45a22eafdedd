//! `spec.dependsOn`, which is evaluated for each namespace, so that a failure in one tenant does not stop the others.
//!
//! A tenant owner can make a dependency fail, so waiting never delays the revocation of access.

use super::departures::has_tenant;
use super::failures::Failures;
use super::inventory::Inventory;
use super::targets::NO_TENANT;
use super::{Replication, Scope, depends_on};
use crate::api::metadata::Uid;
use crate::api::replication::{Spec, Stored};
use crate::api::subject::RBAC;
use crate::index::Tenancy;
use crate::resources::Unrenderable;
use crate::resources::block::selector;
use crate::resources::inventory::declaring_block;
use crate::shared::Shared;
use client::cache::key;
use keeper::internal::prune::Rules;
use keeper::internal::removal::Content;
use keeper::{Desired, Identity, Item, ObjectKey};
use object::Value;
use object::selector::Labels;
use parking_lot::Mutex;
use runtime::internal::typed;
use runtime::status::{generation, is_ready};
use std::collections::{BTreeSet, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};

/// The result of a replication's passes, as its dependents need it.
#[derive(Default)]
pub(crate) struct Progress {
    /// The places where it has failed.
    pub gaps: Failures,
    /// The [`stamp`] of each place that it has reconciled.
    pub visited: HashSet<u64>,
}

/// The reason why a replication waits in a namespace or tenant.
pub(super) enum Wait {
    /// The Ready condition reports this error.
    Reported(String),
    /// Like `Reported`, for a replication without a scope, of whose targets only those in some places wait.
    Partial(String, Failures),
    /// A dependency is about to reconcile the same new namespace, and then queues the replication for it.
    Turn,
}

struct Dependency {
    name: String,
    key: String,
    /// The UID and the generation.
    version: (String, i64),
    is_ready: bool,
    scope: Scope,
    /// The tenants that it reconciles. Absent if it is cordoned.
    tenants: Option<Labels>,
}

/// Withholds the targets of one pass in the places where a dependency is not ready.
pub(super) struct Gate<'a> {
    shared: &'a Shared,
    inventory: &'a Mutex<Inventory>,
    is_whole: bool,
    dependencies: Vec<Dependency>,
    /// The error about a dependency that is not ready anywhere.
    pub blocker: Option<String>,
    /// Whether the pass has waited anywhere.
    pub has_waited: bool,
    /// The objects of the withheld targets, each with its tenant.
    withheld: HashSet<(ObjectKey, String)>,
    /// The places where a withheld target is new, and may be the replacement of an item.
    growing: Failures,
}

impl<'a> Gate<'a> {
    /// Creates the gate for a pass.
    ///
    /// # Errors
    ///
    /// A dependency is missing or has failed as a whole, and the pass can revoke nothing.
    pub fn new(
        shared: &'a Shared,
        declared: &Replication,
        inventory: &'a Mutex<Inventory>,
        is_whole: bool,
    ) -> Result<Self, Unrenderable> {
        let can_revoke = is_whole && inventory.lock().len() > 0;
        let (mut dependencies, mut blocker) = (Vec::new(), None);
        for name in &declared.depends_on {
            let dependency = shared.replication(&declared.namespace, name).map(|object| Dependency::of(&object));
            let is_known =
                |it: &Dependency| shared.gaps.lock().get(&it.key).is_some_and(|(version, _)| *version == it.version);
            blocker = blocker.or(match &dependency {
                None => Some(format!("dependency {name} not found")),
                Some(it) => (!it.is_ready && !is_known(it)).then(|| not_ready(name)),
            });
            dependencies.extend(dependency);
        }
        if let Some(error) = blocker.take_if(|_| !can_revoke) {
            return Err(error.into());
        }
        let has_waited = blocker.is_some();
        let (withheld, growing) = Default::default();
        Ok(Gate { shared, inventory, is_whole, dependencies, blocker, has_waited, withheld, growing })
    }

    /// Removes the targets that have to wait from those of a namespace, or of a tenant if `namespace` is empty. Existing
    /// roles and bindings never wait, because their update may revoke access. The objects of a namespace that has moved here wait
    /// only for a dependency that has failed, because they are then withdrawn and created again.
    pub fn admit(&mut self, tenant: &str, namespace: &str, targets: &mut Vec<Desired>) -> Option<Wait> {
        if self.dependencies.is_empty() && self.blocker.is_none() {
            return None;
        }
        let object = |target: &Desired| Identity::of(&target.object).map(|id| id.object());
        let inventory = self.inventory;
        let is_listed = |key: &ObjectKey| inventory.lock().find(key, tenant).is_some();
        let is_growing = targets.iter().filter_map(object).any(|key| !is_listed(&key));
        let wait = self.wait(tenant, namespace, is_growing)?;
        self.has_waited = true;
        if is_growing {
            self.growing.mark(tenant, namespace);
        }
        let is_only_behind = self.wait(tenant, namespace, false).is_none();
        let has_moved = |item: &&Item| is_only_behind && !namespace.is_empty() && item.tenant != tenant;
        let moved = HashSet::<_>::from_iter(
            inventory.lock().in_namespace(namespace).filter(has_moved).map(|it| it.identity.object()),
        );
        // A replication without a scope renders the targets of all tenants at once.
        let is_partial = tenant == NO_TENANT && self.wait("", "", false).is_none();
        let owner = |key: &ObjectKey| self.shared.tenancy.tenant_of(&key.namespace).unwrap_or_default();
        let is_elsewhere = |key: &ObjectKey| is_partial && self.wait(&owner(key), &key.namespace, true).is_none();
        let is_exempt =
            |key: &ObjectKey| key.group == RBAC && is_listed(key) || moved.contains(key) || is_elsewhere(key);
        let withheld =
            Vec::from_iter(targets.extract_if(.., |target| !object(target).is_some_and(|key| is_exempt(&key))));
        let mut places = Failures::default();
        for key in withheld.iter().filter_map(object) {
            places.mark(&owner(&key), &key.namespace);
            self.withheld.insert((key, tenant.to_owned()));
        }
        match wait {
            Wait::Reported(error) if is_partial => Some(Wait::Partial(error, places)),
            wait => Some(wait),
        }
    }

    /// Returns whether an item without a target is pruned although its place waits. The rendering may lack what a dependency
    /// provides, so an object that is no permission or credential must have left the spec, without a possible replacement.
    pub fn prunes(&self, item: &Item, spec: &Spec, rules: &Rules) -> bool {
        let key = item.identity.object();
        let is_access = Content::of(rules, &key, &Value::Null) == Content::Access;
        !self.withheld.contains(&(key, item.tenant.to_string()))
            && !rules.may_be_data(item)
            && (is_access || declaring_block(spec, item).is_none() && !self.growing.covers(item))
    }

    /// Returns why a place waits. One that `is_growing` also waits for the dependencies that have not reached it yet.
    fn wait(&self, tenant: &str, namespace: &str, is_growing: bool) -> Option<Wait> {
        if let Some(error) = &self.blocker {
            return Some(Wait::Reported(error.clone()));
        }
        let mut wait = None;
        for dependency in &self.dependencies {
            let expected = dependency.place(&self.shared.tenancy, tenant, namespace).filter(|_| is_growing);
            let all = self.shared.gaps.lock();
            let progress = all.get(&dependency.key).filter(|(it, _)| *it == dependency.version).map(|(_, it)| it);
            let has_failed = match progress {
                Some(progress) if tenant != NO_TENANT => progress.gaps.concerns(tenant, namespace),
                _ => !dependency.is_ready,
            };
            let is_behind = expected.is_some_and(|place| progress.is_none_or(|it| !it.visited.contains(&place)));
            if has_failed || is_behind && self.is_whole {
                return Some(Wait::Reported(not_ready(&dependency.name)));
            }
            if is_behind {
                wait = Some(Wait::Turn);
            }
        }
        wait
    }
}

impl Dependency {
    fn of(object: &Value) -> Self {
        let stored: Stored = typed::read(object).unwrap_or_default();
        Dependency {
            name: object.name().to_owned(),
            key: key(object),
            version: (object.uid().to_owned(), generation(object)),
            is_ready: is_ready(object),
            scope: stored.scope(),
            tenants: selector(stored.spec.tenant_selector.as_ref()).ok().filter(|_| !stored.spec.cordoned),
        }
    }

    /// Returns the [`stamp`] of the dependency's own place that contains a namespace or tenant, if it has one.
    fn place(&self, tenancy: &Tenancy, tenant: &str, namespace: &str) -> Option<u64> {
        let namespace = match self.scope {
            Scope::Namespace if !namespace.is_empty() => namespace,
            Scope::Tenant => "",
            Scope::Namespace | Scope::None => return None,
        };
        let object = tenancy.tenant(tenant)?;
        self.tenants.as_ref()?.matches_object(&object).then(|| stamp(tenancy, tenant, namespace))
    }
}

/// Identifies a namespace as a member of a tenant, or the tenant itself if `namespace` is empty.
pub(super) fn stamp(tenancy: &Tenancy, tenant: &str, namespace: &str) -> u64 {
    let mut hasher = DefaultHasher::new();
    for object in [tenancy.tenant(tenant), tenancy.namespace(namespace)] {
        object.as_ref().map(|object| object.uid()).hash(&mut hasher);
    }
    hasher.finish()
}

fn not_ready(name: &str) -> String {
    format!("dependency {name} not ready")
}

/// Remembers the progress of a pass, and queues the dependents if that has changed. `pass` is absent if it has failed in
/// unknown places. A pass over `only` some namespaces adds to what is known.
pub(super) fn note_progress(
    shared: &Shared,
    stored: &Stored,
    pass: Option<Progress>,
    inventory: &Inventory,
    only: Option<&BTreeSet<String>>,
) {
    let metadata = &stored.metadata;
    let Some(cached) = shared.replication(&metadata.namespace, &metadata.name) else { return };
    let pass = pass.and_then(|mut pass| {
        for item in inventory.items().filter(|item| item.state.ready == Some(false)) {
            let namespace = if stored.scope() == Scope::Tenant { "" } else { item.identity.namespace.as_str() };
            let tenant =
                if has_tenant(item) { item.tenant.to_string() } else { shared.tenancy.tenant_of(namespace)? };
            pass.gaps.mark(&tenant, namespace);
        }
        Some(pass)
    });
    let version = (metadata.uid.clone(), metadata.generation);
    let mut all = shared.gaps.lock();
    let known = all.remove(&key(&cached)).filter(|(reconciled, _)| *reconciled == version).map(|(_, known)| known);
    let known_gaps = known.as_ref().map(|known| known.gaps.clone());
    let has_advanced = pass.as_ref().zip(known.as_ref()).is_some_and(|(new, old)| !new.visited.is_subset(&old.visited));
    let earlier = if only.is_some() { known } else { Some(Progress::default()) };
    let progress = pass.zip(earlier).map(|(pass, mut progress)| {
        progress.gaps.include(&pass.gaps);
        progress.visited.extend(pass.visited);
        progress
    });
    let has_other_gaps = progress.as_ref().map(|progress| &progress.gaps) != known_gaps.as_ref();
    all.extend(progress.map(|progress| (key(&cached), (version, progress))));
    drop(all);
    if has_other_gaps || has_advanced {
        enqueue_dependents(shared, &metadata.namespace, &metadata.name, only.filter(|_| !has_other_gaps));
    }
}

/// Queues the replications that depend on the one with a name, for all namespaces or `only` some.
pub(super) fn enqueue_dependents(shared: &Shared, namespace: &str, name: &str, only: Option<&BTreeSet<String>>) {
    let siblings = match namespace {
        "" => shared.global_tenant_resources.list(),
        namespace => shared.tenant_resources.in_namespace(namespace),
    };
    for dependent in siblings.iter().filter(|it| depends_on(it).any(|dependency| dependency == name)) {
        match only {
            Some(namespaces) => shared.enqueue_namespaces(&key(dependent), namespaces.clone(), true),
            None => shared.enqueue(&key(dependent)),
        }
    }
}
