//! Applies the `stringData` of a Secret as `data`.
//!
//! The server moves those keys to `data`, but records their owner under `stringData`. It therefore never removes one that a
//! parent has stopped declaring, and a credential would outlive its permit or its tenant.

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::Value;

use crate::identity::Kind;
use crate::managed;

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
