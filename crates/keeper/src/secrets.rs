//! Separates a parent's keys in a Secret or a ConfigMap from those of other clients.
//!
//! A parent applies `stringData` as `data`. The server moves those keys too, but records their owner under `stringData`. It therefore never removes one that a
//! parent has stopped declaring, and a credential would outlive its permit or its tenant.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::{Map, Value};

use crate::identity::{Kind, ObjectKey};
use crate::managed;
use crate::prune::{TOKEN_OF, holds_values};
use crate::removal::Content;
use crate::tracking::{Operations, guarded, operation};

/// The encoding of `{}`, which every type of Secret accepts for the keys that it requires.
const BLANK: &str = "e30=";

/// Moves the keys of `stringData` to `data`. A key that a user owns stays, because `stringData` overwrites it without a
/// conflict, and specs rely on that. Invalid values stay for the server to reject.
pub(crate) fn encode(kind: &Kind, secret: &mut Value, live: Option<&Value>) {
    let is_valid = secret.get("data").is_none_or(|data| matches!(data, Value::Null | Value::Object(_)));
    if !is_secret(kind) || !is_valid {
        return;
    }
    let Some(mut plain) = secret.get("stringData").and_then(Value::as_object).cloned() else { return };
    plain.retain(|key, value| {
        let is_foreign = live.is_some_and(|live| managed::has_foreign_key(live, key));
        let Some(text) = value.as_str().filter(|_| !is_foreign) else { return true };
        secret.set_at(&["data", key], STANDARD.encode(text).into());
        false
    });
    if plain.is_empty() {
        secret.remove_at(&["stringData"]);
    } else {
        secret.set_at(&["stringData"], plain.into());
    }
}

/// Returns a key of a live Secret that applying a manifest would give another value.
pub(crate) fn replaced_key<'a>(kind: &Kind, manifest: &Value, live: &'a Value) -> Option<&'a str> {
    let mut data = live.get("data").filter(|_| is_secret(kind))?.as_object()?.iter();
    let mut manifest = manifest.clone();
    encode(kind, &mut manifest, None);
    data.find(|(key, value)| manifest.at(&["data", key]).is_some_and(|new| new != *value)).map(|(key, _)| key)
}

/// Returns the content of a replication's object that has left its tenant, if that is a Secret or a ConfigMap to which other clients
/// have added keys. Nobody has asked to delete those, but the replication's own values must not pass to the next tenant.
pub fn departed_content(key: &ObjectKey, live: &Value) -> Option<Content> {
    let is_divisible = holds_values(key) && live.annotation(TOKEN_OF).is_none() && !is_immutable(live);
    let has_added_keys = is_divisible && values(live).any(|([_, key], _)| managed::is_added_key(live, key));
    has_added_keys.then(|| if redaction(live).is_empty() { Content::Data } else { Content::Mixed })
}

/// Returns the patch that leaves an object with only the values that other clients have added.
pub(crate) fn redaction(live: &Value) -> Operations {
    let provided =
        values(live).filter(|([_, key], value)| !managed::is_added_key(live, key) && value.as_str() != Some(BLANK));
    let erase = |(path, _): ([&str; 2], _)| match live.str_at(&["type"]) {
        None | Some("Opaque") => operation("remove", &path, None),
        Some(_) => operation("replace", &path, Some(BLANK.into())),
    };
    guarded(live, provided.map(erase).collect())
}

/// Erases the values of the keys that a withdrawing parent has to leave in a `live` Secret. Those that others own too stay.
pub(crate) fn blank(kind: &Kind, retained: &mut Value, live: &Value, manager: &str) {
    for ([_, key], _) in values(live).filter(|_| is_secret(kind) && !is_immutable(live)) {
        if retained.at(&["data", key]).is_some()
            && !managed::has_other_owner(live, manager, &["f:data", &format!("f:{key}")])
        {
            retained.set_at(&["data", key], BLANK.into());
        }
    }
}

fn is_immutable(secret: &Value) -> bool {
    secret.get("immutable") == Some(&Value::Bool(true))
}

/// Returns the values of a Secret or a ConfigMap, with their paths.
fn values(object: &Value) -> impl Iterator<Item = ([&str; 2], &Value)> {
    ["data", "binaryData"].into_iter().flat_map(move |field| {
        let entries = object.get(field).and_then(Value::as_object).into_iter().flat_map(Map::iter);
        entries.map(move |(key, value)| ([field, key], value))
    })
}

fn is_secret(kind: &Kind) -> bool {
    kind.group.is_empty() && kind.kind == "Secret"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_valid_keys_that_no_user_owns_are_encoded() {
        let read = |text: &str| object::yaml::parse(text.as_bytes()).unwrap();
        let kind = Kind { group: "".into(), version: "v1".into(), kind: "Secret".into() };
        let live = read(
            "metadata: {managedFields: [{manager: kubectl, fieldsV1: {'f:data': {'f:user': {}}}},
                                        {manager: p/web/solar/0/, fieldsV1: {'f:data': {'f:a': {}}}}]}",
        );
        for (declared, applied) in [
            ("{stringData: {a: a}, data: {a: eA==, b: eA==}}", "{data: {a: YQ==, b: eA==}}"),
            ("{stringData: {a: a, user: u, count: 1}}", "{data: {a: YQ==}, stringData: {user: u, count: 1}}"),
            ("{stringData: {a: a}, data: text}", "{stringData: {a: a}, data: text}"),
        ] {
            let mut secret = read(declared);
            encode(&kind, &mut secret, Some(&live));
            assert_eq!(secret, read(applied), "{declared}");
        }
    }
}
