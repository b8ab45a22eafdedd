//! Decides which values a trace may show, and renders them.

use object::{Value, json};
use ring::hmac;
use std::fmt::Write;

/// The length in bytes at which a value is cut.
const MAX_VALUE: usize = 512;
/// The fields that are masked in any object. A ResourceTracker can store its manifests in `compression`.
const MASKED_FIELDS: [&str; 2] = ["stringData", "compression"];

/// How much of a value a trace may show.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Exposure {
    /// Everything except the Secrets that it embeds.
    Visible,
    /// A Secret: everything except its data and its annotations, in which tools store copies of it.
    Secret,
    /// An object that is encrypted at rest: only its type, and its metadata except for the annotations.
    Encrypted,
    /// The metadata of a Secret or an encrypted object.
    Metadata,
    /// Only the keys of maps.
    Masked,
}

impl Exposure {
    /// Returns the exposure of a field.
    pub(crate) fn of_field(self, key: &str) -> Exposure {
        use Exposure::{Encrypted, Masked, Metadata, Secret, Visible};
        match (self, key) {
            (Secret | Encrypted, "metadata") => Metadata,
            (Encrypted, "apiVersion" | "kind") => Visible,
            (Masked | Encrypted, _) | (Secret, "data") | (Metadata, "annotations") => Masked,
            _ if MASKED_FIELDS.contains(&key) => Masked,
            _ => Visible,
        }
    }

    /// Narrows the exposure if the value is a Secret.
    pub(crate) fn of_value(self, value: Option<&Value>) -> Exposure {
        let is_secret = || value.and_then(|value| value.get("kind")?.as_str()) == Some("Secret");
        if self == Exposure::Visible && is_secret() { Exposure::Secret } else { self }
    }
}

/// Returns whether a text has a Secret or a masked field in it, as JSON or YAML, with any quoting.
pub fn mentions_secret(text: &[u8]) -> bool {
    has_secret_kind(text) || MASKED_FIELDS.iter().any(|field| has_key(text, field))
}

/// Returns whether a text has a key, or a JSON Patch path through it.
fn has_key(text: &[u8], key: &str) -> bool {
    let is_key = |at: usize| {
        let next = text[at + key.len()..].iter().find(|byte| !is_quoting(byte));
        next == Some(&b':') || text[..at].ends_with(b"/")
    };
    memchr::memmem::find_iter(text, key).any(is_key)
}

fn is_quoting(byte: &u8) -> bool {
    br#"\"'"#.contains(byte) || byte.is_ascii_whitespace()
}

fn has_secret_kind(text: &[u8]) -> bool {
    let is_kind = |at: usize| {
        let (before, after) = (&text[..at], text.get(at + "Secret".len()));
        let end = before.iter().rposition(|byte| *byte != b':' && !is_quoting(byte)).map_or(0, |last| last + 1);
        before[..end].ends_with(b"kind") && !after.is_some_and(u8::is_ascii_alphanumeric)
    };
    memchr::memmem::find_iter(text, "Secret").any(is_kind)
}

/// Renders values as text. Its key exists only in memory, so a mask cannot be tested against guesses.
#[derive(Debug)]
pub(crate) struct Masker(hmac::Key);

impl Masker {
    pub fn new() -> Result<Masker, getrandom::Error> {
        let mut key = [0; 32];
        getrandom::fill(&mut key)?;
        Ok(Masker(hmac::Key::new(hmac::HMAC_SHA256, &key)))
    }

    /// Returns a value as it appears in a trace.
    pub fn render(&self, value: &Value, exposure: Exposure) -> String {
        if is_masked(value, exposure) {
            return self.mask(value);
        }
        let mut text = String::with_capacity(64);
        self.write(&mut text, value, exposure);
        if text.len() <= MAX_VALUE {
            return text;
        }
        // The checksum needs no key, because the text is already masked.
        let (start, checksum) = (&text[..text.floor_char_boundary(MAX_VALUE)], crc32fast::hash(text.as_bytes()));
        format!("{start}<cut {checksum:08x}{:x}>", text.len())
    }

    fn write(&self, out: &mut String, value: &Value, exposure: Exposure) {
        match value {
            _ if is_masked(value, exposure) => drop(write!(out, "\"{}\"", self.mask(value))),
            Value::Object(fields) => {
                let exposure = exposure.of_value(Some(value));
                out.push('{');
                for (index, (key, field)) in fields.iter().enumerate() {
                    out.push_str(if index > 0 { "," } else { "" });
                    json::write_string(out, key);
                    out.push(':');
                    self.write(out, field, exposure.of_field(key));
                }
                out.push('}');
            }
            Value::Array(items) => {
                out.push('[');
                for (index, item) in items.iter().enumerate() {
                    out.push_str(if index > 0 { "," } else { "" });
                    self.write(out, item, exposure);
                }
                out.push(']');
            }
            scalar => json::write(out, scalar),
        }
    }

    fn mask(&self, value: &Value) -> String {
        let tag = hmac::sign(&self.0, &json::to_vec(value));
        let digest = tag.as_ref().first_chunk().copied().map_or(0, u64::from_be_bytes);
        format!("<masked {digest:016x}>")
    }
}

fn is_masked(value: &Value, exposure: Exposure) -> bool {
    /// No shorter string has both a masked field and a value. The search is the main cost of rendering short strings.
    const SHORTEST_MANIFEST: usize = 12;
    exposure == Exposure::Masked
        || value.as_str().is_some_and(|text| text.len() >= SHORTEST_MANIFEST && mentions_secret(text.as_bytes()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manifests_of_secrets_are_recognized_in_text() {
        for (text, expected) in [
            (r#"{"data":{},"kind":"Secret"}"#, true),
            (r#"{"a":"{\"kind\": \"Secret\"}"}"#, true),
            ("kind: 'Secret'\r\n", true),
            ("kind: Secret", true),
            (r#"{"kind":"Pod","imagePullSecrets":[]}"#, false),
            (r#"{"kind":"SecretStore"}"#, false),
            ("Secret", false),
            ("kind:\n\tSecret", true),
            (r#"{"kind":"Db","spec":{"t":{"stringData":{"p":"x"}}}}"#, true),
            (r#"{"a":"{\"compression\" : {}}"}"#, true),
            (r#"[{"op":"add","path":"/stringData/p","value":"x"}]"#, true),
            ("compression is enabled", false),
        ] {
            assert_eq!(mentions_secret(text.as_bytes()), expected, "{text}");
        }
    }

    #[test]
    fn masks_compare_within_one_run_only() {
        let (one, other) = (Masker::new().unwrap(), Masker::new().unwrap());
        let mask = |masker: &Masker, text: &str| masker.render(&text.into(), Exposure::Masked);
        assert_eq!(mask(&one, "1234"), mask(&one, "1234"));
        assert_ne!(mask(&one, "1234"), mask(&one, "1235"));
        assert_ne!(mask(&one, "1234"), mask(&other, "1234"));
    }

    #[test]
    fn a_cut_value_still_shows_a_difference_at_its_end() {
        let masker = Masker::new().unwrap();
        let render = |end: &str| masker.render(&format!("{}{end}", "é".repeat(5000)).into(), Exposure::Visible);
        assert!(render("a").len() < MAX_VALUE + 32 && render("a").contains("é<cut "));
        assert_ne!(render("a"), render("b"));
    }
}
