//! Permits: temporary resources that a user requests from a template.
//!
//! * [`phase`]: the phases of a permit and who may move it from one to another: the strict table;
//! * [`template`]: ResourcePermitTemplate and GlobalResourcePermitTemplate;
//! * [`render`]: from a template and parameters to the snapshot;
//! * [`approval`]: who may approve a permit;
//! * [`review`]: the actions that users may take on a permit;
//! * [`record`]: transitions, as the status keeps them.

pub mod approval;
pub(crate) mod controller;
pub(crate) mod deadline;
mod granted_kinds;
pub(crate) mod parameters;
pub mod phase;
pub mod record;
pub mod render;
pub mod review;
pub(crate) mod strays;
pub mod template;
pub(crate) mod template_controller;

pub use phase::{Actor, Phase};
