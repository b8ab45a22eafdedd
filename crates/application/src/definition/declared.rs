//! Finds the properties that a definition does not declare.

use cue::{Kinds, Selector};
use object::internal::spelling::nearest;
use object::{Map, Value};

use crate::cue_template;
use crate::render::schematic::Schematic;

/// Properties below this depth are not compared.
const MAX_DEPTH: usize = 24;

/// A key or an index in a path.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Segment {
    Key(String),
    Index(usize),
}

/// A property that no alternative of its object declares.
#[derive(Debug)]
pub(crate) struct Undeclared {
    /// Its path within the properties.
    pub path: Vec<Segment>,
    /// A declared name that resembles its own.
    pub nearest: Option<String>,
}

/// Returns the undeclared properties that the definition does not select by name either. A definition whose parameters
/// cannot be read has none.
pub(crate) fn undeclared(definition: &Value, properties: &Value) -> Vec<Undeclared> {
    let mut found = Vec::new();
    match Schematic::of(definition) {
        Ok(ref schematic) if let Some(template) = schematic.cue() => {
            let walked = cue_template::evaluate(|cue| {
                compare(template.load(cue).get("parameter").into_iter().collect(), properties, &[], &mut found);
                Ok::<_, cue_template::Error>(())
            });
            found.retain(|_| walked.is_ok());
        }
        Ok(schematic) => compare(schematic.parameter_schema().iter().collect(), properties, &[], &mut found),
        Err(_) => {
            let schema = definition.at(&["spec", "schematic", "parameterSchema"]);
            compare(schema.into_iter().collect(), properties, &[], &mut found);
        }
    }
    found.retain(|property| match &property.path[..] {
        [Segment::Key(name)] => !selects(definition, "parameter", name),
        [.., Segment::Key(name)] => !selects(definition, "", name),
        _ => false,
    });
    found
}

/// Returns whether any string of a definition selects `name` from an expression that ends with `parent`. CUE can read
/// undeclared fields, and declare fields under a condition.
fn selects(definition: &Value, parent: &str, name: &str) -> bool {
    let selectors = [format!("{parent}.{name}"), format!("{parent}.?{name}"), format!("{parent}[\"{name}\"]")];
    let mut pending = Vec::from_iter(definition.get("spec"));
    while let Some(value) = pending.pop() {
        pending.extend(value.as_object().into_iter().flat_map(Map::values));
        pending.extend(value.as_array().unwrap_or_default());
        let text = value.as_str().unwrap_or_default();
        let mut rests = selectors.iter().flat_map(|selector| text.split(selector.as_str()).skip(1));
        if rests.any(|rest| !rest.starts_with(|c: char| c.is_alphanumeric() || c == '_')) {
            return true;
        }
    }
    false
}

/// The description of a value, in CUE or in JSON Schema.
trait Declaration<'a>: Copy {
    /// Returns the declarations that a value can match; at least itself, unless it is only a choice.
    fn alternatives(self) -> Vec<Self>;
    fn fields(self) -> Vec<(&'a str, Self)>;
    /// Returns whether it invites fields that it does not name.
    fn is_open(self) -> bool;
    /// Returns the declaration of the values of a map.
    fn values(self) -> Option<Self>;
    fn item(self, index: usize) -> Option<Self>;
}

fn compare<'a, D: Declaration<'a>>(declared: Vec<D>, value: &Value, path: &[Segment], found: &mut Vec<Undeclared>) {
    let alternatives: Vec<D> = declared.into_iter().flat_map(D::alternatives).collect();
    if alternatives.is_empty() || path.len() > MAX_DEPTH {
        return;
    }
    for (index, item) in value.as_array().unwrap_or_default().iter().enumerate() {
        let declared = alternatives.iter().filter_map(|list| list.item(index)).collect();
        compare(declared, item, &[path, &[Segment::Index(index)]].concat(), found);
    }
    let Some(properties) = value.as_object() else { return };
    let fields: Vec<_> = alternatives.iter().flat_map(|object| object.fields()).collect();
    let is_open = fields.is_empty() || alternatives.iter().any(|object| object.is_open());
    for (key, property) in properties.iter() {
        let path = [path, &[Segment::Key(key.to_owned())]].concat();
        let named = fields.iter().filter(|(name, _)| *name == key).map(|(_, field)| *field);
        let declared: Vec<D> = named.chain(alternatives.iter().filter_map(|map| map.values())).collect();
        if declared.is_empty() && !is_open {
            let nearest = nearest(key, fields.iter().map(|(name, _)| *name)).map(str::to_owned);
            found.push(Undeclared { path, nearest });
        } else {
            compare(declared, property, &path, found);
        }
    }
}

