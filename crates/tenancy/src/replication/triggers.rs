//! Queues replications after changes of their dependencies, heirs, tenants, namespaces and default ServiceAccounts.

use super::dependencies::enqueue_dependents;
use crate::index::TENANT_LABEL;
use crate::resources::identity::Defaults;
use crate::shared::Shared;
use client::cache::key;
use client::{Cache, Change};
use object::Value;
use runtime::internal::controller::is_declared_change;
use runtime::status::{generation, is_ready};
use std::collections::BTreeSet;
use std::sync::Arc;

/// Subscribes to the caches.
pub fn subscribe(shared: &Arc<Shared>) {
    let follow = |cache: &Cache, react: fn(&Shared, &Change)| {
        let shared = Arc::downgrade(shared);
        cache.subscribe(move |change| shared.upgrade().iter().for_each(|shared| react(shared, change)));
    };
    for replications in [&shared.tenant_resources, &shared.global_tenant_resources] {
        follow(replications, on_dependency);
        follow(replications, on_heir);
    }
    follow(&shared.tenancy.tenants, on_tenant);
    follow(&shared.tenancy.namespaces, on_namespace);
    follow(&shared.configurations, on_configuration);
    // Subscribing has reported every namespace as new.
    shared.pending.reset();
}

fn on_dependency(shared: &Shared, change: &Change) {
    if change.old.as_deref().is_some_and(is_ready) != change.new.as_deref().is_some_and(is_ready) {
        enqueue_dependents(shared, change.object().namespace(), change.object().name(), None);
    }
}

/// A deletion may be waiting for the replication that was edited or deleted.
fn on_heir(shared: &Shared, change: &Change) {
    if change.old.is_some() && change.old.as_deref().map(generation) != change.new.as_deref().map(generation) {
        shared.keeper.retry_releases();
    }
}

fn on_tenant(shared: &Shared, change: &Change) {
    // Templates read these parts of the status.
    let differs = |field: &&str| {
        let [old, new] = [&change.old, &change.new].map(|it| it.as_ref().and_then(|it| it.at(&["status", field])));
        old != new
    };
    if is_declared_change(change) || ["owners", "classes", "promotions"].iter().any(differs) {
        let tenant = change.object().name();
        let namespaces = shared.tenancy.all_namespaces(tenant);
        enqueue(shared, tenant, &namespaces.iter().map(|it| it.name().to_owned()).collect(), true);
    }
}

fn on_namespace(shared: &Shared, change: &Change) {
    if is_declared_change(change) {
        let name = change.object().name();
        for tenant in change.old.iter().chain(&change.new).filter_map(|it| it.label(TENANT_LABEL)) {
            enqueue(shared, tenant, &BTreeSet::from([name.to_owned()]), change.old.is_some());
        }
        // A replication outside tenants that cannot run a pass may still have items in any namespace.
        let tenant = |it: &Option<Arc<Value>>| it.as_ref().map(|it| it.label(TENANT_LABEL).map(str::to_owned));
        if change.old.is_some() && tenant(&change.old) != tenant(&change.new) {
            let all = shared.global_tenant_resources.list().into_iter().chain(shared.tenant_resources.list());
            for parent in all.filter(|it| shared.tenancy.tenant_of(it.namespace()).is_none()) {
                shared.enqueue_namespaces(&key(&parent), BTreeSet::from([name.to_owned()]), false);
            }
        }
        // The other scopes can name a namespace outside all tenants.
        if change.old.is_none() && change.object().label(TENANT_LABEL).is_none() {
            let mut globals = shared.global_tenant_resources.list();
            globals.retain(|global| matches!(global.str_at(&["spec", "scope"]), Some("None" | "Tenant")));
            globals.iter().for_each(|global| shared.enqueue(&key(global)));
        }
        // The namespace may have left the tenant of its own TenantResources, or changed their principal.
        shared.tenant_resources.in_namespace(name).iter().for_each(|own| shared.enqueue(&key(own)));
    }
}

fn on_configuration(shared: &Shared, change: &Change) {
    if Defaults::read(change.old.as_deref()) != Defaults::read(change.new.as_deref()) {
        for cache in [&shared.tenant_resources, &shared.global_tenant_resources] {
            cache.list().iter().for_each(|replication| shared.enqueue(&key(replication)));
        }
    }
}

/// Requests work in some namespaces from the replications that may cover a tenant.
fn enqueue(shared: &Shared, tenant: &str, namespaces: &BTreeSet<String>, is_change: bool) {
    for global in shared.global_tenant_resources.list() {
        shared.enqueue_namespaces(&key(&global), namespaces.clone(), is_change);
    }
    shared.enqueue_in_tenant(tenant, namespaces, is_change);
}
