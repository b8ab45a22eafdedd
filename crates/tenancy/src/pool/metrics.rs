//! Gauges for pools and claims, under Capsule's metric names.

use super::allocation::total;
use super::status::grants;
use crate::api::amounts::{get, number};
use crate::api::pool::{ClaimSpec, PoolStatus};
use client::Cache;
use object::Value;
use runtime::metrics::{Families, Gauge, Metrics};
use std::sync::Arc;

/// Reports the gauges for as long as the caches exist.
pub fn register(metrics: &Metrics, pools: &Arc<Cache>, claims: &Arc<Cache>) {
    let (pools, claims) = (Arc::downgrade(pools), Arc::downgrade(claims));
    metrics.add_collector(move |out| {
        if let (Some(pools), Some(claims)) = (pools.upgrade(), claims.upgrade()) {
            let parse = |pool: Arc<Value>| (PoolStatus::of(&pool).unwrap_or_default(), pool);
            let pools: Vec<_> = pools.list().into_iter().map(parse).collect();
            collect_pools(out, &pools);
            collect_namespaces(out, &pools);
            collect_claims(out, &claims.list());
        }
    });
}

/// The state of one resource of a pool.
struct Resource {
    hard: f64,
    used: f64,
    /// The amount that waiting claims request, and the amount that is available to the first of them.
    exhaustion: Option<(f64, f64)>,
}

type Sample = fn(&Resource) -> Option<f64>;

const RESOURCE_GAUGES: [(&str, &str, Sample); 7] = [
    ("capsule_pool_resource", "1 for each resource that a pool offers.", |_| Some(1.0)),
    ("capsule_pool_limit", "Capacity of a pool.", |it| Some(it.hard)),
    ("capsule_pool_usage", "Sum of the granted claims.", |it| Some(it.used)),
    ("capsule_pool_usage_percentage", "Granted share of the capacity.", |it| Some(percentage(it.used, it.hard))),
    ("capsule_pool_available", "Capacity that is not granted.", |it| Some((it.hard - it.used).max(0.0))),
    ("capsule_pool_exhaustion", "Sum of the claims that do not fit.", |it| Some(it.exhaustion?.0)),
    ("capsule_pool_exhaustion_percentage", "By how much those claims exceed the available capacity.", |it| {
        let (requesting, available) = it.exhaustion.filter(|(_, available)| *available > 0.0)?;
        Some(percentage(requesting - available, available))
    }),
];

fn collect_pools(out: &mut Families, pools: &[(PoolStatus, Arc<Value>)]) {
    let mut conditions = Gauge::new(out, "capsule_pool_condition", "Conditions of ResourcePools.");
    pools.iter().for_each(|(_, pool)| conditions.conditions(&[("pool", pool.name())], pool));
    let mut resources = Vec::new();
    for (status, pool) in pools {
        for (name, hard) in &status.allocation.hard {
            let exhaustion =
                status.exhaustions.get(name).and_then(|it| it.requesting.map(number).zip(it.available.map(number)));
            let resource =
                Resource { hard: number(*hard), used: number(get(&status.allocation.used, name)), exhaustion };
            resources.push((pool.name(), name.as_str(), resource));
        }
    }
    for (name, help, sample) in RESOURCE_GAUGES {
        let mut gauge = Gauge::new(out, name, help);
        for (pool, name, resource) in &resources {
            if let Some(value) = sample(resource) {
                gauge.sample_f64(&[("pool", pool), ("resource", name)], value);
            }
        }
    }
}

fn collect_namespaces(out: &mut Families, pools: &[(PoolStatus, Arc<Value>)]) {
    let mut rows = Vec::new();
    for (status, pool) in pools {
        for grants in grants(status).chunk_by(|a, b| a.id.namespace == b.id.namespace) {
            for (name, used) in total(grants) {
                let values = [number(used), percentage(number(used), number(get(&status.allocation.hard, &name)))];
                rows.push((pool.name(), grants[0].id.namespace.clone(), name, values));
            }
        }
    }
    let gauges = [
        ("capsule_pool_namespace_usage", "Sum of the granted claims of a namespace."),
        ("capsule_pool_namespace_usage_percentage", "Share of the capacity that is granted to a namespace."),
    ];
    for (i, (name, help)) in gauges.into_iter().enumerate() {
        let mut gauge = Gauge::new(out, name, help);
        for (pool, namespace, resource, values) in &rows {
            gauge.sample_f64(&[("pool", pool), ("target_namespace", namespace), ("resource", resource)], values[i]);
        }
    }
}

fn collect_claims(out: &mut Families, claims: &[Arc<Value>]) {
    fn labels(claim: &Value) -> [(&str, &str); 2] {
        [("name", claim.name()), ("target_namespace", claim.namespace())]
    }
    let mut conditions = Gauge::new(out, "capsule_claim_condition", "Conditions of ResourcePoolClaims.");
    claims.iter().for_each(|claim| conditions.conditions(&labels(claim), claim));
    let mut pools = Gauge::new(out, "capsule_claim_pool", "Maps each claim to its pool.");
    for claim in claims {
        let [name, namespace] = labels(claim);
        pools.sample(&[name, namespace, ("pool", ClaimSpec::stored(claim).pool.as_str())], 1);
    }
    let mut resources = Gauge::new(out, "capsule_claim_resource", "Amounts that each claim requests.");
    for claim in claims {
        let [name, namespace] = labels(claim);
        for (resource, amount) in ClaimSpec::stored(claim).amounts() {
            resources.sample_f64(&[name, namespace, ("resource", &resource)], number(amount));
        }
    }
}

fn percentage(part: f64, whole: f64) -> f64 {
    if whole > 0.0 { part / whole * 100.0 } else { 0.0 }
}
