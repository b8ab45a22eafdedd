//! The components of an Application, and the inputs and outputs that connect them.

use std::collections::HashMap;
use std::sync::LazyLock;

use cel::env::Env;
use object::{Map, Value};

use super::expression::{Expression, environment};
use super::field;

/// A component.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Component {
    /// Its name; no other component has it.
    pub name: String,
    /// Its definition.
    pub kind: String,
    /// The parameters.
    pub properties: Value,
    /// The components that must be healthy first.
    pub depends_on: Vec<String>,
    /// Its traits.
    pub traits: Vec<Attached>,
    /// Its inputs, each with the name of an output and the path in the properties that receives it.
    pub inputs: Vec<(String, String)>,
    /// Its outputs, each with a name and the path of the value in its objects.
    pub outputs: Vec<(String, String)>,
    /// The key that a replication policy set; empty for none.
    pub replica_key: String,
}

/// A trait of a component.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Attached {
    /// Its definition.
    pub kind: String,
    /// The parameters.
    pub properties: Value,
}

impl Component {
    /// Reads a component.
    pub fn read(component: &Value) -> Self {
        let traits = component.get("traits").and_then(Value::as_array).unwrap_or_default();
        Component {
            name: text(component, "name"),
            kind: text(component, "type"),
            properties: component.get("properties").cloned().unwrap_or_default(),
            depends_on: texts(component, "dependsOn"),
            traits: traits.iter().map(Attached::read).collect(),
            inputs: inputs(component),
            outputs: outputs(component),
            replica_key: text(component, "replicaKey"),
        }
    }

    /// Returns whether an input of this component is an output of another one.
    pub fn takes_from(&self, giver: &Component) -> bool {
        let gives = |name: &str| giver.outputs.iter().any(|(given, _)| given == name);
        self.inputs.iter().any(|(from, _)| gives(from))
    }
}

impl Attached {
    /// Returns whether a trait type label names this trait. Release 0.1.0 omitted the version.
    pub(crate) fn has_label(&self, label: &str) -> bool {
        label == bare(&self.kind) || label == type_label(&self.kind)
    }

    pub(crate) fn read(attached: &Value) -> Self {
        let properties = attached.get("properties").cloned().unwrap_or_default();
        Attached { kind: text(attached, "type"), properties }
    }
}

/// Returns the components of an Application.
///
/// # Errors
///
/// If two have one name, or one has none.
pub fn components(application: &Value) -> Result<Vec<Component>, String> {
    let declared = application.at(&["spec", "components"]).and_then(Value::as_array).unwrap_or_default();
    let components: Vec<Component> = declared.iter().map(Component::read).collect();
    for (index, component) in components.iter().enumerate() {
        if component.name.is_empty() {
            return Err(format!("spec.components[{index}].name: Required value"));
        }
        if components[..index].iter().any(|other| other.name == component.name) {
            return Err(format!("spec.components[{index}].name: Duplicate value: {:?}", component.name));
        }
    }
    Ok(components)
}

/// Which components each component needs: those it depends on, and those whose outputs it takes.
pub(crate) fn depends(application: &Value) -> HashMap<String, Vec<String>> {
    let all = components(application).unwrap_or_default();
    let needs = |component: &Component| {
        let given = all.iter().filter(|giver| component.takes_from(giver)).map(|giver| giver.name.clone());
        component.depends_on.iter().cloned().chain(given).collect()
    };
    all.iter().map(|component| (component.name.clone(), needs(component))).collect()
}

/// Returns the inputs of a component or a step, each with the name of an output and a path in the properties.
pub(crate) fn inputs(of: &Value) -> Vec<(String, String)> {
    pairs(of, "inputs", "from", "parameterKey")
}

/// Returns the outputs of a component or a step, each with a name and the path of its value.
pub(crate) fn outputs(of: &Value) -> Vec<(String, String)> {
    pairs(of, "outputs", "name", "valueFrom")
}

fn pairs(of: &Value, list: &str, first: &str, second: &str) -> Vec<(String, String)> {
    let items = of.get(list).and_then(Value::as_array).unwrap_or_default();
    items.iter().map(|item| (text(item, first), text(item, second))).collect()
}

/// The variables of an output's expression.
static NAMES: LazyLock<Env> = LazyLock::new(|| environment(&["output", "outputs", "context"]));

/// Evaluates `outputs`. `output` has the live objects of a component or the result of a step, and the context of
/// templates. Each source is a path, or an expression in CEL or CUE.
pub(crate) fn given(outputs: &[(String, String)], output: &Value) -> Map {
    let part = |key| output.get(key).unwrap_or(&Value::Null);
    let value = |path: &str| {
        let expression = Expression::new(path, &NAMES).ok();
        let variables = ["output", "outputs", "context"].map(|name| (name, part(name)));
        let value = expression.and_then(|expression| expression.value(&variables).ok());
        value.filter(|value| !value.is_null()).or_else(|| {
            let path = field::steps(path.strip_prefix("context.").unwrap_or(path));
            // A path that does not say of what is one of the workload.
            let of_workload = || field::at(output.get("output")?, &path);
            field::at(output, &path).or_else(of_workload).cloned()
        })
    };
    let value = |source: &str| {
        let source = source.replace(".$returns.", ".");
        value(&source).or_else(|| crate::cue_template::expression(&source, output).ok())
    };
    outputs.iter().filter_map(|(name, path)| Some((name.as_str(), value(path)?))).collect()
}

