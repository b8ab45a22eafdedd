//! Finds the status fields that a conversion webhook drops. No manifest has a status, so none can be read back.

use super::read_back::{Loser, LostField, is_zero};
use crate::edit::to_json;
use crate::scenario::Action;
use crate::state::{Id, flatten, text};
use apiserver::conversion::Converter;
use client::BoxFuture;
use parking_lot::Mutex;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Passes the conversions of a run to another converter, and compares the status before and after each.
pub(crate) struct Conversions {
    converter: Box<dyn Converter>,
    /// The schemas of the status, by the name of the CRD and the version.
    schemas: BTreeMap<(String, String), Value>,
    /// The results for each object, by the two versions.
    results: Mutex<BTreeMap<(Id, String, String), Results>>,
}

/// The results of converting one object in one direction.
#[derive(Default)]
struct Results {
    /// The paths of the fields that were missing although the other version has them too.
    dropped: BTreeSet<String>,
    /// The paths of all fields at the top of the status that have had a value.
    sent: BTreeSet<String>,
    /// Whether any result has had a status.
    has_status: bool,
}

impl Results {
    /// Adds the conversion of a status to a version with some schema.
    fn add(&mut self, schema: &Value, source: &Value, result: &Value) {
        let (old, new) = (flatten(source, |_| false), flatten(result, |_| false));
        let changed = Vec::from_iter(new.iter().filter(|(path, value)| old.get(*path) != Some(value)).map(|it| it.1));
        // Another version may use the same name for something else, and have the value in another field.
        let has_moved = |value| flatten(value, |_| false).values().all(|it| is_zero(it) || changed.contains(&it));
        let missing = missing_fields("status", schema, source, result);
        self.dropped.extend(missing.into_iter().filter(|(_, value)| !has_moved(value)).map(|(path, _)| path));
        self.sent.extend(fields(source).map(|(key, _)| format!("status.{key}")));
        self.has_status |= !is_zero(result);
    }

    /// Returns the lost paths. A field that the other version lacks may have another name there, unless nothing arrives.
    fn lost(&self) -> &BTreeSet<String> {
        if self.has_status { &self.dropped } else { &self.sent }
    }
}

impl Conversions {
    /// Reads the schemas of the CRDs in a setup that have a conversion webhook.
    pub fn new(converter: impl Converter, setup: &[Action]) -> Conversions {
        let mut schemas = BTreeMap::new();
        let manifests = setup.iter().flat_map(|action| &action.manifests);
        for crd in manifests.filter(|it| it.object.at(&["spec", "conversion", "webhook"]).is_some()) {
            for version in crd.object.at(&["spec", "versions"]).and_then(object::Value::as_array).unwrap_or_default() {
                let key = (crd.id.name.clone(), version.str_at(&["name"]).unwrap_or_default().to_owned());
                let status = version.at(&["schema", "openAPIV3Schema", "properties", "status"]);
                schemas.extend(status.map(|schema| (key, to_json(schema))));
            }
        }
        Conversions { converter: Box::new(converter), schemas, results: Mutex::default() }
    }

    /// Returns the status fields that the conversions so far have lost.
    pub fn lost_fields(&self) -> Vec<LostField> {
        let mut lost = Vec::new();
        for ((object, from, to), results) in self.results.lock().iter() {
            for path in results.lost() {
                let loser = Loser::StatusConversion { from: from.clone(), to: to.clone() };
                lost.push(LostField { object: object.clone(), path: path.clone(), loser });
            }
        }
        lost
    }

    fn note(&self, crd: &str, source: &Value, result: &Value) {
        let [from, to] = [source, result].map(|it| text(&it["apiVersion"]).rsplit('/').next().unwrap_or_default());
        let Some(schema) = self.schemas.get(&(crd.to_owned(), to.to_owned())) else { return };
        let key = (Id::of(source), from.to_owned(), to.to_owned());
        self.results.lock().entry(key).or_default().add(schema, &source["status"], &result["status"]);
    }
}

impl Converter for Conversions {
    fn convert<'a>(
        &'a self,
        definition: &'a object::Value,
        object: object::Value,
        wanted: &'a str,
    ) -> BoxFuture<'a, Result<object::Value, String>> {
        Box::pin(async move {
            let source = to_json(&object);
            let result = self.converter.convert(definition, object, wanted).await?;
            self.note(definition.str_at(&["metadata", "name"]).unwrap_or_default(), &source, &to_json(&result));
            Ok(result)
        })
    }
}

/// Returns the fields of a map that have a value.
fn fields(map: &Value) -> impl Iterator<Item = (&String, &Value)> {
    map.as_object().into_iter().flatten().filter(|(_, value)| !is_zero(value))
}

/// Returns the paths and values of the fields that a result lacks, although its schema has them.
fn missing_fields<'a>(path: &str, schema: &Value, source: &'a Value, result: &Value) -> Vec<(String, &'a Value)> {
    let mut missing = Vec::new();
    for (key, value) in fields(source) {
        let Some(schema) = schema["properties"].get(key) else { continue };
        let path = format!("{path}.{key}");
        if value.is_object() && schema.get("properties").is_some() {
            missing.extend(missing_fields(&path, schema, value, &result[key]));
        } else if is_zero(&result[key]) {
            missing.push((path, value));
        }
    }
    missing
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_status_field_is_lost_if_the_other_version_could_have_it() {
        let schema = json!({"properties": {"a": {}, "b": {}, "c": {"properties": {"d": {}}}}});
        for (conversions, expected) in [
            (json!([[{"a": 1, "b": [{"x": 1}]}, {"a": 1}]]), "status.b"),
            (json!([[{"a": 1, "b": 1}, {"a": 1, "b": 0}]]), "status.b"),
            (json!([[{"a": 1, "c": {"d": 2, "e": 3}}, {"a": 1}]]), "status.c.d"),
            (json!([[{"a": 1, "c": {"e": 3}}, {"a": 1}]]), ""),
            (json!([[{"a": 1, "b": false}, {"a": "one"}]]), ""),
            (json!([[{"a": [{"x": "y"}]}, {"b": {"a": [{"x": "y"}]}}]]), ""),
            (json!([[{"size": 1}, {"a": 1}]]), ""),
            (json!([[{"size": 1}, null]]), "status.size"),
            (json!([[{"new": 1}, {}], [{"new": 1, "a": 2}, {"a": 2}]]), ""),
            (json!([[null, null]]), ""),
        ] {
            let mut results = Results::default();
            for pair in conversions.as_array().unwrap() {
                results.add(&schema, &pair[0], &pair[1]);
            }
            assert_eq!(Vec::from_iter(results.lost().clone()).join(" "), expected, "{conversions}");
        }
    }
}
