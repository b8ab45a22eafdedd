//! The deprecated `serviceOptions`.

use super::metadata::check_forbidden;
use super::services::contains;
use super::{Check, Write, deny};
use crate::api::objects::ServiceSpec;
use object::Value;

pub(super) fn validate(write: &Write<'_>, service: &Value, spec: &ServiceSpec<'_>) -> Check {
    let options = &write.tenant.spec.service_options;
    for (kind, is_allowed, reason) in [
        ("NodePort", options.allowed_services.node_port, "ForbiddenNodePort"),
        ("ExternalName", options.allowed_services.external_name, "ForbiddenExternalName"),
        ("LoadBalancer", options.allowed_services.load_balancer, "ForbiddenLoadBalancer"),
    ] {
        if spec.kind == Some(kind) && is_allowed == Some(false) {
            let message = format!(
                "{kind} service types are forbidden for the tenant: please, reach out to the system administrators"
            );
            return deny(reason, message);
        }
    }
    check_forbidden("service", options.forbidden(), service, |field, key, value| {
        options.additional_metadata.as_ref().is_some_and(|added| added.value(field, key) == value)
    })?;
    let Some(allowed) = options.external_ips.as_ref().map(|external| &external.allowed) else { return Ok(()) };
    match spec.external_ips.iter().find(|address| !allowed.iter().any(|cidr| contains(cidr, address) == Ok(true))) {
        Some(address) => deny(
            "ForbiddenExternalServiceIP",
            format!(
                "external IP {address} is forbidden for the current Tenant; the allowed CIDRs are [{}]",
                allowed.join(", ")
            ),
        ),
        None => Ok(()),
    }
}
