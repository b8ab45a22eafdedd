//! `ingressOptions`: allowed hostnames and wildcards.

use super::{Check, Write, deny};
use crate::api::objects::IngressSpec;

pub(super) fn validate(write: &Write<'_>, ingress: &IngressSpec<'_>) -> Check {
    let options = &write.tenant.spec.ingress_options;
    for host in ingress.rules.iter().flatten().map(|rule| rule.host) {
        if let Some(allowed) = &options.allowed_hostnames {
            if host.is_empty() {
                return deny(
                    "IngressHostnameEmpty",
                    format!("empty hostname is not allowed for the current Tenant: {allowed}"),
                );
            }
            if !allowed.contains(host)? {
                return deny(
                    "IngressHostnameNotValid",
                    format!("Hostnames [{host}] are not valid for the current Tenant: {allowed}"),
                );
            }
        }
        if host.starts_with('*') && !options.allow_wildcard_hostnames {
            return deny("WildcardDenied", format!("Wildcard denied for tenant {}", write.tenant.name()));
        }
    }
    Ok(())
}
