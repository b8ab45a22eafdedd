//! `nodeSelector`. It is enforced here too, because most clusters do not enable the PodNodeSelector admission plugin.

use super::{Check, Write, deny};
use crate::api::objects::PodSpec;
use object::Value;

pub(super) fn mutate(write: &Write<'_>, pod: &mut Value) -> bool {
    let selector = &write.tenant.spec.node_selector;
    for (key, value) in selector {
        pod.object_entry("spec").object_entry("nodeSelector").get_or_insert(key, || value.as_str().into());
    }
    !selector.is_empty()
}

pub(super) fn validate(write: &Write<'_>, pod: &PodSpec<'_>) -> Check {
    let mut required = write.tenant.spec.node_selector.iter();
    let conflicts = required.any(|(key, value)| pod.node_selector.get(key.as_str()) != Some(&value.as_str()));
    if conflicts && write.request.old.is_none() {
        return deny(
            "ForbiddenNodeSelector",
            "pod node label selector conflicts with its namespace node label selector",
        );
    }
    Ok(())
}
