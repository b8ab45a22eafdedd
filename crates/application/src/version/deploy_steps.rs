//! The components and placements that result from the `deploy` steps of a version.

use super::Version;
use crate::api::semantics::Semantics;
use crate::api::spec::{Component, bare};
use crate::policy::placement::{self, Directory, Placement, Policy};
use crate::render::Context;

impl Version {
    /// Returns the parts of the placement policies that are valid, but whose effect is probably unintended.
    pub fn placement_warnings(&self) -> Vec<String> {
        let mut warnings = Vec::new();
        for policies in self.deploy_policies() {
            warnings.extend(policies.iter().filter_map(Policy::ignored_selector));
            // Validation reports the errors.
            _ = placement::overrides::apply(
                self.components.clone(),
                &policies,
                Semantics::of(&self.application),
                &mut warnings,
            );
        }
        warnings.sort();
        warnings.dedup();
        warnings
    }

    /// Returns the placements of each `deploy` step with the components that it applies there, the last step first.
    /// The result is empty if no step has an override.
    pub fn overridden_components(&self, directory: &dyn Directory) -> Vec<(Vec<Placement>, Vec<Component>)> {
        let steps: Vec<Vec<Policy>> = self.deploy_policies().collect();
        if steps.iter().flatten().all(|policy| policy.kind != "override") {
            return Vec::new();
        }
        let resolve = |policies: &Vec<Policy>| {
            let components = self.overridden(policies).ok()?;
            Some((placement::placements(policies, directory).ok()?, components))
        };
        steps.iter().rev().filter_map(resolve).collect()
    }

    /// Returns the placement that led to the cluster and namespace of a context, and whether a `deploy` step has it.
    pub fn placement_of(&self, context: &Context, directory: &dyn Directory) -> (Placement, bool) {
        let named = Placement { cluster: context.cluster.clone(), namespace: context.namespace.clone() };
        let unnamed = Placement { namespace: String::new(), ..named.clone() };
        let is_default = context.namespace == context.app_namespace;
        let all = self.deploy_policies().filter_map(|policies| placement::placements(&policies, directory).ok());
        match all.flatten().filter(|it| *it == named || is_default && *it == unnamed).last() {
            Some(placement) => (placement, true),
            None => (if is_default { unnamed } else { named }, false),
        }
    }

    /// Returns the components after the policies of a `deploy` step.
    pub(super) fn overridden(&self, policies: &[Policy]) -> Result<Vec<Component>, crate::policy::Error> {
        placement::overridden_under(Semantics::of(&self.application), self.components.clone(), policies)
    }

    pub(super) fn deploy_policies(&self) -> impl Iterator<Item = Vec<Policy>> {
        let steps = self.plan.all().filter(|step| bare(&step.kind) == "deploy");
        steps.filter_map(|step| placement::of_step(&self.application, &step.properties).ok())
    }
}
