//! What becomes of a replication's objects when their namespace leaves its tenant, or outlives it.

use super::{Replication, Scope};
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
    if parent.namespace().is_empty() {
        return;
    }
    let (own, rules) = (shared.tenancy.tenant_of(parent.namespace()), shared.keeper.guard(parent).rules);
    let is_confined = matches!(executor, Executor::Tenant(_));
    for item in items {
        let Some(namespace) = shared.tenancy.namespace(&item.identity.namespace) else { continue };
        let tenant = namespace.label(TENANT_LABEL);
        if tenant != own.as_deref() && (rules.bears_data(&item.identity.object()) || tenant.is_some() && is_confined) {
            orphan(item);
        }
    }
}

/// Makes a GlobalTenantResource orphan its data in namespaces that have left or outlived their Tenant, unless it selects
/// their new one.
pub fn spare_survivors(shared: &Shared, parent: &Value, declared: &Replication, items: &mut [Item]) {
    if !parent.namespace().is_empty() || declared.scope != Scope::Namespace {
        return;
    }
    let (tenancy, rules) = (&shared.tenancy, shared.keeper.guard(parent).rules);
    for item in items.iter_mut().filter(|it| !it.tenant.is_empty()) {
        let Some(namespace) = tenancy.namespace(&item.identity.namespace) else { continue };
        let next = namespace.label(TENANT_LABEL).and_then(|name| tenancy.tenant(name));
        let is_covered = next.is_some_and(|next| next.name() == item.tenant || declared.tenants.matches_object(&next));
        if !is_covered && rules.bears_data(&item.identity.object()) {
            orphan(item);
        }
    }
}

/// Returns whether an item is outside the tenant of its TenantResource. One without a tenant keeps the items that have not moved.
pub fn has_departed(shared: &Shared, parent: &Value, item: &Item) -> bool {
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
