//! The objects whose fields both grant and limit access, and into which a replication can merge: Tenants, Namespaces and the
//! configuration.
//!
//! A backup lacks the deletion policy of a replication that is missing, or has dropped such an object. It may have been `Orphan`, so
//! only the grants end. The object and its limits stay.

use crate::api::tenant::revoking_patch;
use crate::api::{CONFIGURATIONS, TENANTS};
use client::Resource;
use client::resources::NAMESPACES;
use keeper::managed;
use object::{Value, map};

pub(crate) const SETTINGS: [Resource; 3] = [TENANTS, NAMESPACES, CONFIGURATIONS];

const ENFORCED_LEVEL: &str = "pod-security.kubernetes.io/enforce";

/// Returns the merge patch that removes the grants that only some field `managers` own, if there are any.
pub(crate) fn revocation(resource: &Resource, live: &Value, managers: &[&str]) -> Option<Value> {
    let (parent, revoked): (&[&str], Value) = if *resource == TENANTS {
        // An empty list would be in conflict with a replication that is restored late.
        let mut spec = revoking_patch(live).remove_at(&["spec"])?;
        spec.set_at(&["owners"], Value::Null);
        (&["spec"], spec)
    } else if *resource == CONFIGURATIONS {
        (&["spec"], map! { "administrators" => Value::Null, "ignoreUserWithGroups" => Value::Null }.into())
    } else if *resource == NAMESPACES && live.label(ENFORCED_LEVEL) == Some("privileged") {
        (&["metadata", "labels"], map! { ENFORCED_LEVEL => Value::Null }.into())
    } else {
        return None;
    };
    let mut patch = None::<Value>;
    for (field, value) in revoked.as_object()?.iter() {
        let path = [parent, &[field]].concat();
        let keys = Vec::from_iter(path.iter().map(|step| format!("f:{step}")));
        let owners = managed::owners(live, &Vec::from_iter(keys.iter().map(String::as_str)));
        let is_theirs = !owners.is_empty() && owners.iter().all(|owner| managers.contains(owner));
        if is_theirs && live.at(&path).is_some_and(|present| present != value) {
            patch.get_or_insert_default().set_at(&path, value.clone());
        }
    }
    patch
}
