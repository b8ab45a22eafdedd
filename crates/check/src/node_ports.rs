//! Node ports for the Services of a previous release.
//!
//! The server would choose them at random, and could choose one that another manifest specifies.

use crate::input::type_of;
use object::Value;
use std::collections::BTreeSet;

/// The node ports that no manifest specifies.
pub(crate) struct Unused(BTreeSet<i64>);

impl Unused {
    pub fn new<'a>(objects: impl Iterator<Item = &'a Value>) -> Self {
        let mut unused: BTreeSet<i64> = (30_000..=32_767).collect();
        for spec in objects.filter(|object| is_service(object)).filter_map(|service| service.get("spec")) {
            let ports = spec.get("ports").and_then(Value::as_array).unwrap_or_default();
            let specified = ports.iter().filter_map(|port| port.get("nodePort")).chain(spec.get("healthCheckNodePort"));
            for number in specified.filter_map(Value::as_int) {
                unused.remove(&number);
            }
        }
        Unused(unused)
    }

    /// Returns a copy of a Service that leaves the server no node port to choose; `None` if it needs none.
    pub fn assign(&mut self, object: &Value) -> Option<Value> {
        let kind = object.str_at(&["spec", "type"]).filter(|_| is_service(object))?;
        let mut service = matches!(kind, "NodePort" | "LoadBalancer").then(|| object.clone())?;
        let spec = service.get_mut("spec")?;
        if kind == "LoadBalancer" && spec.str_at(&["externalTrafficPolicy"]) == Some("Local") {
            self.fill(spec, "healthCheckNodePort");
        }
        if spec.get("allocateLoadBalancerNodePorts") != Some(&Value::Bool(false)) {
            spec.get_mut("ports")?.as_array_mut()?.iter_mut().for_each(|port| self.fill(port, "nodePort"));
        }
        Some(service)
    }

    fn fill(&mut self, parent: &mut Value, field: &str) {
        if matches!(parent.get(field), None | Some(Value::Null | Value::Int(0))) {
            parent.set_at(&[field], self.0.pop_last().into());
        }
    }
}

fn is_service(object: &Value) -> bool {
    matches!(type_of(object), ("", _, "Service"))
}
