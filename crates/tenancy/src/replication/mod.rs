//! The parsed form of TenantResource and GlobalTenantResource.

pub(crate) mod controller;
pub(crate) mod departures;
pub(crate) mod dependencies;
pub(crate) mod failures;
mod generators;
mod held;
pub(crate) mod inventory;
mod pass;
pub(crate) mod record;
pub(crate) mod recovery;
mod restores;
pub(crate) mod settings;
pub(crate) mod successors;
pub(crate) mod surroundings;
pub mod targets;
pub(crate) mod triggers;

pub use crate::api::replication::Scope;

use crate::api::replication::Stored;
use crate::resources::block::{Block, parse, selector};
use crate::resources::identity::Account;
use crate::shared::REPLICATION_PREFIX;
use keeper::{Desired, Identity, Keeper};
use object::selector::Labels;
use object::{Value, duration};
use std::time::Duration;

/// The declaration of a TenantResource or GlobalTenantResource.
#[derive(Debug)]
pub struct Replication {
    /// The namespace; empty for a GlobalTenantResource.
    pub namespace: String,
    /// The name.
    pub name: String,
    /// The unit for which it is rendered. For a TenantResource, that is always a namespace.
    pub scope: Scope,
    /// Which tenants are meant; only for a GlobalTenantResource.
    pub tenants: Labels,
    /// The declared blocks.
    pub blocks: Vec<Block>,
    /// After how long everything is looked at again.
    pub resync: Duration,
    /// Whether nothing is to be done.
    pub cordoned: bool,
    /// Parents of the same kind that must be ready before.
    pub depends_on: Vec<String>,
    /// The service account that the object names, where it is whole; then the one that works for it.
    pub account: Option<Account>,
    /// Whether items without a stored policy are pruned.
    pub prune_without_policy: bool,
}

impl Replication {
    /// Reads an object.
    ///
    /// # Errors
    ///
    /// Returns the invalid field and its path.
    pub fn read(object: &Value) -> Result<Self, String> {
        Self::compile(&parse(object)?)
    }

    /// Runs [`Replication::read`] for a parsed object.
    pub(crate) fn compile(stored: &Stored) -> Result<Self, String> {
        let Stored { metadata, spec, .. } = stored;
        let blocks = spec.resources.iter().enumerate().map(|(i, block)| {
            Block::compile(block, spec.default_policy()).map_err(|e| format!("spec.resources[{i}].{e}"))
        });
        let blocks = blocks.collect::<Result<_, _>>()?;
        let period = if spec.resync_period.is_empty() { "60s" } else { &spec.resync_period };
        Ok(Replication {
            namespace: metadata.namespace.clone(),
            name: metadata.name.clone(),
            scope: stored.scope(),
            tenants: selector(spec.tenant_selector.as_ref()).map_err(|e| format!("spec.tenantSelector: {e}"))?,
            blocks,
            resync: duration::go(period).map_err(|e| format!("spec.resyncPeriod: {e}"))?.max(Duration::from_secs(1)),
            cordoned: spec.cordoned,
            depends_on: spec.depends_on.iter().map(|dependency| dependency.name.clone()).collect(),
            account: Account::of(&spec.service_account, &metadata.namespace),
            prune_without_policy: spec.prunes(),
        })
    }
}

/// The names in `spec.dependsOn`.
pub fn depends_on(object: &Value) -> impl Iterator<Item = &str> {
    let all = object.at(&["spec", "dependsOn"]).and_then(Value::as_array).unwrap_or_default();
    all.iter().filter_map(|d| d.str_at(&["name"]))
}

/// Disables `force` for an object that a parent whose key `is_above` accepts also declares.
pub(crate) fn spare(keeper: &Keeper, desired: &mut Desired, is_above: impl Fn(&str) -> bool) {
    let claimants = || Identity::of(&desired.object).map(|identity| keeper.claimants(&identity.object()));
    if desired.policy.force && claimants().is_some_and(|all| all.iter().any(|key| is_above(key))) {
        desired.policy.force = false;
    }
}

/// Returns whether a key of the keeper is that of a GlobalTenantResource.
pub(crate) fn is_global(key: &str) -> bool {
    key.strip_prefix(REPLICATION_PREFIX).is_some_and(|name| !name.contains('/'))
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    fn read(text: &str) -> Result<Replication, String> {
        Replication::read(&yaml::parse(text.as_bytes()).unwrap())
    }

    #[test]
    fn a_specification_is_read_with_its_defaults() {
        let r = read("{metadata: {name: a, namespace: ns}, spec: {scope: None, serviceAccount: {name: runner, namespace: evil}, resources: [{}]}}").unwrap();
        assert_eq!((r.scope, r.resync, r.cordoned), (Scope::Namespace, Duration::from_secs(60), false));
        assert_eq!(r.account, Some(Account { namespace: "ns".into(), name: "runner".into() }));
        assert_eq!(r.blocks[0].policy, keeper::Policy::default());
        let g = read(
            "{metadata: {name: a}, spec: {scope: None, serviceAccount: {name: half}, resources: [], resyncPeriod: 5m}}",
        )
        .unwrap();
        assert_eq!((g.scope, g.account, g.resync), (Scope::None, None, Duration::from_secs(300)));
    }

    #[test]
    fn fields_of_older_versions_make_a_policy() {
        let r = read("{metadata: {name: a}, spec: {settings: {adopt: true, force: true}, pruningOnDelete: false, resources: [{}, {policy: {}}]}}").unwrap();
        let old = keeper::Policy {
            creation: keeper::Creation::Merge,
            protect: true,
            force: true,
            deletion: keeper::Deletion::Orphan,
        };
        assert_eq!((r.blocks[0].policy, r.blocks[1].policy), (old, keeper::Policy::default()));
    }

    #[test]
    fn what_cannot_be_read_is_named() {
        for (spec, error) in [
            (
                "resources: [{generators: [{template: '{{ end }}'}]}]",
                "spec.resources[0].generators[0].template: template: generators[0]:1: unexpected {{end}}",
            ),
            ("resources: [{}, {policy: {condition: 'x'}}]", "spec.resources[1].policy.condition: Invalid value: "),
            ("resyncPeriod: 30d", "spec.resyncPeriod: invalid duration \"30d\""),
            (
                "resources: [{context: {resources: [{kind: A, index: x}, {kind: B, index: x}]}}]",
                "spec.resources[0].context.resources[1].index: Duplicate value: \"x\"",
            ),
        ] {
            let got = read(&format!("{{metadata: {{name: a}}, spec: {{{spec}}}}}")).unwrap_err();
            assert!(got.starts_with(error), "{got}");
        }
    }
}
