//! Tables of definitions and of their parameters.

use application::definition::file::{DESCRIPTION, TYPES};
use application::definition::{library, parameters};
use object::{Value, json};

use crate::terminal::table;

/// Returns the type of a definition as `vela def` names it; empty for other objects.
pub fn type_of(definition: &Value) -> &'static str {
    TYPES.iter().find(|(_, kind)| definition.str_at(&["kind"]) == Some(kind)).map_or("", |(name, _)| name)
}

/// Appends the built-in definitions, keeps the first of each type and name, and sorts by type and name.
pub fn with_built_in(mut all: Vec<Value>) -> Vec<Value> {
    all.extend(library::all().cloned().chain(library::native()));
    let key = |definition: &Value| {
        (TYPES.iter().position(|(name, _)| *name == type_of(definition)), definition.name().to_owned())
    };
    all.sort_by_cached_key(key);
    all.dedup_by_key(|definition| key(definition));
    all
}

/// Returns a table of definitions.
pub fn list(all: &[Value]) -> String {
    let row = |definition: &Value| {
        let source = if library::is_built_in(definition) { "built-in" } else { definition.namespace() };
        let description = definition.annotation(DESCRIPTION).unwrap_or_default();
        [definition.name(), type_of(definition), source, description].map(str::to_owned).to_vec()
    };
    table(&["NAME", "TYPE", "SOURCE", "DESCRIPTION"], &all.iter().map(row).collect::<Vec<_>>())
}

/// Returns the description of a definition and a table of its parameters.
pub fn parameters(definition: &Value) -> Result<String, String> {
    let row = |parameter: parameters::Parameter| {
        let required = if parameter.is_required { "yes" } else { "no" };
        let default = parameter.default.as_ref().map(json::to_string).unwrap_or_default();
        vec![parameter.path, parameter.kind, required.to_owned(), default, parameter.description]
    };
    let rows: Vec<Vec<String>> = parameters::list(definition)?.into_iter().map(row).collect();
    let body = match rows.is_empty() {
        true => "No parameters are declared.\n".to_owned(),
        false => table(&["NAME", "TYPE", "REQUIRED", "DEFAULT", "DESCRIPTION"], &rows),
    };
    let description = definition.annotation(DESCRIPTION).map(|text| format!(": {text}")).unwrap_or_default();
    Ok(format!("{} {}{description}\n{body}", type_of(definition), definition.name()))
}
