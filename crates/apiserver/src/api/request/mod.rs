//! Parsing requests: the path, options, body and accepted formats.

pub(crate) mod accept;
pub mod body;
pub mod deadline;
pub mod delete;
mod info;
pub mod options;
mod query;

pub(crate) use accept::negotiate_among;
pub use accept::{Encoding, Form, Offer, PROTOBUF, Shape, negotiate, not_acceptable};
pub(crate) use info::{MUTATING, READING};
pub use info::{RequestInfo, Verb};
pub use query::Query;

/// A request extension for callers in this process that ignore the body of a successful response. A dry-run create then
/// skips the work that cannot change its verdict: encoding the object and, unless admission sees them, its `managedFields`.
#[derive(Clone, Copy, Debug)]
pub struct VerdictOnly;
