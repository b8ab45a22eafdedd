//! Removes the layers of gzip and base64 from a value, so that its settings and generated parts can be compared.

use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use data_encoding::HEXLOWER;
use flate2::read::MultiGzDecoder;
use regex::{Captures, Regex};
use std::borrow::Cow;
use std::collections::BTreeSet;
use std::io::Read;
use std::sync::LazyLock;

/// The first bytes of the gzip format.
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// The number of bytes that are decompressed for one value, in all of its layers.
const MAX_DECOMPRESSED: usize = 4 << 20;
/// The number of nested encodings that are removed. A gzip file can contain itself.
const MAX_LAYERS: usize = 8;
/// The number of characters that encode the shortest quote in base64.
const MIN_ENCODED: usize = 8;

/// The pattern of a line break with the next line's indentation, also as a string literal escapes it.
const LINE_BREAK: &str = r"(?:\r?\n|(?:\\+r)?\\+n)[ \t]*";

static BREAK: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(LINE_BREAK).ok());
/// Matches several lines of base64. Encoders wrap them after 60, 64 or 76 characters.
static BLOCK: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(&format!("(?:[A-Za-z0-9+/_-]{{60,}}{LINE_BREAK})+[A-Za-z0-9+/_-]+={{0,2}}")).ok());
/// Matches a word that may be in base64. A shorter random one can decode to a text by chance. The match includes dots,
/// so that no part of a name or a token is decoded by itself.
static WORD: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"[A-Za-z0-9+/._-]{14,}={0,2}").ok());

/// Replaces each block of line-wrapped base64 in a text. `replacement` gets the block as it is.
pub(super) fn replace_blocks(text: &str, mut replacement: impl FnMut(&str) -> String) -> Cow<'_, str> {
    BLOCK.as_ref().map_or(text.into(), |block| block.replace_all(text, |found: &Captures<'_>| replacement(&found[0])))
}

/// Replaces each word of a text that encodes another text. `replacement` gets the word and that text.
pub(super) fn replace_words(text: &str, replacement: impl Fn(&str, &str) -> String) -> Cow<'_, str> {
    let replace = |found: &Captures<'_>| match printable(found[0].as_bytes()) {
        decoded if decoded == found[0] => decoded.into_owned(),
        decoded => replacement(&found[0], &decoded),
    };
    WORD.as_ref().map_or(text.into(), |word| word.replace_all(text, replace))
}

/// Returns a block of base64 as one word.
pub(super) fn joined(block: &str) -> String {
    BREAK.as_ref().map_or(block.into(), |pattern| pattern.replace_all(block, "")).into_owned()
}

/// Returns a value as a text, without its layers of encoding. A binary value is in hexadecimal.
pub(crate) fn printable(bytes: &[u8]) -> Cow<'_, str> {
    let mut decoder = Decoder::new();
    match str::from_utf8(bytes) {
        Ok(text) => decoder.with_decoded_words(text, MAX_LAYERS),
        Err(_) => decoder.text(bytes.to_vec(), MAX_LAYERS).unwrap_or_else(|| HEXLOWER.encode(bytes)).into(),
    }
}

/// Returns whether a value passes a test, or the content of any of its encoded parts does. That content may be binary.
pub(super) fn any_layer(bytes: &[u8], test: &dyn Fn(&[u8]) -> bool) -> bool {
    Decoder::new().any_layer(bytes, MAX_LAYERS, test)
}

/// The decoder of one value.
struct Decoder {
    /// The number of bytes that it may still decompress.
    budget: usize,
    /// The number of bytes that it may still decompress to find out where a block ends.
    trial_budget: usize,
}

impl Decoder {
    fn new() -> Decoder {
        Decoder { budget: MAX_DECOMPRESSED, trial_budget: MAX_DECOMPRESSED }
    }

