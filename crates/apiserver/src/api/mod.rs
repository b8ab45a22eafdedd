//! The vocabulary of the API: requests, responses, the stored encoding, tables, metrics and outgoing HTTP calls.

pub(crate) mod annotations;
pub mod codec;
pub(crate) mod conditions;
pub(crate) mod generated;
pub(crate) mod metrics;
pub(crate) mod relay;
pub(crate) mod request;
pub(crate) mod response;
mod scan;
pub(crate) mod shutdown;
pub(crate) mod simulated;
pub(crate) mod table;
pub(crate) mod tracer;
pub(crate) mod webhooks;

/// `GROUP/VERSION`, or the version alone in the core group.
pub fn api_version(group: &str, version: &str) -> String {
    if group.is_empty() { version.to_owned() } else { format!("{group}/{version}") }
}
