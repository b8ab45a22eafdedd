//! The audit log's file, and those that it was before: at its largest size it is renamed by the time, and a new one begun
//! (as upstream's log does, under the same names).

use crate::api::generated::Clock;
use std::fs::{self, File, OpenOptions};
use std::io::{self, Write};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

/// The time in the names of older files.
const STAMP: &str = "%Y-%m-%dT%H-%M-%S.%3f";

/// When a file is rotated, and how long rotated files are retained.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rotation {
    /// The largest size of a file, in bytes; 0 for any.
    pub max_size: u64,
    /// The maximum number of rotated files. 0 retains all.
    pub max_backups: usize,
    /// The maximum age of rotated files in days. 0 retains them indefinitely.
    pub max_age: i64,
}

/// A file of lines that is rotated when it is full.
pub(super) struct Rotating {
    path: PathBuf,
    file: File,
    size: u64,
    /// Whether the file ends in an incomplete line, after a crash or a failed write.
    is_torn: bool,
    rotation: Rotation,
    clock: Clock,
}

impl Rotating {
    /// Opens the file for appending.
    pub fn open(path: &Path, rotation: Rotation, clock: Clock) -> io::Result<Self> {
        let file = OpenOptions::new().create(true).append(true).open(path)?;
        let size = file.metadata()?.len();
        let mut last = *b"\n";
        if let Some(offset) = size.checked_sub(1) {
            // A log that may only be written counts as complete.
            let _ = File::open(path).and_then(|file| file.read_exact_at(&mut last, offset));
        }
        let mut opened = Rotating { path: path.to_owned(), file, size, is_torn: last != *b"\n", rotation, clock };
        // Remove the files that expired while the server was stopped.
        opened.forget()?;
        Ok(opened)
    }

    /// Renames the file and opens a new one.
    fn rotate(&mut self) -> io::Result<()> {
        match fs::rename(&self.path, self.aside()) {
            // An earlier attempt may have failed after the rename.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            result => result?,
        }
        self.file = OpenOptions::new().create(true).append(true).open(&self.path)?;
        (self.size, self.is_torn) = (0, false);
        self.forget()
    }

    /// Appends all of `bytes`, or nothing if the file can be truncated.
    fn append(&mut self, bytes: &[u8]) -> io::Result<()> {
        let mut rest = bytes;
        while !rest.is_empty() {
            match self.file.write(rest).and_then(|n| if n == 0 { Err(io::ErrorKind::WriteZero.into()) } else { Ok(n) })
            {
                Ok(written) => rest = rest.get(written..).unwrap_or_default(),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => {
                    let written = (bytes.len() - rest.len()) as u64;
                    let undo = || self.file.set_len(self.file.metadata()?.len().saturating_sub(written));
                    self.is_torn |= written > 0 && undo().is_err();
                    return Err(error);
                }
            }
        }
        self.size += bytes.len() as u64;
        Ok(())
    }

    /// The part of the file's name before the time in older ones, and the part after it.
    fn around(&self) -> (String, String) {
        let part = |part: Option<&std::ffi::OsStr>| part.unwrap_or_default().to_string_lossy().into_owned();
        let extension = self.path.extension().map_or(String::new(), |e| format!(".{}", e.to_string_lossy()));
        (format!("{}-", part(self.path.file_stem())), extension)
    }

    /// Returns an unused name for the rotated file.
    fn aside(&self) -> PathBuf {
        let ((before, after), mut time) = (self.around(), (self.clock)());
        loop {
            let path = self.path.with_file_name(format!("{before}{}{after}", time.strftime(STAMP)));
            if !path.exists() {
                return path;
            }
            time += jiff::SignedDuration::from_millis(1);
        }
    }

