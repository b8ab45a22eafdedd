//! The namespaces and tenants for which a replication could not be rendered.

use keeper::Item;
use runtime::status::Condition;
use std::collections::HashSet;

/// How many failures the Ready condition describes.
const REPORTED: usize = 5;

/// The reason why a block, or a whole replication, cannot be rendered.
#[derive(Debug)]
pub(crate) struct Unrenderable(pub String);

impl From<String> for Unrenderable {
    fn from(message: String) -> Self {
        Unrenderable(message)
    }
}

/// Rendering failures. Nothing is applied or pruned where they occurred.
#[derive(Default)]
pub(crate) struct Failures {
    namespaces: HashSet<String>,
    /// The tenants whose own rendering failed, under `scope: Tenant`.
    tenants: HashSet<String>,
    /// The tenants of `namespaces`, whose cluster-scoped items may have been rendered for these.
    affected: HashSet<String>,
    /// The place and the error of each failure.
    errors: Vec<(String, String)>,
}

impl Failures {
    /// Records the failure for a namespace, or for a whole tenant if `namespace` is empty.
    pub fn add(&mut self, tenant: &str, namespace: &str, error: String) {
        if namespace.is_empty() {
            self.tenants.insert(tenant.to_owned());
            self.errors.push((format!("tenant {tenant}"), error));
        } else {
            self.namespaces.insert(namespace.to_owned());
            self.affected.insert(tenant.to_owned());
            self.errors.push((format!("namespace {namespace}"), error));
        }
    }

    /// Returns the first error.
    pub fn first(&self) -> Option<String> {
        self.errors.first().map(|(_, error)| error.clone())
    }

    /// Returns whether a failed rendering might have contained an item.
    pub fn covers(&self, item: &Item) -> bool {
        let (tenant, namespace) = (item.tenant.as_str(), item.identity.namespace.as_str());
        self.tenants.contains(tenant)
            || self.namespaces.contains(namespace)
            || namespace.is_empty() && self.affected.contains(tenant)
    }

    /// Adds the failures to the Ready condition of the remaining work.
    pub fn report(&self, rest: Condition) -> Condition {
        if self.errors.is_empty() {
            return rest;
        }
        let mut messages: Vec<String> =
            self.errors.iter().take(REPORTED).map(|(place, error)| format!("{place}: {error}")).collect();
        if self.errors.len() > REPORTED {
            messages.push(format!("{} more renderings failed", self.errors.len() - REPORTED));
        }
        messages.extend((rest.status == Some(false)).then_some(rest.message));
        Condition::failed(messages.join("; "))
    }
}
