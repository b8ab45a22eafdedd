//! Masking the properties of an Application that end up in a Secret.
//!
//! A definition can put any property into a Secret. So a property is also masked if a rendered Secret has its value,
//! and then wherever else that property is set.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use object::{Map, Value, json};

use super::sensitive::Meaning;
use crate::api::metadata::Object;
use crate::api::spec::bare;

/// The annotation in which `kubectl apply` stores a manifest.
pub(super) const KUBECTL_LAST_APPLIED: &str = "kubectl.kubernetes.io/last-applied-configuration";

/// The properties of [`SECRET_STEPS`] that are masked.
const DATA_FIELDS: [&str; 3] = ["data", "config", "dockerRegistry"];
/// The steps whose properties describe a Secret.
const SECRET_STEPS: [&str; 2] = ["export2secret", "create-config"];
/// The properties that stay visible although a Secret repeats them.
const IDENTIFIERS: [&str; 5] = ["apiVersion", "kind", "name", "namespace", "type"];
/// The length from which a partial match is no coincidence.
const SIGNIFICANT: usize = 4;

/// What is known to be in Secrets.
#[derive(Default)]
pub(super) struct SecretValues {
    /// The values of rendered Secrets, both plain and encoded.
    values: BTreeSet<String>,
    /// The properties that have one of the values: the components for each path.
    sources: BTreeMap<Vec<String>, BTreeSet<String>>,
}

/// The place of a value in a spec. A component and its overrides have the same paths.
#[derive(Clone)]
struct Place {
    position: Position,
    /// The name of the component. It is empty outside of components, and in an override that may match any.
    component: String,
    /// The fields and the names of list items, from the component or else from the spec.
    path: Vec<String>,
}

impl Place {
    const ROOT: Place = Place { position: Position::Structure, component: String::new(), path: Vec::new() };

    fn of_field(&self, parent: &Map, key: &str) -> Place {
        let mut place = Place { position: self.position.of_field(parent, key), ..self.clone() };
        place.path.push(key.to_owned());
        place
    }

    fn of_item(&self, item: &Value) -> Place {
        if item.as_object().is_some() && self.path.last().is_some_and(|field| field == "components") {
            let literal = name(item).filter(|name| name.chars().all(|c| c.is_ascii_alphanumeric() || c == '-'));
            return Place { position: self.position, component: literal.unwrap_or_default().into(), path: Vec::new() };
        }
        let mut place = self.clone();
        place
            .path
            .extend(name(item).or(item.str_at(&["kind"])).or(item.str_at(&["type"]).map(bare)).map(str::to_owned));
        place
    }
}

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
    /// It is a property named `secret`, which is either a credential or a description of volumes.
    Secret,
    /// Its name, or that of a parent, is the name of a credential. A Helm chart, for example, is not rendered in advance.
    Credential,
    /// It holds the data of a Secret.
    Data,
}

