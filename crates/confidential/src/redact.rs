//! Removes the values of Secrets from messages.

use std::cmp::Reverse;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use data_encoding::{HEXLOWER, HEXUPPER};
use object::{Value, json};

use crate::fields::is_secret;
use crate::fragments::Fragments;
use crate::mentions_secret;

const MASK: &str = "***";
/// The shortest value that is removed, in bytes. Shorter ones occur in messages by coincidence.
const SHORTEST: usize = 6;
/// The longest value that is split into its lines and fields, in bytes.
const LONGEST_DOCUMENT: usize = 256 << 10;
/// The lengths in bytes of the binary values that may be keys.
const KEY_LENGTHS: RangeInclusive<usize> = SHORTEST..=512;

/// The confidential values that an operation has read.
#[derive(Clone, Debug, Default)]
pub struct Redactor {
    values: BTreeSet<String>,
    fragments: Fragments,
    has_read_secret: bool,
}

impl Redactor {
    /// Returns whether anything confidential was noted, even if it is too short to be removed from messages.
    pub fn has_read_secret(&self) -> bool {
        self.has_read_secret
    }

    /// Notes the data of a Secret, or of the Secrets that a list or another object contains.
    pub fn note_secrets(&mut self, value: &Value) {
        match value {
            _ if is_secret(value) => {
                ["data", "stringData"].into_iter().filter_map(|key| value.get(key)).for_each(|it| self.note_values(it));
            }
            Value::Object(fields) => fields.values().for_each(|field| self.note_secrets(field)),
            Value::Array(items) => items.iter().for_each(|item| self.note_secrets(item)),
            _ => {}
        }
    }

    /// Notes every string in a value, with its decoded form and the parts of a document.
    pub fn note_values(&mut self, value: &Value) {
        self.has_read_secret = true;
        for_each_text(value, &mut |text| {
            let decoded = STANDARD.decode(text).ok().map(String::from_utf8).transpose().unwrap_or_else(|binary| {
                let key = Some(binary.as_bytes()).filter(|bytes| KEY_LENGTHS.contains(&bytes.len()));
                self.values.extend(key.into_iter().flat_map(hexadecimal));
                None
            });
            for text in [Some(text), decoded.as_deref()].into_iter().flatten() {
                self.insert(text);
                if text.len() <= LONGEST_DOCUMENT {
                    text.lines().for_each(|line| self.insert(line.trim()));
                    let document = object::yaml::parse(text.as_bytes()).unwrap_or_default();
                    for_each_text(&document, &mut |field| self.insert(field));
                }
            }
        });
    }

    /// Notes a value of which even a part is confidential. [`Redactor::without_fragments`] removes those parts.
    #[doc(hidden)]
    pub fn note_password(&mut self, password: &str) {
        self.insert(password);
        self.fragments.note(password);
    }

    /// Returns a text without the parts of the noted passwords, which can span lines.
    #[doc(hidden)]
    pub fn without_fragments(&self, text: &str) -> String {
        self.fragments.replace(text, MASK)
    }

    /// Notes the values that another operation has read.
    #[doc(hidden)]
    pub fn include(&mut self, other: &Redactor) {
        self.values.extend(other.values.iter().cloned());
        self.fragments.include(&other.fragments);
        self.has_read_secret |= other.has_read_secret;
    }

    fn insert(&mut self, text: &str) {
        if text.len() >= SHORTEST {
            self.values.insert(text.to_owned());
            self.values.extend(as_go_float(text));
        }
    }

    /// Returns the noted values that occur in the strings of a value.
    pub fn found_in(&self, value: &Value) -> Vec<String> {
        let mut found = BTreeSet::new();
        for_each_text(value, &mut |text| found.extend(self.values.iter().filter(|it| text.contains(it.as_str()))));
        found.into_iter().cloned().collect()
    }

    /// Returns a message without the noted values, and without the manifest of a Secret that it quotes.
    pub fn redact(&self, message: &str) -> String {
        let mut message = without_manifest(message);
        let mut values: Vec<&String> = self.values.iter().filter(|value| value.len() <= message.len()).collect();
        values.sort_by_key(|value| Reverse(value.len()));
        for value in values {
            let quoted = json::to_string(&value.as_str().into());
            let escaped = &quoted[1..quoted.len() - 1];
            // Go's `%q` and Rust's `{:?}` leave `<`, `>` and `&` as they are.
            let printed = value.replace('\\', r"\\").replace('"', "\\\"");
            let (encoded, embedded) = (STANDARD.encode(value), encodings(value));
            for form in [escaped, &printed, value, &encoded].into_iter().chain(embedded.iter().map(String::as_str)) {
                if message.contains(form) {
                    message = message.replace(form, MASK);
                }
            }
            // No escape sequence changes a letter or a digit, so most messages need no closer look.
            if value.split(|c: char| !c.is_ascii_alphanumeric()).all(|word| message.contains(word)) {
                message = without_escaped_forms(&message, value);
            }
        }
        message
    }
}

