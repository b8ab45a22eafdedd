//! Recognizes credentials by their names.

use crate::field;
use crate::input::origin::{Origin, scalar_text};
use crate::inventory::Entry;
use crate::repository::fields::{entries, list, nodes, text};
use crate::repository::is_variable_name;
use crate::review::is_public;
use crate::secrets::{is_separator, may_be_random, secret_of};
use object::Value;
use std::collections::HashSet;

/// A word that ends in one of these names a credential, as `PGPASSWORD` does.
const ENDINGS: &str = "pass password passwd passphrase pw pwd token secret credential apikey accesskey secretkey privatekey \
    encryptionkey licensekey masterkey signingkey";

/// Returns whether a line of a file may have a credential, because any of its words denotes one.
pub(crate) fn is_named_in(line: &str) -> bool {
    line.split([' ', ':', '=']).any(is_credential)
}

/// Returns whether the value of a field is a credential, by the last key that describes it.
pub(crate) fn is_field(field: &str) -> bool {
    let mut keys = field.rsplit(['.', '[']).map(letters);
    let key = keys.find(|key| key != "value" && key.parse::<usize>().is_err()).unwrap_or_default();
    (has_ending(&key) || key.strip_suffix('s').is_some_and(has_ending)) && !is_reference(&key)
}

/// Returns the fields of an object that have credentials, with their values. The name that denotes one is the field's own key,
/// the name of its item, or the key of its parent, unless the field is known to have another purpose.
pub(crate) fn in_fields(object: &Value) -> Vec<(String, String)> {
    let mut found = Vec::new();
    let mut pending = vec![(String::new(), object, false, false)];
    while let Some((path, value, is_named, has_named_parent)) = pending.pop() {
        for (key, part) in entries(value, &[]) {
            let name = if key == "value" { text(value, &["name"]) } else { key };
            pending.push((field::child(&path, key), part, is_field(name), is_named));
        }
        let items = list(value, &[]).iter().zip(0..);
        pending.extend(items.map(|(item, index)| (format!("{path}[{index}]"), item, is_named, has_named_parent)));
        if is_named || has_named_parent && !is_public(&path, value) {
            found.extend(scalar_text(value).map(|text| (field::dotted(&path), text)));
        }
    }
    found
}

/// Returns whether any word of a name denotes a credential. `key` alone does not, because selectors use it.
fn is_credential(name: &str) -> bool {
    let mut spaced = String::new();
    let mut follows_lowercase = false;
    for character in name.chars() {
        spaced.extend((follows_lowercase && character.is_uppercase()).then_some(' '));
        spaced.push(if character.is_alphabetic() { character.to_ascii_lowercase() } else { ' ' });
        follows_lowercase = character.is_lowercase();
    }
    let mut words = spaced.split(' ').flat_map(|word| [word, word.strip_suffix('s').unwrap_or(word)]);
    name != "key" && words.any(|word| word.ends_with("key") || has_ending(word))
}

fn has_ending(word: &str) -> bool {
    ENDINGS.split(' ').any(|ending| word.ends_with(ending))
}

/// Returns a Secret with the credentials that deployers and Helm values contain. A build can copy them to a
/// field of any name.
pub(crate) fn of_inputs<'a>(deployed: impl Iterator<Item = Entry<'a>>) -> Value {
    let mut inputs = Vec::new();
    for entry in deployed {
        inputs.push(&*entry.deployer.object);
        if let Origin::Helm { layers } | Origin::Packed { layers } = &entry.manifest.origin {
            inputs.extend(layers.settings.iter().map(|layer| &layer.value));
        }
    }
    let mut seen = HashSet::new();
    inputs.retain(|input| seen.insert(std::ptr::from_ref(*input)));
    let values = inputs.into_iter().flat_map(|input| named_values(input, |_, _| false));
    let found = values.filter(|(name, text)| is_traced(name, text)).map(|(_, text)| Value::from(text));
    secret_of(Vec::from_iter(found).into())
}

