//! Keeps the metadata that records the history of a namespace or a parent when an update omits it, as `kubectl replace` does.
//!
//! Without it, a parent replaces saved data with empty data, and a namespace forgets its former tenants. Only an empty value clears it.

use application::api::kinds::APPLICATIONS;
use application::api::names::{LAST_REVISION, RECORDS};
use client::Resource;
use client::resources::NAMESPACES;
use keeper::internal::moves::{MOVED, TARGET_TENANTS};
use keeper::internal::restore::{Arrival, GENERATED_AS, RESTORE_NAME};
use keeper::internal::skip::{Invalid, SKIP_RESTORE, Skip};
use object::Value;
use runtime::admission::{Request, condition, not_the_manager, rule};
use tenancy::api::{GLOBAL_TENANT_RESOURCES, TENANT_RESOURCES};
use tenancy::internal::{FORMER_TENANT, restoration_warning};

const MARKED: [Resource; 4] = [APPLICATIONS, TENANT_RESOURCES, GLOBAL_TENANT_RESOURCES, NAMESPACES];

type Path = [&'static str; 3];

const MARKS: [Path; 7] = [
    ["metadata", "annotations", GENERATED_AS],
    ["metadata", "annotations", LAST_REVISION],
    ["metadata", "annotations", MOVED],
    ["metadata", "annotations", RECORDS],
    ["metadata", "annotations", TARGET_TENANTS],
    ["metadata", "labels", FORMER_TENANT],
    ["metadata", "labels", RESTORE_NAME],
];

/// Returns whether a request writes a namespace or a parent.
fn concerns(request: &Request<'_>) -> bool {
    request.subresource.is_empty() && MARKED.iter().any(|it| it.group == request.group && it.plural == request.resource)
}

/// Checks a new consent to skip a restore.
pub(super) fn check_skip(request: &Request<'_>, object: &Value) -> Result<(), Invalid> {
    let is_new = |value| request.old.is_none_or(|old| old.annotation(SKIP_RESTORE) != Some(value));
    match concerns(request) && object.annotation(SKIP_RESTORE).is_some_and(is_new) {
        true => Skip::of(object).validate(request.now),
        false => Ok(()),
    }
}

/// Returns the marks that an update has omitted from an `object`, with their stored values.
fn omitted<'a>(request: &Request<'a>, object: &Value) -> Vec<(Path, &'a str)> {
    let Some(old) = request.old.filter(|_| concerns(request)) else { return Vec::new() };
    // The label is Velero's, so it stays only while a parent can wait for its Restore.
    let needs_label = request.kind != NAMESPACES.kind && Arrival::of(old).waits_until(request.now).is_some();
    let needed = MARKS.into_iter().filter(|[.., key]| *key != RESTORE_NAME || needs_label);
    let stored = needed.filter_map(|path| Some((path, old.str_at(&path)?)));
    stored.filter(|(path, value)| !value.is_empty() && object.at(path).is_none()).collect()
}

/// Puts the omitted marks back. Returns whether the object changed.
pub(super) fn keep(request: &Request<'_>, object: &mut Value) -> bool {
    let marks = omitted(request, object);
    for (path, value) in &marks {
        object.set_at(path, (*value).into());
    }
    !marks.is_empty()
}

/// Returns a warning for each part of a namespace that was not `submitted`, but that admission has kept.
pub(super) fn warnings(request: &Request<'_>, submitted: &Value, mutated: &Value) -> Vec<String> {
    let is_reported = |path: &Path| [FORMER_TENANT, MOVED].contains(&path[2]) && mutated.at(path).is_some();
    let kept = omitted(request, submitted).into_iter().map(|(path, _)| path).filter(is_reported);
    let kept = kept.map(|[.., key]| format!("{key} was kept, because an update cannot remove it"));
    kept.chain(restoration_warning(request, submitted, mutated)).collect()
}

/// Returns the webhook of a manager that authenticates as `user`. These objects can also be edited while that is down.
pub(super) fn webhook(user: &str) -> Value {
    let omits = MARKS.map(|[_, field, key]| {
        format!("oldObject.metadata.?{field}[?'{key}'].hasValue() && !object.metadata.?{field}[?'{key}'].hasValue()")
    });
    let selection = format!(
        "object.metadata.?annotations[?'{SKIP_RESTORE}'].hasValue() || oldObject != null && ({})",
        omits.join(" || ")
    );
    let conditions = vec![not_the_manager(user), condition("skips-a-restore-or-omits-a-mark", selection)];
    let rules = MARKED.map(|resource| rule(&resource.group, vec![resource.plural.to_string()], &["CREATE", "UPDATE"]));
    let mut webhook = runtime::admission::webhook("marks", Value::Null, conditions);
    webhook.set_at(&["rules"], rules.to_vec().into());
    webhook.set_at(&["failurePolicy"], "Ignore".into());
    // The rest of the chain runs too, and records the move of a namespace in its Tenant.
    webhook.set_at(&["sideEffects"], "NoneOnDryRun".into());
    webhook
}
