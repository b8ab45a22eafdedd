//! Collects the confidential parts of a Secret, which an operator may copy to its log or to other objects.

use crate::state::{may_be_password, text};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use confidential::Redactor;
use percent_encoding::percent_decode_str;
use regex::Regex;
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::LazyLock;

/// The characters that can surround a password in a URL or a configuration file. It can contain them too.
const DELIMITERS: &[char] = &['=', ':', '@', '/', ' ', '\t', '"', '\'', ',', ';', '&', '<', '>', '(', ')'];
/// Parts of the lines that are likely to have a password.
const SIGNS: [&str; 8] = ["@", "auth", "cred", "key", "pass", "pw", "secret", "token"];
/// The lengths of the passwords that are sought within a value.
const LENGTHS: RangeInclusive<usize> = 8..=128;
/// The size from which a value is an archive or a bundle, whose parts nothing quotes.
const MAX_VALUE: usize = 64 << 10;

/// Matches the password in a URL, or the value of a setting whose name ends in a word for one.
static NAMED: LazyLock<Option<Regex>> = LazyLock::new(|| {
    Regex::new(r#"(?i)://[^\s:/@]*:([^\s/]+)@|(?:pass|passwd|password|pwd|secret|token)["']?[ \t]*[=:][ \t]*["']?([^\s"';&]+)"#).ok()
});

/// Notes the values of a Secret, and the passwords within them.
pub(super) fn note(secrets: &mut Redactor, secret: &Value) {
    if let Ok(secret) = object::json::parse(secret.to_string().as_bytes()) {
        secrets.note_secrets(&secret);
    }
    let values = secret["data"].as_object().into_iter().flat_map(|data| data.values());
    let values = values.filter_map(|value| String::from_utf8(STANDARD.decode(text(value)).ok()?).ok());
    for value in values.filter(|value| value.len() < MAX_VALUE && !value.starts_with("-----BEGIN ")) {
        let named = BTreeSet::from_iter(named_passwords(&value));
        for part in value.lines().flat_map(parts).chain(named.iter().copied()).collect::<BTreeSet<_>>() {
            let decoded = percent_decode_str(part).decode_utf8_lossy();
            let forms = BTreeSet::from([part, &decoded]).into_iter();
            let passwords = forms.filter(|form| named.contains(part) || may_be_password(form));
            passwords.for_each(|password| secrets.note_values(&password.into()));
        }
    }
}

/// Returns the parts of a text that are passwords by their position, whatever they look like.
fn named_passwords(text: &str) -> impl Iterator<Item = &str> {
    let matches = NAMED.iter().flat_map(|pattern| pattern.captures_iter(text));
    matches.filter_map(|found| Some(found.get(1).or(found.get(2))?.as_str()))
}

/// Returns the words of a line. If it is likely to have a password, any stretch of words between two delimiters counts.
fn parts(line: &str) -> Vec<&str> {
    let lowercase = line.to_lowercase();
    let span = if SIGNS.iter().any(|sign| lowercase.contains(sign)) { 8 } else { 1 };
    let ends = Vec::from_iter(line.match_indices(DELIMITERS).map(|(at, _)| at).chain([line.len()]));
    let starts = [0].into_iter().chain(ends.iter().map(|end| end + 1)).take(ends.len());
    let stretches =
        starts.enumerate().flat_map(|(index, start)| ends[index..].iter().take(span).map(move |end| start..*end));
    stretches.filter(|range| LENGTHS.contains(&range.len())).map(|range| &line[range]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_password_within_a_value_is_masked_by_itself() {
        for (value, password) in [
            ("url=pg://app:Zk3&pQ9;Lm2x@db-0.example.com/shop\nmax_connections = 100", "Zk3&pQ9;Lm2x"),
            ("password = Tr0ub4:dor3X", "Tr0ub4:dor3X"),
            ("scott/Oracle9Pass@db", "Oracle9Pass"),
            ("pg://app:Enc0ded%40Pass%2F9@db", "Enc0ded@Pass/9"),
            ("postgres://app:s3cr3t.pa55w0rd@db/shop", "s3cr3t.pa55w0rd"),
            ("redis://:correct-horse@db", "correct-horse"),
            ("Host=db;Password=battery.staple;Port=1", "battery.staple"),
            ("id: zpqwxynmabcdrstu", "zpqwxynmabcdrstu"),
        ] {
            let mut secrets = Redactor::default();
            note(&mut secrets, &serde_json::json!({"kind": "Secret", "data": {"a": STANDARD.encode(value)}}));
            let message = secrets.redact(&format!("[{password}] db-0.example.com max_connections"));
            assert_eq!(message, "[***] db-0.example.com max_connections");
        }
    }
}
