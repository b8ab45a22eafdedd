//! Selects the policies and bindings that match a request, and builds the scopes of their expressions.

use super::binding::Binding;
use super::params;
use super::policy::Policy;
use crate::admission::Context;
use crate::admission::authorizer::{Check, Requester};
use crate::admission::cel::Scope;
use crate::admission::matching::{Matching, Place};
use crate::registry::catalogue::Resource;
use object::Value;
use std::sync::Arc;

/// A policy's match of a request.
pub(super) struct PolicyMatch {
    /// The version in which it sees the request.
    pub place: Place,
    /// Where its parameters are.
    params: Option<Arc<Resource>>,
}

/// Matches a policy against a request. The error is why the policy cannot be applied.
pub(super) async fn find_match(
    matching: &mut Matching<'_>,
    policy: &Policy,
    object: Option<&Value>,
    old: Option<&Value>,
) -> Result<Option<PolicyMatch>, String> {
    let place = matching.find_match(&policy.criteria, object, old).await.map_err(params::text)?;
    let Some(place) = place else { return Ok(None) };
    let params = policy.param_kind.as_ref().map(|kind| kind.resource(&matching.catalogue)).transpose()?;
    Ok(Some(PolicyMatch { place, params }))
}

/// Returns the parameters with which a binding applies a policy, or none if it does not match. The error is why the
/// binding cannot be applied.
pub(super) async fn params(
    context: &Context,
    matching: &mut Matching<'_>,
    binding: &Binding,
    matched: &PolicyMatch,
    object: Option<&Value>,
    old: Option<&Value>,
) -> Result<Vec<Value>, String> {
    if let Some(criteria) = &binding.criteria {
        let matched = matching.find_match(criteria, object, old).await.map_err(params::text)?;
        if matched.is_none() {
            return Ok(Vec::new());
        }
    }
    match (&matched.params, &binding.params) {
        (Some(resource), Some(reference)) => params::find(context, resource, reference, matching.namespace()).await,
        // The policy takes no parameters, or the binding specifies none.
        _ => Ok(vec![Value::Null]),
    }
}

/// A request as expressions see it.
pub(super) struct Seen<'m> {
    /// With the resource that the policy names.
    request: Value,
    /// With the resource of the request.
    conditions: Value,
    requester: &'m Requester,
    check: &'m Check,
}

impl<'m> Seen<'m> {
    /// As a policy sees it that sees it in a version.
    pub fn new(matching: &Matching<'_>, place: &Place, requester: &'m Requester, check: &'m Check) -> Self {
        let request = matching.request_of_expressions(place);
        let mut conditions = request.clone();
        conditions.set_at(&["resource"], matching.resource(&matching.place()));
        Seen { request, conditions, requester, check }
    }

    /// Returns the scopes of the validations and of the match conditions.
    pub fn scopes<'o>(
        &'o self,
        (object, old): (Option<&'o Value>, Option<&'o Value>),
        namespace: &'o Value,
        params: &'o Value,
    ) -> (Scope<'o>, Scope<'o>) {
        let scope = Scope {
            object: object.unwrap_or(&Value::Null),
            old: old.unwrap_or(&Value::Null),
            request: &self.request,
            namespace,
            params,
            authorizer: Some((self.requester, self.check)),
        };
        (scope, Scope { request: &self.conditions, namespace: &Value::Null, ..scope })
    }
}
