//! `stanchion store verify` and `stanchion store salvage`.

use super::{Error, Location, backup, block_on, import, output};
use crate::storage::{Backend, REMEDY, ROOT};
use crate::terminal::{escape, note, say};
use apiserver::registry::Stored;
use bytes::Bytes;
use clap::Args;
use std::path::PathBuf;
use store::{Doubt, Finding, Inspection, Severity};

const KEY_REMEDY: &str =
    "Pass the server's --encryption-provider-config, with all keys that the data was written with.";

/// The flags of `stanchion store verify`.
#[derive(Debug, Args)]
#[group(skip)]
pub struct VerifyArgs {
    #[command(flatten)]
    location: Location,

    /// Export to check instead of the data directory; - for standard input
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
}

/// The flags of `stanchion store salvage`.
#[derive(Debug, Args)]
#[group(skip)]
pub struct SalvageArgs {
    #[command(flatten)]
    location: Location,

    /// New file to write, for `stanchion store restore`; it contains Secrets unencrypted
    #[arg(short, long, value_name = "FILE")]
    output: PathBuf,
}

/// Reports damage, and fails if there is any.
pub(super) fn verify(args: &VerifyArgs) -> Result<(), Error> {
    let mut objects = 0;
    let revision = match &args.file {
        Some(file) => {
            block_on(async { backup::check_keys(file, None) })?;
            import::read(file, |_| objects += 1)?
        }
        None => {
            let found = inspect(&args.location)?;
            objects = found.entries.len();
            if found.damage().is_some() {
                return Err(format!("verification failed; {objects} objects are readable\n{}", remedy(&found)).into());
            }
            found.revision
        }
    };
    say!("ok: {objects} objects as of version {revision}");
    Ok(())
}

/// Reports damage, and exports everything that is readable.
pub(super) fn salvage(args: &SalvageArgs) -> Result<(), Error> {
    if args.output.is_file() {
        return Err(format!("{} already exists; salvage never replaces a file", args.output.display()).into());
    }
    let found = inspect(&args.location)?;
    if found.entries.is_empty() {
        return Err("no object is readable; restore a backup".into());
    }
    if found.findings.iter().any(is_about_keys) {
        note!("warning: the export lacks the objects that cannot be decrypted. {KEY_REMEDY}");
    }
    output::write(Some(&args.output), found.revision, found.entries)
}

/// Returns the remedy for the errors in a data directory. Salvaging intact data without its keys would lose objects.
pub(super) fn remedy(found: &Inspection) -> &'static str {
    if found.findings.iter().any(is_about_keys) { KEY_REMEDY } else { REMEDY }
}

/// Returns whether a value could not be decrypted. The released `Finding` has only a text to go by.
fn is_about_keys(finding: &Finding) -> bool {
    finding.to_string().contains("the value is encrypted with")
}

/// Reads a data directory and prints its problems.
fn inspect(location: &Location) -> Result<Inspection, Error> {
    let Backend::Directory(dir, transformer) = location.backend()? else {
        return Err("this command reads a data directory; use etcd's own tools for --storage".into());
    };
    let found = store::inspect(&dir, &*transformer, &is_object)?;
    for finding in &found.findings {
        let label = if finding.severity == Severity::Error { "error" } else { "warning" };
        note!("{label}: {}", escape(&finding.to_string()));
    }
    for (key, doubt) in &found.doubts {
        let label = match doubt {
            Doubt::Lost => "lost",
            Doubt::Outdated => "outdated",
            Doubt::Unverified => "unverified",
        };
        note!("{label}: {}", escape(key));
    }
    Ok(found)
}

/// Returns whether a value is a well-formed object that belongs to `key`.
fn is_object(key: &str, value: &[u8]) -> bool {
    Stored::decode_exact(&Bytes::copy_from_slice(value)).is_some_and(|(object, _)| {
        key.starts_with(ROOT) && key.ends_with(&format!("{}/{}", object.namespace(), object.name()))
    })
}
