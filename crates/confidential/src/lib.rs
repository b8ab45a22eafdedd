//! Identifies confidential data for encryption at rest, traces, the audit log, statuses and the command line.
//!
//! - [`HOLDERS`] are the resources that keep copies of Secrets.
//! - [`Exposure`] specifies the fields of an object that a record may show.
//! - [`mentions_secret`] and [`may_quote_object`] recognize the texts and errors that can contain a Secret.
//! - [`Redactor`] removes the values of known Secrets from messages.
//! - [`SealingKey`] encrypts a copy in an object that has more readers than the Secret.
//!
//! This crate is internal, and performs no I/O.

mod fields;
mod fragments;
mod redact;
mod resources;
mod seal;
mod text;

pub use fields::{Exposure, is_free_form, is_secret_field};
pub use redact::Redactor;
pub use resources::{HOLDERS, carries_secrets, may_quote_object};
pub use seal::{Scope, SealingKey, UnsealError, has_sealed_values, is_sealed};
pub use text::{contains_secret, mentions_secret};
