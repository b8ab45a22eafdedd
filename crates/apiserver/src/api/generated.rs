//! Values that the server generates: timestamps, UIDs and name suffixes.

use super::response::Outcome;
use object::internal::version::Behavior;
use object::{Map, Status, Value};
use std::sync::Arc;

/// How many characters are generated.
const RANDOM: usize = 5;
/// The characters of a suffix. There are no vowels, so that it spells no word.
const ALPHABET: &[u8; 27] = b"bcdfghjklmnpqrstvwxz2456789";

/// The source of the current time.
pub type Clock = Arc<dyn Fn() -> jiff::Timestamp + Send + Sync>;

/// A time as objects carry it: UTC, whole seconds.
pub(crate) fn time(now: jiff::Timestamp) -> String {
    jiff::Timestamp::from_second(now.as_second()).unwrap_or(now).to_string()
}

/// A new random identifier (UUID version 4).
pub(crate) fn uid() -> Outcome<String> {
    let mut bytes = [0u8; 16];
    getrandom::fill(&mut bytes).map_err(Status::internal)?;
    bytes[6] = bytes[6] & 0x0f | 0x40;
    bytes[8] = bytes[8] & 0x3f | 0x80;
    let mut out = String::with_capacity(36);
    for (i, byte) in bytes.iter().enumerate() {
        if matches!(i, 4 | 6 | 8 | 10) {
            out.push('-');
        }
        for digit in [byte >> 4, byte & 0xf] {
            out.push(char::from_digit(u32::from(digit), 16).unwrap_or('0'));
        }
    }
    Ok(out)
}

/// Returns the random suffix of a generated name.
pub(crate) fn random_suffix() -> Outcome<String> {
    let mut random = [0u8; RANDOM];
    getrandom::fill(&mut random).map_err(Status::internal)?;
    Ok(random.iter().map(|b| char::from(ALPHABET[usize::from(*b) % ALPHABET.len()])).collect())
}

/// Adds the null creation time that some Kubernetes versions write for metadata without one.
pub(crate) fn add_zero_creation_time(metadata: &mut Map) {
    if !Behavior::OmitZeroCreationTimestamp.is_active() {
        metadata.get_or_insert("creationTimestamp", || Value::Null);
    }
}

/// Returns the metadata of an object that has none.
pub(crate) fn empty_metadata() -> Map {
    let mut metadata = Map::new();
    add_zero_creation_time(&mut metadata);
    metadata
}
