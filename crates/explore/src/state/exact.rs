//! Traces the values of Secrets to the objects from which they were copied.

use super::encoding::{any_layer, printable};
use super::loss::is_secret_value;
use super::passwords::evident_credentials;
use super::{Id, differing, flatten, keys};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use memchr::memmem;
use serde_json::Value;
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use std::net::Ipv4Addr;
use x509_parser::extensions::GeneralName;
use x509_parser::pem::Pem;

/// The number of seconds in a day.
const DAY: i64 = 24 * 60 * 60;
/// The length below which a value may occur in another by chance.
pub(super) const MIN_QUOTE: usize = 6;

/// The start of the paths of the fields that describe a certificate. The path of that certificate follows.
pub(super) const CERTIFICATES: &str = ".~certificate";

/// The unmasked scalars of an object by their paths. They are confidential, so they must never be shown.
#[derive(Clone)]
pub(crate) struct Exact(BTreeMap<String, Vec<u8>>);

/// An old value, and the new one that has taken its place.
pub(super) struct Substitution<'a>(&'a [u8], &'a [u8]);

/// The kinds of values that TLS needs.
#[derive(PartialEq, Eq)]
pub(super) enum Material {
    Certificate,
    /// A key, a signing request or a key store.
    Accessory,
}

impl Exact {
    pub(super) fn of(id: &Id, uid: &str, object: &Value) -> Exact {
        let scalars = flatten(&keyed(object), |_| false).into_iter().map(|(path, value)| {
            let bytes = match value {
                Value::String(text) if is_secret_value(id, &path) => STANDARD.decode(text).unwrap_or_default(),
                Value::String(text) => text.into_bytes(),
                other => other.to_string().into_bytes(),
            };
            (path, bytes)
        });
        let identity = [(".metadata.uid", uid), (".metadata.name", id.name.as_str())];
        Exact(scalars.chain(identity.map(|(path, value)| (path.to_owned(), value.into()))).collect())
    }

    pub(crate) fn bytes(&self, path: &str) -> Option<&[u8]> {
        self.0.get(path).map(Vec::as_slice)
    }

    pub(super) fn text(&self, path: &str) -> Option<&str> {
        str::from_utf8(self.0.get(path)?).ok()
    }

    /// Returns any value as a decoded text. A binary one is in hexadecimal.
    pub(crate) fn printable(&self, path: &str) -> Option<Cow<'_, str>> {
        self.bytes(path).map(printable)
    }

    /// Returns the alphanumeric parts of a text. A binary value is one word.
    pub(super) fn words(&self, path: &str) -> BTreeSet<&[u8]> {
        let is_text = self.text(path).is_some();
        let is_separator = |byte: &u8| is_text && byte.is_ascii() && !byte.is_ascii_alphanumeric();
        let words = self.0.get(path).into_iter().flat_map(|value| value.split(is_separator));
        words.filter(|word| !word.is_empty()).collect()
    }

    /// Returns the words of a Secret's value that belong to credentials.
    pub(super) fn credential_words(&self, path: &str) -> BTreeSet<&[u8]> {
        let credentials = self.text(path).map(|text| evident_credentials(path, text)).unwrap_or_default();
        let is_credential = |word: &&[u8]| {
            credentials
                .iter()
                .flat_map(|it| it.split(|c: char| c.is_ascii() && !c.is_ascii_alphanumeric()))
                .any(|own| own.as_bytes() == *word)
        };
        self.words(path).into_iter().filter(is_credential).collect()
    }

    /// Classifies a value in the PEM or DER format.
    pub(super) fn material(&self, path: &str) -> Option<Material> {
        let value = self.0.get(path)?;
        let text = self.text(path).unwrap_or_default().trim_start();
        let is_pem = text.starts_with("-----BEGIN ");
        if (is_pem && text.contains("BEGIN CERTIFICATE-")) || x509_parser::parse_x509_certificate(value).is_ok() {
            return Some(Material::Certificate);
        }
        let is_der = x509_parser::der_parser::der::parse_der_sequence(value).is_ok_and(|(rest, _)| rest.is_empty());
        (is_pem || is_der).then_some(Material::Accessory)
    }

    pub(crate) fn is_for_tls(&self, path: &str) -> bool {
        self.material(path).is_some()
    }

    pub(crate) fn is_certificate(&self, path: &str) -> bool {
        self.material(path) == Some(Material::Certificate)
    }

    /// Returns the parts of each PEM certificate that do not change when it is issued again.
    pub(super) fn certificates(&self) -> Vec<(String, Value)> {
        let describe = |pem: &[u8]| {
            let pem = certificate_block(pem)?;
            let certificate = pem.parse_x509().ok()?;
            let alternatives = certificate.subject_alternative_name().ok()?.into_iter();
            let names = alternatives.flat_map(|it| &it.value.general_names).filter_map(|name| match name {
                GeneralName::DNSName(name) | GeneralName::URI(name) | GeneralName::RFC822Name(name) => Some(*name),
                _ => None,
            });
            let names = Vec::from_iter(BTreeSet::from_iter(names)).join(" ");
            let validity = certificate.validity();
            let days = (validity.not_after.timestamp() - validity.not_before.timestamp() + DAY / 2) / DAY;
            Some([
                ("subject", certificate.subject().to_string().into()),
                ("names", names.into()),
                ("days", days.into()),
            ])
        };
        let fields = self.0.iter().filter_map(|(path, value)| Some((path, describe(value)?)));
        fields
            .flat_map(|(path, parts)| parts.map(|(key, value)| (format!("{CERTIFICATES}{path}.{key}"), value)))
            .collect()
    }

    /// Returns whether both have the same value at a path.
    pub(crate) fn shares(&self, other: &Exact, path: &str) -> bool {
        self.0.get(path).is_some_and(|value| other.0.get(path) == Some(value))
    }

    pub(super) fn substitutions<'a>(&'a self, new: &'a Exact) -> impl Iterator<Item = Substitution<'a>> {
        differing(&self.0, &new.0).filter_map(|(_, old, new)| Some(Substitution(old?, new?)))
    }

    /// Returns whether the substitutions explain the whole change of a value. A key is renewed with its certificate.
    pub(super) fn follows(&self, new: &Exact, path: &str, substitutions: &[Substitution<'_>]) -> bool {
        let certificate = path.strip_suffix(".key").map(|stem| format!("{stem}.crt"));
        let paths = certificate.as_deref().into_iter().chain([path]);
        let mut versions = paths.filter_map(|path| self.0.get(path).zip(new.0.get(path)));
        versions.any(|(old, new)| {
            let [old, new] = [old, new].map(|value| certified_addresses(value).unwrap_or_else(|| value.clone()));
            old != new && is_substituted(&old, &new, substitutions)
        })
    }
}

