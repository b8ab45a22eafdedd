//! Loads the trace in a directory. Only the command line can name that directory.

use crate::error::{Error, Result};
use crate::types::{TimelineAdditions, TraceReport, TraceWrite, checked_json};
use parking_lot::Mutex;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use trace::Reader;
use trace::analysis::timeline::{Timeline, timeline};
use trace::analysis::{self, report};

/// A trace directory, and the timeline that was last read from it.
pub(crate) struct Trace {
    directory: PathBuf,
    latest: Mutex<Arc<Timeline>>,
}

impl Trace {
    pub fn new(directory: PathBuf) -> Trace {
        Trace { directory, latest: Mutex::default() }
    }

    /// Returns a value that changes whenever a server writes to the trace.
    pub fn fingerprint(&self) -> Vec<(PathBuf, u64)> {
        let entries = std::fs::read_dir(&self.directory).into_iter().flatten().flatten();
        let mut sizes: Vec<_> =
            entries.filter_map(|entry| Some((entry.path(), entry.metadata().ok()?.len()))).collect();
        sizes.sort();
        sizes
    }

    pub fn reload(&self) -> Result<Arc<Timeline>> {
        let mut reader = Reader::open(&self.directory).map_err(unreadable)?;
        let timeline = Arc::new(timeline(reader.with_remarks()).map_err(unreadable)?);
        *self.latest.lock() = timeline.clone();
        Ok(timeline)
    }

    pub fn report(&self) -> Result<String> {
        report_json(&self.directory).map_err(unreadable)
    }

    /// Returns the details of some writes as JSON, with `null` for an index beyond the end.
    pub fn writes(&self, indexes: &[usize]) -> String {
        let timeline = self.latest.lock().clone();
        let writes: Vec<_> = indexes.iter().map(|index| timeline.writes.get(*index)).collect();
        checked_json::<Vec<Option<TraceWrite>>>(to_json(&writes))
    }
}

fn unreadable(error: impl std::fmt::Display) -> Error {
    Error::new(422, error.to_string())
}

/// Returns the output of `stanchion trace report -o json`, or `null` if the trace has no requests.
pub(crate) fn report_json(directory: &Path) -> std::result::Result<String, analysis::Error> {
    match report::with_unresolved(Reader::open(directory)?.with_remarks(), &report::Options::default()) {
        Ok(report) => Ok(checked_json::<TraceReport>(to_json(&report))),
        Err(analysis::Error::NoRequests) => Ok("null".to_owned()),
        Err(error) => Err(error),
    }
}

/// Returns as JSON the additions of a timeline to an earlier one, which it must extend.
pub(crate) fn additions_json(timeline: &Timeline, earlier: &Timeline) -> String {
    fn after<'a, T>(all: &'a [T], earlier: &[T]) -> &'a [T] {
        all.get(earlier.len()..).unwrap_or_default()
    }
    checked_json::<TimelineAdditions>(format!(
        r#"{{"lanes":{},"objects":{},"marks":{}}}"#,
        to_json(&after(&timeline.lanes, &earlier.lanes)),
        to_json(&after(&timeline.objects, &earlier.objects)),
        to_json(&after(&timeline.marks, &earlier.marks)),
    ))
}

/// Serializes trace data, which cannot fail because all of its keys are strings.
pub(crate) fn to_json(value: &impl serde::Serialize) -> String {
    serde_json::to_string(value).unwrap_or_default()
}
