//! Shortens the findings for people.

use crate::unserved::NO_MATCHES;
use crate::{Finding, Outcome, Severity};
use std::collections::{HashMap, HashSet};

/// Returns the findings with only the first object of each kind that has no schema, and the number of the others.
pub fn summarize(findings: &[Finding]) -> Vec<Finding> {
    let mut counts: HashMap<&str, usize> = HashMap::new();
    findings.iter().filter_map(missing_schema).for_each(|kind| *counts.entry(kind).or_default() += 1);
    let shown = findings.iter().filter_map(|finding| {
        let count = missing_schema(finding).map_or(Some(1), |kind| counts.remove(kind))?;
        let mut finding = finding.clone();
        if count > 1 {
            finding.message += &format!(" (and {} more of this kind)", count - 1);
        }
        Some(finding)
    });
    shown.collect()
}

/// Returns the part of a message that names a kind and version without a schema.
fn missing_schema(finding: &Finding) -> Option<&str> {
    let start = (finding.severity == Severity::Unchecked).then(|| finding.message.find(NO_MATCHES))??;
    finding.message.get(start..)?.split(": ").next()
}

/// Returns a sentence about the objects that pass the check, but that kubectl would reject.
pub fn advice(outcome: &Outcome) -> Option<String> {
    let objects = |is_meant: &dyn Fn(&Finding) -> bool| -> HashSet<usize> {
        outcome.findings.iter().filter(|finding| is_meant(finding)).filter_map(|finding| finding.manifest).collect()
    };
    let is_unknown_field = |it: &Finding| it.severity == Severity::Warning && it.message.starts_with("unknown field ");
    let count = objects(&is_unknown_field).difference(&objects(&|finding| outcome.fails(finding))).count();
    let noun = if count == 1 { "object" } else { "objects" };
    (count > 0).then(|| format!("kubectl would reject {count} {noun} with unknown fields; --validate=strict does too"))
}
