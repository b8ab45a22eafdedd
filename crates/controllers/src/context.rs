//! The dependencies of controllers.

use crate::autoscaler::AutoscalerSettings;
use crate::caches::Caches;
use crate::certificates::Authority;
use crate::in_process::InProcess;
use crate::nodes::NodeSettings;
use crate::simulated::{KubeletEvents, KubeletMode, Simulated};
use apiserver::{Clock, Server};
use client::cache::Selection;
use client::events::Recorder;
use client::{Api, Cache, Client, ListParams, Queues, Resource, Transport};
use runtime::internal::Semantics;
use std::sync::Arc;

/// Returns the parameters of a live list that is too long to decode at once.
pub(crate) fn paged(metadata_only: bool) -> ListParams {
    ListParams { metadata_only, limit: 250, ..ListParams::default() }
}

/// The cluster settings that the controllers need.
#[derive(Clone)]
pub struct Settings {
    /// The time.
    pub clock: Clock,
    /// The authority of the server's certificate, in PEM form; empty where there is none.
    pub root_ca: String,
    /// The CA that signs CertificateSigningRequests. Without one, nothing is signed.
    pub authority: Option<Arc<Authority>>,
    /// The settings of simulated workloads.
    pub simulated: Simulated,
    /// Where the controllers' queues are measured.
    pub queues: Queues,
}

impl Default for Settings {
    /// The system's time, and no authority.
    fn default() -> Self {
        Settings {
            clock: Arc::new(clock::now),
            root_ca: String::new(),
            authority: None,
            simulated: Simulated::default(),
            queues: Queues::default(),
        }
    }
}

/// The dependencies of controllers. Cloning is cheap.
#[derive(Clone)]
pub struct Context {
    server: Arc<Server>,
    client: Client,
    caches: Arc<Caches>,
    settings: Arc<Settings>,
    kubelet_mode: KubeletMode,
    kubelet_events: KubeletEvents,
    node_settings: Option<Arc<NodeSettings>>,
    autoscaler_settings: Option<AutoscalerSettings>,
    semantics: Semantics,
    expands_volumes: bool,
    holds_pods: bool,
}

impl std::fmt::Debug for Context {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Context").finish_non_exhaustive()
    }
}

impl Context {
    /// A context for controllers inside this server.
    pub fn new(server: Arc<Server>, settings: Settings) -> Self {
        let client = Client::new(Arc::new(InProcess::controller_manager(server.clone())));
        let client = client.with_user_agent("kube-controller-manager");
        Context {
            server,
            client,
            caches: Arc::default(),
            settings: Arc::new(settings),
            kubelet_mode: KubeletMode::default(),
            kubelet_events: KubeletEvents::default(),
            node_settings: None,
            autoscaler_settings: None,
            semantics: Semantics::default(),
            expands_volumes: false,
            holds_pods: false,
        }
    }

    /// Returns the context with another mode of the simulated kubelet.
    #[doc(hidden)]
    pub fn with_kubelet_mode(self, kubelet_mode: KubeletMode) -> Self {
        Context { kubelet_mode, ..self }
    }

    /// Returns the context with another selection of the simulated kubelet's Events.
    #[doc(hidden)]
    pub fn with_kubelet_events(self, kubelet_events: KubeletEvents) -> Self {
        Context { kubelet_events, ..self }
    }

    /// Returns a context in which the node controllers can be started too.
    #[doc(hidden)]
    pub fn with_nodes(self, settings: NodeSettings) -> Self {
        Context { node_settings: Some(Arc::new(settings)), ..self }
    }

    /// Returns a context in which the controllers for add-ons can be started too.
    #[doc(hidden)]
    pub fn with_add_ons(self, autoscaler: AutoscalerSettings) -> Self {
        Context { autoscaler_settings: Some(autoscaler), ..self }
    }

    /// Returns the context with the rules of another release.
    #[doc(hidden)]
    pub fn with_semantics(self, semantics: Semantics) -> Self {
        Context { semantics, ..self }
    }

    /// Returns a context in which the volumes of the default StorageClass can grow, without the other add-ons.
    #[doc(hidden)]
    pub fn with_volume_expansion(self) -> Self {
        Context { expands_volumes: true, ..self }
    }

    /// Returns a context whose simulated kubelet starts only the Pods that run to completion.
    #[doc(hidden)]
    pub fn with_pending_pods(self) -> Self {
        Context { holds_pods: true, ..self }
    }

