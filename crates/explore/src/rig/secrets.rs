//! Collects the confidential parts of a Secret, which an operator may copy to its log or to other objects.

use crate::state::text;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use confidential::Redactor;
use serde_json::Value;

/// The characters that surround a password in a URL or a configuration file.
const DELIMITERS: &[char] = &['=', ':', '@', ' ', '\t', '\r', '\n', '"', '\'', ',', ';', '&', '<', '>'];

/// Notes the values of a Secret, and the passwords within them.
pub(super) fn note(secrets: &mut Redactor, secret: &Value) {
    if let Ok(secret) = object::json::parse(secret.to_string().as_bytes()) {
        secrets.note_secrets(&secret);
    }
    let values = secret["data"].as_object().into_iter().flat_map(|data| data.values());
    for value in values.filter_map(|value| String::from_utf8(STANDARD.decode(text(value)).ok()?).ok()) {
        for word in value.split(DELIMITERS).filter(|word| may_be_password(word)) {
            secrets.note_values(&word.into());
        }
    }
}

/// Returns whether a word mixes kinds of characters as a generated value does, and is neither a host nor a path.
fn may_be_password(word: &str) -> bool {
    let has = |class: fn(&u8) -> bool| word.as_bytes().iter().any(class);
    let is_name = !has(u8::is_ascii_uppercase) && word.contains(['.', '/']);
    let is_mixed = has(u8::is_ascii_digit) || (has(u8::is_ascii_uppercase) && has(u8::is_ascii_lowercase));
    word.len() >= 8 && !is_name && (is_mixed || (word.len() >= 16 && !word.contains(['_', '-'])))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_within_a_value_is_masked_by_itself() {
        let file = "url=postgres://app:k3Jd8s!q@db-0.example.com/shop\nmax_connections = 100\ntoken: zpqwxynmabcdrstu";
        let mut secrets = Redactor::default();
        note(&mut secrets, &serde_json::json!({"kind": "Secret", "data": {"a": STANDARD.encode(file)}}));
        let message = secrets.redact("k3Jd8s!q zpqwxynmabcdrstu db-0.example.com max_connections");
        assert_eq!(message, "*** *** db-0.example.com max_connections");
    }
}
