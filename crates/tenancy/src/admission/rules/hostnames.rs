//! `enforce.ingress`: the hostnames of Ingresses, Routes and Gateway API objects.

use super::evaluation::Property;
use super::{Check, Write, deny};
use kinds::read::Read;
use object::Value;

const HOSTNAME: Property = Property::matched("ingress hostname", "ForbiddenIngressHostname", "hostnames");

pub(super) fn validate<'a>(write: &Write<'a>, object: &Value) -> Check {
    let kind = write.request.kind;
    let entries = |rule: &'a Value| match rule.sub("ingress") {
        ingress if ingress.strings("types").contains(&kind) => ingress.list("hostnames"),
        _ => &[],
    };
    let actions: Vec<&str> =
        write.rules.iter().filter(|rule| !entries(rule).is_empty()).map(|rule| rule.text("action")).collect();
    let hosts = hosts(kind, object.sub("spec"));
    // An empty hostname matches all traffic.
    for (path, _) in hosts.iter().filter(|(_, host)| host.is_empty()) {
        if actions.contains(&"audit") {
            write.audit(format!("empty hostname detected at {path} for {kind} by audit namespace rule"));
        }
        if actions.iter().any(|action| *action != "audit") {
            return deny(
                HOSTNAME.reason,
                format!("hostname is required at {path} because hostname rules target {kind}"),
            );
        }
    }
    hosts.iter().try_for_each(|(path, host)| write.evaluate(&HOSTNAME, host, path, entries).map(drop))
}

/// Returns each hostname with its path, and an empty one where a list has none.
fn hosts<'a>(kind: &str, spec: &'a Value) -> Vec<(String, &'a str)> {
    let each = |items: &'a [Value], path: &str, field: &str| -> Vec<(String, &'a str)> {
        let host = |(i, item): (usize, &'a Value)| {
            (path.replace("[]", &format!("[{i}]")), item.as_str().unwrap_or(item.text(field)).trim())
        };
        if items.is_empty() { vec![(path.to_owned(), "")] } else { items.iter().enumerate().map(host).collect() }
    };
    match kind {
        "Route" => vec![("spec.host".to_owned(), spec.text("host").trim())],
        "Gateway" | "ListenerSet" => each(spec.list("listeners"), "spec.listeners[].hostname", "hostname"),
        "Ingress" => {
            let tls = spec
                .list("tls")
                .iter()
                .enumerate()
                .flat_map(|(i, tls)| each(tls.list("hosts"), &format!("spec.tls[{i}].hosts[]"), ""));
            let rules = each(spec.list("rules"), "spec.rules[].host", "host");
            rules.into_iter().filter(|_| spec.has("rules") || !spec.has("tls")).chain(tls).collect()
        }
        _ => each(spec.list("hostnames"), "spec.hostnames[]", ""),
    }
}
