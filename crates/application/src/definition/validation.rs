//! Checks a definition before it is stored.

use object::Value;

use crate::cue_template::{self, Template, status};

/// Checks that the CUE templates of a definition compile, and that its parameters do not conflict. No provider is called.
///
/// # Errors
///
/// The field that holds the invalid template, and the error with its line and column.
pub fn validate(definition: &Value) -> Result<(), String> {
    let Some(template) = Template::of(definition) else { return Ok(()) };
    template
        .and_then(|template| check_parameters(&template))
        .map_err(|error| format!("spec.schematic.cue.template: {error}"))?;
    for field in status::FIELDS {
        status::template(definition, field).map_err(|error| format!("spec.status.{field}: {error}"))?;
    }
    Ok(())
}

pub(super) fn check_parameters(template: &Template) -> Result<(), String> {
    cue_template::evaluate(|cue| {
        template.load(cue).get("parameter").map_or(Ok(()), cue::Value::validate).map_err(|error| error.to_string())
    })
}
