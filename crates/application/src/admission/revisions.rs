//! Admits the revisions and trackers of a backup.

use client::{Client, Error};
use keeper::internal::restore::RESTORE_NAME;
use keeper::{Cluster, Identity, Kind};
use object::Value;
use runtime::admission::{Request, condition, not_the_manager, rule};

use crate::api::kinds::{DEFINITION_REVISIONS, REVISIONS, TRACKERS};
use crate::api::metadata::Object;
use crate::api::{names, revision};

const RECORDS: [client::Resource; 3] = [REVISIONS, DEFINITION_REVISIONS, TRACKERS];
/// The labels that change when a saved record replaces a live one.
const MARKS: [&str; 2] = [RESTORE_NAME, names::REVISION_HASH];

/// Returns whether a request creates an ApplicationRevision or a DefinitionRevision.
pub fn concerns(request: &Request<'_>) -> bool {
    let is_written =
        |resource: &client::Resource| resource.group == request.group && resource.plural == request.resource;
    request.operation == "CREATE" && [REVISIONS, DEFINITION_REVISIONS].iter().any(is_written)
}

/// Removes the references of a new revision if none of its owners exists, because Kubernetes would delete it. Returns whether the object changed.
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

/// Returns whether a request overwrites a live record with a saved one. The saved version would count as deployed without a run.
pub fn replaces_record(request: &Request<'_>, object: &Value) -> bool {
    let is_record = RECORDS.iter().any(|it| it.group == request.group && it.plural == request.resource);
    request.old.filter(|_| is_record).is_some_and(|old| {
        MARKS.iter().any(|key| object.label(key).is_some_and(|value| old.label(key) != Some(value)))
            && [&["spec"][..], &["metadata", "annotations"]].iter().any(|path| old.at(path) != object.at(path))
    })
}

/// Returns the validating webhook for [`replaces_record`].
pub fn replacement_webhook(user: &str) -> Value {
    let differs = MARKS.map(|key| format!("object.metadata.?labels[?'{key}'] != oldObject.metadata.?labels[?'{key}']"));
    let updates = rule(&REVISIONS.group, RECORDS.map(|resource| resource.plural.to_string()).into(), &["UPDATE"]);
    let conditions = vec![not_the_manager(user), condition("is-saved", differs.join(" || "))];
    super::failing_open(runtime::admission::webhook("records", updates, conditions))
}
