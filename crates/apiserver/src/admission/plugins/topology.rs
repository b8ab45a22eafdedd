//! The PodTopologyLabels plugin, which copies a Node's zone and region to the Pods that are placed on it.

use super::{RequestAttributes, TOPOLOGY_LABELS};
use crate::api::response::Outcome;
use object::Value;
use object::internal::version::gate_enabled;

const LABELS: [&str; 2] = ["topology.kubernetes.io/zone", "topology.kubernetes.io/region"];

/// Sets the labels in a new Pod that names its Node, or in a Binding.
pub(crate) async fn copy_labels(attributes: RequestAttributes<'_>, object: &mut Value) -> Outcome<()> {
    let name = match attributes.subresource {
        "" if attributes.creates() => object.str_at(&["spec", "nodeName"]),
        "binding" if object.str_at(&["target", "kind"]) == Some("Node") => object.str_at(&["target", "name"]),
        _ => None,
    };
    let Some(name) = name.filter(|name| !name.is_empty()) else { return Ok(()) };
    if !gate_enabled("PodTopologyLabelsAdmission") || !attributes.context.plugins.has_gated(TOPOLOGY_LABELS) {
        return Ok(());
    }
    let Some(node) = attributes.get(&format!("/registry/nodes/{name}")).await? else { return Ok(()) };
    for label in LABELS {
        let path = ["metadata", "labels", label];
        if let Some(value) = node.at(&path) {
            object.set_at(&path, value.clone());
        }
    }
    Ok(())
}
