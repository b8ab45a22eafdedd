//! `enforce.services`: types, load balancer addresses, external names and node ports.

use super::evaluation::Property;
use super::{Check, Write, deny};
use kinds::net::Network;
use kinds::read::Read;
use object::Value;

const TYPE: Property = Property {
    message: |hit| hit.because(&format!("service type {:?} matched {:?}", hit.value, hit.rule())),
    ..Property::listed("service type", "ForbiddenServiceType", "service types")
};
const CIDR: Property = Property {
    matches: |entry, value| contains(entry.as_str().unwrap_or_default(), value),
    message: |hit| hit.because(&format!("{} is contained in {}", hit.value, hit.rule())),
    ..Property::listed("loadBalancer CIDR", "ForbiddenLoadBalancerCIDR", "CIDRs")
};
const EXTERNAL_NAME: Property = Property {
    message: |hit| hit.because(&format!("{:?} matched hostname rule {}", hit.value, hit.rule())),
    ..Property::matched("externalName hostname", "ForbiddenExternalName", "hostnames")
};
const NODE_PORT: Property = Property {
    matches: |range, port| {
        Ok(port.parse().is_ok_and(|port: i64| (range.int("from")..=range.int("to")).contains(&port)))
    },
    describe: |range| match (range.int("from"), range.int("to")) {
        (from, to) if from == to => from.to_string(),
        (from, to) => format!("{from}-{to}"),
    },
    message: |hit| hit.because(&format!("nodePort {} is within allowed range {}", hit.value, hit.rule())),
    ..Property::matched("nodePort", "ForbiddenNodePort", "ranges")
};

pub(super) fn validate(write: &Write<'_>, service: &Value) -> Check {
    let spec = service.sub("spec");
    let kind = spec.str_at(&["type"]).unwrap_or("ClusterIP");
    write.evaluate(&TYPE, kind, "spec.type", |rule| rule.sub("services").list("types"))?;
    if kind == "ExternalName" {
        let name = spec.text("externalName").trim_end_matches('.');
        write.evaluate(&EXTERNAL_NAME, name, "spec.externalName", |rule| {
            rule.sub("services").sub("externalNames").list("hostnames")
        })?;
    }
    if kind == "LoadBalancer" {
        let ranges = spec.strings("loadBalancerSourceRanges").into_iter().enumerate();
        let ranges = ranges.map(|(i, range)| (format!("spec.loadBalancerSourceRanges[{i}]"), range.to_owned()));
        let address =
            spec.str_at(&["loadBalancerIP"]).map(|address| ("spec.loadBalancerIP".to_owned(), address.to_owned()));
        let missing = "loadBalancer service requires spec.loadBalancerIP or spec.loadBalancerSourceRanges because loadBalancer CIDR constraints are enforced by namespace rule";
        check_all(write, &CIDR, ["loadBalancers", "cidrs"], address.into_iter().chain(ranges).collect(), missing)?;
    }
    let ports = spec.list("ports").iter().enumerate().filter(|(_, port)| port.int("nodePort") != 0);
    let ports: Vec<_> =
        ports.map(|(i, port)| (format!("spec.ports[{i}].nodePort"), port.int("nodePort").to_string())).collect();
    let allocates = kind == "NodePort"
        || kind == "LoadBalancer" && spec.get("allocateLoadBalancerNodePorts") != Some(&Value::Bool(false));
    if allocates || !ports.is_empty() {
        let missing =
            "service requires explicit spec.ports[*].nodePort because nodePort ranges are enforced by namespace rule";
        check_all(write, &NODE_PORT, ["nodePorts", "ports"], ports, missing)?;
    }
    Ok(())
}

/// Evaluates values with their paths. If a rule restricts the property, there must be at least one.
fn check_all<'a>(
    write: &Write<'a>,
    property: &Property,
    field: [&str; 2],
    values: Vec<(String, String)>,
    missing: &str,
) -> Check {
    let entries = |rule: &'a Value| rule.sub("services").sub(field[0]).list(field[1]);
    if values.is_empty() && write.rules.iter().any(|rule| !entries(rule).is_empty()) {
        return deny(property.reason, missing);
    }
    values.iter().try_for_each(|(path, value)| write.evaluate(property, value, path, entries).map(drop))
}

/// Parses a CIDR or a single address.
pub fn network(text: &str) -> Result<Network, String> {
    let text = text.trim();
    let length = if text.contains('/') {
        ""
    } else if text.contains(':') {
        "/128"
    } else {
        "/32"
    };
    Network::parse(&format!("{text}{length}")).ok_or_else(|| format!("{text:?} must be a valid IP or CIDR"))
}

/// Returns whether a CIDR contains an address or another CIDR.
pub(super) fn contains(outer: &str, inner: &str) -> Result<bool, String> {
    Ok(network(outer)?.covers(&network(inner)?))
}
