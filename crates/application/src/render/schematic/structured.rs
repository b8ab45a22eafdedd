//! Templates that are a tree of strings: `spec.schematic.cel` and `spec.schematic.template`.

use std::collections::BTreeMap;

use object::Value;

use super::super::pod_patch;
use super::{Output, Renderer, SPREAD, expressions, parameters, template};

const FORMS: [(&str, &dyn Renderer); 2] = [("template", &template::Structured), ("cel", &expressions::Expressions)];

/// A structured template.
pub(super) struct Structured<'a> {
    pub schematic: &'a Value,
    template: &'a Value,
    renderer: &'static dyn Renderer,
    form: &'static str,
}

impl<'a> Structured<'a> {
    pub fn of(definition: &'a Value) -> Option<Self> {
        let places = [definition.at(&["spec", "schematic"]), definition.at(&["spec", "extension", "schematic"])];
        places.into_iter().flatten().find_map(|schematic| {
            FORMS.into_iter().find_map(|(form, renderer)| {
                Some(Structured { schematic, template: schematic.get(form)?, renderer, form })
            })
        })
    }

    pub fn parameters(&self, properties: &Value) -> Result<Value, String> {
        parameters::complete(self.schematic.get("parameterSchema"), properties)
    }

    /// Returns whether any string uses the context in another way than by selecting a field that is not an output.
    pub fn reads_objects(&self) -> bool {
        let source = object::json::to_string(self.template);
        let mut fields = source.split("context").skip(1).map(|rest| rest.strip_prefix('.'));
        fields.any(|field| field.is_none_or(|field| field.trim_start_matches('?').starts_with("output")))
    }

    pub fn render(&self, properties: &Value, context: &Value) -> Result<Output, String> {
        budget::scope(|| {
            let parameter = self.parameters(properties)?;
            self.assemble(&|place, tree| self.renderer.fill(place, tree, &parameter, context))
        })
    }

    fn assemble(&self, fill: &dyn Fn(&str, &Value) -> Result<Value, String>) -> Result<Output, String> {
        let root = format!("schematic.{}", self.form);
        let members = self.template.as_object().ok_or_else(|| format!("{root} must be an object"))?;
        if let Some(tree) = members.get("errs") {
            let errors = fill(&format!("{root}.errs"), tree)?;
            let errors: Vec<&str> = errors.as_array().unwrap_or_default().iter().filter_map(Value::as_str).collect();
            if !errors.is_empty() {
                return Err(errors.join("; "));
            }
        }
        let mut output = Output::default();
        for (key, tree) in members.iter() {
            let place = format!("{root}.{key}");
            match key {
                "errs" => {}
                "output" => output.main = included(&place, tree, fill)?,
                "outputs" => output.others = named(&place, tree, fill)?,
                "patch" => output.patch = included(&place, tree, fill)?,
                "patchOutputs" => output.patch_outputs = named(&place, tree, fill)?,
                "mergePatch" => {
                    output.merge_patch = Some(fill(&place, tree)?).filter(|patch| patch.as_object().is_some())
                }
                "jsonPatch" => output.json_patch = Some(fill(&place, tree)?).filter(|patch| !patch.is_null()),
                _ => {
                    return Err(format!(
                        "{place}: unknown field; expected output, outputs, patch, patchOutputs, mergePatch, jsonPatch or errs"
                    ));
                }
            }
        }
        Ok(output)
    }
}

/// Renders an object, unless its `includeWhen` is false.
fn included(
    place: &str,
    tree: &Value,
    fill: &dyn Fn(&str, &Value) -> Result<Value, String>,
) -> Result<Option<Value>, String> {
    let Some(when) = tree.get("includeWhen") else { return Ok(Some(fill(place, tree)?).filter(|v| !v.is_null())) };
    let place_of_when = format!("{place}.includeWhen");
    let is_included = match fill(&place_of_when, when)? {
        Value::Bool(is_included) => is_included,
        Value::Null => false,
        Value::String(text) => match text.as_str() {
            "true" => true,
            "" | "false" | "<no value>" => false,
            other => return Err(format!("{place_of_when}: must be true or false, not {other:?}")),
        },
        other => return Err(format!("{place_of_when}: must be true or false, not {}", other.type_name())),
    };
    if !is_included {
        return Ok(None);
    }
    let mut tree = tree.clone();
    tree.remove_at(&["includeWhen"]);
    Ok(Some(fill(place, &tree)?).filter(|object| !object.is_null()))
}

fn named(
    place: &str,
    tree: &Value,
    fill: &dyn Fn(&str, &Value) -> Result<Value, String>,
) -> Result<Vec<(String, Value)>, String> {
    let members = tree.as_object().ok_or_else(|| format!("{place} must be an object"))?;
    let mut all = Vec::with_capacity(members.len());
    for (name, tree) in members.iter() {
        if name == SPREAD {
            let place = format!("{place}.{name}");
            match fill(&place, tree)? {
                Value::Object(members) => {
                    all.extend(members.into_iter().map(|(name, object)| (name.to_string(), object)))
                }
                Value::Array(maps) => all.extend(unified(maps).map_err(|error| format!("{place}: {error}"))?),
                Value::Null => {}
                other => return Err(format!("{place}: must be an object, not a {}", other.type_name())),
            }
            continue;
        }
        all.extend(included(&format!("{place}.{name}"), tree, fill)?.map(|object| (name.to_owned(), object)));
    }
    Ok(all)
}

/// Combines a list of maps from names to objects. Objects with the same name must not conflict.
fn unified(maps: Vec<Value>) -> Result<BTreeMap<String, Value>, String> {
    let mut all: BTreeMap<String, Value> = BTreeMap::new();
    for map in maps {
        let Value::Object(objects) = map else { return Err("must be a list of objects".to_owned()) };
        for (name, mut object) in objects {
            if let Some(known) = all.remove(name.as_str()) {
                pod_patch::check(&known, &object).map_err(|error| format!("{name}: {error}"))?;
                object = patch::merge::apply(known, object);
            }
            all.insert(name.to_string(), object);
        }
    }
    Ok(all)
}
