//! `namespaceOptions`: added, forbidden and required metadata of namespaces.

use super::metadata::check_forbidden;
use super::{Check, Write, deny};
use crate::api::labels::NAME;
use crate::api::matching::regex;
use crate::api::metadata::Field;
use crate::api::subject::is_superuser;
use crate::index::TENANT_LABEL;
use crate::tenant::metadata::{apply_to_namespace, of_namespace};
use crate::tenant::owners::{is_administrator, is_owner, is_tenant_user};
use object::Value;

pub(super) fn mutate(write: &Write<'_>, namespace: &mut Value) -> Check<bool> {
    let before = namespace.metadata().cloned();
    apply_to_namespace(write.tenant, &write.rules, &of_namespace(write.tenant, namespace)?, namespace);
    Ok(before.as_ref() != namespace.metadata())
}

pub(super) fn validate(write: &Write<'_>, namespace: &Value) -> Check {
    let Write { shared, request, tenant, .. } = *write;
    if is_superuser(request) {
        return Ok(());
    }
    let (options, old) = (&tenant.spec.namespace_options, request.old.unwrap_or(&Value::Null));
    let is_changed = |field: Field, key: &str| field.value(old, key) != field.value(namespace, key);
    let mut declared = of_namespace(tenant, namespace)?;
    declared.insert(Field::Labels, NAME, namespace.name());
    declared.insert(Field::Labels, TENANT_LABEL, tenant.name());
    // Writes to subresources can change metadata and are not mutated.
    for (field, key, value) in declared.entries().filter(|_| request.old.is_some() && !request.subresource.is_empty()) {
        if is_changed(field, key) && field.value(namespace, key) != Some(value.as_str()) {
            let message = format!("the {} {key} is enforced via tenant, cannot be updated", field.singular());
            return deny("ForbiddenMetadata", message);
        }
    }
    if !is_administrator(shared, request) && (is_tenant_user(shared, request) || is_owner(shared, tenant, request)) {
        check_forbidden("namespace", options.forbidden(), namespace, |field, key, value| {
            !is_changed(field, key) || declared.value(field, key) == value
        })?;
    }
    for (field, key, pattern) in options.required_metadata.entries() {
        let what = field.singular();
        match field.value(namespace, key) {
            _ if request.old.is_some() && !is_changed(field, key) => {}
            None => return deny("ForbiddenMetadata", format!("required {what} {key:?} not present")),
            Some(value) if regex(pattern)?.is_match(value) => {}
            Some(value) => {
                let message = format!("required {what} {key:?} value {value:?} does not match regex {pattern:?}");
                return deny("ForbiddenMetadata", message);
            }
        }
    }
    Ok(())
}
