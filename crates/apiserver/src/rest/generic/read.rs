//! Reading one object.

use super::encode::Versioned;
use crate::api::response::Outcome;
use crate::registry;
use crate::rest::Request;

/// Reads the object that the path names.
pub(crate) async fn read(request: &Request<'_>) -> Outcome<Versioned> {
    if let Some(objects) = request.hooks.computed_objects(&request.resource) {
        let found = objects.into_iter().find(|(name, _)| *name == request.info.name);
        return found.map(|(_, stored)| Versioned { stored, version: 0 }).ok_or_else(|| request.not_found());
    }
    let key = request.key();
    match request.registry.store.get(&key, None).await.map_err(registry::read_failure)? {
        Some(entry) => Versioned::of(entry),
        None => Err(request.not_found()),
    }
}
