//! Admission for Applications.

pub(crate) mod confinement;
pub mod definitions;
pub mod identity;
#[doc(hidden)]
pub mod revisions;
pub(crate) mod validation;

pub use validation::validate;

use crate::api::kinds::APPLICATIONS;
use crate::definition::kind::DefinitionKind;
use object::Value;
use runtime::admission::{Request, condition, not_the_manager, rule, webhook};

/// The checks that are disabled by default, because they also reject input that can be deployed.
#[derive(Clone, Copy, Debug, Default)]
pub struct Checks {
    /// Whether the cluster must serve the kinds that a CUE definition outputs.
    pub resources_exist: bool,
    /// Whether a component must have a source for every required parameter of its CUE definition.
    pub required_parameters: bool,
}

/// Returns whether a request writes an Application, as opposed to a subresource or another kind.
pub fn is_application(request: &Request<'_>) -> bool {
    (request.group, request.resource, request.subresource) == (&*APPLICATIONS.group, &*APPLICATIONS.plural, "")
}

/// Returns the mutating webhooks of a manager that authenticates as `user`.
pub fn mutating_webhooks(user: &str, authenticates: bool) -> Vec<Value> {
    let defaults = failing_open(webhook(
        "definitions",
        definitions::writes(&[DefinitionKind::Component]),
        vec![not_the_manager(user)],
    ));
    let writes = rule(&APPLICATIONS.group, vec![APPLICATIONS.plural.to_string()], &["CREATE", "UPDATE"]);
    let identity = authenticates.then(|| webhook("applications", writes, vec![not_the_manager(user)]));
    identity.into_iter().chain([defaults]).collect()
}

/// Returns the validating webhooks. `user` is the manager's user name.
pub fn validating_webhooks(user: &str) -> Vec<Value> {
    let writes = rule(&APPLICATIONS.group, vec![APPLICATIONS.plural.to_string()], &["CREATE", "UPDATE"]);
    // Finalizers can be removed from an invalid object.
    let is_live = condition("not-terminating", "!has(object.metadata.deletionTimestamp)".to_owned());
    let webhooks = [
        webhook("applications", writes, vec![not_the_manager(user), is_live.clone()]),
        webhook("definitions", definitions::writes(&DefinitionKind::ALL), vec![not_the_manager(user), is_live]),
    ];
    // The controller validates again before it applies anything, so an outage need not block writes.
    webhooks.map(failing_open).into()
}

fn failing_open(mut webhook: Value) -> Value {
    webhook.set_at(&["failurePolicy"], "Ignore".into());
    webhook
}
