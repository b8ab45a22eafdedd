//! Decides which outputs of a run may derive from the value of a Secret.
//!
//! An expression can transform a value beyond recognition, so searching an output for known values is not enough. Instead,
//! a step that has received confidential data evaluates its outputs a second time without that data. An output is tainted
//! if the two results differ.

use std::collections::BTreeSet;

use confidential::{is_sealed, is_secret_field};
use object::{Map, Value, map};

use super::Step;
use crate::api::spec::{filled, given};

/// The names of the outputs and variables that may derive from the value of a Secret.
#[derive(Debug, Default)]
pub(crate) struct Taint(BTreeSet<String>);

impl Taint {
    /// Returns the taint that stored outputs have from earlier reconciliations.
    pub fn of_stored(outputs: &Map) -> Self {
        Taint(outputs.iter().filter(|(_, value)| is_sealed(value)).map(|(name, _)| name.to_owned()).collect())
    }

    pub fn contains(&self, name: &str) -> bool {
        self.0.contains(name)
    }

    pub(super) fn insert(&mut self, name: &str) {
        self.0.insert(name.to_owned());
    }

    /// Returns the variables that are not tainted.
    pub(super) fn public(&self, variables: &Map) -> Map {
        let public = variables.iter().filter(|(name, _)| !self.contains(name));
        public.map(|(name, value)| (name, value.clone())).collect()
    }

    /// Returns whether a step takes a tainted variable, or a part of one, as an input.
    pub(super) fn reaches(&self, step: &Step, variables: &Map) -> bool {
        let taken = |variables: &Map| filled(&step.inputs, variables, step.properties.clone());
        !self.0.is_empty() && !step.inputs.is_empty() && taken(variables) != taken(&self.public(variables))
    }

    /// Taints the outputs that a step takes from the confidential parts of its result. If the result `is_derived` from
    /// confidential data, that is all of it except the context.
    pub(super) fn inspect_result(&mut self, step: &Step, result: &Value, is_derived: bool) {
        if step.outputs.is_empty() {
            return;
        }
        let public = match is_derived {
            true => Some(map! { "context" => result.get("context").cloned() }.into()),
            false => without_secret_data(result),
        };
        if let Some(public) = public {
            self.compare(&given(&step.outputs, result), &given(&step.outputs, &public));
        }
    }

    /// Taints each of the `actual` outputs that differs from its evaluation without confidential data, and clears the others.
    pub(super) fn compare(&mut self, actual: &Map, public: &Map) {
        for (name, value) in actual.iter() {
            if public.get(name) == Some(value) {
                self.0.remove(name);
            } else {
                self.insert(name);
            }
        }
    }
}

/// Returns a copy of a value without the data of the Secrets in it, or `None` if it has no such data.
pub(super) fn without_secret_data(value: &Value) -> Option<Value> {
    has_secret_data(value).then(|| {
        let mut public = value.clone();
        remove_secret_data(&mut public);
        public
    })
}

/// Returns whether a value is a Secret with data, or contains one.
pub(super) fn has_secret_data(value: &Value) -> bool {
    match value {
        Value::Object(fields) if is_secret(fields) => fields.keys().any(|key| is_secret_field("Secret", "", key)),
        Value::Object(fields) => fields.values().any(has_secret_data),
        Value::Array(items) => items.iter().any(has_secret_data),
        _ => false,
    }
}

fn remove_secret_data(value: &mut Value) {
    match value {
        Value::Object(fields) if is_secret(fields) => {
            fields.retain(|key, _| !is_secret_field("Secret", "", key));
            let annotations = fields.get_mut("metadata").and_then(|metadata| metadata.get_mut("annotations"));
            if let Some(annotations) = annotations.and_then(Value::as_object_mut) {
                annotations.retain(|key, _| !is_secret_field("Secret", "annotations", key));
            }
        }
        Value::Object(fields) => fields.values_mut().for_each(remove_secret_data),
        Value::Array(items) => items.iter_mut().for_each(remove_secret_data),
        _ => {}
    }
}

fn is_secret(object: &Map) -> bool {
    object.get("kind").and_then(Value::as_str) == Some("Secret")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn a_secret_loses_its_data_and_the_copies_in_its_annotations() {
        let list = parse(
            "items: [{kind: ConfigMap, data: {a: b}}, {kind: Secret, data: {a: b}, stringData: {c: d},
              metadata: {name: s, annotations: {note: x, app.oam.dev/last-applied-configuration: copy}}}]",
        );
        let expected = parse(
            "items: [{kind: ConfigMap, data: {a: b}}, {kind: Secret, metadata: {name: s, annotations: {note: x}}}]",
        );
        assert_eq!(without_secret_data(&list).as_ref(), Some(&expected));
        assert_eq!(without_secret_data(&expected), None);
    }

    #[test]
    fn a_step_is_reached_through_a_tainted_input_or_a_part_of_it() {
        let variables = parse("{login: {password: abc}, host: db}");
        let taint = Taint(["login".to_owned()].into());
        for (from, expected) in [("login", true), ("login.password", true), ("host", false), ("missing", false)] {
            let step = Step { inputs: vec![(from.into(), "value".into())], properties: parse("{}"), ..Step::default() };
            assert_eq!(taint.reaches(&step, variables.as_object().unwrap()), expected, "{from}");
        }
    }
}
