//! The controller for KubeVela's kinds.
//!
//! [`Controller`] reconciles an Application in stages:
//!
//! 1. resolve its [`definition`]s and each [`policy`];
//! 2. [`render`] components into objects;
//! 3. run the [`workflow`];
//! 4. [`dispatch`] the objects, recording each in a [`tracker`] first, and correct drift (state-keep);
//! 5. assess [`health`];
//! 6. collect garbage ([`gc`]).
//!
//! [`api`] has the kinds, and [`multicluster`] the connections to managed clusters.
//!
//! A module imports only those before it in this order: `cue_template`, `egress`, `api`, `merge`, `policy`, `tracker`,
//! `multicluster`, `render`, `definition`, `dispatch`, `gc`, `health`, `workflow`, `version`, `ops`, `admission`,
//! `controller`.

pub mod admission;
pub mod api;
mod controller;
mod cue_template;
pub mod definition;
pub mod dispatch;
pub mod egress;
pub mod gc;
pub mod health;
mod merge;
pub mod multicluster;
pub mod ops;
pub mod policy;
pub mod render;
pub mod tracker;
mod version;
pub mod workflow;

pub use controller::{Controller, Options};
