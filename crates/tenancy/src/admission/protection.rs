//! Only the controller and the execution account may change a protected object.
//!
//! An object is protected by the inventory of a live parent. Labels neither protect nor authorize, and users may not set them.

use super::components::is_part_of_the_cluster;
use crate::api::metadata::Field;
use crate::api::replication::{Page, Status};
use crate::api::{INVENTORY_PAGES, PERMITS};
use crate::index::is_terminating;
use crate::permit::record::phase;
use crate::permit::{Phase, controller as permit_controller};
use crate::resources::boundary::is_restricted;
use crate::resources::identity::Account;
use crate::resources::pages;
use crate::resources::principal::{TENANT_USERS, is_tenant_principal, principal_of};
use crate::shared::{REPLICATION_PREFIX, Shared};
use crate::tenant::owners::is_administrator;
use client::Cache;
use client::cache::Selection;
use keeper::internal::prune::{APPROVE, KEEP, RELEASE, is_generated};
use keeper::{Item, ObjectKey};
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;
use runtime::internal::Semantics;
use runtime::internal::confinement::is_confined;
use runtime::internal::typed;
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;

/// The index of parents by the targets that they protect.
const BY_PROTECTED: &str = "protected";
/// The index of parents by the targets that they are about to write for the first time.
const BY_PENDING: &str = "pending";
/// The index of parents by the targets that they have failed to update.
const BY_FAILED: &str = "failed";
/// The index of parents by the targets whose release is waiting or held.
const BY_LEAVING: &str = "leaving";
/// The field in which a cached parent stores digests of the objects that it protects or is about to write.
const DIGESTS: &str = "protects";
const PENDING: &str = "pends";
const FAILED: &str = "fails";
const LEAVING: &str = "leaves";
/// Where a cached parent notes that its inventory continues in pages.
const PAGED: &str = "isPaged";
/// The label by which a protected object is known.
pub(super) const PROTECTED_BY: &str = "projectcapsule.dev/protected-by";
/// The prefix of the markers of individual controllers.
pub(super) const MARKER: &str = "protection.projectcapsule.dev/";

/// Indexes a cache of parents or of their pages by their targets.
pub(crate) fn index_parents(cache: &Cache) {
    cache.index(BY_PROTECTED, protected);
    cache.index(BY_PENDING, pending);
    cache.index(BY_FAILED, |parent| noted(parent, FAILED, has_failed));
    cache.index(BY_LEAVING, |parent| noted(parent, LEAVING, is_leaving));
}

/// Opens the cache of InventoryPages as soon as a replication has some.
pub(crate) fn watch_pages(shared: &Arc<Shared>) {
    for parents in [&shared.tenant_resources, &shared.global_tenant_resources] {
        let shared = Arc::downgrade(shared);
        parents.subscribe(move |change| {
            let Some(shared) = shared.upgrade().filter(|_| change.object().sub("status").flag(PAGED)) else { return };
            shared.inventory_pages.get_or_init(|| {
                let cache = Cache::open_reduced(shared.client.api(&INVENTORY_PAGES), Selection::default(), reduce_page);
                index_parents(&cache);
                cache
            });
        });
    }
}

/// The targets that a parent protects, as the index knows them: digests in base 16.
fn protected(parent: &Value) -> Vec<String> {
    noted(parent, DIGESTS, is_protected)
}

/// Returns the targets that a parent has recorded and is about to write for the first time, or has just written. Their
/// markers show whether it protects them.
fn pending(parent: &Value) -> Vec<String> {
    noted(parent, PENDING, is_pending)
}

fn noted(parent: &Value, member: &str, is: fn(&Item) -> bool) -> Vec<String> {
    let noted = parent.at(&["status", member]).and_then(Value::as_array);
    let digests =
        noted.map_or_else(|| digests(&items(parent), is), |noted| noted.iter().filter_map(Value::as_int).collect());
    digests.into_iter().map(|digest| format!("{digest:x}")).collect()
}

