//! The server's options and shared state. `startup` builds it, and `dispatch` routes requests.

use crate::admission::plugins::{Plugin, Plugins};
use crate::admission::{Admission, AdmitAll};
use crate::aggregator::Backends;
use crate::allocation;
use crate::audit;
use crate::auth::Tokens;
use crate::authorize::{AlwaysAllow, Authorizer};
use crate::catalogue::{Catalogue, Group, Resource, Version};
use crate::controllers::{definitions, lives::Lives};
use crate::conversion::{Converter, NoConverter};
use crate::debug::Verbosity;
use crate::generated::Clock;
use crate::limits::{Limits, Turnstiles};
use crate::metrics::Metrics;
use crate::rbac;
use crate::registry::{BatchKey, Conversions, Encodings, FrameKey, Frames, Indexes, Routers};
use crate::settings::{LIST_CACHE_MIB, Settings};
use arc_swap::ArcSwap;
use parking_lot::Mutex;
use std::collections::{HashMap, HashSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use store::Store;
use tokio::sync::watch;

/// How a server is to behave.
#[derive(Clone)]
pub struct Options {
    /// Who may do what.
    pub authorizer: Arc<dyn Authorizer>,
    /// The tokens that reviews know, and what signs those of service accounts.
    pub tokens: Arc<Tokens>,
    /// The time.
    pub clock: Clock,
    /// Webhooks and policies.
    pub admission: Arc<dyn Admission>,
    /// The built-in admission plugins that are on.
    pub plugins: Plugins,
    /// Where requests are written down.
    pub audit: Option<Arc<audit::Log>>,
    /// What converts custom resources whose definitions ask for a webhook.
    pub converter: Arc<dyn Converter>,
    /// Whether cluster roles are made of those that their `aggregationRule` selects. (Upstream another program does that.)
    pub role_aggregation: bool,
    /// The plurals of built-in resources that are served though they are not by default ([`kinds::optional`]).
    pub optional: Vec<&'static str>,
    /// What changes how much is logged.
    pub verbosity: Option<Verbosity>,
    /// How many requests are handled at the same time.
    pub limits: Limits,
    /// Adds to `/metrics` what others measure in this process.
    pub more_metrics: MoreMetrics,
    /// The address and port by which clients reach the server, for those that ask `/api` for it.
    pub advertised: String,
    /// Whether other servers write to the same store.
    pub shared: bool,
    /// The authorities whose certificates name users, in PEM form; empty where nobody comes with a certificate.
    pub client_ca: String,
}

impl Default for Options {
    /// Everybody may do everything; the time is the system's.
    fn default() -> Self {
        Options {
            authorizer: Arc::new(AlwaysAllow),
            tokens: Arc::default(),
            clock: Arc::new(jiff::Timestamp::now),
            admission: Arc::new(AdmitAll),
            // Nobody makes the accounts that pods would need.
            plugins: Plugins::default().switched(Plugin::ServiceAccount, false),
            audit: None,
            converter: Arc::new(NoConverter),
            role_aggregation: true,
            optional: Vec::new(),
            verbosity: None,
            limits: Limits::default(),
            more_metrics: Arc::new(|_| {}),
            advertised: String::new(),
            shared: false,
            client_ca: String::new(),
        }
    }
}

/// Writes measurements in the Prometheus text form to the end of a text.
pub type MoreMetrics = Arc<dyn Fn(&mut String) + Send + Sync>;

/// An API server without its sockets.
pub struct Server {
    pub(crate) store: Arc<dyn Store>,
    pub(crate) options: Options,
    pub(crate) settings: Settings,
    pub(crate) backends: Backends,
    pub(crate) definitions: tokio::sync::Mutex<definitions::Known>,
    /// The definitions whose instances are being removed.
    pub(crate) emptying: Mutex<HashSet<String>>,
    /// Keyed by the replica's epoch and the object's key as well, because neither is implied by a revision.
    pub(crate) frames: Frames<(FrameKey, u64, store::Key)>,
    pub(crate) batches: Frames<(BatchKey, u64)>,
    pub(crate) indexes: Indexes,
    pub(crate) encodings: Arc<Encodings>,
    pub(crate) routers: Routers,
    pub(crate) conversions: Conversions,
    pub(crate) metrics: Metrics,
    pub(crate) lives: Lives,
    pub(crate) turnstiles: Turnstiles,
    /// Gives services addresses and ports.
    pub(crate) allocations: allocation::Turnstile,
    /// The addresses that services have, by the services' keys, as long as nobody else writes to the store.
    pub(crate) service_addresses: Mutex<HashMap<store::Key, Vec<String>>>,
    /// Makes cluster roles of others.
    pub(crate) aggregator: tokio::sync::Mutex<rbac::Aggregator>,
    catalogue: ArcSwap<Catalogue>,
    stop: watch::Sender<bool>,
    ending: AtomicBool,
}

impl Server {
    /// Returns the state of a server that has read nothing from its store yet.
    pub(crate) fn unstarted(store: Arc<dyn Store>, options: Options, settings: Settings, catalogue: Catalogue) -> Self {
        Server {
            store,
            definitions: tokio::sync::Mutex::default(),
            emptying: Mutex::default(),
            frames: Frames::new(256),
            batches: Frames::new(16),
            indexes: Indexes::default(),
            encodings: Arc::new(Encodings::new(settings.list_cache_bytes.unwrap_or(LIST_CACHE_MIB << 20))),
            routers: Routers::default(),
            conversions: Conversions::default(),
            metrics: Metrics::default(),
            lives: Lives::default(),
            turnstiles: Turnstiles::new(options.limits),
            allocations: Default::default(),
            service_addresses: Mutex::default(),
            options,
            settings,
            backends: Backends::default(),
            aggregator: tokio::sync::Mutex::default(),
            catalogue: ArcSwap::from_pointee(catalogue),
            stop: watch::channel(false).0,
            ending: AtomicBool::new(false),
        }
    }

    /// What is served now.
    pub fn catalogue(&self) -> Arc<Catalogue> {
        self.catalogue.load_full()
    }

    /// The address by which clients reach the server.
    pub(crate) fn advertised(&self) -> &str {
        self.settings.external_address.as_ref().unwrap_or(&self.options.advertised)
    }

    /// Serves a group as it is now; one without versions is served no more.
    pub(crate) fn serve_group(&self, group: Group) {
        let held = self.catalogue.load();
        // A definition may not hide a built-in group.
        if held.group(&group.name).is_some_and(|g| !g.custom) {
            return;
        }
        let name = group.name.clone();
        let next = held.with_group(group);
        let left = |version: &str| next.group(&name)?.version(version).map(|v| v.resources.len());
        let shrank = |v: &&Version| left(&v.name).unwrap_or(0) < v.resources.len();
        for version in held.group(&name).iter().flat_map(|g| &g.versions).filter(shrank) {
            let is_gone = |r: &&Arc<Resource>| next.resource(&name, &version.name, &r.plural).is_none();
            version.resources.iter().filter(is_gone).for_each(|r| self.metrics.forget(r));
        }
        self.catalogue.store(Arc::new(next));
    }

    /// Becomes true when the server ends.
    pub(crate) fn stop_signal(&self) -> watch::Receiver<bool> {
        self.stop.subscribe()
    }

    /// The tokens that are accepted, and what signs those of service accounts.
    pub fn tokens(&self) -> &Arc<Tokens> {
        &self.options.tokens
    }

    /// The store.
    pub fn store(&self) -> &Arc<dyn Store> {
        &self.store
    }

    /// Whether the server is about to end, so that nobody new should come.
    pub(crate) fn is_ending(&self) -> bool {
        self.ending.load(Ordering::Relaxed)
    }

    /// Tells those who ask `/readyz` that the server is about to end. Everything goes on still.
    pub fn announce_end(&self) {
        self.ending.store(true, Ordering::Relaxed);
    }

    /// Ends all watches and the controllers. Requests are answered still.
    pub fn shutdown(&self) {
        self.announce_end();
        self.stop.send_replace(true);
    }
}

impl std::fmt::Debug for Server {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Server").finish_non_exhaustive()
    }
}
