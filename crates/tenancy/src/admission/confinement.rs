//! Records that a TenantResource or a ResourcePermitTemplate is confined to its tenant.

use super::rejection::Rejection;
use super::{Context, is};
use crate::api::{PERMIT_TEMPLATES, TENANT_RESOURCES};
use crate::shared::Shared;
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;
use runtime::internal::confinement::{self, Author};

/// Returns whether a write is for an object that can have the record.
pub(super) fn concerns(request: &Request<'_>) -> bool {
    request.subresource.is_empty() && (is(request, &TENANT_RESOURCES) || is(request, &PERMIT_TEMPLATES))
}

/// Sets, retains or lifts the record. Returns whether the object changed.
pub(super) fn mutate(shared: &Shared, request: &Request<'_>, object: &mut Value) -> Result<bool, Rejection> {
    Ok(confinement::record(request.old, object, deciding_author(shared, request))?)
}

/// Rejects a member's write without the record.
pub(super) fn validate(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let author = deciding_author(shared, request);
    confinement::require(object, author)?;
    let has_account = ["serviceAccount", "impersonation"].iter().any(|field| object.sub("spec").has(field));
    if !has_account && shared.defaults().local.is_none() {
        context.warnings.extend(confinement::warning(request.kind, request.old, object, author));
    }
    Ok(())
}

/// Classifies the sender of a request.
pub(super) fn author(shared: &Shared, request: &Request<'_>) -> Author {
    if !shared.trust.is_guarded(request.namespace) {
        Author::Administrator
    } else if super::namespaces::is_exempt(shared, request) {
        Author::Controller
    } else if shared.is_named_administrator(request) || shared.administrators.includes(request, shared.now()) {
        Author::Administrator
    } else {
        Author::Member
    }
}

/// Classifies the sender of a request as far as the confinement of its object depends on it.
pub(super) fn deciding_author(shared: &Shared, request: &Request<'_>) -> Author {
    match shared.trust.namespace_decides() && shared.trust.is_guarded(request.namespace) {
        true => Author::Anyone,
        false => author(shared, request),
    }
}
