//! The configuration's `nodeMetadata`: labels and annotations of Nodes that tenant users may not change.

use crate::api::metadata::Field;
use crate::shared::Shared;
use crate::tenant::owners::{is_administrator, is_tenant_user};
use object::Value;
use runtime::admission::Request;

pub(super) fn validate(shared: &Shared, request: &Request<'_>, node: &Value) -> Result<(), String> {
    let configuration = shared.configuration();
    let Some(old) = request.old else { return Ok(()) };
    if super::namespaces::is_exempt(shared, request)
        || is_administrator(shared, request)
        || !is_tenant_user(shared, request)
    {
        return Ok(());
    }
    let Some(lists) = &configuration.check()?.node_metadata else { return Ok(()) };
    for (field, list) in Field::ALL.into_iter().zip([&lists.forbidden_labels, &lists.forbidden_annotations]) {
        let (old, new) = (field.of(old), field.of(node));
        for key in old.keys().chain(new.keys()) {
            if old.get(key) != new.get(key) && list.contains(key)? {
                return Err(format!(
                    "Unable to update node as some {field} are marked as forbidden by system administrator. {list}"
                ));
            }
        }
    }
    Ok(())
}
