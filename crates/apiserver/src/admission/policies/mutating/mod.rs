//! MutatingAdmissionPolicies: CEL expressions that patch the object of a request.

mod definition;
mod dispatch;
mod patch;
mod value;

use self::definition::Definition;
use super::PolicyCache;
use crate::admission::plugins::Plugin;
use crate::admission::{Admit, Attributes, Context, Phase, Rounds, Step};
use crate::registry::catalogue::Resource;
use object::Value;

/// Applies the bound MutatingAdmissionPolicies.
#[derive(Debug, Default)]
pub struct MutatingPolicies(PolicyCache<Definition>);

impl Admit for MutatingPolicies {
    fn mutate_in<'a>(
        &'a self,
        context: &'a Context,
        attributes: Attributes<'a>,
        object: Option<&'a mut Value>,
        rounds: &'a mut Rounds,
        _warnings: &'a mut Vec<String>,
    ) -> Step<'a, bool> {
        Box::pin(async move {
            // A delete has no object to mutate.
            if object.is_none() || !self.0.concern(attributes.resource) {
                return Ok(false);
            }
            let configured = self.0.get();
            dispatch::dispatch(context, &configured, attributes, object, rounds.of_policies()).await
        })
    }

    fn name(&self, _: Phase) -> &'static str {
        Plugin::MutatingAdmissionPolicy.name()
    }

    fn concerns(&self, resource: &Resource) -> bool {
        self.0.concern(resource)
    }

    fn configure<'a>(&'a self, context: &'a Context) -> Step<'a, ()> {
        Box::pin(self.0.read(context))
    }
}
