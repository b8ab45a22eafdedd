//! Recovers the remaining data in the damaged part of a file.

use super::frame::{self, Body, FRAME_HEAD, Reader};
use crate::Key;
use crate::replica::Version;

/// The CRC-32 polynomial, least significant bit first.
const POLYNOMIAL: u32 = 0xedb8_8320;
/// Longer keys are taken for noise.
const MAX_KEY: usize = 4 << 10;

/// The two kinds of data file.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FileKind {
    Snapshot,
    Log,
}

/// Returns the content of `damaged` if it is one frame with a wrong length field or a single flipped bit.
pub(super) fn correct(damaged: &[u8]) -> Option<Body> {
    let (stored_length, stored_crc) = frame::split_head(damaged)?;
    let body = damaged.get(FRAME_HEAD as usize..)?;
    let length = u32::try_from(body.len()).ok()?.to_le_bytes();
    let syndrome = frame::checksum(length, body) ^ stored_crc;
    if syndrome.count_ones() <= 1 {
        return frame::read_body(body);
    }
    if length != stored_length {
        return None;
    }
    // A CRC is linear: the change that a flipped bit causes depends only on its distance from the end.
    let mut change = 1_u32;
    let bit = (0..body.len() * 8).rev().find(|_| {
        change = (change >> 1) ^ ((change & 1) * POLYNOMIAL);
        change == syndrome
    })?;
    let mut body = body.to_vec();
    body[bit / 8] ^= 1 << (bit % 8);
    frame::read_body(&body)
}

/// Returns everything in `damaged` that looks like a record, with the value if `accept` takes it. Values from a log have
/// revision 0.
pub(super) fn records(
    mut damaged: &[u8],
    kind: FileKind,
    accept: impl Fn(&str, Version) -> Option<Version>,
) -> Vec<(Key, Option<Version>)> {
    let mut found = Vec::new();
    while let Some((_, after_flags)) = damaged.split_first() {
        let mut reader = Reader(damaged);
        let key = plausible_key(if kind == FileKind::Log { after_flags } else { damaged });
        damaged = after_flags;
        let Some(key) = key else { continue };
        let version = match kind {
            FileKind::Snapshot => reader.version().map(|(_, version)| version),
            FileKind::Log => reader
                .record(0)
                .and_then(|record| record.put)
                .map(|(value, expires)| Version::after(None, 0, value, expires)),
        };
        let version = version.and_then(|version| accept(key, version));
        if version.is_some() {
            damaged = reader.0;
        }
        found.push((key.into(), version));
    }
    found
}

/// Returns the key that `bytes` starts with, if it is an absolute path of printable characters.
fn plausible_key(bytes: &[u8]) -> Option<&str> {
    let key = Reader(bytes).bytes().filter(|key| (2..=MAX_KEY).contains(&key.len()) && key.starts_with(b"/"))?;
    std::str::from_utf8(key).ok().filter(|key| !key.contains(char::is_control))
}
