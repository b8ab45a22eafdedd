//! The stored form of a TrustRecord.

use super::ledger::ObjectRef;
use kinds::read::Read;
use object::Value;
use runtime::internal::typed;
use serde::{Deserialize, Serialize};

/// The `spec` of a TrustRecord.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct RecordSpec {
    pub subject: ObjectRef,
    pub entries: Vec<StoredEntry>,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredEntry {
    pub key: String,
    pub digest: String,
    pub generation: Option<i64>,
    pub basis: String,
    pub user: String,
    pub time: String,
}

impl RecordSpec {
    /// A malformed record has no entries, and so grants nothing.
    pub fn of(record: &Value) -> Self {
        typed::read(record.sub("spec")).unwrap_or_default()
    }
}
