//! Reading a store's files without changing them, and past any damage.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::RangeInclusive;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::directory::{Files, Lock, MAX_REVISION, failed};
use super::frame::{self, Body, FRAME_HEAD, HEADER_LEN, LOG_MAGIC, SNAPSHOT_MAGIC};
use super::mark::Mark;
use super::recover::cut_short_at_birth;
use super::scavenge::{self, FileKind};
use crate::replica::{Record, Version};
use crate::{Entry, FIRST_REVISION, Key, OpenError, Revision, Transformer};

/// Everything that can be read from a store's files, and their problems.
#[derive(Debug, Default)]
pub struct Inspection {
    /// The latest revision that was found.
    pub revision: Revision,
    /// The latest readable version of every key, in key order.
    pub entries: Vec<Entry>,
    /// The problems in the files.
    pub findings: Vec<Finding>,
    /// The revisions for which the log has no intact record.
    pub lost_revisions: Vec<RangeInclusive<Revision>>,
    /// The keys that are known to be affected. Damage that destroyed a key itself cannot be attributed.
    pub doubts: BTreeMap<Key, Doubt>,
}

/// A problem in a file.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The file.
    pub path: PathBuf,
    /// Where the problem starts, in bytes.
    pub offset: u64,
    /// Whether the store still opens.
    pub severity: Severity,
    /// The description of the problem.
    pub message: String,
}

/// The consequence of a [`Finding`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Severity {
    /// A crash can cause this, and the store opens.
    Warning,
    /// The store is damaged.
    Error,
}

/// How damage affects a key.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Doubt {
    /// No version is readable.
    Lost,
    /// The last update or deletion is unreadable, so the entry is an earlier version.
    Outdated,
    /// The entry is well-formed, but the checksum of its group of records does not confirm it.
    Unverified,
}

impl Inspection {
    /// Returns the first finding that is an error.
    pub fn damage(&self) -> Option<&Finding> {
        self.findings.iter().find(|finding| finding.severity == Severity::Error)
    }
}

impl std::fmt::Display for Finding {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{} at byte {}: {}", self.path.display(), self.offset, self.message)
    }
}

/// Reads the store in `dir` without writing to it. A record with a failed checksum is used only if `is_valid` accepts
/// its key and decoded value.
///
/// Fails if the directory holds no store, holds an incomplete import, or is in use.
pub fn inspect(
    dir: &Path,
    transformer: &dyn Transformer,
    is_valid: &dyn Fn(&str, &[u8]) -> bool,
) -> Result<Inspection, OpenError> {
    let _lock = Lock::for_reading(dir)?;
    let Files { snapshots, segments, importing, .. } = Files::find(dir)?;
    if importing {
        return Err(OpenError::PartialImport { dir: dir.to_owned() });
    }
    let mark = Mark::read(dir);
    if snapshots.is_empty() && segments.is_empty() && mark.is_none() {
        return Err(failed("read", dir)(io::Error::new(io::ErrorKind::NotFound, "no data found")));
    }
    let base = snapshots.last().map_or(FIRST_REVISION, |(revision, _)| *revision);
    let report = Inspection { revision: base, ..Inspection::default() };
    let mut scan = Scan {
        transformer,
        is_valid,
        report,
        base,
        versions: BTreeMap::new(),
        path: dir,
        offset: 0,
        undecodable: false,
    };
    if let Some(Err(error)) = mark.map(|mark| mark.check(dir, segments.last())) {
        scan.error(error.to_string());
    }
    if let Some((revision, path)) = snapshots.last() {
        scan.file(path, FileKind::Snapshot, *revision, None)?;
    }
    for (index, (first, path)) in segments.iter().enumerate() {
        (scan.path, scan.offset) = (path, 0);
        scan.skip_to(*first);
        let is_last = index + 1 == segments.len();
        if !(is_last && cut_short_at_birth(path)?) {
            let durable = mark.filter(|mark| mark.first == *first).map_or(0, |mark| mark.bytes);
            scan.file(path, FileKind::Log, *first, is_last.then_some(durable))?;
        }
    }
    let entries = scan.versions.iter().map(|(key, version)| version.entry(key)).collect();
    Ok(Inspection { entries, ..scan.report })
}

struct Scan<'a> {
    transformer: &'a dyn Transformer,
    is_valid: &'a dyn Fn(&str, &[u8]) -> bool,
    report: Inspection,
    /// The revision of the snapshot.
    base: Revision,
    versions: BTreeMap<Key, Version>,
    path: &'a Path,
    offset: usize,
    /// Whether a value that cannot be decoded has been reported. A missing key affects many.
    undecodable: bool,
}

