//! Match conditions: expressions that all have to be true.

use super::CONDITIONS_BUDGET;
use super::expression::Expression;
use super::run::{OUT_OF_BUDGET, Run};
use cel::value::Value as Cel;

/// The result of match conditions.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ConditionsResult {
    /// All are true.
    Match,
    /// One is false.
    Other,
    /// No condition is false, but these failed to evaluate.
    Errors(Vec<String>),
}

/// Evaluates conditions within their budget.
pub(crate) fn evaluate_conditions<'o>(conditions: &'o [Expression], run: &'o Run<'o>) -> ConditionsResult {
    let (mut errors, mut budget, mut other) = (Vec::new(), CONDITIONS_BUDGET, false);
    // All of them count for the budget, even where one is false already.
    for condition in conditions {
        match run.evaluate(condition, &mut budget) {
            Err(_) => return ConditionsResult::Errors(vec![OUT_OF_BUDGET.to_owned()]),
            Ok(Ok(Cel::Bool(false))) => other = true,
            Ok(Ok(_)) => {}
            Ok(Err(why)) => errors.push(why),
        }
    }
    match (other, errors.is_empty()) {
        (true, _) => ConditionsResult::Other,
        (false, true) => ConditionsResult::Match,
        (false, false) => ConditionsResult::Errors(errors),
    }
}

#[cfg(test)]
mod tests {
    use super::super::{Scope, Variables};
    use super::*;
    use crate::admission::authorizer::{Check, Requester};
    use crate::auth::UserInfo;
    use crate::auth::authorize::AlwaysAllow;
    use object::{Value, json};
    use std::sync::Arc;

    fn result_of(expressions: &[&str]) -> ConditionsResult {
        let value = |text: &str| json::parse(text.as_bytes()).unwrap();
        let conditions: Vec<Expression> = expressions.iter().map(|e| Expression::condition(e)).collect();
        let requester = Requester::new(Arc::new(AlwaysAllow), Arc::new(UserInfo::default()));
        let check = Check::new(requester.clone(), "g", "r");
        let (object, request) =
            (value(r#"{"spec":{"n":1,"l":[1,2]}}"#), value(r#"{"operation":"CREATE","kind":{"group":"g"}}"#));
        let scope = Scope {
            object: &object,
            old: &Value::Null,
            request: &request,
            namespace: &Value::Null,
            params: &Value::Null,
            authorizer: Some((&requester, &check)),
        };
        let variables = Variables::default();
        let run = Run::new(scope, &variables);
        evaluate_conditions(&conditions, &run)
    }

    #[test]
    fn conditions_are_evaluated_together() {
        let errors = |texts: &[&str]| ConditionsResult::Errors(texts.iter().map(|t| (*t).to_owned()).collect());
        for (expressions, expected) in [
            (&["object.spec.n == 1", "oldObject == null", "object.spec.l.all(x, x > 0)"][..], ConditionsResult::Match),
            (&["request.operation == 'CREATE' && request.kind.group == 'g'"], ConditionsResult::Match),
            (&["object.spec.m == 1", "false"], ConditionsResult::Other),
            (&["object.spec.m == 1"], errors(&["expression 'object.spec.m == 1' resulted in error: no such key: m"])),
            (&["authorizer.group('').resource('pods').check('get').allowed()"], ConditionsResult::Match),
            (&["authorizer.requestResource.check('get').allowed()"], ConditionsResult::Match),
        ] {
            assert_eq!(result_of(expressions), expected, "{expressions:?}");
        }
    }
}
