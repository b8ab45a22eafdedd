//! Node ports for the Services of a previous release.
//!
//! The server would choose them at random, and could choose one that another manifest specifies.

use crate::input::type_of;
use crate::repository::fields::list;
use object::Value;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The node ports that no manifest specifies, and no stored Service has.
#[derive(Default)]
pub(crate) struct Unused(BTreeSet<i64>);

impl Unused {
    pub fn new<'a>(objects: impl Iterator<Item = &'a Value>) -> Self {
        let mut unused = Unused((30_000..=32_767).collect());
        objects.for_each(|object| unused.remove(object));
        unused
    }

    /// Removes the node ports of an object, if it is a Service.
    pub fn remove(&mut self, object: &Value) {
        let Some(spec) = object.get("spec").filter(|_| is_service(object)) else { return };
        let ports = spec.get("ports").and_then(Value::as_array).unwrap_or_default();
        let specified = ports.iter().filter_map(|port| port.get("nodePort")).chain(spec.get("healthCheckNodePort"));
        for number in specified.filter_map(Value::as_int) {
            self.0.remove(&number);
        }
    }

    /// Returns a copy of a Service that leaves the server no node port to choose; `None` if it needs none.
    pub fn assign(&self, object: &Value) -> Option<Value> {
        let kind = object.str_at(&["spec", "type"]).filter(|_| is_service(object))?;
        let mut service = matches!(kind, "NodePort" | "LoadBalancer").then(|| object.clone())?;
        let spec = service.get_mut("spec")?;
        let mut numbers = self.0.iter().rev().copied();
        let mut fill = |parent: &mut Value, field: &str| {
            if matches!(parent.get(field), None | Some(Value::Null | Value::Int(0))) {
                parent.set_at(&[field], numbers.next().into());
            }
        };
        if kind == "LoadBalancer" && spec.str_at(&["externalTrafficPolicy"]) == Some("Local") {
            fill(spec, "healthCheckNodePort");
        }
        if spec.get("allocateLoadBalancerNodePorts") != Some(&Value::Bool(false)) {
            spec.get_mut("ports")?.as_array_mut()?.iter_mut().for_each(|port| fill(port, "nodePort"));
        }
        Some(service)
    }
}

/// Returns the node ports and the address that a Service requests, each after its field.
pub(crate) fn allocations(service: &Value) -> impl Iterator<Item = (String, String)> {
    let ports = list(service, &["spec", "ports"]).iter().enumerate().filter_map(|(index, port)| {
        let number = port.get("nodePort").and_then(Value::as_int).filter(|number| *number != 0)?;
        Some((format!("spec.ports[{index}].nodePort"), format!("the port {number}")))
    });
    let address = service.str_at(&["spec", "clusterIP"]).and_then(|text| text.parse::<IpAddr>().ok());
    ports.chain(address.map(|address| ("spec.clusterIP".to_owned(), format!("the address {address}"))))
}

pub(crate) fn is_service(object: &Value) -> bool {
    matches!(type_of(object), ("", _, "Service"))
}
