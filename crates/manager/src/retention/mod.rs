//! Volume retention (`--retain-volumes`): the volume of a claim outlives the claim's deletion for a time.
//!
//! Nothing has to happen at the moment of a deletion. While a volume is bound, the controller sets its reclaim policy to
//! `Retain`, and stores a record with the original policy in the same write. It sets the original policy again when the
//! time is over, and the provisioner then deletes the volume. The manager itself never deletes one.
//!
//! `record` is the stored format, `volume` parses the observed state, `decision` decides, and `controller` executes.

mod controller;
mod coverage;
mod decision;
mod list;
mod manifest;
mod record;
mod restore;
mod secrets;
mod volume;
pub(crate) mod warning;
mod watches;

pub(crate) use controller::{Settings, run};
pub use list::{Entry, State, list};
pub use restore::{Outcome, Refusal, Request, RestoreError, Secrets, restore};
pub use secrets::SecretError;
