//! PodNodeSelector: defaults and restricts the node selectors of a namespace's pods.

use super::{Plugin, RequestAttributes};
use crate::api::response::Outcome;
use kinds::read::Read;
use object::{Map, Status, Value, names};

const ANNOTATION: &str = "scheduler.alpha.kubernetes.io/node-selector";

/// Merges the namespace's node selector into a new pod.
pub(super) async fn merge(attributes: RequestAttributes<'_>, pod: &mut Value) -> Outcome<()> {
    if !attributes.creates() || !attributes.has(Plugin::PodNodeSelector) {
        return Ok(());
    }
    for (key, value) in required(attributes).await?.iter() {
        pod.object_entry("spec").object_entry("nodeSelector").get_or_insert(key, || value.clone());
    }
    check(attributes, pod).await
}

/// Rejects a new pod whose node selector conflicts with the namespace's, or is not allowed there.
pub(super) async fn check(attributes: RequestAttributes<'_>, pod: &Value) -> Outcome<()> {
    if !attributes.creates() || !attributes.has(Plugin::PodNodeSelector) {
        return Ok(());
    }
    let own = pod.sub("spec").members("nodeSelector");
    let allowed =
        attributes.configuration().node_selectors.get(attributes.namespace).filter(|allowed| !allowed.is_empty());
    let why = if required(attributes).await?.iter().any(|(key, value)| own.get(key).is_some_and(|own| own != value)) {
        "pod node label selector conflicts with its namespace node label selector"
    } else if allowed.is_some_and(|allowed| own.iter().any(|(key, value)| allowed.get(key) != Some(value))) {
        "pod node label selector labels conflict with its namespace whitelist"
    } else {
        return Ok(());
    };
    Err(Status::forbidden(attributes.resource.qualified(), pod.name(), why).into())
}

async fn required(attributes: RequestAttributes<'_>) -> Outcome<Map> {
    match attributes.namespace_object().await?.annotation(ANNOTATION) {
        Some(selector) => Ok(parse(selector).map_err(Status::unknown)?),
        None => {
            Ok(attributes.configuration().node_selectors.get("clusterDefaultNodeSelector").cloned().unwrap_or_default())
        }
    }
}

/// Parses `key=value,key=value`.
pub(super) fn parse(selector: &str) -> Result<Map, String> {
    let mut labels = Map::new();
    for term in selector.split(',').filter(|_| !selector.is_empty()) {
        let parts: Vec<&str> = term.split('=').map(str::trim).collect();
        let [key, value] = parts[..] else { return Err(format!("invalid selector: [{}]", parts.join(" "))) };
        let errors = [names::qualified_name(key), names::label_value(value)].concat();
        if !errors.is_empty() {
            return Err(format!("invalid selector {term:?}: {}", errors.join("; ")));
        }
        labels.insert(key, value);
    }
    Ok(labels)
}
