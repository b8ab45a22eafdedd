//! The parts of one run: a cluster, the operator's process, the user, and the record of their actions.

mod cluster;
mod conversions;
mod foreground;
mod interceptor;
mod isolation;
mod journal;
mod log;
mod process;
mod products;
mod read_back;
mod rejections;
mod secrets;
mod streak;
mod user;
mod webhooks;

pub use cluster::Environment;
pub(crate) use cluster::{Cluster, Template, service_account};
pub(crate) use foreground::SlowDependents;
pub(crate) use interceptor::Watches;
pub(crate) use journal::{Activity, Line, Topic, Write};
pub(crate) use log::{LogWatch, ReconcilerError};
pub(crate) use process::{Load, Process, has_lost_election, last_lines};
pub(crate) use products::Products;
pub(crate) use read_back::{Loser, LostField, overwritten_fields};
pub(crate) use rejections::Rejection;
pub(crate) use secrets::{declared_credentials, note_inline};
pub(crate) use user::{StepError, User, delete, perform};
pub(crate) use webhooks::{Calls, Certificate, Endpoint, Unserved, remove_ca_bundles};
