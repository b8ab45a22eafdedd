//! PodTolerationRestriction and ExtendedResourceToleration.

use super::configuration::Toleration;
use super::{Plugin, RequestAttributes};
use crate::api::response::Outcome;
use kinds::admission::tolerations;
use object::{Status, Value};

const DEFAULTS: &str = "scheduler.alpha.kubernetes.io/defaultTolerations";
const ALLOWED: &str = "scheduler.alpha.kubernetes.io/tolerationsWhitelist";

/// Adds the namespace's default tolerations to a pod, and those for its extended resources.
pub(super) async fn merge(attributes: RequestAttributes<'_>, pod: &mut Value) -> Outcome<()> {
    if !attributes.subresource.is_empty() {
        return Ok(());
    }
    if attributes.has(Plugin::PodTolerationRestriction) {
        let defaults = if attributes.creates() { annotated(attributes, DEFAULTS).await? } else { Some(Vec::new()) };
        tolerations::merge_defaults(pod, defaults.as_ref().unwrap_or(&attributes.configuration().default_tolerations));
        check(attributes, pod).await?;
    }
    if attributes.has(Plugin::ExtendedResourceToleration) {
        tolerations::tolerate_extended_resources(pod);
    }
    Ok(())
}

/// Rejects a pod with a toleration that its namespace, or else the cluster, does not allow.
pub(super) async fn check(attributes: RequestAttributes<'_>, pod: &Value) -> Outcome<()> {
    if !attributes.subresource.is_empty() || !attributes.has(Plugin::PodTolerationRestriction) {
        return Ok(());
    }
    let allowed = annotated(attributes, ALLOWED).await?;
    if tolerations::are_allowed(pod, allowed.as_ref().unwrap_or(&attributes.configuration().allowed_tolerations)) {
        return Ok(());
    }
    let scope = if allowed.is_some() { "namespace" } else { "cluster" };
    let subject = "pod tolerations (possibly merged with namespace default tolerations)";
    Err(Status::unknown(format!("{subject} conflict with its {scope} whitelist")).into())
}

async fn annotated(attributes: RequestAttributes<'_>, key: &str) -> Outcome<Option<Vec<Value>>> {
    let list: Vec<Toleration> = match attributes.namespace_object().await?.annotation(key) {
        None => return Ok(None),
        Some("" | "null") => Vec::new(),
        Some(text) => serde_json::from_str(text)
            .map_err(|error| Status::unknown(format!("failed to parse namespace annotation {key}: {error}")))?,
    };
    Ok(Some(list.into_iter().map(Value::from).collect()))
}
