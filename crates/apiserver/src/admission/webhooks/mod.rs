//! Mutating and validating admission webhooks.
//!
//! The configurations are loaded at start-up, and after each write of one before its response. Without any, a request
//! has no extra cost.

mod conditions;
mod configured;
mod mutating;
mod review;
mod validating;

use self::configured::{Configured, Hook};
use super::latest::Latest;
use super::matching::Matching;
use super::plugins::{Plugin, Plugins};
use super::{Admit, Attributes, Context, Phase, Rounds, Step};
use crate::api::metrics::Called;
use crate::api::response::Failure;
use crate::api::webhooks::WebhookClient;
use crate::registry;
use crate::registry::catalogue::Resource;
use object::internal::version::gate_enabled;
use object::{Status, Value};
use std::sync::Arc;
use tokio::time::Instant;

/// The resources for which webhooks are never called, so that a broken configuration can be repaired.
const EXEMPT: [&str; 6] = [
    "validatingwebhookconfigurations",
    "mutatingwebhookconfigurations",
    "validatingadmissionpolicies",
    "validatingadmissionpolicybindings",
    "mutatingadmissionpolicies",
    "mutatingadmissionpolicybindings",
];

/// Calls the configured webhooks.
pub struct Webhooks {
    client: Arc<WebhookClient>,
    configured: Latest<Configured>,
    attribute: bool,
    mutating: bool,
    validating: bool,
}

impl Webhooks {
    /// Returns webhooks that use `client`. If `attribute` is true, a webhook owns the fields that it changes, instead
    /// of the user.
    pub fn new(client: Arc<WebhookClient>, attribute: bool) -> Self {
        Webhooks { client, configured: Latest::default(), attribute, mutating: true, validating: true }
    }

    /// Only those whose plugin is on.
    pub fn switched(self, plugins: Plugins) -> Self {
        Webhooks {
            mutating: plugins.has(Plugin::MutatingAdmissionWebhook),
            validating: plugins.has(Plugin::ValidatingAdmissionWebhook),
            ..self
        }
    }
}

impl Admit for Webhooks {
    fn mutate_in<'a>(
        &'a self,
        context: &'a Context,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        rounds: &'a mut Rounds,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        Box::pin(async move {
            let configured = self.configured.get();
            if configured.mutating.is_empty() {
                return Ok(false);
            }
            let calls = mutating::Calls { client: &self.client, attribute: self.attribute };
            let reinvocation = rounds.of_webhooks();
            mutating::dispatch(calls, context, &configured.mutating, attributes, object, reinvocation, warnings).await
        })
    }

    fn validate<'a>(
        &'a self,
        context: &'a Context,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        Box::pin(async move {
            let configured = self.configured.get();
            if configured.validating.is_empty() {
                return Ok(());
            }
            validating::dispatch(&self.client, context, &configured.validating, attributes, object, warnings).await
        })
    }

    fn name(&self, phase: Phase) -> &'static str {
        let plugin = match phase {
            Phase::Mutate => Plugin::MutatingAdmissionWebhook,
            Phase::Validate => Plugin::ValidatingAdmissionWebhook,
        };
        plugin.name()
    }

    fn concerns(&self, resource: &Resource) -> bool {
        let configured = self.configured.peek();
        !configured.is_empty()
            && !(resource.group == "admissionregistration.k8s.io" && EXEMPT.contains(&resource.plural.as_str()))
            && !(super::is_review(resource) && gate_enabled("ExcludeAdmissionWebhookVirtualResources"))
            && configured.concern(&resource.group, &resource.plural)
    }

    fn configure<'a>(&'a self, context: &'a Context) -> Step<'a, ()> {
        Box::pin(self.configured.rebuild(async |_| {
            let mut configured = Configured::read(&*context.registry.store).await.map_err(registry::read_failure)?;
            for (mutating, on, hooks) in
                [(true, self.mutating, &mut configured.mutating), (false, self.validating, &mut configured.validating)]
            {
                if !on {
                    hooks.clear();
                }
                context
                    .registry
                    .metrics
                    .admission
                    .retain_webhooks(mutating, |name| hooks.iter().any(|hook| hook.name == name));
            }
            Ok(configured)
        }))
    }
}

/// Counts the call of a webhook that began then.
fn count<T>(matching: &Matching<'_>, hook: &Hook, mutating: bool, result: &Result<T, Rejection>, began: Instant) {
    let outcome = match result {
        Ok(_) => Called::Admitted,
        Err(Rejection::Call(_)) if !hook.required => Called::Ignored,
        Err(Rejection::Call(_)) => Called::Failed,
        Err(Rejection::Request(failure)) => Called::Rejected(failure.code()),
    };
    let operation = matching.attributes.operation;
    matching.context.registry.metrics.admission.called(&hook.name, operation, mutating, outcome, began.elapsed());
}

/// Why a webhook call did not admit a request.
enum Rejection {
    /// The call failed or the response was malformed. The failure policy applies.
    Call(String),
    /// The webhook denied the request, or its response cannot be applied.
    Request(Failure),
}

impl From<Failure> for Rejection {
    fn from(failure: Failure) -> Self {
        Rejection::Request(failure)
    }
}

impl From<Status> for Rejection {
    fn from(status: Status) -> Self {
        Rejection::Request(status.into())
    }
}
