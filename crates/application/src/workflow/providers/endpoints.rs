//! The addresses at which a Service or an Ingress can be reached, in the format of `vela/query`.

use object::{Map, Value, map};

use super::{field, items, string};

/// Returns the endpoints of a live object. A NodePort Service uses an address of one of `nodes`.
pub fn of(object: &Value, nodes: &[Value]) -> Vec<Map> {
    if string(object, &["kind"]) == "Ingress" { of_ingress(object) } else { of_service(object, nodes) }
}

fn of_service(service: &Value, nodes: &[Value]) -> Vec<Map> {
    let name = format!("{}.{}", service.name(), service.namespace());
    let (hosts, number, is_inner): (Vec<&str>, _, _) = match string(service, &["spec", "type"]) {
        "LoadBalancer" => {
            let balancers = items(service, &["status", "loadBalancer", "ingress"]).iter();
            (
                balancers.flat_map(|one| [one.str_at(&["hostname"]), one.str_at(&["ip"])]).flatten().collect(),
                "port",
                false,
            )
        }
        "NodePort" => {
            let addresses = || nodes.iter().flat_map(|node| items(node, &["status", "addresses"]));
            let first = |kind| addresses().find(|address| string(address, &["type"]) == kind)?.str_at(&["address"]);
            (vec![first("ExternalIP").or(first("InternalIP")).unwrap_or_default()], "nodePort", false)
        }
        _ => (vec![&name], "port", true),
    };
    let mut endpoints = Vec::new();
    for port in items(service, &["spec", "ports"]) {
        let protocol = match field(port, "port").as_int() {
            Some(80 | 8080) => "http",
            Some(443) => "https",
            Some(3306) => "mysql",
            Some(6379) => "redis",
            _ => "",
        };
        endpoints.extend(hosts.iter().map(|host| {
            map! {
                "host" => *host,
                "port" => field(port, number).clone(),
                "portName" => string(port, &["name"]),
                "protocol" => string(port, &["protocol"]),
                "appProtocol" => protocol,
                "inner" => is_inner,
            }
        }));
    }
    endpoints
}

fn of_ingress(ingress: &Value) -> Vec<Map> {
    let mut endpoints = Vec::new();
    for rule in items(ingress, &["spec", "rules"]) {
        let mut certificates = items(ingress, &["spec", "tls"]).iter().map(|tls| items(tls, &["hosts"]));
        let is_encrypted = certificates.any(|hosts| hosts.is_empty() || hosts.contains(field(rule, "host")));
        let (protocol, usual) = if is_encrypted { ("https", 443_i64) } else { ("http", 80) };
        let port =
            ingress.annotation(&format!("ingress.controller/{protocol}-port")).and_then(|port| port.parse().ok());
        endpoints.extend(items(rule, &["http", "paths"]).iter().map(|path| {
            map! {
                "host" => rule.str_at(&["host"]).or(ingress.annotation("ingress.controller/host")).unwrap_or_default(),
                "port" => port.unwrap_or(usual),
                "portName" => "",
                "path" => string(path, &["path"]),
                "protocol" => "TCP",
                "appProtocol" => protocol,
                "inner" => false,
            }
        }));
    }
    endpoints
}
