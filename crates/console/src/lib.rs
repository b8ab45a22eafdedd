//! The console: a page on loopback that acts with the caller's kubeconfig and stores nothing.
//!
//! The page calls named operations, which the commands also print as JSON. `docs/console.md` lists the security rules.
//!
//! Its routes are internal, and can change in any release.

mod access;
mod assets;
mod backoff;
mod cluster;
mod error;
mod live;
mod parameters;
mod permissions;
mod read;
mod saved;
mod server;
mod traces;
mod types;
mod write;

pub use cluster::Cluster;
pub use saved::saved_timeline;
pub use server::{Console, Options};
