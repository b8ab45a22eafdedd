//! `stanchion trace html`.

use crate::cluster::Failure;
use crate::terminal::say;
use std::fs::{self, File};
use std::io::{self, Write};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use store::durable::AtomicFile;

#[derive(Debug, clap::Args)]
pub(super) struct Args {
    /// The trace directory
    #[arg(value_name = "DIR")]
    directory: PathBuf,

    /// File to write; - is standard output
    #[arg(short, long, value_name = "FILE", default_value = "timeline.html")]
    output: PathBuf,
}

/// Writes the page.
pub(super) fn run(args: &Args) -> Result<(), Failure> {
    let page = console::saved_timeline(&args.directory)?;
    if args.output.as_os_str() == "-" {
        return Ok(io::stdout().write_all(page.as_bytes())?);
    }
    save(&args.output, &page).map_err(|error| format!("failed to write {}: {error}", args.output.display()))?;
    say!("wrote {}", args.output.display());
    Ok(())
}

/// Replaces a file only with a complete page. Like the trace, a new file is readable only by its owner.
fn save(path: &Path, page: &str) -> io::Result<()> {
    let mode = match fs::metadata(path) {
        Ok(existing) if existing.is_file() => existing.permissions().mode() & 0o777,
        // A pipe or a device must not be replaced.
        Ok(_) => return File::create(path)?.write_all(page.as_bytes()),
        Err(_) => 0o600,
    };
    let mut file = AtomicFile::create(path, mode)?;
    file.write_all(page.as_bytes())?;
    file.commit()
}
