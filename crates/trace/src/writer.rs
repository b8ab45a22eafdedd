//! Appends the requests of one run to a trace directory.

use crate::record::{Request, Run};
use crate::remarks::Remarks;
use crate::segment::{self, Header, LAST_LOST_WIDTH, MAX_LINE};
use std::collections::VecDeque;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, FileExt, OpenOptionsExt};
use std::path::{Path, PathBuf};

/// The size limit is divided among this many segments, so rotation drops only a small part of a run.
const SEGMENTS: u64 = 8;
/// The capacity of the line buffer that is retained after a large record.
const RETAINED_BUFFER: usize = 64 << 10;

/// Writes one run. When the run exceeds its size limit, its oldest segment is deleted.
///
/// Nothing is buffered: a record that [`append`](Writer::append) accepted survives the death of the process.
#[derive(Debug)]
pub struct Writer {
    directory: PathBuf,
    run: Run,
    max_bytes: u64,
    /// The segments on disk with their sizes, oldest first.
    segments: VecDeque<(PathBuf, u64)>,
    /// The last segment, unless a write to it failed.
    file: Option<File>,
    next_segment: u64,
    /// Where each header has its room for the last lost request.
    last_lost_offset: u64,
    last_seq: u64,
    line: Vec<u8>,
}

#[derive(serde::Serialize)]
struct Line<'a> {
    #[serde(flatten)]
    request: &'a Request,
    #[serde(skip_serializing_if = "Remarks::is_empty")]
    remarks: &'a Remarks,
}

/// A failure to write a trace.
#[derive(Debug, thiserror::Error)]
#[error("failed to write the trace to {}: {source}", path.display())]
pub struct WriteError {
    path: PathBuf,
    source: io::Error,
}

impl Writer {
    /// Creates a trace directory if necessary, and checks that it is writable. A full disk is no error.
    pub fn prepare(directory: &Path) -> Result<(), WriteError> {
        let probe = directory.join(format!(".probe-{}", std::process::id()));
        let written = create_directory(directory).and_then(|()| fs::write(&probe, ""));
        match written.and_then(|()| fs::remove_file(&probe)) {
            Err(source) if !is_full(&source) => Err(WriteError { path: directory.to_owned(), source }),
            _ => Ok(()),
        }
    }

    /// Starts a run of at most `max_bytes` in `directory`, which is created if necessary. On a full disk, the first
    /// segment starts with the first request for which there is room.
    pub fn create(directory: &Path, run: Run, max_bytes: u64) -> Result<Writer, WriteError> {
        let mut writer = Writer {
            directory: directory.to_owned(),
            run,
            max_bytes,
            segments: VecDeque::new(),
            file: None,
            next_segment: 1,
            last_lost_offset: 0,
            last_seq: 0,
            line: Vec::new(),
        };
        writer.file = match writer.start_segment() {
            Ok(file) => Some(file),
            Err(source) if is_full(&source) => None,
            Err(source) => return Err(writer.error(source)),
        };
        Ok(writer)
    }

    /// Numbers a request and appends it. After a failure its number stays unused, so readers can report the loss.
    pub fn append(&mut self, request: &mut Request) -> Result<(), WriteError> {
        self.append_with(request, &Remarks::default())
    }

    /// Like [`Writer::append`], with remarks.
    #[doc(hidden)]
    pub fn append_with(&mut self, request: &mut Request, remarks: &Remarks) -> Result<(), WriteError> {
        self.last_seq += 1;
        request.seq = self.last_seq;
        self.write(&Line { request, remarks }).map_err(|source| {
            // If even this fails, the next request leaves an empty segment, which also marks a loss.
            let _ = self.record_loss();
            self.error(source)
        })
    }

    /// Notes in the newest header that the latest request is lost, because no later record may reveal the gap.
    fn record_loss(&self) -> io::Result<()> {
        let Some((path, _)) = self.segments.back() else { return Ok(()) };
        let number = format!("{:<LAST_LOST_WIDTH$}", self.last_seq);
        OpenOptions::new().write(true).open(path)?.write_all_at(number.as_bytes(), self.last_lost_offset)
    }

