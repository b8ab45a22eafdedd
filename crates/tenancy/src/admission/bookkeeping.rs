//! The annotations by which a write to a namespace leaves work for the controllers. No member can change them.

use super::namespaces::is_exempt;
use crate::api::labels::{BOOKKEEPING, FORMER_TENANT, HAS_TENANT, MOVED, POOL_GRANTS, RELABEL, UNRECORDED};
use crate::api::metadata::Field;
use crate::api::rule::NAMESPACE;
use crate::index::{TENANT_LABEL, is_terminating};
use crate::shared::{Shared, rules};
use crate::tenant::keys::Keys;
use crate::tenant::metadata::of_namespace;
use crate::tenant::owners::is_administrator;
use keeper::internal::{APPLIED_KEYS, applied_key_records, moves};
use object::Value;
use runtime::admission::Request;

/// Notes a move, and the keys that the namespace's Tenant may not have recorded. Call it after all other mutations.
pub(super) fn mutate(shared: &Shared, request: &Request<'_>, namespace: &mut Value) -> bool {
    if is_exempt(shared, request) || !request.subresource.is_empty() {
        return false;
    }
    let (old, before) = (request.old.unwrap_or(&Value::Null), Field::Annotations.of(namespace).clone());
    // A namespace from a backup lists its grants, and the keys that its Tenant may have withdrawn since.
    let may_set = |key: &str| {
        (key == MOVED
            || key.starts_with(APPLIED_KEYS)
            || [UNRECORDED, POOL_GRANTS].contains(&key) && request.old.is_none())
            && is_administrator(shared, request)
    };
    for key in annotations(old, namespace).iter().filter(|key| !may_set(key)) {
        match old.annotation(key) {
            Some(value) => Field::Annotations.set(namespace, key, value),
            None => Field::Annotations.remove(namespace, key),
        }
    }
    let is_moved = old.label(TENANT_LABEL) != namespace.label(TENANT_LABEL);
    if is_moved && request.old.is_some() {
        Field::Annotations.set(namespace, RELABEL, old.meta_str("resourceVersion"));
    }
    // The webhooks select a namespace by either label, so there must be no moment without one.
    let has_left = is_moved && namespace.label(TENANT_LABEL).is_none();
    if has_left {
        Field::Labels.set(namespace, FORMER_TENANT, "true");
    }
    if is_moved && old.label(TENANT_LABEL).or(old.label(FORMER_TENANT)).is_some() {
        Field::Annotations.set(namespace, MOVED, &moves::after_move(old));
    }
    match namespace.label(TENANT_LABEL) {
        Some(_) if shared.trust.namespace_decides() => Field::Annotations.set(namespace, HAS_TENANT, "true"),
        None if has_left => Field::Annotations.remove(namespace, HAS_TENANT),
        _ => {}
    }
    if let Ok(Some(tenant)) = shared.tenancy.of(namespace)
        && !is_terminating(old)
    {
        // Metadata that cannot be rendered is not applied either.
        let keys = |it: &Value| {
            Keys::of(&of_namespace(&tenant, it).unwrap_or_default(), &rules::render(&tenant, it).unwrap_or_default())
        };
        let wanted = keys(namespace);
        if is_moved || wanted.on(NAMESPACE).are_added(old, namespace) || !keys(old).contains(&wanted) {
            wanted.annotate(namespace);
        }
    }
    has_left || before != *Field::Annotations.of(namespace)
}

/// Rejects a change through a subresource, which is not mutated.
pub(super) fn validate(request: &Request<'_>, namespace: &Value) -> Result<(), String> {
    let Some(old) = request.old.filter(|_| !request.subresource.is_empty()) else { return Ok(()) };
    match annotations(old, namespace).iter().find(|key| old.annotation(key) != namespace.annotation(key)) {
        Some(key) => Err(format!("only the manager changes the annotation {key}")),
        None => Ok(()),
    }
}

/// Returns the annotations of this kind that a write can change.
fn annotations(old: &Value, new: &Value) -> Vec<String> {
    [old, new].into_iter().flat_map(applied_key_records).chain(BOOKKEEPING).map(str::to_owned).collect()
}
