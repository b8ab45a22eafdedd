//! Fills in the ages of a cached row, whose cells were computed at [`kinds::table::DEFERRED`].

use jiff::Timestamp;
use kinds::table::{AGE_MARK, human};
use memchr::memmem::Finder;
use std::sync::LazyLock;

static MARK: LazyLock<Finder<'static>> = LazyLock::new(|| Finder::new(AGE_MARK));

/// Returns whether the JSON of an object is free of text that [`fill`] would take for a placeholder.
pub(crate) fn can_defer(object: &[u8]) -> bool {
    MARK.find(object).is_none()
}

/// Appends the JSON `template` with each placeholder replaced by its age at `now`.
pub(crate) fn fill(mut template: &[u8], now: Timestamp, out: &mut Vec<u8>) {
    while let Some((before, then, after)) = placeholder(template) {
        out.extend_from_slice(before);
        out.extend_from_slice(human(now.as_second().saturating_sub(then)).as_bytes());
        template = after;
    }
    out.extend_from_slice(template);
}

fn placeholder<'t>(text: &'t [u8]) -> Option<(&'t [u8], i64, &'t [u8])> {
    let split = |text: &'t [u8]| MARK.find(text).map(|at| (&text[..at], &text[at + AGE_MARK.len()..]));
    let (before, rest) = split(text)?;
    let (seconds, after) = split(rest)?;
    Some((before, std::str::from_utf8(seconds).ok()?.parse().ok()?, after))
}
