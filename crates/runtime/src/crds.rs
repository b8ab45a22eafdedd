//! Installation of CustomResourceDefinitions.

use client::{Client, Error, Patch, PatchParams, Resource};
use object::Value;
use std::time::Duration;

const MANAGER: &str = "projectcapsule.dev/controller";
/// Definitions.
const DEFINITIONS: Resource =
    Resource::known("apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", false);

/// What a file of definitions lists.
pub fn parse(file: &[u8]) -> Result<Vec<Value>, String> {
    let mut file = object::yaml::parse(file)?;
    match file.remove_at(&["definitions"]) {
        Some(Value::Array(all)) => Ok(all),
        _ => Err("there are no definitions".to_owned()),
    }
}

/// Makes the server serve the kinds of these definitions, and waits until it does.
pub async fn install(client: &Client, all: &[Value]) -> Result<(), Error> {
    let api = client.api(&DEFINITIONS);
    for definition in all {
        let apply = Patch::Apply { object: definition.clone(), manager: MANAGER.to_owned(), force: true };
        api.patch("", definition.name(), &apply, &PatchParams::default()).await?;
    }
    for definition in all {
        while !is_established(&api.get("", definition.name()).await?) {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    }
    Ok(())
}

fn is_established(definition: &Value) -> bool {
    let conditions = definition.at(&["status", "conditions"]).and_then(Value::as_array).unwrap_or_default();
    conditions.iter().any(|c| c.str_at(&["type"]) == Some("Established") && c.str_at(&["status"]) == Some("True"))
}
