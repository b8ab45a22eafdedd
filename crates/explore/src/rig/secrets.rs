//! Collects the confidential parts of a Secret, which an operator may copy to its log or to other objects.

use crate::state::{
    CREDENTIAL_KEYS, Passwords, credentials, fields, is_unlike_name, may_be_password, named_passwords,
    names_credential, printable, redact, text,
};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use confidential::Redactor;
use percent_encoding::percent_decode_str;
use serde_json::Value;
use std::collections::BTreeSet;
use std::ops::RangeInclusive;

/// The characters that can surround a password in a URL or a configuration file. It can contain them too.
const DELIMITERS: &[char] = &['=', ':', '@', '/', ' ', '\t', '"', '\'', ',', ';', '&', '<', '>', '(', ')'];
/// The entities of XML. The ampersand comes last, so that its replacement starts no other entity.
const ENTITIES: [(&str, &str); 5] = [("&lt;", "<"), ("&gt;", ">"), ("&quot;", "\""), ("&apos;", "'"), ("&amp;", "&")];
/// Parts of the lines that are likely to have a password.
const SIGNS: [&str; 8] = ["@", "auth", "cred", "key", "pass", "pw", "secret", "token"];
/// The length from which a value is masked. A shorter one occurs in names by coincidence.
const SHORTEST: usize = 6;
/// The lengths of the passwords that are sought within a value.
const LENGTHS: RangeInclusive<usize> = 8..=128;
/// The lengths of the binary values that are taken for keys.
const KEY_LENGTHS: RangeInclusive<usize> = 12..=512;
/// The size from which a value is an archive or a bundle, whose parts nothing quotes.
const MAX_VALUE: usize = 64 << 10;

/// Notes the values of a Secret, and the passwords within them.
pub(super) fn note(secrets: &mut Redactor, secret: &Value) {
    if let Ok(secret) = object::json::parse(secret.to_string().as_bytes()) {
        secrets.note_secrets(&secret);
    }
    for bytes in contents(secret).map(|(_, bytes)| bytes).filter(|bytes| (SHORTEST..MAX_VALUE).contains(&bytes.len())) {
        // Go prints a byte slice as decimal numbers, whether or not it is a credential or a text.
        secrets.note_values(&Vec::from_iter(bytes.iter().map(u8::to_string)).join(" ").as_str().into());
        // A field of a JSON document can have several lines, or be in base64.
        if let Ok(document) = object::json::parse(&bytes) {
            secrets.note_values(&document);
        }
    }
    for (key, value) in entries(secret).filter(|(_, value)| value.len() < MAX_VALUE) {
        for password in credentials(key, &value) {
            secrets.note_password(password);
            note_bytes(secrets, password.as_bytes());
        }
    }
    let binary = contents(secret).map(|(_, bytes)| bytes).filter(|bytes| str::from_utf8(bytes).is_err());
    for key in binary.filter(|bytes| KEY_LENGTHS.contains(&bytes.len())) {
        note_bytes(secrets, &key);
        // Only the letters and digits of a password count, so these also cover the other alphabets and escapes.
        secrets.note_password(&STANDARD.encode(&key));
        secrets.note_password(&key.escape_ascii().to_string());
    }
    // A finding shows the copy of an encoded value as its text.
    let decoded = contents(secret).map(|(_, bytes)| printable(&bytes).into_owned());
    let values = BTreeSet::from_iter(entries(secret).map(|(_, value)| value).chain(decoded));
    for value in values.iter().filter(|value| value.len() < MAX_VALUE && !value.starts_with("-----BEGIN ")) {
        let named = BTreeSet::from_iter(named_passwords(value));
        for part in value.lines().flat_map(parts).chain(named.iter().copied()).collect::<BTreeSet<_>>() {
            let decoded = percent_decode_str(part).decode_utf8_lossy();
            let unescaped = ENTITIES.iter().fold(part.to_owned(), |text, (entity, plain)| text.replace(entity, plain));
            let forms = BTreeSet::from([part, &decoded, &unescaped]).into_iter();
            let passwords = forms.filter(|form| named.contains(part) || may_be_password(form));
            passwords.for_each(|password| secrets.note_values(&password.into()));
        }
    }
}