    fn write(&mut self, line: &Line<'_>) -> io::Result<()> {
        self.line.clear();
        self.line.shrink_to(RETAINED_BUFFER);
        serde_json::to_writer(&mut self.line, line)?;
        self.line.push(b'\n');
        if self.line.len() > MAX_LINE {
            return Err(io::Error::other(format!("the record exceeds {} MiB", MAX_LINE >> 20)));
        }
        let length = self.line.len() as u64;
        let has_room = self.segments.back().is_some_and(|(_, size)| size + length <= self.max_bytes / SEGMENTS);
        // A failed write can leave a partial line, so it is the last write to its file.
        let mut file = match self.file.take() {
            Some(file) if has_room => file,
            _ => self.start_segment()?,
        };
        if let Some((_, size)) = self.segments.back_mut() {
            *size += length;
        }
        file.write_all(&self.line)?;
        self.file = Some(file);
        Ok(())
    }

    fn start_segment(&mut self) -> io::Result<File> {
        self.make_room()?;
        create_directory(&self.directory)?;
        let path = self.directory.join(segment::file_name(&self.run.id, self.next_segment));
        let header;
        (header, self.last_lost_offset) = Header::line(&self.run)?;
        // Readers take a segment without a header for a loss, so it gets its name only after the attempt to write one.
        let temporary = self.directory.join(format!(".{}.tmp", self.run.id));
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&temporary)?;
        let written = file.write_all(&header);
        if let Err(error) = fs::rename(&temporary, &path) {
            fs::remove_file(&temporary)?;
            return Err(error);
        }
        written?;
        self.next_segment += 1;
        self.segments.push_back((path, header.len() as u64));
        Ok(file)
    }

    /// Deletes the oldest segments until a full new one fits.
    fn make_room(&mut self) -> io::Result<()> {
        let limit = self.max_bytes - self.max_bytes / SEGMENTS;
        while self.segments.iter().map(|(_, size)| size).sum::<u64>() > limit {
            let Some((path, _)) = self.segments.front() else { break };
            match fs::remove_file(path) {
                Err(error) if error.kind() != io::ErrorKind::NotFound => return Err(error),
                _ => self.segments.pop_front(),
            };
        }
        Ok(())
    }

    fn error(&self, source: io::Error) -> WriteError {
        WriteError { path: self.directory.clone(), source }
    }
}

fn is_full(error: &io::Error) -> bool {
    use io::ErrorKind::{FileTooLarge, QuotaExceeded, StorageFull};
    matches!(error.kind(), StorageFull | QuotaExceeded | FileTooLarge)
}

