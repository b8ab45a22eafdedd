//! The parent of an inventory.

use compact_str::CompactString;
use object::Value;

use crate::names::{Family, Naming};

/// The object that manages a set of targets, as far as the keeper needs to know it.
#[derive(Clone, Debug, PartialEq)]
pub struct Parent {
    /// Its unique and immutable name within one keeper. Drift is reported under this key.
    pub key: CompactString,
    /// The family whose labels its targets carry.
    pub family: Family,
    /// How its field managers are called.
    pub naming: Naming,
    /// The owner reference that objects get that it created: one of a cluster-scoped parent, without `controller`.
    pub owner_reference: Option<Value>,
    /// The user name of the service account that writes its protected targets, for the annotation of permits.
    pub service_account: Option<String>,
    /// Whether to delete the objects of items from older versions, which have no stored policy.
    pub prune_without_policy: bool,
}
