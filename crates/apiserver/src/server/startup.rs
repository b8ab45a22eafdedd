//! Server start-up.

use super::settings::{LIST_CACHE_MIB, Settings};
use super::{Options, Server, followers};
use crate::admission::{self, Loopback};
use crate::api::response::{Failure, Outcome};
use crate::endpoints;
use crate::filters::Filters;
use crate::filters::flow_control::FlowControl;
use crate::registry::{Registry, RegistryOptions};
use crate::rest::{Rest, RestOptions, builtin, crd};
use futures_util::future::BoxFuture;
use std::sync::{Arc, OnceLock, Weak};
use std::time::Duration;
use store::Store;

/// How often a server that started on full storage checks for space.
const SPACE_CHECK: Duration = Duration::from_secs(1);

/// Why a server cannot start.
#[derive(Debug, thiserror::Error)]
pub enum StartError {
    /// The store cannot be read.
    #[error(transparent)]
    Read(#[from] store::ReadError),
    /// The bootstrap objects cannot be created.
    #[error("failed to create the bootstrap objects: {0}")]
    Objects(String),
}

impl Server {
    /// Opens a server on a store: loads the CRDs, creates the bootstrap objects and starts the controllers.
    pub async fn new(store: Arc<dyn Store>, options: Options) -> Result<Arc<Self>, StartError> {
        Self::with_settings(store, options, Settings::default()).await
    }

    /// Like [`Server::new`], with cluster settings other than the defaults.
    pub async fn with_settings(
        store: Arc<dyn Store>,
        options: Options,
        settings: Settings,
    ) -> Result<Arc<Self>, StartError> {
        Self::start_erased(store, options, settings).await
    }

    /// Erases the future's type, because bootstrapping includes the whole request pipeline.
    #[inline(never)]
    fn start_erased(
        store: Arc<dyn Store>,
        options: Options,
        settings: Settings,
    ) -> BoxFuture<'static, Result<Arc<Self>, StartError>> {
        Box::pin(Self::start(store, options, settings))
    }

    async fn start(store: Arc<dyn Store>, options: Options, settings: Settings) -> Result<Arc<Self>, StartError> {
        let server = Arc::new_cyclic(|server: &Weak<Server>| {
            Self::assemble(store, options, settings, Loopback::new(server.clone()))
        });
        let after = server.store().revision();
        crd::controller::reload(&server.rest.crds).await?;
        server.bootstrap().await.map_err(|failure| StartError::Objects(describe(failure)))?;
        if server.store().out_of_space().is_some() {
            tokio::spawn(bootstrap_once_there_is_space(Arc::downgrade(&server)));
        }
        server.registry.expire_caches();
        followers::follow_api_services(&server)?;
        if server.options.shared {
            followers::follow(&server, after);
        }
        Ok(server)
    }

    /// Builds the layers from the bottom up. Nothing is read from the store yet.
    fn assemble(store: Arc<dyn Store>, options: Options, settings: Settings, loopback: Loopback) -> Self {
        if settings.bootstrap_tokens {
            options.tokens.fixed.accept_bootstrap_tokens(store.clone());
        }
        let catalogue = builtin::configured(&options.optional, &settings.apis);
        let registry_options = RegistryOptions {
            clock: options.clock.clone(),
            converter: options.converter.clone(),
            shared: options.shared,
            event_ttl: settings.event_ttl,
            list_cache_bytes: settings.list_cache_bytes.unwrap_or(LIST_CACHE_MIB << 20),
        };
        let commits = Arc::new(super::commits::Timed::new(store));
        let registry = Arc::new(Registry::new(commits.clone(), catalogue, registry_options));
        let admission = admission::Context {
            registry: registry.clone(),
            authorizer: options.authorizer.clone(),
            loopback,
            plugins: options.plugins,
            configuration: settings.admission,
        };
        let families = settings.service_cidrs.families();
        if families != kinds::admission::service_ips::families() {
            kinds::admission::service_ips::configure_families(families);
        }
        let rest_options = RestOptions {
            tokens: options.tokens.clone(),
            service_cidrs: settings.service_cidrs,
            node_ports: settings.node_ports,
            front_proxy: settings.front_proxy,
            retired_cas: settings.retired_cas,
            kubelets: settings.kubelets,
            role_aggregation: options.role_aggregation,
            routing: settings.routing,
            serves_usage: settings.simulated_metrics,
        };
        let rest = Arc::new(Rest::new(admission, rest_options));
        let external_address = settings.external_address.unwrap_or_else(|| options.advertised.clone());
        let filters = Filters {
            audit: options.audit.clone(),
            faults: OnceLock::new(),
            flow_control: FlowControl::new(options.limits),
            authorizer: options.authorizer.clone(),
            endpoints: endpoints::Context { rest: rest.clone(), external_address },
        };
        let facts = super::pages::Facts {
            started: (options.clock)(),
            flags: settings.flags,
            plain_version: settings.plain_version,
        };
        Server { options, facts, registry, commits, checks: Default::default(), rest, filters }
    }

    async fn bootstrap(&self) -> Outcome<()> {
        self.options.admission.configure(self).await?;
        self.rest.bootstrap(&self.options.advertised, &self.options.client_ca).await
    }
}

/// Writes the bootstrap objects that a start on full storage had to skip.
async fn bootstrap_once_there_is_space(server: Weak<Server>) {
    loop {
        tokio::time::sleep(SPACE_CHECK).await;
        let Some(server) = server.upgrade() else { return };
        let has_space = || server.store().out_of_space().is_none();
        if !has_space() {
            continue;
        }
        match server.rest.bootstrap(&server.options.advertised, &server.options.client_ca).await {
            Ok(()) if has_space() => return server.registry.expire_caches(),
            Ok(()) => {}
            Err(failure) => tracing::error!(error = describe(failure), "failed to create the bootstrap objects"),
        }
    }
}

fn describe(failure: Failure) -> String {
    match failure {
        Failure::Status(status) => status.message,
        Failure::Text(_, text) => text,
        other => format!("status {}", other.code()),
    }
}
