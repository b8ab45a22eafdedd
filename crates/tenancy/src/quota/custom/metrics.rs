//! Gauges for custom quotas, under Capsule's metric names.

use crate::quota::usage::quantity;
use crate::shared::custom_quotas::CustomQuotas;
use kinds::read::Read;
use object::Value;
use runtime::metrics::{Families, Gauge};
use std::sync::Arc;

/// Reads a gauge's value from a quota.
type Reader = fn(&Value) -> Option<f64>;

const AMOUNTS: [(&str, &str, Reader); 4] = [
    ("limit", "Limit", limit),
    ("usage", "Usage", used),
    ("available", "Remaining amount", |quota| number(quota.sub("status").sub("usage").sub("available"))),
    ("usage_percentage", "Usage in percent", |quota| {
        Some(100.0 * used(quota)? / limit(quota).filter(|limit| *limit > 0.0)?)
    }),
];

/// Computes the gauges from the caches.
pub fn collect(out: &mut Families, quotas: &CustomQuotas) {
    collect_kind(out, "capsule_custom_quota", "CustomQuota", &quotas.namespaced.list());
    collect_kind(out, "capsule_global_custom_quota", "GlobalCustomQuota", &quotas.global.list());
}

fn collect_kind(out: &mut Families, prefix: &str, kind: &str, quotas: &[Arc<Value>]) {
    let mut gauge = Gauge::new(out, &format!("{prefix}_condition"), &format!("Status conditions of each {kind}."));
    quotas.iter().for_each(|quota| gauge.conditions(&labels(quota), quota));
    for (name, subject, read) in AMOUNTS {
        let mut gauge = Gauge::new(out, &format!("{prefix}_resource_{name}"), &format!("{subject} of each {kind}."));
        for (quota, value) in quotas.iter().filter_map(|quota| Some((quota, read(quota)?))) {
            gauge.sample_f64(&labels(quota), value);
        }
    }
    let help = format!("Usage of each object in the claims of a {kind} that sets emitMetricPerClaimUsage.");
    let mut gauge = Gauge::new(out, &format!("{prefix}_resource_item_usage"), &help);
    for quota in quotas.iter().filter(|quota| quota.sub("spec").sub("options").flag("emitMetricPerClaimUsage")) {
        for claim in quota.sub("status").list("claims") {
            let [name, kind, group] = ["name", "kind", "group"].map(|field| (field, claim.text(field)));
            let labels =
                [("custom_quota", quota.name()), ("target_namespace", claim.text("namespace")), name, kind, group];
            gauge.sample_f64(&labels, number(claim.sub("usage")).unwrap_or_default());
        }
    }
}

fn labels(quota: &Value) -> Vec<(&'static str, &str)> {
    let all = [("custom_quota", quota.name()), ("target_namespace", quota.namespace())];
    all.into_iter().filter(|(_, value)| !value.is_empty()).collect()
}

fn limit(quota: &Value) -> Option<f64> {
    number(quota.sub("spec").sub("limit"))
}

fn used(quota: &Value) -> Option<f64> {
    number(quota.sub("status").sub("usage").sub("used"))
}

fn number(value: &Value) -> Option<f64> {
    quantity(value).map(|it| if it.is_integer() { it.value() as f64 } else { it.milli_value() as f64 / 1000.0 })
}
