//! Checks that the server stores and keeps the custom resource that the user has written.

use crate::edit::to_json;
use crate::scenario::Manifest;
use crate::state::{Id, flatten, items, text};
use client::{Client, Resource};
use kinds::quantity::Quantity;
use serde_json::Value;
use std::fmt;

const CRDS: Resource =
    Resource::known("apiextensions.k8s.io", "v1", "customresourcedefinitions", "CustomResourceDefinition", false);

/// A field of an accepted write that the server later lacks, or has with another value.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LostField {
    pub object: Id,
    pub path: String,
    pub loser: Loser,
}

/// What has changed a field.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Loser {
    /// The object was written in its storage version, and the response differs.
    Admission,
    Conversion {
        written: String,
        stored: String,
    },
    /// The conversion has left out a zero, `false` or an empty string, whose absence may mean something else.
    Omission {
        written: String,
        stored: String,
    },
    /// The field belongs to the status, which a client of one version writes or reads in another.
    StatusConversion {
        from: String,
        to: String,
    },
    /// The response had the field, but a later write has changed it.
    Operator,
}

impl fmt::Display for LostField {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} of {} does not read back ", self.path, self.object)?;
        match &self.loser {
            Loser::Admission => f.write_str("as it was written"),
            Loser::Conversion { written, stored } | Loser::Omission { written, stored } => {
                write!(f, "when it is written in {written} and stored in {stored}")
            }
            Loser::StatusConversion { from, to } => write!(f, "when it is converted from {from} to {to}"),
            Loser::Operator => f.write_str("after the operator has updated that object"),
        }
    }
}

/// Returns the fields of a manifest that its resource no longer has.
pub(crate) async fn overwritten_fields(client: &Client, manifest: &Manifest, id: &Id) -> Vec<LostField> {
    let Ok(Some(resource)) = client.resource_of(manifest.api_version(), &id.kind).await else { return Vec::new() };
    let live = match client.api(&resource).find(&id.namespace, &id.name).await {
        Ok(Some(live)) => to_json(&live),
        Ok(None) => return Vec::new(),
        // The version that the operator has written cannot be converted.
        Err(_) => Value::Null,
    };
    let sent = to_json(&manifest.object);
    let mut paths = lost_paths("spec", &sent["spec"], &live["spec"]);
    // An update in another version has gone through the conversion, whose types may give an absent zero another meaning.
    let is_converted = |entry: &Value| entry["apiVersion"] != live["apiVersion"] && entry["subresource"].is_null();
    if items(&live["metadata"]["managedFields"]).iter().any(is_converted) {
        let crd = definition(client, &resource).await.unwrap_or_default();
        paths.extend(omitted_zeros("spec", spec_schema(&crd, &resource.version), &sent["spec"], &live["spec"]));
    }
    paths.into_iter().map(|path| LostField { object: id.clone(), path, loser: Loser::Operator }).collect()
}

/// Compares the `spec` that was sent with that of the response, which the server has converted back from its storage.
pub(super) async fn lost_fields(
    client: &Client,
    resource: &Resource,
    sent: &object::Value,
    response: &object::Value,
) -> client::Result<Vec<LostField>> {
    let response = to_json(response);
    let object = Id::of(&response);
    if !object.builtin_kind().is_empty() {
        return Ok(Vec::new());
    }
    let sent = to_json(sent);
    if lost_paths("spec", &sent["spec"], &response["spec"]).is_empty()
        && omitted_zeros("spec", &Value::Null, &sent["spec"], &response["spec"]).is_empty()
    {
        return Ok(Vec::new());
    }
    let crd = definition(client, resource).await?;
    let losses = losses(&crd, &resource.version, &sent["spec"], &response["spec"]);
    Ok(losses.into_iter().map(|(path, loser)| LostField { object: object.clone(), path, loser }).collect())
}

/// Returns the CRD of a resource, or null.
async fn definition(client: &Client, resource: &Resource) -> client::Result<Value> {
    let crd = client.api(&CRDS).find("", &format!("{}.{}", resource.plural, resource.group)).await?;
    Ok(crd.as_ref().map(to_json).unwrap_or_default())
}

fn spec_schema<'a>(crd: &'a Value, version: &str) -> &'a Value {
    let own = items(&crd["spec"]["versions"]).iter().find(|it| it["name"] == version).unwrap_or(&Value::Null);
    &own["schema"]["openAPIV3Schema"]["properties"]["spec"]
}

/// Returns the paths that are lost from a `spec` which is written in one version of a CRD, each with its cause.
fn losses(crd: &Value, version: &str, sent: &Value, response: &Value) -> Vec<(String, Loser)> {
    let versions = items(&crd["spec"]["versions"]);
    let lost = lost_paths("spec", sent, response).into_iter();
    let Some(storage) = versions.iter().find(|it| it["storage"] == true && it["name"] != version) else {
        return lost.map(|path| (path, Loser::Admission)).collect();
    };
    let (written, stored) = (version.to_owned(), text(&storage["name"]).to_owned());
    let conversion = Loser::Conversion { written: written.clone(), stored: stored.clone() };
    let omission = Loser::Omission { written, stored };
    let omitted = omitted_zeros("spec", spec_schema(crd, version), sent, response);
    let omitted = omitted.into_iter().map(|path| (path, omission.clone()));
    lost.map(|path| (path, conversion.clone())).chain(omitted).collect()
}

