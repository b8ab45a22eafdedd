//! Saves the files of each finding, and prints the report.

use crate::cluster::Failure;
use crate::server::shell_word;
use crate::terminal::{note, say};
use crate::trace::counted;
use ::explore::{Finding, Report};
use serde::Serialize;
use std::fs;
use std::io::Write;
use std::path::{Path, PathBuf};
use store::durable::AtomicFile;

/// The number of further symptoms and perturbations that the text shows for a finding.
const LISTED: usize = 3;

#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub(super) enum Format {
    /// Human-readable text
    Text,
    /// One JSON object
    Json,
    /// A JUnit XML report
    Junit,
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
pub(super) fn publish(report: &Report, directory: &Path, format: Format) -> Result<(), Failure> {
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
    report.warnings.iter().for_each(|warning| note!("warning: {warning}"));
    match format {
        Format::Text => {
            say!("{} in {}", counted(findings.len() as u64, "finding"), counted(report.runs as u64, "run"));
            findings.iter().for_each(|saved| say!("\n{}\n  {}", saved.finding.summary, saved.details().join("\n  ")));
            say!("\n{}", coverage(report));
        }
        Format::Json => {
            let mut json = serde_json::to_value(report)?;
            json["findings"] = serde_json::to_value(findings)?;
            say!("{json}");
        }
        Format::Junit => print_junit(report, &findings),
    }
    written.map_err(|error| unwritable(directory, &error))
}

pub(super) fn progress(report: &Report) -> String {
    let (done, findings) = (report.tested + report.inapplicable.len(), report.findings.len() as u64);
    format!("{done} of {} perturbations, {}", report.planned, counted(findings, "finding"))
}

/// Returns why the absence of findings proves nothing, if that is so.
pub(super) fn no_result(report: &Report) -> Option<&'static str> {
    match report {
        _ if !report.findings.is_empty() => None,
        Report { tested: 0, not_run: 1.., .. } => Some("no perturbation was tested; raise --time"),
        _ if report.tested == 0 || report.tested < report.inapplicable.len() / 2 => {
            Some("most perturbations could not be injected, because the runs do not repeat; try a longer --settle")
        }
        _ => None,
    }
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
        let Finding { symptoms, history, also_if, .. } = self.finding;
        let mut lines = listed(symptoms.iter().skip(1).map(|symptom| format!("{symptom}.")), "more difference");
        lines.extend(history.iter().map(|line| format!("| {line}")));
        lines.extend(listed(also_if.iter().map(|clause| format!("Also if {clause}.")), "more perturbation"));
        lines.push(format!("Replay: stanchion explore --replay {}", shell_word(&self.replay.to_string_lossy())));
        lines.push(format!("Timeline: {}    Log: {}", self.timeline.display(), self.log.display()));
        lines
    }
}

fn listed(lines: impl ExactSizeIterator<Item = String>, noun: &str) -> Vec<String> {
    let rest = lines.len().saturating_sub(LISTED) as u64;
    lines.take(LISTED).chain((rest > 0).then(|| format!("({})", counted(rest, noun)))).collect()
}

fn coverage(report: &Report) -> String {
    let mut text = format!("Tested {} of {}", report.tested, counted(report.planned as u64, "perturbation"));
    for (count, reason) in
        [(report.inapplicable.len(), "could not be injected"), (report.not_run, "did not fit in the time")]
    {
        text.extend((count > 0).then(|| format!("; {count} {reason}")));
    }
    if !report.masked.is_empty() {
        text += &format!(". Masked {}, which -o json lists", counted(report.masked.len() as u64, "random field"));
    }
    text + "."
}

fn print_junit(report: &Report, findings: &[Saved<'_>]) {
    let error = no_result(report).map(|reason| format!(r#"<error message="{reason}"/>"#));
    let (tests, failures, errors) = (findings.len() + 1, findings.len(), error.iter().len());
    say!(r#"<?xml version="1.0" encoding="UTF-8"?>"#);
    say!(r#"<testsuites><testsuite name="stanchion explore" tests="{tests}" failures="{failures}" errors="{errors}">"#);
    let case = |name: &str, body: String| say!(r#"<testcase classname="explore" name="{name}">{body}</testcase>"#);
    for saved in findings {
        let (summary, details) = (xml(&saved.finding.summary), xml(&saved.details().join("\n")));
        case(&summary, format!(r#"<failure message="{summary}">{details}</failure>"#));
    }
    case("coverage", format!("{}<system-out>{}</system-out>", error.unwrap_or_default(), xml(&coverage(report))));
    say!("</testsuite></testsuites>");
}

fn unwritable(directory: &Path, error: &dyn std::fmt::Display) -> Failure {
    format!("failed to write to {}: {error}", directory.display()).into()
}

/// Escapes markup. Printing escapes the control characters.
fn xml(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('"', "&quot;")
}
