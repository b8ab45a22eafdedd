//! Client-side and server-side apply.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::{is_crd, origin, path};
use crate::sandbox::{Mode, Sandbox, Verdict};
use apiserver::catalogue::Resource;
use object::{Value, json};

/// How the message starts if a value does not fit the schema of server-side apply.
pub(crate) const TYPE_FAULT: &str = "server-side apply fails";
const LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";
const TYPE_ERROR: &str = "failed to create typed patch object";

/// Passes an object to `send` with the annotation that client-side apply adds.
pub(crate) fn client_side(object: &Value, send: impl Fn(&Value) -> Verdict) -> Verdict {
    let mut annotated = object.clone();
    annotated.remove_at(&["metadata", "annotations", LAST_APPLIED]);
    let annotations = object.at(&["metadata", "annotations"]);
    if object.metadata().is_some() && matches!(annotations, None | Some(Value::Null | Value::Object(_))) {
        let copy = json::to_string(&annotated) + "\n";
        annotated.set_at(&["metadata", "annotations", LAST_APPLIED], copy.into());
    }
    let mut verdict = send(&annotated);
    for error in verdict.diagnostics.iter_mut().filter(|it| it.message.starts_with("metadata.annotations: Too long")) {
        error.message += "; client-side apply copies the object to an annotation, so set ServerSideApply=true";
    }
    verdict
}

/// Sends a server-side apply. The server then reports only the first unknown field, and no position in a list, so a
/// rejected object is also sent as a create, whose errors are more precise.
pub(crate) fn server_side(
    sandbox: &Sandbox,
    resource: &Resource,
    object: &Value,
    is_update: bool,
    mode: Mode,
) -> Verdict {
    let mut object = object.clone();
    if !is_crd(&object) {
        object.remove_at(&["status"]);
    }
    let mut applied = sandbox.apply(resource, &object, mode);
    if applied.error().is_none() {
        return applied;
    }
    let created = sandbox.create(resource, &object, Mode::DryRun).diagnostics;
    let (mut unknown, created): (Vec<_>, Vec<_>) = created.into_iter().partition(|it| it.cause.is_unknown_field());
    if !unknown.is_empty() {
        for field in unknown.iter_mut().filter(|it| it.cause == Cause::UnknownField) {
            field.cause = Cause::UndeclaredField;
            remove(&mut object, &path::parse(&field.field, false));
        }
        applied = sandbox.apply(resource, &object, mode);
    }
    let mismatches = applied.error().map(|error| type_errors(&object, &error.message)).unwrap_or_default();
    if applied.error().is_some() && !is_update && created.iter().any(|it| it.severity == Severity::Error) {
        applied.diagnostics = created;
    } else if !mismatches.is_empty() {
        applied.diagnostics = mismatches;
    }
    applied.diagnostics.splice(..0, unknown);
    applied
}

/// Removes a field. Its name can contain dots, which have split it into several steps.
fn remove(value: &mut Value, steps: &[String]) {
    if value.remove_at(&[&steps.join(".")]).is_none()
        && let Some((step, rest)) = steps.split_first()
        && let Some(child) = crate::unknown::child(value, step)
    {
        remove(child, rest);
    }
}

/// Returns an error for each line of a message about values that do not fit the schema of server-side apply.
fn type_errors(object: &Value, message: &str) -> Vec<Diagnostic> {
    let details = message.strip_prefix(TYPE_ERROR).and_then(|rest| rest.split_once("): "));
    let lines = details.map_or("", |(_, details)| details).lines().map(str::trim).filter(|line| *line != "errors:");
    let error = |line: &str| {
        let (path, detail) = line.split_once(": ").unwrap_or_default();
        let item = detail.strip_prefix("duplicate entries for key ").unwrap_or_default();
        let field = with_indices(object, &format!("{}{item}", path.trim_start_matches('.')));
        Diagnostic::new(Severity::Error, &field, format!("{TYPE_FAULT}: {line}"))
    };
    lines.map(error).collect()
}

/// Replaces the keys in a path such as `containers[name="web"].env` with the indices of the last matching items.
fn with_indices(object: &Value, path: &str) -> String {
    let mut field = String::new();
    for part in path.split_inclusive(']') {
        let Some((list, selector)) = part.trim_end_matches(']').split_once('[') else { return field + part };
        field += list;
        let items = origin::follow(object, &path::parse(&field, false)).and_then(Value::as_array).unwrap_or_default();
        let has = |item: &Value, pair: &str| match pair.split_once('=') {
            Some(("", value)) => json::to_string(item) == value,
            Some((key, value)) => item.get(key).is_none_or(|found| json::to_string(found) == value),
            None => false,
        };
        let index = items.iter().rposition(|item| selector.split(',').all(|pair| has(item, pair)));
        field += &format!("[{}]", index.map_or(selector.to_owned(), |index| index.to_string()));
    }
    field
}
