//! `ingressOptions`: allowed hostnames and wildcards.

use super::{Check, Write, deny};
use crate::api::matching::{describe_allowed, is_allowed};
use kinds::read::Read;
use object::Value;

pub(super) fn validate(write: &Write<'_>, ingress: &Value) -> Check {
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
    Ok(())
}
