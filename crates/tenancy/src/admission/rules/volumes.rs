//! A PersistentVolumeClaim may name or select only the volumes of its own tenant.

use super::{Check, Write, deny};
use crate::index::TENANT_LABEL;
use client::resources::PERSISTENT_VOLUMES;
use kinds::read::Read;
use object::{Value, map};

const REASON: &str = "CrossTenantReference";

pub(super) fn mutate(write: &Write<'_>, claim: &mut Value) -> bool {
    let spec = claim.sub("spec");
    if !spec.has("selector") && spec.text("volumeName").is_empty() {
        return false;
    }
    let mut expressions = spec.sub("selector").list("matchExpressions").to_vec();
    expressions.retain(|expression| expression.text("key") != TENANT_LABEL);
    expressions.push(own_volumes(write));
    claim.remove_at(&["spec", "selector", "matchLabels", TENANT_LABEL]);
    claim.set_at(&["spec", "selector", "matchExpressions"], expressions.into());
    true
}

pub(super) async fn validate(write: &Write<'_>, claim: &Value) -> Check {
    let (spec, old) = (claim.sub("spec"), write.request.old);
    if old.is_none()
        && spec.has("selector")
        && !spec.sub("selector").list("matchExpressions").contains(&own_volumes(write))
    {
        return deny(
            REASON,
            format!(
                "PVC selector must include tenant selector expression {TENANT_LABEL:?} In [{:?}]",
                write.tenant.name()
            ),
        );
    }
    let name = spec.text("volumeName");
    if name.is_empty() || old.is_some_and(|old| old.sub("spec").text("volumeName") == name) {
        return Ok(());
    }
    let volume = match object::names::dns1123_subdomain(name).is_empty() {
        true => write.shared.client.api(&PERSISTENT_VOLUMES).find("", name).await?,
        false => None,
    };
    match volume.as_ref().map(|volume| volume.label(TENANT_LABEL)) {
        None => deny(REASON, "cannot create a PVC referring to a not yet existing PV"),
        Some(None) => deny(
            REASON,
            format!(
                "PersistentVolume {name} is missing the Tenant label ({TENANT_LABEL}), preventing a potential cross-tenant mount"
            ),
        ),
        Some(Some(tenant)) if tenant == write.tenant.name() => Ok(()),
        Some(Some(_)) => deny(REASON, format!("Preventing a cross-tenant mount for PersistentVolume {name}")),
    }
}

fn own_volumes(write: &Write<'_>) -> Value {
    map! { "key" => TENANT_LABEL, "operator" => "In", "values" => vec![write.tenant.name()] }.into()
}
