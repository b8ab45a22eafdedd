//! Lists that repeat a name, as a container's `env` may. A strategic merge patch of such a list reorders it, which
//! changes its meaning and starts a rollout.

use object::{Map, Value};

/// Excludes from a three-way merge each list with a repeated name that the live object already has as declared.
pub(super) fn preserve(original: &mut Map, modified: &mut Map, live: &Map) {
    for (key, wanted) in modified.iter_mut() {
        let Some(live) = live.get(key) else { continue };
        let mut absent = Value::Null;
        preserve_value(original.get_mut(key).unwrap_or(&mut absent), wanted, live);
    }
}

fn preserve_value(original: &mut Value, wanted: &mut Value, live: &Value) {
    if wanted.as_array().is_some_and(repeats_name) && is_applied(wanted, live) {
        (*original, *wanted) = (live.clone(), live.clone());
        return;
    }
    match (wanted, live) {
        (Value::Object(wanted), Value::Object(live)) => {
            preserve(original.as_object_mut().unwrap_or(&mut Map::new()), wanted, live);
        }
        (Value::Array(wanted), Value::Array(live)) => {
            for item in wanted.iter_mut() {
                let Some(name) = item.get("name") else { continue };
                let Some(live) = live.iter().find(|it| it.get("name") == Some(name)) else { continue };
                let namesake = match &mut *original {
                    Value::Array(items) => items.iter_mut().find(|it| it.get("name") == Some(name)),
                    _ => None,
                };
                preserve_value(namesake.unwrap_or(&mut Value::Null), item, live);
            }
        }
        _ => {}
    }
}

/// Returns whether a list of variables has a name twice.
fn repeats_name(items: &[Value]) -> bool {
    let is_variable = |item: &&Value| item.get("value").is_some() || item.get("valueFrom").is_some();
    let mut names = std::collections::HashSet::new();
    items.iter().filter(is_variable).filter_map(|item| item.str_at(&["name"])).any(|name| !names.insert(name))
}

/// Returns whether the live value is the wanted one, apart from the empty strings that the server omits and the
/// defaults that it adds to a reference.
fn is_applied(wanted: &Value, live: &Value) -> bool {
    match (wanted, live) {
        (Value::Object(wanted), Value::Object(live)) => {
            wanted
                .iter()
                .all(|(key, value)| live.get(key).map_or(value.as_str() == Some(""), |it| is_applied(value, it)))
                && live.iter().all(|(key, _)| wanted.contains_key(key) || matches!(key, "apiVersion" | "divisor"))
        }
        (Value::Array(wanted), Value::Array(live)) => {
            wanted.len() == live.len() && wanted.iter().zip(live).all(|(wanted, live)| is_applied(wanted, live))
        }
        _ => wanted == live,
    }
}

#[cfg(test)]
mod tests {
    use crate::merge::three_way::merge;

    #[test]
    fn a_repeated_variable_is_patched_only_if_it_differs() {
        let pod = |env: &str| {
            let spec = format!("{{containers: [{{name: main, env: [{{name: A, value: '1'}}, {{name: B}}, {env}]}}]}}");
            let text = format!("{{apiVersion: v1, kind: Pod, metadata: {{name: a}}, spec: {spec}}}");
            object::yaml::parse(text.as_bytes()).unwrap()
        };
        let wanted = pod("{name: A, value: '2'}, {name: EMPTY, value: ''}");
        let live = pod("{name: A, value: '2'}, {name: EMPTY}");
        assert_eq!(merge(&live, &wanted).unwrap().1, live);
        let drifted = pod("{name: A, value: '2'}, {name: EMPTY, value: x}");
        assert_ne!(merge(&drifted, &wanted).unwrap().1, drifted);
    }
}
