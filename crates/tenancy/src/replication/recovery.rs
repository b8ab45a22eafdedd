//! Rebuilds the inventory of a restored replication, because a backup has no status.
//!
//! A pass records the objects that the spec declares. A replication that is cordoned or being deleted runs none, so it is only
//! rendered. An object that has left the spec is in no rendering. If it may grant access, its field manager leads to its
//! replication, which then prunes it as usual.

use super::departures::has_moved;
use super::inventory::{Inventory, key};
use super::successors::Declarations;
use crate::api::TENANT_OWNERS;
use crate::api::labels::{FINALIZER, PROMOTE, PROMOTE_OWNER};
use crate::api::metadata::{Field, label_appliers, value_writers};
use crate::api::replication::{Block, Spec, Stored};
use crate::api::subject::RBAC;
use crate::index::{TENANT_LABEL, Tenancy};
use crate::permit::strays::{identity, recheck};
use crate::resources::block::selector;
use crate::resources::inventory::honor_orphans;
use crate::shared::watches::isolated;
use crate::shared::{REPLICATION_PREFIX, Shared};
use client::cache::Selection;
use client::resources::{SECRETS, SERVICE_ACCOUNTS};
use client::{Cache, Queue, Resource};
use keeper::internal::prune::{TOKEN_OF, is_generated, is_parent};
use keeper::internal::{permit_uid, restore};
use keeper::tracking::MANAGED_BY;
use keeper::{Deletion, Desired, Family, Identity, Item, Naming, Policy, State};
use object::Value;
use runtime::internal::controller::{self, Controller, Error, Handle};
use runtime::internal::typed;
use runtime::status::{is_deleted, is_ready};
use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;
use tokio::task::JoinSet;

/// The field manager of the objects of Applications.
const APPLICATION_MANAGER: &str = "kubevela";

/// The kinds that grant access, and hold no values.
const GRANTS: [Resource; 6] = [
    Resource::known(RBAC, "v1", "rolebindings", "RoleBinding", true),
    Resource::known(RBAC, "v1", "clusterrolebindings", "ClusterRoleBinding", false),
    Resource::known(RBAC, "v1", "roles", "Role", true),
    Resource::known(RBAC, "v1", "clusterroles", "ClusterRole", false),
    Resource::known("networking.k8s.io", "v1", "networkpolicies", "NetworkPolicy", true),
    TENANT_OWNERS,
];

/// Returns the selections of the metadata of the objects with some labels that grant access, apart from tokens.
pub(crate) fn grants(labels: &str) -> impl Iterator<Item = (Resource, Selection)> {
    let promoted = [PROMOTE, PROMOTE_OWNER].map(|label| (SERVICE_ACCOUNTS, labelled(&format!("{labels},{label}"))));
    GRANTS.map(|resource| (resource, labelled(labels))).into_iter().chain(promoted)
}

/// Returns the selection of the metadata of the objects with some labels.
pub(crate) fn labelled(labels: &str) -> Selection {
    Selection { label_selector: labels.to_owned(), metadata_only: true, ..Selection::default() }
}

/// The controller that returns the unlisted objects of one kind to their replications.
struct Unlisted {
    shared: Arc<Shared>,
    /// Only the restored objects of several parents have their labels.
    objects: Arc<Cache>,
}

/// Starts the controllers. The keeper must have the inventories of all parents.
pub(crate) fn start(tasks: &mut JoinSet<()>, shared: &Arc<Shared>) {
    let labels = format!("{MANAGED_BY}={}", Family::Replications.label());
    for (resource, selection) in grants(&labels).chain([(SECRETS, labelled(&labels))]) {
        let objects = Cache::open_reduced(isolated(&shared.client).api(&resource), selection, |object| {
            let needed = ["name", "namespace", "uid", "resourceVersion"];
            let is_shared =
                restore::last_saved_write(object).is_some() && label_appliers(object, MANAGED_BY).count() > 1;
            object
                .object_entry("metadata")
                .retain(|field, _| needed.contains(&field) || is_shared && field == "labels");
        });
        let unlisted = Arc::new(Unlisted { shared: shared.clone(), objects });
        controller::start(tasks, unlisted, &Queue::default(), 1, &shared.metrics);
    }
}

