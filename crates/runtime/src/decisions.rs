//! Logs which row of a decision table has applied. The simulator counts these events to show which rules a run has tested.

use std::fmt::Debug;

/// The log target of the events, which have the level `trace` and the fields `table` and `row`.
pub const TARGET: &str = "decisions";

/// Logs that a row of a table has decided.
pub fn note(table: &'static str, row: impl Debug) {
    tracing::trace!(target: TARGET, table, ?row);
}
