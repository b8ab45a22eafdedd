//! Decides which outputs of a run may derive from the value of a Secret.
//!
//! An expression can transform a value beyond recognition, so searching an output for known values is not enough. Instead,
//! a step that has received confidential data evaluates its outputs a second time without that data. An output is tainted
//! if the two results differ.
//!
//! That comparison proves nothing once a step may have written such data to an object or a server, from where it can return
//! in any form. The run is then marked as [`EXPOSED`], and all its further outputs are tainted.
//!
//! The unit is one run. What anyone else has copied from a Secret into another kind is as public as that object.

use std::collections::BTreeSet;
use std::sync::Arc;

use confidential::{Redactor, is_sealed, is_secret_field};
use object::{Map, Value, map};
use parking_lot::Mutex;

use super::Step;
use crate::api::spec::{filled, given, list};
use crate::api::view::SpecView;

/// The key among the outputs of a run that may have passed confidential data on. It is stored with them.
pub(crate) const EXPOSED: &str = "$exposed";

/// A shorter string is recognized only as a whole value, because it occurs in many others by chance.
const SHORTEST_PART: usize = 6;

/// What a run knows to be confidential.
#[derive(Default)]
pub(crate) struct Taint {
    /// The outputs and variables that may derive from the value of a Secret.
    names: BTreeSet<String>,
    /// Whether a step may have passed confidential data on.
    is_exposed: bool,
    /// The values of the Secrets that the run has read.
    secrets: Arc<Mutex<Redactor>>,
}

impl Taint {
    /// Returns the taint that stored outputs have from earlier reconciliations.
    pub fn of_stored(outputs: &Map, secrets: Arc<Mutex<Redactor>>) -> Self {
        let sealed = outputs.iter().filter(|(_, value)| is_sealed(value));
        let names = sealed.map(|(name, _)| name.to_owned()).collect();
        Taint { names, is_exposed: outputs.contains_key(EXPOSED), secrets }
    }

    /// Returns whether a step may have passed confidential data on.
    pub fn is_exposed(&self) -> bool {
        self.is_exposed
    }

    /// Notes that a step may have passed confidential data on.
    pub(super) fn expose(&mut self) {
        self.is_exposed = true;
    }

    pub fn contains(&self, name: &str) -> bool {
        self.names.contains(name)
    }

    pub(super) fn insert(&mut self, name: &str) {
        self.names.insert(name.to_owned());
    }

    /// Returns the variables that are not tainted.
    pub(super) fn public(&self, variables: &Map) -> Map {
        let public = variables.iter().filter(|(name, _)| !self.contains(name));
        public.map(|(name, value)| (name, value.clone())).collect()
    }

    /// Returns whether a step takes a tainted variable, or a part of one, as an input.
    pub(super) fn reaches(&self, step: &Step, variables: &Map) -> bool {
        let taken = |variables: &Map| filled(&step.inputs, variables, step.properties.clone());
        !self.names.is_empty() && !step.inputs.is_empty() && taken(variables) != taken(&self.public(variables))
    }

    /// Returns whether the component with a name takes a tainted variable as an input.
    pub(super) fn reaches_component(&self, application: &Value, component: &str) -> bool {
        let is_within = |source: &str, name: &str| {
            source.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with(['.', '[']))
        };
        component_inputs(application, component).any(|source| self.names.iter().any(|name| is_within(source, name)))
    }

    /// Taints the outputs and variables that differ from their earlier values.
    pub(super) fn insert_changed(&mut self, earlier: &Map, current: &Map) {
        let changed = current.iter().filter(|(name, value)| earlier.get(name) != Some(*value));
        self.names.extend(changed.map(|(name, _)| name.to_owned()));
    }

    /// Taints the outputs that a step takes from the confidential parts of its result. If the result `is_derived` from
    /// confidential data, that is all of it except the context.
    pub(super) fn inspect_result(&mut self, step: &Step, result: &Value, variables: &Map, is_derived: bool) {
        if step.outputs.is_empty() {
            return;
        }
        let public = match is_derived {
            true => Some(map! { "context" => result.get("context").cloned() }.into()),
            false => self.without_confidential_data(result, variables),
        };
        if let Some(public) = public {
            self.compare(&given(&step.outputs, result), &given(&step.outputs, &public));
        }
    }

    /// Returns a copy of a result without the data of Secrets and the strings that repeat a tainted variable or a
    /// known value of a Secret. Returns `None` if it has none of them.
    pub(super) fn without_confidential_data(&self, result: &Value, variables: &Map) -> Option<Value> {
        let secrets = self.secrets.lock().found_in(result);
        let mut known: Vec<&str> = secrets.iter().map(String::as_str).collect();
        self.names.iter().filter_map(|name| variables.get(name)).for_each(|value| collect_strings(value, &mut known));
        if known.is_empty() && !has_secret_data(result) {
            return None;
        }
        let mut public = result.clone();
        remove_secret_data(&mut public);
        remove_strings(&mut public, &known);
        (public != *result).then_some(public)
    }

    /// Taints each of the `actual` outputs that differs from its evaluation without confidential data, and clears the others.
    pub(super) fn compare(&mut self, actual: &Map, public: &Map) {
        for (name, value) in actual.iter() {
            if public.get(name) == Some(value) {
                self.names.remove(name);
            } else {
                self.insert(name);
            }
        }
    }
}

