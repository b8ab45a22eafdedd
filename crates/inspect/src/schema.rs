//! The merge schema of an object: from the cluster's OpenAPI document, or from the built-in kinds.

use client::{Client, Resource};
use fields::openapi;
use fields::schema::TypeSchema;
use kinds::definitions::{Dialect, definitions};
use kinds::read::Read;
use object::{Map, Value};

/// Returns the schema that a cluster publishes for a resource.
pub(crate) async fn of_cluster(client: &Client, resource: &Resource) -> client::Result<TypeSchema> {
    let root = if resource.group.is_empty() { "api" } else { "apis" };
    let document = client.get_path(&format!("/openapi/v3/{root}/{}", resource.api_version())).await?;
    let schemas = document.sub("components").members("schemas");
    let wanted = [&*resource.group, &*resource.version, &*resource.kind];
    let is_kind = |schema: &Value| {
        let kinds = schema.list("x-kubernetes-group-version-kind");
        kinds.iter().any(|kind| ["group", "version", "kind"].map(|key| kind.text(key)) == wanted)
    };
    let name = schemas.iter().find(|(_, schema)| is_kind(schema)).map(|(name, _)| name);
    let schema = name.and_then(|name| openapi::definitions_schema(schemas, name));
    Ok(schema.unwrap_or_else(|| openapi::crd_schema(None, true)))
}

/// Returns the schema of a built-in kind, or else one that accepts any field.
pub(crate) fn offline(object: &Value) -> TypeSchema {
    let api_version = object.text("apiVersion");
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    let built_in = kinds::find_kind(group, version, object.text("kind")).and_then(|(_, version)| {
        let all: Map = definitions().iter().map(|d| (d.name, d.to_openapi(Dialect::V3))).collect();
        openapi::definitions_schema(&all, version.definition)
    });
    built_in.unwrap_or_else(|| openapi::crd_schema(None, true))
}
