//! Protects the objects that are generated from a Tenant or a GlobalResourceQuota.

use super::components::is_part_of_the_cluster;
use crate::api::GROUP;
use crate::api::labels::{CONTROLLER, MANAGED_BY, ROLE_BINDING};
use crate::index::{TENANT_LABEL, is_terminating};
use crate::shared::Shared;
use crate::tenant::owners::is_administrator;
use kinds::read::Read;
use object::Value;
use runtime::admission::Request;

/// The built-in resources that the controllers generate in namespaces.
const GENERATED: [&str; 4] = ["limitranges", "networkpolicies", "resourcequotas", "rolebindings"];

pub(super) fn validate(shared: &Shared, request: &Request<'_>, object: Option<&Value>) -> Result<(), String> {
    let is_generated =
        [request.old, object].into_iter().flatten().any(|object| object.label(MANAGED_BY) == Some(CONTROLLER));
    if !is_generated || request.namespace.is_empty() && request.group != GROUP || shared.is_controller(request.user) {
        return Ok(());
    }
    // A stray label on a kind that is never generated must not make the object undeletable.
    if object.is_none() && request.group != GROUP && !GENERATED.contains(&request.resource) {
        return Ok(());
    }
    let terminating =
        shared.tenancy.namespace(request.namespace).filter(|namespace| object.is_none() && is_terminating(namespace));
    if is_part_of_the_cluster(request.user) {
        let is_binding = request.old.is_some_and(|old| old.label(ROLE_BINDING).is_some());
        return match terminating.is_some_and(|namespace| is_binding && needs_owners(shared, &namespace)) {
            true => {
                Err("the Tenant's RoleBindings are deleted last, so that its owners can remove their finalizers"
                    .to_owned())
            }
            false => Ok(()),
        };
    }
    if terminating.is_some() || is_administrator(shared, request) {
        return Ok(());
    }
    Err("Labeling resources as controller managed can only be done by the controller or administrators: \
         objects with this label are managed by a Tenant or a quota"
        .to_owned())
}

/// Returns whether a request may be the namespace controller's deletion of a Tenant's RoleBinding. That controller acts on
/// a namespace's state before the manager's cache shows it.
pub(super) fn needs_current_namespace(request: &Request<'_>, object: Option<&Value>) -> bool {
    object.is_none()
        && request.resource == "rolebindings"
        && is_part_of_the_cluster(request.user)
        && request.old.is_some_and(|old| old.label(ROLE_BINDING).is_some())
}

/// Returns whether a terminating tenant namespace may still hold objects with finalizers. The namespace controller sets
/// the condition after its first pass, and retries the deletions that were rejected.
fn needs_owners(shared: &Shared, namespace: &Value) -> bool {
    let remaining = runtime::status::condition(namespace, "NamespaceFinalizersRemaining");
    namespace.label(TENANT_LABEL).is_some_and(|tenant| shared.tenancy.tenants.get("", tenant).is_some())
        && remaining.is_none_or(|condition| condition.text("status") == "True")
}
