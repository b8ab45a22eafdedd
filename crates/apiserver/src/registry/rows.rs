//! Table rows, whose cells come from a kind's strategy.

use super::strategy::Strategy;
use crate::api::table::{Include, partial};
use jiff::Timestamp;
use object::{Map, Value, map};

/// Returns the table row of an object, with the part of it that `include` selects.
///
/// `worked` is the object in the working form, and `sent` in the external form.
pub fn row(
    strategy: &dyn Strategy,
    worked: &Value,
    sent: &Value,
    include: Include,
    version: &str,
    now: Timestamp,
) -> Value {
    let object = match include {
        Include::None => Value::Null,
        Include::Metadata => partial(sent, version),
        Include::Object => sent.clone(),
    };
    let mut row = cells(strategy, worked, now);
    row.insert("object", object);
    Value::Object(row)
}

/// Returns a row without its object.
pub(crate) fn cells(strategy: &dyn Strategy, worked: &Value, now: Timestamp) -> Map {
    let mut row = map! { "cells" => strategy.cells(worked, now) };
    if let Some(kinds::Ended { reason, message }) = strategy.ended(worked) {
        let ended = map! { "type" => "Completed", "status" => "True", "reason" => reason, "message" => message };
        row.insert("conditions", vec![Value::Object(ended)]);
    }
    row
}
