//! Reads Velero's Restores. A restored object does not show whether its namespace had another name in the backup.

use crate::misplaced::Source;
use crate::shared::Shared;
use client::{ListParams, Resource};
use keeper::internal::restore::RESTORE_NAME;
use object::Value;
use runtime::internal::controller::Error;
use runtime::internal::for_each_served;

const RESTORES: Resource = Resource::known("velero.io", "v1", "restores", "Restore", true);
const LABEL_LENGTH: usize = 63;
/// The part of a longer name that Velero keeps in a label, before a hash.
const PREFIX_LENGTH: usize = 57;

/// Returns where an object was saved, if Velero is restoring it into a `namespace`. Anyone may be able to create another Restore of
/// the same name, so the strictest one counts.
pub(crate) async fn source(shared: &Shared, object: &Value, namespace: &str) -> Result<Option<Source>, Error> {
    let Some(label) = object.label(RESTORE_NAME) else { return Ok(None) };
    let mut strictest = None;
    let note = |restore: Value| {
        let source = if renames_to(&restore, namespace) { Source::OtherName } else { Source::SameName };
        strictest = strictest.max(is_running(&restore, label).then_some(source));
    };
    for_each_served(&shared.client.api(&RESTORES), "", ListParams::default(), note).await?;
    Ok(strictest)
}

/// Returns whether a Restore still creates objects with a `label`. Afterwards, one with that label is a user's copy.
fn is_running(restore: &Value, label: &str) -> bool {
    let name = restore.name();
    let is_named =
        name == label || name.len() > LABEL_LENGTH && name.get(..PREFIX_LENGTH) == label.get(..PREFIX_LENGTH);
    is_named && restore.str_at(&["status", "completionTimestamp"]).is_none()
}

fn renames_to(restore: &Value, namespace: &str) -> bool {
    let mapping = restore.at(&["spec", "namespaceMapping"]).and_then(Value::as_object);
    mapping.is_some_and(|all| all.iter().any(|(from, to)| from != namespace && to.as_str() == Some(namespace)))
}
