//! Streams the records of a trace directory.

use crate::record::{Request, Run, VERSION};
use crate::segment::{self, Header};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader};
use std::path::{Path, PathBuf};

/// An item of a trace.
#[derive(Clone, Debug, PartialEq, Eq)]
#[allow(clippy::large_enum_variant, reason = "nearly every entry is a request")]
pub enum Entry {
    /// The following entries belong to this run.
    Run(Run),
    /// This many requests are missing here, because of the size limit or a write error.
    Dropped(u64),
    /// A request.
    Request(Request),
}

/// A failure to read a trace.
#[derive(Debug, thiserror::Error)]
pub enum ReadError {
    /// A file or the directory is unreadable.
    #[error("failed to read {}: {source}", path.display())]
    Io {
        /// The file or directory.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The directory has no trace files.
    #[error("{} contains no trace; record one with --trace or STANCHION_TRACE", .0.display())]
    Empty(PathBuf),
    /// A file has another format version.
    #[error("{} has trace format {version}, but this version of Stanchion reads format {VERSION}", path.display())]
    Version {
        /// The file.
        path: PathBuf,
        /// Its version.
        version: u64,
    },
    /// A complete line is not a record.
    #[error("{}:{line}: invalid trace record: {source}", path.display())]
    Invalid {
        /// The file.
        path: PathBuf,
        /// The line, from 1.
        line: u64,
        /// The cause.
        source: serde_json::Error,
    },
}

/// Iterates over a trace in constant memory: run after run by start time, and each run in its own order.
///
/// The server may still be running. An incomplete last line is ignored: its request was not acknowledged.
#[derive(Debug)]
pub struct Reader {
    files: std::vec::IntoIter<PathBuf>,
    segment: Option<Segment>,
    run: Option<String>,
    last_seq: u64,
    /// The request that follows an [`Entry::Dropped`].
    pending: Option<Request>,
}

impl Reader {
    /// Opens a trace directory. Other files in it are ignored.
    pub fn open(directory: &Path) -> Result<Reader, ReadError> {
        let unreadable = |source| ReadError::Io { path: directory.to_owned(), source };
        let mut segments = Vec::new();
        for entry in fs::read_dir(directory).map_err(unreadable)? {
            let entry = entry.map_err(unreadable)?;
            if let Some((run, number)) = entry.file_name().to_str().and_then(segment::parse_file_name) {
                segments.push((run.to_owned(), number, entry.path()));
            }
        }
        if segments.is_empty() {
            return Err(ReadError::Empty(directory.to_owned()));
        }
        segments.sort();
        let files: Vec<_> = segments.into_iter().map(|(_, _, path)| path).collect();
        Ok(Reader { files: files.into_iter(), segment: None, run: None, last_seq: 0, pending: None })
    }

    fn read(&mut self) -> Result<Option<Entry>, ReadError> {
        if let Some(request) = self.pending.take() {
            return Ok(Some(Entry::Request(request)));
        }
        loop {
            if let Some(segment) = &mut self.segment
                && let Some(request) = segment.parse_line()?
            {
                return Ok(Some(self.in_sequence(request)));
            }
            self.segment = None;
            let Some(path) = self.files.next() else { return Ok(None) };
            let Some((segment, run)) = Segment::open(path)? else { continue };
            self.segment = Some(segment);
            if self.run.as_ref() != Some(&run.id) {
                (self.run, self.last_seq) = (Some(run.id.clone()), 0);
                return Ok(Some(Entry::Run(run)));
            }
        }
    }

    /// Returns the request, or the gap before it.
    fn in_sequence(&mut self, request: Request) -> Entry {
        let missing = request.seq.saturating_sub(self.last_seq).saturating_sub(1);
        self.last_seq = request.seq;
        if missing == 0 {
            return Entry::Request(request);
        }
        self.pending = Some(request);
        Entry::Dropped(missing)
    }
}

impl Iterator for Reader {
    type Item = Result<Entry, ReadError>;

    /// Returns the next entry. An error is the last item.
    fn next(&mut self) -> Option<Self::Item> {
        let entry = self.read();
        if entry.is_err() {
            (self.segment, self.files) = (None, Vec::new().into_iter());
        }
        entry.transpose()
    }
}

#[derive(Debug)]
struct Segment {
    path: PathBuf,
    file: BufReader<File>,
    line_number: u64,
    line: Vec<u8>,
}

/// The part of a header that every format version has.
#[derive(serde::Deserialize)]
struct Versioned {
    #[serde(rename = "stanchionTrace")]
    version: u64,
}

impl Segment {
    /// Opens a segment and reads its header. Returns `None` if the server has just deleted or just created the file.
    fn open(path: PathBuf) -> Result<Option<(Segment, Run)>, ReadError> {
        let file = match File::open(&path) {
            Ok(file) => BufReader::with_capacity(256 << 10, file),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(ReadError::Io { path, source }),
        };
        let mut segment = Segment { path, file, line_number: 0, line: Vec::new() };
        let Some(Versioned { version }) = segment.parse_line()? else { return Ok(None) };
        if version != u64::from(VERSION) {
            return Err(ReadError::Version { path: segment.path, version });
        }
        let header: Header = segment.parse()?;
        Ok(Some((segment, header.run)))
    }

    fn parse_line<T: serde::de::DeserializeOwned>(&mut self) -> Result<Option<T>, ReadError> {
        self.line.clear();
        let read = self.file.read_until(b'\n', &mut self.line);
        read.map_err(|source| ReadError::Io { path: self.path.clone(), source })?;
        if self.line.last() != Some(&b'\n') {
            return Ok(None);
        }
        self.line_number += 1;
        self.parse().map(Some)
    }

    fn parse<T: serde::de::DeserializeOwned>(&self) -> Result<T, ReadError> {
        // Validating the whole line at once is faster than validating each string.
        let parsed = match std::str::from_utf8(&self.line) {
            Ok(line) => serde_json::from_str(line),
            Err(_) => serde_json::from_slice(&self.line),
        };
        parsed.map_err(|source| ReadError::Invalid { path: self.path.clone(), line: self.line_number, source })
    }
}
