//! `stanchion trace diff`.

use super::{Output, counted, joined, print_json};
use crate::cluster::Failure;
use crate::terminal::{note, say};
use explore::state::Ignore;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The trace of a good run; with several, what differs between them is masked
    #[arg(value_name = "REFERENCE", required = true)]
    references: Vec<PathBuf>,

    /// The trace to compare
    #[arg(value_name = "DIR", required = true)]
    directory: PathBuf,

    /// Objects or fields not to compare, such as Secret/tls-* or Database:status.attempts; can be repeated
    #[arg(long, value_name = "PATTERN")]
    ignore: Vec<Ignore>,

    /// Output format
    #[arg(short, long, value_enum, default_value_t = Output::Text)]
    output: Output,
}

/// Prints the differences, and returns whether there are none.
pub(super) fn run(args: Args) -> Result<bool, Failure> {
    let comparison = explore::traces::compare(&args.references, &args.directory, args.ignore)?;
    let differences = &comparison.differences;
    if comparison.objects == 0 && differences.is_empty() {
        return Err("the traces have no objects to compare".into());
    }
    if !comparison.partial.is_empty() {
        note!("warning: the traces have only parts of {}", joined(&comparison.partial, ", "));
    }
    if !comparison.masked.is_empty() {
        note!(
            "masked {} between the references, which -o json lists",
            counted(comparison.masked.len() as u64, "difference")
        );
    }
    if args.output == Output::Json {
        print_json(&comparison)?;
    } else {
        differences.iter().for_each(|difference| say!("{difference}"));
        say!("{} in {}", counted(differences.len() as u64, "difference"), counted(comparison.objects as u64, "object"));
    }
    Ok(differences.is_empty())
}
