//! StorageObjectInUseProtection and PersistentVolumeClaimResize.

use super::{Plugin, RequestAttributes};
use crate::api::response::Outcome;
use kinds::admission::additions;
use kinds::quantity::Quantity;
use object::Value;

/// Adds the finalizer that protects a new PersistentVolume or PVC while it is in use.
pub(super) fn protect(attributes: RequestAttributes<'_>, object: &mut Value, finalizer: &str) {
    if attributes.creates() && attributes.has(Plugin::StorageObjectInUseProtection) {
        additions::protect(object, finalizer);
    }
}

/// Rejects the expansion of a PVC whose StorageClass does not allow it.
pub(super) async fn check_resize(attributes: RequestAttributes<'_>, claim: &Value) -> Outcome<()> {
    let Some(old) =
        attributes.old.filter(|_| attributes.updates() && attributes.has(Plugin::PersistentVolumeClaimResize))
    else {
        return Ok(());
    };
    let size = |claim: &Value| {
        let text = claim.str_at(&["spec", "resources", "requests", "storage"]);
        text.and_then(|t| Quantity::parse(t).ok()).unwrap_or(Quantity::of_integer(0))
    };
    if size(claim) <= size(old) {
        return Ok(());
    }
    if old.str_at(&["status", "phase"]) != Some("Bound") {
        return Err(attributes.forbid(claim, "only bound persistent volume claims can be expanded"));
    }
    let named = |claim: &Value| {
        let old = claim.str_at(&["metadata", "annotations", "volume.beta.kubernetes.io/storage-class"]);
        old.or(claim.str_at(&["spec", "storageClassName"])).unwrap_or_default().to_owned()
    };
    let class = named(claim);
    let grows = if class.is_empty() || class != named(old) {
        false
    } else {
        let class = attributes.get(&format!("/registry/storageclasses/{class}")).await?;
        class.is_some_and(|c| c.get("allowVolumeExpansion").and_then(Value::as_bool) == Some(true))
    };
    if grows {
        return Ok(());
    }
    let why = "only dynamically provisioned pvc can be resized and the storageclass that provisions the pvc must support resize";
    Err(attributes.forbid(claim, why))
}
