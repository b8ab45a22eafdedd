//! LimitRanger: finds the limit ranges of a namespace.

use super::{Plugin, RequestAttributes};
use crate::api::response::Outcome;
use kinds::admission::limits;
use object::Value;

/// Returns the namespace's LimitRanges, unless applying each of them to each container would exceed the budget.
async fn ranges(attributes: RequestAttributes<'_>, object: &Value) -> Outcome<Vec<Value>> {
    let ranges = attributes.list(&format!("/registry/limitranges/{}/", attributes.namespace))?;
    let count = |list| object.at(&["spec", list]).and_then(Value::as_array).map_or(0, <[Value]>::len);
    let per_container: usize = ranges.iter().filter_map(|range| range.get("spec")).map(budget::size).sum();
    budget::charge_bytes(per_container.saturating_mul(count("containers") + count("initContainers")))
        .map_err(|exceeded| attributes.forbid(object, &format!("failed to apply LimitRanges: {exceeded}")))?;
    Ok(ranges)
}

/// Sets the defaults of the namespace's LimitRanges in a new pod.
pub(super) async fn set_defaults(attributes: RequestAttributes<'_>, pod: &mut Value) -> Outcome<()> {
    if attributes.creates() && attributes.has(Plugin::LimitRanger) {
        ranges(attributes, pod).await?.iter().for_each(|range| limits::set_defaults(range, pod));
    }
    Ok(())
}

/// Rejects values outside the LimitRanges. Pods are checked only on creation and resize.
pub(super) async fn check(attributes: RequestAttributes<'_>, object: &Value) -> Outcome<()> {
    let plural = attributes.resource.plural.as_str();
    let matters = attributes.creates()
        || match plural {
            "pods" => attributes.subresource == "resize",
            _ => attributes.updates(),
        };
    let is_terminating = attributes.old.is_some_and(|old| !old.meta_str("deletionTimestamp").is_empty());
    if !matters || is_terminating || !attributes.has(Plugin::LimitRanger) {
        return Ok(());
    }
    for range in ranges(attributes, object).await? {
        let mut violations = limits::violations(&range, plural, object);
        let mut seen = std::collections::HashSet::new();
        violations.retain(|v| seen.insert(v.clone()));
        if !violations.is_empty() {
            return Err(attributes.forbid(object, &object::field::aggregate(&violations)));
        }
    }
    Ok(())
}
