//! The custom kinds that have no namespace. kustomize, Helm and deployers give their objects one, which the server drops.

use crate::input::{Manifest, type_of};
use crate::inventory::ClusterKinds;
use crate::inventory::servers::defined_type;
use crate::schemas;
use object::Value;
use std::path::PathBuf;

/// Returns the kinds that are cluster-scoped by each of their CRDs among the files, the schemas and the manager's own.
/// A later revision learns no further kind, because an object must have one identity in both.
pub(super) fn cluster_kinds<'a>(
    written: impl Iterator<Item = &'a Manifest>,
    schemas: &[PathBuf],
    previous: Option<&ClusterKinds>,
) -> ClusterKinds {
    let mut crds = Vec::from_iter(written.filter_map(|manifest| scope_of(&manifest.value)));
    let mut kinds = previous.cloned().unwrap_or_else(|| {
        let supplied = schemas::Sources::read(schemas).manifests.into_iter().map(|manifest| manifest.value);
        crds.extend(supplied.chain(tenancy::api::definitions().unwrap_or_default()).filter_map(|crd| scope_of(&crd)));
        crds.iter().map(|(kind, _)| kind.clone()).collect()
    });
    for (kind, _) in crds.iter().filter(|(_, is_cluster_scoped)| !is_cluster_scoped) {
        kinds.remove(kind);
    }
    kinds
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
