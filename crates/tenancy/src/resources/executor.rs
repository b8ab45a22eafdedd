//! The identity that reads and writes the objects of a replication or permit.

use super::boundary::is_restricted;
use super::identity::{Account, acting_as};
use crate::index::Tenancy;
use client::Client;
use keeper::Cluster;
use keeper::internal::Cleanup;
use object::Value;
use runtime::admission::Request;
use runtime::internal::confinement::is_confined;
use std::sync::Arc;

/// The prefix of the tenants' user names. Kubernetes reserves `system:`, so no authenticator issues them.
pub const TENANT_USERS: &str = "system:stanchion:tenant:";
/// The group of a tenant's user while it acts for a replication or permit. Applications act as the same user, but must
/// not change the objects that these protect.
const GROUP: &str = "system:stanchion:managed-resources";

/// Whose permissions a parent has.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Executor {
    /// The manager's own.
    Manager,
    /// Those of a ServiceAccount.
    Account(Account),
    /// Those of the user of the tenant with this name. An empty name has no permissions.
    Tenant(String),
}

impl Executor {
    /// Returns the executor of a replication or permit for which `account` was resolved.
    pub fn of(parent: &Value, account: Option<Account>, tenancy: &Tenancy) -> Self {
        match account {
            Some(account) => Executor::Account(account),
            None if is_confined(parent) && is_restricted(parent) => Executor::tenant(tenancy, parent.namespace()),
            None => Executor::Manager,
        }
    }

    /// Returns the executor for the tenant of a namespace.
    pub fn tenant(tenancy: &Tenancy, namespace: &str) -> Self {
        Executor::Tenant(tenancy.tenant_of(namespace).unwrap_or_default())
    }

    /// Returns the user to impersonate.
    pub fn user(&self) -> Option<String> {
        match self {
            Executor::Manager => None,
            Executor::Account(account) => Some(account.user()),
            Executor::Tenant(name) => Some(format!("{TENANT_USERS}{name}")),
        }
    }

    /// Derives the executor's client from the manager's.
    pub fn client(&self, manager: &Client) -> Client {
        match self {
            Executor::Manager => manager.clone(),
            Executor::Account(account) => acting_as(manager, Some(account)),
            Executor::Tenant(name) => manager.acting_as(&format!("{TENANT_USERS}{name}"), &[GROUP]),
        }
    }

    /// Returns the cluster that releases items in place of [`Executor::client`], if clean-up must finish even when the executor
    /// has lost its permissions. A tenant may lose them at any time, and a ServiceAccount when a namespace `has_left`.
    pub fn releaser(&self, manager: &Client, has_left: bool) -> Option<Box<dyn Cluster>> {
        let falls_back = match self {
            Executor::Manager => false,
            Executor::Account(_) => has_left,
            Executor::Tenant(_) => true,
        };
        let cleanup = || Cleanup { tenant: Some(Arc::new(self.client(manager))), manager: Arc::new(manager.clone()) };
        falls_back.then(|| Box::new(cleanup()) as _)
    }
}

/// Returns whether a request comes from an [`Executor::Tenant`].
pub fn is_tenant_executor(request: &Request<'_>) -> bool {
    request.user.starts_with(TENANT_USERS) && request.groups.iter().any(|group| group == GROUP)
}
