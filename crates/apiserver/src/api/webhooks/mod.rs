//! The HTTPS client for webhooks and extension API servers.
//!
//! Error messages match upstream's, because users see them in statuses and search for them.

mod client;
mod endpoint;
mod resolve;
mod review;
mod routing;
mod tls;
mod transport;

pub use client::{ClientConfig, Target, WebhookClient};
pub use endpoint::Endpoint;
pub(crate) use resolve::{Resolver, Unresolved};
pub(crate) use review::Review;
pub use routing::{Destination, Route, Routing};
pub(crate) use tls::trust;
pub(crate) use transport::{Connection, Peer, Transport};
