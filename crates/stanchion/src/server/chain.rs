//! The admission chain of this server: the plugins that its flags enable, in upstream's order.

use super::{Args, features, manager};
use apiserver::admission::plugins::{DenyAll, Plugin, Plugins};
use apiserver::admission::policies::{MutatingPolicies, Policies};
use apiserver::admission::webhooks::Webhooks;
use apiserver::admission::{Chain, NodeRestriction, OwnerReferences};
use apiserver::webhooks::WebhookClient;
use std::sync::Arc;

/// Builds the chain. `managed` is the manager's admission plugin, if the manager runs here.
pub(super) fn chain(
    args: &Args,
    plugins: Plugins,
    features: &features::Features,
    managed: Option<::manager::Admission>,
    unmanaged: &manager::Unmanaged,
    webhooks: &Arc<WebhookClient>,
) -> Chain {
    let mut chain = match &managed {
        Some(managed) => Chain::new().with(manager::Managed(managed.clone(), apiserver::admission::Phase::Mutate)),
        None => Chain::new().with(unmanaged.clone()),
    };
    if plugins.has(Plugin::NodeRestriction) {
        chain = chain.with(NodeRestriction);
    }
    if features.mutating_policies && plugins.has(Plugin::MutatingAdmissionPolicy) {
        chain = chain.with(MutatingPolicies::default());
    }
    if plugins.has(Plugin::ValidatingAdmissionPolicy) {
        chain = chain.with(Policies::default());
    }
    chain = chain.with(Webhooks::new(webhooks.clone(), args.attribute_webhook_changes).switched(plugins));
    if plugins.has(Plugin::OwnerReferencesPermissionEnforcement) {
        chain = chain.with(OwnerReferences);
    }
    if plugins.has(Plugin::AlwaysDeny) {
        chain = chain.with(DenyAll);
    }
    // The manager reserves quota, so it validates only writes that every other step has admitted.
    if let Some(managed) = managed {
        chain = chain.with(manager::Managed(managed, apiserver::admission::Phase::Validate));
    }
    chain
}
