//! The template of a definition, in one of three languages: `spec.schematic.cue`, `.cel` or `.template`.
//!
//! `docs/definitions.md` describes them. CUE is evaluated by `cue_template`. The other two are structured: the template is
//! a tree whose strings are rendered one by one, so that no parameter can add a field. They may also be given in
//! `spec.extension.schematic`, which KubeVela's CRDs do not prune.

mod expressions;
mod health;
mod parameters;
mod structured;
mod template;

use std::sync::Arc;

use object::{Value, map};

use super::{Environment, Error};
use crate::api::metadata::Object;
use crate::api::names;
use crate::cue_template::{self, Template};
use structured::Structured;

pub use health::Verdict;

/// The name of a member that stands for all members of its value.
const SPREAD: &str = "...";

/// The result of rendering a definition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Output {
    /// The workload; a trait has none.
    pub main: Option<Value>,
    /// Further objects, by name.
    pub others: Vec<(String, Value)>,
    /// A patch of the workload, by a trait.
    pub patch: Option<Value>,
    /// Patches of further objects, by their names.
    pub patch_outputs: Vec<(String, Value)>,
    /// A patch of the workload in the form of RFC 7396: lists are replaced.
    pub merge_patch: Option<Value>,
    /// Operations on the workload, in the form of RFC 6902.
    pub json_patch: Option<Value>,
}

/// Renders one kind of template. The built-in languages no longer implement it, so that their errors keep their causes.
pub trait Renderer: Send + Sync {
    /// Renders `tree`, the part of a definition's template at `place`, with `parameter` (the properties) and `context`. Returns
    /// null if the result is empty.
    ///
    /// # Errors
    ///
    /// The cause and its location in the definition or the parameters.
    fn fill(&self, place: &str, tree: &Value, parameter: &Value, context: &Value) -> Result<Value, String>;
}

/// The template of a definition.
pub struct Schematic<'a> {
    definition: &'a Value,
    language: Language<'a>,
}

enum Language<'a> {
    Cue(Arc<Template>),
    Structured(Structured<'a>),
}

impl<'a> Schematic<'a> {
    /// Returns the template of a definition.
    ///
    /// # Errors
    ///
    /// If it has none in a supported language, or its CUE does not compile.
    pub fn of(definition: &'a Value) -> Result<Self, String> {
        Ok(Schematic::read(definition)?)
    }

    /// Like [`Schematic::of`], with the cause of an error.
    pub(crate) fn read(definition: &'a Value) -> Result<Self, Error> {
        let language = match Structured::of(definition) {
            Some(structured) => Ok(Language::Structured(structured)),
            None => match Template::of(definition) {
                Some(template) => template.map(Language::Cue).map_err(Error::from),
                None if definition.at(&["spec", "schematic", "terraform"]).is_some() => Err(Error::Terraform),
                None => Err(Error::NoSchematic),
            },
        };
        Ok(Schematic { definition, language: language.map_err(|error| within(definition, error))? })
    }

    /// Returns the properties with their defaults.
    ///
    /// # Errors
    ///
    /// If they do not match the definition's parameters.
    pub fn parameters(&self, properties: &Value) -> Result<Value, String> {
        let completed = match &self.language {
            Language::Structured(structured) => structured.parameters(properties),
            Language::Cue(template) => cue_template::evaluate(|cue| {
                let parameter = template.instantiate(cue, properties, &Value::Null).get("parameter");
                Ok(parameter.map(cue_template::export).transpose()?.unwrap_or_default())
            }),
        };
        Ok(completed.map_err(|error| within(self.definition, error))?)
    }

    /// Returns the OpenAPI v3 schema of the parameters.
    ///
    /// # Errors
    ///
    /// If the parameters of a CUE template conflict with each other.
    pub fn parameter_schema(&self) -> Result<Value, String> {
        match &self.language {
            Language::Cue(template) => {
                Ok(cue_template::schema::of(template).map_err(|error| within(self.definition, error))?)
            }
            Language::Structured(structured) => Ok(structured
                .schematic
                .get("parameterSchema")
                .cloned()
                .unwrap_or_else(|| map! { "type" => "object" }.into())),
        }
    }