/// Returns whether one of the `outputs` of a component takes anything from a Secret among its live objects.
pub(super) fn outputs_secret_data(outputs: &[(String, String)], live: &Value) -> bool {
    if outputs.is_empty() || !has_secret_data(live) {
        return false;
    }
    let mut public = live.clone();
    remove_secret_data(&mut public);
    given(outputs, live) != given(outputs, &public)
}

/// Returns the sources of the inputs of the component with a name.
fn component_inputs<'a>(application: &'a Value, name: &'a str) -> impl Iterator<Item = &'a str> {
    let components = SpecView::of(application).components.iter();
    let named = components.filter(move |component| component.name == name);
    named.flat_map(|component| list(component.source, &["inputs"])).filter_map(|input| input.str_at(&["from"]))
}

/// Adds the strings of a tainted value. The type and the metadata of an object say nothing about its content.
fn collect_strings<'a>(value: &'a Value, strings: &mut Vec<&'a str>) {
    match value {
        Value::Object(fields) => {
            let is_object = fields.get("apiVersion").is_some() && fields.get("kind").is_some();
            let is_content = |key: &str| !is_object || !["apiVersion", "kind", "metadata"].contains(&key);
            fields.iter().filter(|(key, _)| is_content(key)).for_each(|(_, field)| collect_strings(field, strings));
        }
        Value::Array(items) => items.iter().for_each(|item| collect_strings(item, strings)),
        _ => strings.extend(value.as_str().filter(|text| !text.is_empty())),
    }
}

/// Replaces each string that repeats a `known` one with null.
fn remove_strings(value: &mut Value, known: &[&str]) {
    let repeats =
        |text: &str| known.iter().any(|part| text == *part || part.len() >= SHORTEST_PART && text.contains(part));
    match value {
        Value::Object(fields) => fields.values_mut().for_each(|field| remove_strings(field, known)),
        Value::Array(items) => items.iter_mut().for_each(|item| remove_strings(item, known)),
        _ if value.as_str().is_some_and(repeats) => *value = Value::Null,
        _ => {}
    }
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
        assert_eq!(Taint::default().without_confidential_data(&list, &Map::new()).as_ref(), Some(&expected));
        assert_eq!(Taint::default().without_confidential_data(&expected, &Map::new()), None);
    }

    #[test]
    fn a_result_loses_the_strings_that_repeat_a_tainted_variable() {
        let variables = parse(
            "{login: {pin: '47', token: abcdef}, host: db.example,
              object: {apiVersion: v1, kind: ConfigMap, metadata: {name: copy}, data: {key: xyz}}}",
        );
        let taint = Taint { names: ["login".to_owned(), "object".to_owned()].into(), ..Taint::default() };
        let result = parse("{pin: '47', port: '8047', url: ['a:abcdef@b'], host: db.example, name: copy, key: xyz}");
        let expected = parse("{pin: null, port: '8047', url: [null], host: db.example, name: copy, key: null}");
        assert_eq!(taint.without_confidential_data(&result, variables.as_object().unwrap()), Some(expected));
    }

    #[test]
    fn the_stored_outputs_of_a_run_give_its_taint() {
        let stored = parse(include_str!("exposed.fixture.json"));
        let taint = Taint::of_stored(stored.get("outputs").and_then(Value::as_object).unwrap(), Arc::default());
        assert_eq!([taint.is_exposed(), taint.contains("password"), taint.contains("host")], [true, true, false]);
    }

    #[test]
    fn a_component_outputs_secret_data_only_if_an_output_depends_on_it() {
        let live = parse("output: {kind: Secret, metadata: {name: token}, data: {key: YQ==}}");
        for (source, expected) in
            [("output.data.key", true), ("size(output.data.key)", true), ("output.metadata.name", false)]
        {
            assert_eq!(outputs_secret_data(&[("value".into(), source.into())], &live), expected, "{source}");
        }
    }

    #[test]
    fn a_step_is_reached_through_a_tainted_input_or_a_part_of_it() {
        let variables = parse("{login: {password: abc}, host: db}");
        let taint = Taint { names: ["login".to_owned()].into(), ..Taint::default() };
        for (from, expected) in [("login", true), ("login.password", true), ("host", false), ("missing", false)] {
            let step = Step { inputs: vec![(from.into(), "value".into())], properties: parse("{}"), ..Step::default() };
            assert_eq!(taint.reaches(&step, variables.as_object().unwrap()), expected, "{from}");
        }
    }
}
