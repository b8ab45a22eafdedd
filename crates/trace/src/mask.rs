//! Renders values for a trace, and masks the confidential ones.

use confidential::{Exposure, mentions_secret};
use object::{Value, json};
use ring::hmac;
use std::fmt::Write;

/// The length in bytes at which a value is cut.
const MAX_VALUE: usize = 512;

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
