//! Separates the findings that a change introduces from those that the previous revision has too.

use crate::finding::{Finding, Severity};
use crate::settings::Settings;
use std::collections::HashSet;

pub(crate) const REASON: &str = "the previous revision has this too";

/// Combines the findings of building both revisions. In a review, those that both have become notes. Otherwise, the
/// faults of the previous files are warnings. Missing input always remains, because nothing is known about it.
pub(crate) fn merge_findings(findings: &mut Vec<Finding>, before: &[Finding], settings: &Settings) {
    if !settings.reviews {
        let faults =
            before.iter().filter(|finding| finding.kind.is_empty() && finding.severity != Severity::Note).cloned();
        let lower = |severity| if severity == Severity::Error { Severity::Warning } else { severity };
        return findings.extend(faults.map(|finding| Finding { severity: lower(finding.severity), ..finding }));
    }
    // Lines shift, and the two revisions can be in different directories.
    let key = |finding: &Finding| {
        let text =
            format!("{:?} {} {} {} {}", finding.severity, finding.file, finding.kind, finding.name, finding.message);
        settings.path_prefixes.iter().fold(text, |text, prefix| text.replace(prefix, ""))
    };
    let known: HashSet<String> = before.iter().map(key).collect();
    for finding in findings.iter_mut().filter(|finding| matches!(finding.severity, Severity::Error | Severity::Warning))
    {
        if known.contains(&key(finding)) {
            finding.severity = Severity::Note;
            finding.message += &format!("; {REASON}");
        } else if finding.severity == Severity::Warning && settings.accepted.iter().any(|name| is_about(finding, name))
        {
            finding.severity = Severity::Note;
        }
    }
    findings.extend(before.iter().filter(|finding| finding.is_missing_input()).cloned());
}

/// Returns whether a value of `--accept` names the file of a build's finding, or the kind and the name of its object.
fn is_about(finding: &Finding, accepted: &str) -> bool {
    let object = accepted.split('@').next().unwrap_or_default();
    finding.file.trim_start_matches("./") == accepted
        || object.starts_with(&format!("{}/", finding.kind)) && object.ends_with(&format!("/{}", finding.name))
}
