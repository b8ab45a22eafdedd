//! The resource requests of Pods, and the allocatable resources of nodes.

use kinds::quantity::Quantity;
use kinds::read::Read;
use object::{Map, Value};
use std::collections::BTreeMap;

/// Amounts by resource, in thousandths.
pub type Amounts = BTreeMap<String, i128>;

fn amounts(list: &Map) -> Amounts {
    let amount = |v: &Value| match v {
        Value::Int(n) => Some(i128::from(*n) * 1000),
        other => Quantity::parse(other.as_str()?).ok().map(|q| i128::from(q.milli_value())),
    };
    list.iter().filter_map(|(name, value)| Some((name.to_owned(), amount(value)?))).collect()
}

/// Returns a Pod's requests: the sum of its containers, or its largest init container if that is more.
pub fn of_pod(pod: &Value) -> Amounts {
    let spec = pod.sub("spec");
    let requests = |c: &Value| amounts(c.sub("resources").members("requests"));
    let mut out = Amounts::new();
    let add = |out: &mut Amounts, more: Amounts| {
        more.into_iter().for_each(|(name, amount)| *out.entry(name).or_default() += amount);
    };
    let (sidecars, initial): (Vec<&Value>, Vec<&Value>) =
        spec.list("initContainers").iter().partition(|c| c.text("restartPolicy") == "Always");
    spec.list("containers").iter().chain(sidecars).for_each(|c| add(&mut out, requests(c)));
    for container in initial {
        for (name, amount) in requests(container) {
            let held = out.entry(name).or_default();
            *held = amount.max(*held);
        }
    }
    add(&mut out, amounts(spec.members("overhead")));
    out
}

/// Returns a node's allocatable resources.
pub fn of_node(node: &Value) -> Amounts {
    let status = node.sub("status");
    let allocatable = status.members("allocatable");
    amounts(if allocatable.is_empty() { status.members("capacity") } else { allocatable })
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn pods_take_what_they_ask_for() {
        let pod = json::parse(
            br#"{"metadata":{"uid":"u"},"spec":{"nodeName":"n","overhead":{"cpu":"10m"},
            "containers":[{"resources":{"requests":{"cpu":"100m","memory":"1Ki"}}},{"resources":{"requests":{"cpu":1}}}],
            "initContainers":[{"resources":{"requests":{"memory":"2Ki"}}},{"restartPolicy":"Always","resources":{"requests":{"cpu":"5m"}}}]}}"#,
        )
        .unwrap();
        let asked = of_pod(&pod);
        assert_eq!((asked["cpu"], asked["memory"]), (1115, 2048 * 1000));
    }
}
