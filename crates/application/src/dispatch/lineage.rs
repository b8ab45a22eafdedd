//! Finds out whether an object exists because of an Application.

use client::Client;
use object::Value;

use crate::api::kinds::APPLICATIONS;
use crate::api::spec::{list, text};
use crate::merge::three_way::owner_of;

/// The number of parents that are followed. Labels can form a cycle.
pub(crate) const MAX_ANCESTORS: usize = 8;

/// Returns whether an object belongs to the Application `owner`, to one of its descendants, or to an object of these. A parent
/// that no longer exists counts too, because a rollback may have pruned it.
///
/// # Errors
///
/// If a parent cannot be read for a reason that may pass.
pub(crate) async fn descends_from(client: &Client, owner: &str, mut object: Value) -> client::Result<bool> {
    for _ in 0..MAX_ANCESTORS {
        let mut references = list(&object, &["metadata", "ownerReferences"]).iter();
        let controller = references.find(|reference| reference.get("controller") == Some(&Value::Bool(true)));
        let parent = match (owner_of(&object), controller) {
            (Some(parent), _) if parent == owner => return Ok(true),
            (Some(parent), _) => {
                let (namespace, name) = parent.split_once('/').unwrap_or_default();
                client.api(&APPLICATIONS).find(namespace, name).await
            }
            (None, Some(reference)) => {
                match client.resource_of(&text(reference, "apiVersion"), &text(reference, "kind")).await? {
                    Some(resource) => client.api(&resource).find(object.namespace(), &text(reference, "name")).await,
                    None => Ok(None),
                }
            }
            (None, None) => return Ok(false),
        };
        match parent {
            Ok(Some(parent)) => object = parent,
            Ok(None) => return Ok(true),
            Err(error) if error.is_forbidden() => return Ok(false),
            Err(error) => return Err(error),
        }
    }
    Ok(false)
}