    /// Renders the template on its own. Of a CUE template this returns `output` and `outputs`, unless `config.enabled` is
    /// false; its patches have no JSON form, and [`render`](super::render) applies them.
    ///
    /// # Errors
    ///
    /// If the template or the properties are invalid. The message names the definition and the field.
    pub fn render(&self, properties: &Value, context: &Value) -> Result<Output, String> {
        Ok(self.output(properties, context)?)
    }

    /// Like [`Schematic::render`], with the cause of an error.
    pub(crate) fn output(&self, properties: &Value, context: &Value) -> Result<Output, Error> {
        let rendered = match &self.language {
            Language::Structured(structured) => structured.render(properties, context),
            Language::Cue(template) => cue_template::evaluate(|cue| {
                let root = Environment::default().evaluate(cue, template, properties, context)?;
                let enabled = root.at(&["config", "enabled"]).or(root.get("enabled")).map(cue_template::export);
                if enabled.transpose()? == Some(Value::Bool(false)) {
                    return Ok(Output::default());
                }
                let others = root.get("outputs").map(cue::Value::fields).unwrap_or_default().into_iter();
                let others = others.map(|(name, object)| Ok((name.to_owned(), cue_template::export(object)?)));
                let main = root.get("output").map(cue_template::export).transpose()?;
                Ok(Output { main, others: others.collect::<Result<_, Error>>()?, ..Output::default() })
            }),
        };
        rendered.map_err(|error| within(self.definition, error))
    }

    /// Returns the health of the live objects in `context.output` and `context.outputs`, or `None` if the definition
    /// leaves that to the rules for their kinds.
    pub fn health(&self, properties: &Value, mut context: Value) -> Option<Verdict> {
        context.set_at(&["parameter"], properties.clone());
        let verdict = match &self.language {
            Language::Cue(_) => self.cue_health(properties, context),
            Language::Structured(structured) => {
                let health = structured.schematic.get("health").filter(|health| health.as_object().is_some())?;
                structured.parameters(properties).and_then(|parameter| health::assess(health, &parameter, context))
            }
        };
        Some(verdict.unwrap_or_else(|error| Verdict {
            message: within(self.definition, error).to_string(),
            ..Verdict::default()
        }))
    }

    /// Returns whether the definition determines health. A CUE definition always does.
    pub fn has_health(&self) -> bool {
        self.cue().is_some() || self.setting("health").is_some()
    }

    /// Returns whether the author of the definition has written a rule for its health.
    pub(crate) fn has_health_rule(&self) -> bool {
        self.setting("health").is_some()
            || !matches!(cue_template::status::template(self.definition, "healthPolicy"), Ok(None))
    }

    /// Returns whether the definition's health may depend on a field of the context, such as `outputs`.
    pub(crate) fn health_reads(&self, field: &str) -> bool {
        let reads = |name| {
            let template = cue_template::status::template(self.definition, name);
            template.map_or(true, |template| template.is_some_and(|template| template.reads(field)))
        };
        self.cue().is_none() || cue_template::status::FIELDS.into_iter().any(reads)
    }

    /// Returns the compiled template, if it is written in CUE.
    pub(crate) fn cue(&self) -> Option<&Arc<Template>> {
        if let Language::Cue(template) = &self.language { Some(template) } else { None }
    }

    /// Returns whether the template may read `context.output` or `context.outputs`.
    pub(super) fn reads_objects(&self) -> bool {
        match &self.language {
            Language::Cue(template) => template.reads("output") || template.reads("outputs"),
            Language::Structured(structured) => structured.reads_objects(),
        }
    }

