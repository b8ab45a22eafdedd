//! Opens a directory: locks it, reads the snapshot and the log, and interprets an invalid tail.
//!
//! A write that was in progress when the process or the machine stopped leaves an unfinished frame at the end of the
//! newest segment. It was not acknowledged, and is truncated. Any other defect is damage and is rejected: an unfinished
//! frame before other frames, in an older segment, in a snapshot, or before the mark of a clean shutdown.

use std::collections::VecDeque;
use std::fs::{self, File};
use std::io::{self, BufReader, Read, Seek, SeekFrom};
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;

use bytes::Bytes;
use parking_lot::RwLock;

use super::anchor::{Anchor, AnchoredDisk};
use super::directory::{Files, IMPORTING, Lock, MAX_REVISION, failed};
use super::disk::Disk;
use super::frame::{self, Body, FRAME_HEAD, HEADER_LEN, LOG_MAGIC, SNAPSHOT_MAGIC, split_head};
use super::journal::{Active, Journal, Segment, Snapshot, create_segment, remove};
use super::mark::Mark;
use super::{reserve, snapshot};
use crate::replica::Keyspace;
use crate::{FIRST_REVISION, OpenError, Revision, Transformer};

/// An opened directory.
pub(super) struct Recovered {
    pub journal: Journal,
    pub space: Keyspace,
    /// Whether the files hold values in an outdated encoding.
    pub stale: bool,
}

/// Opens or creates the store in `dir`. Nothing is deleted unless all current files are readable.
pub(super) fn open(
    disk: Arc<dyn Disk>,
    dir: &Path,
    segment_bytes: u64,
    transformer: Arc<dyn Transformer>,
) -> Result<Recovered, OpenError> {
    let lock = Lock::for_writing(dir)?;
    let anchor = Anchor::new(dir).map_err(failed("open", dir))?;
    let disk: Arc<dyn Disk> = Arc::new(AnchoredDisk { disk, directory: anchor.clone() });
    let Files { mut snapshots, segments, obsolete, importing } = Files::find(dir)?;
    if importing {
        return Err(OpenError::PartialImport { dir: dir.to_owned() });
    }
    let mark = Mark::read(dir);
    if let Some(mark) = mark {
        mark.check(dir, segments.last())?;
    }
    let mut decoder = Decoder { transformer: &*transformer, stale: false };
    let (snapshot, mut space) = match snapshots.pop() {
        Some((revision, path)) => read_snapshot(path, revision, &mut decoder)?,
        None => (Snapshot { path: None, revision: FIRST_REVISION, bytes: 0 }, Keyspace::empty()),
    };
    let mut closed = VecDeque::new();
    let mut active = None;
    let mut segments = segments.into_iter().peekable();
    while let Some((first, path)) = segments.next() {
        if first > space.current() + 1 {
            let what = format!("it starts at revision {first}, but the files before it end at {}", space.current());
            return Err(OpenError::Damaged { path, offset: 0, what });
        }
        let is_last = segments.peek().is_none();
        if is_last && cut_short_at_birth(&path)? {
            remove(&*disk, &path);
            break;
        }
        let bytes = replay(&path, first, is_last, &mut space, &mut decoder)?;
        let last = space.current();
        if is_last {
            if let Some(mark) = mark.filter(|mark| mark.first == first) {
                mark.check_length(&path, bytes)?;
            }
            let mut file = disk.open(&path).map_err(failed("open", &path))?;
            // A killed process may have left writes that are readable but not yet durable.
            file.sync().and_then(|()| disk.sync_dir(dir)).map_err(failed("sync", &path))?;
            let dirty = fs::metadata(&path).map_err(failed("read", &path))?.len() != bytes;
            if dirty {
                save_tail(&*disk, dir, &path, bytes, last);
            }
            active = Some(Active { path, first, file, bytes, last, dirty });
        } else {
            closed.push_back(Segment { path, last, bytes });
        }
    }
    let active = match active {
        Some(active) => active,
        None => {
            // The disk may be full. The writer allocates the reserve again.
            remove(&*disk, &dir.join(reserve::NAME));
            create_segment(&*disk, dir, space.current()).map_err(failed("create a log in", dir))?
        }
    };
    obsolete.iter().for_each(|path| remove(&*disk, path));
    if mark.is_none_or(|mark| mark.first != active.first) {
        Mark::of(&active).write(dir);
    }
    let (stale, dir) = (decoder.stale, dir.to_owned());
    let journal = Journal {
        disk,
        dir,
        anchor,
        segment_bytes,
        closed,
        active,
        snapshot,
        transformer,
        abandoned: None,
        _lock: lock,
    };
    Ok(Recovered { journal, space, stale })
}

