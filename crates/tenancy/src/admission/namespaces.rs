//! Tenant membership of namespaces: assignment on creation, and who may change or delete a namespace.
//!
//! [`validate`] does not rely on [`mutate`] having run.

use super::components::is_part_of_the_cluster;
use crate::api::TENANTS;
use crate::api::labels::{CONTROLLER, FORMER_TENANT, MANAGED_BY, TENANT_LABELS};
use crate::api::matching::regex;
use crate::api::objects::OwnerReference;
use crate::api::subject::{is_superuser, split_account};
use crate::api::tenant::Tenant;
use crate::generated::reference;
use crate::index::{TENANT_LABEL, is_owned_by, is_terminating};
use crate::shared::Shared;
use crate::tenant::owners::{self, is_owner, is_tenant_user};
use crate::trust::marks;
use client::resources::NAMESPACES;
use object::Value;
use parking_lot::Mutex;
use runtime::admission::Request;
use runtime::internal::Semantics;
use runtime::internal::controller::{Error, Live};
use runtime::status::is_deleted;
use std::collections::BTreeSet;
use std::sync::Arc;

const NO_TENANT: &str = "You do not have any Tenant assigned: please, reach out to the system administrators";

/// Assigns a new namespace to a tenant, and keeps the label and the owner reference of an existing one consistent.
pub(super) fn mutate(shared: &Shared, request: &Request<'_>, namespace: &mut Value) -> Result<bool, String> {
    if is_exempt(shared, request) || !request.subresource.is_empty() {
        return Ok(false);
    }
    let before = namespace.metadata().cloned();
    let find = |name: Option<&str>| shared.tenancy.tenants.get("", name?);
    let (requested, is_administrator) = (tenant_label(namespace), owners::is_administrator(shared, request));
    match request.old {
        // An owner gets a namespace in her tenant even if she has every permission, as a GitOps controller may.
        None if requested.is_none() && !shared.is_named_administrator(request) => {
            if let Some(tenant) = choose_tenant(shared, request, namespace)? {
                assign(namespace, Some(&tenant.object));
            }
        }
        // A reference to a Tenant that a restore has not reached yet would delete the namespace.
        None if requested.is_some() => assign(namespace, find(requested).as_deref()),
        None => {}
        Some(old) if is_administrator && requested != tenant_label(old) => {
            // An administrator releases a namespace by removing the label and the reference; for a superuser, the label suffices.
            let referenced = references(namespace).first().map(|owner| owner.name).filter(|_| !is_superuser(request));
            let tenant = find(requested.or(referenced));
            assign(namespace, tenant.as_deref());
        }
        Some(old) => {
            // A write that drops only one of the two, such as a replace, keeps the namespace in its tenant.
            let current = find(tenant_label(old)).filter(|tenant| is_owned_by(old, tenant));
            // Outsiders who change the label are rejected by `validate` instead.
            let restores_label = is_administrator || is_tenant_user(shared, request);
            // An administrator who removes only the reference keeps the namespace from being deleted with the Tenant.
            let is_spared = is_administrator && drops_reference(request, namespace);
            if let Some(tenant) = current
                .filter(|_| !is_spared)
                .filter(|tenant| requested == Some(tenant.name()) || restores_label && is_owned_by(namespace, tenant))
            {
                assign(namespace, Some(&tenant));
            }
        }
    }
    Ok(before.as_ref() != namespace.metadata())
}

/// Returns the name of the tenant that [`mutate`] would put a namespace in.
pub(super) fn intended_tenant(shared: &Shared, request: &Request<'_>, namespace: &Value) -> Option<String> {
    if is_exempt(shared, request) || !request.subresource.is_empty() {
        return None;
    }
    let mut namespace = namespace.clone();
    mutate(shared, request, &mut namespace).ok()?;
    tenant_label(&namespace).map(str::to_owned)
}

