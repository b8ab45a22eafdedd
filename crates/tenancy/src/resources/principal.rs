//! The principal of a replication or permit, and the clients that act as it.

use super::boundary::is_restricted;
use super::identity::Account;
use crate::index::Tenancy;
use client::Client;
use keeper::Cluster;
use keeper::internal::Cleanup;
use object::Value;
use runtime::admission::Request;
use runtime::internal::confinement::is_confined;
use runtime::internal::principal::Claims;
pub use runtime::internal::principal::{Principal, TENANT_USERS};
use std::sync::Arc;

/// The group of a tenant's user while it acts for a replication or permit. Applications act as the same user, but must
/// not change the objects that these protect.
const GROUP: &str = "system:stanchion:managed-resources";

/// Returns the principal of a replication or permit for which `account` was resolved.
pub fn principal_of(parent: &Value, account: Option<Account>, tenancy: &Tenancy) -> Principal {
    Principal::resolve(Claims {
        account: account.map(|Account { namespace, name }| (namespace, name)),
        is_confined: is_confined(parent) && is_restricted(parent),
        tenant: tenancy.tenant_of(parent.namespace()),
        author: None,
    })
}

/// Derives the client of a principal from the manager's. The server adds the groups of a ServiceAccount.
pub fn client_of(principal: &Principal, manager: &Client) -> Client {
    match principal.user() {
        Some(user) => manager.acting_as(&user, if principal.is_confined() { &[GROUP] } else { &[] }),
        None => manager.clone(),
    }
}

/// Returns the cluster that releases items in place of [`client_of`], if clean-up must finish even when the principal has lost
/// its permissions. A tenant may lose them at any time, and a ServiceAccount when a namespace `has_left`.
pub fn releaser_of(principal: &Principal, manager: &Client, has_left: bool) -> Option<Box<dyn Cluster>> {
    if !(principal.is_confined() || principal.is_account() && has_left) {
        return None;
    }
    let client = client_of(principal, manager);
    Some(Box::new(Cleanup { tenant: Some((Arc::new(client.clone()), client)), manager: Arc::new(manager.clone()) }))
}

/// Returns whether a request comes from a tenant's user that acts for a replication or permit.
pub fn is_tenant_principal(request: &Request<'_>) -> bool {
    request.user.starts_with(TENANT_USERS) && request.groups.iter().any(|group| group == GROUP)
}