    /// Returns whether `patch` may only add values, not change them.
    pub(super) fn rejects_conflicts(&self) -> bool {
        self.setting("rejectConflicts") == Some(&Value::Bool(true))
    }

    fn setting(&self, name: &str) -> Option<&Value> {
        if let Language::Structured(structured) = &self.language { structured.schematic.get(name) } else { None }
    }

    fn cue_health(&self, properties: &Value, mut context: Value) -> Result<Verdict, Error> {
        let is_trait = self.definition.kind() == "TraitDefinition";
        if !is_trait && context.get("output").is_none_or(Value::is_null) {
            // A trait manages the workload.
            return Ok(Verdict { healthy: true, ..Verdict::default() });
        }
        let owner = if is_trait { self.definition.name() } else { super::AUXILIARY };
        let outputs = context.object_entry("outputs");
        let is_version =
            |rest: &str| rest.strip_prefix("-v").is_some_and(|it| it.starts_with(|c: char| c.is_ascii_digit()));
        let is_own = |kind: &str| kind.strip_prefix(owner).is_some_and(|rest| rest.is_empty() || is_version(rest));
        outputs.retain(|_, object| {
            object.label(names::BARE_TRAIT_TYPE).or(object.label(names::TRAIT_TYPE)).is_none_or(is_own)
        });
        if outputs.is_empty() {
            context.remove_at(&["outputs"]);
        }
        let (healthy, message, details) = cue_template::status::assess(self.definition, properties, context)?;
        Ok(Verdict { healthy, message, details })
    }
}

/// Prefixes an error with the name of its definition.
fn within(definition: &Value, error: impl Into<Error>) -> Error {
    error.into().within(format!("definition {}", definition.name()))
}

