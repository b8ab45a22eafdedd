//! `enforce.services`: types, load balancer addresses, external names and node ports.

use super::evaluation::Property;
use super::{Check, Write, deny};
use crate::api::matching::Matcher;
use crate::api::objects::ServiceSpec;
use crate::api::rule::{Enforce, PortRange};
use kinds::net::Network;

const TYPE: Property<String> = Property {
    message: |hit| hit.because(&format!("service type {:?} matched {:?}", hit.value, hit.rule())),
    ..Property::listed("service type", "ForbiddenServiceType", "service types")
};
const CIDR: Property<String> = Property {
    matches: |entry, value| contains(entry, value),
    message: |hit| hit.because(&format!("{} is contained in {}", hit.value, hit.rule())),
    ..Property::listed("loadBalancer CIDR", "ForbiddenLoadBalancerCIDR", "CIDRs")
};
const EXTERNAL_NAME: Property<Matcher> = Property {
    message: |hit| hit.because(&format!("{:?} matched hostname rule {}", hit.value, hit.rule())),
    ..Property::matched("externalName hostname", "ForbiddenExternalName", "hostnames")
};
const NODE_PORT: Property<PortRange> = Property {
    name: "nodePort",
    reason: "ForbiddenNodePort",
    plural: "ranges",
    matches: |range, port| Ok(port.parse().is_ok_and(|port: i64| (range.from..=range.to).contains(&port))),
    describe: |PortRange { from, to }| if from == to { from.to_string() } else { format!("{from}-{to}") },
    message: |hit| hit.because(&format!("nodePort {} is within allowed range {}", hit.value, hit.rule())),
};

pub(super) fn validate(write: &Write<'_>, spec: &ServiceSpec<'_>) -> Check {
    let kind = spec.kind.unwrap_or("ClusterIP");
    write.evaluate(&TYPE, kind, "spec.type", |rule| &rule.services.types)?;
    if kind == "ExternalName" {
        let name = spec.external_name.trim_end_matches('.');
        write.evaluate(&EXTERNAL_NAME, name, "spec.externalName", |rule| &rule.services.external_names.hostnames)?;
    }
    if kind == "LoadBalancer" {
        let ranges = spec.load_balancer_source_ranges.iter().enumerate();
        let ranges = ranges.map(|(i, range)| (format!("spec.loadBalancerSourceRanges[{i}]"), (*range).to_owned()));
        let address = spec.load_balancer_ip.map(|address| ("spec.loadBalancerIP".to_owned(), address.to_owned()));
        let missing = "loadBalancer service requires spec.loadBalancerIP or spec.loadBalancerSourceRanges because loadBalancer CIDR constraints are enforced by namespace rule";
        check_all(
            write,
            &CIDR,
            |rule| &rule.services.load_balancers.cidrs,
            address.into_iter().chain(ranges).collect(),
            missing,
        )?;
    }
    let ports = spec.ports.iter().enumerate().filter(|(_, port)| port.node_port != 0);
    let ports: Vec<_> =
        ports.map(|(i, port)| (format!("spec.ports[{i}].nodePort"), port.node_port.to_string())).collect();
    let allocates =
        kind == "NodePort" || kind == "LoadBalancer" && spec.allocate_load_balancer_node_ports != Some(false);
    if allocates || !ports.is_empty() {
        let missing =
            "service requires explicit spec.ports[*].nodePort because nodePort ranges are enforced by namespace rule";
        check_all(write, &NODE_PORT, |rule| &rule.services.node_ports.ports, ports, missing)?;
    }
    Ok(())
}

/// Evaluates values with their paths. If a rule restricts the property, there must be at least one.
fn check_all<'a, T: 'a>(
    write: &Write<'a>,
    property: &Property<T>,
    entries: fn(&Enforce) -> &Vec<T>,
    values: Vec<(String, String)>,
    missing: &str,
) -> Check {
    if values.is_empty() && write.enforced().any(|rule| !entries(rule).is_empty()) {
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
