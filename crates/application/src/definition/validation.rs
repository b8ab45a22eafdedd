//! Checks a definition before it is stored.

use object::Value;

use crate::cue_template::{self, Template, status};

/// Checks that the CUE templates of a definition compile, and that its parameters do not conflict. No provider is called.
///
/// # Errors
///
/// The field that holds the invalid template, and the error with its line and column.
pub fn validate(definition: &Value) -> Result<(), String> {
    super::revisions::version_of(definition)?;
    let Some(template) = Template::of(definition) else { return Ok(()) };
    template
        .and_then(|template| check_parameters(&template))
        .map_err(|error| format!("spec.schematic.cue.template: {error}"))?;
    for field in status::FIELDS {
        status::template(definition, field).map_err(|error| format!("spec.status.{field}: {error}"))?;
    }
    Ok(())
}

pub(super) fn check_parameters(template: &Template) -> Result<(), cue_template::Error> {
    cue_template::evaluate(|cue| Ok(template.load(cue).get("parameter").map_or(Ok(()), cue::Value::validate)?))
}

/// Returns the API version and kind of each output of a CUE definition, unless they depend on parameters.
pub(crate) fn output_kinds(definition: &Value) -> Result<Vec<(String, String)>, cue_template::Error> {
    let Some(template) = Template::of(definition).transpose()? else { return Ok(Vec::new()) };
    cue_template::evaluate(|cue| {
        let root = template.instantiate(cue, &Value::Null, &Value::Null);
        let others = root.get("outputs").map(cue::Value::fields).unwrap_or_default();
        let outputs = root.get("output").into_iter().chain(others.into_iter().map(|(_, output)| output));
        let fixed = |output: cue::Value<'_>, key| {
            Some(output.get(key).filter(|it| it.default().is_none())?.as_str()?.to_owned())
        };
        Ok(outputs.filter_map(|output| fixed(output, "apiVersion").zip(fixed(output, "kind"))).collect())
    })
}

/// Returns the paths of the parameters of a CUE definition that have neither a value in `properties` nor a default.
pub(crate) fn missing_parameters(
    definition: &Value,
    properties: &Value,
    context: &Value,
) -> Result<Vec<String>, cue_template::Error> {
    let Some(template) = Template::of(definition).transpose()? else { return Ok(Vec::new()) };
    cue_template::evaluate(|cue| {
        let parameter = template.instantiate(cue, properties, context).get("parameter");
        let (mut pending, mut missing) = (Vec::from_iter(parameter.map(|root| (Vec::new(), root))), Vec::new());
        while let Some((path, value)) = pending.pop() {
            let fields = value.fields();
            if fields.is_empty() && !path.is_empty() && properties.at(&path).is_none() && value.export().is_err() {
                missing.push(path.join("."));
            }
            pending.extend(fields.into_iter().rev().map(|(name, field)| ([&path[..], &[name]].concat(), field)));
        }
        Ok(missing)
    })
}