/// Creates a store with this content in `dir`, which must hold no store or an incomplete import.
pub(super) fn make(
    disk: &dyn Disk,
    dir: &Path,
    space: Keyspace,
    transformer: &dyn Transformer,
) -> Result<(), OpenError> {
    let revision = space.current();
    if revision > MAX_REVISION / 2 {
        return Err(failed("import into", dir)(io::Error::other(format!("revision {revision} is too large"))));
    }
    let _lock = Lock::for_writing(dir)?;
    let Files { snapshots, segments, obsolete, importing } = Files::find(dir)?;
    if !segments.is_empty() || Mark::read(dir).is_some() || !importing && !snapshots.is_empty() {
        let error = io::Error::new(io::ErrorKind::AlreadyExists, "the directory already contains data");
        return Err(failed("import into", dir)(error));
    }
    let import = || {
        let marker = dir.join(IMPORTING);
        if !importing {
            disk.create(&marker)?;
        }
        snapshots.iter().map(|(_, path)| path).chain(&obsolete).try_for_each(|path| disk.remove(path))?;
        disk.sync_dir(dir)?;
        snapshot::write(disk, dir, transformer, &RwLock::new(space), revision, &AtomicBool::new(false))?;
        disk.remove(&marker)?;
        disk.sync_dir(dir)
    };
    import().map_err(failed("import into", dir))
}

/// Copies the unreadable end of the log to a file of its own before the next write truncates it.
fn save_tail(disk: &dyn Disk, dir: &Path, log: &Path, offset: u64, revision: Revision) {
    let save = || -> io::Result<PathBuf> {
        let bytes = fs::read(log)?;
        let tail = bytes.get(offset as usize..).unwrap_or_default();
        let path = dir.join(format!("dropped-{revision:020}-{:08x}", crc32fast::hash(tail)));
        let mut file = disk.create(&path)?;
        file.append(tail)
            .and_then(|()| file.sync())
            .and_then(|()| disk.sync_dir(dir))
            .inspect_err(|_| remove(disk, &path))?;
        Ok(path)
    };
    let copy = save().map_or_else(|error| format!("none ({error})"), |path| path.display().to_string());
    tracing::warn!(
        path = %log.display(), offset, revision, copy,
        "dropping the unreadable end of the log; this is normal after a crash during a write, \
         but if the disk was damaged, acknowledged writes after this revision may be lost"
    );
}

/// Decodes values and remembers whether any was stale.
struct Decoder<'a> {
    transformer: &'a dyn Transformer,
    stale: bool,
}

impl Decoder<'_> {
    fn decode(&mut self, key: &str, value: &mut Bytes) -> Result<(), OpenError> {
        let decoded = self.transformer.decode(key, std::mem::take(value))?;
        self.stale |= decoded.stale;
        *value = decoded.value;
        Ok(())
    }
}

/// Whether a segment is empty because the process stopped while making it: nothing was ever acknowledged in it.
pub(super) fn cut_short_at_birth(path: &Path) -> Result<bool, OpenError> {
    let bytes = fs::metadata(path).map_err(failed("read", path))?.len();
    if bytes < HEADER_LEN {
        return Ok(true);
    }
    // The length can be durable before the content is.
    Ok(bytes == HEADER_LEN && fs::read(path).map_err(failed("read", path))?.iter().all(|byte| *byte == 0))
}

fn read_snapshot(
    path: PathBuf,
    revision: Revision,
    decoder: &mut Decoder<'_>,
) -> Result<(Snapshot, Keyspace), OpenError> {
    let mut frames = Frames::open(&path, SNAPSHOT_MAGIC, revision)?;
    let mut versions = Vec::new();
    loop {
        let offset = frames.offset;
        match frames.next()? {
            Next::Body(Body::Versions(more)) if more.iter().all(|(_, version)| version.exists_at(revision)) => {
                versions.extend(more)
            }
            Next::Body(Body::End { count }) if count == versions.len() as u64 => break,
            Next::Body(_) => return Err(frames.damaged(offset, "the snapshot is inconsistent")),
            Next::Bad(what) => return Err(frames.damaged(offset, what)),
            Next::End => return Err(frames.damaged(offset, "the snapshot is truncated")),
        }
    }
    versions.iter_mut().try_for_each(|(key, version)| decoder.decode(key, &mut version.value))?;
    let bytes = frames.len;
    Ok((Snapshot { path: Some(path), revision, bytes }, Keyspace::new(revision, versions)))
}

