//! CEL: conditions of targets over `object` and `now`, and conditions of approval.

use cel::env::{Env, VariableDecl};
use cel::interpret::Program;
use cel::library::ExpressionSet;
use cel::types::Type;
use cel::value::Value as Cel;
use cel_object::dynamic;
use client::Clock;
use object::Value;
use runtime::expression::{compile, verdict};
use std::sync::{Arc, LazyLock};

/// The longest condition, in characters.
pub const MAX_LENGTH: usize = 4096;

/// Which rules a condition is read by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Mode {
    /// A new expression, limited to the libraries of every supported version.
    New,
    /// A stored expression, which may also use the libraries of newer versions.
    Stored,
}

/// A condition of targets.
#[derive(Debug)]
pub struct ApplyCondition(Program);

impl ApplyCondition {
    /// Reads a condition.
    ///
    /// # Errors
    ///
    /// It is blank or too long, does not compile, or is not boolean.
    pub fn new(expression: &str, mode: Mode) -> Result<Self, String> {
        static NEW: LazyLock<Env> = LazyLock::new(|| environment(ExpressionSet::New));
        static STORED: LazyLock<Env> = LazyLock::new(|| environment(ExpressionSet::Stored));
        fn environment(set: ExpressionSet) -> Env {
            let variables = [VariableDecl::new("object", Type::Dyn), VariableDecl::new("now", Type::Timestamp)];
            Env::kubernetes(set).with_variables(variables)
        }
        if expression.trim().is_empty() {
            return Err("must not be blank; omit the field instead".to_owned());
        }
        if expression.chars().count() > MAX_LENGTH {
            return Err(format!("must be at most {MAX_LENGTH} characters long"));
        }
        let env: &Env = if mode == Mode::New { &NEW } else { &STORED };
        compile(expression, env).map(ApplyCondition)
    }

    /// Whether a target may be applied: `object` is the live one, null if there is none.
    ///
    /// # Errors
    ///
    /// The evaluation fails, exceeds the cost limit, or does not return a boolean.
    pub fn evaluate(&self, live: Option<&Value>, now: jiff::Timestamp) -> Result<bool, String> {
        let object = live.map_or(Cel::Null, dynamic);
        let now = Cel::Timestamp(timestamp(now));
        verdict(&self.0, &[("object", object), ("now", now)])
    }

    /// Converts the condition to the keeper's callback.
    pub fn into_keeper(self: Arc<Self>, clock: Clock) -> keeper::Condition {
        Arc::new(move |live| self.evaluate(live, clock()))
    }
}

/// A condition of approval, over `request`, `requester` and `reviewer`.
#[derive(Debug)]
pub struct ApprovalCondition(Program);

impl ApprovalCondition {
    /// Reads a condition.
    ///
    /// # Errors
    ///
    /// It does not compile, or is not boolean.
    pub fn new(expression: &str) -> Result<Self, String> {
        static ENV: LazyLock<Env> = LazyLock::new(|| {
            let names = ["request", "requester", "reviewer"];
            Env::kubernetes(ExpressionSet::Stored).with_variables(names.map(|n| VariableDecl::new(n, Type::Dyn)))
        });
        compile(expression, &ENV).map(ApprovalCondition)
    }

    /// Whether the condition holds. A permit approved by the system has no reviewer.
    ///
    /// # Errors
    ///
    /// The evaluation fails, exceeds the cost limit, or does not return a boolean.
    pub fn evaluate(&self, request: &Value, requester: &Value, reviewer: Option<&Value>) -> Result<bool, String> {
        let reviewer = reviewer.map_or(Cel::Null, dynamic);
        verdict(&self.0, &[("request", dynamic(request)), ("requester", dynamic(requester)), ("reviewer", reviewer)])
    }
}

fn timestamp(now: jiff::Timestamp) -> cel::value::Timestamp {
    let nanos = now.as_nanosecond().rem_euclid(1_000_000_000);
    cel::value::Timestamp::new(now.as_second(), u32::try_from(nanos).unwrap_or_default(), 0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn live(text: &str) -> Option<Value> {
        (!text.is_empty()).then(|| json::parse(text.as_bytes()).unwrap())
    }

    #[test]
    fn conditions_decide_from_the_live_object_and_the_time() {
        let now: jiff::Timestamp = "2026-01-01T00:10:00Z".parse().unwrap();
        let rotate = r#"object == null || !has(object.metadata.annotations) || !('at' in object.metadata.annotations) ||
            now >= timestamp(object.metadata.annotations['at']) + duration('5m')"#;
        for (expression, object, expected) in [
            ("object == null", "", Ok(true)),
            ("object == null", r#"{"a":1}"#, Ok(false)),
            (rotate, r#"{"metadata":{}}"#, Ok(true)),
            (rotate, r#"{"metadata":{"annotations":{"at":"2026-01-01T00:04:00Z"}}}"#, Ok(true)),
            (rotate, r#"{"metadata":{"annotations":{"at":"2026-01-01T00:06:00Z"}}}"#, Ok(false)),
            (rotate, r#"{"metadata":{"annotations":{"at":"yesterday"}}}"#, Err(())),
            ("object.a == 1", "", Err(())),
        ] {
            let condition = ApplyCondition::new(expression, Mode::Stored).unwrap();
            assert_eq!(condition.evaluate(live(object).as_ref(), now).map_err(drop), expected, "{expression} {object}");
        }
    }

    #[test]
    fn conditions_that_cannot_be_are_refused() {
        for bad in ["", "  \n", "1", "object ==", "self == null", "object.a", "dyn(true)", &"true||".repeat(1000)] {
            assert!(ApplyCondition::new(bad, Mode::New).is_err(), "{bad}");
        }
        assert!(ApprovalCondition::new("reviewer.name != requester.name && request.spec.duration == '1h'").is_ok());
    }
}