/// Notes the bytes of a credential in the notations of logs, which can put any separator between them.
fn note_bytes(secrets: &mut Redactor, bytes: &[u8]) {
    let notations: [fn(&u8) -> String; 3] =
        [u8::to_string, |byte| format!("{byte:02x}"), |byte| format!("{byte:#04x}")];
    for notation in notations {
        secrets.note_password(&String::from_iter(bytes.iter().map(notation)));
    }
}

/// Masks the message with which the server rejects a manifest. No commit has made its confidential values known.
pub(super) fn mask_rejection(manifest: &Value, message: &str) -> String {
    let mut secrets = Redactor::default();
    if manifest["kind"] != "Secret" {
        let credentials = declared_credentials(&manifest["spec"]);
        credentials.iter().for_each(|credential| secrets.note_values(&credential.as_str().into()));
        return redact(&secrets, message);
    }
    note(&mut secrets, manifest);
    // A value of the wrong type follows in Go's syntax, and can have several lines.
    redact(&secrets, message.split_once(", got ").map_or(message, |(expectation, _)| expectation))
}

/// The whole values of Secrets that the name of an object must not reveal, in the lowercase that a name requires.
#[derive(Debug, Default)]
pub(super) struct Credentials {
    /// The values under keys such as `password`.
    by_key: BTreeSet<String>,
    /// The values that look like passwords.
    by_appearance: BTreeSet<String>,
}

impl Credentials {
    pub fn note(&mut self, secret: &Value) {
        for (key, value) in entries(secret) {
            let value = value.trim().to_lowercase();
            // A placeholder such as `password` is a part of many names.
            if value.len() < SHORTEST || CREDENTIAL_KEYS.contains(&value.as_str()) {
                continue;
            }
            if names_credential(key) {
                self.by_key.insert(value);
            } else if is_unlike_name(&value) {
                self.by_appearance.insert(value);
            }
        }
    }

    /// Returns the passwords in some `names`, including those that `secrets` has found within longer values.
    ///
    /// A Secret often repeats a name that the user has `declared`, such as `cluster1`. A value in those names therefore
    /// counts only if both its key and its appearance show a password.
    pub fn found_in(&self, secrets: &Redactor, names: &str, declared: &str) -> Passwords {
        let mut found = Passwords::found_in(secrets, names).0;
        found.extend(self.by_key.union(&self.by_appearance).filter(|value| names.contains(*value)).cloned());
        found.retain(|value| !declared.contains(value) || self.by_key.contains(value) && is_unlike_name(value));
        Passwords(found)
    }
}

/// Returns the values in a manifest that their names show to be credentials, even before any Secret has them.
pub(crate) fn declared_credentials(manifest: &Value) -> BTreeSet<String> {
    named_values(manifest).into_iter().map(|(_, value)| value).collect()
}

/// Notes the passwords that the settings of a manifest have themselves. That hides each of their copies, so the name of a Secret or
/// of its key must not count.
pub(crate) fn note_inline(secrets: &mut Redactor, settings: &Value) {
    for (key, value) in named_values(settings) {
        let may_name_secret = ["secret", "credential"].iter().any(|word| key.to_lowercase().contains(word));
        let may_name_key = names_credential(&value) && !value.contains(char::is_numeric);
        let is_reference = (may_name_secret || may_name_key) && may_be_name(&value);
        let named = credentials(if is_reference { "" } else { key }, &value);
        for password in named.into_iter().chain(likely_password(key, &value)) {
            secrets.note_values(&password.into());
            secrets.note_password(password);
        }
    }
}

fn may_be_name(value: &str) -> bool {
    let is_short = value.len() < 16 && value.bytes().all(|it| it.is_ascii_lowercase() || it.is_ascii_digit());
    is_short || !is_unlike_name(value)
}

