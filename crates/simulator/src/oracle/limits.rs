//! No limit is exceeded. The generator declares limits before it uses them, and does not change them.

use super::{Facts, Invariant};
use crate::id::{Id, TENANT, items, label};
use crate::state::{Commit, State};
use serde_json::Value;

pub struct Limits;

impl Invariant for Limits {
    fn commit(&mut self, &Facts { state, report, .. }: &Facts, commit: &Commit) {
        let Some(namespace) = state.get(&Id::new("Namespace", &commit.id.namespace)) else { return };
        let check = |kind: &str, used: u64, limit: Option<u64>| {
            let Some(limit) = limit else { return };
            report.count(format!("checked {kind}"));
            if used > limit {
                report.violate(
                    format!("exceeded: {kind}"),
                    format!("{} raised the total to {used} of {limit}", commit.id),
                );
            }
        };
        let beside = |kind, key| {
            state.of_kind(kind).filter(move |(id, _)| {
                state
                    .get(&Id::new("Namespace", &id.namespace))
                    .is_some_and(|other| label(other, key) == label(namespace, key))
            })
        };
        if commit.id.kind == "Secret" && commit.before.is_none() {
            for (kind, limit) in secret_limits(state, label(namespace, TENANT)) {
                check(kind, beside("Secret", TENANT).count() as u64, limit);
            }
        }
        if commit.id.kind == "Service" && commit.changes("/spec/type") {
            let used = beside("Service", TENANT).filter(|(_, it)| it["spec"]["type"] == "LoadBalancer").count();
            let tenant = state.get(&Id::new("Tenant", label(namespace, TENANT)));
            let limit = tenant.and_then(|it| it.pointer("/spec/rules/0/quota/0/hard/services.loadbalancers"));
            check("load balancers", used as u64, limit.and_then(number));
        }
        if commit.id.kind == "ConfigMap" && commit.changes("/data/size") {
            let used = beside("ConfigMap", TENANT).filter_map(|(_, part)| number(&part["data"]["size"])).sum();
            let quota = state.get(&Id::new("GlobalCustomQuota", "sizes"));
            check("sum of sizes", used, quota.and_then(|quota| number(&quota["spec"]["limit"])));
        }
        if commit.id.kind == "ResourceQuota" && commit.after.is_some() {
            let granted =
                beside("ResourceQuota", "pool").filter_map(|(_, quota)| number(&quota["spec"]["hard"]["pods"]));
            let pool = state.get(&Id::new("ResourcePool", label(namespace, "pool")));
            check("pool", granted.sum(), pool.and_then(|pool| number(&pool["spec"]["quota"]["hard"]["pods"])));
        }
    }
}

/// Returns each kind of quota that can limit the Secrets of a tenant, with its limit.
pub fn secret_limits(state: &State, tenant: &str) -> [(&'static str, Option<u64>); 2] {
    let rules = state.get(&Id::new("Tenant", tenant)).map_or(&[][..], |tenant| items(tenant, "/spec/rules"));
    let shared = rules.iter().find_map(|rule| number(&rule["quota"][0]["hard"]["secrets"]));
    let custom = state.get(&Id::new("GlobalCustomQuota", tenant)).and_then(|quota| number(&quota["spec"]["limit"]));
    [("shared quota", shared), ("custom quota", custom)]
}

/// Reads a quantity without a unit.
pub fn number(quantity: &Value) -> Option<u64> {
    quantity.as_u64().or_else(|| quantity.as_str()?.parse().ok())
}