/// Returns a warning if mutation has restored the owner reference that the `submitted` namespace lacked, or could not add one.
pub fn restoration_warning(request: &Request<'_>, submitted: &Value, mutated: &Value) -> Option<String> {
    let tenant = tenant_label(mutated).filter(|_| super::is(request, &NAMESPACES))?;
    if request.old.and_then(tenant_label) != Some(tenant) && references(mutated).is_empty() {
        return Some(format!(
            "the Tenant {tenant} does not exist or is being deleted, so the namespace has no owner reference, and is not deleted with a Tenant of that name"
        ));
    }
    let is_restored = drops_reference(request, submitted);
    let owner = references(mutated).into_iter().next().filter(|_| is_restored)?;
    Some(format!(
        "the owner reference to the Tenant {} was kept, so the namespace is deleted with it; only administrators can remove it",
        owner.name
    ))
}

/// Returns whether an update leaves a namespace in its tenant, but removes the owner reference.
pub(super) fn drops_reference(request: &Request<'_>, namespace: &Value) -> bool {
    request.old.is_some_and(|old| {
        tenant_label(old) == tenant_label(namespace) && !references(old).is_empty() && references(namespace).is_empty()
    })
}

/// Checks a write to a namespace or to one of its subresources.
pub(super) fn validate(
    shared: &Shared,
    registered: &Mutex<BTreeSet<String>>,
    request: &Request<'_>,
    namespace: Option<&Value>,
) -> Result<(), String> {
    if !is_superuser(request) || shared.is_controller(request.user) {
        check_reserved(shared, registered, request.old, namespace)?;
    }
    if is_exempt(shared, request) || is_superuser(request) {
        return Ok(());
    }
    namespace.into_iter().try_for_each(|namespace| super::bookkeeping::validate(request, namespace))?;
    let is_administrator = owners::is_administrator(shared, request);
    let is_released =
        |new: &Value| request.old.is_some_and(|old| old.label(FORMER_TENANT).is_some()) && !marks::has_had_tenant(new);
    if shared.trust.namespace_decides() && namespace.is_some_and(is_released) && !is_administrator {
        return Err(format!("only administrators can remove the label {FORMER_TENANT}"));
    }
    let is_confined = !is_administrator && is_tenant_user(shared, request);
    let is_strict = shared.semantics >= Semantics::V0_5;
    let tenant = shared.tenancy.of(namespace.or(request.old).unwrap_or(&Value::Null))?;
    let owns = tenant.as_ref().is_some_and(|tenant| is_owner(shared, tenant, request));
    // For `--cascade=orphan`, the garbage collector removes the reference, under whatever name it authenticates.
    let is_orphaning = tenant.as_ref().is_some_and(|it| it.is_orphaning());
    match (request.old, namespace) {
        (_, Some(new)) if drops_reference(request, new) && (is_administrator || is_orphaning && !is_confined) => {}
        // A backup tool restores Namespaces before Tenants.
        (None, Some(new)) if is_administrator && is_strict && tenant.is_none() && references(new).is_empty() => {}
        (None, Some(new)) => {
            check_join(new, tenant.as_deref())?;
            match &tenant {
                None if is_confined => return Err(NO_TENANT.to_owned()),
                None => {}
                Some(tenant) if owns || is_administrator => check_name(shared, tenant, new.name())?,
                Some(tenant) => {
                    return Err(format!(
                        "can not assign the desired namespace to a non-owned Tenant: you are not an owner of tenant {:?}",
                        tenant.name()
                    ));
                }
            }
        }
        (Some(old), Some(new)) if tenant_label(old) != tenant_label(new) || references(old) != references(new) => {
            let is_member = |namespace| tenant_label(namespace).is_some() || !references(namespace).is_empty();
            let change = match (is_member(old), is_member(new)) {
                _ if is_terminating(old) => {
                    return Err("namespace tenant ownership can not change during termination".to_owned());
                }
                _ if is_administrator => return check_join(new, tenant.as_deref()),
                (false, _) => "be patched into a tenant",
                (true, false) => "remove tenant ownership",
                (true, true) => "be migrated between tenants",
            };
            return Err(format!(
                "namespace can not {change}: the tenant of a namespace is changed by administrators only"
            ));
        }
        (Some(_), Some(_)) if is_confined && !owns => {
            let why = if tenant.is_some() {
                "denied patch request for this namespace"
            } else {
                "namespace is not owned by any tenant"
            };
            return Err(format!("{why}: you may change only the namespaces of your tenants"));
        }
        _ => {}
    }
    match tenant.filter(|tenant| tenant.spec.cordoned && !request.old.is_some_and(is_terminating)) {
        Some(tenant) if is_confined || owns && !is_administrator => {
            Err(format!("tenant {:?} is cordoned: its namespaces cannot be created, changed or deleted", tenant.name()))
        }
        _ => Ok(()),
    }
}

