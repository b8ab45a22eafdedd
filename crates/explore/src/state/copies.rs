//! Checks that the copies of a generated value agree with each other.

use super::exact::{MIN_QUOTE, quotes};
use super::loss::is_secret_value;
use super::view::{View, shown};
use super::{Id, Symptom, is_bookkeeping, is_within};
use std::collections::BTreeMap;

/// Finds the random values that two fields share in every reference, but not in this run. One may be a part of the
/// other, as a password is of a URL.
pub(super) fn mismatched_copies(actual: &View, expected: &[&View]) -> Vec<Symptom> {
    // A status may describe an earlier attempt.
    let elsewhere = actual.values().filter(|(id, path, _)| !is_secret_value(id, path) && !is_within(path, ".status"));
    let mut originals = BTreeMap::new();
    let mut texts = Vec::new();
    let mut symptoms = Vec::new();
    for (id, path, value) in actual.secret_values() {
        let values: Option<Vec<&str>> = expected.iter().map(|view| view.get(id, path)?.as_str()).collect();
        let Some(values) = values.filter(|values| is_random(values)) else { continue };
        let (other, _, original) = *originals.entry(values).or_insert((id, path, value));
        if original != value {
            symptoms.push(Symptom::Mismatch { object: id.clone(), field: shown(path), other: other.clone() });
        }
    }
    // The first field with a value is its source, so Secrets take precedence.
    let mut sources = BTreeMap::new();
    for (id, path, _) in originals.into_values().chain(elsewhere) {
        let values: Option<Vec<&[u8]>> = expected.iter().map(|view| view.exact(id, path)).collect();
        let Some(values) = values.filter(|values| is_random(values)) else { continue };
        texts.push((id, path));
        if is_secret_value(id, path) || (!is_bookkeeping(path) && is_identifier(&values)) {
            sources.entry(values).or_insert((id, path));
        }
    }
    for (id, path) in texts {
        // Metadata may name the process or the reconciliation that has written its object.
        let is_binding = |(other, source): &&(&Id, &str)| is_secret_value(other, source) || !is_bookkeeping(path);
        for &(other, source) in sources.values().filter(is_binding) {
            let is_copy = |view: &View| quotes(view.exact(id, path)?, view.exact(other, source)?);
            if expected.iter().all(|view| is_copy(view) == Some(true)) && is_copy(actual) == Some(false) {
                symptoms.push(Symptom::Mismatch { object: id.clone(), field: shown(path), other: other.clone() });
            }
        }
    }
    symptoms
}

fn is_random<T: PartialEq>(values: &[T]) -> bool {
    matches!(values, [first, second, ..] if first != second)
}

/// Returns whether each reference has a long word of its own. Times and counters can be equal without being copies.
fn is_identifier(values: &[&[u8]]) -> bool {
    let is_generated = |word: &[u8]| {
        word.len() >= MIN_QUOTE
            && !word.iter().all(|byte| matches!(byte, b'0'..=b'9' | b'T' | b'Z'))
            && values.iter().filter(|value| quotes(value, word) == Some(true)).count() == 1
    };
    values.iter().all(|value| value.split(|byte| !byte.is_ascii_alphanumeric()).any(is_generated))
}
