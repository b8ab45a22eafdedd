//! What becomes of a replication's objects when their namespace leaves its tenant, or outlives it.

use crate::api::replication::{Scope, Stored};
use crate::index::TENANT_LABEL;
use crate::resources::executor::Executor;
use crate::resources::territory::TenantTerritory;
use crate::shared::Shared;
use keeper::internal::{Cleanup, Standing, Territory};
use keeper::{Answer, Cluster, Deletion, Item};
use object::Value;
use std::sync::Arc;

/// Makes a TenantResource orphan its data in namespaces that have left its tenant. A confined one orphans all its objects in
/// another tenant. Any other withdraws its remaining copies, such as credentials.
pub fn spare_foreign(shared: &Shared, parent: &Value, executor: &Executor, items: &mut [Item]) {
    let (rules, is_confined) = (shared.keeper.guard(parent).rules, matches!(executor, Executor::Tenant(_)));
    for item in items.iter_mut().filter(|item| is_foreign(shared, parent, item)) {
        let has_tenant = shared.tenancy.tenant_of(&item.identity.namespace).is_some();
        if rules.bears_data(&item.identity.object()) || has_tenant && is_confined {
            orphan(item);
        }
    }
}

/// Makes a replication orphan its data in namespaces that have moved or have outlived their Tenant. `is_kept` excepts the
/// items that the replication may still declare for the new tenant.
pub fn spare_moved(
    shared: &Shared,
    parent: &Value,
    stored: &Stored,
    items: &mut [Item],
    is_kept: impl Fn(&Item) -> bool,
) {
    let rules = shared.keeper.guard(parent).rules;
    for item in items.iter_mut().filter(|item| rules.bears_data(&item.identity.object())) {
        if has_lost_tenant(shared, stored, item) && !is_kept(item) {
            orphan(item);
        }
    }
}

/// Returns whether an item and its replication no longer share the tenant for which it was rendered. [`spare_foreign`] or
/// [`spare_moved`] then orphans its data, unless it has an heir.
pub fn is_stranded(shared: &Shared, parent: &Value, stored: &Stored, item: &Item) -> bool {
    is_foreign(shared, parent, item) || has_lost_tenant(shared, stored, item)
}

/// Returns whether an item of a TenantResource is in a namespace of another tenant than the TenantResource, or of none.
fn is_foreign(shared: &Shared, parent: &Value, item: &Item) -> bool {
    !parent.namespace().is_empty()
        && shared.tenancy.namespace(&item.identity.namespace).is_some_and(|namespace| {
            namespace.label(TENANT_LABEL) != shared.tenancy.tenant_of(parent.namespace()).as_deref()
        })
}

/// Returns whether the Tenant for which an item was rendered is gone, or no longer has the item's namespace.
fn has_lost_tenant(shared: &Shared, stored: &Stored, item: &Item) -> bool {
    let namespace = shared.tenancy.namespace(&item.identity.namespace);
    let has_left = namespace.is_some_and(|it| it.label(TENANT_LABEL) != Some(&item.tenant));
    is_for_namespace(stored, item) && (has_left || shared.tenancy.tenant(&item.tenant).is_none())
}

/// Returns whether an item's namespace is no longer in the tenant for which the item was rendered. For a TenantResource,
/// [`has_departed`] decides about a namespace without a tenant.
pub fn has_moved(shared: &Shared, stored: &Stored, item: &Item) -> bool {
    is_for_namespace(stored, item)
        && shared.tenancy.namespace(&item.identity.namespace).is_some_and(|namespace| {
            namespace.label(TENANT_LABEL).map_or(stored.metadata.namespace.is_empty(), |tenant| tenant != item.tenant)
        })
}

/// Returns a test for the items of moved namespaces that must go even if nothing can be applied. Other data waits for a pass,
/// which may hand it to the new tenant.
pub fn left_over(shared: &Shared, parent: &Value, stored: &Stored) -> impl Fn(&Item) -> bool {
    let rules = shared.keeper.guard(parent).rules;
    move |item| {
        let is_orphan = item.state.policy.is_some_and(|policy| policy.deletion == Deletion::Orphan);
        has_moved(shared, stored, item) && (is_orphan || !rules.bears_data(&item.identity.object()))
    }
}

/// Returns whether an item was rendered for the namespace that it is in.
fn is_for_namespace(stored: &Stored, item: &Item) -> bool {
    stored.scope() == Scope::Namespace && !item.tenant.is_empty() && !item.identity.namespace.is_empty()
}

/// Returns whether an item is outside the tenant of its TenantResource. One without a tenant keeps the items that have not moved.
pub fn has_departed(shared: &Shared, parent: &Value, item: &Item) -> bool {
    if parent.namespace().is_empty() {
        return false;
    }
    let [home, namespace] = [parent.namespace(), &item.identity.namespace].map(|name| shared.tenancy.namespace(name));
    let (Some(home), Some(namespace)) = (home, namespace) else { return false };
    let (own, tenant) = (home.label(TENANT_LABEL), namespace.label(TENANT_LABEL));
    tenant != own && (own.is_some() || tenant != Some(&item.tenant))
}

/// Returns the cluster that prunes for a tenant's user. Clean-up must finish even if the tenant has lost its permissions.
pub fn releaser(shared: &Shared, parent: &Value, executor: &Executor) -> Option<Box<dyn Cluster>> {
    matches!(executor, Executor::Tenant(_))
        .then(|| cleanup(shared, executor, TenantTerritory::new(&shared.client, parent.namespace())))
}

/// Returns the cluster that releases departed items. A ServiceAccount usually loses its roles along with the namespace.
pub fn withdrawer(shared: &Shared, parent: &Value, executor: &Executor) -> Option<Box<dyn Cluster>> {
    let Executor::Account(_) = executor else { return releaser(shared, parent, executor) };
    Some(cleanup(shared, executor, Departed))
}

fn cleanup(shared: &Shared, executor: &Executor, territory: impl Territory + 'static) -> Box<dyn Cluster> {
    Box::new(Cleanup {
        tenant: Some(Arc::new(executor.client(&shared.client))),
        manager: Arc::new(shared.client.clone()),
        territory: Arc::new(territory),
    })
}

/// The namespaces that have left. Nothing in them may keep a copy alive, because it may grant access.
struct Departed;

impl Territory for Departed {
    fn standing<'a>(&'a self, _: &'a str) -> Answer<'a, Standing> {
        Box::pin(async { Ok(Standing::Open) })
    }
}

fn orphan(item: &mut Item) {
    item.state.policy.get_or_insert_default().deletion = Deletion::Orphan;
}
