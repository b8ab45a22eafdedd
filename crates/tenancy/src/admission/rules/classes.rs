//! Allowed and default storage, priority, runtime, ingress, gateway and device classes.

use super::{Check, Write, deny};
use crate::api::objects::DeviceClaimSpec;
use crate::api::tenant::read_spec;
use crate::shared::classes::{Class, DEVICE, GATEWAY, INGRESS, PRIORITY, RUNTIME, STORAGE};
use kinds::read::Read;
use object::Value;
use std::sync::Arc;

/// How a kind refers to a class.
struct Reference {
    class: &'static Class,
    /// The field of `spec`.
    field: &'static str,
    /// The older annotation with the same meaning; empty if there is none.
    annotation: &'static str,
    /// Whether an object without a class is rejected.
    is_required: bool,
    reason: &'static str,
}

const POD: [Reference; 2] = [
    Reference {
        class: &PRIORITY,
        field: "priorityClassName",
        annotation: "",
        is_required: false,
        reason: "ForbiddenPriorityClass",
    },
    Reference {
        class: &RUNTIME,
        field: "runtimeClassName",
        annotation: "",
        is_required: false,
        reason: "ForbiddenRuntimeClass",
    },
];
const CLAIM: Reference = Reference {
    class: &STORAGE,
    field: "storageClassName",
    annotation: "volume.beta.kubernetes.io/storage-class",
    is_required: true,
    reason: "ForbiddenStorageClass",
};
const INGRESS_CLASS: Reference = Reference {
    class: &INGRESS,
    field: "ingressClassName",
    annotation: "kubernetes.io/ingress.class",
    is_required: true,
    reason: "ForbiddenIngressClass",
};
const GATEWAY_CLASS: Reference = Reference {
    class: &GATEWAY,
    field: "gatewayClassName",
    annotation: "",
    is_required: true,
    reason: "ForbiddenGatewayClass",
};
const DEVICE_CLASS: Reference =
    Reference { class: &DEVICE, field: "devices", annotation: "", is_required: false, reason: "ForbiddenDeviceClass" };

/// Sets the tenant's default class on an object that has none, or that has the cluster's default.
pub(super) async fn mutate(write: &Write<'_>, object: &mut Value) -> Check<bool> {
    let mut changed = false;
    for reference in references(write) {
        let default = reference.class.restriction(write.tenant).map_or("", |restriction| restriction.default.as_str());
        if default.is_empty() {
            continue;
        }
        if let Some(name) = reference.names(object)?.first()
            && (*name == default
                || !find(write, reference, name).await?.is_some_and(|class| is_cluster_default(&class)))
        {
            continue;
        }
        match object.annotation(reference.annotation) {
            Some(_) if !object.sub("spec").has(reference.field) => {
                object.set_at(&["metadata", "annotations", reference.annotation], default.into())
            }
            _ => object.set_at(&["spec", reference.field], default.into()),
        }
        // The Priority admission plugin has already resolved the previous class.
        if reference.class.name == PRIORITY.name {
            let class = find(write, reference, default)
                .await?
                .ok_or_else(|| format!("failed to assign tenant default Priority Class: {default:?} not found"))?;
            object.set_at(&["spec", "priority"], class.int("value").into());
            object.set_at(
                &["spec", "preemptionPolicy"],
                class.str_at(&["preemptionPolicy"]).unwrap_or("PreemptLowerPriority").into(),
            );
        }
        changed = true;
    }
    Ok(changed)
}

pub(super) async fn validate(write: &Write<'_>, object: &Value) -> Check {
    for reference in references(write) {
        let class = reference.class;
        let Some(restriction) = class.restriction(write.tenant) else { continue };
        let names = reference.names(object)?;
        if names.is_empty() && reference.is_required {
            return deny(reference.reason, format!("A valid {} Class must be used: {restriction}", class.name));
        }
        for name in names {
            let must_exist = [GATEWAY.name, DEVICE.name].contains(&class.name);
            if !must_exist && class.allows(restriction, name, None)? {
                continue;
            }
            match find(write, reference, name).await? {
                Some(found) if class.allows(restriction, name, Some(&found))? => {}
                None if must_exist => return deny(reference.reason, format!("{}Class {name:?} not found", class.name)),
                _ => {
                    return deny(
                        reference.reason,
                        format!("{} Class {name} is forbidden for the current Tenant: {restriction}", class.name),
                    );
                }
            }
        }
    }
    Ok(())
}

/// Returns the references to check. The classes of Pods and claims are immutable.
fn references(write: &Write<'_>) -> &'static [Reference] {
    match (write.request.group, write.request.resource, write.request.old) {
        ("", "pods", None) => &POD,
        ("", "persistentvolumeclaims", None) => &[CLAIM],
        ("networking.k8s.io", "ingresses", _) => &[INGRESS_CLASS],
        ("gateway.networking.k8s.io", "gateways", _) => &[GATEWAY_CLASS],
        ("resource.k8s.io", "resourceclaims" | "resourceclaimtemplates", None) => &[DEVICE_CLASS],
        _ => &[],
    }
}

impl Reference {
    /// Returns every class that an object names.
    fn names<'a>(&self, object: &'a Value) -> Check<Vec<&'a str>> {
        if self.class.name == DEVICE.name {
            return Ok(read_spec::<DeviceClaimSpec<'_>>(object)?.classes());
        }
        // An empty storage class is a choice: it disables dynamic provisioning.
        let names = [object.str_at(&["spec", self.field]), object.annotation(self.annotation)].into_iter().flatten();
        Ok(names.filter(|name| !name.is_empty() || self.class.name == STORAGE.name).collect())
    }
}

async fn find(write: &Write<'_>, reference: &Reference, name: &str) -> Check<Option<Arc<Value>>> {
    Ok(Box::pin(write.shared.classes.get(&write.shared.client, reference.class, name)).await?)
}

fn is_cluster_default(class: &Value) -> bool {
    let annotations = ["storageclass.kubernetes.io/is-default-class", "ingressclass.kubernetes.io/is-default-class"];
    class.flag("globalDefault") || annotations.iter().any(|key| class.annotation(key) == Some("true"))
}
