//! Writing an export. It is validated on the way, and replaces an existing file only when it is complete.

use super::{Counter, Error};
use crate::terminal::note;
use apiserver::export::{self, Reader};
use std::io::{self, BufWriter, Write};
use std::path::Path;
use store::durable::AtomicFile;
use store::{Entry, Revision};

/// An export that is being written.
pub(super) struct Output {
    name: String,
    sink: Sink,
    reader: Reader,
    line: Vec<u8>,
    objects: usize,
    counter: Counter,
}

enum Sink {
    File { file: BufWriter<AtomicFile>, replaces: bool },
    Stream(BufWriter<Box<dyn Write>>),
}

/// Writes an export of `entries` to a file, or to standard output.
pub(super) fn write(path: Option<&Path>, revision: Revision, entries: Vec<Entry>) -> Result<(), Error> {
    let mut output = Output::create(path, entries.len())?;
    export::lines(revision, entries).try_for_each(|line| output.append(&line))?;
    output.finish()
}

impl Output {
    /// Starts an export of `total` objects.
    pub fn create(path: Option<&Path>, total: usize) -> Result<Self, Error> {
        let path = path.filter(|path| !matches!(path.to_str(), Some("-" | "/dev/stdout")));
        let name = path.map_or_else(|| "standard output".to_owned(), |path| path.display().to_string());
        let stream = |writer: Box<dyn Write>| Sink::Stream(BufWriter::new(writer));
        let sink = match path {
            None => Ok(stream(Box::new(io::stdout()))),
            // A pipe or a device must not be replaced.
            Some(path) if path.exists() && !path.is_file() => {
                std::fs::File::create(path).map(|file| stream(Box::new(file)))
            }
            Some(path) => AtomicFile::create(path, 0o600)
                .map(|file| Sink::File { file: BufWriter::new(file), replaces: path.exists() }),
        };
        let (sink, counter) = (sink.map_err(failed(&name))?, Counter::new("exporting", total));
        Ok(Output { name, sink, reader: Reader::default(), line: Vec::new(), objects: 0, counter })
    }

    /// Adds the next bytes, which may end in the middle of a line.
    pub fn append(&mut self, bytes: &[u8]) -> Result<(), Error> {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            self.line.extend(part);
            if part.ends_with(b"\n") {
                self.objects += usize::from(self.reader.line(&self.line)?.is_some());
                self.line.clear();
            }
        }
        self.counter.set(self.objects);
        let written = match &mut self.sink {
            Sink::File { file, .. } => file.write_all(bytes),
            Sink::Stream(stream) => stream.write_all(bytes),
        };
        written.map_err(failed(&self.name))
    }

    /// Checks that the export is complete, makes it durable and prints a summary.
    pub fn finish(self) -> Result<(), Error> {
        drop(self.counter);
        let revision = self.reader.finish()?;
        let replaced = match self.sink {
            Sink::File { file, replaces } => {
                file.into_inner().map_err(io::Error::from).and_then(AtomicFile::commit).map(|()| replaces)
            }
            Sink::Stream(mut stream) => stream.flush().map(|()| false),
        };
        let replaced = replaced.map_err(failed(&self.name))?;
        note!("exported {} objects as of version {revision}", self.objects);
        if replaced {
            note!("replaced the previous {}", self.name);
        }
        Ok(())
    }
}

fn failed(name: &str) -> impl FnOnce(io::Error) -> Error {
    move |error| format!("failed to write {name}: {error}").into()
}
