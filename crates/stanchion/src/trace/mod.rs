//! `stanchion trace`: flags, exit codes, and the output that its commands share.

mod diff;
mod html;
mod rbac;
mod report;
mod show;
mod unresolved;

use crate::cluster::Failure;
use crate::terminal::{note, say};
use ::trace::Reader;
use ::trace::analysis::{ClientFilter, Coverage, Pattern};
use clap::{Args as ClapArgs, Subcommand, ValueEnum};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// The exit code for an unreadable or truncated trace, or an invalid argument. It differs from the code for findings.
const ERROR: u8 = 2;

/// Explain what clients did, from a trace that --trace or STANCHION_TRACE recorded.
#[derive(Debug, ClapArgs)]
pub struct Args {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Show the history of an object, or an overview of the trace
    Show(show::Args),
    /// List unresolved failures and waits, and find update loops, contested fields and repeated writes
    Report(report::Args),
    /// Compare a client's requests with its roles, or print its minimal role
    Rbac(rbac::Args),
    /// Save the timeline of all writes as one HTML file
    Html(html::Args),
    /// Compare the final objects of a run with those of a good run
    Diff(diff::Args),
}

#[derive(Debug, ClapArgs)]
struct Common {
    /// The trace directory
    #[arg(value_name = "DIR")]
    directory: PathBuf,

    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Output {
    /// Human-readable text
    Text,
    /// One JSON object
    Json,
}

#[derive(Debug, ClapArgs)]
struct Selection {
    /// Select the clients with this user or user agent; * is a wildcard; can be repeated
    #[arg(long, value_name = "PATTERN", value_parser = pattern::parse)]
    client: Vec<Pattern>,

    /// Leave out the clients with this user or user agent; can be repeated
    #[arg(long, value_name = "PATTERN", value_parser = pattern::parse)]
    ignore_client: Vec<Pattern>,
}

impl From<Selection> for ClientFilter {
    fn from(selection: Selection) -> Self {
        ClientFilter { include: selection.client, exclude: selection.ignore_client }
    }
}

/// Runs the command.
pub fn run(args: Args) -> ExitCode {
    let passed = match args.command {
        Command::Show(args) => show::run(&args),
        Command::Report(args) => check(&args.common.directory.clone(), |reader| report::run(args, reader)),
        Command::Rbac(args) => check(&args.common.directory.clone(), |reader| rbac::run(args, reader)),
        Command::Diff(args) => diff::run(args),
        Command::Html(args) => html::run(&args).map(|()| true),
    };
    match passed {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::FAILURE,
        Err(error) => {
            note!("stanchion: {error}");
            ExitCode::from(ERROR)
        }
    }
}

fn print_json(value: &impl serde::Serialize) -> Result<(), Failure> {
    say!("{}", serde_json::to_string(value)?);
    Ok(())
}

fn warn_if_incomplete(coverage: Coverage) {
    if coverage.dropped > 0 {
        note!(
            "warning: the trace lacks {}, because of its size limit or a write error",
            counted(coverage.dropped, "request")
        );
    }
}

/// Runs a check on a trace, and returns whether it has passed. Passing on a trace that lost its end proves nothing, so
/// that is an error.
fn check(directory: &Path, run: impl FnOnce(&mut Reader) -> Result<bool, Failure>) -> Result<bool, Failure> {
    const LOST: &str = "the trace lost its end to a write error";
    let mut reader = Reader::open(directory)?;
    match run(&mut reader) {
        Ok(true) if reader.has_lost_end() => Err(format!("the result is incomplete, because {LOST}").into()),
        Err(error) if reader.has_lost_end() => Err(format!("{LOST}: {error}").into()),
        result => result,
    }
}

/// Returns a number with a noun in the singular or the plural.
pub fn counted(count: u64, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// Returns the items as a list with a separator.
fn joined<T: ToString>(items: impl IntoIterator<Item = T>, separator: &str) -> String {
    items.into_iter().map(|item| item.to_string()).collect::<Vec<_>>().join(separator)
}
