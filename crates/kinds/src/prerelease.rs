//! The alpha and beta resources that `--runtime-config` enables, apart from the admission policies of
//! [`crate::optional`].

use crate::definitions::definitions;
use crate::groups::{certificates_bundles, resource, scheduling_groups};
use crate::resource::{Conversion, Resource, Storage, Version};
use object::Value;
use object::internal::version::gate_enabled;
use std::sync::LazyLock;

/// Returns the resources of the selected Kubernetes version. Each has one version, and preferred versions come first.
pub fn resources() -> &'static [Resource] {
    static ALL: LazyLock<Vec<Resource>> = LazyLock::new(|| {
        [certificates_bundles::prerelease(), resource::prerelease(), scheduling_groups::prerelease()].concat()
    });
    &ALL
}

/// Returns whether the feature gates let a server serve a resource, in any of its versions.
pub fn passes_gate(resource: &Resource) -> bool {
    match (resource.group, resource.plural) {
        ("certificates.k8s.io", "clustertrustbundles") => gate_enabled("ClusterTrustBundle"),
        ("resource.k8s.io", "devicetaintrules") => gate_enabled("DRADeviceTaintRules"),
        ("scheduling.k8s.io", "workloads" | "podgroups") => gate_enabled("GenericWorkload"),
        _ => true,
    }
}

/// Returns a resource in another version, if the selected Kubernetes version defines that. `stored` is the storage
/// version, and `conversion` applies unless the two are the same.
pub(crate) fn in_version(
    resource: Resource,
    (name, stored): (&'static str, &'static str),
    default: fn(&mut Value),
    conversion: Conversion,
) -> Option<Resource> {
    let definition = definitions().of_kind(resource.group, name, resource.kind)?.name;
    let convert = (name != stored).then_some(conversion);
    let version = Version { default, convert, ..Version::stored(name, definition) };
    let storage = resource.storage.map(|storage| Storage { version: stored, ..storage });
    // This runs once for each resource in a process.
    Some(Resource { versions: Vec::leak(vec![version]), storage, ..resource })
}

/// Returns the first of the versions in which the selected Kubernetes version defines a kind.
pub(crate) fn first_defined(group: &str, kind: &str, versions: &[&'static str]) -> Option<&'static str> {
    versions.iter().copied().find(|version| definitions().of_kind(group, version, kind).is_some())
}

pub(crate) fn set_version(object: &mut Value, group: &str, version: &str) {
    object.set_at(&["apiVersion"], format!("{group}/{version}").into());
}
