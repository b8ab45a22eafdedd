//! Patches of CEL and Go-template traits. The lists of a pod spec merge by their keys in any kind, also in custom ones.

use object::{Map, Value, json};

use super::Error;
use crate::merge::three_way;

const DIRECTIVE: &str = "$patch";

/// Applies a patch: a strategic merge patch for built-in kinds, otherwise a merge patch that knows pod specs.
pub(super) fn apply(mut object: Value, patch: Value) -> Result<Value, Error> {
    let [api_version, kind] = ["apiVersion", "kind"].map(|key| object.str_at(&[key]).unwrap_or_default());
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    if kinds::find_kind(group, version, kind).is_some() {
        return Ok(three_way::patched(object, patch)?);
    }
    merge(&mut object, patch, None, false);
    Ok(object)
}

/// Fails if a patch would change a value that the object already has.
pub(super) fn check(object: &Value, patch: &Value) -> Result<(), Error> {
    conflict(object, patch, None)
        .map_or(Ok(()), |message| Err(Error::Conflict(message.trim_start_matches('.').to_owned())))
}

/// Returns the field that identifies the items of a list in a pod spec.
fn key_of(list: &str) -> Option<&'static str> {
    match list {
        "containers" | "initContainers" | "volumes" | "env" | "imagePullSecrets" => Some("name"),
        "volumeMounts" => Some("mountPath"),
        "volumeDevices" => Some("devicePath"),
        "ports" => Some("containerPort"),
        "hostAliases" => Some("ip"),
        _ => None,
    }
}

fn merge(object: &mut Value, patch: Value, key: Option<&str>, in_pod: bool) {
    match (object, patch, key) {
        (Value::Object(fields), Value::Object(patches), _) => {
            let in_pod = in_pod || fields.get("containers").and_then(Value::as_array).is_some();
            for (name, patch) in patches {
                if patch.is_null() {
                    fields.remove(&name);
                } else {
                    merge(fields.get_or_insert(&name, Value::default), patch, key_of(&name).filter(|_| in_pod), in_pod);
                }
            }
        }
        (Value::Array(items), Value::Array(patches), Some(key)) => merge_items(items, patches, key),
        (object, patch @ Value::Object(_), _) | (object, patch @ Value::Array(_), Some(_)) => {
            *object = if patch.as_array().is_some() { Value::Array(Vec::new()) } else { Map::new().into() };
            merge(object, patch, key, in_pod);
        }
        (object, patch, _) => *object = patch,
    }
}

fn merge_items(items: &mut Vec<Value>, mut patches: Vec<Value>, key: &str) {
    let is_plain = patches.iter().any(|patch| patch.as_object().is_none());
    if is_plain || patches.iter().any(|patch| patch.str_at(&[DIRECTIVE]) == Some("replace")) {
        patches.retain(|patch| patch.get(DIRECTIVE).is_none());
        *items = patches;
        return;
    }
    let existing = items.len();
    for patch in patches {
        let is_same = |item: &Value| item.get(key) == patch.get(key);
        if patch.str_at(&[DIRECTIVE]) == Some("delete") {
            items.retain(|item| !is_same(item));
        } else if let Some(item) = items.iter_mut().take(existing).find(|item| is_same(item)) {
            merge(item, patch, None, true);
        } else {
            items.push(patch);
        }
    }
}

fn conflict(object: &Value, patch: &Value, key: Option<&str>) -> Option<String> {
    match (object, patch, key) {
        (Value::Object(fields), Value::Object(patches), _) => patches
            .iter()
            .find_map(|(name, patch)| Some(format!(".{name}{}", conflict(fields.get(name)?, patch, key_of(name))?))),
        (Value::Array(items), Value::Array(patches), Some(key)) => patches.iter().find_map(|patch| {
            let index = items.iter().position(|item| item.get(key) == patch.get(key))?;
            Some(format!("[{index}]{}", conflict(&items[index], patch, None)?))
        }),
        (Value::Array(items), Value::Array(patches), None) if items.len() <= patches.len() => {
            let mut pairs = items.iter().zip(patches).enumerate();
            pairs.find_map(|(index, (item, patch))| Some(format!("[{index}]{}", conflict(item, patch, None)?)))
        }
        _ if object == patch || object.is_null() => None,
        _ => Some(format!(": conflicting values {} and {}", json::to_string(object), json::to_string(patch))),
    }
}