/// Returns a private key, or the last word of a value if both its appearance and a part of its key suggest a password.
fn likely_password<'v>(key: &str, value: &'v str) -> Option<&'v str> {
    if let Some((_, rest)) = value.split_once("PRIVATE KEY-----") {
        return rest.split("-----").next().map(str::trim);
    }
    let is_suggestive = SIGNS.iter().chain(&["psk"]).any(|sign| key.to_lowercase().contains(sign));
    // The name of a variable or of an algorithm has no digit, or only capitals between its separators.
    let is_constant = |word: &str| word.contains(['-', '_']) && !word.contains(char::is_lowercase);
    let looks_random = |word: &str| word.contains(char::is_numeric) && !is_constant(word) && !may_be_name(word);
    value.rsplit(' ').next().filter(|word| is_suggestive && LENGTHS.contains(&word.len()) && looks_random(word))
}

/// Returns the [`declared_credentials`], each with its own key.
fn named_values(manifest: &Value) -> Vec<(&str, String)> {
    let mut found = Vec::new();
    let mut pending = vec![("", manifest, false)];
    while let Some((key, value, is_named)) = pending.pop() {
        match value {
            Value::Object(fields) => pending.extend(fields.iter().map(|(key, inner)| {
                // An environment variable has its name beside its value.
                let name = if key == "value" { text(value.get("name").unwrap_or(&value["key"])) } else { key };
                // A number in a section about credentials is a setting, such as a length.
                (name, inner, names_credential(name) || (is_named && !inner.is_number()))
            })),
            Value::Array(items) => pending.extend(items.iter().enumerate().map(|(index, item)| {
                // An argument has its name before it.
                let previous = index.checked_sub(1).map_or("", |index| text(&items[index]));
                let is_argument = previous.starts_with('-') && !previous.contains('=') && !text(item).starts_with('-');
                if is_argument {
                    (previous, item, is_named || names_credential(previous))
                } else {
                    (key, item, is_named)
                }
            })),
            Value::String(text)
                if is_named || named_passwords(text).chain(likely_password(key, text)).next().is_some() =>
            {
                found.push((key, text.clone()))
            }
            Value::Number(number) if is_named => found.push((key, number.to_string())),
            _ => {}
        }
    }
    found
}

/// Returns the keys of a Secret whose values are text, with those values.
fn entries(secret: &Value) -> impl Iterator<Item = (&String, String)> {
    contents(secret).filter_map(|(key, bytes)| Some((key, String::from_utf8(bytes).ok()?)))
}

fn contents(secret: &Value) -> impl Iterator<Item = (&String, Vec<u8>)> {
    let data = secret["data"].as_object().into_iter().flatten();
    data.filter_map(|(key, value)| Some((key, STANDARD.decode(text(value)).ok()?)))
}

