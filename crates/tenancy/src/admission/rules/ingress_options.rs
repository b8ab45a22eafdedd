//! `ingressOptions`: allowed hostnames, wildcards and collisions.

use super::{Check, Write, deny};
use crate::api::discovery;
use crate::api::matching::{describe_allowed, is_allowed};
use client::{ListParams, Resource};
use kinds::read::Read;
use object::Value;
use std::collections::BTreeSet;

const INGRESSES: Resource = Resource::known("networking.k8s.io", "v1", "ingresses", "Ingress", true);

pub(super) async fn validate(write: &Write<'_>, ingress: &Value) -> Check {
    let options = write.spec.sub("ingressOptions");
    for host in ingress.sub("spec").list("rules").iter().map(|rule| rule.text("host")) {
        if let Some(allowed) = options.get("allowedHostnames") {
            if host.is_empty() {
                return deny(
                    "IngressHostnameEmpty",
                    format!("empty hostname is not allowed for the current Tenant: {}", describe_allowed(allowed)),
                );
            }
            if !is_allowed(allowed, host)? {
                return deny(
                    "IngressHostnameNotValid",
                    format!("Hostnames [{host}] are not valid for the current Tenant: {}", describe_allowed(allowed)),
                );
            }
        }
        if host.starts_with('*') && !options.flag("allowWildcardHostnames") {
            return deny("WildcardDenied", format!("Wildcard denied for tenant {}", write.tenant.name()));
        }
    }
    check_collisions(write, ingress, options.text("hostnameCollisionScope")).await
}

async fn check_collisions(write: &Write<'_>, ingress: &Value, scope: &str) -> Check {
    let (request, tenancy) = (write.request, &write.shared.tenancy);
    let added = &routes(ingress) - &request.old.map(routes).unwrap_or_default();
    let namespaces = match scope {
        _ if added.is_empty() => Vec::new(),
        "Namespace" => vec![request.namespace.to_owned()],
        "Tenant" => {
            tenancy.all_namespaces(write.tenant.name()).iter().map(|namespace| namespace.name().to_owned()).collect()
        }
        "Cluster" => vec![String::new()],
        _ => Vec::new(),
    };
    for namespace in namespaces {
        for other in discovery::list(&write.shared.client, &INGRESSES, &namespace, ListParams::default()).await? {
            let competes = (other.namespace(), other.name()) != (request.namespace, request.name)
                && tenancy.tenant_of(other.namespace()).is_some();
            if let Some((host, _)) = routes(&other).intersection(&added).next().filter(|_| competes) {
                return deny(
                    "IngressHostnameCollision",
                    format!(
                        "hostname {host} is already used across the cluster: please, reach out to the system administrators"
                    ),
                );
            }
        }
    }
    Ok(())
}

/// Returns the pairs of host and path.
fn routes(ingress: &Value) -> BTreeSet<(&str, &str)> {
    let rules = ingress.sub("spec").list("rules").iter();
    rules
        .flat_map(|rule| rule.sub("http").list("paths").iter().map(|path| (rule.text("host"), path.text("path"))))
        .collect()
}