/// Labels an object with the tenant of its namespace. Returns whether the object changed.
pub(super) fn stamp(shared: &Shared, request: &Request<'_>, object: &mut Value) -> bool {
    if request.namespace.is_empty() || !request.subresource.is_empty() || object.metadata().is_none() {
        return false;
    }
    if names_its_generator(shared, request, object) {
        return false;
    }
    let Some(tenant) = shared.tenancy.tenant_of(request.namespace) else { return false };
    let mut changed = false;
    for label in TENANT_LABELS {
        if object.label(label) != Some(&tenant) {
            object.set_at(&["metadata", "labels", label], tenant.as_str().into());
            changed = true;
        }
    }
    changed
}

/// Returns whether [`stamp`] has changed the tenant label of a stored object.
pub(super) fn changes_stamp(shared: &Shared, request: &Request<'_>, object: &Value) -> bool {
    let label = object.label(TENANT_LABEL);
    request.subresource.is_empty()
        && label.is_some()
        && request.old.is_some_and(|old| old.label(TENANT_LABEL) != label)
        && shared.tenancy.tenant_of(request.namespace).is_some()
        && !names_its_generator(shared, request, object)
}

/// Checks a changed tenant label against the live namespace. A replica with a late cache would undo the relabelling after a move.
pub(super) async fn confirm_stamp(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), Error> {
    let live = Live::read(&shared.client.api(&NAMESPACES), "", request.namespace).await?;
    if live.is_none_or(|live| live.label(TENANT_LABEL) == object.label(TENANT_LABEL)) {
        return Ok(());
    }
    Err(Error::transient(format!("the manager has not observed the move of {} yet; try again", request.namespace)))
}

/// Returns whether an object has the labels of the Tenant that generated it. They identify it after its namespace has moved.
fn names_its_generator(shared: &Shared, request: &Request<'_>, object: &Value) -> bool {
    let is_generated = |it: &Value| it.label(MANAGED_BY) == Some(CONTROLLER) && it.label(TENANT_LABEL).is_some();
    let is_kept =
        |old: &Value| is_generated(old) && TENANT_LABELS.iter().all(|key| old.label(key) == object.label(key));
    let is_written =
        || shared.is_controller(request.user) && OwnerReference::of(object).any(|it| it.kind == TENANTS.kind);
    is_generated(object) && (request.old.is_some_and(is_kept) || is_written())
}

/// Returns whether the manager or a component of the cluster sent the request.
pub(super) fn is_exempt(shared: &Shared, request: &Request<'_>) -> bool {
    shared.is_controller(request.user) || is_part_of_the_cluster(request.user)
}

/// Returns the user's only tenant, or else the one whose name is the longest prefix of the namespace's.
fn choose_tenant(shared: &Shared, request: &Request<'_>, namespace: &Value) -> Result<Option<Arc<Tenant>>, String> {
    let mut owned = shared.tenancy.parsed();
    owned.retain(|tenant| !tenant.is_deleted() && is_owner(shared, tenant, request));
    if owned.len() <= 1 {
        return Ok(owned.pop());
    }
    let name = if namespace.name().is_empty() { namespace.meta_str("generateName") } else { namespace.name() };
    let closest = owned.into_iter().filter(|tenant| has_prefix(tenant, name)).max_by_key(|tenant| tenant.name().len());
    closest.map(Some).ok_or_else(|| {
        format!("Unable to assign namespace to tenant: you own several tenants. Set the label {TENANT_LABEL}, or start the name with the tenant's")
    })
}

/// Checks that the tenant that a namespace names accepts it, and that it references no other.
fn check_join(namespace: &Value, tenant: Option<&Tenant>) -> Result<(), String> {
    let uid = tenant.map(Tenant::uid);
    match (tenant_label(namespace), tenant) {
        (Some(name), None) => Err(format!("tenant {name:?} not found")),
        (_, Some(tenant)) if tenant.is_deleted() => {
            Err("tenant is terminating and does not accept new namespaces".to_owned())
        }
        _ if references(namespace).iter().any(|owner| Some(owner.uid) != uid) => {
            Err("tenant label and ownerReference must both be set consistently or both be absent".to_owned())
        }
        _ => Ok(()),
    }
}

