//! The Kubernetes API server and the controllers that run inside it.
//!
//! A [`Server`] handles requests against a [`store::Store`]. It opens no socket: [`http`] accepts connections for it, and
//! tests call [`Server::handle`].
//!
//! ```
//! use apiserver::{Options, Server, auth::UserInfo};
//! use std::sync::Arc;
//!
//! # tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap().block_on(async {
//! let store = Arc::new(store::Embedded::in_memory(store::Options::default()));
//! let server = Server::new(store, Options::default()).await.unwrap();
//! let request = http::Request::get("/api/v1/namespaces/default").body(bytes::Bytes::new()).unwrap();
//! let response = server.handle(request, UserInfo::anonymous()).await;
//! assert_eq!(response.status(), 200);
//! # });
//! ```
//!
//! The crate has eight layers, and each imports only those after it: `server`, `filters`, `endpoints`, `rest`,
//! [`admission`], [`registry`], [`auth`] and `api`. The other public modules re-export items of these layers.
#![cfg_attr(not(test), deny(clippy::disallowed_methods))]

pub mod admission;
mod api;
pub mod auth;
mod endpoints;
mod filters;
pub mod registry;
mod released;
mod rest;
mod server;

pub use api::generated::Clock;
pub use released::{
    answer, audit, authorize, catalogue, conversion, debug, discovery, export, health, http, limits, metrics, openapi,
    ownership, rbac, request, settings, strategy, table, webhooks,
};
pub use server::{MoreMetrics, Options, Server, StartError};

/// Items that only the other crates of Stanchion use. They can change in any release.
#[doc(hidden)]
pub mod internal {
    /// The labels and annotations of simulated workloads.
    pub mod simulated {
        pub use crate::api::simulated::{
            DOMAIN, LOG, NODE_LABEL, NODE_NETWORK, POD_NETWORK, PREVIOUS_LOG, RUNTIME, USAGE, Usage, annotation,
            is_simulated,
        };
    }
    pub use crate::api::tracer::{IsEncrypted, Tracer};
    pub use crate::api::webhooks::{Destination, Route, Routing};
    pub use crate::auth::bootstrap_token::BootstrapToken;
    pub use crate::auth::configuration::Configuration as AuthenticationConfiguration;
    pub use crate::auth::configuration::file::File as AuthenticationFile;
    pub use crate::auth::node::NodeAuthorizer;
    pub use crate::auth::token_webhook::TokenWebhook;
    pub use crate::filters::faults::{Faults, InvalidFaults};
    pub use crate::rest::generic::size::{TOO_LARGE, fits_in_storage};
    pub use crate::rest::kubelets::{KubeletOptions, Kubelets};
    pub use crate::server::listener::finishing::Finishing;
}