fn is_protected(item: &Item) -> bool {
    item.state.policy.map_or(item.state.created, |policy| policy.protect)
}

fn has_failed(item: &Item) -> bool {
    item.state.created && item.state.ready == Some(false)
}

/// Only a release that waits or is held makes the state of an applied item unknown.
fn is_leaving(item: &Item) -> bool {
    item.state.ready.is_none() && item.state.last_apply.is_some()
}

fn is_pending(item: &Item) -> bool {
    !item.state.created && (item.state.policy.is_none() || item.state.last_apply.is_none())
}

/// Reduces a parent for the cache. Digests of the protected objects replace the inventory, which is by far its largest
/// part.
pub(crate) fn reduce(parent: &mut Value) {
    let (items, Some(status)) = (items(parent), parent.get("status")) else { return };
    if typed::read(status).is_ok_and(|status: Status| status.is_paged()) {
        parent.set_at(&["status", PAGED], true.into());
    }
    parent.remove_at(&["status", "processedItems"]);
    for (member, is) in [
        (DIGESTS, is_protected as fn(&Item) -> bool),
        (PENDING, is_pending),
        (FAILED, has_failed),
        (LEAVING, is_leaving),
    ] {
        let digests: Vec<Value> = digests(&items, is).into_iter().map(Value::Int).collect();
        parent.set_at(&["status", member], digests.into());
    }
}

/// Reduces a page to the same form as a parent.
fn reduce_page(page: &mut Value) {
    let items = page.remove_at(&["spec", "processedItems"]).unwrap_or_default();
    page.set_at(&["status", "processedItems"], items);
    reduce(page);
}

fn items(parent: &Value) -> Vec<Item> {
    Item::read_all(parent.at(&["status", "processedItems"]))
}

fn digests(items: &[Item], is: fn(&Item) -> bool) -> Vec<i64> {
    items.iter().filter(|item| is(item)).map(|item| digest(&item.identity.object())).collect()
}

fn digest(object: &ObjectKey) -> i64 {
    let mut hasher = DefaultHasher::new();
    object.hash(&mut hasher);
    hasher.finish().cast_signed()
}

/// Whether somebody may write an object.
pub(super) fn check(shared: &Shared, request: &Request<'_>, object: Option<&Value>) -> Result<(), String> {
    if is_harmless(request, object) || shared.is_controller(request.user) || is_part_of_the_cluster(request.user) {
        return Ok(());
    }
    let is_account = is_tenant_principal(request) || shared.is_account(request.user);
    // A backup of a protected object has the labels.
    let is_restore = request.operation == "CREATE" && is_administrator(shared, request);
    if let Some(object) = object.filter(|_| !is_account && !is_restore) {
        forged(request.old, object)?;
        super::permit_records::check_revival(request.old, object)?;
    }
    if let Some(object) = object.filter(|_| !is_administrator(shared, request)) {
        super::permit_records::check(request.old, object, is_account)?;
    }
    if request.operation == "CREATE" && request.subresource.is_empty() {
        return Ok(());
    }
    let old = request.old.unwrap_or(&Value::Null);
    if request.operation == "DELETE" && !request.namespace.is_empty() {
        let namespace = shared.tenancy.namespace(request.namespace);
        if namespace.is_none_or(|n| is_terminating(&n)) {
            return Ok(());
        }
    }
    if request.operation == "DELETE" && (request.group, request.resource) == ("", "serviceaccounts") {
        referenced(shared, request)?;
    }
    let target = ObjectKey {
        group: request.group.into(),
        kind: request.kind.into(),
        namespace: request.namespace.into(),
        name: request.name.into(),
    };
    let key = format!("{:x}", digest(&target));
    if request.operation == "DELETE" && is_administrator(shared, request) && is_replaceable(shared, &key) {
        return Ok(());
    }
    // No rendering brings generated values back, so an administrator has to restore them, and may decide about data.
    let is_rescue = || {
        is_generated(&target, old)
            || request.subresource.is_empty() && object.is_some_and(|new| changes_only_records(old, new))
    };
    if request.operation == "UPDATE" && is_administrator(shared, request) && is_rescue() {
        return Ok(());
    }
    let parents = indexed(shared, BY_PROTECTED, &key);
    let Some(parent) = parents.first() else { return unrecorded(shared, request, old, &target, &key) };
    if is_account && parents.iter().any(|parent| is_sender(request, account(shared, parent))) {
        return Ok(());
    }
    let message = refusal(kind(parent), &client::cache::key(parent));
    let heirs = if is_account && request.operation == "UPDATE" { heirs(shared, request, &key) } else { Vec::new() };
    if heirs.is_empty() {
        return Err(message);
    }
    // A member could otherwise take, and then delete, an object that an administrator is moving or has not approved for
    // deletion.
    let is_members = |parent: &Arc<Value>| is_restricted(parent) && is_confined(parent);
    if heirs.iter().any(|heir| is_trusted(heir)) || all_indexed(shared, BY_PROTECTED, &key).iter().all(is_members) {
        return Ok(());
    }
    Err(format!("{message}; an administrator must orphan it before a tenant member can adopt it"))
}

