//! Gauges for tenants, replications and permits, under Capsule's metric names.

use crate::api::{GLOBAL_PERMIT_TEMPLATES, PERMIT_TEMPLATES};
use crate::permit::record::phase;
use crate::shared::Shared;
use client::Cache;
use object::Value;
use runtime::metrics::{Families, Gauge};
use std::sync::Arc;

/// Computes the gauges from the caches.
pub(crate) fn collect(out: &mut Families, shared: &Shared) {
    tenants(out, shared);
    parents(out, shared);
    permits(out, &shared.permits);
    inventory(out, shared);
    crate::quota::custom::metrics::collect(out, &shared.quotas.custom);
}

fn count(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

fn tenants(out: &mut Families, shared: &Shared) {
    let all = shared.tenancy.tenants();
    let mut conditions = Gauge::new(out, "capsule_tenant_condition", "Status conditions of each Tenant.");
    all.iter().for_each(|tenant| conditions.conditions(&[("tenant", tenant.name())], tenant));
    let mut counts = Gauge::new(out, "capsule_tenant_namespace_count", "Number of namespaces in each Tenant.");
    let parsed = shared.tenancy.parsed();
    parsed.iter().for_each(|tenant| counts.sample(&[("tenant", tenant.name())], tenant.status.size));
    let name = "capsule_tenant_namespace_relationship";
    let mut related = Gauge::new(out, name, "Maps each namespace to its Tenant.");
    for tenant in &parsed {
        for namespace in &tenant.status.namespaces {
            related.sample(&[("tenant", tenant.name()), ("target_namespace", namespace.as_str())], 1);
        }
    }
}

/// The conditions of everything that declares objects.
fn parents(out: &mut Families, shared: &Shared) {
    let kinds: [(&str, &str, &Arc<Cache>); 4] = [
        ("capsule_resource_condition", "Conditions of TenantResources.", &shared.tenant_resources),
        ("capsule_global_resource_condition", "Conditions of GlobalTenantResources.", &shared.global_tenant_resources),
        ("capsule_resourcepermittemplate_condition", &PERMIT_TEMPLATES.kind, &shared.permit_templates),
        (
            "capsule_globalresourcepermittemplate_condition",
            &GLOBAL_PERMIT_TEMPLATES.kind,
            &shared.global_permit_templates,
        ),
    ];
    for (name, help, cache) in kinds {
        let mut gauge = Gauge::new(out, name, help);
        for object in cache.list() {
            let labels = [("name", object.name()), ("target_namespace", object.namespace())];
            let labels = if object.namespace().is_empty() { &labels[..1] } else { &labels };
            gauge.conditions(labels, &object);
        }
    }
}

fn permits(out: &mut Families, permits: &Cache) {
    let mut gauge = Gauge::new(out, "capsule_resourcepermit_phase", "Current phase of each ResourcePermit.");
    for permit in permits.list() {
        let phase = phase(&permit);
        let labels = [("name", permit.name()), ("target_namespace", permit.namespace()), ("status", phase.name())];
        gauge.sample(&labels, 1);
    }
}

fn inventory(out: &mut Families, shared: &Shared) {
    let mut items = Gauge::new(out, "stanchion_manager_inventory_items", "Managed items, by parent kind.");
    for cache in shared.parents() {
        let all = cache.list();
        let Some(kind) = all.first().and_then(|parent| parent.str_at(&["kind"])).map(str::to_owned) else { continue };
        let size = |parent: &Arc<Value>| parent.at(&["status", "size"]).and_then(Value::as_int).unwrap_or_default();
        items.sample(&[("kind", &kind)], all.iter().map(size).sum());
    }
    let help = "Objects whose deletion awaits a decision, by replication.";
    let mut held = Gauge::new(out, "stanchion_replication_held_objects", help);
    for (key, number) in shared.keeper.held() {
        let key = key.strip_prefix(crate::shared::REPLICATION_PREFIX).unwrap_or(&key);
        let (namespace, name) = key.split_once('/').unwrap_or(("", key));
        held.sample(&[("namespace", namespace), ("name", name)], count(number));
    }
    let mut objects = Gauge::new(out, "stanchion_manager_objects", "Number of managed objects.");
    objects.sample(&[], count(shared.keeper.objects()));
    let mut watched = Gauge::new(out, "stanchion_manager_watched_kinds", "Number of kinds watched for drift.");
    watched.sample(&[], count(shared.keeper.watched()));
}
