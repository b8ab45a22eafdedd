//! The objects that a Tenant or a tenant resource declares for the namespaces of tenants.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::type_of;
use crate::repository::fields::list;
use crate::unknown::contains_placeholder;
use object::{Value, map};
use tenancy::api::GROUP;
use tenancy::replication::Replication;
use tenancy::resources::render::{Names, raw_items};

/// These stand for any tenant and any of its namespaces.
const NAMES: Names<'static> = Names { tenant: "tenant", namespace: "tenant-namespace" };

/// The objects of Tenants are apart from raw items, because it is unknown for which tenants those are.
const NAMESPACE_OF_LIMITS: &str = "tenant-limits";

/// The lists of specs in a Tenant, with the type of their objects.
const LISTS: [(&str, &str, &str); 3] = [
    ("limitRanges", "v1", "LimitRange"),
    ("networkPolicies", "networking.k8s.io/v1", "NetworkPolicy"),
    ("resourceQuotas", "v1", "ResourceQuota"),
];

fn is_tenant(object: &Value) -> bool {
    matches!(type_of(object), (GROUP, _, "Tenant"))
}

/// Returns a warning if an object is a Tenant that the manager's admission rejects. The cluster may run Capsule instead.
pub(super) fn refusal(object: &Value) -> Option<Diagnostic> {
    let is_known = is_tenant(object) && !contains_placeholder(object);
    let cause = is_known.then(|| tenancy::internal::validate_tenant(object))?.err()?;
    let message = format!("the manager rejects it: {cause}");
    Some(Diagnostic::new(Severity::Warning, "spec", message).caused_by(Cause::RejectedTemplate))
}

/// Returns the objects of a Tenant for one namespace, each with the field of its spec.
pub(super) fn of_tenant(tenant: &Value) -> Vec<(String, Value)> {
    if !is_tenant(tenant) {
        return Vec::new();
    }
    let mut found = Vec::new();
    for (key, version, kind) in LISTS {
        for (index, spec) in list(tenant, &["spec", key, "items"]).iter().enumerate() {
            let metadata =
                map! { "name" => format!("capsule-{}-{index}", tenant.name()), "namespace" => NAMESPACE_OF_LIMITS };
            let object =
                map! { "apiVersion" => version, "kind" => kind, "metadata" => metadata, "spec" => spec.clone() };
            found.push((format!("spec.{key}.items[{index}]"), object.into()));
        }
    }
    found
}

/// Returns the raw items of a tenant resource for one namespace, each with its field. Generators depend on the cluster.
pub(super) fn of_replication(resource: &Value) -> Vec<(String, Value)> {
    if !matches!(type_of(resource), (GROUP, _, "TenantResource" | "GlobalTenantResource")) {
        return Vec::new();
    }
    // A resource that cannot be read already has an error.
    let blocks = Replication::read(resource).map(|replication| replication.blocks).unwrap_or_default();
    let mut found = Vec::new();
    for (number, block) in blocks.iter().enumerate() {
        for (index, mut item) in raw_items(number, block, &NAMES).into_iter().enumerate() {
            item.object.set_at(&["metadata", "namespace"], NAMES.namespace.into());
            found.push((format!("spec.resources[{number}].rawItems[{index}]"), item.object));
        }
    }
    found
}
