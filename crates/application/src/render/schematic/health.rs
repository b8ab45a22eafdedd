//! The health rules of CEL and Go-template definitions.

use std::sync::LazyLock;

use cel::env::Env;
use object::{Map, Value, json, map};

use super::Error;
use crate::api::expression::{self, Expression, environment};

static NAMES: LazyLock<Env> = LazyLock::new(|| environment(&["parameter", "context"]));

/// The health of live objects according to their definition.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Verdict {
    /// Whether they are healthy.
    pub healthy: bool,
    /// A human-readable message.
    pub message: String,
    /// Further details, as strings by name.
    pub details: Map,
}

/// Evaluates the details, the health and the message of live objects, in that order. Each sees the earlier results as
/// `context.status`.
///
/// # Errors
///
/// If an expression does not compile. One that fails on the objects makes them unhealthy.
pub(super) fn assess(health: &Value, parameter: &Value, mut context: Value) -> Result<Verdict, Error> {
    let located = |place: &str, error: Error| error.within(format!("schematic.health.{place}"));
    let compiled =
        |place: &str, text: &str| Expression::new(text, &NAMES).map_err(|error| located(place, error.into()));
    let value =
        |expression: Expression, context: &Value| expression.value(&[("parameter", parameter), ("context", context)]);
    let mut details = Map::new();
    for (name, text) in health.get("details").and_then(Value::as_object).into_iter().flat_map(Map::iter) {
        let text = text.as_str().ok_or_else(|| located(&format!("details.{name}"), Error::Expected("a string")))?;
        // A detail that cannot be evaluated yet is omitted.
        if let Ok(value) = value(compiled(&format!("details.{name}"), text)?, &context) {
            let value = value.as_str().map_or_else(|| json::to_string(&value), str::to_owned);
            details.insert(name, value);
        }
    }
    context.set_at(&["status"], map! { "details" => details.clone() }.into());
    let (mut healthy, mut message) = (true, String::new());
    if let Some(text) = health.str_at(&["isHealthy"]) {
        match value(compiled("isHealthy", text)?, &context) {
            Ok(Value::Bool(is_healthy)) => healthy = is_healthy,
            Ok(other) => {
                return Err(located("isHealthy", expression::Error::NotBoolean(other.type_name()).into()));
            }
            Err(error) => (healthy, message) = (false, located("isHealthy", error.into()).to_string()),
        }
    }
    context.set_at(&["status", "healthy"], healthy.into());
    if let Some(text) = health.str_at(&["message"])
        && let Ok(Value::String(result)) = value(compiled("message", text)?, &context)
    {
        message = result.to_string();
    }
    Ok(Verdict { healthy, message, details })
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap_or_default()
    }

    #[test]
    fn definitions_judge_live_objects() {
        let health = parse(
            r#"{"isHealthy":"context.output.status.ready == parameter.n","message":"context.status.healthy ? 'all of ' + context.status.details.n : 'waiting'","details":{"n":"string(parameter.n)","none":"context.output.status.x"}}"#,
        );
        for (live, healthy, message) in [
            (r#"{"output":{"status":{"ready":2}}}"#, true, "all of 2"),
            (r#"{"output":{"status":{"ready":1}}}"#, false, "waiting"),
            (r#"{"output":{}}"#, false, "waiting"),
        ] {
            let verdict = assess(&health, &parse(r#"{"n":2}"#), parse(live)).unwrap_or_default();
            assert_eq!((verdict.healthy, verdict.message.as_str()), (healthy, message), "{live}");
            assert_eq!(json::to_string(&Value::from(verdict.details)), r#"{"n":"2"}"#);
        }
        let broken = assess(&parse(r#"{"isHealthy":"context."}"#), &Value::Null, Value::Null);
        assert!(broken.is_err_and(|error| error.to_string().starts_with("schematic.health.isHealthy: 1:9: ")));
    }
}
