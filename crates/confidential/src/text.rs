//! Recognizes Secrets in manifests and messages.

use crate::fields::MASKED_FIELDS;

/// Returns whether a text has a Secret or a masked field in it, as JSON or YAML, with any quoting.
pub fn mentions_secret(text: &[u8]) -> bool {
    has_secret_kind(text) || MASKED_FIELDS.iter().any(|field| has_key(text, field))
}

/// Returns whether a text has a Secret with data in it, as YAML, JSON or CUE with any quoting. It is narrower
/// than [`mentions_secret`], so that a reviewer sees as much as possible.
pub fn contains_secret(text: &str) -> bool {
    if !text.contains("Secret") && !text.contains("stringData") {
        return false;
    }
    let bare: String = text.chars().filter(|c| !matches!(c, '"' | '\'' | '\\' | ' ' | '\t')).collect();
    let has_kind = bare.split("kind:Secret").skip(1).any(|rest| !rest.starts_with(|c: char| c.is_ascii_alphanumeric()));
    bare.contains("stringData:") || has_kind && bare.replace("metadata:", "").contains("data:")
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
}