impl<'a> Declaration<'a> for cue::Value<'a> {
    fn alternatives(self) -> Vec<Self> {
        Some(self.disjuncts()).filter(|all| !all.is_empty()).unwrap_or_else(|| vec![self])
    }

    fn fields(self) -> Vec<(&'a str, Self)> {
        let regular = |field: cue::Field<'a>| match field.selector {
            Selector::Field(name) => Some((name, field.value)),
            _ => None,
        };
        self.all_fields().into_iter().filter_map(regular).collect()
    }

    fn is_open(self) -> bool {
        self.has_ellipsis() && !self.kinds().contains(Kinds::LIST) || self.kinds().contains(Kinds::STRUCT | Kinds::LIST)
    }

    fn values(self) -> Option<Self> {
        self.pattern_value()
    }

    fn item(self, index: usize) -> Option<Self> {
        self.items().and_then(|items| items.get(index).copied()).or_else(|| self.element())
    }
}

impl<'a> Declaration<'a> for &'a Value {
    fn alternatives(self) -> Vec<Self> {
        let mut all = vec![self];
        let mut next = 0;
        while let Some(&schema) = all.get(next) {
            all.extend(["allOf", "anyOf", "oneOf"].iter().filter_map(|key| schema.get(key)?.as_array()).flatten());
            all.extend(["then", "else"].iter().filter_map(|key| schema.get(key)));
            next += 1;
        }
        all
    }

    fn fields(self) -> Vec<(&'a str, Self)> {
        self.get("properties").and_then(Value::as_object).into_iter().flat_map(Map::iter).collect()
    }

    fn is_open(self) -> bool {
        let keywords = ["additionalProperties", "patternProperties", "x-kubernetes-preserve-unknown-fields", "$ref"];
        keywords.iter().any(|key| self.get(key).is_some_and(|value| *value != Value::Bool(false)))
    }

    fn values(self) -> Option<Self> {
        self.get("additionalProperties").filter(|schema| schema.as_object().is_some())
    }

    fn item(self, _: usize) -> Option<Self> {
        self.get("items")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{map, yaml};

    /// Returns the last key of each undeclared property, with its suggestion.
    fn names(schematic: Map, properties: &str) -> String {
        let definition = map! { "metadata" => map! { "name" => "d" }, "spec" => map! { "schematic" => schematic } };
        let found = undeclared(&definition.into(), &yaml::parse(properties.as_bytes()).unwrap());
        let name = |property: Undeclared| match property.path.last() {
            Some(Segment::Key(key)) => format!("{key}>{}", property.nearest.unwrap_or_default()),
            _ => unreachable!(),
        };
        found.into_iter().map(name).collect::<Vec<_>>().join(" ")
    }

    #[test]
    fn cue_parameters_are_compared_with_all_their_alternatives() {
        for (template, properties, expected) in [
            ("parameter: {replicas: *1 | int, image?: string}", "{replica: 3, image: a, x: 1}", "replica>replicas x>"),
            ("parameter: {replicas: int, ...}", "{replica: 3}", ""),
            ("parameter: [string]: {port: int}", "{web: {prot: 1}}", "prot>port"),
            ("parameter: {a: {...}, b: {}, c: _}", "{a: {x: 1}, b: {x: 1}, c: {x: 1}}", ""),
            ("parameter: {url: string} | {secret: {name: string}}", "{secret: {name: a, nme: b}}", "nme>name"),
            ("parameter: p: {a: {x: int}} | {a: {z: int}}", "{p: {a: {z: 1}}}", ""),
            ("parameter: p: *null | {a: int} | {...}", "{p: {b: 1}}", ""),
            ("#P: {port: int}\nparameter: ports: *[] | [...#P]", "{ports: [{port: 1}, {Port: 2}]}", "Port>port"),
            ("parameter: {t: string, if t == \"a\" {claim: string}}\nx: parameter.claim", "{t: a, claim: c}", ""),
            ("parameter: {a: int}\nif parameter[\"extra\"] != _|_ {x: 1}", "{extra: 1, ext: 1}", "ext>"),
            ("parameter: {a: int}\nx: context.output.spec.replicas", "{replicas: 1}", "replicas>"),
            ("output: {}", "{a: 1}", ""),
        ] {
            let schematic = map! { "cue" => map! { "template" => template } };
            assert_eq!(names(schematic, properties), expected, "{template}");
        }
    }

    #[test]
    fn json_schemas_are_compared_with_all_their_alternatives() {
        for (schema, properties, expected) in [
            ("{properties: {list: {items: {properties: {name: {}}}}}}", "{list: [{nam: a}]}", "nam>name"),
            ("{properties: {a: {}}, oneOf: [{properties: {b: {}}}]}", "{b: 1, c: 1}", "c>"),
            ("{properties: {a: {}}, additionalProperties: true}", "{b: 1}", ""),
            ("{properties: {a: {type: object}}}", "{a: {b: 1}}", ""),
        ] {
            let schematic = map! { "cel" => Map::new(), "parameterSchema" => yaml::parse(schema.as_bytes()).unwrap() };
            assert_eq!(names(schematic, properties), expected, "{schema}");
        }
    }
}