impl fmt::Debug for Exact {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("<masked>")
    }
}

/// Returns whether a text contains a value, as it is or encoded, unless the value is too short to decide that.
pub(crate) fn quotes(text: &[u8], value: &[u8]) -> Option<bool> {
    let contains = |text: &[u8]| {
        let after = |start: usize, part: &[u8]| Some(start + memmem::find(&text[start..], part)? + part.len());
        // Punctuation is not compared, because a URL or a configuration file escapes it. The words have to keep their
        // order, because a short one can also occur within a generated part.
        let has_words = str::from_utf8(value).is_ok() && value.iter().any(u8::is_ascii_alphanumeric);
        value.split(|byte| has_words && !byte.is_ascii_alphanumeric()).try_fold(0, after).is_some()
    };
    (value.len() >= MIN_QUOTE).then(|| any_layer(text, &contains))
}

/// Turns lists with keys into maps, so that a scalar has the same path as its compared field.
fn keyed(value: &Value) -> Value {
    match value {
        Value::Object(map) => map.iter().map(|(key, inner)| (key, keyed(inner))).collect(),
        Value::Array(list) => match keys(list) {
            Some(keys) => keys.into_iter().zip(list.iter().map(keyed)).collect(),
            None => list.iter().map(keyed).collect(),
        },
        scalar => scalar.clone(),
    }
}

fn is_substituted(mut old: &[u8], mut new: &[u8], substitutions: &[Substitution<'_>]) -> bool {
    while old != new {
        let rests = substitutions
            .iter()
            .filter_map(|Substitution(from, to)| old.strip_prefix(*from).zip(new.strip_prefix(*to)));
        (old, new) = match rests.min_by_key(|(rest, _)| rest.len()) {
            Some(rests) => rests,
            None if old.first() == new.first() => (&old[1..], &new[1..]),
            None => return false,
        };
    }
    true
}

fn certificate_block(text: &[u8]) -> Option<Pem> {
    Some(x509_parser::pem::parse_x509_pem(text.starts_with(b"-----BEGIN CERTIFICATE").then_some(text)?).ok()?.1)
}

/// Returns the IPv4 addresses in a PEM certificate. Its other bytes change whenever it is issued.
pub(super) fn certified_addresses(pem: &[u8]) -> Option<Vec<u8>> {
    let pem = certificate_block(pem)?;
    let certificate = pem.parse_x509().ok()?;
    let names = &certificate.subject_alternative_name().ok()??.value.general_names;
    let addresses = names.iter().filter_map(|name| match name {
        GeneralName::IPAddress([a, b, c, d]) => Some(Ipv4Addr::new(*a, *b, *c, *d).to_string()),
        _ => None,
    });
    Some(Vec::from_iter(addresses).join(" ").into_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_quote_may_be_encoded() {
        let binary = [0xff; 9];
        for (content, value, expected) in [
            (&b"password1"[..], &b"password1"[..], Some(true)),
            (b"user:password1", b"password1", Some(true)),
            (b"user:password2", b"password1", Some(false)),
            (b"pass: Zq2kLm, size: 2", b"pass=Zq2kLm size=2", Some(true)),
            (b"pass: Zq2kLm, size: 1", b"pass=Zq2kLm size=2", Some(false)),
            (&binary, &binary, Some(true)),
            (b"password1", &binary, Some(false)),
            (b"short", b"short", None),
        ] {
            assert_eq!(quotes(content, value), expected);
            assert_eq!(quotes(format!("auth={}", STANDARD.encode(content)).as_bytes(), value), expected);
        }
    }

    #[test]
    fn a_certificate_and_its_key_follow_an_address() {
        let issue = |address: &str| {
            let pem = rcgen::generate_simple_self_signed(["db".to_owned(), address.to_owned()]).unwrap().cert.pem();
            let secret = serde_json::json!({"kind": "Secret", "data": {"tls.crt": STANDARD.encode(pem)}});
            Exact::of(&Id::of(&secret), "", &secret)
        };
        let moved = [Substitution(b"10.0.0.1", b"10.0.0.2")];
        for (address, path, expected) in [
            ("10.0.0.2", ".data.tls.crt", true),
            ("10.0.0.2", ".data.tls.key", true),
            ("10.0.0.2", ".data.ca.key", false),
            ("10.0.0.1", ".data.tls.crt", false),
        ] {
            assert_eq!(issue("10.0.0.1").follows(&issue(address), path, &moved), expected, "{address} {path}");
        }
    }
}
