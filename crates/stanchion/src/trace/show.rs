//! `stanchion trace show`.

use super::{Common, Output, counted, print_json, unresolved, warn_if_incomplete};
use crate::cluster::Failure;
use crate::terminal::{Colour, Style, escape, note, print, table};
use ::trace::Reader;
use ::trace::analysis::ObjectQuery;
use ::trace::analysis::history::{self, Cause, Event, Histories, History, Outcome, Relation};
use ::trace::analysis::overview::{self, Overview};
use ::trace::analysis::unresolved::{Kind, WithUnresolved, waits_of};
use ::trace::record::Change;

/// The number of objects and of failures that the text of the overview lists.
const MAX_ROWS: usize = 10;

#[derive(Debug, clap::Args)]
#[command(after_help = "The exit code is 1 if the trace does not mention the object, and 2 if it cannot be read.")]
pub(super) struct Args {
    #[command(flatten)]
    common: Common,

    /// NAME, TYPE/NAME, TYPE NAME or TYPE/NAMESPACE/NAME, with types as for kubectl; * is a wildcard in names
    #[arg(value_name = "OBJECT", num_args = 0..=2)]
    object: Vec<String>,

    /// Namespace of the object [default: all]
    #[arg(short, long, value_name = "NAME", requires = "object")]
    namespace: Option<String>,

    /// Show only the last events of each object; 0 shows all
    #[arg(long, value_name = "N", default_value_t = 100, requires = "object")]
    tail: usize,
}

/// Prints a history or the overview, and returns whether there was one.
pub(super) fn run(args: &Args) -> Result<bool, Failure> {
    let (mut reader, is_json) = (Reader::open(&args.common.directory)?, args.common.output == Output::Json);
    if args.object.is_empty() {
        let overview = overview::with_unresolved(reader.with_remarks())?;
        warn_if_incomplete(overview.result.coverage);
        if is_json {
            print_json(&overview)?
        } else {
            print(&overview_text(&overview))
        }
        return Ok(true);
    }
    let object = args.object.join("/");
    let query = ObjectQuery::parse(&object, args.namespace.as_deref())?;
    let found = history::histories(reader.with_remarks(), &query, if args.tail == 0 { usize::MAX } else { args.tail })?;
    warn_if_incomplete(found.coverage);
    let objects = found.histories.iter().map(|history| &history.object).collect();
    let waits = waits_of(Reader::open(&args.common.directory)?, &objects)?;
    if is_json {
        print_json(&WithUnresolved { unresolved: waits, result: &found })?;
    } else {
        let text = |history| history_text(history, found.coverage.runs > 1, Style::of_stdout());
        let waits = unresolved::paragraphs(&waits, Style::of_stdout());
        print(&found.histories.iter().map(text).chain(waits).collect::<Vec<_>>().join("\n"));
        explain_absence(&object, args.namespace.as_deref(), &found);
    }
    Ok(!found.histories.is_empty())
}

fn explain_absence(object: &str, namespace: Option<&str>, found: &Histories) {
    if found.is_written {
        return;
    }
    let place = namespace.map(|namespace| format!(" in the namespace {namespace}")).unwrap_or_default();
    note!("No request in the trace wrote {object}{place}.");
    if let Some(event) = &found.failed_create {
        note!("A create of this type by {} {}", escape(&event.client.to_string()), escape(&failure(event)));
    }
    if found.suggestions.is_empty() {
        note!("For an overview of the trace, omit the object.");
        return;
    }
    note!("Similar objects:");
    found.suggestions.iter().for_each(|object| note!("  {}", escape(&object.to_string())));
}

fn history_text(history: &History, has_other_runs: bool, style: Style) -> String {
    let run = if has_other_runs { format!(" (run {})", escape(&history.run)) } else { String::new() };
    let mut out = format!("{}{run}\n", style.paint(Colour::Bold, &history.object.to_string()));
    if history.omitted_events > 0 {
        out += &format!("({} omitted; --tail 0 shows all)\n", counted(history.omitted_events as u64, "earlier event"));
    }
    for event in &history.events {
        out += &format!("{} {}\n", style.paint(Colour::Cyan, &event.time.to_string()), escape(&headline(event)));
        for change in &event.changes {
            let (colour, text) = change_text(change);
            out += &format!("    {}\n", style.paint(colour, &text));
        }
        if event.omitted_changes > 0 {
            out += &format!("    and {}\n", counted(event.omitted_changes.into(), "other field"));
        }
        out.extend(remarks(event).iter().map(|text| format!("    {}\n", style.paint(Colour::Bold, text))));
        out.extend(event.causes.iter().map(|cause| format!("    because {}\n", escape(&cause_text(cause)))));
    }
    out
}

fn change_text(Change { path, old, new }: &Change) -> (Colour, String) {
    match (old, new) {
        (Some(old), Some(new)) => (Colour::Yellow, format!("~ {path}: {old} -> {new}")),
        (None, Some(new)) => (Colour::Green, format!("+ {path}: {new}")),
        (Some(old), None) => (Colour::Red, format!("- {path}: {old}")),
        (None, None) => (Colour::Yellow, format!("~ {path}")),
    }
}