/// Returns the words and the fields of a line. If it is likely to have a password, any stretch of words between two delimiters counts.
fn parts(line: &str) -> Vec<&str> {
    let lowercase = line.to_lowercase();
    let span = if SIGNS.iter().any(|sign| lowercase.contains(sign)) { 8 } else { 1 };
    let ends = Vec::from_iter(line.match_indices(DELIMITERS).map(|(at, _)| at).chain([line.len()]));
    let starts = [0].into_iter().chain(ends.iter().map(|end| end + 1)).take(ends.len());
    let stretches =
        starts.enumerate().flat_map(|(index, start)| ends[index..].iter().take(span).map(move |end| start..*end));
    stretches.map(|range| &line[range]).chain(fields(line)).filter(|part| LENGTHS.contains(&part.len())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_loses_only_a_password() {
        // The expected names are those of an object of the operator, and of one that the user has declared.
        for (key, value, name, expected) in [
            ("DB_PASSWORD", "swordfish\n", "a-swordfish", ["a-***", "a-swordfish"]),
            ("token", "Xk93mQ7zLp", "a-xk93mq7zlp", ["a-***", "a-***"]),
            ("cluster", "cluster1", "a-cluster1", ["a-***", "a-cluster1"]),
            ("url", "pg://app:zk3pq9lm2x@db", "a-zk3pq9lm2x", ["a-***", "a-zk3pq9lm2x"]),
            ("host", "my-db-0", "my-db-0", ["my-db-0"; 2]),
            ("type", "Database", "a-database", ["a-database"; 2]),
            ("password", "secret", "a-secret", ["a-secret"; 2]),
            ("password", "admin", "a-admin", ["a-admin"; 2]),
        ] {
            let secret = serde_json::json!({"kind": "Secret", "data": {key: STANDARD.encode(value)}});
            let mut secrets = Redactor::default();
            note(&mut secrets, &secret);
            let mut credentials = Credentials::default();
            credentials.note(&secret);
            assert_eq!(["", name].map(|declared| credentials.found_in(&secrets, name, declared).mask(name)), expected);
        }
    }

    #[test]
    fn a_name_shows_a_credential_in_a_manifest() {
        let spec = serde_json::json!({
            "backup": {"password": "a1", "api_key": "b1", "bucket": "x1", "pwd": 1234},
            "tokens": ["c1"],
            "credentials": {"admin": "d1", "length": 16},
            "env": [{"name": "DB_PASSWORD", "value": "e1"}, {"name": "LEVEL", "value": "x2"}],
            "urls": ["pg://app:f1@db", "pg://db:5432"],
        });
        assert_eq!(
            Vec::from_iter(declared_credentials(&spec)),
            ["1234", "a1", "b1", "c1", "d1", "e1", "pg://app:f1@db"]
        );
    }

    #[test]
    fn a_password_in_a_spec_is_masked_but_a_reference_is_not() {
        let spec = serde_json::json!({
            "password": "swordfish",
            "clientSecret": "Xk93mQ7zLp",
            "env": [{"name": "API_TOKEN", "value": "battery-staple"}],
            "url": "pg://app:correct-horse@primary",
            "args": ["--requirepass", "red-hat", "--token", "--verbose", "--host", "replica"],
            "parameters": [{"key": "password", "value": "blue-hat"}],
            "headers": {"Authorization": "Bearer Zk7pLm4q"},
            "ldap": {"bindPW": "Qw8rTy5u", "auth": "anonymous"},
            "variables": [{"name": "SECRET_KEY_BASE", "value": "9f86d081884c7d659a2f"}, {"name": "DB_PASSWORD_2", "value": "Aa1Qx7Lp"}],
            "adminPassword": "winter2024pass",
            "tls": {"key": "-----BEGIN PRIVATE KEY-----\nMIIEvQIBADAN\n-----END PRIVATE KEY-----\n", "keyName": "DATABASE_URL"},
            "existingSecret": "db-login",
            "tlsSecret": "cluster1",
            "tokenSecret": {"name": "api-login", "key": "bearer"},
            "secretKey": "admin-password",
        });
        let mut secrets = Redactor::default();
        note_inline(&mut secrets, &serde_json::json!({"spec": spec}));
        for password in "swordfish Xk93mQ7zLp battery-staple correct-horse red-hat blue-hat Zk7pLm4q Qw8rTy5u \
            9f86d081884c7d659a2f Aa1Qx7Lp winter2024pass MIIEvQIBADAN"
            .split(' ')
        {
            assert_eq!(redact(&secrets, &format!("with {password} now")), "with *** now");
        }
        let names =
            "DATABASE_URL --verbose replica anonymous primary cluster1 db-login api-login bearer admin-password";
        assert_eq!(redact(&secrets, names), names);
    }

    #[test]
    fn a_value_is_masked_as_a_log_prints_it() {
        for (value, line, expected) in [
            (r#"{"key":"-----BEGIN KEY-----\nMIIEvQIBADAN\n-----END KEY-----\n"}"#, "MIIEvQIBADAN", "***"),
            (r#"{"auths":{"a.io":{"auth":"Ym90OkRrN3BRMnhW"}}}"#, "as bot:Dk7pQ2xV", "as ***"),
            ("Zq8kLm", "map[password:[90 113 56 107 76 109]]", "map[password:[***]]"),
        ] {
            let mut secrets = Redactor::default();
            note(&mut secrets, &serde_json::json!({"kind": "Secret", "data": {"a": STANDARD.encode(value)}}));
            assert_eq!(secrets.redact(line), expected);
        }
    }

    #[test]
    fn a_binary_key_is_masked_in_any_notation() {
        let key = b"\xfb\xefZq\x01\x9a\xff\xfe7\n\x83\xd2k\xc4\x1b\xe0";
        let mut secrets = Redactor::default();
        note(&mut secrets, &serde_json::json!({"kind": "Secret", "data": {"a": STANDARD.encode(key)}}));
        let url_safe = base64::engine::general_purpose::URL_SAFE_NO_PAD.encode(key);
        for copy in
            [&url_safe, &url_safe[..16], r"\xfb\xefZq\x01\x9a\xff\xfe7\n\x83\xd2k\xc4\x1b\xe0", &format!("{key:?}")]
        {
            let masked = redact(&secrets, copy);
            assert!(masked.contains("***") && !masked.contains(char::is_alphanumeric), "{copy}: {masked}");
        }
    }

    #[test]
    fn only_a_password_is_masked_in_parts() {
        for (key, value, line, expected) in [
            ("passphrase", "correct horse battery staple", "correct horse\n  battery staple", "***"),
            ("id", "Xk93mQ7zLp41Vw8Tn", "id Xk93mQ7zLp41...", "id ***..."),
            ("url", "pg://app:Xk93mQ7zLp41Vw@primary.example", "Xk93mQ7zLp4 primary.example", "*** primary.example"),
            ("password", "hTq7Zp", "[104, 84, 113, 55, 90, 112] <Buffer 68 54 71 37 5a 70>", "[***] <Buffer ***>"),
            ("password", "hTq7Zp", "{0x68, 0x54, 0x71, 0x37, 0x5a, 0x70}", "{***}"),
            ("host", "primary.example.com", "primary.example", "primary.example"),
        ] {
            let mut secrets = Redactor::default();
            note(&mut secrets, &serde_json::json!({"kind": "Secret", "data": {key: STANDARD.encode(value)}}));
            assert_eq!(redact(&secrets, line), expected);
        }
    }

    #[test]
    fn a_password_within_a_value_is_masked_by_itself() {
        for (value, password) in [
            ("url=pg://app:Zk3&pQ9;Lm2x@db-0.example.com/shop\nmax_connections = 100", "Zk3&pQ9;Lm2x"),
            ("password = Tr0ub4:dor3X", "Tr0ub4:dor3X"),
            (r#""app" "Zk8&pQ2;vL9(w""#, "Zk8&pQ2;vL9(w"),
            ("<app><password>Hj5&amp;mN3(qW8,zX1</password></app>", "Hj5&mN3(qW8,zX1"),
            ("requirepass correct-horse", "correct-horse"),
            ("scott/Oracle9Pass@db", "Oracle9Pass"),
            ("pg://app:Enc0ded%40Pass%2F9@db", "Enc0ded@Pass/9"),
            ("postgres://app:s3cr3t.pa55w0rd@db/shop", "s3cr3t.pa55w0rd"),
            ("redis://:correct-horse@db", "correct-horse"),
            ("Host=db;Password=battery.staple;Port=1", "battery.staple"),
            ("conf: cGFzc3dvcmQ9Y29ycmVjdC1ob3JzZQ", "correct-horse"),
            ("dXJsPXBvc3RncmVzcWw6Ly9hLWxvbmctbmFtZS1vZi1hLXVzZXI6Y29ycmVj\ndC1ob3JzZUBkYg==", "correct-horse"),
            ("id: zpqwxynmabcdrstu", "zpqwxynmabcdrstu"),
        ] {
            let mut secrets = Redactor::default();
            note(&mut secrets, &serde_json::json!({"kind": "Secret", "data": {"a": STANDARD.encode(value)}}));
            let message = secrets.redact(&format!("[{password}] db-0.example.com max_connections"));
            assert_eq!(message, "[***] db-0.example.com max_connections");
        }
    }
}
