//! Turns a value into a text in which a setting can be distinguished from a generated part.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use data_encoding::HEXLOWER;
use flate2::read::MultiGzDecoder;
use regex::{Captures, Regex};
use std::borrow::Cow;
use std::io::Read;
use std::sync::LazyLock;

/// The first bytes of the gzip format.
const GZIP_MAGIC: [u8; 2] = [0x1f, 0x8b];
/// The size from which a compressed value stays binary.
const MAX_DECOMPRESSED: usize = 4 << 20;

/// Matches a word that may be in base64. A shorter random one can decode to a text by chance. The match includes dots
/// and the URL alphabet, so that no part of a name or a token is decoded by itself.
static WORD: LazyLock<Option<Regex>> = LazyLock::new(|| Regex::new(r"[A-Za-z0-9+/._-]{14,}={0,2}").ok());

/// Returns a value as a text, decompressed and with its base64 words decoded. A binary value is in hexadecimal.
pub(super) fn printable(bytes: &[u8]) -> Cow<'_, str> {
    match (str::from_utf8(bytes), decompressed(bytes)) {
        (Ok(text), _) => with_decoded_words(text),
        (_, Some(text)) => with_decoded_words(&text).into_owned().into(),
        (_, None) => HEXLOWER.encode(bytes).into(),
    }
}

fn decompressed(bytes: &[u8]) -> Option<String> {
    if !bytes.starts_with(&GZIP_MAGIC) {
        return None;
    }
    let mut content = Vec::new();
    MultiGzDecoder::new(bytes).take(MAX_DECOMPRESSED as u64).read_to_end(&mut content).ok()?;
    as_text(content).filter(|text| text.len() < MAX_DECOMPRESSED)
}

fn with_decoded_words(text: &str) -> Cow<'_, str> {
    // A PEM block is one generated part in either form.
    let decoded = |word: &str| as_text(STANDARD.decode(word).ok()?).filter(|text| !text.starts_with("-----BEGIN "));
    let replacement = |word: &Captures<'_>| decoded(&word[0]).unwrap_or_else(|| word[0].to_owned());
    WORD.as_ref().map_or(text.into(), |word| word.replace_all(text, replacement))
}

fn as_text(bytes: Vec<u8>) -> Option<String> {
    String::from_utf8(bytes).ok().filter(|text| !text.contains(|c: char| c.is_control() && !"\t\r\n".contains(c)))
}

#[cfg(test)]
mod tests {
    use super::*;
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
            STANDARD.encode([0xff; 18]),
            STANDARD.encode("-----BEGIN CERTIFICATE-----"),
        ] {
            assert_eq!(printable(text.as_bytes()), text);
        }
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