/// Applies the changes in a segment that `space` lacks. Returns the length of its valid part.
fn replay(
    path: &Path,
    first: Revision,
    is_last: bool,
    space: &mut Keyspace,
    decoder: &mut Decoder<'_>,
) -> Result<u64, OpenError> {
    let mut frames = Frames::open(path, LOG_MAGIC, first)?;
    loop {
        let offset = frames.offset;
        match frames.next()? {
            Next::Body(Body::Commit { millis, records }) => {
                for mut record in records {
                    if let Some((value, _)) = &mut record.put {
                        decoder.decode(&record.key, value)?;
                    }
                    if record.revision > space.current() + 1 {
                        return Err(frames.damaged(offset, "revisions are missing"));
                    }
                    if record.revision == space.current() + 1 {
                        space.apply(record);
                    } else if record.revision > space.compacted() {
                        return Err(
                            frames.damaged(offset, "a revision is repeated; two servers may have written to this log")
                        );
                    }
                }
                space.committed(millis);
            }
            Next::Body(Body::Closed) => {}
            Next::Body(_) => return Err(frames.damaged(offset, "unexpected record type in a log")),
            Next::End => return Ok(frames.offset),
            Next::Bad(what) => {
                if !is_last || frames.good_frame_after(offset)? {
                    return Err(frames.damaged(offset, what));
                }
                return Ok(offset);
            }
        }
    }
}

/// Reads a file's frames one after the other.
struct Frames {
    path: PathBuf,
    file: BufReader<File>,
    len: u64,
    /// Where the next frame starts.
    offset: u64,
    buffer: Vec<u8>,
}

enum Next {
    Body(Body),
    /// The file ends here, at the end of a frame.
    End,
    /// The data here is not a frame, for this reason.
    Bad(&'static str),
}

impl Frames {
    fn open(path: &Path, magic: &[u8; 8], revision: Revision) -> Result<Self, OpenError> {
        let file = File::open(path).map_err(failed("open", path))?;
        let len = file.metadata().map_err(failed("read", path))?.len();
        let file = BufReader::with_capacity(1 << 18, file);
        let mut frames = Self { path: path.to_owned(), file, len, offset: 0, buffer: Vec::new() };
        frames.read(HEADER_LEN.min(len))?;
        match frame::read_header(&frames.buffer, magic) {
            Ok(found) if found == revision => {}
            Ok(_) => return Err(frames.damaged(0, "the revision in the header does not match the file name")),
            Err(what) => return Err(frames.damaged(0, what)),
        }
        frames.offset = HEADER_LEN;
        Ok(frames)
    }

    fn next(&mut self) -> Result<Next, OpenError> {
        let left = self.len - self.offset;
        if left == 0 {
            return Ok(Next::End);
        }
        if left < FRAME_HEAD {
            return Ok(Next::Bad("a record is truncated"));
        }
        self.read(FRAME_HEAD)?;
        let Some((length, crc)) = split_head(&self.buffer) else { return Ok(Next::Bad("a record is truncated")) };
        let size = u64::from(u32::from_le_bytes(length));
        if size > left - FRAME_HEAD {
            return Ok(Next::Bad("a record is truncated"));
        }
        self.read(size)?;
        if frame::checksum(length, &self.buffer) != crc {
            return Ok(Next::Bad("record checksum mismatch"));
        }
        let Some(body) = frame::read_body(&self.buffer) else {
            return Err(self.damaged(self.offset, "a record is malformed"));
        };
        self.offset += FRAME_HEAD + size;
        Ok(Next::Body(body))
    }

    /// Reads the next bytes into the buffer.
    fn read(&mut self, size: u64) -> Result<(), OpenError> {
        self.buffer.resize(usize::try_from(size).unwrap_or(usize::MAX), 0);
        self.file.read_exact(&mut self.buffer).map_err(failed("read", &self.path))
    }

    /// Returns whether a complete frame exists after `offset`. If so, the data at `offset` was once durable.
    fn good_frame_after(&mut self, offset: u64) -> Result<bool, OpenError> {
        let mut rest = Vec::new();
        let read = self.file.seek(SeekFrom::Start(offset + 1)).and_then(|_| self.file.read_to_end(&mut rest));
        read.map_err(failed("read", &self.path))?;
        Ok(frame::find(&rest).is_some())
    }

    fn damaged(&self, offset: u64, what: &str) -> OpenError {
        OpenError::Damaged { path: self.path.clone(), offset, what: what.to_owned() }
    }
}