/// Returns the paths of the written zero values that a read value lacks, unless the schema has them as defaults.
fn omitted_zeros(path: &str, schema: &Value, written: &Value, read: &Value) -> Vec<String> {
    let is_omitted = match written {
        Value::Object(fields) => {
            let omitted = fields.iter().flat_map(|(key, field)| {
                omitted_zeros(&format!("{path}.{key}"), &schema["properties"][key], field, &read[key])
            });
            return omitted.collect();
        }
        Value::Array(list) => list.iter().any(|item| {
            let mut copies = items(read).iter().filter(|other| lost_paths(path, item, other).is_empty()).peekable();
            copies.peek().is_some() && copies.all(|copy| !omitted_zeros(path, &schema["items"], item, copy).is_empty())
        }),
        Value::Null => false,
        _ => read.is_null() && is_zero(written) && schema["default"] != *written,
    };
    if is_omitted { vec![path.to_owned()] } else { Vec::new() }
}

/// Returns the paths of the written values that a read value lacks. It may have further ones, such as defaults.
fn lost_paths(path: &str, written: &Value, read: &Value) -> Vec<String> {
    let is_kept = match written {
        _ if read.is_null() => is_zero(written),
        Value::Object(fields) => {
            let lost = fields.iter().flat_map(|(key, field)| lost_paths(&format!("{path}.{key}"), field, &read[key]));
            return lost.collect();
        }
        Value::Array(list) if list.is_empty() => items(read).is_empty(),
        // Another version may have a map in the place of a list, and then does not keep the order.
        Value::Array(list) => {
            list.len() <= items(read).len()
                && list.iter().all(|item| items(read).iter().any(|other| lost_paths(path, item, other).is_empty()))
        }
        _ => written.is_null() || is_same_scalar(written, read),
    };
    if is_kept { Vec::new() } else { vec![path.to_owned()] }
}

/// Returns whether a value has only the zero values that Go leaves out.
pub(super) fn is_zero(value: &Value) -> bool {
    flatten(value, |_| false).values().all(|scalar| scalar == false || scalar == 0 || scalar == "")
}

/// Returns whether two scalars have the same meaning. Go writes quantities, durations and times in a canonical form.
fn is_same_scalar(first: &Value, second: &Value) -> bool {
    fn agree<T: PartialEq, E>(texts: &[String; 2], parse: impl Fn(&str) -> Result<T, E>) -> bool {
        matches!([parse(&texts[0]), parse(&texts[1])], [Ok(first), Ok(second)] if first == second)
    }
    let texts = [first, second].map(|value| value.as_str().map_or_else(|| value.to_string(), str::to_owned));
    texts[0] == texts[1]
        || agree(&texts, Quantity::parse)
        || agree(&texts, object::duration::go)
        || agree(&texts, str::parse::<jiff::Timestamp>)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_conversion_must_keep_a_zero_value_that_is_not_the_default() {
        let schema = json!({"properties": {"spec": {"properties": {"off": {"default": false}}}}});
        let versions = json!([{"name": "v1", "storage": true}, {"name": "v2", "schema": {"openAPIV3Schema": schema}}]);
        let crd = json!({"spec": {"versions": versions}});
        let omission = Loser::Omission { written: "v2".to_owned(), stored: "v1".to_owned() };
        for (written, read, expected) in [
            (json!({"a": 0, "b": false, "c": {"d": ""}}), json!({}), &["spec.a", "spec.b", "spec.c.d"][..]),
            (json!({"a": [{"b": 1, "c": 0}]}), json!({"a": [{"b": 1}]}), &["spec.a"]),
            (json!({"a": [{"b": 1, "c": 0}, {"b": 2}]}), json!({"a": [{"b": 2}, {"b": 1, "c": 0}]}), &[]),
            (json!({"a": 0, "b": null, "c": [], "d": {}, "off": false}), json!({"a": 0}), &[]),
        ] {
            let expected = Vec::from_iter(expected.iter().map(|path| (path.to_string(), omission.clone())));
            assert_eq!(losses(&crd, "v2", &written, &read), expected, "{written}");
            assert_eq!(losses(&crd, "v1", &written, &read), [], "{written}");
        }
    }

    #[test]
    fn only_a_value_with_a_meaning_can_be_lost() {
        for (written, read, expected) in [
            (json!({"a": {"b": 1, "c": "x"}}), json!({"a": {"b": 1}}), "spec.a.c"),
            (json!({"a": {"b": 1, "c": "x"}}), json!({}), "spec.a"),
            (json!({"a": 3, "b": false}), json!({"a": 1, "b": true}), "spec.a spec.b"),
            (json!({"a": [{"b": 1, "c": 2}]}), json!({"a": [{"b": 1}]}), "spec.a"),
            (json!({"a": ["-v", "x", "-v"]}), json!({"a": ["-v", "x"]}), "spec.a"),
            (json!({"a": [1, 2]}), json!({"a": [2, 3, 1], "b": "default"}), ""),
            (json!({"a": false, "b": 0, "c": "", "d": {"e": []}}), json!({}), ""),
            (json!({"a": "", "b": null, "c": []}), json!({"a": "default", "b": 1, "c": [1]}), "spec.a spec.c"),
            (json!({"a": "1000m", "b": 0.5, "c": "1024Mi"}), json!({"a": "1", "b": "500m", "c": "1Gi"}), ""),
            (
                json!({"a": "90s", "b": "2030-01-01T01:00:00+01:00"}),
                json!({"a": "1m30s", "b": "2030-01-01T00:00:00Z"}),
                "",
            ),
        ] {
            assert_eq!(lost_paths("spec", &written, &read).join(" "), expected, "{written} {read}");
        }
    }
}
