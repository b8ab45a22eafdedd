//! Keeps the values of Secrets out of reports.

use crate::field;
use crate::finding::Finding;
use crate::input::Manifest;
use crate::input::origin::scalar_text;
use crate::repository::data;
use crate::repository::fields::entries;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::yaml;
use std::cmp::Reverse;
use std::collections::HashSet;

pub(crate) const MASK: &str = "(masked)";
/// A shorter value of a Secret, such as a port or `true`, would mask unrelated fields.
const MIN_VALUE_LENGTH: usize = 6;
/// Shorter words are left in a quotation.
const MIN_WORD_LENGTH: usize = 3;
/// The keys with the values of a Secret, of a generator, and of a JSON patch.
const SECTIONS: [&str; 4] = ["data", "stringData", "literals", "value"];

/// The plain values of a repository's Secrets. Variables and Helm values can copy them to other objects.
pub(crate) struct Secrets(HashSet<String>);

impl Secrets {
    pub fn of<'a>(manifests: impl Iterator<Item = &'a Manifest>) -> Self {
        let mut values = HashSet::new();
        for Manifest { value: secret, .. } in manifests.filter(|manifest| manifest.kind() == "Secret") {
            // A value of the wrong type or encoding is secret too.
            let written = entries(secret, &["data"]).chain(entries(secret, &["stringData"]));
            values.extend(written.filter_map(|(_, value)| scalar_text(value)));
            for text in data(secret).filter_map(|(_, text)| text) {
                let nested = yaml::parse(text.as_bytes()).unwrap_or_default();
                values.extend(field::leaves("", &nested).into_iter().filter_map(|(_, leaf)| scalar_text(leaf)));
                values.insert(text.replace('\n', ""));
                // A parser quotes the value `*name` as an unknown anchor.
                values.extend(text.lines().map(|line| line.trim().trim_start_matches('*').to_owned()));
            }
        }
        values.retain(|value| value.len() >= MIN_VALUE_LENGTH && !crate::unknown::is_placeholder(value));
        let encoded = Vec::from_iter(values.iter().map(|value| STANDARD.encode(value)));
        let escaped = Vec::from_iter(values.iter().map(|value| value.replace('\\', "\\\\").replace('"', "\\\"")));
        values.extend(encoded.into_iter().chain(escaped));
        Secrets(values)
    }

    /// Masks the values in findings.
    pub fn redact(&self, findings: &mut [Finding]) {
        for text in findings.iter_mut().flat_map(|finding| [&mut finding.message, &mut finding.excerpt]) {
            let mut found = Vec::from_iter(self.0.iter().filter(|secret| text.contains(secret.as_str())));
            found.sort_by_key(|secret| Reverse((secret.len(), *secret)));
            for secret in found {
                *text = text.replace(secret.as_str(), MASK);
            }
        }
    }

    /// Returns whether a text contains a Secret or one of the values, or is a part of a value.
    pub fn are_revealed_by(&self, text: &str) -> bool {
        declares_secret(text) || self.0.iter().any(|secret| overlaps(secret, text))
    }
}

/// Returns whether YAML, which may be malformed or a template, has a Secret, a patch of one, or a generator of one.
pub(crate) fn declares_secret(text: &str) -> bool {
    text.contains("secretGenerator") || text.replace(['"', '\'', ' '], "").contains("kind:Secret")
}

/// Masks what the error of a parser or a build quotes from the Secrets in its input, which may be malformed.
pub(crate) fn mask_input(error: &str, input: &str) -> String {
    let documents = input.split("\n---").filter(|document| declares_secret(document));
    let words: Vec<&str> = documents.flat_map(values_in).flat_map(|text| text.split(is_separator)).collect();
    mask_quotations(error, |word| words.iter().any(|secret| overlaps(secret, word)))
}

/// Masks the secret words that follow the first quotation mark or bracket of an error.
pub(crate) fn mask_quotations(error: &str, is_secret: impl Fn(&str) -> bool) -> String {
    let (start, rest) = error.split_at(error.find(['\'', '"', '`', '[', '{']).unwrap_or(error.len()));
    let mut masked = start.to_owned();
    for part in rest.split_inclusive(is_separator) {
        let word = part.trim_end_matches(is_separator);
        masked += if word.len() >= MIN_WORD_LENGTH && is_secret(word) { MASK } else { word };
        masked += &part[word.len()..];
    }
    masked
}

fn overlaps(secret: &str, text: &str) -> bool {
    let is_part = |part: &str, whole: &str| part.len() >= MIN_VALUE_LENGTH && whole.contains(part);
    secret == text || is_part(secret, text) || is_part(text, secret)
}

fn is_separator(character: char) -> bool {
    !character.is_alphanumeric()
}

/// Returns the text of the [`SECTIONS`] of a document, without the keys that start its lines.
fn values_in(document: &str) -> Vec<&str> {
    let mut values = Vec::new();
    let mut section_indent = None;
    for line in document.lines().filter(|line| !line.trim().is_empty()) {
        let content = line.trim_start_matches([' ', '\t', '-']);
        let indent = line.len() - content.len();
        if section_indent.is_some_and(|outer| indent > outer) {
            let entry = content.split_once(": ").filter(|(key, _)| !key.contains(['=', ' ']));
            values.push(entry.map_or(content, |(_, value)| value));
        } else {
            let rest = after_section_key(content);
            section_indent = rest.map(|_| indent);
            values.extend(rest);
        }
    }
    values
}

fn after_section_key(line: &str) -> Option<&str> {
    let is_section = |before: &str| {
        let key = before.trim_end_matches(['"', '\'']).rsplit(is_separator).next();
        key.is_some_and(|key| SECTIONS.contains(&key))
    };
    line.match_indices(':').find(|(at, _)| is_section(&line[..*at])).map(|(at, _)| &line[at..])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_error_quotes_everything_but_the_values_of_secrets() {
        let error = "web is invalid: 'web pin abc1'";
        for (input, is_masked) in [
            ("kind: Secret\nmetadata: {name: web}\nstringData:\n  pin: *abc1", true),
            ("kind: Secret\ndata:\n  pin: |\n    a\n\n    abc1\nmetadata:\n  name: web", true),
            (r#"{"kind": "Secret", "metadata": {"name": "web"}, "data": {"a": "abc1"}}"#, true),
            ("secretGenerator:\n- name: web\n  literals:\n  - abc1", true),
            ("target: {kind: Secret, name: web}\npatch: '[{op: add, value: abc1}]'", true),
            ("kind: ConfigMap\ndata:\n  pin: abc1\n---\nkind: Secret", false),
        ] {
            let expected = if is_masked { error.replace("abc1", MASK) } else { error.to_owned() };
            assert_eq!(mask_input(error, input), expected, "{input}");
        }
    }
}
