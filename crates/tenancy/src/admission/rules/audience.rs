//! `rules[].audience`: the users to whom a rule applies.

use crate::api::rule::Rendered;
use crate::api::tenant::Tenant;
use crate::resources::boundary::is_restricted;
use crate::shared::Shared;
use crate::tenant::{identity, owners};
use keeper::Naming;
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;

/// Returns whether a write of `object` is in the audience of a rule. A write on behalf of members counts as an owner's, so
/// that no controller is a way around the rule.
pub(super) fn includes(
    shared: &Shared,
    tenant: &Tenant,
    rule: &Rendered,
    request: &Request<'_>,
    object: &Value,
) -> bool {
    let audience = &rule.audience;
    if audience.is_empty() {
        return true;
    }
    let is_controller = shared.is_controller(request.user);
    let is_delegated =
        request.user.starts_with(identity::PREFIX) || is_controller && is_declared_in_namespace(shared, object);
    audience.iter().any(|subject| match (subject.kind.as_str(), subject.name.as_str()) {
        ("Custom", "CapsuleUser") => {
            is_delegated || !owners::is_administrator(shared, request) && owners::is_tenant_user(shared, request)
        }
        ("Custom", "Administrator") => !is_delegated && owners::is_administrator(shared, request),
        ("Custom", "TenantOwner") => is_delegated || owners::is_owner(shared, tenant, request),
        ("Custom", "Controller") => is_controller,
        _ => {
            subject.includes(request)
                || is_delegated
                    && (owners::declared(shared, tenant).contains_key(subject)
                        || owners::users(shared).contains(subject))
        }
    })
}

/// Returns whether a TenantResource, or a permit with a namespaced template, applies an object. Its field manager identifies
/// it. An unknown parent counts too, because this replica's cache may be behind.
fn is_declared_in_namespace(shared: &Shared, object: &Value) -> bool {
    let managers = object.sub("metadata").list("managedFields").iter().map(|entry| entry.text("manager"));
    let permit_prefix = Naming::Permit { uid: "".into() }.manager("", "", 0);
    managers.into_iter().any(|manager| match manager.strip_prefix(&permit_prefix) {
        Some(rest) => {
            let permits = shared.permits.list();
            !permits.iter().any(|permit| rest.starts_with(permit.meta_str("uid")) && !is_restricted(permit))
        }
        None if manager.ends_with('/') => !shared.global_tenant_resources.list().iter().any(|parent| {
            let own =
                Naming::Replication { namespace: "Cluster".into(), name: parent.name().into() }.manager("", "", 0);
            own.split('/').next() == manager.split('/').next()
        }),
        None => false,
    })
}
