//! A [`Store`](store::Store) in etcd (version 3.4 or later), which several servers can share.
//!
//! [`Etcd`] keeps an in-memory copy of everything under its prefix, which one etcd watch updates. Lists, reads and
//! watches are served from the copy. A read at the latest revision first fetches etcd's revision, in one request for
//! all waiting reads, so it sees every write that any server acknowledged earlier. A write is a transaction that
//! compares the key's revision, and is acknowledged once the copy has it.
//!
//! ```no_run
//! use store::{Expect, Store, Write};
//! use store_etcd::{Etcd, Options};
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
//! let store = Etcd::open(Options::at(["127.0.0.1:2379"])).await?;
//! let created = store.write(Write::put("/registry/pets/rex", Expect::Absent, "dog")).await?;
//! store.write(Write::put("/registry/pets/rex", Expect::Revision(created), "old dog")).await?;
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! # }).unwrap();
//! ```

mod anchor;
mod bulk;
mod compactor;
mod continuity;
mod decoding;
mod etcd;
mod feed;
mod fence;
mod grpc;
mod leases;
mod load;
mod names;
mod peers;
mod proto;
mod reads;
mod status;
mod writes;

pub use bulk::ImportError;
pub use etcd::{Etcd, Hooks, OpenError, Options, TlsSource};

/// Items that only the other crates of Stanchion use. They can change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::anchor::Anchor;
    pub use crate::fence::Fence;
    pub use crate::peers::{PROBE, Registration};
}
