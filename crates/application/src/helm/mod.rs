//! `helmchart` components, which are installed by the `helm` program.
//!
//! Helm has no credentials and no network. The manager downloads the chart, and Helm sends its requests to a loopback
//! [`gateway`], which forwards them with the Application's identity. The process runs beside the reconciliations as an
//! [`operation`]. Each write passes the [`gatekeeper`], which records the object in a tracker first, and leaves the
//! deletions that the guard might hold to garbage collection.
//!
//! Afterwards the objects of the release and its latest Secret are dispatched, which labels them, applies the patches of
//! traits and records their manifests, so healing needs no Helm. The [`versions`] record what a rollback restores.

mod archive;
mod auth;
mod command;
mod deploy;
mod download;
mod error;
mod gatekeeper;
mod gateway;
mod handover;
mod health;
mod held_values;
pub(crate) mod history;
mod input;
mod inventory;
mod leftovers;
mod masking;
mod memory;
mod operation;
mod plan;
mod preview;
mod process;
mod progress;
mod provenance;
mod record;
mod request;
mod rollback;
mod settings;
mod siblings;
mod slots;
mod sources;
mod substitute;
mod tracked;
mod uninstall;
mod upkeep;
mod values;
mod versions;
mod workspace;

pub(crate) use deploy::{check, deploy};
pub(crate) use error::Error;
pub(crate) use health::{is_awaited, unready_workloads};
pub(crate) use held_values::track_held_values;
pub use input::loses_last_line;
pub(crate) use masking::ValuesMask;
pub(crate) use memory::{Memory, Terms};
pub(crate) use preview::{Charts, Installation, Previewer, is_revision};
pub use settings::{Settings, configure};
pub(crate) use sources::missing_sources;
pub use sources::{ValuesReference, declared_values, values_references};
pub use substitute::{Substitute, substitute};
pub(crate) use tracked::{has_releases, is_in_wanted_release, is_of_release};
pub(crate) use uninstall::{describe_uninstallations, run_delete_hooks};
pub(crate) use upkeep::{Start, attend, begin_run, changed_values, create_namespaces, has_values_sources, stop_hooks};

/// Returns the SHA-256 digest of some bytes in hexadecimal.
pub(crate) fn sha256(bytes: &[u8]) -> String {
    ring::digest::digest(&ring::digest::SHA256, bytes).as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}

/// Returns a digest that is short enough to be stored for every release of every version.
fn short_digest(text: &str) -> String {
    format!("{:.16}", sha256(text.as_bytes()))
}

/// Returns whether a JSON or YAML text from a chart or a repository has few enough values to be parsed in the manager.
fn is_parsable(text: &[u8]) -> bool {
    const MAX_VALUES: usize = 1_000_000;
    text.iter().filter(|byte| matches!(byte, b',' | b'\n' | b'[' | b'{')).count() <= MAX_VALUES
}

#[cfg(test)]
fn yaml(text: &str) -> object::Value {
    object::yaml::parse(text.as_bytes()).unwrap()
}
