//! `nodeSelector`. It is enforced here too, because most clusters do not enable the PodNodeSelector admission plugin.

use super::{Check, Write, deny};
use kinds::read::Read;
use object::Value;

pub(super) fn mutate(write: &Write<'_>, pod: &mut Value) -> bool {
    let selector = write.spec.members("nodeSelector");
    for (key, value) in selector.iter() {
        pod.object_entry("spec").object_entry("nodeSelector").get_or_insert(key, || value.clone());
    }
    !selector.is_empty()
}

pub(super) fn validate(write: &Write<'_>, pod: &Value) -> Check {
    let conflicts = write
        .spec
        .members("nodeSelector")
        .iter()
        .any(|(key, value)| pod.at(&["spec", "nodeSelector", key]) != Some(value));
    if conflicts && write.request.old.is_none() {
        return deny(
            "ForbiddenNodeSelector",
            "pod node label selector conflicts with its namespace node label selector",
        );
    }
    Ok(())
}
