//! The `spec.workload` of a ComponentDefinition, and the WorkloadDefinition that it refers to.
//!
//! Rendering uses neither. KubeVela's controller and tools do.

use client::{Client, Error, Resource};
use object::{Value, map};

use crate::api::kinds::WORKLOAD_DEFINITIONS;

/// The path of the workload type.
pub const TYPE: [&str; 3] = ["spec", "workload", "type"];

/// The workload type of a definition that does not declare the kind of its output.
pub const AUTODETECT: &str = "autodetects.core.oam.dev";

/// Returns the API version and kind in `spec.workload.definition`.
pub fn declared(definition: &Value) -> Option<(&str, &str)> {
    let field = |key| definition.str_at(&["spec", "workload", "definition", key]).filter(|text| !text.is_empty());
    field("apiVersion").zip(field("kind"))
}

/// Returns the resource of the declared kind, if the cluster serves it.
pub async fn resource(client: &Client, definition: &Value) -> Result<Option<Resource>, Error> {
    let Some((api_version, kind)) = declared(definition) else { return Ok(None) };
    served(client, api_version, kind).await
}

/// Returns the resource of a kind. A malformed API version, which would name another path, is not requested.
pub async fn served(client: &Client, api_version: &str, kind: &str) -> Result<Option<Resource>, Error> {
    let is_label = |label: &str| !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
    if !api_version.splitn(2, '/').flat_map(|part| part.split('.')).all(is_label) {
        return Ok(None);
    }
    client.resource_of(api_version, kind).await
}

/// Returns the workload type of a resource, such as `deployments.apps`.
pub fn type_of(resource: &Resource) -> String {
    format!("{}.{}", resource.plural, resource.group).trim_end_matches('.').to_owned()
}

/// Creates the WorkloadDefinition of the declared kind in the definition's namespace, unless it exists.
pub async fn publish(client: &Client, definition: &Value) -> Result<(), Error> {
    let Some(resource) = resource(client, definition).await? else { return Ok(()) };
    let (api, name) = (client.api(&WORKLOAD_DEFINITIONS), type_of(&resource));
    if api.find(definition.namespace(), &name).await?.is_none() {
        let object = map! {
            "apiVersion" => WORKLOAD_DEFINITIONS.api_version(),
            "kind" => &*WORKLOAD_DEFINITIONS.kind,
            "metadata" => map! { "name" => name.as_str() },
            "spec" => map! { "definitionRef" => map! { "name" => name.as_str(), "version" => &*resource.version } },
        };
        api.create(definition.namespace(), &object.into()).await?;
    }
    Ok(())
}