    /// Returns a text in which each block of base64 is one word, if that encodes a text or a gzip file.
    fn unwrapped<'a>(&mut self, text: &'a str) -> Cow<'a, str> {
        replace_blocks(text, |block| {
            // If the last line is full, the pattern also matches the first word of the next one.
            let last_break = BREAK.as_ref().and_then(|pattern| pattern.find_iter(block).last());
            let mut ends = [block.len()].into_iter().chain(last_break.map(|found| found.start()));
            let unwrapped = ends.find_map(|end| {
                let (lines, rest) = block.split_at_checked(end)?;
                let word = joined(lines);
                let content = from_base64(word.trim_end_matches('=').as_bytes())?;
                let is_complete = decompress(&content, &mut self.trial_budget).is_some() || as_text(content).is_some();
                is_complete.then(|| word + rest)
            });
            unwrapped.unwrap_or_else(|| block.to_owned())
        })
    }

    /// Returns the text within the content of a layer, unless there is none.
    fn text(&mut self, content: Vec<u8>, layers: usize) -> Option<String> {
        let layers = layers.checked_sub(1)?;
        if let Some(inner) = decompress(&content, &mut self.budget) {
            return self.text(inner, layers);
        }
        Some(self.with_decoded_words(&as_text(content)?, layers).into_owned())
    }

    fn with_decoded_words<'a>(&mut self, text: &'a str, layers: usize) -> Cow<'a, str> {
        let text = self.unwrapped(text);
        let replacement = |word: &Captures<'_>| {
            // A random hexadecimal ID is valid base64 too, and a short one sometimes decodes to a text.
            let encoded =
                Some(word[0].trim_end_matches('=').as_bytes()).filter(|it| !it.iter().all(u8::is_ascii_hexdigit));
            let decoded = encoded.and_then(from_base64).and_then(|it| self.text(it, layers));
            // A PEM block is one generated part in either form.
            decoded.filter(|text| !text.starts_with("-----BEGIN ")).unwrap_or_else(|| word[0].to_owned())
        };
        match (WORD.as_ref(), text) {
            (Some(word), Cow::Borrowed(text)) => word.replace_all(text, replacement),
            (Some(word), Cow::Owned(text)) => word.replace_all(&text, replacement).into_owned().into(),
            (None, text) => text,
        }
    }

    fn any_layer(&mut self, bytes: &[u8], layers: usize, test: &dyn Fn(&[u8]) -> bool) -> bool {
        if test(bytes) {
            return true;
        }
        let Some(layers) = layers.checked_sub(1) else { return false };
        if let Some(content) = decompress(bytes, &mut self.budget) {
            return self.any_layer(&content, layers, test);
        }
        let text = str::from_utf8(bytes).map(|text| self.unwrapped(text));
        let bytes = text.as_deref().map_or(bytes, str::as_bytes);
        // The punctuation of each alphabet separates the words of the other.
        let words = |signs: [u8; 2]| bytes.split(move |byte| !byte.is_ascii_alphanumeric() && !signs.contains(byte));
        let words = BTreeSet::from_iter(words(*b"+/").chain(words(*b"-_")).filter(|word| word.len() >= MIN_ENCODED));
        words.into_iter().filter_map(from_base64).any(|content| self.any_layer(&content, layers, test))
    }
}

/// Returns the content of a complete gzip file that fits in a budget of bytes.
fn decompress(bytes: &[u8], budget: &mut usize) -> Option<Vec<u8>> {
    if !bytes.starts_with(&GZIP_MAGIC) {
        return None;
    }
    let mut content = Vec::new();
    let result = MultiGzDecoder::new(bytes).take(*budget as u64).read_to_end(&mut content);
    *budget = budget.saturating_sub(content.len());
    (result.is_ok() && *budget > 0).then_some(content)
}

/// Decodes a word without padding, in the standard or the URL-safe alphabet.
fn from_base64(word: &[u8]) -> Option<Vec<u8>> {
    STANDARD_NO_PAD.decode(word).or_else(|_| URL_SAFE_NO_PAD.decode(word)).ok()
}

fn as_text(bytes: Vec<u8>) -> Option<String> {
    String::from_utf8(bytes).ok().filter(|text| !text.contains(|c: char| c.is_control() && !"\t\r\n".contains(c)))
}

#[cfg(test)]
mod tests {
    use super::*;
    use base64::engine::general_purpose::{STANDARD, URL_SAFE};
    use flate2::Compression;
    use flate2::read::GzEncoder;

    fn compressed(content: &[u8]) -> Vec<u8> {
        let mut bytes = Vec::new();
        GzEncoder::new(content, Compression::fast()).read_to_end(&mut bytes).unwrap();
        bytes
    }

