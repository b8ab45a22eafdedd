//! A PersistentVolumeClaim may name or select only the volumes of its own tenant.

use super::{Check, Write, deny};
use crate::api::objects::{ClaimSpec, Expression};
use crate::api::tenant::read_spec;
use crate::index::TENANT_LABEL;
use client::resources::PERSISTENT_VOLUMES;
use object::Value;
use runtime::internal::typed;

const REASON: &str = "CrossTenantReference";

pub(super) fn mutate(write: &Write<'_>, claim: &mut Value) -> Check<bool> {
    let spec: ClaimSpec = read_spec(claim)?;
    if spec.selector.is_none() && spec.volume_name.is_empty() {
        return Ok(false);
    }
    let mut expressions = spec.selector.unwrap_or_default().match_expressions;
    expressions.retain(|expression| expression.key != TENANT_LABEL);
    expressions.push(own_volumes(write));
    claim.remove_at(&["spec", "selector", "matchLabels", TENANT_LABEL]);
    claim.set_at(&["spec", "selector", "matchExpressions"], typed::write(&expressions));
    Ok(true)
}

pub(super) async fn validate(write: &Write<'_>, claim: &Value) -> Check {
    let (spec, old) = (read_spec::<ClaimSpec>(claim)?, write.request.old.map(read_spec::<ClaimSpec>).transpose()?);
    if old.is_none() && spec.selector.is_some_and(|it| !it.match_expressions.contains(&own_volumes(write))) {
        return deny(
            REASON,
            format!(
                "PVC selector must include tenant selector expression {TENANT_LABEL:?} In [{:?}]",
                write.tenant.name()
            ),
        );
    }
    let name = spec.volume_name.as_str();
    if name.is_empty() || old.is_some_and(|old| old.volume_name == name) {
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

fn own_volumes(write: &Write<'_>) -> Expression {
    Expression { key: TENANT_LABEL.to_owned(), operator: "In".to_owned(), values: vec![write.tenant.name().to_owned()] }
}
