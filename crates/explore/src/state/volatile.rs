//! Finds the UUIDs and the times in a text, which usually differ between runs.

use regex::Regex;
use std::sync::LazyLock;

pub(super) const UUID_PATTERN: &str = "(?-u)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}";
pub(super) const TIME_PATTERN: &str = r"\d{4}-\d\d-\d\d[T ]\d\d:\d\d:\d\d(\.\d+)?(Z|[+-]\d\d:\d\d)?";

static UUID: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(UUID_PATTERN).ok());
/// Matches UIDs and times.
pub(super) static VOLATILE: LazyLock<Option<Regex>> = LazyLock::new(|| {
    let http_time = r"\w{3}, \d\d \w{3} \d{4} \d\d:\d\d(:\d\d)?";
    Regex::new(&format!("{UUID_PATTERN}|{TIME_PATTERN}|{http_time}")).ok()
});

/// Returns the UUIDs in a text.
pub(crate) fn uuids(text: &str) -> Vec<&str> {
    UUID.iter().flat_map(|uuid| uuid.find_iter(text)).map(|found| found.as_str()).collect()
}

/// Returns the UUIDs and the times in a text.
pub(super) fn volatile_parts(text: &str) -> Vec<&str> {
    VOLATILE.iter().flat_map(|volatile| volatile.find_iter(text)).map(|found| found.as_str()).collect()
}

/// Returns whether a text contains a UID or a time.
pub(crate) fn is_volatile(text: &str) -> bool {
    VOLATILE.as_ref().is_some_and(|volatile| volatile.is_match(text))
}
