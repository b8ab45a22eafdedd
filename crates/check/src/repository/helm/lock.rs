//! The `Chart.lock` of a local chart.

use super::helmignore::Rules;
use super::stage::read;
use crate::repository::fields::{entries, list, text};
use crate::repository::{Context, cache};
use object::{Value, json};
use std::path::Path;

/// The fields of a dependency, in the order in which Helm encodes them.
const FIELDS: [&str; 8] = ["name", "version", "repository", "condition", "tags", "enabled", "import-values", "alias"];

/// Returns the lock that a deployer sees, or null.
pub(super) fn committed(context: &Context<'_>, chart: &Path) -> Value {
    // A chart of version 1 has the second one.
    let [current, former] = ["Chart.lock", "requirements.lock"].map(|name| chart.join(name));
    let file = if current.is_file() { current } else { former };
    let is_left_out = Rules::of(chart).leave_out(&file);
    if !file.is_file() || is_left_out || context.work_trees.ignores(&file) { Value::Null } else { read(&file) }
}

/// Returns whether the digest in a lock is known to differ from that of the dependencies in `Chart.yaml`.
pub(super) fn is_out_of_sync(lock: &Value, metadata: &Value) -> bool {
    // A chart of version 1 can have the digest of Helm 2.
    if lock.is_null() || text(metadata, &["apiVersion"]) != "v2" {
        return false;
    }
    let encode_all =
        |file: &Value| Some(list(file, &["dependencies"]).iter().map(encode).collect::<Option<Vec<_>>>()?.join(","));
    encode_all(metadata).zip(encode_all(lock)).is_some_and(|(declared, locked)| {
        // Go's JSON encoder escapes these characters.
        let encoded = format!("[[{declared}],[{locked}]]").replace('<', "\\u003c").replace('>', "\\u003e");
        let digest = cache::digest(encoded.replace('&', "\\u0026").as_bytes());
        text(lock, &["digest"]) != format!("sha256:{digest}")
    })
}

/// Returns a dependency as Helm encodes it for the digest, or `None` if Helm may convert it first, as it does with a
/// number or the alias of a repository.
fn encode(dependency: &Value) -> Option<String> {
    let repository = text(dependency, &["repository"]);
    let has_other_fields = entries(dependency, &[]).any(|(key, _)| !FIELDS.contains(&key));
    if has_other_fields || !repository.is_empty() && !repository.contains("://") {
        return None;
    }
    let mut fields = Vec::new();
    for key in FIELDS {
        let encoded = match dependency.get(key).unwrap_or(&Value::Null) {
            _ if key == "repository" => json::to_string(&repository.into()),
            Value::Null | Value::Bool(false) => continue,
            Value::String(text) if text.is_empty() => continue,
            Value::Array(items) if items.is_empty() => continue,
            value @ Value::Array(items) if items.iter().all(|item| item.as_str().is_some()) => json::to_string(value),
            value @ (Value::String(_) | Value::Bool(true)) => json::to_string(value),
            _ => return None,
        };
        fields.push(format!("\"{key}\":{encoded}"));
    }
    Some(format!("{{{}}}", fields.join(",")))
}
