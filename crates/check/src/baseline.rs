//! Separates the findings that a change introduces from those that the previous revision has too.

use crate::finding::{Finding, Severity};
use crate::inventory::pairing::Pairing;
use crate::inventory::{Entry, Failure, Site};
use crate::review;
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
    entries: &[Entry],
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
        } else if finding.severity == Severity::Warning && is_accepted(finding, entries, settings) {
            finding.severity = Severity::Note;
        }
    }
    findings.extend(before.iter().filter(|finding| finding.is_missing_input()).cloned());
}

/// Returns whether `--accept` names the file of a build's finding, or each of the `entries` that it can be about.
fn is_accepted(finding: &Finding, entries: &[Entry], settings: &Settings) -> bool {
    if settings.accepted.iter().any(|name| finding.file.trim_start_matches("./") == name) {
        return true;
    }
    let has_name = |Entry { manifest, .. }: &&Entry| {
        manifest.kind() == finding.kind && manifest.unknowns.restore(manifest.name()) == finding.name
    };
    let closeness = |Entry { manifest, .. }: &Entry| {
        let is_of_build = manifest.origin.label().is_some_and(|label| finding.message.contains(&format!("({label})")));
        (is_of_build, manifest.file() == finding.file)
    };
    let namesakes = entries.iter().filter(has_name);
    match namesakes.clone().map(closeness).max() {
        Some(best) => {
            let mut subjects = namesakes.filter(|entry| closeness(entry) == best);
            subjects.all(|entry| review::is_accepted(settings, entry.manifest, &entry.deployer.site))
        }
        // A generated Application is no entry, and the finding has neither its namespace nor its cluster.
        None => settings.accepted.iter().any(|name| {
            name.starts_with(&format!("{}/", finding.kind)) && name.ends_with(&format!("/{}", finding.name))
        }),
    }
}
