//! `enforce.ingress`: the hostnames of Ingresses, Routes and Gateway API objects.

use super::evaluation::Property;
use super::{Check, Write, deny};
use crate::api::matching::Matcher;
use crate::api::objects::{IngressSpec, RouteSpec};
use crate::api::rule::{Action, Enforce};
use crate::api::tenant::read_spec;
use object::Value;

const HOSTNAME: Property<Matcher> = Property::matched("ingress hostname", "ForbiddenIngressHostname", "hostnames");

pub(super) fn validate<'a>(write: &Write<'a>, object: &Value) -> Check {
    let kind = write.request.kind;
    let entries = |rule: &'a Enforce| -> &'a [Matcher] {
        if rule.ingress.types.iter().any(|it| it == kind) { &rule.ingress.hostnames } else { &[] }
    };
    let actions: Vec<Action> = write.enforced().filter(|rule| !entries(rule).is_empty()).map(|it| it.action).collect();
    if actions.is_empty() {
        return Ok(());
    }
    let hosts = hosts(kind, object)?;
    // An empty hostname matches all traffic.
    for (path, _) in hosts.iter().filter(|(_, host)| host.is_empty()) {
        if actions.contains(&Action::Audit) {
            write.audit(format!("empty hostname detected at {path} for {kind} by audit namespace rule"));
        }
        if actions.iter().any(|action| *action != Action::Audit) {
            return deny(
                HOSTNAME.reason,
                format!("hostname is required at {path} because hostname rules target {kind}"),
            );
        }
    }
    hosts.iter().try_for_each(|(path, host)| write.evaluate(&HOSTNAME, host, path, entries).map(drop))
}

/// Returns each hostname with its path, and an empty one where a list has none.
fn hosts<'a>(kind: &str, object: &'a Value) -> Check<Vec<(String, &'a str)>> {
    let each = |hosts: Vec<&'a str>, path: &str| -> Vec<(String, &'a str)> {
        let host = |(i, host): (usize, &'a str)| (path.replace("[]", &format!("[{i}]")), host.trim());
        if hosts.is_empty() { vec![(path.to_owned(), "")] } else { hosts.into_iter().enumerate().map(host).collect() }
    };
    if kind == "Ingress" {
        let IngressSpec { rules, tls } = read_spec(object)?;
        let has_only_tls = rules.is_none() && tls.is_some();
        let rules = each(rules.iter().flatten().map(|rule| rule.host).collect(), "spec.rules[].host");
        let tls = tls.into_iter().flatten().enumerate();
        let tls = tls.flat_map(|(i, tls)| each(tls.hosts, &format!("spec.tls[{i}].hosts[]")));
        return Ok(rules.into_iter().filter(|_| !has_only_tls).chain(tls).collect());
    }
    let spec: RouteSpec<'_> = read_spec(object)?;
    Ok(match kind {
        "Route" => each(vec![spec.host], "spec.host"),
        "Gateway" | "ListenerSet" => {
            each(spec.listeners.iter().map(|it| it.hostname).collect(), "spec.listeners[].hostname")
        }
        _ => each(spec.hostnames, "spec.hostnames[]"),
    })
}
