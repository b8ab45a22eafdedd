//! The managed-resource engine, which keeps objects in their declared state.
//!
//! A *parent*, such as a TenantResource or a permit, declares objects. The [`Keeper`] applies them with server-side
//! apply, releases those that are no longer declared, and corrects drift. It detects drift with one metadata-only watch
//! for each managed kind.
//!
//! * [`Keeper`], [`Run`], [`Outcome`]: the engine, a run for one parent, and its result;
//! * [`Item`]: an entry of the inventory, recorded through the [`Journal`] before its target is written;
//! * [`Parent`], [`Naming`], [`Family`]: who declares, under which field manager and labels;
//! * [`Desired`], [`Policy`], [`Condition`]: a declared object, and the actions that are allowed for it;
//! * [`plan`], [`tracking`], [`matching`], [`managed`]: the decisions, as pure functions;
//! * [`Cluster`]: the keeper's interface to a cluster.
//!
//! ```
//! use keeper::{Naming, Policy};
//! let naming = Naming::Replication { namespace: "Cluster".into(), name: "defaults".into() };
//! assert!(naming.manager("solar-test", "solar", 0).ends_with("/solar-test/solar/0/"));
//! assert!(Policy::default().protect);
//! ```
//!
//! Invariants: a target and its deletion policy are in the inventory before it is written, and until it is gone, so a
//! crash at any point loses and leaks nothing. Everything is applied before anything is released. An object that another
//! parent declares is handed over, not recreated. A deletion names the UID and the version that were read. Labels alone
//! prove nothing.
//!
//! The crate reads no parent objects and renders nothing.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod aliases;
mod applied_keys;
mod apply;
mod cleanup;
mod cluster;
mod displaced;
mod field_set;
mod fight;
mod freshness;
pub mod guard;
mod hold;
mod identity;
mod index;
mod inherit;
mod item;
mod keep;
mod keeper;
mod listed;
pub mod managed;
pub mod matching;
mod migration;
#[doc(hidden)]
pub mod moves;
mod names;
mod needs;
mod outage;
mod parent;
pub mod plan;
mod policy;
mod promise;
#[doc(hidden)]
pub mod prune;
mod release;
#[doc(hidden)]
pub mod removal;
#[doc(hidden)]
pub mod restore;
mod resync;
mod run;
mod scale_down;
mod secrets;
mod seen;
#[doc(hidden)]
pub mod skip;
mod slice;
mod surroundings;
#[doc(hidden)]
pub mod territory;
pub mod tracking;
mod turns;
mod undo;
#[doc(hidden)]
pub mod velero;
mod watch;

pub use cluster::{Answer, Cluster, Deleted, Events, FieldConflict, Scope};
pub use identity::{Identity, Kind, ObjectKey};
pub use item::{Item, State};
pub use keeper::{Condition, Desired, Drift, Extent, Journal, Keeper, Options, Outcome, Run};
pub use names::{Family, LIFECYCLE_MANAGER, MANAGER_LENGTH, Naming};
pub use parent::Parent;
pub use policy::{Creation, Deletion, Policy};
pub use resync::jittered;

/// Items that other crates of this workspace need. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::applied_keys::{applied_key_records, rebuilt_managers};
    pub use crate::cleanup::{Cleanup, is_authorized};
    pub use crate::displaced::{
        has_records as has_displaced, is_truthful, lost_permits, undo as undo_permits, undo_each,
    };
    pub use crate::hold::{Hold, Holds};
    pub use crate::names::{
        APPLIED_KEYS, DISPLACED, PERMIT_PREFIX, applied_keys_of, is_pruning_key, permit_slot, permit_uid,
    };
    pub use crate::outage::is_transient;
    pub use crate::plan::is_taken;
    pub use crate::promise::Declarer;
    pub use crate::secrets::departed_content;
    pub use crate::slice::{Remainder, Restoring, Slice};
    pub use crate::surroundings::{Contenders, Location, Search, Surroundings, Survey, Territory, namespace_of};
    pub use crate::{moves, prune, removal, restore, skip, territory, velero};
}
