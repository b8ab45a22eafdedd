//! `namespaceOptions`: added, forbidden and required metadata of namespaces.

use super::metadata::check_forbidden;
use super::{Check, Write, deny};
use crate::api::labels::NAME;
use crate::api::matching::regex;
use crate::api::subject::is_superuser;
use crate::index::TENANT_LABEL;
use crate::tenant::metadata::{apply_to_namespace, entries, of_namespace};
use crate::tenant::owners::{is_owner, is_tenant_user};
use kinds::read::Read;
use object::Value;

pub(super) fn mutate(write: &Write<'_>, namespace: &mut Value) -> Result<bool, String> {
    let before = namespace.sub("metadata").clone();
    apply_to_namespace(write.tenant, &write.rules, &of_namespace(write.tenant, namespace)?, namespace);
    Ok(before != *namespace.sub("metadata"))
}

pub(super) fn validate(write: &Write<'_>, namespace: &Value) -> Check {
    let Write { shared, request, tenant, .. } = *write;
    if is_superuser(request) {
        return Ok(());
    }
    let options = write.spec.sub("namespaceOptions");
    let (old, new) = (request.old.unwrap_or(&Value::Null).sub("metadata"), namespace.sub("metadata"));
    let is_changed = |field, key| old.at(&[field, key]) != new.at(&[field, key]);
    let mut declared = of_namespace(tenant, namespace)?;
    declared.set_at(&["labels", NAME], namespace.name().into());
    declared.set_at(&["labels", TENANT_LABEL], tenant.name().into());
    // Writes to subresources can change metadata and are not mutated.
    for (field, key, value) in entries(&declared).filter(|_| request.old.is_some()) {
        if is_changed(field, key) && new.at(&[field, key]) != Some(value) && !request.subresource.is_empty() {
            return deny(
                "ForbiddenMetadata",
                format!("the {} {key} is enforced via tenant, cannot be updated", field.trim_end_matches('s')),
            );
        }
    }
    if !shared.is_administrator(request) && (is_tenant_user(shared, request) || is_owner(shared, tenant, request)) {
        check_forbidden("namespace", options, namespace, &[old, &declared])?;
    }
    for (field, key, pattern) in entries(options.sub("requiredMetadata")) {
        let (what, pattern) = (field.trim_end_matches('s'), pattern.as_str().unwrap_or_default());
        match new.str_at(&[field, key]) {
            _ if request.old.is_some() && !is_changed(field, key) => {}
            None => return deny("ForbiddenMetadata", format!("required {what} {key:?} not present")),
            Some(value) if regex(pattern)?.is_match(value) => {}
            Some(value) => {
                return deny(
                    "ForbiddenMetadata",
                    format!("required {what} {key:?} value {value:?} does not match regex {pattern:?}"),
                );
            }
        }
    }
    Ok(())
}
