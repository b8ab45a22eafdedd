//! The server: start-up, the listener, the status endpoints and the entry points of the request pipeline.

pub(crate) mod admission;
pub(crate) mod chain;
mod commits;
pub(crate) mod debug;
mod entry;
mod followers;
pub(crate) mod health;
pub(crate) mod listener;
pub(crate) mod metrics;
mod options;
mod pages;
mod process;
pub(crate) mod settings;
mod startup;
mod testing;

pub use options::{MoreMetrics, Options};
pub use startup::StartError;

use crate::api::response::Outcome;
use crate::auth::Tokens;
use crate::filters::Filters;
use crate::registry::Registry;
use crate::registry::catalogue::Catalogue;
use crate::rest::Rest;
use std::sync::Arc;
use store::Store;

/// An API server without a listener.
pub struct Server {
    options: Options,
    facts: pages::Facts,
    registry: Arc<Registry>,
    commits: Arc<commits::Timed>,
    /// The readiness checks of other components in this process.
    checks: parking_lot::Mutex<Vec<(&'static str, health::Probe)>>,
    pub(crate) rest: Arc<Rest>,
    pub(crate) filters: Filters,
}

impl Server {
    /// Returns the resources that are currently served.
    pub fn catalogue(&self) -> Arc<Catalogue> {
        self.registry.catalogue()
    }

    /// Returns the accepted tokens and the signer of ServiceAccount tokens.
    pub fn tokens(&self) -> &Arc<Tokens> {
        &self.options.tokens
    }

    /// Returns the total time in which writes waited for a store that committed nothing.
    #[doc(hidden)]
    pub fn outage_time(&self) -> std::time::Duration {
        self.commits.lost_time()
    }

    /// Adds a check to `/readyz`. `probe` returns why the check fails, and must not block.
    #[doc(hidden)]
    pub fn add_check(&self, name: &'static str, probe: impl Fn() -> Option<String> + Send + Sync + 'static) {
        self.checks.lock().push((name, Arc::new(probe)));
    }

    /// Points the `kubernetes` Service at the servers that share the store. Does nothing if there is no address.
    #[doc(hidden)]
    pub async fn publish_addresses(&self, addresses: &[std::net::SocketAddr]) -> Outcome<()> {
        self.rest.publish_addresses(addresses).await
    }

    /// Rejects new Pods while this many have not finished. Only the first call has an effect.
    #[doc(hidden)]
    pub fn limit_pods(&self, limit: u64) {
        _ = self.registry.pod_limit.set(limit);
    }

    /// Returns whether this server may have charged a quota of a namespace for a write that it has not stored yet.
    #[doc(hidden)]
    pub fn has_pending_charges(&self, namespace: &str) -> bool {
        self.registry.pending_charges.exist_in(namespace)
    }

    /// Returns the store.
    pub fn store(&self) -> &Arc<dyn Store> {
        &self.registry.store
    }

    /// Makes `/readyz` fail, because the server is about to stop. Nothing is interrupted yet.
    pub fn announce_end(&self) {
        self.registry.shutdown.announce();
    }

    /// Stops all watches and the controllers. Other requests are still served.
    pub fn shutdown(&self) {
        self.registry.shutdown.start();
    }
}

impl std::fmt::Debug for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}
