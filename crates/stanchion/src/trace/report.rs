//! `stanchion trace report`.

use super::{Common, Output, Selection, counted, joined, print_json, unresolved, warn_if_incomplete};
use crate::cluster::Failure;
use crate::terminal::{Colour, Style, escape, note, print, say};
use ::trace::Reader;
use ::trace::analysis::report::{
    self, BusyObject, DEFAULT_THRESHOLD, Finding, Ignore, Kind, NoOpSource, Options, Report,
};

/// The number of a finding's objects, and of notes, that the text lists.
const MAX_LISTED: usize = 5;

#[derive(Debug, clap::Args)]
#[command(after_help = "The exit code is 0 without findings, 1 with findings, and 2 if the trace cannot be analyzed.")]
pub(super) struct Args {
    #[command(flatten)]
    pub(super) common: Common,

    #[command(flatten)]
    selection: Selection,

    /// Ignore a known finding: KIND, KIND:RESOURCE or KIND:OBJECT, with names as for show; * is a wildcard; can be repeated
    #[arg(long, value_name = "FINDING")]
    ignore: Vec<Ignore>,

    /// Number of repetitions that makes a finding
    #[arg(long, value_name = "N", default_value_t = DEFAULT_THRESHOLD, value_parser = clap::value_parser!(u32).range(2..))]
    threshold: u32,
}

/// Prints the report, and returns whether it has no findings.
pub(super) fn run(args: Args, reader: &mut Reader) -> Result<bool, Failure> {
    let options = Options { clients: args.selection.into(), ignore: args.ignore, threshold: args.threshold };
    let whole = report::with_unresolved(reader.with_remarks(), &options)?;
    let report = &whole.result;
    warn_if_incomplete(report.coverage);
    if !report.has_clients {
        note!("warning: the trace has only the server's own requests");
    }
    for pattern in &report.unused_ignores {
        note!("warning: --ignore {pattern} matches no finding");
    }
    for rule in &report.unused_faults {
        note!("warning: the {} rule on line {} of the faults file injected nothing", rule.kind.name(), rule.line);
    }
    if args.common.output == Output::Json {
        print_json(&whole)?;
    } else {
        for paragraph in unresolved::paragraphs(&whole.unresolved, Style::of_stdout()) {
            print(&(paragraph + "\n"));
        }
        report.findings.iter().for_each(|finding| print(&text(finding, Style::of_stdout())));
        for busy in report.busy_objects.iter().take(MAX_LISTED) {
            say!("note: {}", escape(&busy_text(busy)));
        }
        if report.busy_objects.len() > MAX_LISTED {
            say!(
                "note: -o json lists {}",
                counted((report.busy_objects.len() - MAX_LISTED) as u64, "more busy object")
            );
        }
        for NoOpSource { client, verb, resource, count } in report.no_op_sources.iter().take(MAX_LISTED) {
            say!("note: {}", escape(&format!("{verb} {resource} by {client} changed nothing {count} times")));
        }
        say!("{}", summary(report, whole.unresolved.len()));
    }
    Ok(report.findings.is_empty())
}

fn text(finding: &Finding, style: Style) -> String {
    let kind = style.paint(Colour::Red, finding.kind.name());
    let mut out = format!("{kind}: {}\n", escape(&joined(&finding.clients, " and ")));
    for affected in finding.objects.iter().take(MAX_LISTED) {
        let count = match finding.kind {
            Kind::DuplicateCreate => String::new(),
            Kind::ContestedField => format!(", {}", counted(affected.count, "revert")),
            Kind::UpdateLoop | Kind::NoOpWrite => format!(", {}", counted(affected.count, "write")),
            Kind::RepeatedCreate | Kind::RepeatedConflict => format!(", {}", counted(affected.count, "attempt")),
        };
        out += &format!("  object: {}{count}\n", escape(&affected.object.to_string()));
    }
    if finding.objects.len() > MAX_LISTED {
        out += &format!("  and {}\n", counted((finding.objects.len() - MAX_LISTED) as u64, "other object"));
    }
    for field in &finding.fields {
        out += &format!("  field: {}\n", escape(field));
    }
    out + &format!("  {}\n\n", finding.advice)
}

fn busy_text(BusyObject { object, client, writes, failures, seconds, is_ongoing }: &BusyObject) -> String {
    let failed = if *failures > 0 { format!(", {failures} failed") } else { String::new() };
    let ongoing = if *is_ongoing { ", still going at the end" } else { "" };
    format!("{writes} writes to {object} by {client} in {seconds:.1} s{failed}{ongoing}")
}

fn summary(report: &Report, unresolved: usize) -> String {
    let unresolved = if unresolved > 0 { format!(", {unresolved} unresolved") } else { String::new() };
    let ignored = if report.ignored > 0 { format!(", {} ignored", report.ignored) } else { String::new() };
    format!(
        "{}, {} ({} without effect): {}{ignored}{unresolved}",
        counted(report.coverage.requests, "request"),
        counted(report.writes, "write"),
        report.no_op_writes,
        counted(report.findings.len() as u64, "finding"),
    )
}
