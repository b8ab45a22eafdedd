//! The files of a trace. A run writes numbered segments, and each starts with a header.

use crate::record::Run;
use serde::{Deserialize, Serialize};

const EXTENSION: &str = ".trace.jsonl";

/// The first line of a segment.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Header {
    #[serde(rename = "stanchionTrace")]
    pub version: u32,
    pub run: Run,
}

/// Returns the name of a segment's file.
pub(crate) fn file_name(run: &str, number: u64) -> String {
    format!("{run}.{number:06}{EXTENSION}")
}

/// Returns the run and the number of the segment that a file name denotes.
pub(crate) fn parse_file_name(name: &str) -> Option<(&str, u64)> {
    let (run, number) = name.strip_suffix(EXTENSION)?.rsplit_once('.')?;
    Some((run, number.parse().ok()?))
}
