//! The custom kinds that have no namespace. kustomize, Helm and deployers give their objects one, which the server drops.

use crate::input::{Manifest, type_of};
use crate::inventory::ClusterKinds;
use crate::inventory::servers::defined_type;
use crate::schemas;
use object::Value;
use std::collections::BTreeSet;
use std::path::PathBuf;

/// Returns the kinds that are cluster-scoped by each of their CRDs among some objects, the schemas and the manager's own.
pub(super) fn cluster_kinds<'a>(manifests: impl Iterator<Item = &'a Manifest>, schemas: &[PathBuf]) -> ClusterKinds {
    let supplied = schemas::Sources::read(schemas).manifests.into_iter().map(|manifest| manifest.value);
    let others = supplied.chain(tenancy::api::definitions().unwrap_or_default()).filter_map(|crd| scope_of(&crd));
    let crds = manifests.filter_map(|manifest| scope_of(&manifest.value)).chain(others);
    let (cluster_scoped, namespaced): (BTreeSet<_>, BTreeSet<_>) =
        crds.partition(|(_, is_cluster_scoped)| *is_cluster_scoped);
    let kinds = |crds: BTreeSet<_>| ClusterKinds::from_iter(crds.into_iter().map(|(kind, _)| kind));
    &kinds(cluster_scoped) - &kinds(namespaced)
}

/// Returns the group and the kind that a CRD defines, and whether that kind is cluster-scoped.
fn scope_of(crd: &Value) -> Option<((String, String), bool)> {
    let (group, kind) = defined_type(crd)?;
    Some(((group.to_owned(), kind.to_owned()), crd.str_at(&["spec", "scope"]) == Some("Cluster")))
}

/// Removes the namespace from the objects of these kinds.
pub(super) fn drop_namespaces(kinds: &ClusterKinds, manifests: &mut [Manifest]) {
    for Manifest { value, .. } in manifests {
        let (group, _, kind) = type_of(value);
        if kinds.iter().any(|known| known.1 == kind && known.0 == group) {
            value.remove_at(&["metadata", "namespace"]);
        }
    }
}
