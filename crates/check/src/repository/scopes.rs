//! The custom kinds that have no namespace. kustomize, Helm and deployers give their objects one, which the server drops.

use crate::input::{Manifest, type_of};
use crate::inventory::ClusterKinds;
use crate::inventory::servers::defined_in_scope;
use crate::schemas;
use object::Value;
use std::path::PathBuf;

/// Returns the cluster-scoped kinds among the CRDs of some objects, of the schemas and of the manager.
pub(super) fn cluster_kinds<'a>(manifests: impl Iterator<Item = &'a Manifest>, schemas: &[PathBuf]) -> ClusterKinds {
    let supplied = schemas::Sources::read(schemas).manifests.into_iter().map(|manifest| manifest.value);
    let others = supplied.chain(tenancy::api::definitions().unwrap_or_default());
    let own = manifests.filter_map(|manifest| kind_of_scope(&manifest.value, "Cluster"));
    own.chain(others.filter_map(|crd| kind_of_scope(&crd, "Cluster"))).collect()
}

/// Removes the kinds that any CRD among some objects defines as namespaced.
pub(super) fn forget_namespaced<'a>(kinds: &mut ClusterKinds, manifests: impl Iterator<Item = &'a Manifest>) {
    for kind in manifests.filter_map(|manifest| kind_of_scope(&manifest.value, "Namespaced")) {
        kinds.remove(&kind);
    }
}

/// Returns the group and the kind that a CRD of a scope defines.
fn kind_of_scope(crd: &Value, scope: &str) -> Option<(String, String)> {
    defined_in_scope(crd, scope).map(|(group, kind)| (group.to_owned(), kind.to_owned()))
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
