//! The rules of the PodResizeValidator and NodeDeclaredFeatureValidator plugins, which compare a resize with its Node.

use crate::pod::level;
use crate::pod::totals::{Amounts, add, amounts, of_container, total};
use crate::quantity::Quantity;
use crate::read::Read;
use object::{Value, go};

/// Why a Node cannot resize a Pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Misfit {
    /// The type of the cause in the response.
    pub cause: &'static str,
    /// The explanation.
    pub message: String,
}

/// Returns why `node` cannot hold `pod` after a resize from `old`, if it cannot.
pub fn misfit(pod: &Value, old: &Value, node: &Value) -> Option<Misfit> {
    if let Some(os) = node.label("kubernetes.io/os").filter(|os| *os != "linux") {
        let (name, os) = (go::quote(node.name()), go::quote(os));
        let message = format!("pod resize is only supported on linux nodes, node {name} is {os}");
        return Some(Misfit { cause: "UnsupportedPlatform", message });
    }
    let spec = pod.sub("spec");
    if declared_requests(spec) == declared_requests(old.sub("spec")) {
        return None;
    }
    let mut requested = total(spec, |container| of_container(container, "requests"));
    requested.extend(level::of_pod(spec, "requests"));
    add(&mut requested, &amounts(spec.members("overhead")));
    let allocatable = amounts(node.sub("status").members("allocatable"));
    let excess = |name: &str, unit: fn(Quantity) -> i64| {
        let [wanted, most] =
            [&requested, &allocatable].map(|list| list.get(name).copied().unwrap_or(Quantity::of_integer(0)));
        (wanted > most).then(|| format!("{name}, requested: {}, allocatable: {}", unit(wanted), unit(most)))
    };
    let excesses: Vec<String> =
        [excess("cpu", Quantity::milli_value), excess("memory", Quantity::value)].into_iter().flatten().collect();
    (!excesses.is_empty()).then(|| Misfit {
        cause: "NodeCapacity",
        message: format!("node didn't have enough allocatable resources: {}", excesses.join("; ")),
    })
}

/// Returns the features that a Node must declare before a Pod on it can change from `old` to `pod`, sorted by name.
pub fn required_features(pod: &Value, old: &Value) -> Vec<&'static str> {
    let (spec, old) = (pod.sub("spec"), old.sub("spec"));
    let differ = |new: &Value, old: &Value| {
        ["requests", "limits"].into_iter().any(|part| of_container(new, part) != of_container(old, part))
    };
    let mut init_containers = spec.list("initContainers").iter().zip(old.list("initContainers"));
    let resizes_init = init_containers.any(|(new, old)| old.text("restartPolicy") != "Always" && differ(new, old));
    let features = [
        ("InPlacePodLevelResourcesVerticalScaling", differ(spec, old)),
        ("InPlacePodVerticalScalingInitContainers", resizes_init),
    ];
    features.into_iter().filter_map(|(name, is_needed)| is_needed.then_some(name)).collect()
}

/// Returns the requests of the Pod itself and of each container.
fn declared_requests(spec: &Value) -> Vec<Amounts> {
    let all = std::iter::once(spec).chain(spec.list("initContainers")).chain(spec.list("containers"));
    all.map(|holder| of_container(holder, "requests")).collect()
}
