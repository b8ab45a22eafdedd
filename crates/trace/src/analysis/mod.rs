//! Analyses of a trace. Each reads the entries once, performs no I/O, and returns serializable data.

mod aliases;
mod call;
mod client;
mod faults;
pub mod history;
mod object;
pub mod overview;
pub mod rbac;
pub mod report;
pub mod timeline;
#[doc(hidden)]
pub mod unresolved;

pub use client::{Client, ClientFilter};
pub use faults::FaultActivity;
pub use object::{ObjectQuery, ObjectRef};
pub use pattern::Pattern;

use crate::record::{Request, Run};
use crate::remarks::{Remarks, Source};
use crate::{Entry, ReadError};
use serde::{Serialize, Serializer};

/// The entries of a trace, as a [`Reader`](crate::Reader) yields them.
pub trait Entries: IntoIterator<Item = Result<Entry, ReadError>> {}

impl<T: IntoIterator<Item = Result<Entry, ReadError>>> Entries for T {}

/// The extent of a trace.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Coverage {
    /// The number of server runs.
    pub runs: u64,
    /// The number of recorded requests.
    pub requests: u64,
    /// The number of requests that are missing from the trace.
    pub dropped: u64,
}

/// A time in microseconds since the Unix epoch. It is displayed and serialized in the format of RFC 3339.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Time(pub i64);

impl std::fmt::Display for Time {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{:.3}", jiff::Timestamp::from_microsecond(self.0).unwrap_or_default())
    }
}

impl Serialize for Time {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

/// The state of one pass over a trace.
trait Visitor {
    fn start_run(&mut self, _run: &Run) {}

    fn request(&mut self, request: &Request, remarks: &Remarks);
}

fn visit(entries: impl Source, visitor: &mut impl Visitor) -> Result<Coverage, ReadError> {
    let mut coverage = Coverage::default();
    for item in entries.into_items() {
        let (entry, remarks) = item?;
        match entry {
            Entry::Run(run) => {
                coverage.runs += 1;
                visitor.start_run(&run);
            }
            Entry::Dropped(count) => coverage.dropped = coverage.dropped.saturating_add(count),
            Entry::Request(request) => {
                coverage.requests += 1;
                visitor.request(&request, &remarks);
            }
        }
    }
    Ok(coverage)
}

/// A failure to analyze a trace.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// The trace is unreadable.
    #[error(transparent)]
    Read(#[from] ReadError),
    /// The trace is empty, so the absence of findings would prove nothing.
    #[error("the trace has no requests; check that the tests used the server that recorded it")]
    NoRequests,
    /// A pattern selects no client, so the result would be empty for the wrong reason.
    #[error("no client matches \"{pattern}\"; the trace has {}", client::list(.clients))]
    UnknownClient {
        /// The pattern.
        pattern: String,
        /// The clients in the trace.
        clients: Vec<Client>,
    },
    /// The analysis applies to one client, but none was selected.
    #[error("select a client with --client; the trace has {}", client::list(.0))]
    AmbiguousClient(Vec<Client>),
}
