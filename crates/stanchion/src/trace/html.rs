//! `stanchion trace html`.

use crate::cluster::Failure;
use crate::terminal::say;
use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::PathBuf;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The trace directory
    #[arg(value_name = "DIR")]
    directory: PathBuf,

    /// File to write; - is standard output
    #[arg(short, long, value_name = "FILE", default_value = "timeline.html")]
    output: PathBuf,
}

/// Writes the page. Like the trace, a new file is readable only by its owner.
pub(super) fn run(args: &Args) -> Result<(), Failure> {
    let page = console::saved_timeline(&args.directory)?;
    if args.output.as_os_str() == "-" {
        return Ok(std::io::stdout().write_all(page.as_bytes())?);
    }
    let file = OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&args.output);
    file.and_then(|mut file| file.write_all(page.as_bytes()))
        .map_err(|error| format!("failed to write {}: {error}", args.output.display()))?;
    say!("wrote {}", args.output.display());
    Ok(())
}
