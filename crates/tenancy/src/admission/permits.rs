//! Permits, before they are written.

use crate::api::labels::{ORIGINAL_UID, REQUESTED_IN, SIGNATURE, TENANT_NAMESPACES};
use crate::api::permit::{Permit, Template};
use crate::index::is_terminating;
use crate::permit::deadline::time;
use crate::permit::review::review;
use crate::permit::template::PermitTemplate;
use crate::permit::{Phase, approval};
use crate::resources::block::parse;
use crate::shared::Shared;
use crate::tenant::owners::is_administrator;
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
            let changed = changed | (!shared.is_controller(request.user) && restore_marks(request.old, object));
            let tenant = shared.tenancy.tenant_of(request.namespace).filter(|_| request.old.is_none());
            if let Some(tenant) = &tenant {
                object.set_at(&["metadata", "annotations", REQUESTED_IN], tenant.as_str().into());
            }
            Ok(changed || tenant.is_some())
        }
        ("UPDATE", "status") if !shared.is_controller(request.user) => {
            let Some(old) = request.old else { return Ok(false) };
            let template = template(shared, &parse(old)?).and_then(|t| PermitTemplate::read(&t).ok());
            let status = review(old, object, &request.actor(), template.as_ref(), request.now)?;
            let changed = object.get("status") != Some(&status);
            object.set_at(&["status"], status);
            Ok(changed)
        }
        _ => Ok(false),
    }
}

/// Undoes a change to the signature and the tenant of a permit, and to the label with which the controller confines it.
/// Returns whether the permit changed.
fn restore_marks(old: Option<&Value>, permit: &mut Value) -> bool {
    let mut changed = false;
    let annotations = [SIGNATURE, REQUESTED_IN, TENANT_NAMESPACES].map(|key| ["metadata", "annotations", key]);
    for path in annotations.into_iter().chain([["metadata", "labels", CONFINED]]) {
        let stored = old.and_then(|old| old.at(&path));
        changed |= permit.at(&path) != stored;
        match stored {
            Some(value) => permit.set_at(&path, value.clone()),
            None => _ = permit.remove_at(&path),
        }
    }
    changed
}

/// Rejects an edit after which the spec would no longer describe the snapshot. Reviewers and approval conditions read both.
fn check_edit(old: &Value, new: &Value) -> Result<(), String> {
    let (was, permit): (Permit, Permit) = (parse(old)?, parse(new)?);
    if permit.spec.template != was.spec.template {
        Err("spec.template is immutable".to_owned())
    } else if new.get("spec") != old.get("spec") && !was.status.is_editable() {
        Err("spec is immutable once the permit has been submitted for review; create another permit".to_owned())
    } else {
        Ok(())
    }
}

/// Returns the cached template of a permit.
fn template(shared: &Shared, permit: &Permit) -> Option<Arc<Value>> {
    let namespace = permit.template_namespace();
    let cache = if namespace.is_empty() { &shared.global_permit_templates } else { &shared.permit_templates };
    cache.get(namespace, &permit.spec.template.name)
}

/// Validates a new permit against its template, or an edit.
pub(super) fn validate(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), String> {
    if request.operation != "CREATE" {
        return check_edit(request.old.unwrap_or(&Value::Null), object);
    }
    let mut permit: Permit = parse(object)?;
    let requester = &permit.spec.requester;
    let is_sender = requester.name == request.user && requester.groups == request.groups;
    if !is_sender && !shared.is_controller(request.user) {
        return Err(
            "spec.requester must be the sender, but a mutating webhook was skipped or has changed it".to_owned()
        );
    }
    // A restored permit only expires, and Velero creates it before its template.
    if object.annotation(ORIGINAL_UID).is_some() && is_administrator(shared, request) {
        return Ok(());
    }
    request.namespace.clone_into(&mut permit.metadata.namespace);
    let (spec, name) = (&permit.spec, &permit.spec.template.name);
    let found = template(shared, &permit).ok_or_else(|| format!("{} {name:?} not found", spec.template.kind))?;
    let found: Template = parse(&found)?;
    let template = PermitTemplate::compile(&found)?;
    if !found.is_available(request.namespace) {
        return Err(format!("template {name:?} is not available in namespace {:?}", request.namespace));
    }
    template.check_params(spec.params.as_deref().unwrap_or(&object::Map::new().into()))?;
    template.check_duration(spec.duration.as_deref().or(template.default_duration.as_deref()))?;
    if let Some(start) = &spec.start_time
        && time(start).ok_or("spec.startTime: must be an RFC 3339 timestamp")? <= request.now
    {
        return Err("spec.startTime: must be in the future".to_owned());
    }
    if template.auto { approval::check(&template.approvals, object, None) } else { Ok(()) }
}

/// Whether a permit may be deleted.
pub(super) fn delete(shared: &Shared, request: &Request<'_>) -> Result<(), String> {
    let Some(old) = request.old else { return Ok(()) };
    let namespace = shared.tenancy.namespace(request.namespace);
    if shared.is_controller(request.user)
        || is_administrator(shared, request)
        || namespace.is_none_or(|n| is_terminating(&n))
    {
        return Ok(());
    }
    let status = parse::<Permit>(old)?.status;
    let phase = status.phase;
    if !phase.may_be_deleted() {
        let shown = if phase == Phase::New { "uninitialised" } else { phase.name() };
        return Err(format!("a permit in phase {shown} must expire first"));
    }
    match time(&status.keep_until).filter(|keep| phase == Phase::Expired && *keep > request.now) {
        Some(keep) => Err(format!("the permit is retained until {keep}")),
        None => Ok(()),
    }
}