    #[test]
    fn only_a_whole_word_that_encodes_a_text_is_decoded() {
        let login = STANDARD.encode("robot:k3Jd8sLq1");
        assert_eq!(printable(format!(r#"{{"auth":"{login}"}}"#).as_bytes()), r#"{"auth":"robot:k3Jd8sLq1"}"#);
        assert_eq!(printable(format!("authorization={login}").as_bytes()), "authorization=robot:k3Jd8sLq1");
        for text in [
            format!("{login}.signature"),
            STANDARD.encode("short"),
            "e31b".repeat(4),
            STANDARD.encode([0xff; 18]),
            STANDARD.encode("-----BEGIN CERTIFICATE-----"),
        ] {
            assert_eq!(printable(text.as_bytes()), text);
        }
    }

    #[test]
    fn layers_are_removed_in_any_order() {
        let text = "level=info???>>>!";
        type Encoding = fn(&[u8]) -> Vec<u8>;
        let encodings: [Encoding; 4] = [
            compressed,
            |bytes| STANDARD.encode(bytes).into(),
            |bytes| URL_SAFE.encode(bytes).into(),
            |bytes| URL_SAFE_NO_PAD.encode(bytes).into(),
        ];
        for inner in encodings {
            for outer in encodings {
                let value = outer(&inner(text.as_bytes()));
                assert_eq!(printable(&value), text);
                assert!(any_layer(&value, &|content| content == text.as_bytes()));
                assert!(!any_layer(&value, &|content| content == b"level=debug"));
            }
        }
    }

    #[test]
    fn the_lines_of_a_block_are_decoded_together() {
        let wrapped = |bytes: &[u8]| STANDARD.encode(bytes).as_bytes().chunks(76).collect::<Vec<_>>().join(&b'\n');
        let text = String::from_iter((0..40).map(|number| format!("key{number}=value\n")));
        for value in [wrapped(text.as_bytes()), wrapped(&compressed(text.as_bytes()))] {
            assert_eq!(printable(&value), text);
            assert!(any_layer(&value, &|content| content == text.as_bytes()));
        }
        let key = wrapped(&[0xff; 200]);
        assert_eq!(printable(&key).as_bytes(), key);
    }

    #[test]
    fn a_word_after_a_full_last_line_is_not_part_of_the_block() {
        let mut tested = [0, 0];
        for length in 0..400_u32 {
            let text =
                String::from_iter((0..length).map(|n| char::from(b'a' + (n * n % 101 % 26) as u8))) + "Xk93mQ7zLp";
            for (count, content) in tested.iter_mut().zip([text.clone().into_bytes(), compressed(text.as_bytes())]) {
                if content.len() % 57 != 0 || content.len() == 57 {
                    continue;
                }
                *count += 1;
                let block = STANDARD.encode(content).as_bytes().chunks(76).collect::<Vec<_>>().join(&b'\n');
                for rest in ["\nname: db", "\n  level=info", "\nport"] {
                    let value = [&block, rest.as_bytes()].concat();
                    assert_eq!(printable(&value), format!("{text}{rest}"));
                    assert!(any_layer(&value, &|content| content == text.as_bytes()));
                }
            }
        }
        assert!(!tested.contains(&0));
    }

    #[test]
    fn the_limits_apply_to_the_whole_value() {
        let word = STANDARD.encode(compressed(&vec![b' '; MAX_DECOMPRESSED / 2]));
        assert_eq!(printable(format!("{word},{word}").as_bytes()).trim_start(), format!(",{word}"));
        let nested = (0..=MAX_LAYERS).fold(b"text".to_vec(), |content, _| compressed(&content));
        assert_eq!(printable(&nested), HEXLOWER.encode(&nested));
        assert!(!any_layer(&nested, &|content| content == b"text"));
    }

    #[test]
    fn only_a_complete_text_of_a_limited_size_is_decompressed() {
        let file = compressed(b"level: info\n");
        assert_eq!(printable(&file), "level: info\n");
        for bytes in [&file[..file.len() - 1], &compressed(&[0; 9]), &compressed(&vec![b' '; MAX_DECOMPRESSED + 1])] {
            assert_eq!(printable(bytes), HEXLOWER.encode(bytes));
        }
    }
}
