//! The deprecated `serviceOptions`.

use super::metadata::check_forbidden;
use super::services::contains;
use super::{Check, Write, deny};
use kinds::read::Read;
use object::Value;

pub(super) fn validate(write: &Write<'_>, service: &Value) -> Check {
    let (options, spec) = (write.spec.sub("serviceOptions"), service.sub("spec"));
    for (kind, field, reason) in [
        ("NodePort", "nodePort", "ForbiddenNodePort"),
        ("ExternalName", "externalName", "ForbiddenExternalName"),
        ("LoadBalancer", "loadBalancer", "ForbiddenLoadBalancer"),
    ] {
        if spec.text("type") == kind && options.at(&["allowedServices", field]) == Some(&Value::Bool(false)) {
            return deny(
                reason,
                format!(
                    "{kind} service types are forbidden for the tenant: please, reach out to the system administrators"
                ),
            );
        }
    }
    check_forbidden("service", options, service, &[options.sub("additionalMetadata")])?;
    let Some(allowed) = options.get("externalIPs").map(|external| external.strings("allowed")) else { return Ok(()) };
    match spec
        .strings("externalIPs")
        .into_iter()
        .find(|address| !allowed.iter().any(|cidr| contains(cidr, address) == Ok(true)))
    {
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
