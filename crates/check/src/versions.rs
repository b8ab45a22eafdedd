//! Checks manifests against several Kubernetes versions, and reports each finding once.

use crate::coverage::Coverage;
use crate::finding::{Cause, Diagnostic};
use crate::inventory::{Inventory, Tool};
use crate::pipeline::{self, Job};
use crate::review::{self, Change};
use crate::secrets::Secrets;
use crate::settings::Settings;
use crate::validate::Check;
use crate::worker::{self, WorkerError};
use crate::{Finding, Outcome, Severity, report};
use object::internal::version::{self, Version};
use object::map;
use std::collections::HashMap;
use std::io;
use std::process::Command;

/// The result of a check.
#[derive(Debug)]
pub struct Report {
    pub(crate) outcome: Outcome,
    /// The versions that each finding applies to, by its index; empty for a check of one version.
    versions: Vec<Vec<Version>>,
    /// The changes, if the check is a review.
    pub changes: Option<Vec<Change>>,
}

impl Report {
    /// Masks the values of Secrets. Every output format is written from a report.
    pub(crate) fn new<'a>(
        mut outcome: Outcome,
        mut changes: Option<Vec<Change>>,
        secrets: impl FnOnce() -> &'a Secrets,
    ) -> Self {
        if !outcome.findings.is_empty() || changes.is_some() {
            secrets().redact(&mut outcome.findings, changes.as_deref_mut().unwrap_or_default());
        }
        Report { outcome, versions: Vec::new(), changes }
    }

    /// Returns the JSON report. With several versions, each finding has `kubernetesVersions`.
    pub fn json(&self, coverage: &Coverage) -> String {
        let mut more = map! { "coverage" => coverage.fields(&self.outcome) };
        if let Some(changes) = &self.changes {
            more.insert("changes", changes.iter().map(Change::to_json).collect::<Vec<_>>());
        }
        report::json_with(&self.outcome, more, |index, finding| {
            if let Some(versions) = self.versions.get(index) {
                finding.insert("kubernetesVersions", names(versions));
            }
        })
    }

    /// Returns the outcome, with the versions at the end of each message about an object.
    pub fn into_outcome(mut self) -> Outcome {
        for (finding, versions) in self.outcome.findings.iter_mut().zip(&self.versions) {
            if finding.manifest.is_some() {
                finding.message += &format!(" [{}]", names(versions).join(", "));
            }
        }
        self.outcome
    }
}

fn names(versions: &[Version]) -> Vec<String> {
    versions.iter().map(Version::to_string).collect()
}

/// Validates the input on each version of the settings, or on that of this process if they have at most one. `worker` returns
/// a command that selects a version and calls [`worker::serve`].
pub fn compare(
    current: &Inventory,
    previous: Option<&Inventory>,
    settings: &Settings,
    worker: impl Fn(Version) -> io::Result<Command> + Sync,
) -> Result<Report, WorkerError> {
    let (check, versions) = (Check::new(current, previous, settings), &settings.versions);
    let call = |version: Version, job: &Job| {
        worker::call(worker(version)?, &worker::request(job), job.objects.len() + job.context.len())
    };
    if versions.len() <= 1 {
        // The newest version may lack a feature gate that the user has set.
        let may_be_newer = versions.is_empty()
            && !settings.has_feature_gates
            && current.deployers.iter().any(|deployer| deployer.site.is_cluster || deployer.tool != Tool::User);
        return check.run(version::selected(), &|job| {
            let mut diagnostics = pipeline::diagnose(job)?;
            if may_be_newer && diagnostics.iter().flatten().any(is_rejection) {
                mark_relaxed(&mut diagnostics, &call(Version::NEWEST, job)?);
            }
            Ok(diagnostics)
        });
    }
    let diagnose = &|version: Version| check.run(version, &|job| call(version, job));
    let replies: Vec<_> = std::thread::scope(|scope| {
        let calls: Vec<_> = versions.iter().map(|version| scope.spawn(move || diagnose(*version))).collect();
        calls.into_iter().map(|call| call.join().unwrap_or(Err(WorkerError::Malformed))).collect()
    });
    let (mut outcome, mut merged) = (Outcome::default(), Merged::default());
    let mut changes: Option<Vec<Change>> = None;
    for (version, reply) in versions.iter().zip(replies) {
        let (failing, report) = (outcome.failing, reply?);
        outcome = report.outcome;
        outcome.failing.extend(failing);
        if let Some(own) = report.changes {
            review::merge_changes(changes.get_or_insert_default(), own);
        }
        merged.add(*version, std::mem::take(&mut outcome.findings));
    }
    merged.findings.sort_by_key(|(finding, _)| finding.manifest);
    let (findings, versions) = merged.findings.into_iter().unzip();
    Ok(Report { outcome: Outcome { findings, ..outcome }, versions, changes })
}

fn is_rejection(diagnostic: &Diagnostic) -> bool {
    diagnostic.severity == Severity::Error && diagnostic.cause == Cause::Other
}