impl Position {
    fn of_field(self, parent: &Map, key: &str) -> Position {
        let kind = parent.get("type").and_then(Value::as_str).unwrap_or_default();
        // An environment variable has its name beside its value.
        let label = parent.get("name").and_then(Value::as_str).filter(|_| key == "value");
        let meaning = Meaning::of(label.unwrap_or(key));
        match key {
            _ if self == Position::Data => Position::Data,
            _ if self == Position::SecretStep && DATA_FIELDS.contains(&key) => Position::Data,
            _ if self == Position::Credential && meaning != Meaning::Reference => Position::Credential,
            "value" if self == Position::Secret => Position::Credential,
            "secret" => Position::Secret,
            _ if meaning == Meaning::Credential => Position::Credential,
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
        for secret in objects.into_iter().filter(|object| object.kind() == "Secret") {
            let data = ["data", "stringData"].into_iter().filter_map(|field| secret.get(field)?.as_object());
            for text in data.flat_map(Map::values).filter_map(Value::as_str) {
                values.extend(STANDARD.decode(text).ok().and_then(|bytes| String::from_utf8(bytes).ok()));
                values.insert(text.to_owned());
            }
        }
        values.remove("");
        SecretValues { values, sources: BTreeMap::new() }
    }

    /// Records which properties of a spec have the value of a Secret.
    pub fn trace(&mut self, spec: &Value) {
        self.trace_at(spec, &Place::ROOT);
    }

    fn trace_at(&mut self, value: &Value, place: &Place) {
        match value {
            Value::Object(fields) => {
                fields.iter().for_each(|(key, it)| self.trace_at(it, &place.of_field(fields, key)))
            }
            Value::Array(items) => items.iter().for_each(|item| self.trace_at(item, &place.of_item(item))),
            scalar if self.has(scalar) => {
                self.sources.entry(place.path.clone()).or_default().insert(place.component.clone());
            }
            _ => {}
        }
    }

    /// Returns whether a property feeds a Secret. The name in an override matches every name that contains it.
    fn is_source(&self, Place { component, path, .. }: &Place) -> bool {
        let mut components = self.sources.get(path).into_iter().flatten();
        components.any(|other| other.contains(component.as_str()) || component.contains(other.as_str()))
    }

    /// Masks two versions of a spec. A masked value that differs between them is marked with its side.
    pub fn mask_pair(&self, before: &mut Value, after: &mut Value) {
        let original = before.clone();
        self.mask(before, Some(after), &Place::ROOT, "before");
        self.mask(after, Some(&original), &Place::ROOT, "after");
        inspect::internal::mask_pair(before, after);
    }

    fn mask(&self, value: &mut Value, other: Option<&Value>, place: &Place, side: &str) {
        match value {
            Value::Object(fields) => {
                let places: Vec<Place> = fields.keys().map(|key| place.of_field(fields, key)).collect();
                for ((key, field), place) in fields.iter_mut().zip(places) {
                    self.mask(field, other.and_then(|other| other.get(key)), &place, side);
                }
            }
            Value::Array(items) => {
                let others = other.and_then(Value::as_array).unwrap_or_default();
                for (index, item) in items.iter_mut().enumerate() {
                    let namesake = others.iter().find(|other| name(item).is_some() && name(other) == name(item));
                    let place = place.of_item(item);
                    self.mask(item, namesake.or(others.get(index)), &place, side);
                }
            }
            Value::Null | Value::Bool(_) => {}
            scalar => {
                let is_masked = match place.position {
                    Position::Structure | Position::Identifier => false,
                    // The other version may be the only one that could be rendered.
                    Position::Property | Position::SecretStep => {
                        self.is_source(place) || self.has(scalar) || other.is_some_and(|it| self.has(it))
                    }
                    Position::Secret | Position::Credential | Position::Data => true,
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
                self.values
                    .iter()
                    .any(|it| it == text.as_str() || is_part(text, it) || is_document && is_part(it, text))
            }
            Value::Int(_) | Value::Float(_) => self.values.iter().any(|it| is_part(&json::to_string(property), it)),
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
            ("{components: [{properties: {api_key: %, secret: %, auth: {secret: {value: %}}}}]}", true),
            ("{properties: {env: [{name: DB_PASSWD, value: %}]}}", true),
            ("{type: export2secret, properties: {data: {secretName: %}}}", true),
            ("{properties: {existingSecret: %, credentials: {secretRef: {name: %, key: %}}}}", false),
            ("{properties: {volumeMounts: {secret: [{mountPath: %, secretName: %}]}}}", false),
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

    #[test]
    fn a_property_that_feeds_a_secret_is_masked_wherever_it_is_set() {
        for target in ["name: db", "name: d", "name: 'd*'", "type: db"] {
            let spec = |base: &str, patch: &str| {
                let set = |value: &str| {
                    format!("properties: {{url: {value}, size: s}}, traits: [{{type: t, properties: {{a: {value}}}}}]")
                };
                let policy = format!("{{type: override, properties: {{components: [{{{target}, {}}}]}}}}", set(patch));
                parse(&format!("{{components: [{{name: db, {}}}], policies: [{policy}]}}", set(base)))
            };
            let mut secrets = SecretValues::of([&parse("{kind: Secret, stringData: {k: hunter2}}")]);
            let (mut before, mut after) = (spec("old", "hunter2"), spec("new", "hunter2"));
            secrets.trace(&before);
            secrets.mask_pair(&mut before, &mut after);
            assert_eq!([before, after], [spec("'*** (before)'", "'***'"), spec("'*** (after)'", "'***'")], "{target}");
            let other = Place { component: "web".into(), path: vec!["properties".into(), "url".into()], ..Place::ROOT };
            assert_eq!(secrets.is_source(&other), !matches!(target, "name: db" | "name: d"), "{target}");
        }
    }
}
