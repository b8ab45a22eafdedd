//! Which of a parent's objects are in a namespace that has left its tenant, or has outlived it. Reads only the caches.

use super::targets::NO_TENANT;
use crate::api::PERMITS;
use crate::api::labels::{FORMER_TENANT, REQUESTED_IN};
use crate::api::replication::{Scope, Stored};
use crate::index::{TENANT_LABEL, Tenancy};
use crate::resources::boundary::is_restricted;
use keeper::internal::namespace_of;
use keeper::internal::removal::{Standing, is_container};
use keeper::{Identity, Item};
use object::Value;

/// Returns the relation of an item's namespace to a replication or permit. `is_confined` is set if that acts as its
/// tenant.
pub fn standing(tenancy: &Tenancy, parent: &Value, scope: Scope, is_confined: bool, item: &Item) -> Standing {
    let namespace = tenancy.namespace(namespace_of(&item.identity));
    let current = namespace.as_ref().and_then(|namespace| namespace.label(TENANT_LABEL));
    // A permit does not follow its namespace into another tenant. It ends early, so none of its data was meant to go yet.
    let is_permit = Identity::of(parent).is_some_and(|id| id.kind.kind == PERMITS.kind);
    let home = tenancy.tenant_of(parent.namespace());
    let origin =
        parent.annotation(REQUESTED_IN).filter(|origin| is_permit && home.as_ref().is_some_and(|now| now != origin));
    let own = origin.map(str::to_owned).or(home);
    // An administrator's permit template can name any namespace outside the tenants.
    let is_bound = is_restricted(parent) || own.is_some() && current.is_some();
    let is_apart = is_bound && namespace.is_some() && current != own.as_deref();
    let was_member = scope == Scope::Namespace && !item.identity.namespace.is_empty()
        || namespace.as_ref().is_some_and(|namespace| namespace.label(FORMER_TENANT).is_some());
    let has_left = namespace.is_some() && current.map_or(was_member, |tenant| tenant != item.tenant);
    let has_lost_tenant = has_tenant(item) && (has_left || tenancy.tenant(&item.tenant).is_none());
    match (is_apart, has_lost_tenant) {
        (true, _) if is_confined && current.is_some() => Standing::Foreign,
        // What a permit has merged into a Namespace or a Tenant is no data, and may grant access.
        _ if is_permit && !item.state.created && is_container(&item.identity.object()) => Standing::Own,
        (false, false) if origin.is_none() => Standing::Own,
        _ => Standing::Departed,
    }
}

/// Returns whether an item was rendered for a tenant.
pub fn has_tenant(item: &Item) -> bool {
    !["", NO_TENANT].contains(&item.tenant.as_str())
}

/// Returns whether an item's namespace is no longer in the tenant for which the item was rendered, so that the item is
/// released even if nothing can be rendered. For a TenantResource, [`has_departed`] decides about a namespace without a tenant.
pub fn has_moved(tenancy: &Tenancy, stored: &Stored, item: &Item) -> bool {
    let Some(namespace) = tenancy.namespace(&item.identity.namespace).filter(|_| has_tenant(item)) else {
        return false;
    };
    match (stored.scope(), namespace.label(TENANT_LABEL)) {
        (Scope::Namespace, None) => stored.metadata.namespace.is_empty(),
        (Scope::Namespace, Some(tenant)) => tenant != item.tenant,
        (Scope::Tenant, Some(tenant)) => tenant != item.tenant && !stored.spec.names(namespace.name()),
        (Scope::Tenant | Scope::None, _) => false,
    }
}

/// Returns whether an item is outside the tenant of its TenantResource. One without a tenant keeps the items that have not moved.
pub fn has_departed(tenancy: &Tenancy, parent: &Value, item: &Item) -> bool {
    let [home, namespace] = [parent.namespace(), &item.identity.namespace].map(|name| tenancy.namespace(name));
    let (Some(home), Some(namespace)) = (home, namespace) else { return false };
    let (own, tenant) = (home.label(TENANT_LABEL), namespace.label(TENANT_LABEL));
    tenant != own && (own.is_some() || tenant != Some(&item.tenant))
}
