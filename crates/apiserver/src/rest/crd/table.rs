//! The table of CustomResourceDefinitions that shows their scope, versions and names.

use super::naming;
use crate::api::table::Column;
use object::Value;

/// Adds the detailed columns to `basic`, which has the name and the creation time.
pub(super) fn columns(basic: Vec<Column>) -> Vec<Column> {
    let column = |name: &str, ty: &str, priority, description: &str| Column {
        name: name.to_owned(),
        ty: ty.to_owned(),
        format: String::new(),
        description: description.to_owned(),
        priority,
    };
    around_creation_time(
        basic,
        [column("Scope", "string", 0, "Cluster/Namespaced"), column("Versions", "string", 0, "Served versions")],
        [
            column("Group", "string", 1, "API group"),
            column("Kind", "string", 1, "CustomResource kind"),
            column("ShortNames", "string", 1, "Short names"),
            column("Established", "boolean", 1, "Established status"),
        ],
    )
}

/// Adds the cells of the detailed columns to `basic`.
pub(super) fn cells(basic: Vec<Value>, definition: &Value) -> Vec<Value> {
    let text = |path: &[&str]| Value::from(definition.str_at(path).unwrap_or_default());
    let list = |path: &[&str]| definition.at(path).and_then(Value::as_array).unwrap_or_default();
    let flag = |version: &Value, key| version.get(key) == Some(&Value::Bool(true));
    let label = |version: &Value| {
        let suffix = if flag(version, "storage") { "(storage)" } else { "" };
        format!("{}{suffix}", version.str_at(&["name"]).unwrap_or_default())
    };
    let served = list(&["spec", "versions"]).iter().filter(|version| flag(version, "served"));
    let mut versions: Vec<String> = served.map(label).collect();
    versions.sort_unstable();
    let short_names: Vec<&str> = list(&["spec", "names", "shortNames"]).iter().filter_map(Value::as_str).collect();
    around_creation_time(
        basic,
        [text(&["spec", "scope"]), versions.join(",").into()],
        [
            text(&["spec", "group"]),
            text(&["spec", "names", "kind"]),
            short_names.join(",").into(),
            naming::is_true(list(&["status", "conditions"]), "Established").into(),
        ],
    )
}

fn around_creation_time<T>(mut basic: Vec<T>, before: [T; 2], after: [T; 4]) -> Vec<T> {
    let creation_time = basic.pop();
    basic.into_iter().chain(before).chain(creation_time).chain(after).collect()
}
