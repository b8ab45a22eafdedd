//! The resource requests and host ports of Pods, and the allocatable resources of nodes.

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

/// Returns a Pod's requests: the sum of its containers, or its largest init container if that is more. A request of the
/// Pod itself takes precedence.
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
    out.extend(requests(spec));
    add(&mut out, amounts(spec.members("overhead")));
    out
}

/// Returns a node's allocatable resources.
pub fn of_node(node: &Value) -> Amounts {
    let status = node.sub("status");
    let allocatable = status.members("allocatable");
    amounts(if allocatable.is_empty() { status.members("capacity") } else { allocatable })
}

/// A port of a node that a container listens on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HostPort {
    number: i64,
    protocol: String,
    /// Empty for all addresses of the node.
    address: String,
}

impl HostPort {
    /// Returns the host ports of a Pod's containers and sidecars.
    pub fn of_pod(pod: &Value) -> Vec<HostPort> {
        let spec = pod.sub("spec");
        let sidecars = spec.list("initContainers").iter().filter(|it| it.text("restartPolicy") == "Always");
        let ports = spec.list("containers").iter().chain(sidecars).flat_map(|container| container.list("ports"));
        let host_port = |port: &Value| HostPort {
            number: port.int("hostPort"),
            protocol: port.text("protocol").to_owned(),
            address: Some(port.text("hostIP")).filter(|it| *it != "0.0.0.0").unwrap_or_default().to_owned(),
        };
        ports.filter(|port| port.int("hostPort") > 0).map(host_port).collect()
    }

    pub fn conflicts_with(&self, other: &HostPort) -> bool {
        (self.number, &self.protocol) == (other.number, &other.protocol)
            && (self.address.is_empty() || other.address.is_empty() || self.address == other.address)
    }
}

/// The resources that a Pod occupies on its node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Footprint {
    pub requests: Amounts,
    pub ports: Vec<HostPort>,
}

impl Footprint {
    pub fn of(pod: &Value) -> Self {
        Footprint { requests: of_pod(pod), ports: HostPort::of_pod(pod) }
    }
}

/// The resources that the Pods of a node occupy.
#[derive(Debug, Default)]
pub struct Usage {
    pub pods: u32,
    pub requests: Amounts,
    pub ports: Vec<HostPort>,
}

/// A resource that a node lacks for a Pod.
#[derive(Debug, PartialEq, Eq)]
pub enum Shortage<'f> {
    Port,
    Pods,
    Resource(&'f str),
}

impl Usage {
    pub fn add(&mut self, pod: &Footprint) {
        self.pods += 1;
        pod.requests.iter().for_each(|(name, amount)| *self.requests.entry(name.clone()).or_default() += amount);
        self.ports.extend_from_slice(&pod.ports);
    }

    pub fn remove(&mut self, pod: &Footprint) {
        self.pods -= 1;
        pod.requests.iter().for_each(|(name, amount)| *self.requests.entry(name.clone()).or_default() -= amount);
        for port in &pod.ports {
            if let Some(index) = self.ports.iter().position(|used| used == port) {
                self.ports.swap_remove(index);
            }
        }
    }

    /// Returns the resources that a node with this usage lacks for one more Pod. A taken port hides the other
    /// shortages.
    pub fn shortages<'f>(&self, pod: &'f Footprint, allocatable: &Amounts) -> Vec<Shortage<'f>> {
        if pod.ports.iter().any(|port| self.ports.iter().any(|used| used.conflicts_with(port))) {
            return vec![Shortage::Port];
        }
        let is_full = allocatable.get("pods").is_some_and(|most| most / 1000 <= i128::from(self.pods));
        let left = |name: &str| allocatable.get(name).unwrap_or(&0) - self.requests.get(name).unwrap_or(&0);
        let lacking = pod.requests.iter().filter(|(name, amount)| **amount > 0 && left(name) < **amount);
        is_full.then_some(Shortage::Pods).into_iter().chain(lacking.map(|(name, _)| Shortage::Resource(name))).collect()
    }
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
        let mut whole = pod.clone();
        whole.set_at(&["spec", "resources", "requests", "cpu"], "4".into());
        assert_eq!((of_pod(&whole)["cpu"], of_pod(&whole)["memory"]), (4010, 2048 * 1000));
    }
}
