//! The quota of a namespace is the sum of its granted claims, and a claim waits only if it does not fit its pool.

use super::limits::number;
use super::{Facts, Invariant};
use crate::id::{Id, condition, is_terminating, label};
use serde_json::Value;

pub struct Pools;

impl Invariant for Pools {
    fn recovered(&mut self, &Facts { state, report, .. }: &Facts) {
        for (pool, object) in state.of_kind("ResourcePool") {
            report.count("checked allocation");
            let claims = state.of_kind("ResourcePoolClaim").filter(|(_, claim)| claim["spec"]["pool"] == pool.name);
            let (waiting, granted): (Vec<_>, Vec<_>) = claims.partition(|(_, it)| condition(it, "Exhausted") == "True");
            let namespaces = state.of_kind("Namespace").filter(|(_, it)| label(it, "pool") == pool.name);
            for (id, _) in namespaces.filter(|(_, namespace)| !is_terminating(namespace)) {
                let claimed: u64 =
                    granted.iter().filter(|(it, _)| it.namespace == id.name).map(|(_, it)| pods(it)).sum();
                let quota = state.get(&Id::new("ResourceQuota", &format!("{}/capsule-pool-{}", id.name, pool.name)));
                let limit = quota.and_then(|quota| number(&quota["spec"]["hard"]["pods"]));
                if limit != Some(claimed) {
                    report.violate("wrong grant: ResourceQuota", format!("{id} has {limit:?} Pods, not {claimed}"));
                }
            }
            let capacity = number(&object["spec"]["quota"]["hard"]["pods"]).unwrap_or_default();
            let used: u64 = granted.iter().map(|(_, claim)| pods(claim)).sum();
            for (id, _) in waiting.iter().filter(|(_, claim)| used + pods(claim) <= capacity) {
                report.violate("no progress: ResourcePoolClaim", format!("{id} waits, although {pool} has room"));
            }
        }
    }
}

fn pods(claim: &Value) -> u64 {
    number(&claim["spec"]["claim"]["pods"]).unwrap_or_default()
}
