//! Verification after a restart from paged lists, instead of a read and a write for each object.
//!
//! A listed object shows which fields each parent has applied, and their values. Only a digest of these is kept. If a
//! parent would apply exactly the same again, the apply would change nothing and is skipped.

use std::hash::{DefaultHasher, Hash, Hasher};

use client::{Client, Error, ListParams};
use object::{Map, Value, json};
use runtime::internal::for_each_listed;

use crate::identity::{Identity, Kind};
use crate::item::Item;
use crate::keeper::{Desired, Keeper};
use crate::run::Work;
use crate::seen::Seen;
use crate::tracking::Others;

/// The number of objects in one response.
const PAGE: u32 = 500;

impl Keeper {
    /// Lists the objects that have been [loaded](Keeper::load). Those of a kind that cannot be listed are verified one
    /// by one later.
    #[doc(hidden)]
    pub async fn verify_from_lists(&self, client: &Client) {
        let kinds = self.shared.index.lock().kinds();
        for kind in kinds {
            if let Err(error) = self.list_kind(client, &kind).await {
                tracing::debug!(%kind, %error, "failed to list a managed kind for verification");
            }
        }
    }

    async fn list_kind(&self, client: &Client, kind: &Kind) -> Result<(), Error> {
        let version = kind.api_version();
        let Some(resource) = client.resource_of(&version, &kind.kind).await? else { return Ok(()) };
        let label_selector = self.shared.options.selector.clone();
        let params = ListParams { label_selector, limit: PAGE, ..ListParams::default() };
        for_each_listed(&client.api(&resource), "", params, |live| {
            let id = Identity { kind: kind.clone(), namespace: live.namespace().into(), name: live.name().into() };
            let digests = applied_digests(&live, &version);
            self.shared.index.lock().listed(&id.object(), &Seen::of(&live), &digests);
        })
        .await
    }
}

impl Work<'_> {
    /// Returns the digest that a list yields for an object to which a target has been applied.
    pub(crate) fn listed_digest(&self, item: &Item, desired: &Desired) -> u64 {
        let mut object = self.marked(desired, None, item.state.created, Others::default());
        for path in [&["kind"][..], &["metadata", "name"], &["metadata", "namespace"]] {
            object.remove_at(path);
        }
        digest(&object)
    }
}

/// Returns each field manager that applied `live` in `version`, with a digest of its fields.
fn applied_digests<'a>(live: &'a Value, version: &str) -> Vec<(&'a str, u64)> {
    let entries = live.at(&["metadata", "managedFields"]).and_then(Value::as_array).unwrap_or_default();
    let digests = entries.iter().filter_map(|entry| {
        let text = |key| entry.str_at(&[key]).unwrap_or_default();
        if (text("operation"), text("apiVersion"), text("subresource")) != ("Apply", version, "") {
            return None;
        }
        let mut applied = extract(live, entry.get("fieldsV1")?.as_object()?)?;
        applied.set_at(&["apiVersion"], version.into());
        Some((text("manager"), digest(&applied)))
    });
    digests.collect()
}

/// Returns the part of a value that a set in the format of `fieldsV1` covers, or `None` if the value lacks some of it.
fn extract(live: &Value, fields: &Map) -> Option<Value> {
    if fields.is_empty() {
        return Some(live.clone());
    }
    let children = fields.iter().filter(|(key, _)| *key != ".").map(|(key, inner)| Some((key, inner.as_object()?)));
    let children: Vec<(&str, &Map)> = children.collect::<Option<_>>()?;
    let Some(elements) = live.as_array() else {
        let members = children.into_iter().map(|(key, inner)| {
            let name = key.strip_prefix("f:")?;
            Some((name, extract(live.get(name)?, inner)?))
        });
        return members.collect::<Option<Map>>().map(Value::from);
    };
    let mut found = Vec::with_capacity(children.len());
    for (key, inner) in children {
        let (prefix, text) = key.split_once(':')?;
        let wanted = json::parse(text.as_bytes()).ok()?;
        let position = elements.iter().position(|element| match (prefix, wanted.as_object()) {
            ("k", Some(keys)) => keys.iter().all(|(name, value)| element.get(name) == Some(value)),
            _ => prefix == "v" && *element == wanted,
        })?;
        found.push((position, extract(elements.get(position)?, inner)?));
    }
    found.sort_by_key(|(position, _)| *position);
    Some(Value::Array(found.into_iter().map(|(_, element)| element).collect()))
}

/// Returns a digest that is never 0.
fn digest(object: &Value) -> u64 {
    let mut hasher = DefaultHasher::new();
    json::to_string(object).hash(&mut hasher);
    hasher.finish().max(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_fields_of_a_manager_are_extracted() {
        let read = |text: &str| object::yaml::parse(text.as_bytes()).unwrap_or_default();
        let live =
            read("{a: 1, b: {c: 2, d: 3}, ports: [{port: 81, protocol: TCP}, {port: 80, protocol: TCP}], set: [p, q]}");
        let port = |number| format!(r#"'k:{{"port":{number},"protocol":"TCP"}}': {{'.': {{}}, 'f:port': {{}}}}"#);
        for (fields, expected) in [
            ("{'f:a': {}, 'f:b': {'f:c': {}}}".to_owned(), Some("{a: 1, b: {c: 2}}")),
            ("{'f:b': {}}".to_owned(), Some("{b: {c: 2, d: 3}}")),
            (format!("{{'f:ports': {{{}, {}}}}}", port(80), port(81)), Some("{ports: [{port: 81}, {port: 80}]}")),
            (r#"{'f:set': {'v:"q"': {}}}"#.to_owned(), Some("{set: [q]}")),
            (format!("{{'f:ports': {{{}}}}}", port(82)), None),
            ("{'f:stringData': {'f:key': {}}}".to_owned(), None),
        ] {
            let extracted = read(&fields).as_object().and_then(|fields| extract(&live, fields));
            assert_eq!(extracted, expected.map(read), "{fields}");
        }
    }
}
