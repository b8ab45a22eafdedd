//! Users cannot forge what a permit has done to an object.
//!
//! When a permit ends or is missing, the manager removes the fields of its field manager, and restores the values in its annotation.
//! It deletes an object that has the label of temporary ones. It does all that with its own permissions, and without the rules of
//! the tenant.

use super::components::is_part_of_the_cluster;
use super::rejection::Rejection;
use crate::api::labels::{ENDS_WITH_PERMIT, MANAGED_BY};
use crate::api::metadata::field_managers;
use crate::shared::Shared;
use crate::shared::administrators::is_allowed;
use keeper::internal::{DISPLACED, PERMIT_PREFIX, is_truthful, permit_uid};
use keeper::tracking::APPLICATION;
use keeper::{Family, managed};
use object::{Value, map};
use runtime::admission::Request;

/// Returns the CEL expression that matches the writes which this module can reject. The others work while no manager runs.
pub(super) fn is_concerned() -> String {
    let is_managed =
        |object: &str| format!("{object} != null && {object}.?metadata.?labels[?'{MANAGED_BY}'].hasValue()");
    let (is_managed, was_managed) = (is_managed("object"), is_managed("oldObject"));
    let application = Family::ResourcePermit.application().unwrap_or_default();
    let is_marked =
        |object: &str| format!("{object}.?metadata.?labels[?'{APPLICATION}'].orValue('') == '{application}'");
    let (is_marked, was_marked) = (is_marked("object"), is_marked("oldObject"));
    format!(
        "{is_managed} && oldObject != null && {is_marked} && !({was_managed} && {was_marked}) \
         || object != null && oldObject != null && object.?metadata.?labels[?'{ENDS_WITH_PERMIT}'].hasValue() \
         && !oldObject.?metadata.?labels[?'{ENDS_WITH_PERMIT}'].hasValue() \
         || {is_managed} && (object.metadata.?annotations.orValue(null) != null \
         && object.metadata.annotations.exists(k, k.startsWith('{DISPLACED}') \
         && !({was_managed} && oldObject.metadata.?annotations[?k].orValue('') == object.metadata.annotations[k])) \
         || object.metadata.?managedFields.orValue([]).exists(f, f.?manager.orValue('').startsWith('{PERMIT_PREFIX}') \
         && !({was_managed} && f in oldObject.metadata.?managedFields.orValue([]))))"
    )
}

/// Rejects a write that invents a displaced value, or that gives fields to a permit although no parent sends it.
pub(super) fn check(old: Option<&Value>, new: &Value, is_of_parent: bool) -> Result<(), String> {
    let (old, is_managed) = (old.unwrap_or(&Value::Null), |object: &Value| object.label(MANAGED_BY).is_some());
    if !is_managed(new) {
        return Ok(());
    }
    // Nothing has checked the records of an object without the label.
    let trusted = if is_managed(old) { old } else { &Value::Null };
    if !is_truthful(old, trusted, new) {
        return Err(format!("the annotations {DISPLACED}* are set by the controller only"));
    }
    let mut permits = field_managers(new).filter(|manager| !is_of_parent && permit_uid(manager).is_some());
    match permits.find(|manager| !is_within(fields_of(new, manager), fields_of(trusted, manager))) {
        Some(manager) => Err(format!("the field manager {manager} is used by the controller only")),
        None => Ok(()),
    }
}

/// Rejects an update that puts the marks of a permit on an existing object, as a backup tool does if it updates objects. The
/// permit's field manager would not own the fields, so nothing could withdraw them.
pub(super) fn check_revival(old: Option<&Value>, new: &Value) -> Result<(), String> {
    let is_marked = |object: &Value| {
        object.label(APPLICATION) == Family::ResourcePermit.application() && object.label(MANAGED_BY).is_some()
    };
    match old.is_some_and(|old| !is_marked(old)) && is_marked(new) {
        true => {
            Err("this version of the object has the changes of a permit, which only the controller applies".to_owned())
        }
        false => Ok(()),
    }
}

/// Returns whether an update by a user marks an existing object for deletion.
pub(super) fn adds_label(shared: &Shared, request: &Request<'_>, new: &Value) -> bool {
    request.old.is_some_and(|old| old.label(ENDS_WITH_PERMIT).is_none())
        && new.label(ENDS_WITH_PERMIT).is_some()
        && !shared.is_controller(request.user)
        && !is_part_of_the_cluster(request.user)
}

/// Rejects such an update unless its sender may delete the object.
pub(super) async fn check_label(shared: &Shared, request: &Request<'_>) -> Result<(), Rejection> {
    let attributes = map! {
        "verb" => "delete", "group" => request.group, "resource" => request.resource,
        "namespace" => request.namespace, "name" => request.name,
    };
    match is_allowed(&shared.client, request, attributes).await? {
        true => Ok(()),
        false => {
            Err(format!("adding the label {ENDS_WITH_PERMIT} requires the permission to delete the object").into())
        }
    }
}

/// Returns whether the manager updates an object that a permit has changed. A limit may then fall below its usage, because
/// the holder could otherwise keep the higher one by using it.
pub(super) fn may_end_permit(shared: &Shared, request: &Request<'_>) -> bool {
    let has_permit = |old: &Value| field_managers(old).any(|manager| permit_uid(manager).is_some());
    shared.is_controller(request.user) && request.old.is_some_and(has_permit)
}

fn fields_of<'a>(object: &'a Value, manager: &str) -> &'a Value {
    managed::applied(object, manager).map_or(&Value::Null, managed::fields)
}

/// Returns whether a set of fields, in the format of `managedFields`, is a subset of another.
fn is_within(fields: &Value, other: &Value) -> bool {
    let mut children = fields.as_object().into_iter().flat_map(object::Map::iter);
    children.all(|(key, child)| other.get(key).is_some_and(|known| is_within(child, known)))
}
