//! Removes the owner reference of a restored revision. It names a UID that no longer exists, so Kubernetes would delete the revision.

use client::{Client, Error};
use keeper::{Cluster, Identity, Kind};
use object::Value;
use runtime::admission::{Request, condition, not_the_manager, rule};

use crate::api::kinds::{DEFINITION_REVISIONS, REVISIONS};
use crate::api::metadata::Object;
use crate::api::revision;

/// Returns whether a request creates an ApplicationRevision or a DefinitionRevision.
pub fn concerns(request: &Request<'_>) -> bool {
    let is_written =
        |resource: &client::Resource| resource.group == request.group && resource.plural == request.resource;
    request.operation == "CREATE" && [REVISIONS, DEFINITION_REVISIONS].iter().any(is_written)
}

/// Removes the references of a new revision if none of its owners exists. Returns whether the object changed.
///
/// # Errors
///
/// An owner cannot be read.
pub async fn mutate(client: &Client, request: &Request<'_>, object: &mut Value) -> Result<bool, Error> {
    for [api_version, kind, name, uid] in revision::owners(object) {
        let id =
            Identity { kind: Kind::new(api_version, kind), namespace: request.namespace.into(), name: name.into() };
        if id.kind.group != REVISIONS.group || Cluster::get(client, &id).await?.is_some_and(|owner| owner.uid() == uid)
        {
            return Ok(false);
        }
    }
    Ok(object.metadata_mut().remove("ownerReferences").is_some())
}

/// Returns the mutating webhook of a manager that authenticates as `user`. A restore must also work while that is down.
pub fn webhook(user: &str) -> Value {
    let plurals = [REVISIONS, DEFINITION_REVISIONS].map(|resource| resource.plural.to_string());
    let is_owned = condition("has-an-owner", "has(object.metadata.ownerReferences)".to_owned());
    let creates = rule(&REVISIONS.group, plurals.into(), &["CREATE"]);
    super::failing_open(runtime::admission::webhook("revisions", creates, vec![not_the_manager(user), is_owned]))
}