/// Returns a line for each discarded field and each warning.
fn remarks(Event { remarks, subresource, .. }: &Event) -> Vec<String> {
    let pruned = remarks.pruned.iter().map(|path| format!("! pruned: {path} is not in the schema"));
    let ignored = remarks.ignored.iter().map(|change| {
        let remedy = match (subresource.is_empty(), change.path.starts_with("status")) {
            (true, true) => " (write the status subresource)",
            (false, false) => " (write the main resource)",
            _ => "",
        };
        format!("! ignored: {}{remedy}", change_text(change).1)
    });
    let warnings = remarks.warnings.iter().map(|warning| format!("! warning: {warning}"));
    let more = remarks.truncated.then(|| "! and more, which the trace omits".to_owned());
    pruned.chain(ignored).chain(warnings).chain(more).collect()
}

fn headline(event: &Event) -> String {
    let outcome = match event.outcome {
        Outcome::Created => "created".to_owned(),
        Outcome::Updated => "updated".to_owned(),
        Outcome::Unchanged => "no change".to_owned(),
        Outcome::Terminating => "marked for deletion".to_owned(),
        Outcome::Deleted if matches!(event.verb.as_str(), "update" | "patch") => {
            "deleted, as no finalizer remains".to_owned()
        }
        Outcome::Deleted => "deleted".to_owned(),
        Outcome::Failed => failure(event),
    };
    let subresource = if event.subresource.is_empty() { String::new() } else { format!(" {}", event.subresource) };
    let count = if event.count > 1 { format!(", {} times", event.count) } else { String::new() };
    let fault = event.fault.map(|fault| format!(" [injected: {}]", fault.name())).unwrap_or_default();
    format!("{}{subresource} by {}{count}: {outcome}{fault}", event.verb, event.client)
}

fn failure(event: &Event) -> String {
    format!("failed with {}: {}", event.code, if event.message.is_empty() { &event.reason } else { &event.message })
}

fn cause_text(cause: &Cause) -> String {
    match cause {
        Cause::Deleted { relation, object, client, time } => {
            let relation = match relation {
                Relation::Owner => "owner",
                Relation::Namespace => "namespace",
                Relation::Definition => "CRD",
            };
            format!("the {relation} {object} was deleted by {client} at {time}")
        }
        Cause::UnknownOwner { uid } => {
            format!("the owner reference specifies the UID {uid}, which no object in the trace has")
        }
    }
}

fn overview_text(WithUnresolved { unresolved: items, result: overview }: &WithUnresolved<Overview>) -> String {
    let mut out = format!(
        "{} in {}\n",
        counted(overview.coverage.requests, "request"),
        counted(overview.coverage.runs, "server run")
    );
    let clients = overview.clients.iter().map(|activity| {
        let counts =
            [activity.requests, activity.changes, activity.no_op_writes, activity.failures].map(|n| n.to_string());
        [activity.client.agent.clone(), activity.client.user.clone()].into_iter().chain(counts).collect()
    });
    out += &section(&["AGENT", "USER", "REQUESTS", "CHANGES", "NO-OPS", "FAILURES"], clients, usize::MAX);
    let objects =
        overview.objects.iter().map(|activity| vec![activity.object.to_string(), activity.writes.to_string()]);
    out += &section(&["OBJECT", "WRITES"], objects, MAX_ROWS);
    let failures = overview.failures.iter().map(|failure| {
        let request = format!("{} {}", failure.verb, failure.resource);
        vec![
            request,
            failure.client.agent.clone(),
            failure.count.to_string(),
            failure.code.to_string(),
            failure.message.clone(),
        ]
    });
    out += &section(&["FAILED REQUEST", "AGENT", "COUNT", "CODE", "LAST MESSAGE"], failures, MAX_ROWS);
    let items = items.iter().filter(|item| item.kind != Kind::FailedRequest);
    let rows: Vec<_> =
        items.map(|item| vec![item.kind.name().to_owned(), unresolved::objects(item), item.subject.clone()]).collect();
    out += &section(&["UNRESOLVED", "OBJECT", "SUBJECT"], rows.into_iter(), MAX_ROWS);
    let faults = overview
        .faults
        .iter()
        .map(|rule| vec![rule.kind.name().to_owned(), rule.line.to_string(), rule.count.to_string()]);
    out + &section(&["FAULT", "LINE", "INJECTED"], faults, usize::MAX)
}

fn section(head: &[&str], rows: impl ExactSizeIterator<Item = Vec<String>>, limit: usize) -> String {
    let more = match rows.len() {
        0 => return String::new(),
        count if count > limit => format!("and {} more; -o json lists all\n", count - limit),
        _ => String::new(),
    };
    format!("\n{}{more}", table(head, &rows.take(limit).collect::<Vec<_>>()))
}
