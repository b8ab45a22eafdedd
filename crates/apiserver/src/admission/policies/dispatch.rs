//! Holding a request against the policies that are bound.

use super::binding::{Action, Binding};
use super::configured::{self, Configured};
use super::definition::{Definition, INVALID};
use super::params;
use super::select::{self, Seen};
use super::verdict::{self, Verdict, Violation};
use crate::admission::matching::{Matching, Versions};
use crate::admission::{Attributes, Context, forbidden};
use crate::api::annotations;
use crate::api::response::Outcome;
use object::internal::version::Behavior;
use object::{Status, Value, json, map};
use std::time::Duration;
use tokio::time::Instant;

/// The first reason to reject the request.
struct Denial {
    message: String,
    reason: &'static str,
}

/// The accumulated results of a request.
struct Findings<'w> {
    denial: Option<Denial>,
    warnings: &'w mut Vec<String>,
    /// The audit annotations of the current policy: keys with their values.
    annotations: Vec<(String, Vec<String>)>,
    /// The failed validations to record in the audit log.
    audited: Vec<Value>,
}

type Bound = configured::Bound<Definition>;

/// Evaluates the matching policies. Their warnings are returned even if the request is rejected.
pub(super) async fn dispatch(
    context: &Context,
    configured: &Configured<Definition>,
    attributes: Attributes<'_>,
    object: Option<&Value>,
    warnings: &mut Vec<String>,
) -> Outcome<()> {
    let mut matching = Matching::new(context, attributes);
    let mut versions = Versions::new(&matching, object);
    let mut findings = Findings { denial: None, warnings, annotations: Vec::new(), audited: Vec::new() };
    for bound in &configured.bound {
        one(context, bound, &mut matching, &mut versions, &mut findings).await?;
        for (key, values) in findings.annotations.drain(..) {
            annotations::annotate(&format!("{}/{key}", bound.policy.policy.name), || values.join(", "));
        }
    }
    if !findings.audited.is_empty() {
        annotations::annotate(FAILURE, || json::to_string(&Value::Array(findings.audited)));
    }
    match findings.denial {
        Some(denial) => Err(rejection(attributes, object, denial).into()),
        None => Ok(()),
    }
}

/// Holds the request against one policy.
async fn one(
    context: &Context,
    bound: &Bound,
    matching: &mut Matching<'_>,
    versions: &mut Versions<'_>,
    findings: &mut Findings<'_>,
) -> Outcome<()> {
    let policy = &*bound.policy;
    let (object, old) = versions.sent();
    let matched = match select::find_match(matching, &policy.policy, object, old).await {
        Ok(Some(matched)) => matched,
        Ok(None) => return Ok(()),
        Err(why) => {
            findings.misconfigured(bound, None, why);
            return Ok(());
        }
    };
    let place = &matched.place;
    for binding in &bound.bindings {
        let params = match select::params(context, matching, binding, &matched, object, old).await {
            Ok(params) if params.is_empty() => continue,
            Ok(params) => params,
            Err(why) => {
                findings.misconfigured(bound, Some(binding), why);
                continue;
            }
        };
        if let Err(failure) = versions.prepare(matching, place).await {
            let why = format!("failed to convert object version: {}", params::text(failure));
            findings.misconfigured(bound, Some(binding), why);
            continue;
        }
        let namespace = match policy.expressions().namespace {
            true => matching.namespace_object().await?,
            false => Value::Null,
        };
        let (requester, check) = matching.authorizer();
        let seen = Seen::new(matching, place, &requester, &check);
        let objects = versions.get(place);
        for param in &params {
            let (scope, conditions) = seen.scopes(objects, &namespace, param);
            let began = Instant::now();
            let verdict = verdict::reach(policy, conditions, scope);
            count(context, bound, binding, &verdict, began.elapsed());
            findings.act(bound, binding, verdict);
        }
    }
    Ok(())
}

/// Records the metrics of a binding's verdict.
fn count(context: &Context, bound: &Bound, binding: &Binding, verdict: &Verdict, took: Duration) {
    for violation in &verdict.violations {
        for action in &binding.actions {
            let (policy, failed) = (&bound.policy.policy.name, violation.failed);
            let action = match action {
                Action::Deny => "deny",
                Action::Warn => "warn",
                Action::Audit => "audit",
            };
            context.registry.metrics.admission.record_violation(policy, &binding.name, failed, action, took);
        }
    }
}

impl Findings<'_> {
    /// A policy or binding that cannot be applied.
    fn misconfigured(&mut self, bound: &Bound, binding: Option<&Binding>, why: String) {
        if !bound.policy.policy.required {
            return;
        }
        let what = if binding.is_some() { "binding" } else { "policy" };
        self.deny(bound, binding, &format!("failed to configure {what}: {why}"), INVALID);
    }

    /// Performs the actions of a binding.
    fn act(&mut self, bound: &Bound, binding: &Binding, verdict: Verdict) {
        for violation in verdict.violations {
            for action in &binding.actions {
                let (policy, binding_name, message) = (&bound.policy.policy.name, &binding.name, &violation.message);
                match action {
                    Action::Deny => self.deny(bound, Some(binding), message, violation.reason),
                    Action::Warn => self.warnings.push(format!(
                        "Validation failed for ValidatingAdmissionPolicy '{policy}' with binding '{binding_name}': {message}"
                    )),
                    Action::Audit if self.audited.len() < max_audited() => self.audited.push(failure(bound, binding, &violation)),
                    Action::Audit => {}
                }
            }
        }
        for (key, value) in verdict.annotations {
            match self.annotations.iter_mut().find(|(known, _)| *known == key) {
                Some((_, values)) if values.contains(&value) => {}
                Some((_, values)) => values.push(value),
                None => self.annotations.push((key, vec![value])),
            }
        }
        for why in verdict.errors {
            self.deny(bound, Some(binding), &why, INVALID);
        }
    }

    fn deny(&mut self, bound: &Bound, binding: Option<&Binding>, message: &str, reason: &'static str) {
        if self.denial.is_some() {
            return;
        }
        let policy = &bound.policy.policy.name;
        let with = binding.map(|b| format!(" with binding '{}'", b.name)).unwrap_or_default();
        let message = format!("ValidatingAdmissionPolicy '{policy}'{with} denied request: {message}");
        self.denial = Some(Denial { message, reason });
    }
}

/// The key under which a failed validation is recorded.
const FAILURE: &str = "validation.policy.admission.k8s.io/validation_failure";

/// Returns how many failed validations of one request are recorded.
fn max_audited() -> usize {
    if Behavior::AllAuditedFailures.is_active() { 50 } else { 1 }
}

/// Returns the record of a failed validation.
fn failure(bound: &Bound, binding: &Binding, violation: &Violation) -> Value {
    let actions: Vec<Value> = binding.actions.iter().map(|action| Value::from(action.name())).collect();
    let failure = map! {
        "message" => violation.message.as_str(),
        "policy" => bound.policy.policy.name.as_str(),
        "binding" => binding.name.as_str(),
        "expressionIndex" => violation.index as i64,
        "validationActions" => actions,
    };
    failure.into()
}

/// Returns the status of a rejected request.
fn rejection(attributes: Attributes<'_>, object: Option<&Value>, denial: Denial) -> Status {
    let mut status = forbidden(attributes, object, &denial.message);
    status.reason = denial.reason;
    status.code = match denial.reason {
        "Forbidden" => 403,
        "RequestEntityTooLarge" => 413,
        _ => 422,
    };
    status.with_cause("", "", denial.message)
}