fn create_directory(directory: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(directory).map_err(|error| match error.kind() {
        io::ErrorKind::AlreadyExists => io::ErrorKind::NotADirectory.into(),
        _ => error,
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Entry, ReadError, Reader};
    use std::os::unix::fs::PermissionsExt;

    fn start(directory: &Path, id: &str, max_bytes: u64) -> Writer {
        Writer::create(directory, Run { id: id.to_owned(), ..Run::default() }, max_bytes).unwrap()
    }

    fn append(writer: &mut Writer) -> Result<(), WriteError> {
        writer.append(&mut Request { verb: "get".to_owned(), ..Request::default() })
    }

    fn outline(directory: &Path) -> Vec<String> {
        let describe = |entry: Result<Entry, ReadError>| match entry.unwrap() {
            Entry::Run(run) => run.id,
            Entry::Dropped(count) => format!("-{count}"),
            Entry::Request(request) => request.seq.to_string(),
        };
        Reader::open(directory).unwrap().map(describe).collect()
    }

    fn has_lost_end(directory: &Path) -> bool {
        let mut reader = Reader::open(directory).unwrap();
        reader.by_ref().for_each(drop);
        reader.has_lost_end()
    }

    #[test]
    fn runs_that_share_a_directory_are_read_one_after_another() {
        let directory = tempfile::tempdir().unwrap();
        let (mut second, mut first) = (start(directory.path(), "b", 1 << 20), start(directory.path(), "a", 1 << 20));
        for _ in 0..2 {
            append(&mut second).unwrap();
            append(&mut first).unwrap();
        }
        assert_eq!(outline(directory.path()), ["a", "1", "2", "b", "1", "2"]);
    }

    #[test]
    fn the_oldest_requests_are_dropped_and_counted() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = start(directory.path(), "a", 16_000);
        (0..1000).for_each(|_| append(&mut writer).unwrap());
        let files: Vec<_> = fs::read_dir(&directory).unwrap().map(|file| file.unwrap().metadata().unwrap()).collect();
        assert!((12_000..=16_000).contains(&files.iter().map(fs::Metadata::len).sum::<u64>()));
        assert!(files.iter().all(|file| file.permissions().mode() & 0o077 == 0));
        let entries = outline(directory.path());
        assert_eq!(entries[1], format!("-{}", 1000 - (entries.len() - 2)));
        assert_eq!(entries.last().unwrap(), "1000");
    }

    #[test]
    fn writing_resumes_after_a_failure_and_the_loss_is_reported() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = start(directory.path(), "a", 1 << 20);
        append(&mut writer).unwrap();
        writer.file.as_mut().unwrap().write_all(br#"{"seq":2,"ti"#).unwrap();
        writer.file = Some(File::open(&writer.segments[0].0).unwrap());
        assert!(append(&mut writer).is_err());
        append(&mut writer).unwrap();
        assert_eq!(outline(directory.path()), ["a", "1", "-1", "3"]);
        assert!(!has_lost_end(directory.path()));
    }

    #[test]
    fn a_lost_end_is_reported_for_its_run() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = start(directory.path(), "a", 1 << 20);
        append(&mut writer).unwrap();
        for _ in 0..12 {
            writer.file = Some(File::open(&writer.segments[0].0).unwrap());
            assert!(append(&mut writer).is_err());
        }
        assert_eq!(outline(directory.path()), ["a", "1", "-12"]);
        assert!(has_lost_end(directory.path()));
        append(&mut start(directory.path(), "b", 1 << 20)).unwrap();
        assert_eq!(outline(directory.path()), ["a", "1", "-12", "b", "1"]);
    }

    #[test]
    fn the_lost_end_of_a_stored_trace_is_read() {
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("src/lost-end.fixture.jsonl");
        assert_eq!(outline(&fixture)[1..], ["1", "-40"]);
        assert!(has_lost_end(&fixture));
    }

    #[test]
    fn a_segment_without_a_header_is_a_lost_end() {
        let directory = tempfile::tempdir().unwrap();
        append(&mut start(directory.path(), "a", 1 << 20)).unwrap();
        fs::write(directory.path().join(segment::file_name("a", 2)), r#"{"stanchionTr"#).unwrap();
        fs::write(directory.path().join(segment::file_name("b", 1)), "").unwrap();
        assert_eq!(outline(directory.path()), ["a", "1", "-1", "-1"]);
    }

    #[test]
    fn one_file_is_a_trace_and_blank_lines_are_skipped() {
        let directory = tempfile::tempdir().unwrap();
        let mut writer = start(directory.path(), "a", 1 << 20);
        for _ in 0..2 {
            append(&mut writer).unwrap();
            writer.file.as_mut().unwrap().write_all(b"\r\n\n").unwrap();
        }
        assert_eq!(outline(&writer.segments[0].0), ["a", "1", "2"]);
    }

    #[test]
    fn an_endless_line_is_an_error() {
        let directory = tempfile::tempdir().unwrap();
        start(directory.path(), "a", 1 << 20).file.unwrap().set_len(4 << 30).unwrap();
        let error = Reader::open(directory.path()).unwrap().last().unwrap().unwrap_err().to_string();
        assert!(error.ends_with(".trace.jsonl:2: invalid trace record: the line exceeds 64 MiB"), "{error}");
    }

    #[test]
    fn damage_and_other_versions_are_errors() {
        let header = r#"{"stanchionTrace":1,"run":{}}"#;
        for (text, expected) in [
            (r#"{"stanchionTrace":2,"run":7}"#.to_owned(), "has trace format 2"),
            (format!("{header}\n{{\"seq\":"), "a.000001.trace.jsonl:2: invalid trace record"),
        ] {
            let directory = tempfile::tempdir().unwrap();
            fs::write(directory.path().join(segment::file_name("a", 1)), text + "\n").unwrap();
            let error = Reader::open(directory.path()).unwrap().last().unwrap().unwrap_err().to_string();
            assert!(error.contains(expected), "{error}");
        }
    }
}