/// Returns the data of a template: `parameter` and `context`.
fn data(parameter: &Value, context: &Value) -> Value {
    map! { "parameter" => parameter.clone(), "context" => context.clone() }.into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::{json, yaml};

    fn rendered(schematic: &str, properties: &str) -> Result<String, String> {
        let text = format!("{{metadata: {{name: web}}, spec: {{schematic: {schematic}}}}}");
        let definition = yaml::parse(text.as_bytes()).map_err(|error| error.to_string())?;
        let properties = yaml::parse(properties.as_bytes()).map_err(|error| error.to_string())?;
        let context = map! { "name" => "c", "output" => map! { "spec" => map! { "replicas" => 2 } } }.into();
        let output = Schematic::of(&definition)?.render(&properties, &context)?;
        let mut told: Vec<String> = output.main.iter().map(json::to_string).collect();
        told.extend(output.others.iter().map(|(name, object)| format!("{name}={}", json::to_string(object))));
        told.extend(output.patch.iter().map(|patch| format!("patch {}", json::to_string(patch))));
        told.extend(output.json_patch.iter().map(|patch| format!("json {}", json::to_string(patch))));
        Ok(told.join(" "))
    }

    #[test]
    fn templates_of_both_forms_render_the_same() {
        for (template, cel, properties, expected) in [
            ("{{ .parameter.num }}", "${parameter.num}", "{num: 3}", r#"{"x":3}"#),
            ("{{ .parameter.num }}", "${parameter.?num}", "{}", "{}"),
            ("a-{{ .parameter.num }}", "a-${parameter.num}", "{num: 3}", r#"{"x":"a-3"}"#),
            ("{{ .context.name | upper }}", "${context.name.upperAscii()}", "{}", r#"{"x":"C"}"#),
            ("{{ .parameter.num }}", "${parameter.num}", r#"{num: "\", z: \""}"#, r#"{"x":"\", z: \""}"#),
            ("{{ .parameter.num }}", "${parameter.num}", "{num: {a: [1]}}", r#"{"x":{"a":[1]}}"#),
        ] {
            for (form, text) in [("template", template), ("cel", cel)] {
                let schematic = format!("{{{form}: {{output: {{x: \"{text}\"}}}}}}");
                assert_eq!(rendered(&schematic, properties), Ok(expected.to_owned()), "{form} {text}");
            }
        }
    }

    #[test]
    fn objects_may_be_left_out_and_traits_patch() {
        let schematic = r#"{cel: {outputs: {a: {includeWhen: "${parameter.shown}", x: 1}, b: {x: "${[1, 2].map(i, i * context.output.spec.replicas)}"}}, patch: {r: "${parameter.shown ? dyn(1) : null}"}, jsonPatch: [{op: remove, path: /x}]}}"#;
        assert_eq!(
            rendered(schematic, "{shown: true}"),
            Ok(r#"a={"x":1} b={"x":[2,4]} patch {"r":1} json [{"op":"remove","path":"/x"}]"#.into())
        );
        assert_eq!(
            rendered(schematic, "{shown: false}"),
            Ok(r#"b={"x":[2,4]} patch {} json [{"op":"remove","path":"/x"}]"#.into())
        );
        let schematic = r#"{template: {outputs: {a: {includeWhen: "{{ .parameter.shown }}", x: 1}}}}"#;
        assert_eq!(rendered(schematic, "{}"), Ok(String::new()));
        assert_eq!(rendered(schematic, "{shown: true}"), Ok(r#"a={"x":1}"#.into()));
    }

    #[test]
    fn properties_are_completed_and_checked() {
        let schematic = r#"{parameterSchema: {type: object, required: [image], properties: {image: {type: string}, num: {type: integer, default: 2, minimum: 1}, o: {type: object, default: {}, properties: {p: {default: q}}}}, x-kubernetes-validations: [{rule: "self.num < 10", message: num is too large}]}, cel: {output: {x: "${parameter.num}", z: "${parameter.o.p}"}}}"#;
        for (properties, expected) in [
            ("{image: i}", Ok(r#"{"x":2,"z":"q"}"#)),
            ("{image: i, num: 5}", Ok(r#"{"x":5,"z":"q"}"#)),
            ("{}", Err("definition web: properties.image: Required value")),
            ("{image: i, num: 0}", Err("definition web: properties.num: does not satisfy minimum 1")),
            ("{image: i, num: 12}", Err("definition web: properties: num is too large")),
        ] {
            let expected = expected.map(str::to_owned).map_err(str::to_owned);
            assert_eq!(rendered(schematic, properties), expected, "{properties}");
        }
    }

    #[test]
    fn what_is_wrong_is_told_with_its_place() {
        for (schematic, error) in [
            ("{cue: {template: x}}", "definition web: reference \"x\" not found"),
            ("{terraform: {}}", "definition web: Terraform is not supported"),
            ("{}", "definition web: spec.schematic must have one of cue, cel and template"),
            ("{cel: {ouptut: {}}}", "definition web: schematic.cel.ouptut: unknown field; expected output,"),
            (
                r#"{cel: {output: {a: [{b: "x ${parameter.num +}"}]}}}"#,
                "definition web: schematic.cel.output.a[0].b: 1:16: Syntax error: mismatched input '<EOF>' expecting",
            ),
            (r#"{cel: {output: {a: "${parameter.num}"}}}"#, "definition web: schematic.cel.output.a: no such key: num"),
            (
                r#"{cel: {output: {a: "${parameter.n"}}}"#,
                "definition web: schematic.cel.output.a: unterminated expression at offset 1",
            ),
            (
                r#"{template: {output: {a: {b: "{{ .parameter.num"}}}}"#,
                "definition web: template: schematic.template.output.a.b:1: unclosed action",
            ),
            (
                r#"{template: {outputs: {s: {includeWhen: "perhaps"}}}}"#,
                "definition web: schematic.template.outputs.s.includeWhen: must be true or false, not \"perhaps\"",
            ),
        ] {
            let told = rendered(schematic, "{}").err().unwrap_or_default();
            assert!(told.starts_with(error), "{schematic}: {told}");
        }
    }
}
