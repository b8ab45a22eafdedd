//! Saves the files of each finding, and prints the report.

use crate::cluster::Failure;
use crate::server::shell_word;
use crate::terminal::{note, say};
use crate::trace::counted;
use ::explore::{Coverage, Finding, Outcome, Report, Verdict};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use store::durable::AtomicFile;

/// The number of further symptoms and perturbations that the text shows for a finding.
const LISTED: usize = 3;
/// The number of hints that the text shows.
const LISTED_HINTS: usize = 10;

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(super) enum Format {
    /// Human-readable text
    Text,
    /// One JSON object
    Json,
    /// A JUnit XML report
    Junit,
}

/// The output of `-o json`.
#[derive(Serialize)]
struct Json<'a> {
    verdict: Verdict,
    findings: &'a [Saved<'a>],
    #[serde(flatten)]
    outcome: &'a Outcome,
}

#[derive(Serialize)]
struct Saved<'a> {
    #[serde(flatten)]
    finding: &'a Finding,
    replay: PathBuf,
    timeline: PathBuf,
    log: PathBuf,
}

/// Fails if the files of a finding could not be saved, without creating the directory.
pub(super) fn check_writable(directory: &Path) -> Result<(), Failure> {
    let existing = directory.ancestors().find(|path| path.exists()).unwrap_or(Path::new("."));
    tempfile::tempfile_in(existing).map(drop).map_err(|error| unwritable(directory, &error))
}

/// Saves and prints the findings. They are printed even if saving fails.
pub(super) fn publish(outcome: &Outcome, directory: &Path, format: Format) -> Result<(), Failure> {
    let report = &outcome.report;
    let (mut findings, mut written) = (Vec::new(), Ok(()));
    for finding in &report.findings {
        let yaml = finding.replay.to_yaml()?;
        // An earlier replay file may have become a regression test, so it is never replaced.
        let is_free = |path: &PathBuf| {
            ["yaml", "html", "log"].iter().all(|it| !path.with_extension(it).exists())
                || fs::read_to_string(path).is_ok_and(|text| text.ends_with(&yaml))
        };
        let replay =
            (1..u32::MAX).map(|number| directory.join(format!("{number}.yaml"))).find(is_free).unwrap_or_default();
        let saved =
            Saved { finding, timeline: replay.with_extension("html"), log: replay.with_extension("log"), replay };
        written = written.and(saved.write(directory, &yaml));
        findings.push(saved);
    }
    let is_void = outcome.verdict() == Verdict::NoResult;
    let is_reason = |warning: &String| is_void && outcome.doubts.iter().any(|doubt| doubt.message == *warning);
    report.warnings.iter().filter(|it| !is_reason(it)).for_each(|warning| note!("warning: {warning}"));
    match format {
        Format::Text => print_text(outcome, &findings),
        Format::Json => print_json(outcome, &findings),
        Format::Junit => print_junit(outcome, &findings),
    }
    outcome.doubts.iter().filter(|_| is_void).for_each(|doubt| note!("stanchion: no result: {doubt}"));
    written.map_err(|error| unwritable(directory, &error))
}

/// Prints the machine-readable report of an exploration that has ended with an error.
pub(super) fn publish_failure(outcome: &Outcome, format: Format) {
    match format {
        Format::Text => {}
        Format::Json => print_json(outcome, &[]),
        Format::Junit => print_junit(outcome, &[]),
    }
}

pub(super) fn progress(report: &Report) -> String {
    let (done, findings) = (report.tested + report.inapplicable.len(), report.findings.len() as u64);
    format!("{done} of {} perturbations, {}", report.planned, counted(findings, "finding"))
}

