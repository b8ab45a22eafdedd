//! Masking the properties of an Application that end up in a Secret.
//!
//! A definition can put any property into a Secret. So a property is also masked if a rendered Secret has its value.

use std::collections::BTreeSet;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::{Map, Value, json};

use crate::api::spec::bare;

/// The annotation in which `kubectl apply` stores a manifest.
pub(super) const KUBECTL_LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The properties of [`SECRET_STEPS`] that are masked.
const DATA_FIELDS: [&str; 3] = ["data", "config", "dockerRegistry"];
/// The steps whose properties describe a Secret.
const SECRET_STEPS: [&str; 2] = ["export2secret", "create-config"];
/// The endings of the names of properties that are always masked. A Helm chart, for example, is not rendered in advance.
const CREDENTIALS: [&str; 4] = ["password", "token", "apikey", "privatekey"];
/// The properties that stay visible although a Secret repeats them.
const IDENTIFIERS: [&str; 5] = ["apiVersion", "kind", "name", "namespace", "type"];
/// The length from which a partial match is no coincidence.
const SIGNIFICANT: usize = 4;

/// The values of rendered Secrets, both plain and encoded.
#[derive(Default)]
pub(super) struct SecretValues(BTreeSet<String>);

/// What is known about a position in a spec.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Position {
    /// It is outside of all properties.
    Structure,
    /// It is an identifier within properties.
    Identifier,
    /// It is any other property.
    Property,
    /// It has the properties of a step that writes a Secret.
    SecretStep,
    /// It holds the data of a Secret.
    Data,
}

impl Position {
    fn of_field(self, parent: &Map, key: &str) -> Position {
        let kind = parent.get("type").and_then(Value::as_str).unwrap_or_default();
        let lowercase = key.to_ascii_lowercase();
        match key {
            _ if self == Position::Data || CREDENTIALS.iter().any(|end| lowercase.ends_with(end)) => Position::Data,
            _ if self == Position::SecretStep && DATA_FIELDS.contains(&key) => Position::Data,
            "properties" if SECRET_STEPS.contains(&bare(kind)) => Position::SecretStep,
            "properties" => Position::Property,
            _ if self == Position::Structure => Position::Structure,
            _ if IDENTIFIERS.contains(&key) => Position::Identifier,
            _ => Position::Property,
        }
    }
}

impl SecretValues {
    /// Collects the values of the Secrets among `objects`.
    pub fn of<'a>(objects: impl IntoIterator<Item = &'a Value>) -> Self {
        let mut values = BTreeSet::new();
        for secret in objects.into_iter().filter(|object| object.str_at(&["kind"]) == Some("Secret")) {
            let data = ["data", "stringData"].into_iter().filter_map(|field| secret.get(field)?.as_object());
            for text in data.flat_map(Map::values).filter_map(Value::as_str) {
                values.extend(STANDARD.decode(text).ok().and_then(|bytes| String::from_utf8(bytes).ok()));
                values.insert(text.to_owned());
            }
        }
        values.remove("");
        SecretValues(values)
    }

    /// Masks two versions of a spec. A masked value that differs between them is marked with its side.
    pub fn mask_pair(&self, before: &mut Value, after: &mut Value) {
        let original = before.clone();
        self.mask(before, Some(after), Position::Structure, "before");
        self.mask(after, Some(&original), Position::Structure, "after");
        inspect::internal::mask_pair(before, after);
    }

    fn mask(&self, value: &mut Value, other: Option<&Value>, position: Position, side: &str) {
        match value {
            Value::Object(fields) => {
                let positions: Vec<Position> = fields.keys().map(|key| position.of_field(fields, key)).collect();
                for ((key, field), position) in fields.iter_mut().zip(positions) {
                    self.mask(field, other.and_then(|other| other.get(key)), position, side);
                }
            }
            Value::Array(items) => {
                let others = other.and_then(Value::as_array).unwrap_or_default();
                for (index, item) in items.iter_mut().enumerate() {
                    let namesake = others.iter().find(|other| name(item).is_some() && name(other) == name(item));
                    self.mask(item, namesake.or(others.get(index)), position, side);
                }
            }
            Value::Null | Value::Bool(_) => {}
            scalar => {
                let is_masked = match position {
                    Position::Structure | Position::Identifier => false,
                    // The other version may be the only one that could be rendered.
                    Position::Property | Position::SecretStep => {
                        self.has(scalar) || other.is_some_and(|it| self.has(it))
                    }
                    Position::Data => true,
                };
                if is_masked {
                    let differs = other.is_some_and(|other| other != scalar);
                    *scalar = if differs { format!("*** ({side})").into() } else { "***".into() };
                }
            }
        }
    }

    /// Returns whether a property is the value of a Secret, a part of one, or a document that contains one.
    fn has(&self, property: &Value) -> bool {
        let is_part = |part: &str, whole: &str| part.len() >= SIGNIFICANT && whole.contains(part);
        match property {
            Value::String(text) => {
                let is_document = text.contains(['\n', '{']);
                self.0.iter().any(|it| it == text.as_str() || is_part(text, it) || is_document && is_part(it, text))
            }
            Value::Int(_) | Value::Float(_) => self.0.iter().any(|it| is_part(&json::to_string(property), it)),
            _ => false,
        }
    }
}

fn name(item: &Value) -> Option<&str> {
    item.str_at(&["name"]).or_else(|| item.str_at(&["metadata", "name"]))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn every_way_into_a_secret_is_masked() {
        let rendered =
            parse("{kind: Secret, data: {a: aHVudGVyMg==}, stringData: {url: 'db://web:swordfish@host', pin: '4711'}}");
        let secrets = SecretValues::of([&rendered]);
        for (spec, is_masked) in [
            ("{properties: {objects: [{kind: Secret, data: {k: %}}]}}", true),
            ("{type: storage, properties: {secret: [{name: s, data: {k: %}}]}}", true),
            ("{properties: {objects: [{stringData: {k: %}}]}}", true),
            ("{type: export2secret, properties: {data: {k: %}}}", true),
            ("{type: create-config, properties: {config: {k: %}}}", true),
            ("{properties: {email: {password: {value: %}}}}", true),
            ("{properties: {values: {auth: {rootPassword: %}}}}", true),
            ("{annotations: {kubectl.kubernetes.io/last-applied-configuration: %}}", true),
            ("{properties: {objects: [{kind: ConfigMap, data: {k: %}}]}}", false),
            ("{type: export2config, properties: {data: {k: %}}}", false),
        ] {
            let [mut before, mut after] = ["old", "new"].map(|value| parse(&spec.replace('%', value)));
            secrets.mask_pair(&mut before, &mut after);
            let expected = if is_masked { ["'*** (before)'", "'*** (after)'"] } else { ["old", "new"] };
            assert_eq!([before, after], expected.map(|value| parse(&spec.replace('%', value))), "{spec}");
        }
        let mut before =
            parse("{properties: {a: hunter2, b: swordfish, c: 4711, d: \"k: hunter2\\n\", name: host, n: 1}}");
        let mut after = before.clone();
        after.set_at(&["properties", "a"], "unrendered".into());
        secrets.mask_pair(&mut before, &mut after);
        assert_eq!(after, parse("{properties: {a: '*** (after)', b: '***', c: '***', d: '***', name: host, n: 1}}"));
    }
}
