//! Tenants: their owners, namespaces, rules and generated objects.

mod bindings;
pub(crate) mod controller;
pub(crate) mod fairness;
pub(crate) mod identity;
pub(crate) mod metadata;
pub(crate) mod narrowing;
pub(crate) mod owners;
pub(crate) mod provisioner;
pub mod roles;
pub(crate) mod rule_status;
pub(crate) mod summaries;
pub(crate) mod volumes;

/// Returns whether a change affects more than the status.
pub(crate) fn is_declared_anew(change: &client::Change) -> bool {
    let (Some(old), Some(new)) = (&change.old, &change.new) else { return true };
    ["uid", "generation", "deletionTimestamp", "labels", "annotations", "finalizers"]
        .iter()
        .any(|key| old.at(&["metadata", key]) != new.at(&["metadata", key]))
}
