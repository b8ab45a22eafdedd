//! Tells owners which namespaces they have, because RBAC cannot filter a list.
//!
//! A client creates the namespace [`NAME`] as a dry run, and admission rejects it with a [`CAUSE`] for each owned tenant.
//! This needs no stored object and grants no permission.

use super::rejection::Rejection;
use crate::shared::Shared;
use crate::tenant::owners::is_owner;
use client::resources::NAMESPACES;
use runtime::admission::Request;

pub(crate) const NAME: &str = "stanchion-owned-namespaces";
/// The reason of a cause whose field is a tenant, and whose message lists its namespaces with commas.
pub(crate) const CAUSE: &str = "TenantOwner";

pub(super) fn concerns(request: &Request<'_>) -> bool {
    super::is(request, &NAMESPACES) && (request.operation, request.name) == ("CREATE", NAME)
}

/// Returns the response to a request whose sender cannot be forged.
pub(super) fn respond(shared: &Shared, request: &Request<'_>) -> Rejection {
    let tenants = shared.tenancy.parsed().into_iter().filter(|tenant| is_owner(shared, tenant, request));
    let names = |tenant: &str| shared.tenancy.all_namespaces(tenant).iter().map(|it| it.name().to_owned()).collect();
    Rejection::Inquiry(tenants.map(|tenant| (tenant.name().to_owned(), names(tenant.name()))).collect())
}