impl Saved<'_> {
    fn write(&self, directory: &Path, yaml: &str) -> Result<(), Failure> {
        let save = |path, mode, bytes: &[u8]| {
            let mut file = AtomicFile::create(path, mode)?;
            file.write_all(bytes)?;
            file.commit()
        };
        fs::create_dir_all(directory)?;
        if !self.replay.exists() {
            save(
                &self.replay,
                0o644,
                format!("# {}\n{yaml}", self.finding.summary.replace(|c: char| !c.is_ascii_graphic(), " ")).as_bytes(),
            )?;
        }
        save(&self.log, 0o600, &fs::read(self.finding.log())?)?;
        Ok(save(&self.timeline, 0o600, console::saved_timeline(self.finding.trace())?.as_bytes())?)
    }

    fn details(&self) -> Vec<String> {
        let Finding { symptoms, history, also_if, ignore, .. } = self.finding;
        let mut lines = listed(symptoms.iter().skip(1).map(|symptom| format!("{symptom}.")), "more difference");
        lines.extend(history.iter().map(|line| format!("| {line}")));
        lines.extend(listed(also_if.iter().map(|clause| format!("Also if {clause}.")), "more perturbation"));
        lines.extend(ignore.iter().map(|pattern| format!("If that is intended: --ignore {}", shell_word(pattern))));
        lines.push(format!("Replay: stanchion explore --replay {}", shell_word(&self.replay.to_string_lossy())));
        lines.push(format!("Timeline: {}    Log: {}", self.timeline.display(), self.log.display()));
        lines
    }
}

fn listed(lines: impl ExactSizeIterator<Item = String>, noun: &str) -> Vec<String> {
    let rest = lines.len().saturating_sub(LISTED) as u64;
    lines.take(LISTED).chain((rest > 0).then(|| format!("({})", counted(rest, noun)))).collect()
}

fn coverage(outcome: &Outcome) -> String {
    let report = &outcome.report;
    let not_run = match outcome.has_ended_early {
        true => "did not run, because the exploration ended early",
        false => "did not fit in the time",
    };
    let mut text = format!("Tested {} of {}", report.tested, counted(report.planned as u64, "perturbation"));
    for (count, reason) in [(report.inapplicable.len(), "could not be injected"), (report.not_run, not_run)] {
        text.extend((count > 0).then(|| format!("; {count} {reason}")));
    }
    if !outcome.unselected.is_empty() {
        text += &format!(". --perturbations left out {} more, which -o json lists", outcome.unselected.len());
    }
    if !report.masked.is_empty() {
        text += &format!(". Masked {}, which -o json lists", counted(report.masked.len() as u64, "random field"));
    }
    text + "."
}

/// Returns a sentence about the generated edits, if there were any.
fn field_coverage(outcome: &Outcome) -> Option<String> {
    let count = |coverage| outcome.fields.values().filter(|it| **it == coverage).count();
    let results = [
        (Coverage::Applied, "applied"),
        (Coverage::Finding, "with a finding"),
        (Coverage::NoEffect, "without an effect"),
        (Coverage::Inconclusive, "inconclusive"),
        (Coverage::Rejected, "rejected"),
    ];
    // An edit without an effect tests nothing, because its field may depend on a switch that is off.
    let covered = count(Coverage::Applied) + count(Coverage::Finding);
    let parts = results.iter().filter(|(it, _)| count(*it) > 0).map(|(it, words)| format!("; {} {words}", count(*it)));
    let fields = counted(outcome.fields.len() as u64, "field");
    (!outcome.fields.is_empty())
        .then(|| format!("Covered {covered} of {fields}, which -o json lists{}.", parts.collect::<String>()))
}

/// Selects at most `limit` hints, in order. Generated edits repeat a few sentences with other steps, so each sentence
/// gets a place before any gets another one.
fn select_hints(hints: &BTreeSet<String>, limit: usize) -> BTreeSet<&str> {
    let mut occurrences = BTreeMap::<String, usize>::new();
    let mut ranked = Vec::new();
    for hint in hints {
        let without_steps: String = hint.split('`').step_by(2).collect();
        let opening = without_steps.split(':').next().unwrap_or_default();
        let occurrence = occurrences.entry(opening.to_owned()).or_default();
        *occurrence += 1;
        ranked.push((*occurrence, hint.as_str()));
    }
    ranked.sort_unstable();
    ranked.into_iter().take(limit).map(|(_, hint)| hint).collect()
}

