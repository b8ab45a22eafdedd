//! Adds to the trace the permissions that a write needs beyond its own verb.

use crate::admission::owners;
use crate::api::tracer;
use crate::rest::Request;
use object::Value;
use trace::record::Permission;

/// Records that an update or a patch creates its object.
pub(super) fn record_create(request: &Request<'_>) {
    if tracer::is_recording() {
        add(own(request, "create"));
    }
}

/// Records the permissions that the OwnerReferencesPermissionEnforcement plugin requires for a write, even if it is
/// disabled.
pub(super) fn record_owners(request: &Request<'_>, old: Option<&Value>, new: &Value) {
    if !tracer::is_recording() {
        return;
    }
    if owners::needs_delete(old, new) {
        add(Permission { owner_references: true, ..own(request, "delete") });
    }
    for reference in owners::newly_blocking(old, new) {
        let Some(owner) = owners::resource_of(&request.catalogue, reference) else { continue };
        add(Permission {
            verb: "update".to_owned(),
            group: owner.group.clone(),
            resource: owner.plural.clone(),
            subresource: "finalizers".to_owned(),
            namespace: if owner.namespaced { request.info.namespace.clone() } else { String::new() },
            name: reference.str_at(&["name"]).unwrap_or_default().to_owned(),
            owner_references: true,
        });
    }
}

/// Returns another verb on the request's own target.
fn own(request: &Request<'_>, verb: &str) -> Permission {
    let info = request.info;
    Permission {
        verb: verb.to_owned(),
        group: info.group.clone(),
        resource: info.resource.clone(),
        subresource: info.subresource.clone(),
        namespace: info.namespace.clone(),
        name: info.name.clone(),
        owner_references: false,
    }
}

fn add(permission: Permission) {
    /// Bounds the record of an object with very many owners.
    const MAX_PERMISSIONS: usize = 32;
    tracer::amend(|record| {
        // A write that loses a race passes here again.
        if record.also_needs.len() < MAX_PERMISSIONS && !record.also_needs.contains(&permission) {
            record.also_needs.push(permission);
        }
    });
}
