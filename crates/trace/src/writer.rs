//! Appends the requests of one run to a trace directory.

use crate::record::{Request, Run, VERSION};
use crate::segment::{self, Header};
use std::collections::VecDeque;
use std::fs::{self, DirBuilder, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::{DirBuilderExt, OpenOptionsExt};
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
    last_seq: u64,
    line: Vec<u8>,
}

/// A failure to write a trace.
#[derive(Debug, thiserror::Error)]
#[error("failed to write the trace to {}: {source}", path.display())]
pub struct WriteError {
    path: PathBuf,
    source: io::Error,
}

impl Writer {
    /// Creates a trace directory if necessary, and checks that it is writable.
    pub fn prepare(directory: &Path) -> Result<(), WriteError> {
        let probe = directory.join(format!(".probe-{}", std::process::id()));
        let written = create_directory(directory).and_then(|()| fs::write(&probe, ""));
        written
            .and_then(|()| fs::remove_file(&probe))
            .map_err(|source| WriteError { path: directory.to_owned(), source })
    }

    /// Starts a run of at most `max_bytes` in `directory`, which is created if necessary.
    pub fn create(directory: &Path, run: Run, max_bytes: u64) -> Result<Writer, WriteError> {
        let mut writer = Writer {
            directory: directory.to_owned(),
            run,
            max_bytes,
            segments: VecDeque::new(),
            file: None,
            next_segment: 1,
            last_seq: 0,
            line: Vec::new(),
        };
        let file = writer.start_segment().map_err(|source| writer.error(source))?;
        writer.file = Some(file);
        Ok(writer)
    }

    /// Numbers a request and appends it. After a failure its number stays unused, so readers can report the loss.
    pub fn append(&mut self, request: &mut Request) -> Result<(), WriteError> {
        self.last_seq += 1;
        request.seq = self.last_seq;
        self.write(request).map_err(|source| self.error(source))
    }

    fn write(&mut self, request: &Request) -> io::Result<()> {
        self.line.clear();
        self.line.shrink_to(RETAINED_BUFFER);
        serde_json::to_writer(&mut self.line, request)?;
        self.line.push(b'\n');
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
        let mut header = serde_json::to_vec(&Header { version: VERSION, run: self.run.clone() })?;
        header.push(b'\n');
        let mut file = OpenOptions::new().write(true).create_new(true).mode(0o600).open(&path)?;
        if let Err(error) = file.write_all(&header) {
            // Otherwise a full disk would gain an empty file per request.
            fs::remove_file(&path)?;
            return Err(error);
        }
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
