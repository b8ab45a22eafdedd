//! The input of a request that the server discarded, and the warnings of its response.
//!
//! In a file, they are the field `remarks` of a request. They travel beside [`Request`](crate::record::Request), because
//! that type is released and cannot gain a field.

use crate::record::{Change, is_default};
use crate::{Entry, ReadError};
use serde::{Deserialize, Serialize};

/// The remarks on one request. Most requests have none.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Remarks {
    /// The paths of the fields that the schema lacks. They have no values: a misspelt `stringData` would escape masking.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub pruned: Vec<String>,
    /// The changes that the request cannot make, each from the stored value to the requested one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ignored: Vec<Change>,
    /// The warnings of the response, other than those about `pruned`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub warnings: Vec<String>,
    /// Whether one of the lists exceeded its size limit.
    #[serde(skip_serializing_if = "is_default")]
    pub truncated: bool,
}

impl Remarks {
    /// The maximum number of pruned fields, and of warnings.
    pub const LIMIT: usize = 32;

    /// Returns whether there is nothing to record.
    pub fn is_empty(&self) -> bool {
        is_default(self)
    }
}

/// An entry with its remarks, or a failure to read it.
pub type Item = Result<(Entry, Remarks), ReadError>;

/// The input of an analysis: plain entries, or [`WithRemarks`].
pub trait Source {
    /// Returns the entries in order.
    fn into_items(self) -> impl Iterator<Item = Item>;
}

impl<T: IntoIterator<Item = Result<Entry, ReadError>>> Source for T {
    fn into_items(self) -> impl Iterator<Item = Item> {
        self.into_iter().map(|entry| entry.map(|entry| (entry, Remarks::default())))
    }
}

/// Entries with their remarks.
pub struct WithRemarks<I>(pub I);

impl<I: Iterator<Item = Item>> Source for WithRemarks<I> {
    fn into_items(self) -> impl Iterator<Item = Item> {
        self.0
    }
}