/// Returns `properties` with the values of those `inputs` that are available.
pub(crate) fn filled(inputs: &[(String, String)], given: &Map, mut properties: Value) -> Value {
    for (from, key) in inputs.iter().filter(|(_, key)| !key.is_empty()) {
        let key = key.strip_prefix("properties.").unwrap_or(key);
        let nested = || from.split_once('.').and_then(|(name, path)| field::at(given.get(name)?, &field::steps(path)));
        if let Some(value) = given.get(from).or_else(nested) {
            field::put(&mut properties, &field::steps(key), value.clone());
        }
    }
    properties
}

/// The name of a definition without the version that may follow it.
pub(crate) fn bare(kind: &str) -> &str {
    kind.split('@').next().unwrap_or_default()
}

/// Returns a type as labels have it: `web-v2` for `web@v2`, unless that is too long.
pub(crate) fn type_label(kind: &str) -> String {
    let label = kind.replacen("@v", "-v", 1);
    bare(if label.len() <= 63 { &label } else { kind }).to_owned()
}

/// The name of a definition, and the version that may follow it.
pub(crate) fn versioned(kind: &str) -> (&str, Option<&str>) {
    match kind.split_once('@') {
        Some((name, version)) => (name, Some(version)),
        None => (kind, None),
    }
}

pub(crate) fn text(value: &Value, key: &str) -> String {
    value.get(key).and_then(Value::as_str).unwrap_or_default().to_owned()
}

pub(crate) fn texts(value: &Value, key: &str) -> Vec<String> {
    let items = value.get(key).and_then(Value::as_array).unwrap_or_default();
    items.iter().filter_map(Value::as_str).map(str::to_owned).collect()
}

/// Returns the list at a path, or an empty one.
pub(crate) fn list<'a>(value: &'a Value, path: &[&str]) -> &'a [Value] {
    value.at(path).and_then(Value::as_array).unwrap_or_default()
}

/// Sets the names that KubeVela generates for the unnamed policies of a spec.
pub(crate) fn name_policies(spec: &mut Value) {
    let policies = spec.get_mut("policies").and_then(Value::as_array_mut).into_iter().flatten();
    for (index, policy) in policies.enumerate().filter(|(_, policy)| text(policy, "name").is_empty()) {
        let name = format!("{}-auto-gen-{index}", text(policy, "type"));
        policy.set_at(&["name"], name.into());
    }
}

/// Returns whether two specs are equal apart from generated names and the empty fields that Go clients add or omit.
pub(crate) fn equivalent(one: &Value, other: &Value) -> bool {
    let [one, other] = [one, other].map(|spec| {
        let mut spec = spec.clone();
        name_policies(&mut spec);
        prune_empty(&mut spec);
        spec
    });
    one == other
}

/// Removes zero values outside of `properties`. Returns whether anything is left.
fn prune_empty(value: &mut Value) -> bool {
    match value {
        Value::Object(fields) => {
            fields.retain(|key, value| if key == "properties" { !value.is_null() } else { prune_empty(value) });
            !fields.is_empty()
        }
        Value::Array(items) => {
            items.iter_mut().for_each(|item| _ = prune_empty(item));
            !items.is_empty()
        }
        Value::String(text) => !text.is_empty(),
        other => !matches!(other, Value::Null | Value::Bool(false)),
    }
}

/// Returns whether a name is one of the strings in the spec of an object.
pub(crate) fn mentions(object: &Value, name: &str) -> bool {
    fn contains(value: &Value, name: &str) -> bool {
        match value {
            Value::Array(elements) => elements.iter().any(|it| contains(it, name)),
            Value::Object(fields) => fields.iter().any(|(_, it)| contains(it, name)),
            _ => value.as_str() == Some(name),
        }
    }
    object.get("spec").is_some_and(|spec| contains(spec, name))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn outputs_are_paths_texts_and_what_is_joined() {
        let output = json::parse(
            br#"{"output":{"a-b":{"c":"1"},"status":{"conditions":[{"type":"Ready","status":"True"}]}},"context":{"name":"app"}}"#,
        );
        let output = output.unwrap_or_default();
        for (path, expected) in [
            ("output.status.conditions[0].type + '=' + output.status.conditions[0].status", r#""Ready=True""#),
            ("\"text\"", r#""text""#),
            ("context.name", r#""app""#),
            ("output.a-b.c", r#""1""#),
            ("status.conditions[0].type", r#""Ready""#),
            ("context.output.status.conditions[0].type", r#""Ready""#),
            ("output.status.none", ""),
        ] {
            let given = given(&[("x".to_owned(), path.to_owned())], &output);
            assert_eq!(given.get("x").map(json::to_string).unwrap_or_default(), expected, "{path}");
        }
    }
}