/// Returns the characters that stand for a value within a longer text in base64 or hexadecimal. In base64, they depend on
/// its offset, as for the password in `user:password`.
fn encodings(value: &str) -> BTreeSet<String> {
    let mut forms = BTreeSet::new();
    for offset in 0..3 {
        let encoded = STANDARD.encode([&[0; 2][..offset], value.as_bytes()].concat());
        let own = &encoded[(offset * 8).div_ceil(6)..(offset + value.len()) * 8 / 6];
        forms.extend([own.to_owned(), own.replace('+', "-").replace('/', "_")]);
    }
    forms.extend(hexadecimal(value.as_bytes()));
    forms
}

fn hexadecimal(bytes: &[u8]) -> [String; 2] {
    [HEXLOWER.encode(bytes), HEXUPPER.encode(bytes)]
}

/// Masks a value as a URL or a string literal quotes it, even repeatedly. Libraries differ in what they escape.
fn without_escaped_forms(message: &str, value: &str) -> String {
    let mut masked = String::new();
    let mut rest = message;
    while let Some(first) = rest.chars().next() {
        let (text, remainder) = match value.chars().try_fold(rest, after_character) {
            Some(remainder) if remainder.len() < rest.len() => (MASK, remainder),
            _ => rest.split_at(first.len_utf8()),
        };
        masked.push_str(text);
        rest = remainder;
    }
    masked
}

