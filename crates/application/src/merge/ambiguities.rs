//! The parts of built-in kinds for which a strategic merge does not yield the declared state.
//!
//! A merge key can repeat, as for a port with two protocols. The server restores a removed `serviceAccountName` from its alias.
//! Fields that exclude each other are both set if another client has replaced one with the other.

use kinds::PatchSchema;
use object::{Map, Value, json};

/// The field in which an item keeps its merge key during a merge.
const SAVED_KEY: &str = "stanchion.dev/merge-key";
const ALIASES: [&str; 2] = ["serviceAccountName", "serviceAccount"];
/// Fields of which a structure may have only one.
const UNIONS: [&[&str]; 4] = [
    &["value", "valueFrom"],
    &["configMapKeyRef", "secretKeyRef", "fieldRef", "resourceFieldRef"],
    &["exec", "httpGet", "tcpSocket", "grpc", "sleep"],
    &["minAvailable", "maxUnavailable"],
];

/// Rewrites the three inputs of a merge so that it yields the declared state. Returns whether it changed any, in which case
/// the result of the merge must be passed to [`restore_keys`].
pub(super) fn resolve(original: &mut Map, modified: &mut Map, live: &mut Map, schema: PatchSchema) -> bool {
    let obsolete = if schema.definition().is_some() { obsolete_fields(original, modified, live) } else { Vec::new() };
    let mut is_changed = !obsolete.is_empty();
    for field in obsolete {
        live.remove(field);
    }
    for (name, wanted) in modified.iter_mut() {
        let Some(schema) = schema.field(name) else { continue };
        let before = original.get_mut(name);
        is_changed |= match (wanted, live.get_mut(name)) {
            (Value::Object(wanted), Some(Value::Object(live))) => {
                resolve(before.and_then(Value::as_object_mut).unwrap_or(&mut Map::new()), wanted, live, schema)
            }
            (Value::Array(wanted), Some(Value::Array(live))) if !schema.merge_key().is_empty() => {
                resolve_items(before.and_then(Value::as_array_mut).unwrap_or(&mut Vec::new()), wanted, live, schema)
            }
            _ => false,
        };
    }
    is_changed
}

/// Gives the items in the result of a merge their own keys again.
pub(super) fn restore_keys(value: &mut Value) {
    match value {
        Value::Object(fields) => {
            if let Some(Value::Object(saved)) = fields.remove(SAVED_KEY) {
                for (name, key) in saved {
                    fields.insert(name, key);
                }
            }
            fields.values_mut().for_each(restore_keys);
        }
        Value::Array(items) => items.iter_mut().for_each(restore_keys),
        _ => {}
    }
}

/// Returns the fields of a live structure that would contradict the manifest if they stayed.
fn obsolete_fields(original: &Map, modified: &Map, live: &Map) -> Vec<&'static str> {
    let has = |fields: &Map, name: &str| fields.get(name).is_some_and(|it| !it.is_null() && it.as_str() != Some(""));
    let account =
        |fields: &Map| ALIASES.into_iter().find(|name| has(fields, name)).and_then(|it| fields.get(it).cloned());
    let changes_account = account(original).or(account(modified)).is_some() && account(modified) != account(live);
    let declared = UNIONS.into_iter().filter(|union| union.iter().any(|name| has(modified, name)));
    let rivals = declared.flatten().copied().chain(ALIASES.into_iter().filter(|_| changes_account));
    rivals.filter(|name| has(live, name) && !has(modified, name)).collect()
}

fn resolve_items(original: &mut [Value], modified: &mut [Value], live: &mut [Value], schema: PatchSchema) -> bool {
    let key = schema.merge_key();
    let mut is_changed = [&*original, &*modified, &*live].into_iter().any(|items| repeats(items, key));
    if is_changed {
        for items in [&mut *original, &mut *modified, &mut *live] {
            distinguish(items, key);
        }
    }
    for item in modified.iter_mut().filter_map(Value::as_object_mut) {
        let is_same = |other: &&mut Map| other.get(key) == item.get(key);
        let before = original.iter_mut().filter_map(Value::as_object_mut).find(is_same);
        if let Some(live) = live.iter_mut().filter_map(Value::as_object_mut).find(is_same) {
            is_changed |= resolve(before.unwrap_or(&mut Map::new()), item, live, schema.item());
        }
    }
    is_changed
}

