//! OpenAPI v2: a single document, converted from the v3 paths.

use super::{paths, v3};
use crate::registry::catalogue::Catalogue;
use crate::registry::schemas;
use kinds::definitions::{Definition, Dialect, definitions};
use object::{Map, Value, map};

/// The order of media types; those of patches are apart.
const TYPES: [&str; 10] = [
    "text/plain",
    "application/json",
    "application/yaml",
    "application/vnd.kubernetes.protobuf",
    "application/json;stream=watch",
    "application/vnd.kubernetes.protobuf;stream=watch",
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/strategic-merge-patch+json",
    "application/apply-patch+yaml",
];

/// Builds the document. `pages` are the served entries of [`v3::PAGES`].
pub(super) fn document(catalogue: &Catalogue, pages: impl Iterator<Item = &'static str>) -> Value {
    let mut all = Map::new();
    let texts = descriptions::read();
    // The names of these definitions end in `GROUP.VERSION.TYPE`, with the first part of the group's name.
    let is_served = |name: &str| match name.rsplit('.').collect::<Vec<_>>()[..] {
        [_, version, group, ..] => {
            catalogue.group(&format!("{group}.k8s.io")).is_some_and(|it| it.version(version).is_some())
        }
        _ => false,
    };
    let is_published = |d: &&Definition| !d.is_optional() || is_served(d.name);
    let described = definitions().iter().filter(is_published).map(|d| {
        let mut schema = d.to_openapi(Dialect::V2);
        texts.describe(d.name, &mut schema);
        describe_list(d, &mut schema);
        (d.name, schema)
    });
    let mut schemas: Map = described.collect();
    for resource in catalogue.resources() {
        let name = schemas::schema_name(resource);
        if let Some(definition) = &resource.definition {
            for (name, schema) in schemas::schemas(definition, resource, Dialect::V2) {
                schemas.insert(name, schema);
            }
        }
        for (path, item) in paths::of_resource(resource, &name) {
            all.insert(path, path_item(item));
        }
    }
    let groups = || catalogue.groups();
    let named = groups().filter(|g| !g.custom && !g.name.is_empty()).map(|g| v3::group_path(&g.name));
    let listings = groups().flat_map(|g| g.versions.iter().map(|version| v3::listing(g, version)));
    for (path, item) in pages.map(v3::page_path).chain(named).chain(listings) {
        all.insert(path, path_item(item));
    }
    let scheme = map! { "in" => "header", "name" => "authorization", "type" => "apiKey" };
    Value::Object(map! {
        "swagger" => "2.0",
        "info" => map! { "title" => "Kubernetes", "version" => object::internal::version::selected().to_string() },
        "definitions" => schemas,
        "paths" => all,
        "security" => vec![map! { "BearerToken" => Value::Array(Vec::new()) }],
        "securityDefinitions" => map! { "BearerToken" => scheme },
    })
}

/// Describes a list kind, for which the table of descriptions has no texts.
fn describe_list(definition: &Definition, schema: &mut Value) {
    let Some(kind) = definition.type_name().strip_suffix("List").filter(|_| definition.field("items").is_some()) else {
        return;
    };
    let resource = kinds::resources().find(|resource| resource.kind == kind);
    let plural = resource.map_or_else(|| format!("{kind} objects"), |resource| resource.plural.to_owned());
    for (path, text) in [
        (&["description"][..], format!("{kind}List holds a list of {plural}.")),
        (&["properties", "apiVersion", "description"], "The API group and version of this list.".to_owned()),
        (&["properties", "items", "description"], format!("List of {plural}")),
        (&["properties", "kind", "description"], "The kind of this list.".to_owned()),
        (&["properties", "metadata", "description"], "Standard list metadata.".to_owned()),
    ] {
        if schema.at(path).is_none() {
            schema.set_at(path, text.into());
        }
    }
}

fn path_item(item: Value) -> Value {
    let Value::Object(members) = item else { return item };
    let convert = |(key, value): (compact_str::CompactString, Value)| {
        let value = if key == "parameters" { parameters(value, None) } else { operation(value) };
        (key, value)
    };
    Value::Object(members.into_iter().map(convert).collect())
}

fn operation(value: Value) -> Value {
    let Value::Object(mut members) = value else { return value };
    let body = members.remove("requestBody");
    let own = members.remove("parameters").unwrap_or(Value::Array(Vec::new()));
    let parameters = parameters(own, body.as_ref());
    if parameters.as_array().is_some_and(|p| !p.is_empty()) {
        members.insert("parameters", parameters);
    }
    let is_page = !members.contains_key("x-kubernetes-action");
    let mut is_text = false;
    let mut produced: Vec<String> = Vec::new();
    for response in members.get_mut("responses").and_then(Value::as_object_mut).into_iter().flat_map(Map::values_mut) {
        let Some(Value::Object(content)) = response.remove_at(&["content"]) else { continue };
        if produced.is_empty() {
            produced = media_types(&content);
        }
        if let Some(schema) = content.values().next().and_then(|c| c.get("schema")) {
            is_text = schema.get("$ref").is_none();
            response.set_at(&["schema"], reference(schema.clone()));
        }
    }
    match body.as_ref().and_then(|b| b.get("content")).and_then(Value::as_object) {
        Some(content) => drop(members.insert("consumes", media_types(content))),
        None if !is_page => drop(members.insert("consumes", vec!["*/*"])),
        None if !is_text => drop(members.insert("consumes", produced.clone())),
        None => {}
    }
    members.insert("produces", produced);
    members.insert("schemes", vec!["https"]);
    Value::Object(members)
}

/// The media types of a content in the order of version 2.
fn media_types(content: &Map) -> Vec<String> {
    let mut types: Vec<String> = content.keys().map(str::to_owned).collect();
    types.sort_by_key(|ty| TYPES.iter().position(|known| known == ty));
    types
}

/// Converts parameters to v2, where the type is inline and the body is a parameter.
fn parameters(value: Value, body: Option<&Value>) -> Value {
    let Value::Array(items) = value else { return value };
    let mut out: Vec<Value> = Vec::new();
    if let Some(body) = body {
        let schema = body.get("content").and_then(Value::as_object).and_then(|c| c.values().next()?.get("schema"));
        let mut parameter = map! { "in" => "body", "name" => "body" };
        parameter.insert("schema", reference(schema.cloned().unwrap_or_default()));
        if body.get("required").and_then(Value::as_bool) == Some(true) {
            parameter.insert("required", true);
        }
        out.push(Value::Object(parameter));
    }
    for mut item in items {
        if let Some(Value::Object(schema)) = item.remove_at(&["schema"])
            && let Some(item) = item.as_object_mut()
        {
            schema.into_iter().for_each(|(key, value)| {
                item.insert(key, value);
            });
        }
        out.push(item);
    }
    Value::Array(out)
}

fn reference(schema: Value) -> Value {
    match schema.str_at(&["$ref"]).and_then(|r| r.rsplit('/').next()) {
        Some(name) => Value::Object(map! { "$ref" => format!("#/definitions/{name}") }),
        None => schema,
    }
}
