//! Suggestions in errors about misspelt names.

use object::internal::spelling::nearest;

/// Returns the end of an error message that suggests the nearest candidate, or an empty string if none is similar.
pub fn did_you_mean<'a>(written: &str, candidates: impl IntoIterator<Item = &'a str>) -> String {
    let meant = nearest(written, candidates).filter(|meant| *meant != written);
    meant.map(|meant| format!("; did you mean {meant:?}?")).unwrap_or_default()
}