/// Returns the `registered` namespaces, and those that tenancy itself trusts.
pub(super) fn reserved(shared: &Shared, registered: &Mutex<BTreeSet<String>>) -> BTreeSet<String> {
    let configuration = shared.configuration();
    let own = [
        // It holds the manager's ServiceAccount and the quota ledgers.
        crate::quota::ledger::namespace(shared),
        // Admission exempts the ServiceAccounts of the cluster's controllers.
        "kube-system",
        configuration.impersonation.global_default_service_account_namespace.as_str(),
    ];
    let accounts = configuration.administrators.iter().filter_map(|subject| split_account(&subject.name));
    let mut reserved = registered.lock().clone();
    reserved.extend(own.into_iter().chain(accounts.map(|(namespace, _)| namespace)).map(str::to_owned));
    reserved
}

/// Rejects a write by which a reserved namespace would join a tenant.
fn check_reserved(
    shared: &Shared,
    registered: &Mutex<BTreeSet<String>>,
    old: Option<&Value>,
    new: Option<&Value>,
) -> Result<(), String> {
    let joins = |new: &&Value| tenant_label(new).is_some() && tenant_label(new) != old.and_then(tenant_label);
    match new.filter(joins).map(Value::name).filter(|name| reserved(shared, registered).contains(*name)) {
        Some(name) => Err(format!("namespace {name} is reserved for the manager")),
        None => Ok(()),
    }
}

fn check_name(shared: &Shared, tenant: &Tenant, name: &str) -> Result<(), String> {
    let configuration = shared.configuration();
    let protected = &configuration.check()?.protected_namespace_regex;
    if !protected.is_empty() && regex(protected)?.is_match(name) {
        return Err(format!(
            "Creating namespaces with name matching {protected} regexp is not allowed; please, reach out to the system administrators"
        ));
    }
    let is_forced = tenant.spec.force_tenant_prefix.unwrap_or(configuration.force_tenant_prefix);
    if is_forced && !has_prefix(tenant, name) {
        return Err(format!(
            "The Namespace name must start with '{}-' when ForceTenantPrefix is enabled in the Tenant.",
            tenant.name()
        ));
    }
    Ok(())
}

fn has_prefix(tenant: &Tenant, name: &str) -> bool {
    name.strip_prefix(tenant.name()).is_some_and(|rest| rest.starts_with('-'))
}

fn tenant_label(namespace: &Value) -> Option<&str> {
    namespace.label(TENANT_LABEL).filter(|name| !name.is_empty())
}

fn references(namespace: &Value) -> Vec<OwnerReference<'_>> {
    OwnerReference::of(namespace).filter(OwnerReference::is_tenant).collect()
}

/// Makes `tenant` the only Tenant that a namespace references, and sets the label. The cache must have caught up with it.
fn assign(namespace: &mut Value, tenant: Option<&Value>) {
    let is_kept = |owner: &OwnerReference<'_>| {
        tenant.is_some_and(|it| owner.uid == it.meta_str("uid") && owner.name == it.name())
    };
    let kept = OwnerReference::all(namespace).filter(|(owner, _)| !owner.is_tenant() || is_kept(owner));
    let mut owners: Vec<Value> = kept.map(|(_, entry)| entry.clone()).collect();
    // A reference to a Tenant that is being deleted would delete the namespace.
    let lacks_reference = !references(namespace).iter().any(is_kept);
    owners.extend(tenant.filter(|it| lacks_reference && !is_deleted(it)).map(|it| reference(&TENANTS, it)));
    if !owners.iter().eq(OwnerReference::all(namespace).map(|(_, entry)| entry)) {
        namespace.set_at(&["metadata", "ownerReferences"], owners.into());
    }
    if let Some(tenant) = tenant {
        namespace.set_at(&["metadata", "labels", TENANT_LABEL], tenant.name().into());
    }
}
