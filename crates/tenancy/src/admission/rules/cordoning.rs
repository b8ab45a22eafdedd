//! `cordoned`: tenant users cannot create, change or delete objects in a cordoned namespace.

use crate::admission::namespaces::is_exempt;
use crate::api::labels::CORDONED;
use crate::api::subject::RBAC;
use crate::index::{TENANT_LABEL, is_terminating};
use crate::resources::principal::TENANT_USERS;
use crate::shared::Shared;
use crate::tenant::owners::{is_administrator, is_owner, is_tenant_user};
use runtime::admission::Request;

pub fn validate(shared: &Shared, request: &Request<'_>) -> Result<(), String> {
    let Some(namespace) = shared.tenancy.namespace(request.namespace) else { return Ok(()) };
    let Some(tenant) = namespace.label(TENANT_LABEL).and_then(|name| shared.tenancy.find(name).transpose()) else {
        return Ok(());
    };
    let is_cordoned = !tenant.as_ref().is_ok_and(|it| !it.spec.cordoned) || namespace.label(CORDONED) == Some("true");
    if !is_cordoned || !request.subresource.is_empty() || super::is_ephemeral(request) || is_terminating(&namespace) {
        return Ok(());
    }
    // A cordon must not prolong the access that a parent has granted.
    let is_revocation =
        request.operation == "DELETE" && request.group == RBAC && request.user.starts_with(TENANT_USERS);
    if is_revocation || is_exempt(shared, request) || is_administrator(shared, request) {
        return Ok(());
    }
    if !is_owner(shared, &*tenant?, request) && !is_tenant_user(shared, request) {
        return Ok(());
    }
    let Request { namespace, operation, kind, name, .. } = request;
    Err(format!("The current namespace '{namespace}' is cordoned: {operation} of {kind} {name} is not permitted"))
}
