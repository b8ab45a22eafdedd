//! The NodeDeclaredFeatureValidator and PodResizeValidator plugins, which reject a resize that a Node cannot apply.

use super::{DECLARED_FEATURES, RESIZE, RequestAttributes};
use crate::api::response::Outcome;
use kinds::internal::node_fit;
use kinds::read::Read;
use object::internal::version::gate_enabled;
use object::{Status, Value, go};

/// Checks the resize of a Pod that is bound to a Node.
pub(super) async fn check(attributes: RequestAttributes<'_>, pod: &Value) -> Outcome<()> {
    let name = pod.sub("spec").text("nodeName");
    let Some(old) = attributes.old.filter(|_| attributes.subresource == "resize" && !name.is_empty()) else {
        return Ok(());
    };
    let plugins = attributes.context.plugins;
    let checks_features = plugins.has_optional(DECLARED_FEATURES) && gate_enabled("NodeDeclaredFeatures");
    let mut features = if checks_features { node_fit::required_features(pod, old) } else { Vec::new() };
    let checks_fit = plugins.has_optional(RESIZE) && pod.sub("spec") != old.sub("spec");
    if features.is_empty() && !checks_fit {
        return Ok(());
    }
    let Some(node) = attributes.get(&format!("/registry/nodes/{name}")).await? else {
        return Err(attributes.forbid(pod, &format!("node {} not found", go::quote(name))));
    };
    let declared = node.sub("status").strings("declaredFeatures");
    features.retain(|feature| !declared.contains(feature));
    if !features.is_empty() {
        let (features, name) = (features.join(", "), go::quote(name));
        let why = format!("pod update requires features {features} which are not available on node {name}");
        return Err(attributes.forbid(pod, &why));
    }
    match node_fit::misfit(pod, old, &node).filter(|_| checks_fit) {
        Some(misfit) => {
            let status = Status::forbidden(attributes.resource.qualified(), pod.name(), &misfit.message);
            Err(status.with_cause(misfit.cause, "", "").into())
        }
        None => Ok(()),
    }
}
