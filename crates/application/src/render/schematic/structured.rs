//! Templates that are a tree of strings: `spec.schematic.cel` and `spec.schematic.template`.

use std::collections::BTreeMap;

use object::Value;

use super::super::{Error, pod_patch};
use super::{Output, SPREAD, expressions, parameters, template};

/// Renders the tree at a place, given the parameters and the context.
type Fill = fn(&str, &Value, &Value, &Value) -> Result<Value, Error>;

const FORMS: [(&str, Fill); 2] = [("template", template::fill), ("cel", expressions::fill)];

/// A structured template.
pub(super) struct Structured<'a> {
    pub schematic: &'a Value,
    template: &'a Value,
    renderer: Fill,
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

    pub fn parameters(&self, properties: &Value) -> Result<Value, Error> {
        parameters::complete(self.schematic.get("parameterSchema"), properties)
    }

    /// Returns whether any string uses the context in another way than by selecting a field that is not an output.
    pub fn reads_objects(&self) -> bool {
        let source = object::json::to_string(self.template);
        let mut fields = source.split("context").skip(1).map(|rest| rest.strip_prefix('.'));
        fields.any(|field| field.is_none_or(|field| field.trim_start_matches('?').starts_with("output")))
    }

    pub fn render(&self, properties: &Value, context: &Value) -> Result<Output, Error> {
        budget::scope(|| {
            let parameter = self.parameters(properties)?;
            self.assemble(&|place, tree| (self.renderer)(place, tree, &parameter, context))
        })
    }

    fn assemble(&self, fill: &dyn Fn(&str, &Value) -> Result<Value, Error>) -> Result<Output, Error> {
        let root = format!("schematic.{}", self.form);
        let members = self.template.as_object().ok_or_else(|| Error::NotObject(root.clone()))?;
        if let Some(tree) = members.get("errs") {
            let errors = fill(&format!("{root}.errs"), tree)?;
            let errors: Vec<&str> = errors.as_array().unwrap_or_default().iter().filter_map(Value::as_str).collect();
            if !errors.is_empty() {
                return Err(Error::Reported(errors.into_iter().map(str::to_owned).collect()));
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
                    return Err(Error::UnknownField.within(place));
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
    fill: &dyn Fn(&str, &Value) -> Result<Value, Error>,
) -> Result<Option<Value>, Error> {
    let Some(when) = tree.get("includeWhen") else { return Ok(Some(fill(place, tree)?).filter(|v| !v.is_null())) };
    let place_of_when = format!("{place}.includeWhen");
    let mismatch = |found| Error::Mismatch { expected: "true or false", found }.within(&place_of_when);
    let is_included = match fill(&place_of_when, when)? {
        Value::Bool(is_included) => is_included,
        Value::Null => false,
        Value::String(text) => match text.as_str() {
            "true" => true,
            "" | "false" | "<no value>" => false,
            other => return Err(mismatch(format!("{other:?}"))),
        },
        other => return Err(mismatch(other.type_name().to_owned())),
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
    fill: &dyn Fn(&str, &Value) -> Result<Value, Error>,
) -> Result<Vec<(String, Value)>, Error> {
    let members = tree.as_object().ok_or_else(|| Error::NotObject(place.to_owned()))?;
    let mut all = Vec::with_capacity(members.len());
    for (name, tree) in members.iter() {
        if name == SPREAD {
            let place = format!("{place}.{name}");
            match fill(&place, tree)? {
                Value::Object(members) => {
                    all.extend(members.into_iter().map(|(name, object)| (name.to_string(), object)))
                }
                Value::Array(maps) => all.extend(unified(maps).map_err(|error| error.within(&place))?),
                Value::Null => {}
                other => return Err(Error::not_an_object(&other).within(place)),
            }
            continue;
        }
        all.extend(included(&format!("{place}.{name}"), tree, fill)?.map(|object| (name.to_owned(), object)));
    }
    Ok(all)
}

/// Combines a list of maps from names to objects. Objects with the same name must not conflict.
fn unified(maps: Vec<Value>) -> Result<BTreeMap<String, Value>, Error> {
    let mut all: BTreeMap<String, Value> = BTreeMap::new();
    for map in maps {
        let Value::Object(objects) = map else { return Err(Error::Expected("a list of objects")) };
        for (name, mut object) in objects {
            if let Some(known) = all.remove(name.as_str()) {
                pod_patch::check(&known, &object).map_err(|error| error.within(&name))?;
                object = patch::merge::apply(known, object);
            }
            all.insert(name.to_string(), object);
        }
    }
    Ok(all)
}