/// Returns whether an administrator may delete a protected object in order to replace it. Some changes, such as those of immutable
/// fields, can be applied only to a new object. A backup tool skips an object that exists, and a cordoned parent leaves room for it.
fn is_replaceable(shared: &Shared, key: &str) -> bool {
    let parents = all_indexed(shared, BY_PROTECTED, key);
    let is_cordoned = !parents.is_empty() && parents.iter().all(|parent| parent.sub("spec").flag("cordoned"));
    !indexed(shared, BY_FAILED, key).is_empty() || is_cordoned && shared.semantics >= Semantics::V0_5
}

/// Returns the parents for which a request takes an object over from those that are releasing it. Those wait for an heir, so
/// their protection must not keep it out.
fn heirs(shared: &Shared, request: &Request<'_>, key: &str) -> Vec<Arc<Value>> {
    let name = |parent: &Arc<Value>| (kind(parent).to_owned(), client::cache::key(parent));
    let leaving: Vec<_> = all_indexed(shared, BY_LEAVING, key).iter().map(name).collect();
    let mut staying = all_indexed(shared, BY_PROTECTED, key);
    staying.retain(|parent| !leaving.contains(&name(parent)));
    if staying.is_empty() {
        staying = all_indexed(shared, BY_PENDING, key);
    }
    let mut heirs = most_privileged(staying, |parent| is_restricted(parent));
    heirs.retain(|parent| is_sender(request, account(shared, parent)));
    heirs
}

/// Returns whether an administrator has written a parent's declaration. A permit with a ServiceAccount is not labeled
/// if its template is a member's.
fn is_trusted(parent: &Value) -> bool {
    !is_restricted(parent) || kind(parent) != PERMITS.kind && !is_confined(parent)
}

/// Between the write of an object and the record of its outcome in a status, the keeper knows which parents protect a
/// marked object. If another replica does the work, the record from before the write shows that.
fn unrecorded(
    shared: &Shared,
    request: &Request<'_>,
    old: &Value,
    target: &ObjectKey,
    key: &str,
) -> Result<(), String> {
    if !Field::Labels.of(old).keys().any(|label| label.starts_with(MARKER)) {
        return Ok(());
    }
    let parents = most_privileged(shared.protectors(target), |parent| shared.keeper.is_restricted(parent));
    match parents.first() {
        Some(parent) if !parents.iter().any(|parent| is_sender(request, shared.impersonated_for(parent))) => {
            let (kind, name) = described(parent);
            Err(refusal(kind, name))
        }
        Some(_) => Ok(()),
        None if shared.inventory_pages.get().is_some_and(|pages| !pages.is_synced()) => {
            Err("the manager has not read the InventoryPages yet; try again".to_owned())
        }
        None => {
            let pending = indexed(shared, BY_PENDING, key);
            match pending.first() {
                Some(parent) if !pending.iter().any(|parent| is_sender(request, account(shared, parent))) => {
                    Err(refusal(kind(parent), &client::cache::key(parent)))
                }
                _ => Ok(()),
            }
        }
    }
}

