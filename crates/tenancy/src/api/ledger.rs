//! The stored form of a QuantityLedger.

use super::amounts::{self, Amounts};
use kinds::read::Read;
use object::Value;
use runtime::internal::typed;
use serde::{Deserialize, Serialize};
use std::ops::Not;

/// A ledger with its parsed fields.
#[derive(Debug)]
pub struct StoredLedger {
    pub object: Value,
    pub version: u64,
    pub target: Target,
    pub state: State,
}

impl StoredLedger {
    pub fn read(object: Value) -> Self {
        StoredLedger { version: version(&object), target: Target::of(&object), state: State::of(&object), object }
    }
}

/// Returns the resource version of an object, or zero if it is not a number.
pub fn version(object: &Value) -> u64 {
    object.meta_str("resourceVersion").parse().unwrap_or_default()
}

/// `spec.targetRef`: the object that declares the limit.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Target {
    pub api_group: String,
    pub kind: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub namespace: String,
    pub name: String,
    pub uid: String,
}

impl Target {
    pub fn of(ledger: &Value) -> Self {
        typed::read(ledger.sub("spec").sub("targetRef")).unwrap_or_default()
    }
}

/// `status.resourceQuota`: a measurement, and the writes that were admitted since.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct State {
    pub initialized: bool,
    /// The target's generation for which `used` was measured.
    pub observed_generation: i64,
    /// The namespaces in which `used` was measured.
    pub namespaces: Vec<String>,
    #[serde(with = "amounts::list")]
    pub used: Amounts,
    /// The sum of the reservations.
    #[serde(with = "amounts::list")]
    pub reserved: Amounts,
    /// The sum of `used` and `reserved`.
    #[serde(with = "amounts::list")]
    pub allocated: Amounts,
    pub reservations: Vec<Reservation>,
    /// The resources that `used` lacks, as `GROUP/PLURAL`. Capsule's CRD prunes this field, so `used` omits their names too.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unmeasured: Vec<String>,
}

impl State {
    /// A malformed state holds no measurement, so the usage is measured before anything is admitted.
    pub fn of(ledger: &Value) -> Self {
        typed::read(ledger.sub("status").sub("resourceQuota")).unwrap_or_default()
    }
}

/// The share of the admitted writes to one object.
///
/// Capsule's CRD prunes the last three fields. A reservation without them is released later, and never earlier.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Reservation {
    pub id: String,
    pub object_ref: ObjectRef,
    /// The object's usage after the writes.
    #[serde(with = "amounts::list")]
    pub usage: Amounts,
    /// The increase.
    #[serde(with = "amounts::list")]
    pub delta: Amounts,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub created_at: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub updated_at: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub expires_at: String,
    /// Whether it is for nothing but the create of the object with its UID.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_create: bool,
    /// The newest resource version that one of the reserved updates replaces.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub base_version: Option<String>,
    /// Whether it combines an update with earlier writes.
    #[serde(skip_serializing_if = "Not::not")]
    pub is_merged: bool,
}

/// Identifies an object. An empty UID stands for any object of the name.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ObjectRef {
    pub api_version: String,
    pub kind: String,
    pub namespace: String,
    pub name: String,
    pub uid: String,
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The CRD of ledgers has no schema, so the stored fixtures define the format.
    #[test]
    fn stored_ledgers_are_written_back_unchanged() {
        for text in
            [include_str!("../quota/custom-ledger.fixture.json"), include_str!("../quota/update-ledger.fixture.json")]
        {
            let ledger = StoredLedger::read(object::json::parse(text.as_bytes()).unwrap());
            assert_eq!(&typed::write(&ledger.state), ledger.object.sub("status").sub("resourceQuota"));
            assert_eq!(&typed::write(&ledger.target), ledger.object.sub("spec").sub("targetRef"));
        }
    }
}
