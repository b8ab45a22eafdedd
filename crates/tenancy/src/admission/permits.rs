//! Permits, before they are written.

use crate::index::is_terminating;
use crate::permit::record::{is_editable, phase};
use crate::permit::review::review;
use crate::permit::template::{PermitTemplate, is_available};
use crate::permit::{Phase, approval};
use crate::shared::Shared;
use jiff::Timestamp;
use object::Value;
use runtime::admission::Request;
use runtime::internal::confinement::CONFINED;
use std::sync::Arc;

/// Sets the requester, and builds the status from the transition that a user requests.
pub(super) fn mutate(shared: &Shared, request: &Request<'_>, sub: &str, object: &mut Value) -> Result<bool, String> {
    match (request.operation, sub) {
        ("CREATE" | "UPDATE", "") => {
            let stored = |old: &Value| old.at(&["spec", "requester"]).cloned().unwrap_or_default();
            let requester = request.old.map_or_else(|| request.actor(), stored);
            let changed = object.at(&["spec", "requester"]) != Some(&requester);
            object.set_at(&["spec", "requester"], requester);
            Ok(changed | (!shared.is_controller(request.user) && restore_confinement(request.old, object)))
        }
        ("UPDATE", "status") if !shared.is_controller(request.user) => {
            let Some(old) = request.old else { return Ok(false) };
            let template = template(shared, old).and_then(|t| PermitTemplate::read(&t).ok());
            let status = review(old, object, &request.actor(), template.as_ref(), request.now)?;
            let changed = object.get("status") != Some(&status);
            object.set_at(&["status"], status);
            Ok(changed)
        }
        _ => Ok(false),
    }
}

/// Undoes a change to the label with which the controller marks a permit that was rendered from a member's template.
/// Returns whether the permit changed.
fn restore_confinement(old: Option<&Value>, permit: &mut Value) -> bool {
    let (path, stored) = (["metadata", "labels", CONFINED], old.and_then(|old| old.label(CONFINED)));
    let changed = permit.label(CONFINED) != stored;
    match stored {
        Some(value) => permit.set_at(&path, value.into()),
        None => _ = permit.remove_at(&path),
    }
    changed
}

/// Rejects an edit after which the spec would no longer describe the snapshot. Reviewers and approval conditions read both.
fn check_edit(old: &Value, permit: &Value) -> Result<(), String> {
    if permit.at(&["spec", "template"]) != old.at(&["spec", "template"]) {
        Err("spec.template is immutable".to_owned())
    } else if permit.get("spec") != old.get("spec") && !is_editable(old) {
        Err("spec is immutable once the permit has been submitted for review; create another permit".to_owned())
    } else {
        Ok(())
    }
}

/// The template of a permit, as the server has it.
fn template(shared: &Shared, permit: &Value) -> Option<Arc<Value>> {
    let name = permit.str_at(&["spec", "template", "name"])?;
    match permit.str_at(&["spec", "template", "kind"])? {
        "ResourcePermitTemplate" => shared.permit_templates.get(permit.namespace(), name),
        "GlobalResourcePermitTemplate" => shared.global_permit_templates.get("", name),
        _ => None,
    }
}

/// Whether a permit may be asked for.
pub(super) fn validate(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), String> {
    if request.operation != "CREATE" {
        return check_edit(request.old.unwrap_or(&Value::Null), object);
    }
    let named = |key| object.str_at(&["spec", "template", key]).unwrap_or_default();
    let mut permit = object.clone();
    permit.set_at(&["metadata", "namespace"], request.namespace.into());
    let Some(found) = template(shared, &permit) else {
        return Err(format!("{} {:?} not found", named("kind"), named("name")));
    };
    let template = PermitTemplate::read(&found)?;
    if !is_available(&found, request.namespace) {
        return Err(format!("template {:?} is not available in namespace {:?}", found.name(), request.namespace));
    }
    let params = object.at(&["spec", "params"]).cloned().unwrap_or_else(|| Value::Object(object::Map::new()));
    template.check_params(&params)?;
    let length = object.str_at(&["spec", "duration"]).or(template.default_duration.as_deref());
    template.check_duration(length)?;
    if let Some(start) = object.str_at(&["spec", "startTime"]) {
        let start: Timestamp = start.parse().map_err(|_| "spec.startTime: must be an RFC 3339 timestamp".to_owned())?;
        if start <= request.now {
            return Err("spec.startTime: must be in the future".to_owned());
        }
    }
    if template.auto { approval::check(&template.approvals, object, None) } else { Ok(()) }
}

/// Whether a permit may be deleted.
pub(super) fn delete(shared: &Shared, request: &Request<'_>) -> Result<(), String> {
    let Some(old) = request.old else { return Ok(()) };
    let namespace = shared.tenancy.namespace(request.namespace);
    if shared.is_controller(request.user)
        || shared.is_administrator(request)
        || namespace.is_none_or(|n| is_terminating(&n))
    {
        return Ok(());
    }
    let phase = phase(old);
    if !phase.may_be_deleted() {
        let shown = if phase == Phase::New { "uninitialised" } else { phase.name() };
        return Err(format!("a permit in phase {shown} must expire first"));
    }
    let keep = old.str_at(&["status", "keepUntil"]).and_then(|t| t.parse::<Timestamp>().ok());
    match keep.filter(|keep| phase == Phase::Expired && *keep > request.now) {
        Some(keep) => Err(format!("the permit is retained until {keep}")),
        None => Ok(()),
    }
}