    /// Returns the context with a wrapper around the transport of its requests. Call this before any cache is opened.
    #[doc(hidden)]
    pub fn wrap_transport(self, wrap: impl FnOnce(Arc<dyn Transport>) -> Arc<dyn Transport>) -> Self {
        Context { client: self.client.wrap_transport(wrap), ..self }
    }

    pub(crate) fn node_settings(&self) -> Option<Arc<NodeSettings>> {
        self.node_settings.clone()
    }

    pub(crate) fn kubelet_mode(&self) -> KubeletMode {
        self.kubelet_mode
    }

    pub(crate) fn autoscaler_settings(&self) -> Option<AutoscalerSettings> {
        self.autoscaler_settings
    }

    /// Returns how the simulation treats the constraints that release 0.4 ignores, or `None` if it ignores them too.
    pub(crate) fn constraint_mode(&self) -> Option<KubeletMode> {
        (self.semantics >= Semantics::V0_5).then_some(self.kubelet_mode)
    }

    pub(crate) fn expands_volumes(&self) -> bool {
        self.expands_volumes
    }

    pub(crate) fn holds_pods(&self) -> bool {
        self.holds_pods
    }

    /// Returns the preferred version of a kind, if the server serves any.
    pub(crate) fn preferred(&self, group: &str, kind: &str) -> Option<Resource> {
        let catalogue = self.server.catalogue();
        let mut resources = catalogue.group(group)?.versions.iter().flat_map(|version| &version.resources);
        resources.find(|it| it.kind == kind).map(|it| resource(it))
    }

    pub(crate) fn kubelet_events(&self) -> KubeletEvents {
        self.kubelet_events
    }

    /// Returns the context of one controller. Its user agent has its name, so that traces and audit logs show it.
    pub(crate) fn for_controller(&self, name: &str) -> Context {
        Context { client: self.client.with_user_agent(&format!("kube-controller-manager/{name}")), ..self.clone() }
    }

    /// The server, for controllers that follow its store or its catalogue.
    pub fn server(&self) -> &Arc<Server> {
        &self.server
    }

    /// The client.
    pub fn client(&self) -> &Client {
        &self.client
    }

    /// The requests about one resource.
    pub fn api(&self, resource: &Resource) -> Api {
        self.client.api(resource)
    }

    /// The resource of a kind that the server serves now, and whether a definition makes it.
    pub fn served(&self, api_version: &str, kind: &str) -> Option<(Resource, bool)> {
        let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
        let catalogue = self.server.catalogue();
        let found = catalogue.kind(group, version, kind)?;
        Some((resource(found), found.is_custom()))
    }

    /// The cache of all objects of a resource; everybody gets the same. It may not be filled yet.
    pub fn cache(&self, resource: &Resource) -> Arc<Cache> {
        self.cache_of(resource, Selection::default())
    }

    /// The cache of a selection of a resource; everybody gets the same. It may not be filled yet.
    pub fn cache_of(&self, resource: &Resource, selection: Selection) -> Arc<Cache> {
        self.caches.get(&self.client.with_user_agent("kube-controller-manager/shared-informers"), resource, selection)
    }

    /// A recorder of events from this component, for example `job-controller`.
    pub fn recorder(&self, component: &str) -> Recorder {
        Recorder::new(&self.client, component, self.settings.clock.clone())
    }

    /// The time.
    pub fn now(&self) -> jiff::Timestamp {
        (self.settings.clock)()
    }

    /// The time, to hand on.
    pub fn clock(&self) -> &Clock {
        &self.settings.clock
    }

    /// Returns the cluster settings.
    pub fn settings(&self) -> &Settings {
        &self.settings
    }
}

/// A resource of the catalogue as requests name it.
pub(crate) fn resource(served: &apiserver::catalogue::Resource) -> Resource {
    Resource {
        group: served.group.clone().into(),
        version: served.version.clone().into(),
        plural: served.plural.clone().into(),
        kind: served.kind.clone().into(),
        namespaced: served.namespaced,
    }
}

#[cfg(test)]
impl Context {
    /// Returns the context of a new server on an empty store.
    pub(crate) async fn in_memory() -> Self {
        let store = Arc::new(store::Embedded::in_memory(store::Options::default()));
        Context::new(Server::new(store, apiserver::Options::default()).await.unwrap(), Settings::default())
    }
}