    /// Removes older files that are too many or too old.
    fn forget(&mut self) -> io::Result<()> {
        if self.rotation.max_backups == 0 && self.rotation.max_age == 0 {
            return Ok(());
        }
        let (before, after) = self.around();
        let directory = self.path.parent().filter(|p| !p.as_os_str().is_empty()).unwrap_or(Path::new("."));
        let mut older: Vec<String> = fs::read_dir(directory)?
            .filter_map(|entry| entry.ok()?.file_name().into_string().ok())
            .filter(|name| {
                let stamp = name.strip_prefix(&before).and_then(|rest| rest.strip_suffix(&after));
                stamp.is_some_and(|stamp| jiff::civil::DateTime::strptime(STAMP, stamp).is_ok())
            })
            .collect();
        // The latest first: their names are as long as each other, and sort by the time.
        older.sort_unstable_by(|a, b| b.cmp(a));
        let days = jiff::SignedDuration::from_hours(24 * self.rotation.max_age);
        let oldest = ((self.clock)() - days).strftime(STAMP).to_string();
        let oldest = format!("{before}{oldest}{after}");
        for (place, name) in older.iter().enumerate() {
            let many = self.rotation.max_backups > 0 && place >= self.rotation.max_backups;
            if many || self.rotation.max_age > 0 && *name < oldest {
                fs::remove_file(directory.join(name))?;
            }
        }
        Ok(())
    }
}

impl Write for Rotating {
    /// Writes a whole line.
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let length = line.len() as u64;
        if self.rotation.max_size > 0 && self.size > 0 && self.size + length > self.rotation.max_size {
            self.rotate()?;
        }
        if self.is_torn {
            self.append(b"\n")?;
            self.is_torn = false;
        }
        self.append(line)?;
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicI64, Ordering};

    #[test]
    fn full_files_are_put_aside_and_old_ones_go() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("audit.log");
        let hours = Arc::new(AtomicI64::new(0));
        let now = hours.clone();
        let clock: Clock = Arc::new(move || jiff::Timestamp::from_second(now.load(Ordering::SeqCst) * 3600).unwrap());
        let rotation = Rotation { max_size: 10, max_backups: 2, max_age: 1 };
        let mut log = Rotating::open(&path, rotation, clock.clone()).unwrap();
        let others = ["audit-note.log", "other-1970-01-01T00-00-00.000.log"];
        others.iter().for_each(|name| fs::write(directory.path().join(name), "").unwrap());
        let names = || {
            let mut names: Vec<String> = fs::read_dir(directory.path())
                .unwrap()
                .map(|entry| entry.unwrap().file_name().into_string().unwrap())
                .filter(|name| !others.contains(&name.as_str()))
                .collect();
            names.sort();
            names
        };
        // A line that is too long by itself is written all the same.
        for line in ["12345\n", "678\n", "9\n", "a line that is long\n"] {
            log.write_all(line.as_bytes()).unwrap();
        }
        let first = ["audit-1970-01-01T00-00-00.000.log", "audit-1970-01-01T00-00-00.001.log", "audit.log"];
        assert_eq!(names(), first);
        assert_eq!(fs::read_to_string(directory.path().join(first[0])).unwrap(), "12345\n678\n");
        assert_eq!(fs::read_to_string(directory.path().join(first[1])).unwrap(), "9\n");
        drop(log);
        let mut log = Rotating::open(&path, rotation, clock.clone()).unwrap();
        assert_eq!(fs::read_to_string(&path).unwrap(), "a line that is long\n");
        hours.store(5, Ordering::SeqCst);
        log.write_all(b"c\n").unwrap();
        assert_eq!(names(), ["audit-1970-01-01T00-00-00.001.log", "audit-1970-01-01T05-00-00.000.log", "audit.log"]);
        hours.store(26, Ordering::SeqCst);
        log.write_all(b"a line that is long\n").unwrap();
        assert_eq!(names(), ["audit-1970-01-01T05-00-00.000.log", "audit-1970-01-02T02-00-00.000.log", "audit.log"]);
        hours.store(80, Ordering::SeqCst);
        drop(log);
        Rotating::open(&path, rotation, clock).unwrap();
        assert_eq!(names(), ["audit.log"]);
    }

    #[test]
    fn an_event_never_continues_a_torn_line() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("audit.log");
        fs::write(&path, "whole\nto").unwrap();
        for _ in 0..2 {
            let mut log = Rotating::open(&path, Rotation::default(), Arc::new(jiff::Timestamp::default)).unwrap();
            log.write_all(b"next\n").unwrap();
        }
        assert_eq!(fs::read_to_string(&path).unwrap(), "whole\nto\nnext\nnext\n");
    }
}
