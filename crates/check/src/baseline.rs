//! Separates the findings that a change introduces from those that the previous revision has too.

use crate::finding::{Finding, Severity};
use crate::inventory::pairing::Pairing;
use crate::inventory::{Failure, Site};
use crate::settings::Settings;
use std::collections::HashSet;

pub(crate) const REASON: &str = "the previous revision has this too";

/// Combines the findings of building both revisions. In a review, those that both have become notes. Otherwise, the
/// faults of the previous files are warnings. Missing input always remains, because nothing is known about it.
///
/// An error is new if it stops a deployer that it has not stopped before, even if another one has had it.
pub(crate) fn merge_findings<'a>(
    findings: &mut Vec<Finding>,
    before: &[Finding],
    [previous, current]: [&'a [Failure]; 2],
    pairing: &Pairing<'a>,
    settings: &Settings,
) {
    if !settings.reviews {
        let faults =
            before.iter().filter(|finding| finding.kind.is_empty() && finding.severity != Severity::Note).cloned();
        let lower = |severity| if severity == Severity::Error { Severity::Warning } else { severity };
        return findings.extend(faults.map(|finding| Finding { severity: lower(finding.severity), ..finding }));
    }
    // Lines shift, and the two revisions can be in different directories.
    let relative = |text: String| settings.path_prefixes.iter().fold(text, |text, prefix| text.replace(prefix, ""));
    let key = |it: &Finding| relative(format!("{:?} {} {} {} {}", it.severity, it.file, it.kind, it.name, it.message));
    let known: HashSet<String> = before.iter().map(key).collect();
    let case =
        |(error, deployer): &Failure, site: &Site| (key(error), relative(format!("{} {}", site.name, deployer.name)));
    let stopped: HashSet<_> = previous.iter().map(|failure| case(failure, pairing.site(&failure.1))).collect();
    let spread = current.iter().filter(|failure| !stopped.contains(&case(failure, &failure.1.site)));
    let spread: HashSet<_> = spread.map(|(error, _)| (key(error), error.line)).collect();
    for finding in findings.iter_mut().filter(|finding| matches!(finding.severity, Severity::Error | Severity::Warning))
    {
        let has_spread = finding.severity == Severity::Error && spread.contains(&(key(finding), finding.line));
        if known.contains(&key(finding)) && !has_spread {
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
