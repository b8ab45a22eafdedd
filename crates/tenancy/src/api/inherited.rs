//! CRDs that Capsule or another tool installed: the fields that they lack, and adding those fields.

use client::resources::CUSTOM_RESOURCE_DEFINITIONS;
use client::{Client, Error, Patch, PatchParams};
use kinds::read::{Read, list_mut};
use object::{Value, map};
use runtime::internal::controller::{Handle, ignore_gone};

/// Differs from the field manager of Stanchion's own CRDs, so that an upgrade never replaces an inherited schema.
const MANAGER: &str = "stanchion-schema-extension";

/// Adds the fields of `definition` that the installed CRD lacks.
pub(super) async fn extend(client: &Client, definition: &Value) -> Result<(), Error> {
    let api = client.api(&CUSTOM_RESOURCE_DEFINITIONS);
    let Some(live) = api.find("", definition.name()).await? else { return Ok(()) };
    let added = add_missing(&mut live.clone(), definition);
    let build = |latest: &Value| {
        let mut extended = latest.clone();
        let is_changed = !add_missing(&mut extended, definition).is_empty();
        let spec = map! { "versions" => extended.sub("spec").sub("versions").clone() };
        Ok(is_changed.then(|| Patch::Merge(map! { "spec" => spec }.into())))
    };
    let params = PatchParams { field_manager: MANAGER.to_owned(), ..PatchParams::default() };
    ignore_gone(Handle::new(&api, live).write(&params, &build).await)?;
    if !added.is_empty() {
        tracing::info!(crd = definition.name(), fields = added.join(", "), "added fields to the existing CRD");
    }
    Ok(())
}

/// Adds to the schemas of `live` the fields that only `definition` has, and returns their paths. Every object that was
/// valid stays valid and unchanged.
pub(crate) fn add_missing(live: &mut Value, definition: &Value) -> Vec<String> {
    let mut added = Vec::new();
    for version in live.get_mut("spec").map(|spec| list_mut(spec, "versions")).unwrap_or_default() {
        let own = definition.sub("spec").list("versions").iter().find(|own| own.get("name") == version.get("name"));
        let schema = version.get_mut("schema").and_then(|schema| schema.get_mut("openAPIV3Schema"));
        if let (Some(schema), Some(own)) = (schema, own) {
            merge(schema, own.sub("schema").sub("openAPIV3Schema"), "", &mut added);
        }
    }
    added
}

fn merge(schema: &mut Value, own: &Value, path: &str, added: &mut Vec<String>) {
    if schema.get("type") != own.get("type") {
        return;
    }
    if let Some(items) = schema.get_mut("items") {
        return merge(items, own.sub("items"), &format!("{path}[]"), added);
    }
    // Such an object already accepts the field, so declaring its type would narrow the schema.
    let is_open = schema.flag("x-kubernetes-preserve-unknown-fields") || schema.has("additionalProperties");
    for (name, field) in own.members("properties").iter() {
        let path = if path.is_empty() { name.to_owned() } else { format!("{path}.{name}") };
        match schema.get_mut("properties").and_then(|properties| properties.get_mut(name)) {
            Some(existing) => merge(existing, field, &path, added),
            None if is_open => {}
            None => {
                let mut field = field.clone();
                field.remove_at(&["default"]);
                schema.set_at(&["properties", name], field);
                added.push(path);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn crd(properties: &str) -> Value {
        let schema = format!("{{openAPIV3Schema: {{type: object, properties: {{{properties}}}}}}}");
        object::yaml::parse(format!("spec: {{versions: [{{name: v1, schema: {schema}}}]}}").as_bytes()).unwrap()
    }

    #[test]
    fn fields_are_added_without_narrowing_the_schema() {
        let own = crd(
            "a: {type: array, items: {type: object, required: [new], properties: {new: {type: string, default: x}}}},
            b: {type: string, maxLength: 1}, open: {type: object, properties: {typed: {type: string}}}",
        );
        let others = "b: {type: string}, theirs: {type: string},
            open: {type: object, x-kubernetes-preserve-unknown-fields: true}";
        let mut live = crd(&format!("a: {{type: array, items: {{type: object}}}}, {others}"));
        assert_eq!(add_missing(&mut live, &own), ["a[].new"]);
        let extended = "a: {type: array, items: {type: object, properties: {new: {type: string}}}}";
        assert_eq!(live, crd(&format!("{extended}, {others}")));
        assert!(add_missing(&mut live, &own).is_empty());
    }
}
