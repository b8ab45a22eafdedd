//! Priority, DefaultTolerationSeconds, TaintNodesByCondition.

use super::{Plugin, RequestAttributes};
use crate::api::response::Outcome;
use crate::registry::{self, Stored};
use kinds::admission::additions;
use kinds::read::{Read, list_mut};
use object::{Value, map};

/// The key prefix of PriorityClasses.
const CLASSES: &str = "/registry/priorityclasses/";

/// Sets the priority of a new pod from its PriorityClass or the default one. An updated pod keeps its priority.
pub(super) async fn prioritise(attributes: RequestAttributes<'_>, pod: &mut Value) -> Outcome<()> {
    if !attributes.has(Plugin::Priority) || !attributes.subresource.is_empty() {
        return Ok(());
    }
    if let Some(old) = attributes.old {
        for key in ["priority", "preemptionPolicy"] {
            if let (None, Some(held)) = (pod.at(&["spec", key]), old.at(&["spec", key])) {
                pod.set_at(&["spec", key], held.clone());
            }
        }
        return Ok(());
    }
    let name = pod.str_at(&["spec", "priorityClassName"]).unwrap_or_default().to_owned();
    let class = match name.as_str() {
        "" => default_class(attributes).await?,
        name => {
            let class = match attributes.get(&format!("{CLASSES}{name}")).await? {
                None => kinds::system_priority(name)
                    .map(|value| map! { "metadata" => map! { "name" => name }, "value" => value }.into()),
                class => class,
            };
            if class.is_none() {
                return Err(attributes.forbid(pod, &format!("no PriorityClass with name {name} was found")));
            }
            class
        }
    };
    additions::priority(pod, class.as_ref()).map_err(|why| attributes.forbid(pod, &why))
}

/// The class of pods that name none: of those marked so, the one of the lowest value.
async fn default_class(attributes: RequestAttributes<'_>) -> Outcome<Option<Value>> {
    let page = attributes
        .context
        .registry
        .store
        .replica()
        .list(&store::Range::prefix(CLASSES), &store::ListOptions::default());
    let classes = page.map_err(registry::read_failure)?.entries.into_iter().filter_map(|e| Stored::read(e.value));
    // This runs for every Pod, so it parses only the default classes.
    let defaults = classes.filter(|c| c.at(&["globalDefault"]) == Some(Value::Bool(true))).map(|c| c.value(0));
    Ok(defaults.min_by_key(|c| c.get("value").and_then(Value::as_int).unwrap_or(0)))
}

/// Rejects a second default PriorityClass.
pub(super) async fn check_class(attributes: RequestAttributes<'_>, class: &Value) -> Outcome<()> {
    let is_default = class.get("globalDefault").and_then(Value::as_bool) == Some(true);
    if !is_default || !attributes.has(Plugin::Priority) {
        return Ok(());
    }
    match default_class(attributes).await? {
        Some(held) if attributes.old.is_none() || held.name() != class.name() => {
            let held = held.name();
            let why = format!("PriorityClass {held} is already marked as default. Only one default can exist");
            Err(attributes.forbid(class, &why))
        }
        _ => Ok(()),
    }
}

/// Adds the default tolerations for nodes that are not ready or unreachable.
pub(super) fn tolerate(attributes: RequestAttributes<'_>, pod: &mut Value) {
    if attributes.subresource.is_empty() && attributes.has(Plugin::DefaultTolerationSeconds) {
        let own = pod.sub("spec").list("tolerations").len();
        additions::tolerate(pod);
        let Some(spec) = pod.get_mut("spec") else { return };
        for added in list_mut(spec, "tolerations").iter_mut().skip(own) {
            let seconds = match added.text("key") {
                "node.kubernetes.io/not-ready" => attributes.configuration().not_ready_toleration_seconds,
                _ => attributes.configuration().unreachable_toleration_seconds,
            };
            added.set_at(&["tolerationSeconds"], seconds.into());
        }
    }
}

/// Taints a new node as not ready.
pub(super) fn taint(attributes: RequestAttributes<'_>, node: &mut Value) {
    if attributes.creates() && attributes.has(Plugin::TaintNodesByCondition) {
        additions::taint(node);
    }
}