impl Controller for Unlisted {
    const NAME: &'static str = "replication-recovery";
    const OWNS_STATUS: bool = false;
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.objects]
    }

    async fn reconcile(&self, handle: &Handle, (): &mut ()) -> Result<Option<Duration>, Error> {
        let (shared, id) = (&*self.shared, identity(handle.api().resource(), handle.seen()));
        let mut claimants = shared.keeper.claimants(&id.object());
        // One parent's claim does not cover the access that another has added.
        let is_shared = !Field::Labels.of(handle.seen()).is_empty() && id.kind.kind != SECRETS.kind;
        if !claimants.is_empty() && !is_shared {
            return Ok(None);
        }
        let live = handle.confirm().await?;
        claimants.extend(shared.keeper.claimants(&id.object()));
        let managers = label_appliers(&live, MANAGED_BY).filter(|manager| parse_manager(manager).is_some());
        let mut appliers = Vec::from_iter(managers.map(|manager| applier(shared, &id, manager)));
        appliers.retain(|applier| applier.as_ref().is_none_or(|(parent, _)| !is_claimant(&claimants, parent)));
        if !claimants.is_empty() && (!is_shared || appliers.is_empty()) {
            return Ok(None);
        }
        for (parent, item) in appliers.into_iter().flatten() {
            let Ok(stored) = typed::read::<Stored>(&parent) else { continue };
            // The first pass records most objects, and needs their Tenant.
            let awaits_pass = !stored.is_observed() && !stored.spec.cordoned && !is_deleted(&parent);
            let is_concerned = match has_values(&id, &live) {
                // It may have values that exist nowhere else, so it goes only from a tenant that it is not meant for.
                true => {
                    has_moved(&shared.tenancy, &stored, &item)
                        || restore::predates_restore(&parent, &live)
                            && is_deselected(&shared.tenancy, &stored, &item, &live)
                }
                // If no pass may come, the object is left to the controller of abandoned ones.
                false => is_applying(&parent, &stored) || !has_dropped(shared, &parent, &stored, &id, &live).await,
            };
            // A TenantResource would orphan it there, so it is left to that controller too.
            let is_foreign = !parent.namespace().is_empty()
                && has_moved(&shared.tenancy, &stored, &item)
                && is_in_live_namespace(shared, &live);
            if is_concerned && !is_foreign && !awaits_pass && !awaits_tenant(shared, &item) {
                let key = client::cache::key(&parent);
                shared.unlisted.lock().entry(key.clone()).or_default().push(with_policy(item, &stored.spec, &live));
                shared.enqueue(&key);
            }
        }
        Ok(Some(recheck(&live, shared.now())))
    }
}

/// Returns whether a replication is among the `claimants` of an object.
pub(crate) fn is_claimant(claimants: &[Arc<str>], replication: &Value) -> bool {
    let key = client::cache::key(replication);
    claimants.iter().any(|claimant| claimant.strip_prefix(REPLICATION_PREFIX) == Some(&key))
}

/// Returns whether an object is a Secret other than the token of a ServiceAccount.
pub(crate) fn has_values(id: &Identity, object: &Value) -> bool {
    id.kind.kind == SECRETS.kind && object.annotation(TOKEN_OF).is_none()
}

/// Returns whether a Secret has values that its parent cannot render again: generated ones, or those of another client.
pub(crate) fn has_unique_values(id: &Identity, secret: &Value) -> bool {
    is_generated(&id.object(), secret) || !value_writers(secret).all(is_parents_manager)
}

/// Returns whether a field manager is that of an Application, a replication or a permit.
pub(crate) fn is_parents_manager(manager: &str) -> bool {
    manager == APPLICATION_MANAGER || parse_manager(manager).is_some() || permit_uid(manager).is_some()
}

/// Returns whether a copy without unique values was made for a Tenant that its global replication no longer selects.
fn is_deselected(tenancy: &Tenancy, stored: &Stored, item: &Item, live: &Value) -> bool {
    let Ok(tenants) = selector(stored.spec.tenant_selector.as_ref()) else { return false };
    stored.metadata.namespace.is_empty()
        && tenancy.tenant(&item.tenant).is_some()
        && tenancy.select(&tenants).iter().all(|tenant| tenant.name() != item.tenant)
        && !has_unique_values(&item.identity, live)
}

fn is_applying(replication: &Value, stored: &Stored) -> bool {
    stored.is_observed() && is_ready(replication) && !stored.spec.cordoned
}

/// Returns whether an unlisted object counts as one that a replication had given up before it was `restored`. An inventory also
/// loses the objects of a deleted namespace. The next pass renders access again, but not the records of a child or the edits of a
/// conditional object, so the spec decides about these.
async fn has_dropped(shared: &Shared, replication: &Value, stored: &Stored, id: &Identity, restored: &Value) -> bool {
    let is_seed = |block: &Block| {
        block.policy.as_ref().is_some_and(|it| it.condition.is_some()) && block.mentions(&id.kind.kind, &id.name)
    };
    let has_state = is_parent(&id.object()) || stored.spec.resources.iter().any(is_seed);
    let may_be_wanted = has_state && !is_in_live_namespace(shared, restored);
    restore::predates_restore(replication, restored)
        && (!may_be_wanted || Declarations::new(shared, replication).omits(stored, id).await)
}

