//! Decides whether an object that its parent no longer wants may be deleted.
//!
//! Applications, Helm releases, replications, permits, Tenants and the previews gather [`Facts`] and call [`decide`]. Only its
//! [`Clearance`] can be passed to [`delete`]. docs/deletion-reference.md has the same table for users.

pub(crate) mod applied;
mod consumers;
mod contents;
mod facts;
mod group;
pub mod links;
mod owners;
pub mod scaling;
mod table;
#[cfg(test)]
mod tests;
mod withdrawal;

use client::{DeleteParams, Error, Patch, PatchParams, Propagation};
use object::map;

pub use consumers::{Consumed, is_workload};
pub use contents::{Inspection, contains, has_contents, inspect, is_container, read_contents};
pub use facts::{Cause, Choice, Content, Contents, Cordon, Facts, Heir, Need, Ownership, Standing};
pub use group::{Candidate, Part, Role, decide_all};
pub use owners::Dependents;
pub(crate) use owners::may_own_claims;
pub use table::{Row, decide};
pub use withdrawal::withdraw;

use crate::cluster::{Cluster, Deleted};
use crate::identity::Identity;
use crate::names::LIFECYCLE_MANAGER;
use crate::prune::{KEEP, Reason, is_parent};
use crate::surroundings::namespace_of;

/// The message of [`Obstacle::Heir`].
pub(crate) const AWAITS_HEIR: &str = "waiting for another parent to adopt the object";

/// The decision about one object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// It is not the parent's, and nothing is written.
    Leave,
    /// It stays as it is, and is no longer managed.
    Orphan,
    /// It stays with another parent.
    HandOver,
    /// It stays, and loses the parent's fields.
    Withdraw,
    /// It is decided again later.
    Wait(Obstacle),
    /// It stays in the inventory until a user decides.
    Hold(Reason),
    /// It is deleted.
    Delete(Clearance),
}

/// The reason why a removal waits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Obstacle {
    /// Another parent declares the object, or may do so.
    Heir,
    /// Its namespace is cordoned.
    Cordon,
    /// A fact could not be read.
    Unknown,
}

/// The permission to delete an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Clearance {
    /// Whether the object is a parent or an owner that must leave its data behind.
    keeps_data: bool,
}

impl Clearance {
    /// The permission for an object that is still wanted, and is deleted only to be created again as its parent specifies.
    pub const TO_REPLACE: Clearance = Clearance { keeps_data: false };
}

impl Verdict {
    /// Returns whether the object is deleted.
    pub fn is_deletion(self) -> bool {
        matches!(self, Verdict::Delete(_))
    }
}

impl Obstacle {
    /// Returns the message for users about an object.
    pub fn message(self, id: &Identity) -> String {
        match self {
            Obstacle::Heir => AWAITS_HEIR.to_owned(),
            Obstacle::Cordon => {
                format!("namespace {} is cordoned; clean-up continues when the cordon is lifted", namespace_of(id))
            }
            Obstacle::Unknown => "waiting until the manager can tell whether the object may be deleted".to_owned(),
        }
    }
}

/// Deletes the object with a UID, and no later one of its name.
///
/// # Errors
///
/// A request fails.
#[allow(clippy::disallowed_methods, reason = "this is the one call")]
pub async fn delete(
    cluster: &dyn Cluster,
    id: &Identity,
    uid: &str,
    clearance: Clearance,
    mut params: DeleteParams,
) -> Result<Deleted, Error> {
    if clearance.keeps_data && !is_parent(&id.object()) {
        params.propagation = Some(Propagation::Orphan);
    } else if clearance.keeps_data {
        let mut metadata = map! { "uid" => uid, "annotations" => map! { KEEP => "true" } };
        // The patch changes the version, so it checks that precondition in place of the deletion.
        if !params.resource_version.is_empty() {
            metadata.insert("resourceVersion", std::mem::take(&mut params.resource_version));
        }
        let field_manager = LIFECYCLE_MANAGER.into();
        let patching = PatchParams { field_manager, dry_run: params.dry_run, ..PatchParams::default() };
        cluster.patch(id, &Patch::Merge(map! { "metadata" => metadata }.into()), &patching).await?;
    }
    cluster.delete(id, &params.with_uid(uid)).await
}
