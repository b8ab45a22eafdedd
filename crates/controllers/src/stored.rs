//! Reads objects from the server's store, in the version in which they were written.

use apiserver::registry::Stored;
use client::{Error, Result};
use object::{Status, Value};
use store::{Entry, ReadError};

/// Returns the object of an entry.
pub(crate) fn decode(entry: &Entry) -> Result<Value> {
    let object = Stored::read(entry.value.clone()).map(|stored| stored.value(entry.mod_revision));
    object.filter(|it| !it.name().is_empty()).ok_or_else(|| Error::Content(format!("failed to decode {}", entry.key)))
}

/// Converts the error of a read.
pub(crate) fn read_failure(error: ReadError) -> Error {
    Status::internal(error.to_string()).into()
}