/// Returns a Secret with the credentials of an object that Flux would take for variables, and so quote in its errors.
pub(crate) fn like_variables(object: &Value) -> Option<Value> {
    nodes(object, |_, _| false).find(|(_, node)| text(node, &[]).contains("${"))?;
    let is_variable = |rest: &str| {
        let name = rest.split(['}', ':']).next().unwrap_or_default();
        let has_one_case = name == name.to_uppercase() || name == name.to_lowercase();
        rest.contains('}') && is_variable_name(name) && has_one_case
    };
    let credentials = in_object(object).into_iter().map(|(_, text)| text);
    let found = credentials.filter(|text| !text.split("${").skip(1).all(is_variable));
    let found = Vec::from_iter(found.map(Value::from));
    (!found.is_empty()).then(|| secret_of(found.into()))
}

/// Returns the credentials that an object has outside its metadata, such as in an environment variable or an argument.
pub(crate) fn in_object(object: &Value) -> Vec<(String, String)> {
    let mut found = named_values(object, |key, _| key == "metadata");
    found.retain(|(name, _)| is_credential(name) && !is_reference(name));
    found
}

/// Returns the credentials that have become keys of a flow mapping, because their separator is wrong, or they have a comma
/// or braces. A map of credentials can also have them as its keys.
pub(crate) fn in_keys(mapping: &Value) -> impl Iterator<Item = &str> {
    let is_blank = |value: &Value| value.is_null() || value.as_str() == Some("");
    // An environment variable has its name beside its value.
    let denotes = |key: &str| is_field(if key == "value" { text(mapping, &["name"]) } else { key });
    let nested = entries(mapping, &[]).filter(move |(key, _)| denotes(key)).flat_map(|(_, value)| entries(value, &[]));
    let nested = nested
        .filter(move |(key, value)| may_be_random(key) && is_blank(value) || looks_like_token(key))
        .map(|(key, _)| key);
    let mistyped =
        entries(mapping, &[]).filter(move |(_, value)| is_blank(value)).filter_map(move |(key, _)| {
            match key.split_once([':', '=', ' ']) {
                Some((name, value)) => denotes(name).then_some(value),
                None => {
                    let is_rest = key.contains(|character: char| character.is_ascii_digit()) && !denotes(key);
                    (is_rest && entries(mapping, &[]).any(|(other, _)| denotes(other))).then_some(key)
                }
            }
        });
    mistyped.chain(nested)
}

/// Returns whether a word mixes digits and both cases, as no usual name does.
pub(crate) fn looks_like_token(word: &str) -> bool {
    let has_both_cases = word.contains(char::is_uppercase) && word.contains(char::is_lowercase);
    may_be_random(word) && has_both_cases && !word.contains(is_separator)
}

/// Returns each scalar with its name, and the assignments within it.
fn named_values(root: &Value, skips: fn(&str, &Value) -> bool) -> Vec<(String, String)> {
    let mut found = Vec::new();
    for (key, node) in nodes(root, skips) {
        let Some(text) = scalar_text(node.get("value").unwrap_or(node)) else { continue };
        let key = node.str_at(&["name"]).unwrap_or(key);
        for (key, text) in text.lines().filter_map(|line| line.split_once([':', '='])).chain([(key, &*text)]) {
            found.push((key.to_owned(), text.trim_matches([' ', '"', '\'', ',']).to_owned()));
        }
    }
    found
}

fn letters(name: &str) -> String {
    name.to_lowercase().replace(is_separator, "")
}

fn is_reference(name: &str) -> bool {
    let letters = letters(name);
    letters.contains("existing") || letters.ends_with("name") || letters.ends_with("url")
}

/// Returns whether the copies of an input are masked. That hides every text that overlaps it, so it must not be a mere
/// reference or setting, as in `existingSecret`, `tokenUrl` and `passwordKey: password`.
pub(crate) fn is_traced(name: &str, value: &str) -> bool {
    !is_reference(name) && (has_ending(&letters(name)) || may_be_random(value) && is_credential(name))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_credential_is_named_in_any_syntax() {
        for line in ["DB_PW: 1", "- --api-key=a", "<password>a</password>", r#"{"token":1}"#, "https://a?token=b"] {
            assert!(super::is_named_in(line), "{line}");
        }
        assert!(!super::is_named_in("key: keycloak"));
    }
}
