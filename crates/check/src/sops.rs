//! What the values that SOPS has encrypted reveal without their key: their type, their length and their field.

use crate::input::type_of;
use crate::repository::fields::entries;
use object::Value;
use regexp::Regexp;

/// The start of an encrypted value.
pub(crate) const CIPHERTEXT: &str = "ENC[AES256_GCM,";
const SECTIONS: [&str; 2] = ["data", "stringData"];
/// No usual encoder wraps a text in base64 that is shorter than this.
const LINE: usize = 60;

/// The encryption of an object. Its fields are the entries of a ConfigMap or Secret.
#[derive(Clone, Debug, Default)]
pub(crate) struct Encryption {
    /// The checksum of the encrypted document.
    pub mac: String,
    /// Each encrypted field with its ciphertext.
    pub encrypted: Vec<(String, String)>,
    /// The fields in plain text that the document's rules select for encryption.
    pub plain: Vec<String>,
    /// The fields that have to be in base64, but cannot be with their length.
    pub unencoded: Vec<String>,
}

impl Encryption {
    /// Removes the metadata of SOPS from an object, if it has any. An encrypted entry that is no string gets a value of
    /// its type, which the server rejects as it does the real one.
    pub fn take(object: &mut Value) -> Option<Encryption> {
        let mac = object.at(&["sops", "mac"])?.as_str().unwrap_or_default().to_owned();
        let mut encryption = Encryption { mac, ..Encryption::default() };
        let kind = match type_of(object) {
            ("", _, kind @ ("ConfigMap" | "Secret")) => kind,
            _ => "",
        };
        let mut typed = Vec::new();
        for section in SECTIONS.into_iter().filter(|_| !kind.is_empty()) {
            for (key, value) in entries(object, &[section]) {
                let field = crate::field::child(section, key);
                let Some(text) = value.as_str().filter(|text| is_encrypted(text)) else {
                    let is_empty = value.is_null() || value.as_str() == Some("");
                    encryption.plain.extend((!is_empty && selects(object, [section, key])).then_some(field));
                    continue;
                };
                match part(text, "type:") {
                    Some("int" | "float") => typed.push((section, key.to_owned(), Value::Int(0))),
                    Some("bool") => typed.push((section, key.to_owned(), Value::Bool(false))),
                    Some("str") if (kind, section) == ("Secret", "data") && !may_be_base64(text) => {
                        encryption.unencoded.push(field.clone());
                    }
                    _ => {}
                }
                encryption.encrypted.push((field, text.to_owned()));
            }
        }
        for (section, key, value) in typed {
            object.set_at(&[section, &key], value);
        }
        object.remove_at(&["sops"]);
        Some(encryption)
    }
}

pub(crate) fn is_encrypted(text: &str) -> bool {
    text.starts_with(CIPHERTEXT)
}

/// Returns a part of a value of the form `ENC[AES256_GCM,data:...,iv:...,tag:...,type:...]`.
fn part<'a>(ciphertext: &'a str, name: &str) -> Option<&'a str> {
    ciphertext.trim_end_matches(']').split(',').find_map(|part| part.strip_prefix(name))
}

/// The cipher keeps the length of a value.
fn may_be_base64(ciphertext: &str) -> bool {
    let length = part(ciphertext, "data:").unwrap_or_default().trim_end_matches('=').len() * 3 / 4;
    length > LINE || length.is_multiple_of(4)
}

/// Returns whether the expression in a document's metadata selects a path for encryption.
fn selects(document: &Value, path: [&str; 2]) -> bool {
    let matches = |rule| {
        let expression = Regexp::new(document.str_at(&["sops", rule])?).ok()?;
        Some(path.iter().any(|key| expression.is_match(key)))
    };
    matches("encrypted_regex").or_else(|| Some(!matches("unencrypted_regex")?)).unwrap_or(false)
}
