//! Lists the namespaces of an owner, because RBAC cannot filter a list.
//!
//! A client creates the namespace that [`namespace`] returns as a dry run, and admission rejects it with a [`CAUSE`] for
//! each owned tenant. This needs no stored object, grants no permission and reserves no name.

use super::rejection::Rejection;
use crate::api::labels;
use crate::api::metadata::Field;
use crate::shared::Shared;
use crate::tenant::owners::is_owner;
use client::resources::NAMESPACES;
use object::{Value, map};
use runtime::admission::Request;

/// The name by which a webhook selects the requests that can be inquiries.
pub(super) const NAME: &str = "stanchion-owned-namespaces";
/// The annotation that distinguishes an inquiry from the dry run of an ordinary namespace.
const MARK: &str = "tenancy.stanchion.dev/inquiry";
/// The reason of a cause whose field is a tenant, and whose message lists its namespaces with commas.
pub(crate) const CAUSE: &str = "TenantOwner";

/// Returns the namespace that a client sends as an inquiry.
pub(crate) fn namespace() -> Value {
    let metadata = map! { "name" => NAME, "annotations" => map! { MARK => "true" } };
    map! { "apiVersion" => "v1", "kind" => "Namespace", "metadata" => metadata }.into()
}

/// Returns whether a request is an inquiry. A write that would be stored never is.
pub(super) fn concerns(shared: &Shared, request: &Request<'_>, namespace: &Value, dry_run: bool) -> bool {
    if !dry_run || !super::is(request, &NAMESPACES) || (request.operation, namespace.name()) != ("CREATE", NAME) {
        return false;
    }
    // Clients of 0.4.0 send only the name. They need a response only if their user owns a tenant.
    let has_only_name = Field::Annotations.of(namespace).is_empty()
        && Field::Labels.of(namespace).keys().all(|key| key == labels::NAME);
    let owns_a_tenant = || shared.tenancy.parsed().iter().any(|tenant| is_owner(shared, tenant, request));
    namespace.annotation(MARK).is_some() || has_only_name && owns_a_tenant()
}

/// Returns the response to a request whose sender cannot be forged.
pub(super) fn respond(shared: &Shared, request: &Request<'_>) -> Rejection {
    let tenants = shared.tenancy.parsed().into_iter().filter(|tenant| is_owner(shared, tenant, request));
    let names = |tenant: &str| shared.tenancy.all_namespaces(tenant).iter().map(|it| it.name().to_owned()).collect();
    Rejection::Inquiry(tenants.map(|tenant| (tenant.name().to_owned(), names(tenant.name()))).collect())
}
