//! The parent of an inventory.

use compact_str::CompactString;
use object::Value;

use crate::names::{Family, Naming};

/// What manages a set of targets. Everything about it that the keeper has to know.
#[derive(Clone, Debug, PartialEq)]
pub struct Parent {
    /// Its name within one keeper; never that of another parent, never changing. Also what drift is reported under.
    pub key: CompactString,
    /// The family whose labels its targets carry.
    pub family: Family,
    /// How its field managers are called.
    pub naming: Naming,
    /// The owner reference that objects get that it created: one of a cluster-scoped parent, without `controller`.
    pub owner_reference: Option<Value>,
    /// The user name of the service account that writes its protected targets, for the annotation of permits.
    pub service_account: Option<String>,
    /// What becomes of items of older versions, which have no stored policy: whether the object is deleted.
    pub prune_without_policy: bool,
}
