//! Request traces: the requests of each client, and their effects.
//!
//! A trace is a directory of JSON Lines files, which `docs/trace-format.md` specifies. The API server appends
//! [records](record) with a [`Writer`], and tools stream them with a [`Reader`] into an [`analysis`].
//!
//! The file format is versioned.

pub mod analysis;
mod diff;
mod exposure;
#[doc(hidden)]
pub mod ignored;
mod mask;
mod reader;
pub mod record;
#[doc(hidden)]
pub mod remarks;
mod segment;
mod writer;

pub use confidential::mentions_secret;
pub use diff::{Changes, Differ};
pub use exposure::Exposure;
pub use reader::{Entry, ReadError, Reader};
pub use writer::{WriteError, Writer};