/// Returns the most privileged parents whose inventory protects an object.
pub(super) fn protectors(shared: &Shared, object: &ObjectKey) -> Vec<Arc<Value>> {
    indexed(shared, BY_PROTECTED, &format!("{:x}", digest(object)))
}

fn indexed(shared: &Shared, index: &str, key: &str) -> Vec<Arc<Value>> {
    most_privileged(all_indexed(shared, index, key), |parent| is_restricted(parent))
}

fn all_indexed(shared: &Shared, index: &str, key: &str) -> Vec<Arc<Value>> {
    let mut parents: Vec<_> = shared.parents().iter().flat_map(|cache| cache.indexed(index, key)).collect();
    for page in shared.inventory_pages.get().map(|pages| pages.indexed(index, key)).unwrap_or_default() {
        let reference = typed::read::<Page>(&page).unwrap_or_default().spec.parent;
        let counts = |parent: &Arc<Value>| {
            page.label(pages::PARENT) == Some(parent.meta_str("uid")) && parent.sub("status").flag(PAGED)
        };
        parents.extend(shared.replication(&reference.namespace, &reference.name).filter(counts));
    }
    parents
}

/// Drops the restricted parents if there are others, so that declaring an object does not entitle an account to change it.
fn most_privileged<T>(mut parents: Vec<T>, is_restricted: impl Fn(&T) -> bool) -> Vec<T> {
    if !parents.iter().all(&is_restricted) {
        parents.retain(|parent| !is_restricted(parent));
    }
    parents
}

/// The kind and the place of a parent that the keeper knows by this key.
fn described(key: &str) -> (&'static str, &str) {
    match (key.strip_prefix(REPLICATION_PREFIX), key.strip_prefix(permit_controller::PREFIX)) {
        (Some(name), _) if name.contains('/') => ("TenantResource", name),
        (Some(name), _) => ("GlobalTenantResource", name),
        (None, Some(name)) => ("ResourcePermit", name),
        (None, None) => ("parent", key),
    }
}

fn kind(parent: &Value) -> &str {
    parent.str_at(&["kind"]).unwrap_or("parent")
}

fn refusal(kind: &str, name: &str) -> String {
    let managed = match kind {
        "GlobalTenantResource" => " (managed by a global capsule replication)",
        "TenantResource" => " (managed by a tenant capsule replication)",
        _ => "",
    };
    format!("protected by {kind} {name}; only the controller or its service account may change it{managed}")
}

/// Returns whether a request to a subresource leaves the object's desired state alone.
fn is_harmless(request: &Request<'_>, object: Option<&Value>) -> bool {
    let is_workload = request.user.starts_with("system:serviceaccount:");
    let is_unchanged =
        |field: &&str| request.old.map(|o| o.at(&["metadata", field])) == object.map(|o| o.at(&["metadata", field]));
    match request.subresource {
        "token" => true,
        // Schedulers and operators must be able to do their work. A status update can also carry metadata.
        "binding" => is_workload,
        "status" => is_workload && ["labels", "annotations", "ownerReferences", "finalizers"].iter().all(is_unchanged),
        _ => request.operation == "CONNECT",
    }
}

/// Returns whether an update changes nothing but the decisions about data, or the field managers that a backup tool puts back.
fn changes_only_records(old: &Value, new: &Value) -> bool {
    let rest = |object: &Value| {
        let (mut rest, mut annotations) = (object.clone(), Field::Annotations.of(object).clone());
        annotations.retain(|key, _| ![KEEP, APPROVE, RELEASE].contains(&key));
        rest.set_at(&["metadata", "annotations"], annotations.into());
        rest.remove_at(&["metadata", "managedFields"]);
        rest
    };
    rest(old) == rest(new)
}

