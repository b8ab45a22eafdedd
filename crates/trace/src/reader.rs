//! Streams the records of a trace directory.

use crate::record::{Request, Run, VERSION};
use crate::remarks::{Remarks, Source, WithRemarks};
use crate::segment::{self, Header, MAX_LINE};
use std::fs::{self, File};
use std::io::{self, BufRead, BufReader, Read};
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
    /// A complete line is not a record, or a line is longer than any record.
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
    /// The remaining files, each with the run that its name denotes.
    files: std::vec::IntoIter<(String, PathBuf)>,
    segment: Option<Segment>,
    /// The run of the last file, by its name.
    named_run: String,
    /// The run of the last header.
    run: Option<String>,
    last_seq: u64,
    /// The last request of the run that is known to be lost.
    last_lost: u64,
    has_lost_end: bool,
    /// The request that follows an [`Entry::Dropped`].
    pending: Option<Request>,
}

impl Reader {
    /// Opens a trace directory, or one file of a trace. Other files in a directory are ignored.
    pub fn open(path: &Path) -> Result<Reader, ReadError> {
        let files = if path.is_file() { vec![(String::new(), path.to_owned())] } else { segments(path)? };
        let (files, named_run) = (files.into_iter(), String::new());
        Ok(Reader {
            files,
            segment: None,
            named_run,
            run: None,
            last_seq: 0,
            last_lost: 0,
            has_lost_end: false,
            pending: None,
        })
    }

    /// Returns whether the server failed to write the last requests of a run that has been read so far.
    #[doc(hidden)]
    pub fn has_lost_end(&self) -> bool {
        self.has_lost_end
    }

    /// Returns the remaining entries with their remarks.
    #[doc(hidden)]
    pub fn with_remarks(&mut self) -> impl Source {
        WithRemarks(std::iter::from_fn(move || {
            let entry = self.next()?;
            Some(entry.and_then(|entry| match (&entry, &self.segment) {
                (Entry::Request(_), Some(segment)) => Ok((entry, segment.remarks()?)),
                _ => Ok((entry, Remarks::default())),
            }))
        }))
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
            if self.files.as_slice().first().is_none_or(|(run, _)| *run != self.named_run) {
                let lost = std::mem::take(&mut self.last_lost).saturating_sub(self.last_seq);
                self.last_seq = 0;
                if lost > 0 {
                    self.has_lost_end = true;
                    return Ok(Some(Entry::Dropped(lost)));
                }
            }
            let Some((named_run, path)) = self.files.next() else { return Ok(None) };
            self.named_run = named_run;
            let Some(mut segment) = Segment::open(path)? else { continue };
            let Some(Header { run, last_lost, .. }) = segment.header()? else {
                self.last_lost = self.last_lost.max(self.last_seq.saturating_add(1));
                continue;
            };
            (self.segment, self.last_lost) = (Some(segment), self.last_lost.max(last_lost));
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
            (self.segment, self.files, self.last_lost) = (None, Vec::new().into_iter(), 0);
        }
        entry.transpose()
    }
}

/// Returns the files of a trace directory in order, each with its run.
fn segments(directory: &Path) -> Result<Vec<(String, PathBuf)>, ReadError> {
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
    Ok(segments.into_iter().map(|(run, _, path)| (run, path)).collect())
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
    /// Opens a segment. Returns `None` if the server has just deleted the file.
    fn open(path: PathBuf) -> Result<Option<Segment>, ReadError> {
        let file = match File::open(&path) {
            Ok(file) => BufReader::with_capacity(256 << 10, file),
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(ReadError::Io { path, source }),
        };
        Ok(Some(Segment { path, file, line_number: 0, line: Vec::new() }))
    }

    /// Reads the first line. Returns `None` if the server failed to write it.
    fn header(&mut self) -> Result<Option<Header>, ReadError> {
        let Some(Versioned { version }) = self.parse_line()? else { return Ok(None) };
        if version != u64::from(VERSION) {
            return Err(ReadError::Version { path: self.path.clone(), version });
        }
        self.parse().map(Some)
    }

    /// Returns the remarks of the current line. Few lines have any, so a search saves parsing each line twice.
    fn remarks(&self) -> Result<Remarks, ReadError> {
        #[derive(serde::Deserialize)]
        struct Line {
            #[serde(default)]
            remarks: Remarks,
        }
        match memchr::memmem::find(&self.line, b"\"remarks\"") {
            Some(_) => self.parse().map(|line: Line| line.remarks),
            None => Ok(Remarks::default()),
        }
    }

    /// Parses the next line that is not blank. Returns `None` if no complete one remains.
    fn parse_line<T: serde::de::DeserializeOwned>(&mut self) -> Result<Option<T>, ReadError> {
        loop {
            self.line.clear();
            self.line_number += 1;
            let read = self.file.by_ref().take(MAX_LINE as u64).read_until(b'\n', &mut self.line);
            let length = read.map_err(|source| ReadError::Io { path: self.path.clone(), source })?;
            match self.line.last() {
                Some(b'\n') if self.line.trim_ascii().is_empty() => {}
                Some(b'\n') => return self.parse().map(Some),
                _ if length < MAX_LINE => return Ok(None),
                _ => {
                    let source = serde::de::Error::custom(format!("the line exceeds {} MiB", MAX_LINE >> 20));
                    return Err(ReadError::Invalid { path: self.path.clone(), line: self.line_number, source });
                }
            }
        }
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
