//! A client of any Kubernetes API server, for objects as dynamic values.
//!
//! * [`Client`] and [`Api`]: requests, over a [`Transport`] that carries them;
//! * [`kubeconfig`] and [`Connection`]: the transport to a cluster, configured as for kubectl;
//! * [`cache`]: a watch-backed cache of one resource, with indexes;
//! * [`queue`]: a deduplicating work queue with backoff, and [`Queues`], its metrics;
//! * [`events`]: an event recorder like that of client-go;
//! * [`election`]: which one of several programs leads, by a `Lease`, as client-go decides it;
//! * [`resources`]: the built-in resources that programs name.
//!
//! ```
//! use bytes::Bytes;
//! use client::{BoxFuture, Client, Error, Response, Transport, resources::CONFIG_MAPS};
//! use std::sync::Arc;
//!
//! /// Knows one object.
//! struct Canned;
//!
//! impl Transport for Canned {
//!     fn send(&self, request: http::Request<Bytes>) -> BoxFuture<'_, Result<Response, Error>> {
//!         assert_eq!(request.uri(), "/api/v1/namespaces/default/configmaps/a");
//!         let body = client::whole(r#"{"metadata": {"name": "a"}}"#);
//!         Box::pin(async { Ok(http::Response::new(body)) })
//!     }
//! }
//!
//! # tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(async {
//! let client = Client::new(Arc::new(Canned));
//! let object = client.api(&CONFIG_MAPS).get("default", "a").await.unwrap();
//! assert_eq!(object.name(), "a");
//! # });
//! ```
//!
//! The crate knows nothing of kinds, and of no server in particular.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

mod api;
pub mod cache;
mod client;
mod connection;
pub mod decode;
mod discovery;
pub mod election;
mod error;
pub mod events;
pub mod failures;
pub mod kubeconfig;
mod params;
mod priority;
pub mod queue;
mod queue_metrics;
mod rate_limit;
mod resource;
pub mod resources;
mod term;
mod transport;
mod watch;
mod writes;

pub use api::{Api, List};
pub use cache::{Cache, Change};
pub use client::Client;
pub use connection::Connection;
pub use election::Election;
pub use error::{Error, Result};
pub use params::{DeleteParams, ListParams, Patch, PatchParams, Propagation, WatchParams, WriteParams};
pub use queue::{Lane, Queue};
pub use queue_metrics::{Measures, Queues, Times};
pub use rate_limit::RateLimited;
pub use resource::Resource;
pub use transport::{Body, BoxFuture, Response, Transport, whole};
pub use watch::{Watch, WatchEvent};

/// A source of the current time, which tests can replace.
pub type Clock = std::sync::Arc<dyn Fn() -> jiff::Timestamp + Send + Sync>;

/// Items that other crates of this workspace need. They may change in any release.
#[doc(hidden)]
pub mod internal {
    pub use crate::priority::{Priority, Urgency};
    pub use crate::term::in_current_term;
    pub use crate::writes::{Writes, Written};
}