/// Rejects a request that adds or removes marks that only the manager may set.
fn forged(old: Option<&Value>, object: &Value) -> Result<(), String> {
    for (label, value) in Field::Labels.of(object).iter() {
        let is_mark = label == PROTECTED_BY || label.starts_with(MARKER);
        if is_mark && old.and_then(|o| o.label(label)) != value.as_str() {
            return Err(format!("the label {label} is set by the controller only"));
        }
    }
    Ok(())
}

/// Returns the user that writes for a parent, unless that is the manager.
fn account(shared: &Shared, parent: &Value) -> Option<String> {
    let key = (kind(parent) != PERMITS.kind).then(|| format!("{REPLICATION_PREFIX}{}", client::cache::key(parent)));
    let current = key.and_then(|key| shared.impersonated_for(&key));
    current.or_else(|| principal_of(parent, Account::recorded(parent), &shared.tenancy).user())
}

/// Returns whether a request comes from the principal with a user name.
fn is_sender(request: &Request<'_>, principal: Option<String>) -> bool {
    principal
        .is_some_and(|user| user == request.user && (!user.starts_with(TENANT_USERS) || is_tenant_principal(request)))
}

/// Whether a service account still works for somebody.
fn referenced(shared: &Shared, request: &Request<'_>) -> Result<(), String> {
    let user = format!("system:serviceaccount:{}:{}", request.namespace, request.name);
    if shared.is_controller(&user) {
        return Ok(());
    }
    for cache in shared.parents() {
        for parent in cache.list() {
            if account(shared, &parent).as_deref() == Some(&user) && phase(&parent) != Phase::Expired {
                let kind = kind(&parent);
                return Err(format!("the service account is used by {kind} {}", client::cache::key(&parent)));
            }
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    #[test]
    fn a_parent_protects_what_its_policy_says_or_what_it_once_made() {
        let parent = yaml::parse(
            b"status: {processedItems: [{kind: A, version: v1, name: a, namespace: ns, status: {lastApply: x, policy: {protect: true}}}, {kind: A, version: v1, name: b, status: {created: true, policy: {protect: false}}}, {group: g, kind: C, version: v1, name: c, status: {created: true, clusterScoped: true}}, {kind: A, version: v1, name: d, status: {}}, {kind: A, version: v1, name: e, status: {policy: {protect: false}}}]}",
        )
        .unwrap();
        let key = |group: &str, kind: &str, namespace: &str, name: &str| {
            let [group, kind, namespace, name] = [group, kind, namespace, name].map(Into::into);
            format!("{:x}", digest(&ObjectKey { group, kind, namespace, name }))
        };
        let expected = [key("", "A", "ns", "a"), key("g", "C", "", "c")];
        assert_eq!(protected(&parent), expected);
        assert_eq!(pending(&parent), [key("", "A", "", "d"), key("", "A", "", "e")]);
        let mut reduced = parent.clone();
        reduce(&mut reduced);
        assert_eq!(pending(&reduced), pending(&parent));
        assert_eq!((protected(&reduced), reduced.at(&["status", "processedItems"])), (expected.to_vec(), None));
    }

    #[test]
    fn marks_cannot_be_forged() {
        let with = |labels: &str| yaml::parse(format!("metadata: {{labels: {labels}}}").as_bytes()).unwrap();
        let marked = with("{projectcapsule.dev/protected-by: replications}");
        assert!(forged(None, &marked).is_err());
        assert!(forged(Some(&with("{}")), &with("{protection.projectcapsule.dev/resource-permit: 'true'}")).is_err());
        assert!(forged(Some(&marked), &marked).is_ok());
        assert!(forged(None, &with("{team: a}")).is_ok());
    }
}
