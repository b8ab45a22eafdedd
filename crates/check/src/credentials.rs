//! Recognizes credentials by their names, in any kind of object.

use crate::input::origin::{Origin, scalar_text};
use crate::input::type_of;
use crate::inventory::Entry;
use crate::repository::fields::{entries, list, nodes, text};
use crate::secrets::{is_separator, secret_of};
use object::Value;
use std::collections::HashSet;

/// A word that ends in one of these names a credential, as `PGPASSWORD` does.
const ENDINGS: &str =
    "pass password passwd passphrase pw pwd token secret credential apikey accesskey secretkey privatekey";

/// Returns the strings and the numbers of an object that a report must not show, wherever they came from.
pub(crate) fn of_output(object: &Value) -> Vec<&Value> {
    let mut found = Vec::new();
    // A kind such as ExternalSecret or SealedSecret has the template of a Secret, without that kind.
    if type_of(object).2.ends_with("Secret") {
        let sections = nodes(object, |_, _| false).flat_map(|(_, part)| entries(part, &["data"]));
        found.extend(sections.map(|(_, value)| value));
    }
    let mut pending = vec![(object, false)];
    while let Some((value, is_named)) = pending.pop() {
        let is_item_named = is_credential(text(value, &["name"]));
        for (key, field) in entries(value, &[]) {
            let is_content = !["name", "image"].contains(&key);
            pending.push((field, is_credential(key) || is_item_named && is_content));
        }
        let mut follows_flag = false;
        for item in list(value, &[]) {
            pending.push((item, is_named || follows_flag));
            follows_flag =
                item.as_str().is_some_and(|flag| flag.starts_with('-') && !flag.contains('=') && is_credential(flag));
        }
        let may_be_secret = !matches!(value, Value::Object(_) | Value::Array(_) | Value::Bool(_) | Value::Null);
        if is_named && may_be_secret || value.as_str().is_some_and(are_assigned_in) {
            found.push(value);
        }
    }
    found
}

/// Returns whether a text has a private key, or a credential's name in an assignment, as a flag, or as the `name` of an item.
pub(crate) fn are_assigned_in(text: &str) -> bool {
    let is_boundary = |character: char| !character.is_alphanumeric() && !"-_.".contains(character);
    let mut previous = "";
    let mut rest = text.trim_start_matches(is_boundary);
    while !rest.is_empty() {
        let (name, after) = rest.split_at(rest.find(is_boundary).unwrap_or(rest.len()));
        // The colon of an image's tag or of a host's port assigns nothing.
        let has_tag = after.strip_prefix(':').is_some_and(|tag| tag.starts_with(char::is_alphanumeric));
        let is_assigned = after.trim_start_matches(['"', '\'', '\\', ']', ' ', '\t']).starts_with([':', '=']);
        if (is_assigned && !has_tag || name.starts_with('-') || previous == "name") && is_credential(name) {
            return true;
        }
        previous = name;
        rest = after.trim_start_matches(is_boundary);
    }
    text.contains("PRIVATE KEY-----")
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
pub(crate) fn of_inputs<'a>(deployed: impl Iterator<Item = &'a Entry<'a>>) -> Value {
    let mut inputs = Vec::new();
    for entry in deployed {
        inputs.push(&*entry.deployer.object);
        if let Origin::Helm { layers } | Origin::Packed { layers } = &entry.manifest.origin {
            inputs.extend(layers.settings.iter().map(|layer| &layer.value));
        }
    }
    let mut seen = HashSet::new();
    inputs.retain(|input| seen.insert(std::ptr::from_ref(*input)));
    let mut found = Vec::new();
    for (key, node) in inputs.into_iter().flat_map(|input| nodes(input, |_, _| false)) {
        let Some(text) = scalar_text(node.get("value").unwrap_or(node)) else { continue };
        let key = node.str_at(&["name"]).unwrap_or(key);
        for (key, text) in text.lines().filter_map(|line| line.split_once([':', '='])).chain([(key, &*text)]) {
            let text = text.trim_matches([' ', '"', '\'', ',']);
            if is_traced(key, text) {
                found.push(Value::from(text));
            }
        }
    }
    secret_of(found.into())
}

/// Returns whether the copies of an input are masked. That hides every text that overlaps it, so it must not be a mere
/// reference or setting, as in `existingSecret`, `tokenUrl` and `passwordKey: password`.
fn is_traced(name: &str, value: &str) -> bool {
    let letters = name.to_lowercase().replace(is_separator, "");
    let is_reference = letters.contains("existing") || letters.ends_with("name") || letters.ends_with("url");
    let may_be_random = value.len() >= 8 && value.contains(|character: char| character.is_ascii_digit());
    !is_reference && (has_ending(&letters) || may_be_random && is_credential(name))
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_value_is_a_credential_by_its_key_its_item_or_its_text() {
        for (yaml, count) in [
            ("{SECRET_KEY_BASE: a, encryptionKey: a, DB_PW: 1, password2: a, PGPASSWORD: a, tokens: [a]}", 6),
            ("[{name: PASSWORD_ADMIN, value: a}, {name: MODE, value: a}]", 1),
            ("{id_rsa: '-----BEGIN RSA PRIVATE KEY-----'}", 1),
            ("[--token, a, --port, b, --api-key=a, c]", 3),
            (r#"['db.password = a', '{"token":1}', "- name: DB_PW\n  value: a", 'https://a?token=b']"#, 4),
            ("{kind: ExternalSecret, spec: {data: [{remoteRef: a}], target: {template: {data: {dsn: a}}}}}", 1),
            ("{name: external-secrets, image: 'a/external-secrets:v1'}", 0),
            ("{key: a, keycloak: a, automountServiceAccountToken: true, note: a secret plan}", 0),
        ] {
            assert_eq!(super::of_output(&object::yaml::parse(yaml.as_bytes()).unwrap()).len(), count, "{yaml}");
        }
    }
}
