//! `stanchion import` and `stanchion store restore`.

use super::destination::Destination;
use super::{Counter, Error, Location, backup, block_on};
use crate::server::identity::Home;
use crate::storage::{Backend, expiry, inherit_owner};
use crate::terminal::note;
use apiserver::export::Reader;
use clap::Args;
use std::io::{BufRead, BufReader};
use std::path::{Path, PathBuf};
use std::time::UNIX_EPOCH;
use store::{Embedded, Entry, Revision};
use store_etcd::Etcd;

/// The least that a restore adds to the revision by default.
const RESTORE_BUMP: u64 = 1_000_000_000;
/// Leaves room for later writes in a signed 64-bit number.
const MAX_REVISION: Revision = 1 << 61;

/// The flags of `stanchion import` and `stanchion store restore`.
#[derive(Debug, Args)]
#[group(skip)]
pub struct ImportArgs {
    #[command(flatten)]
    location: Location,

    /// Amount to add to the revision; it must exceed the number of writes since the export [default: 0 for import,
    /// automatic for restore]
    #[arg(long, value_name = "NUMBER")]
    bump_revision: Option<u64>,

    /// Export to read, or a directory of `store backup`; - for standard input
    #[arg(value_name = "FILE", default_value = "-")]
    file: PathBuf,
}

/// Loads an export into an empty store.
pub fn import(args: &ImportArgs) -> Result<(), Error> {
    block_on(load(args, |revision| revision))
}

/// Loads an export into an empty store, at a revision that no client has seen.
pub(super) fn restore(args: &ImportArgs) -> Result<(), Error> {
    // With the clock, restoring the same backup a second time does not reuse the revisions of the first.
    let now = u64::try_from(UNIX_EPOCH.elapsed().unwrap_or_default().as_micros())?;
    block_on(load(args, |revision| now.max(revision.saturating_add(RESTORE_BUMP))))
}

async fn load(args: &ImportArgs, default_revision: impl Fn(Revision) -> Revision) -> Result<(), Error> {
    let backend = args.location.backend()?;
    backup::check_keys(&args.file, None)?;
    backup::check_encryption(&args.file, &args.location)?;
    let mut entries = Vec::new();
    let exported = read(&args.file, |entry| entries.push(entry))?;
    let revision = args.bump_revision.map_or_else(|| default_revision(exported), |bump| exported.saturating_add(bump));
    if revision > MAX_REVISION {
        return Err(format!("revision {revision} exceeds the limit of {MAX_REVISION}").into());
    }
    let objects = entries.len();
    let destination = Destination::lock(&args.file, &args.location)?;
    // A damaged `pki` must not prevent the restore that replaces it.
    let known = destination.as_ref().and_then(|destination| Home::all(&destination.pki).ok()).unwrap_or_default();
    let mut home = Home::of(entries.iter(), &args.location.storage);
    // An import into a new directory replaces nothing, and stays identical to its export.
    let is_plain_copy =
        revision == exported && known.is_empty() && !args.location.storage.is_etcd() && !args.file.is_dir();
    if let Some(home) = home.as_mut().filter(|_| !is_plain_copy) {
        home.advance(&known, &mut entries, args.file.is_dir());
    }
    let with_expiry = |entry: Entry| {
        let expires = expiry(&entry.key);
        (entry, expires)
    };
    let entries = entries.into_iter().map(with_expiry).collect();
    match backend {
        Backend::Directory(dir, transformer) => {
            Embedded::restore_with(&dir, revision, entries, &*transformer)?;
            inherit_owner(&dir)?;
            note!("imported {objects} objects as of version {exported}, with their original resource versions");
            if revision > exported {
                note!("raised the revision to {revision}; clients will relist");
            }
        }
        Backend::Etcd(options, hooks) => {
            let mut counter = Counter::new("importing", objects);
            let first = Etcd::import(*options, hooks, revision, entries, move |done| counter.set(done)).await?;
            note!("imported {objects} objects with new versions from {first}; clients will relist");
        }
    }
    destination.map_or(Ok(()), |destination| destination.complete(&args.file, home.as_ref()))
}

/// Passes each entry of an export to `each`, and returns its revision if the whole export is valid.
pub(super) fn read(file: &Path, mut each: impl FnMut(Entry)) -> Result<Revision, Error> {
    let mut read = || -> Result<Revision, Error> {
        let mut input: Box<dyn BufRead> = match file.to_str() {
            Some("-") => Box::new(std::io::stdin().lock()),
            _ => Box::new(BufReader::new(std::fs::File::open(backup::objects(file))?)),
        };
        let (mut reader, mut line) = (Reader::default(), Vec::new());
        while input.read_until(b'\n', &mut line)? > 0 {
            reader.line(&line)?.into_iter().for_each(&mut each);
            line.clear();
        }
        Ok(reader.finish()?)
    };
    read().map_err(|error| format!("{}: {error}", file.display()).into())
}
