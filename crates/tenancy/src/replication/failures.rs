//! The namespaces and tenants for which a replication could not be rendered.

use keeper::Item;
use runtime::status::Condition;
use std::collections::HashSet;

/// How many failures the Ready condition describes.
const REPORTED: usize = 5;

/// Rendering failures. Nothing is applied or pruned where they occurred.
#[derive(Clone, Default, PartialEq)]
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
        self.mark(tenant, namespace);
        self.note(tenant, namespace, error);
    }

    /// Records the place of a failure without its error.
    pub fn mark(&mut self, tenant: &str, namespace: &str) {
        if namespace.is_empty() {
            self.tenants.insert(tenant.to_owned());
        } else {
            self.namespaces.insert(namespace.to_owned());
            self.affected.insert(tenant.to_owned());
        }
    }

    /// Records an error that does not stop the work in its place.
    pub fn note(&mut self, tenant: &str, namespace: &str, error: String) {
        let place = if namespace.is_empty() { format!("tenant {tenant}") } else { format!("namespace {namespace}") };
        self.errors.push((place, error));
    }

    /// Adds the places of other failures.
    pub fn include(&mut self, other: &Failures) {
        self.namespaces.extend(other.namespaces.iter().cloned());
        self.tenants.extend(other.tenants.iter().cloned());
        self.affected.extend(other.affected.iter().cloned());
    }

    /// Returns whether a failure concerns a namespace, or any part of a tenant if `namespace` is empty.
    pub fn concerns(&self, tenant: &str, namespace: &str) -> bool {
        self.tenants.contains(tenant)
            || self.namespaces.contains(namespace)
            || namespace.is_empty() && self.affected.contains(tenant)
    }

    /// Returns the first error, if any rendering has failed.
    pub fn first(&self) -> Option<String> {
        let has_failed = !self.tenants.is_empty() || !self.namespaces.is_empty();
        self.errors.first().filter(|_| has_failed).map(|(_, error)| error.clone())
    }

    /// Returns whether a failed rendering might have contained an item.
    pub fn covers(&self, item: &Item) -> bool {
        self.concerns(&item.tenant, &item.identity.namespace)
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
