//! Records the order of the lists whose items are compared by name, where that order has a meaning.

use super::keys;
use super::{Fields, is_within};
use serde_json::Value;

/// The end of the path of the field that has the order of a list. It sorts after the items.
pub(crate) const ORDER: &str = ".~order";
/// The unordered lists of a Pod. Custom resources embed them, often without their list types.
const POD_SETS: [&str; 6] = ["containers", "env", "imagePullSecrets", "ports", "volumeMounts", "volumes"];

/// Returns the paths and the keys of the ordered lists of an object. Only a custom resource has a schema.
pub(super) fn ordered_lists(object: &Value, schema: Option<&Value>) -> Vec<(String, Vec<String>)> {
    let mut lists = Vec::new();
    let mut pending = vec![(String::new(), object, schema)];
    while let Some((path, value, schema)) = pending.pop() {
        match value {
            Value::Object(map) => {
                for (key, inner) in map.iter().filter(|(key, _)| *key != "status") {
                    let schema =
                        schema.map(|parent| parent["properties"].get(key).unwrap_or(&parent["additionalProperties"]));
                    pending.push((format!("{path}.{key}"), inner, schema));
                }
            }
            Value::Array(list) => {
                let keys: Option<Vec<String>> = keys(list).map(|keys| keys.into_iter().map(str::to_owned).collect());
                for (index, item) in list.iter().enumerate() {
                    let key = keys.as_ref().map_or_else(|| index.to_string(), |keys| keys[index].clone());
                    pending.push((format!("{path}.{key}"), item, schema.map(|list| &list["items"])));
                }
                lists.extend(keys.filter(|_| is_ordered(&path, schema)).map(|keys| (path, keys)));
            }
            _ => {}
        }
    }
    lists
}

/// Returns the field that has the order of a list, without the items that are ignored or have masked keys.
pub(super) fn order_field(path: &str, mut keys: Vec<String>, fields: &Fields) -> Option<(String, Value)> {
    keys.retain(|key| {
        let item = format!("{path}.{key}");
        fields.keys().any(|field| is_within(field, &item))
    });
    (keys.len() > 1).then(|| (format!("{path}{ORDER}"), keys.into()))
}

fn is_ordered(path: &str, schema: Option<&Value>) -> bool {
    match path.rsplit('.').next().unwrap_or_default() {
        // They run in order, although their list type is `map`.
        "initContainers" => true,
        name if POD_SETS.contains(&name) => false,
        _ => schema.is_some_and(|list| !matches!(list["x-kubernetes-list-type"].as_str(), Some("map" | "set"))),
    }
}

#[cfg(test)]
mod tests {
    use super::super::Rules;
    use crate::checks::Strictness;
    use serde_json::json;

    #[test]
    fn the_order_of_init_containers_and_atomic_lists_is_compared() {
        let schema = json!({"properties": {"spec": {"properties": {"users": {"x-kubernetes-list-type": "map"}}}}});
        let versions = json!([{"name": "v1", "schema": {"openAPIV3Schema": schema}}]);
        let spec = json!({"group": "a.io", "names": {"kind": "Db"}, "versions": versions});
        for (version, parent, list, ignore, expected) in [
            ("v1", "spec", "initContainers", "Other", true),
            ("v1", "spec", "initContainers", "*:spec.initContainers.a", false),
            ("v1", "spec", "subjects", "Other", false),
            ("a.io/v1", "spec", "rules", "Other", true),
            ("a.io/v1", "spec", "rules", "*:spec.rules.~order", false),
            ("a.io/v1", "spec", "users", "Other", false),
            ("a.io/v1", "spec", "env", "Other", false),
            ("a.io/v1", "status", "rules", "Other", false),
        ] {
            let mut rules = Rules { ignore: vec![ignore.parse().unwrap()], ..Rules::default() };
            rules.note_schemas(&json!({"kind": "CustomResourceDefinition", "spec": spec}));
            let [first, second] = [["a", "b"], ["b", "a"]].map(|names| {
                let items = names.map(|name| json!({"name": name}));
                let object = json!({"apiVersion": version, "kind": "Db", "metadata": {}, parent: {list: items}});
                rules.reduce(object).unwrap()
            });
            assert_eq!(rules.is_change(&first, &second), expected, "{version} {parent}.{list} {ignore}");
            assert!(!Rules { strictness: Strictness::Lenient, ..rules }.is_change(&first, &second));
        }
    }
}
