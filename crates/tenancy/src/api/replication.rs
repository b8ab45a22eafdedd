//! TenantResource and GlobalTenantResource, as they are stored.

use super::resources::{AccountReference, Condition, Context, Metadata, Policy, Reference};
use keeper::{Creation, Deletion};
use runtime::internal::typed::Raw;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// A replication of either kind. A GlobalTenantResource has no namespace.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Stored {
    pub metadata: Metadata,
    pub spec: Spec,
    pub status: Status,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Spec {
    pub scope: Option<Scope>,
    pub tenant_selector: Option<Raw>,
    pub resources: Vec<Block>,
    pub resync_period: String,
    pub cordoned: bool,
    pub depends_on: Vec<Dependency>,
    settings: Settings,
    pruning_on_delete: Option<bool>,
    pub service_account: AccountReference,
}

/// The unit for which the blocks of a replication are rendered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Scope {
    /// Every namespace of every selected tenant.
    Namespace,
    /// Every selected tenant.
    Tenant,
    /// Once.
    None,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Dependency {
    pub name: String,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
struct Settings {
    adopt: bool,
    force: bool,
}

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Block {
    pub policy: Option<Policy>,
    pub namespace_selector: Option<Raw>,
    pub namespaced_items: Vec<Reference>,
    pub raw_items: Vec<Raw>,
    pub generators: Vec<Generator>,
    pub context: Context,
    pub additional_metadata: AdditionalMetadata,
}

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Generator {
    pub template: String,
    pub missing_key: MissingKey,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MissingKey {
    Invalid,
    Error,
    #[default]
    #[serde(other)]
    Zero,
}

#[derive(Debug, Default, PartialEq, Deserialize)]
#[serde(default)]
pub struct AdditionalMetadata {
    pub labels: BTreeMap<String, String>,
    pub annotations: BTreeMap<String, String>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Status {
    pub observed_generation: i64,
    pub size: u64,
    pub conditions: Vec<Condition>,
    /// The keeper parses the entries.
    processed_items: Vec<IgnoredAny>,
    pub service_account: AccountReference,
    pub selected_tenants: Vec<String>,
}

/// An InventoryPage, or only its metadata.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct Page {
    pub metadata: Metadata,
    pub spec: PageSpec,
}

/// The keeper parses the items.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct PageSpec {
    pub parent: PageParent,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct PageParent {
    pub kind: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    pub name: String,
}

impl Stored {
    /// Returns the name of the kind.
    pub fn kind(&self) -> &'static str {
        if self.metadata.namespace.is_empty() { "GlobalTenantResource" } else { "TenantResource" }
    }

    /// Returns the unit for which the blocks are rendered. A TenantResource has no choice.
    pub fn scope(&self) -> Scope {
        self.spec.scope.filter(|_| self.metadata.namespace.is_empty()).unwrap_or(Scope::Namespace)
    }

    /// Returns whether the status is about the current spec.
    pub fn is_observed(&self) -> bool {
        self.status.observed_generation == self.metadata.generation
    }
}

impl Spec {
    /// Returns whether objects without a policy are deleted.
    pub fn prunes(&self) -> bool {
        self.pruning_on_delete.unwrap_or(true)
    }

    /// Returns whether there is a block at a position, and its deletion policy is `Orphan`.
    pub fn orphans(&self, position: usize) -> bool {
        let policy = |block: &Block| block.policy.as_ref().map_or_else(|| self.default_policy(), Policy::rules);
        self.resources.get(position).is_some_and(|block| policy(block).deletion == Deletion::Orphan)
    }

    /// Returns whether the deletion policy of any block is `Orphan`.
    pub fn has_orphans(&self) -> bool {
        self.orphan_blocks().next().is_some()
    }

    /// Returns the blocks whose deletion policy is `Orphan`.
    pub fn orphan_blocks(&self) -> impl Iterator<Item = &Block> {
        self.resources.iter().enumerate().filter(|(position, _)| self.orphans(*position)).map(|(_, block)| block)
    }

    /// Returns whether a block spells out the name of a namespace, as opposed to deriving it from a tenant.
    pub fn names(&self, namespace: &str) -> bool {
        let is_separator = |it: char| !it.is_ascii_alphanumeric() && it != '-';
        let has_word = |text: &str| text.split(is_separator).any(|word| word == namespace);
        self.resources.iter().any(|block| {
            block.raw_items.iter().any(|item| [item.namespace(), item.name()].contains(&namespace))
                || block.generators.iter().any(|generator| has_word(&generator.template))
        })
    }

    /// Returns the policy of the blocks that have none, which follows from the deprecated fields.
    pub fn default_policy(&self) -> keeper::Policy {
        keeper::Policy {
            creation: if self.settings.adopt { Creation::Merge } else { Creation::Owner },
            protect: true,
            force: self.settings.force,
            deletion: if self.prunes() { Deletion::Remove } else { Deletion::Orphan },
        }
    }
}

impl Block {
    /// Returns whether the block has a reference that may copy an object with this kind and name.
    pub fn may_copy(&self, kind: &str, name: &str) -> bool {
        self.namespaced_items.iter().any(|source| source.kind == kind && may_match(&source.name, name))
    }

    /// Returns whether the block names the kind of an object, and, outside generators, a name that may become its name.
    pub fn mentions(&self, kind: &str, name: &str) -> bool {
        let is_meant =
            |item: &Raw| may_match(item.str_at(&["kind"]).unwrap_or_default(), kind) && may_match(item.name(), name);
        self.raw_items.iter().any(is_meant)
            || self.may_copy(kind, name)
            || self.generators.iter().any(|generator| generator.template.contains(kind))
    }
}

fn may_match(pattern: &str, text: &str) -> bool {
    pattern.is_empty() || pattern.contains("{{") || pattern == text
}

impl Status {
    /// Returns whether the inventory continues in InventoryPages.
    pub fn is_paged(&self) -> bool {
        self.size > self.processed_items.len() as u64
    }
}
