//! A revisioned key-value store with watch: durable and embedded.
//!
//! Every write gets the next number of one counter as its revision. A read uses the latest or an older revision, a
//! write can have a precondition on its key, and a watch delivers every write after a revision in order. Values are
//! opaque to the store.
//!
//! [`Store`] is the object-safe interface, so a program can use any backend through `Arc<dyn Store>`. [`Embedded`] is
//! the in-process store, which keeps everything in memory and persists every write to disk. Backends that keep
//! everything in memory serve reads and watches from a [`Replica`].
//!
//! ```
//! use store::{Embedded, Expect, ListOptions, Options, Range, Store, Write};
//!
//! # tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
//! let store = Embedded::in_memory(Options::default());
//! let mut watch = store.watch(&Range::prefix("pets/"), store.revision()).await?;
//!
//! let created = store.write(Write::put("pets/rex", Expect::Absent, "dog")).await?;
//! store.write(Write::put("pets/rex", Expect::Revision(created), "old dog")).await?;
//!
//! let pets = store.list(&Range::prefix("pets/"), ListOptions::default()).await?;
//! assert_eq!((pets.revision, &pets.entries[0].value[..]), (created + 1, &b"old dog"[..]));
//! assert_eq!(&store.get("pets/rex", Some(created)).await?.unwrap().value[..], b"dog");
//!
//! let events = watch.next().await?.events;
//! assert!(events[0].created());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! ```

mod clock;
pub mod durable;
mod embedded;
mod error;
mod replica;
mod stats;
mod store;
mod transform;
mod types;
mod unreadable;

pub use clock::{Clock, ManualClock, SystemClock};
pub use embedded::{Doubt, Embedded, Finding, Inspection, Options, Severity, inspect};
pub use error::{OpenError, ReadError, WatchError, WriteError};
pub use replica::{Applied, Position, Replica};
pub use stats::{Histogram, Stats};
pub use store::{Batch, BoxFuture, Store, Watch, WatchSource};
pub use transform::{Decoded, Identity, TransformError, Transformer};
pub use types::{
    Change, Claim, Entry, Event, EventKind, Expect, FIRST_REVISION, Key, ListOptions, Page, Range, Revision, Write,
};

/// Items that only the other crates of Stanchion use. They can change in any release.
#[doc(hidden)]
pub mod internal {
    /// The placeholder for a stored value that cannot be decoded.
    pub mod unreadable {
        pub use crate::unreadable::{cause, placeholder};
    }
}
