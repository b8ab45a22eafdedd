//! Validation of definitions before they are stored.

use object::Value;
use runtime::admission::{Request, rule};

use crate::api::kinds::APPLICATIONS;
use crate::definition::{self, kind::DefinitionKind};

/// Returns the webhook rule for writes of definitions.
pub(super) fn writes() -> Value {
    let resources = DefinitionKind::ALL.map(|kind| kind.resource().plural.to_string());
    rule(&APPLICATIONS.group, resources.to_vec(), &["CREATE", "UPDATE"])
}

/// Rejects a new or changed definition that does not compile. Other writes pass.
///
/// # Errors
///
/// The compilation error, with its line.
pub async fn validate(request: &Request<'_>, object: &Value) -> Result<(), String> {
    let is_definition = (request.group, request.subresource) == (&*APPLICATIONS.group, "")
        && DefinitionKind::ALL.iter().any(|kind| kind.resource().plural == request.resource);
    if !is_definition || request.old.is_some_and(|old| old.get("spec") == object.get("spec")) {
        return Ok(());
    }
    let object = object.clone();
    let validated = tokio::task::spawn_blocking(move || definition::validate(&object)).await;
    validated.map_err(|error| format!("failed to validate the definition: {error}"))?
}
