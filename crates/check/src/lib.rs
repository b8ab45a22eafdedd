//! Offline validation of manifests.
//!
//! [`input::read`] turns files into manifests, [`validate`] sends each one to an API server in this process, and
//! [`report`] formats the findings. The crate has no validation rules for single objects of its own, and opens no socket.
//!
//! The command line starts from a repository instead: `repository` follows its roots to an `inventory` of clusters,
//! deployers and objects, `proof` decides which rejections are errors, and `review` compares two inventories.

mod applications;
mod apply;
mod assumptions;
mod baseline;
mod breaking;
mod configuration;
mod coverage;
mod credentials;
mod decoding;
mod field;
mod finding;
pub mod input;
mod inventory;
mod node_ports;
mod parallel;
mod pipeline;
mod platform;
mod proof;
mod references;
pub mod report;
mod repository;
mod review;
mod sandbox;
mod schemas;
mod secrets;
mod settings;
mod sops;
mod stand_in;
mod summary;
mod three_way;
mod unknown;
mod unserved;
mod upgrade;
mod validate;
mod versions;
mod worker;

pub use finding::{Finding, Outcome, Severity};
pub use sandbox::StartError;
pub use validate::{Options, validate};

/// Items for the command line. They are not part of the released API.
#[doc(hidden)]
pub mod internal {
    pub use crate::applications::validate_applications;
    pub use crate::configuration::{Configuration, ConfigurationError};
    pub use crate::coverage::Coverage;
    pub use crate::input::files::may_be_manifest;
    pub use crate::inventory::{Inventory, Listing};
    pub use crate::parallel::STACK;
    pub use crate::repository::{
        Chart, SAVED_HEADER, Sources, git_in, is_variable_name, read as read_repository, read_current, read_previous,
        read_revisions,
    };
    pub use crate::repository::{PullError, PullOptions, Pulled, RemoteChart, pull};
    pub use crate::review::{Action, Change, FieldChange, may_interfere, unreported_manifests};
    pub use crate::settings::{FieldValidation, Network, Settings};
    pub use crate::summary::{advice, summarize};
    pub use crate::validate::run;
    pub use crate::versions::{Report, compare};
    pub use crate::worker::{WorkerError, serve};
}