impl<'a> Scan<'a> {
    /// Reads one file. From the offset `unsynced` on, an unreadable end may be an interrupted write.
    fn file(
        &mut self,
        path: &'a Path,
        kind: FileKind,
        revision: Revision,
        unsynced: Option<u64>,
    ) -> Result<(), OpenError> {
        (self.path, self.offset) = (path, 0);
        let bytes = self.read().map_err(failed("read", path))?;
        let magic = if kind == FileKind::Log { LOG_MAGIC } else { SNAPSHOT_MAGIC };
        match frame::read_header(&bytes, magic) {
            Ok(found) if found == revision => {}
            Ok(_) => self.error("the revision in the header does not match the file name"),
            Err(message) => self.error(message),
        }
        self.offset = HEADER_LEN as usize;
        while let Some(rest) = bytes.get(self.offset..).filter(|rest| !rest.is_empty()) {
            let (body, length) =
                match frame::intact_body(rest).and_then(|body| Some((frame::read_body(body)?, body.len()))) {
                    Some((body, length)) => (Some(body), FRAME_HEAD as usize + length),
                    None => self.damaged(rest, kind, unsynced),
                };
            match (body, kind) {
                (None, _) | (Some(Body::Closed), FileKind::Log) => {}
                (Some(Body::Commit { records, .. }), FileKind::Log) => {
                    records.into_iter().for_each(|record| self.apply(record))
                }
                (Some(Body::Versions(versions)), FileKind::Snapshot)
                    if versions.iter().all(|(_, version)| version.exists_at(revision)) =>
                {
                    versions.into_iter().for_each(|(key, version)| self.put(key, version))
                }
                (Some(Body::End { count }), FileKind::Snapshot) => {
                    if count != self.versions.len() as u64 {
                        self.error(format!("{} of the snapshot's {count} records are readable", self.versions.len()));
                    }
                    return Ok(());
                }
                _ => self.error("a record does not belong in this file"),
            }
            self.offset += length;
        }
        if kind == FileKind::Snapshot {
            self.error("the end of the snapshot is missing; an unknown number of records is lost");
        }
        Ok(())
    }

    /// Returns the content of the current file, with zeros for blocks that the disk cannot read.
    fn read(&mut self) -> io::Result<Vec<u8>> {
        const BLOCK: usize = 4096;
        let file = File::open(self.path)?;
        let mut bytes = vec![0; usize::try_from(file.metadata()?.len()).map_err(io::Error::other)?];
        if let Err(error) = file.read_exact_at(&mut bytes, 0) {
            self.error(error.to_string());
            for (index, block) in bytes.chunks_mut(BLOCK).enumerate() {
                if file.read_exact_at(block, (index * BLOCK) as u64).is_err() {
                    block.fill(0);
                }
            }
        }
        Ok(bytes)
    }

    /// Handles the bytes before the next intact frame. Returns their content, if it can be corrected, and their length.
    fn damaged(&mut self, rest: &[u8], kind: FileKind, unsynced: Option<u64>) -> (Option<Body>, usize) {
        let length = frame::find(&rest[1..]).map_or(rest.len(), |next| next + 1);
        if let Some(body) = scavenge::correct(&rest[..length]) {
            self.error("a record is damaged, but its checksum allows a correction");
            return (Some(body), length);
        }
        let is_unfinished = length == rest.len() && frame::intact_body(rest).is_none();
        if is_unfinished && unsynced.is_some_and(|from| self.offset as u64 >= from) {
            let message = format!(
                "the last {length} bytes are unreadable: a write was interrupted, or the latest writes are lost"
            );
            self.note(Severity::Warning, message);
            return (None, length);
        }
        self.error(format!("{length} bytes fail their checksum"));
        let found = scavenge::records(&rest[..length], kind, |key, version| {
            let value = self.transformer.decode(key, version.value.clone()).ok()?.value;
            (self.is_valid)(key, &value).then_some(Version { value, ..version })
        });
        // The snapshot already includes the log up to its revision.
        let next = frame::intact_body(&rest[length..]).and_then(frame::read_body);
        if matches!(next, Some(Body::Commit { records, .. }) if records.first().is_some_and(|next| next.revision <= self.base + 1))
        {
            return (None, length);
        }
        // If there is only one record, it is the damaged one.
        let has_several = found.len() > 1;
        for (key, version) in found {
            match version.filter(|_| has_several) {
                Some(version) => {
                    let version = Version::after(self.versions.get(&key), self.report.revision, version.value, None);
                    self.report.doubts.insert(key.clone(), Doubt::Unverified);
                    self.versions.insert(key, version);
                }
                None => self.lose(key),
            }
        }
        (None, length)
    }

    fn apply(&mut self, Record { revision, key, put }: Record) {
        if revision <= self.base {
            return;
        }
        if revision > MAX_REVISION {
            return self.error(format!("revision {revision} is out of range"));
        }
        if revision <= self.report.revision {
            self.error(format!("revision {revision} is repeated; two servers may have written to this log"));
        }
        self.skip_to(revision);
        self.report.revision = self.report.revision.max(revision);
        self.report.doubts.remove(&key);
        match put {
            Some((value, expires)) => {
                let before = self.versions.get(&key).filter(|before| before.create_revision <= revision);
                self.put(key, Version::after(before, revision, value, expires));
            }
            None => drop(self.versions.remove(&key)),
        }
    }

    fn put(&mut self, key: Key, version: Version) {
        match self.transformer.decode(&key, version.value.clone()) {
            Ok(decoded) => drop(self.versions.insert(key, Version { value: decoded.value, ..version })),
            Err(error) => {
                if !std::mem::replace(&mut self.undecodable, true) {
                    self.error(error.to_string());
                }
                self.lose(key);
            }
        }
    }

    fn lose(&mut self, key: Key) {
        let doubt = if self.versions.contains_key(&key) { Doubt::Outdated } else { Doubt::Lost };
        self.report.doubts.insert(key, doubt);
    }

    /// Records the revisions before `next` that were not seen.
    fn skip_to(&mut self, next: Revision) {
        let expected = self.report.revision + 1;
        if next > expected {
            self.error(format!("revisions {expected} to {} have no intact record", next - 1));
            self.report.lost_revisions.push(expected..=next - 1);
            self.report.revision = next - 1;
        }
    }

    fn error(&mut self, message: impl Into<String>) {
        self.note(Severity::Error, message.into());
    }

    fn note(&mut self, severity: Severity, message: String) {
        self.report.findings.push(Finding {
            path: self.path.to_owned(),
            offset: self.offset as u64,
            severity,
            message,
        });
    }
}