/// Returns the rest of a text that starts with a character, or with an escape sequence for it.
fn after_character(text: &str, character: char) -> Option<&str> {
    if character.is_ascii_alphanumeric() {
        return text.strip_prefix(character);
    }
    let after_code = |text, marker, digits, code: u32| {
        let (number, rest) = str::strip_prefix(text, marker)?.split_at_checked(digits)?;
        (u32::from_str_radix(number, 16) == Ok(code)).then_some(rest)
    };
    let unquoted = text.trim_start_matches('\\');
    let in_url =
        character.encode_utf8(&mut [0; 4]).bytes().try_fold(text, |rest, byte| after_code(rest, '%', 2, byte.into()));
    let after_byte = |rest, byte: u8| after_code(str::trim_start_matches(rest, '\\'), 'x', 2, byte.into());
    let in_bytes = character.encode_utf8(&mut [0; 4]).bytes().try_fold(text, after_byte);
    let after_unit = |rest, unit: &u16| after_code(str::trim_start_matches(rest, '\\'), 'u', 4, (*unit).into());
    let in_json = character.encode_utf16(&mut [0; 2]).iter().try_fold(text, after_unit);
    let by_number = after_code(unquoted, 'x', 2, character.into()).or(after_code(unquoted, 'U', 8, character.into()));
    let spellings: &[&str] = match character {
        '&' => &["&amp;"],
        '<' => &["&lt;"],
        '>' => &["&gt;"],
        '"' => &["&quot;", "&#34;"],
        // The last three are those of SQL and of shells.
        '\'' => &["&apos;", "&#39;", "&#x27;", "''", r"'\''", r#"'"'"'"#],
        _ => &[],
    };
    let spelt = spellings.iter().find_map(|spelling| text.strip_prefix(spelling));
    in_url.or(in_bytes).or(in_json).or(by_number).or(spelt).or_else(|| match character {
        // Each further quotation doubles the backslashes.
        '\\' => Some(unquoted),
        ' ' => text.strip_prefix([' ', '+']),
        '\n' => text.strip_prefix('\n').or(unquoted.strip_prefix('n')),
        '\t' => text.strip_prefix('\t').or(unquoted.strip_prefix('t')),
        '\r' => text.strip_prefix('\r').or(unquoted.strip_prefix('r')),
        _ => unquoted.strip_prefix(character),
    })
}

/// Returns a number as Go prints a float with an exponent. Helm holds every number in values as a float.
fn as_go_float(text: &str) -> Option<String> {
    let number = text.parse::<f64>().ok().filter(|number| number.is_finite())?;
    let scientific = format!("{number:e}");
    let (digits, exponent) = scientific.split_once('e')?;
    Some(format!("{digits}e{:+03}", exponent.parse::<i32>().ok()?))
}

/// An API server quotes the whole object when it cannot decode a patched one, as JSON or as a Go map.
fn without_manifest(message: &str) -> String {
    let start = ["{", "map["].into_iter().filter_map(|open| message.find(open)).min();
    match (start, message.rfind(['}', ']'])) {
        (Some(start), Some(end)) if start < end && mentions_secret(&message.as_bytes()[start..end]) => {
            format!("{}{MASK}{}", &message[..start], &message[end + 1..])
        }
        _ => message.to_owned(),
    }
}

fn for_each_text(value: &Value, visit: &mut impl FnMut(&str)) {
    match value {
        Value::Object(fields) => fields.values().for_each(|field| for_each_text(field, visit)),
        Value::Array(items) => items.iter().for_each(|item| for_each_text(item, visit)),
        Value::String(text) => visit(text),
        Value::Int(_) | Value::Float(_) => visit(&json::to_string(value)),
        _ => {}
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_are_removed_in_the_forms_that_errors_quote() {
        let list = r#"items: [{kind: ConfigMap, data: {a: public}}, {kind: Secret, data: {a: aHVudGVyMg==},
            stringData: {user: app, file: "db: {password: swordfish, pin: 73619284}", odd: 'a"b<c\d'}}]"#;
        let mut redactor = Redactor::default();
        redactor.note_secrets(&object::yaml::parse(list.as_bytes()).unwrap());
        for (message, expected) in [
            (r#"Invalid value: "hunter2" or "aHVudGVyMg==""#, r#"Invalid value: "***" or "***""#),
            ("failed to reach db://app:swordfish@host", "failed to reach db://app:***@host"),
            (r#"a"b<c\d, a\"b<c\\d, a\"b\u003cc\\d"#, "***, ***, ***"),
            ("é://a%22b%3Cc%5cd@host/%, ?p=a%22b<c%5Cd%", "é://***@host/%, ?p=***%"),
            (r#""{\"a\":\"a\\\"b\\u003cc\\\\d\"}""#, r#""{\"a\":\"***\"}""#),
            ("bad 73619284 or 7.3619284e+07", "bad *** or ***"),
            ("app is public", "app is public"),
        ] {
            assert_eq!(redactor.redact(message), expected);
        }
    }

    #[test]
    fn a_value_is_removed_in_the_literals_of_other_languages() {
        let mut redactor = Redactor::default();
        redactor.note_values(&"pä\tss😀1".into());
        for form in [r"p\xc3\xa4\tss\xf0\x9f\x98\x801", r"p\xe4\tss\U0001f6001", r"p\u00e4\tss\ud83d\ude001"] {
            assert_eq!(redactor.redact(&format!("b'{form}'")), "b'***'");
        }
    }

    #[test]
    fn a_value_is_removed_in_xml_sql_and_shell_commands() {
        let mut redactor = Redactor::default();
        redactor.note_values(&"a&b'c<def".into());
        for form in ["a&amp;b&#39;c&lt;def", "a&b''c<def", r"a&b'\''c<def", r#"a&b'"'"'c<def"#] {
            assert_eq!(redactor.redact(&format!("'{form}'")), "'***'");
        }
    }

    #[test]
    fn a_value_is_removed_from_a_longer_encoded_text() {
        let password = "Xk93?>?mQ7z~~Lp";
        let mut redactor = Redactor::default();
        redactor.note_values(&password.into());
        for user in ["app:", "root:", "admin:"] {
            let text = format!("{user}{password}@db");
            let base64 = STANDARD.encode(&text);
            for encoded in [base64.replace('+', "-").replace('/', "_"), base64, HEXLOWER.encode(text.as_bytes())] {
                let redacted = redactor.redact(&encoded);
                let (start, end) = redacted.split_once(MASK).unwrap();
                assert!(start.len() <= user.len() * 2 && end.len() <= 7, "{redacted}");
            }
        }
    }

    #[test]
    fn a_text_or_a_binary_key_is_removed_in_hexadecimal() {
        for key in [&b"Xk93mQ7zLp"[..], b"\xff\x00\xfe\x01\xab\xcd\xef"] {
            let (mut redactor, mut other) = (Redactor::default(), Redactor::default());
            other.note_values(&STANDARD.encode(key).into());
            redactor.include(&other);
            assert_eq!(redactor.redact(&hexadecimal(key).join(" ")), "*** ***");
        }
    }

    #[test]
    fn a_quoted_secret_is_removed_even_if_it_was_never_read() {
        for (message, expected) in [
            (r#"patch: "{\"data\":{\"a\":\"eA==\"},\"kind\":\"Secret\"}": bad"#, r#"patch: "***": bad"#),
            ("patch: map[data:map[a:eA==] kind:Secret type:Opaque]: bad", "patch: ***: bad"),
            (r#"patch: {"kind":"Pod"}: bad"#, r#"patch: {"kind":"Pod"}: bad"#),
        ] {
            assert_eq!(Redactor::default().redact(message), expected);
        }
    }
}