/// Marks the rejections of each object that the newest version accepts.
fn mark_relaxed(diagnostics: &mut [Vec<Diagnostic>], newest: &[Vec<Diagnostic>]) {
    let is_accepted =
        |all: &[Diagnostic]| all.iter().all(|it| matches!(it.severity, Severity::Warning | Severity::Note));
    let accepted = diagnostics.iter_mut().zip(newest).filter(|(_, newest)| is_accepted(newest));
    for rejection in accepted.flat_map(|(own, _)| own).filter(|it| is_rejection(it)) {
        rejection.cause = Cause::RelaxedRule;
    }
}

#[derive(Default)]
struct Merged {
    /// Each finding in the wording of its latest version, and its versions.
    findings: Vec<(Finding, Vec<Version>)>,
    /// The indices of the findings about each manifest, file, line and field.
    by_place: HashMap<(Option<usize>, String, usize, String), Vec<usize>>,
}

impl Merged {
    /// Adds the findings of the next version. Equal messages are paired before reworded ones.
    fn add(&mut self, version: Version, mut findings: Vec<Finding>) {
        findings.retain(|new| !self.pair(version, new, |old, _| old.message == new.message));
        findings.retain(|new| !self.pair(version, new, |old, last| is_reworded((old, last), (new, version))));
        for finding in findings {
            self.by_place.entry(place(&finding)).or_default().push(self.findings.len());
            self.findings.push((finding, vec![version]));
        }
    }

    /// Merges a finding into the first one of an earlier version that `is_same` accepts, if there is one.
    fn pair(&mut self, version: Version, new: &Finding, is_same: impl Fn(&Finding, Version) -> bool) -> bool {
        for &index in self.by_place.get(&place(new)).into_iter().flatten() {
            let (old, versions) = &mut self.findings[index];
            if old.severity == new.severity
                && versions.last().is_some_and(|last| *last != version && is_same(old, *last))
            {
                old.message.clone_from(&new.message);
                versions.push(version);
                return true;
            }
        }
        false
    }
}

fn place(finding: &Finding) -> (Option<usize>, String, usize, String) {
    (finding.manifest, finding.file.clone(), finding.line, finding.field.clone())
}

/// Returns whether two messages about one field describe the same fault. They may differ in the version that they
/// name, in how they print the value, in a plural, and in whether the detail starts with the field's name.
fn is_reworded(old: (&Finding, Version), new: (&Finding, Version)) -> bool {
    let without_version = |(finding, version): (&Finding, Version)| finding.message.replace(&version.to_string(), "");
    if without_version(old) == without_version(new) {
        return true;
    }
    let (Some((old_type, old)), Some((new_type, new))) = (type_and_detail(old.0), type_and_detail(new.0)) else {
        return false;
    };
    let has_no_detail = matches!(old_type, "Duplicate value" | "Not found");
    old_type == new_type && (has_no_detail || old.ends_with(new) || new.ends_with(old))
}

/// Splits a field error into its type and the last part of its detail, without a plural ending.
fn type_and_detail(finding: &Finding) -> Option<(&str, &str)> {
    let (_, body) =
        finding.message.split_once(&format!("{}: ", finding.field)).filter(|_| !finding.field.is_empty())?;
    let (error_type, rest) = body.split_once(": ").unwrap_or((body, ""));
    Some((error_type, rest.rsplit(": ").next()?.trim_end_matches('s')))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn merge(older: &[&str], newer: &[&str]) -> Vec<(String, usize)> {
        let finding = |text: &&str| Finding {
            field: "spec".to_owned(),
            ..Finding::in_file(Severity::Error, "a.yaml", 1, format!("spec: {text}"))
        };
        let mut merged = Merged::default();
        merged.add(Version::OLDEST, older.iter().map(finding).collect());
        merged.add(Version::NEWEST, newer.iter().map(finding).collect());
        merged.findings.into_iter().map(|(finding, versions)| (finding.message, versions.len())).collect()
    }

    #[test]
    fn a_reworded_error_is_reported_once_in_its_latest_wording() {
        for (older, newer) in [
            (r#"Invalid value: "object": too large"#, "Invalid value: too large"),
            (r#"Duplicate value: map[string]interface {}{"id":"a"}"#, r#"Duplicate value: {"id":"a"}"#),
            ("Too many: 2: must have at most 1 items", "Too many: 2: must have at most 1 item"),
            (r#"Invalid value: "": kind must not be empty"#, r#"Invalid value: "": must not be empty"#),
            ("Required value: schemas are required", "Required value"),
        ] {
            assert_eq!(merge(&[older], &[newer]), [(format!("spec: {newer}"), 2)]);
        }
    }

    #[test]
    fn different_errors_of_one_field_stay_apart() {
        let older = [r#"Invalid value: "integer": too large"#, r#"Invalid value: "integer": odd"#];
        let merged = merge(&older, &["Invalid value: 7: prime", "Invalid value: 7: odd", "Forbidden: too large"]);
        assert_eq!(merged.iter().map(|(_, versions)| *versions).collect::<Vec<_>>(), [1, 2, 1, 1]);
    }
}