/// Returns at most `max_hints` hints, and the coverage.
fn summary(outcome: &Outcome, max_hints: usize) -> String {
    let hints = select_hints(&outcome.hints, max_hints);
    let omitted = (outcome.hints.len() - hints.len()) as u64;
    let mut lines = Vec::from_iter(hints.iter().map(|hint| format!("Hint: {hint}.")));
    lines.extend((omitted > 0).then(|| format!("({}, which -o json lists)", counted(omitted, "more hint"))));
    lines.extend(field_coverage(outcome));
    lines.push(coverage(outcome));
    lines.join("\n")
}

fn print_text(outcome: &Outcome, findings: &[Saved<'_>]) {
    let runs = counted(outcome.report.runs as u64, "run");
    match outcome.verdict() {
        Verdict::NoResult => say!("No result after {runs}"),
        Verdict::Pass | Verdict::Findings => say!("{} in {runs}", counted(findings.len() as u64, "finding")),
    }
    findings.iter().for_each(|saved| say!("\n{}\n  {}", saved.finding.summary, saved.details().join("\n  ")));
    say!("\n{}", summary(outcome, LISTED_HINTS));
}

fn print_json(outcome: &Outcome, findings: &[Saved<'_>]) {
    match serde_json::to_value(Json { verdict: outcome.verdict(), findings, outcome }) {
        Ok(json) => say!("{json}"),
        Err(error) => note!("stanchion: failed to print the report: {error}"),
    }
}

fn print_junit(outcome: &Outcome, findings: &[Saved<'_>]) {
    let error = (outcome.verdict() == Verdict::NoResult).then(|| {
        let reasons = xml(&outcome.doubts.iter().map(ToString::to_string).collect::<Vec<_>>().join("\n"));
        format!(r#"<error message="{}">{reasons}</error>"#, reasons.lines().next().unwrap_or_default())
    });
    let (tests, failures, errors) = (findings.len() + 1, findings.len(), error.iter().len());
    say!(r#"<?xml version="1.0" encoding="UTF-8"?>"#);
    say!(r#"<testsuites><testsuite name="stanchion explore" tests="{tests}" failures="{failures}" errors="{errors}">"#);
    let case = |name: &str, body: String| say!(r#"<testcase classname="explore" name="{name}">{body}</testcase>"#);
    for saved in findings {
        let (summary, details) = (xml(&saved.finding.summary), xml(&saved.details().join("\n")));
        case(&summary, format!(r#"<failure message="{summary}">{details}</failure>"#));
    }
    let warnings: String = outcome.report.warnings.iter().map(|warning| format!("warning: {warning}\n")).collect();
    let summary = summary(outcome, usize::MAX);
    let output = format!("<system-out>{}</system-out><system-err>{}</system-err>", xml(&summary), xml(&warnings));
    case("coverage", error.unwrap_or_default() + &output);
    say!("</testsuite></testsuites>");
}

fn unwritable(directory: &Path, error: &dyn std::fmt::Display) -> Failure {
    format!("failed to write to {}: {error}", directory.display()).into()
}

/// Escapes markup. Printing escapes the control characters.
fn xml(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_frequent_hint_does_not_displace_another() {
        let mut hints = BTreeSet::from_iter((0..30).map(|number| format!("`edit {number}` cannot be reverted")));
        hints.insert("the repair oracle skips a Job".to_owned());
        let outcome = Outcome { hints, ..Outcome::default() };
        let text = summary(&outcome, LISTED_HINTS);
        assert_eq!(text.matches("Hint: ").count(), LISTED_HINTS);
        assert!(text.contains("skips a Job.\n(21 more hints, which -o json lists)"), "{text}");
    }
}
