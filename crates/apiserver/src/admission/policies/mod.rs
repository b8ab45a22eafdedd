//! Admission policies in CEL. ValidatingAdmissionPolicies reject requests or warn about them, and [`MutatingPolicies`]
//! change objects.
//!
//! Policies and bindings are loaded at start-up, and after each write of one before its response. A policy is compiled
//! when it first matches a request, and again after it changes. Without bindings, a request has no extra cost.

mod authorization;
mod binding;
mod configured;
mod definition;
mod dispatch;
mod mutating;
mod params;
mod policy;
mod select;
mod type_check;
mod verdict;

pub(crate) use authorization::param_access_error;
pub use mutating::MutatingPolicies;

pub use type_check::{Warning, check_types};

use self::configured::Configured;
use self::definition::Definition;
use self::policy::Sort;
use super::latest::Latest;
use super::plugins::Plugin;
use super::{Admit, Attributes, Context, Phase, Step};
use crate::api::response::Outcome;
use crate::registry;
use crate::registry::catalogue::Resource;
use object::Value;
use std::sync::Arc;

/// The resources that policies never see, so that a broken policy can be repaired.
const EXEMPT: [&str; 4] = [
    "validatingadmissionpolicies",
    "validatingadmissionpolicybindings",
    "mutatingadmissionpolicies",
    "mutatingadmissionpolicybindings",
];

/// The bound policies of a sort, read again whenever one changes.
#[derive(Debug)]
struct PolicyCache<S>(Latest<Configured<S>>);

impl<S> Default for PolicyCache<S> {
    fn default() -> Self {
        PolicyCache(Latest::default())
    }
}

impl<S: Sort> PolicyCache<S> {
    /// Whether any might be about a resource.
    fn concern(&self, resource: &Resource) -> bool {
        self.0.peek().concern(&resource.group, &resource.plural)
            && !(resource.group == "admissionregistration.k8s.io" && EXEMPT.contains(&resource.plural.as_str()))
            && !super::is_review(resource)
    }

    /// The policies as they are now.
    fn get(&self) -> Arc<Configured<S>> {
        self.0.get()
    }

    async fn read(&self, context: &Context) -> Outcome<()> {
        let read =
            async |held: &_| Configured::read(&*context.registry.store, held).await.map_err(registry::read_failure);
        self.0.rebuild(read).await
    }
}

/// Holds requests against the validating policies that are bound.
#[derive(Debug, Default)]
pub struct Policies(PolicyCache<Definition>);

impl Admit for Policies {
    fn validate<'a>(
        &'a self,
        context: &'a Context,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        Box::pin(async move {
            if !self.0.concern(attributes.resource) {
                return Ok(());
            }
            let configured = self.0.get();
            dispatch::dispatch(context, &configured, attributes, object, warnings).await
        })
    }

    fn name(&self, _: Phase) -> &'static str {
        Plugin::ValidatingAdmissionPolicy.name()
    }

    fn concerns(&self, resource: &Resource) -> bool {
        self.0.concern(resource)
    }

    fn mutates(&self, _: &Resource) -> bool {
        false
    }

    fn configure<'a>(&'a self, context: &'a Context) -> Step<'a, ()> {
        Box::pin(async move {
            self.0.read(context).await?;
            let configured = self.0.get();
            let is_bound = |name: &str| configured.bound.iter().any(|bound| bound.policy.policy.name == name);
            context.registry.metrics.admission.retain_policies(is_bound);
            Ok(())
        })
    }
}
