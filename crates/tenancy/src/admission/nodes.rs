//! The configuration's `nodeMetadata`: labels and annotations of Nodes that tenant users may not change.

use crate::api::labels::METADATA;
use crate::api::matching::{describe_denied, is_denied};
use crate::shared::Shared;
use crate::tenant::owners::is_tenant_user;
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;

pub(super) fn validate(shared: &Shared, request: &Request<'_>, node: &Value) -> Result<(), String> {
    let configuration = shared.configuration();
    let (Some(old), Some(restrictions)) = (request.old, configuration.spec().get("nodeMetadata")) else {
        return Ok(());
    };
    if super::namespaces::is_exempt(shared, request)
        || shared.is_administrator(request)
        || !is_tenant_user(shared, request)
    {
        return Ok(());
    }
    for (field, list) in
        METADATA.into_iter().zip(["forbiddenLabels", "forbiddenAnnotations"].map(|key| restrictions.sub(key)))
    {
        let (old, new) = (old.sub("metadata").members(field), node.sub("metadata").members(field));
        for key in old.keys().chain(new.keys()) {
            if old.get(key) != new.get(key) && is_denied(list, key)? {
                return Err(format!(
                    "Unable to update node as some {field} are marked as forbidden by system administrator. {}",
                    describe_denied(list)
                ));
            }
        }
    }
    Ok(())
}
