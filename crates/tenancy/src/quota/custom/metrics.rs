//! Gauges for custom quotas, under Capsule's metric names.

use crate::api::amounts::number;
use crate::api::custom_quota::{Declaration, Status, Total};
use crate::shared::custom_quotas::CustomQuotas;
use object::Value;
use runtime::metrics::{Families, Gauge};
use std::sync::Arc;

/// Reads a gauge's value from a quota.
type Reader = fn(&Declaration, &Total) -> Option<f64>;

const AMOUNTS: [(&str, &str, Reader); 4] = [
    ("limit", "Limit", |spec, _| spec.limit.map(number)),
    ("usage", "Usage", |_, total| total.used.map(number)),
    ("available", "Remaining amount", |_, total| total.available.map(number)),
    ("usage_percentage", "Usage in percent", |spec, total| {
        Some(100.0 * number(total.used?) / spec.limit.map(number).filter(|limit| *limit > 0.0)?)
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
    let quotas: Vec<_> = quotas.iter().map(|it| (it, Declaration::of(it).unwrap_or_default(), Total::of(it))).collect();
    for (name, subject, read) in AMOUNTS {
        let mut gauge = Gauge::new(out, &format!("{prefix}_resource_{name}"), &format!("{subject} of each {kind}."));
        for (quota, value) in quotas.iter().filter_map(|(quota, spec, total)| Some((quota, read(spec, total)?))) {
            gauge.sample_f64(&labels(quota), value);
        }
    }
    let help = format!("Usage of each object in the claims of a {kind} that sets emitMetricPerClaimUsage.");
    let mut gauge = Gauge::new(out, &format!("{prefix}_resource_item_usage"), &help);
    for (quota, ..) in quotas.iter().filter(|(_, spec, _)| spec.options.emit_metric_per_claim_usage) {
        for claim in Status::of(quota).claims {
            let labels = [
                ("custom_quota", quota.name()),
                ("target_namespace", claim.namespace.as_str()),
                ("name", claim.name.as_str()),
                ("kind", claim.kind.as_str()),
                ("group", claim.group.as_str()),
            ];
            gauge.sample_f64(&labels, claim.usage.map_or(0.0, number));
        }
    }
}

fn labels(quota: &Value) -> Vec<(&'static str, &str)> {
    let all = [("custom_quota", quota.name()), ("target_namespace", quota.namespace())];
    all.into_iter().filter(|(_, value)| !value.is_empty()).collect()
}
