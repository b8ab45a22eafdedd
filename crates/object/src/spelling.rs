//! Suggestions for misspelt names.

/// Returns the candidate that `written` most likely means, if at most a third of its characters are wrong.
pub fn nearest<'a>(written: &str, candidates: impl IntoIterator<Item = &'a str>) -> Option<&'a str> {
    let length = written.chars().count();
    let limit = (length / 3).max(1);
    let comparable = candidates.into_iter().filter(|name| name.chars().count().abs_diff(length) <= limit);
    let scored = comparable.map(|name| (distance(written, name), name));
    scored.filter(|(edits, _)| *edits <= limit && *edits < length).min().map(|(_, name)| name)
}

/// Counts the inserted, removed, replaced and transposed characters between two names, ignoring case.
pub fn distance(a: &str, b: &str) -> usize {
    strsim::osa_distance(&a.to_lowercase(), &b.to_lowercase())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_similar_name_is_suggested() {
        for (written, expected) in [
            ("replica", Some("replicas")),
            ("imgae", Some("image")),
            ("CPU", Some("cpu")),
            ("prots", Some("ports")),
            ("memory", None),
            ("y", None),
            ("", None),
        ] {
            assert_eq!(nearest(written, ["cpu", "image", "port", "ports", "replicas", "x"]), expected, "{written}");
        }
    }
}
