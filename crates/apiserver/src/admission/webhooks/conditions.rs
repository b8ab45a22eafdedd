//! Evaluation of a webhook's match conditions.

use super::configured::Hook;
use crate::admission::cel::{ConditionsResult, Run, Scope, Variables, evaluate_conditions};
use crate::admission::matching::{Matching, Place};
use crate::api::response::Outcome;
use object::field::aggregate;
use object::{Status, Value};

/// Whether the conditions of a webhook hold for the request, whose objects are in the webhook's version.
pub(super) fn hold(
    matching: &Matching<'_>,
    hook: &Hook,
    place: &Place,
    object: Option<&Value>,
    old: Option<&Value>,
) -> Outcome<bool> {
    if hook.conditions.is_empty() {
        return Ok(true);
    }
    let mut request = matching.request_of_expressions(place);
    // Conditions see the kind of the webhook's version, and the resource of the request's.
    request.set_at(&["resource"], matching.resource(&matching.place()));
    let (requester, check) = matching.authorizer();
    let scope = Scope {
        object: object.unwrap_or(&Value::Null),
        old: old.unwrap_or(&Value::Null),
        request: &request,
        namespace: &Value::Null,
        params: &Value::Null,
        authorizer: Some((&requester, &check)),
    };
    let none = Variables::default();
    let run = Run::new(scope, &none);
    match evaluate_conditions(&hook.conditions, &run) {
        ConditionsResult::Match => Ok(true),
        ConditionsResult::Other => Ok(false),
        ConditionsResult::Errors(_) if !hook.required => Ok(false),
        ConditionsResult::Errors(errors) => {
            let attributes = matching.attributes;
            let why = aggregate(&errors);
            Err(Status::forbidden(attributes.resource.qualified(), attributes.name, &why).into())
        }
    }
}
