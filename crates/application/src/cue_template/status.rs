//! The status templates of a definition: `details`, `healthPolicy` and `customStatus`.

use std::sync::Arc;

use object::{Map, Value, map};

use super::{Error, Role, Template, evaluate};

/// The fields of `spec.status` that hold templates, in the order of their evaluation.
pub const FIELDS: [&str; 3] = ["details", "healthPolicy", "customStatus"];

/// Details with a name of this length or more are omitted, as in KubeVela.
const MAX_NAME: usize = 32;

/// Returns one compiled status template of a definition, if it has one.
pub fn template(definition: &Value, field: &str) -> Result<Option<Arc<Template>>, Error> {
    // As in KubeVela, those in `spec.extension` have no effect.
    let source = definition.str_at(&["spec", "status", field]).filter(|source| !source.trim().is_empty());
    source.map(|source| Template::compile(field, source, Role::Plain)).transpose()
}

/// Returns the health, message and details of the live objects in `context`. Without a health policy they are healthy.
pub fn assess(definition: &Value, properties: &Value, mut context: Value) -> Result<(bool, String, Map), Error> {
    let [details, health, message] = FIELDS.map(|field| template(definition, field));
    let (details, health, message) = (details.ok().flatten(), health?, message.ok().flatten());
    if details.is_none() && health.is_none() && message.is_none() {
        return Ok((true, String::new(), Map::new()));
    }
    evaluate(|cue| {
        let details = details.map(|template| read_details(template.instantiate(cue, properties, &context)));
        let (typed, printed) = details.unwrap_or_default();
        context.set_at(&["status"], map! { "details" => typed }.into());
        let mut conflict = None;
        let healthy = health.is_none_or(|template| {
            let root = template.instantiate(cue, properties, &context);
            let verdict = root.get("isHealth");
            conflict = verdict.unwrap_or(root).validate().err().map(|error| format!("healthPolicy: {error}"));
            root.error().is_none() && verdict.and_then(cue::Value::as_bool) == Some(true)
        });
        context.set_at(&["status", "healthy"], healthy.into());
        let message =
            message.and_then(|template| template.instantiate(cue, properties, &context).get("message")?.as_str());
        Ok((healthy, conflict.or(message.map(str::to_owned)).unwrap_or_default(), printed))
    })
}

/// Returns the details as later templates see them, and as the Application's status shows them.
fn read_details(root: cue::Value<'_>) -> (Map, Map) {
    let (mut typed, mut printed) = (Map::new(), Map::new());
    for (name, field) in root.fields() {
        let is_local = field.attributes().iter().any(|(name, _)| matches!(*name, "local" | "private"));
        let is_internal = name.starts_with('$');
        if matches!(name, "context" | "parameter") || name.len() >= MAX_NAME || (is_local && !is_internal) {
            continue;
        }
        let text = match field.export() {
            Ok(value) => {
                typed.insert(name, value);
                field.as_str().map_or_else(|| field.default().unwrap_or(field).to_string(), str::to_owned)
            }
            Err(_) => "_|_".to_owned(),
        };
        if !is_internal {
            printed.insert(name, text);
        }
    }
    (typed, printed)
}
