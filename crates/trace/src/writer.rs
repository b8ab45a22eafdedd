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
        DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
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
