//! Separates the findings that a change introduces from those that the previous revision has too.

use crate::finding::{Cause, Finding, Severity};
use crate::inventory::pairing::Pairing;
use crate::proof::Judgement;
use crate::review::Review;
use crate::settings::Settings;
use crate::validate::Judged;
use std::collections::HashSet;

const REASON: &str = "the previous revision has this too";

/// Turns the errors and warnings that an object had before into notes. Returns the entries that had no schema before.
///
/// An old rejection or a missing schema can hide the faults of an edit, so an edited object is not fully excused.
pub(crate) fn excuse_objects(
    judged: &mut [Judged],
    before: &[Judged],
    Review { old, new, renderings, settings, .. }: &Review,
    pairing: &Pairing,
) -> HashSet<usize> {
    let mut unchecked = HashSet::new();
    for (position, diagnostics) in judged.iter_mut().enumerate() {
        let Some(previous) = pairing.previous[position] else { continue };
        let entry = &new.entries[position];
        let is_same = entry.manifest.value == old.entries[previous].manifest.value;
        let is_edited = !is_same || renderings.is_affected(entry);
        if is_same {
            diagnostics.retain(|(diagnostic, _)| !diagnostic.cause.needs_update());
        }
        for (diagnostic, judgement) in diagnostics.iter_mut().filter(|(it, _)| !it.cause.needs_update()) {
            let is_old = before[previous].iter().any(|(it, known)| {
                // The previous revision is judged as if each object were edited.
                let severity = if is_same && known.needs_change { Severity::Warning } else { known.severity };
                it == diagnostic && judgement.severity.at_most(severity) == judgement.severity
            });
            let may_hide = is_edited && !judgement.needs_change;
            match judgement.severity {
                Severity::Error | Severity::Unchecked if may_hide && settings.require_coverage => {}
                Severity::Error if is_old && may_hide => {
                    *judgement = Judgement { severity: Severity::Warning, reason: Some(REASON), ..*judgement };
                }
                // The edit itself is not applied.
                Severity::Warning if is_edited && diagnostic.cause == Cause::FailedMerge => {}
                Severity::Error | Severity::Warning if is_old => {
                    *judgement = Judgement { severity: Severity::Note, reason: Some(REASON), ..*judgement };
                }
                Severity::Unchecked if is_old => drop(unchecked.insert(position)),
                _ => {}
            }
        }
    }
    unchecked
}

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
