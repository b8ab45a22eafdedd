//! The strategic three-way merge with which kubectl, Argo CD and Helm update a built-in kind.

use crate::field;
use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::type_of;
use crate::sandbox::{Mode, Sandbox, Verdict};
use crate::upgrade;
use apiserver::catalogue::Resource;
use application::internal::merge_as_kubectl;
use object::Value;

/// Updates a stored object from `old` to `new`. Returns `None` if this merge does not apply to its kind.
pub(crate) fn update(sandbox: &Sandbox, resource: &Resource, old: &Value, new: &Value, mode: Mode) -> Option<Verdict> {
    let (_, version) = kinds::find(&resource.group, &resource.version, &resource.plural)?;
    let live = sandbox.get(resource, new)?;
    let versions = [old.as_object()?, new.as_object()?, live.as_object()?];
    let merged = match merge_as_kubectl(versions, version.definition()?) {
        Ok(merged) => merged,
        Err(error) => {
            // The server describes an object of a wrong shape better.
            let mut verdict = sandbox.patch(resource, &upgrade::patch(old, new), Mode::DryRun);
            if verdict.error().is_none() {
                verdict.diagnostics.push(failure(&error.message));
            }
            return Some(verdict);
        }
    };
    let mut patch = Value::Object(patch::merge::diff(live.as_object()?, &merged));
    patch.set_at(&["metadata", "name"], new.name().into());
    patch.set_at(&["metadata", "namespace"], sandbox.namespace(resource, new).into());
    let mut verdict = sandbox.patch(resource, &patch, mode);
    if old.get("spec") != new.get("spec")
        && let Some(field) = lost_item("", new, &Value::Object(merged))
    {
        let message = format!(
            "{field}: the cluster does not get this item, because the update confuses it with another of the same key; \
            use server-side apply, or give each its own key"
        );
        verdict.diagnostics.push(Diagnostic::new(Severity::Warning, &field, message).caused_by(Cause::Update));
    }
    Some(verdict)
}

/// Returns an object of a built-in kind with the fields of a new version laid over it, as by a tool that does not own the old ones.
pub(crate) fn overlay(old: &Value, new: &Value) -> Option<Value> {
    let (group, version, kind) = type_of(new);
    let resource = kinds::resources().find(|resource| resource.kind == kind && resource.group == group)?;
    let (_, version) = kinds::find(group, version, resource.plural)?;
    let [old, new] = [old.as_object()?, new.as_object()?];
    merge_as_kubectl([new, new, old], version.definition()?).ok().map(Value::Object)
}

/// Returns the error of a failed merge. Its message quotes whole lists, which can have passwords.
fn failure(message: &str) -> Diagnostic {
    let cause = match message.split_once("does not contain declared merge key: ") {
        Some((_, key)) => format!("an item of a list has no {key}, in the files or in the cluster"),
        None if message.contains("$setElementOrder") => {
            "two items of a list have the same key, such as the name of a variable or the number of a port".to_owned()
        }
        None => "an item of a list has a wrong type, or has had one".to_owned(),
    };
    Diagnostic::new(Severity::Error, "", format!("the strategic merge of the update fails: {cause}"))
        .caused_by(Cause::FailedMerge)
}

/// Returns the first item of a list in `wanted` that no item of the same list in `actual` contains.
fn lost_item(path: &str, wanted: &Value, actual: &Value) -> Option<String> {
    match wanted {
        Value::Object(fields) => fields.iter().find_map(|(key, wanted)| {
            lost_item(&field::child(path, key), wanted, actual.get(key).unwrap_or(&Value::Null))
        }),
        Value::Array(items) => {
            let offered = actual.as_array().unwrap_or_default();
            let index = items.iter().position(|item| !offered.iter().any(|other| contains(other, item)))?;
            let path = format!("{path}[{index}]");
            let namesake =
                offered.iter().find(|other| other.get("name").is_some_and(|it| items[index].get("name") == Some(it)));
            Some(namesake.and_then(|other| lost_item(&path, &items[index], other)).unwrap_or(path))
        }
        _ => None,
    }
}

/// Returns whether a value has every scalar of `part`, in any order of its lists.
fn contains(whole: &Value, part: &Value) -> bool {
    match part {
        Value::Null => true,
        Value::Object(fields) => {
            fields.iter().all(|(key, part)| contains(whole.get(key).unwrap_or(&Value::Null), part))
        }
        Value::Array(items) => {
            items.iter().all(|item| whole.as_array().unwrap_or_default().iter().any(|other| contains(other, item)))
        }
        scalar => whole == scalar,
    }
}
