//! Records that a tenant member has written a TenantResource or a ResourcePermitTemplate.

use super::rejection::Rejection;
use super::{Context, is};
use crate::api::{PERMIT_TEMPLATES, TENANT_RESOURCES};
use crate::shared::Shared;
use client::Resource;
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::admission::Request;
use runtime::internal::confinement::{self, Author};

const ACCESS_REVIEWS: Resource =
    Resource::known("authorization.k8s.io", "v1", "subjectaccessreviews", "SubjectAccessReview", false);

/// Returns whether a write is for an object that can have the record.
pub(super) fn concerns(request: &Request<'_>) -> bool {
    request.subresource.is_empty() && (is(request, &TENANT_RESOURCES) || is(request, &PERMIT_TEMPLATES))
}

/// Sets, retains or lifts the record. Returns whether the object changed.
pub(super) async fn mutate(shared: &Shared, request: &Request<'_>, object: &mut Value) -> Result<bool, Rejection> {
    Ok(confinement::record(request.old, object, author(shared, request).await?)?)
}

/// Rejects a member's write without the record.
pub(super) async fn validate(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let author = author(shared, request).await?;
    confinement::require(object, author)?;
    let has_account = ["serviceAccount", "impersonation"].iter().any(|field| object.sub("spec").has(field));
    if !has_account && shared.defaults().local.is_none() {
        context.warnings.extend(confinement::warning(request.kind, request.old, object, author));
    }
    Ok(())
}

/// Classifies the sender of a request. A user who may do everything in the cluster is an administrator too.
pub(super) async fn author(shared: &Shared, request: &Request<'_>) -> Result<Author, Rejection> {
    if !shared.trust.is_guarded(request.namespace) {
        return Ok(Author::Administrator);
    } else if super::namespaces::is_exempt(shared, request) {
        return Ok(Author::Controller);
    } else if shared.is_administrator(request) {
        return Ok(Author::Administrator);
    }
    let everything = map! { "group" => "*", "resource" => "*", "verb" => "*" };
    Ok(if is_allowed(shared, request, everything).await? { Author::Administrator } else { Author::Member })
}

/// Returns whether the sender of a request has the permission with these `resourceAttributes`.
pub(super) async fn is_allowed(shared: &Shared, request: &Request<'_>, attributes: Map) -> Result<bool, Rejection> {
    let spec = map! { "user" => request.user, "groups" => request.groups.to_vec(), "resourceAttributes" => attributes };
    let review = map! { "apiVersion" => ACCESS_REVIEWS.api_version(), "kind" => &*ACCESS_REVIEWS.kind, "spec" => spec };
    let review = shared.client.api(&ACCESS_REVIEWS).create("", &review.into()).await;
    let review = review.map_err(|error| {
        Rejection::Unavailable(format!("failed to review the permissions of {}: {error}", request.user))
    })?;
    Ok(review.sub("status").flag("allowed"))
}