fn repeats(items: &[Value], key: &str) -> bool {
    let mut seen = std::collections::HashSet::new();
    items.iter().filter_map(|item| item.get(key)).any(|value| !seen.insert(json::to_string(value)))
}

/// Replaces each merge key with one that also has the protocol of a port, and the number of equal keys up to its item.
fn distinguish(items: &mut [Value], key: &str) {
    let mut counts = std::collections::HashMap::<String, usize>::new();
    for item in items {
        let Some(value) = item.get(key).cloned() else { continue };
        let identity = format!("{}/{}", json::to_string(&value), item.str_at(&["protocol"]).unwrap_or("TCP"));
        let count = counts.entry(identity.clone()).or_default();
        *count += 1;
        item.set_at(&[key], format!("{identity}/{count}").into());
        item.set_at(&[SAVED_KEY, key], value);
    }
}

#[cfg(test)]
mod tests {
    use crate::merge::normalize::stored;
    use crate::merge::three_way::{Change, Strategy, change};

    #[test]
    fn a_patch_yields_the_declared_state_once() {
        const TCP: &str = "{containerPort: 443}";
        const UDP: &str = "{containerPort: 443, protocol: UDP}";
        const OTHER: &str = "{containerPort: 80}";
        let ports = |all: &[&str]| format!("containers: [{{name: c, ports: [{}]}}]", all.join(", "));
        let env = |all: &str| format!("containers: [{{name: c, env: [{all}]}}]");
        let reference = env("{name: A, valueFrom: {secretKeyRef: {name: s, key: k}}}");
        let account = |field: &str| format!("{field} containers: [{{name: c}}]");
        // Each case has the earlier manifest, the change of another client, the new manifest, and what remains of that change.
        for (before, edited, after, expected) in [
            (ports(&[TCP]), None, ports(&[TCP, OTHER, UDP]), None),
            (ports(&[UDP, TCP]), None, ports(&[TCP]), None),
            (ports(&[TCP, UDP]), Some(ports(&[TCP, UDP, OTHER])), ports(&[UDP]), Some(ports(&[UDP, OTHER]))),
            (
                env("{name: A, value: a}"),
                None,
                env("{name: A, value: a}, {name: B, value: ''}, {name: A, value: b}"),
                None,
            ),
            (env("{name: A, value: a}, {name: A, value: b}"), None, env("{name: A, value: a}"), None),
            (reference.clone(), Some(env("{name: A, value: hotfix}")), reference.clone(), None),
            (account("serviceAccountName: new,"), None, account(""), None),
            (account("serviceAccount: old,"), None, account("serviceAccount: new,"), None),
        ] {
            let pod = |spec: &String| {
                let text = format!("{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {{{spec}}}}}");
                object::yaml::parse(text.as_bytes()).unwrap()
            };
            let write = |live, spec| change(live, &pod(spec), &pod(spec), &Strategy::default()).unwrap();
            let Change::Create(created) = write(None, &before) else { panic!("expected a create") };
            let live = stored(patch::merge::apply(created, pod(edited.as_ref().unwrap_or(&before))));
            let Change::Patch(client::Patch::Merge(patch)) = write(Some(&live), &after) else { panic!("{after}") };
            let result = stored(patch::merge::apply(live.clone(), patch));
            assert_eq!(result.get("spec"), stored(pod(expected.as_ref().unwrap_or(&after))).get("spec"), "{after}");
            assert_eq!(write(Some(&result), &after), Change::None, "{after}");
        }
    }
}
