//! Retained volumes as a table and as a document.

use crate::terminal::table;
use manager::retention::Entry;
use object::{Value, map};

const NONE: &str = "<none>";

/// Formats one row for each volume.
pub fn table_of(entries: &[Entry]) -> String {
    let row = |entry: &Entry| {
        vec![
            entry.volume.clone(),
            entry.tenant.as_deref().unwrap_or(NONE).to_owned(),
            entry.namespace.clone(),
            entry.claim.clone(),
            entry.capacity.clone(),
            entry.secrets.len().to_string(),
            entry.state.name().to_owned(),
            entry.original_policy.unwrap_or("<unknown>").to_owned(),
            entry.expires.map_or_else(|| NONE.to_owned(), |time| time.to_string()),
        ]
    };
    let rows: Vec<_> = entries.iter().map(row).collect();
    table(&["VOLUME", "TENANT", "NAMESPACE", "CLAIM", "CAPACITY", "SECRETS", "STATE", "POLICY", "EXPIRES"], &rows)
}

/// Returns the machine-readable form of the volumes.
pub fn document(entries: &[Entry]) -> Value {
    let item = |entry: &Entry| {
        map! {
            "volume" => entry.volume.as_str(),
            "tenant" => entry.tenant.as_deref(),
            "namespace" => entry.namespace.as_str(),
            "claim" => entry.claim.as_str(),
            "capacity" => entry.capacity.as_str(),
            "secrets" => Vec::from_iter(entry.secrets.iter().cloned()),
            "state" => entry.state.name(),
            "originalPolicy" => entry.original_policy,
            "expires" => entry.expires.map(|time| time.to_string()),
        }
    };
    map! { "items" => entries.iter().map(item).collect::<Vec<_>>() }.into()
}