/// Returns whether an object was restored without its namespace, or has none.
pub(crate) fn is_in_live_namespace(shared: &Shared, restored: &Value) -> bool {
    shared
        .tenancy
        .namespace(restored.namespace())
        .is_none_or(|namespace| restore::predates_restore(&namespace, restored))
}

/// Returns whether a replication has a complete inventory, and would have deleted a `restored` object that it does not list.
pub(crate) async fn would_prune(shared: &Shared, replication: &Value, item: Item, restored: &Value) -> bool {
    let Ok(stored) = typed::read::<Stored>(replication) else { return false };
    (is_applying(replication, &stored) || has_dropped(shared, replication, &stored, &item.identity, restored).await)
        && !awaits_tenant(shared, &item)
        && with_policy(item, &stored.spec, restored)
            .state
            .policy
            .is_some_and(|policy| policy.deletion == Deletion::Remove)
}

/// Returns whether the namespace of an item names its Tenant, which has not been restored yet.
fn awaits_tenant(shared: &Shared, item: &Item) -> bool {
    let namespace = shared.tenancy.namespace(&item.identity.namespace);
    shared.tenancy.tenant(&item.tenant).is_none()
        && namespace.is_some_and(|namespace| namespace.label(TENANT_LABEL) == Some(&item.tenant))
}

/// Returns the tenant and the slot in the name of a replication's field manager. A long name has only a hash of the tenant.
pub(crate) fn parse_manager(manager: &str) -> Option<(Option<&str>, u32)> {
    let (rest, slot) = manager.strip_suffix('/')?.rsplit_once('/')?;
    Some((rest.split('/').nth(2), slot.parse().ok()?))
}

/// Returns the cached replication that writes an object with a field manager, and its item without a state.
pub(crate) fn applier(shared: &Shared, id: &Identity, manager: &str) -> Option<(Arc<Value>, Item)> {
    let (tenant, slot) = parse_manager(manager)?;
    let tenant = tenant.map(str::to_owned).or_else(|| shared.tenancy.tenant_of(&id.namespace)).unwrap_or_default();
    let mut parents = shared.global_tenant_resources.list().into_iter().chain(shared.tenant_resources.list());
    let parent = parents.find(|parent| naming(parent).manager(&id.namespace, &tenant, slot) == manager)?;
    Some((parent, Item { identity: id.clone(), tenant: tenant.into(), slot, ..Item::default() }))
}

/// Returns the naming of a replication's field managers.
pub(super) fn naming(parent: &Value) -> Naming {
    let namespace = if parent.namespace().is_empty() { "Cluster" } else { parent.namespace() };
    Naming::Replication { namespace: namespace.into(), name: parent.name().into() }
}

/// Completes an item whose policy was lost with the status. A NetworkPolicy stays if that may have been `Orphan`, because it
/// may deny access. So does a Secret with generated values.
fn with_policy(mut item: Item, spec: &Spec, live: &Value) -> Item {
    let is_unique = is_generated(&item.identity.object(), live);
    let is_removed = spec.prunes() && !is_unique && (item.identity.kind.kind != "NetworkPolicy" || !spec.has_orphans());
    let deletion = if is_removed { Deletion::Remove } else { Deletion::Orphan };
    item.state = unproven(&item.identity, Policy { deletion, ..Policy::default() });
    honor_orphans(spec, std::slice::from_mut(&mut item));
    item
}

/// Returns the state of an item before its first write, so that only the object itself can prove that it is the replication's.
fn unproven(identity: &Identity, policy: Policy) -> State {
    let policy = Some(Policy { protect: false, ..policy });
    State { cluster_scoped: identity.namespace.is_empty(), policy, ..State::default() }
}

/// Returns whether a replication may have targets that nothing is going to record. Its finalizer shows that it has had some.
pub fn is_needed(object: &Value, stored: &Stored) -> bool {
    (stored.spec.cordoned || is_deleted(object))
        && stored.status.observed_generation == 0
        && stored.metadata.finalizers.iter().any(|it| it == FINALIZER)
}

/// Returns the items that an inventory lacks, among those of some targets and of `unlisted` objects.
pub fn missing_items(inventory: &Inventory, targets: Vec<Desired>, unlisted: Vec<Item>) -> Vec<Item> {
    let mut known: BTreeSet<_> = inventory.items().map(key).collect();
    let item = |Desired { object, tenant, origin, policy, .. }| {
        let identity = Identity::of(&object)?;
        Some(Item { state: unproven(&identity, policy), identity, tenant, origin, slot: 0 })
    };
    targets.into_iter().filter_map(item).chain(unlisted).filter(|item| known.insert(key(item))).collect()
}
