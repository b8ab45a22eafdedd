//! The files of a trace. A run writes numbered segments, and each starts with a header.

use crate::record::{Run, VERSION};
use serde::{Deserialize, Serialize};

const EXTENSION: &str = ".trace.jsonl";
/// The longest line in bytes, including its line feed.
pub(crate) const MAX_LINE: usize = 64 << 20;
/// The room that a header reserves for [`Header::last_lost`]: the digits of the largest number.
pub(crate) const LAST_LOST_WIDTH: usize = 20;

/// The first line of a segment.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct Header {
    #[serde(rename = "stanchionTrace")]
    pub version: u32,
    pub run: Run,
    /// The `seq` of the last request that could not be written, or 0. It is overwritten in place, which needs no space.
    #[serde(default, rename = "lastLost")]
    pub last_lost: u64,
}

impl Header {
    /// Returns the line of a new segment, and the offset of the room for `last_lost` in it.
    pub fn line(run: &Run) -> serde_json::Result<(Vec<u8>, u64)> {
        let mut line = serde_json::to_vec(&Header { version: VERSION, run: run.clone(), last_lost: 0 })?;
        let offset = line.len() - "0}".len();
        line.truncate(offset);
        line.extend(format!("{:<LAST_LOST_WIDTH$}}}\n", 0).bytes());
        Ok((line, offset as u64))
    }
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
