//! The aggregation layer: group versions that an APIService delegates to an extension API server.

mod availability;
mod proxy;
pub(crate) mod usage;

pub(crate) use proxy::forward;

use super::config::FrontProxy;
use crate::api::webhooks::{Peer, Resolver, Routing, Transport, trust};
use crate::registry::{Registry, Stored};
use arc_swap::ArcSwap;
use kinds::read::Read;
use object::Value;
use parking_lot::Mutex;
use rustls::sign::SingleCertAndKey;
use std::sync::Arc;
use store::{ListOptions, Range, ReadError};
use tls_trust::Trust;

/// The key prefix of APIServices.
pub(crate) const PREFIX: &str = "/registry/apiservices/";

/// The APIServices that refer to a Service.
pub(crate) struct Backends {
    registry: Arc<Registry>,
    pub front_proxy: FrontProxy,
    pub resolver: Resolver,
    /// The simulation's own metrics API, if it is enabled. An APIService with a backend that runs replaces it.
    usage: Option<Arc<Backend>>,
    current: ArcSwap<Vec<Arc<Backend>>>,
    reloading: Mutex<()>,
}

/// One APIService. A change to its spec replaces the backend.
pub(crate) struct Backend {
    pub group: String,
    pub version: String,
    pub spec: Value,
    pub observed: ArcSwap<Observed>,
    uid: String,
    peer: Peer,
    /// The connection pool, or why the CA bundle is unusable.
    transport: Result<Transport, String>,
}

/// The result of the latest availability check.
#[derive(Clone, Default)]
pub(crate) struct Observed {
    pub available: bool,
    /// Why the backend is not called, if its Pods are simulated.
    pub simulated: Option<String>,
    /// The last APIResourceList that the backend returned, or null.
    pub resources: Value,
    /// The group version's entry in the backend's OpenAPI v3 index.
    pub openapi: Option<Value>,
}

impl Backends {
    pub fn new(registry: Arc<Registry>, front_proxy: FrontProxy, routing: Arc<Routing>, serves_usage: bool) -> Self {
        let resolver = Resolver::new(registry.store.clone(), routing);
        let usage = serves_usage.then(|| Arc::new(usage::backend()));
        Backends { registry, front_proxy, resolver, usage, current: ArcSwap::default(), reloading: Mutex::default() }
    }

    /// Returns the backends that discovery lists.
    pub fn listed(&self) -> Vec<Arc<Backend>> {
        let current = self.current.load();
        let mut listed: Vec<_> = current.iter().filter(|backend| !self.is_skipped(backend)).cloned().collect();
        let usage = self.usage().filter(|usage| listed.iter().all(|other| other.path() != usage.path()));
        listed.extend(usage.cloned());
        listed
    }

    /// Returns the name of each APIService with a Service, and whether it is unavailable.
    pub fn unavailability(&self) -> Vec<(String, bool)> {
        let is_down = |backend: &Backend| !backend.observed.load().available && !self.is_skipped(backend);
        self.current.load().iter().map(|backend| (backend.name(), is_down(backend))).collect()
    }

    /// Returns the backend that serves a request path.
    pub fn route(&self, path: &str) -> Option<Arc<Backend>> {
        let mut segments = path.strip_prefix("/openapi/v3").unwrap_or(path).strip_prefix("/apis/")?.split('/');
        let (group, version) = (segments.next()?, segments.next()?);
        let serves = |backend: &&Arc<Backend>| backend.group == group && backend.version == version;
        let current = self.current.load();
        match current.iter().find(serves) {
            Some(backend) if !self.is_skipped(backend) => Some(backend.clone()),
            other => self.usage.as_ref().filter(serves).and_then(|_| self.usage()).or(other).cloned(),
        }
    }

    /// Returns the simulation's metrics API, unless a CRD has its group.
    fn usage(&self) -> Option<&Arc<Backend>> {
        self.usage.as_ref().filter(|usage| self.registry.catalogue().group(&usage.group).is_none())
    }

    fn is_skipped(&self, backend: &Backend) -> bool {
        backend.observed.load().simulated.is_some() && self.can_skip(backend)
    }

    /// Returns whether a backend counts as available if its Pods are simulated.
    fn can_skip(&self, backend: &Backend) -> bool {
        self.resolver.routing.skips_simulated || self.usage().is_some_and(|usage| usage.path() == backend.path())
    }
}

/// Updates the backends from the stored APIServices, and starts monitoring the new ones.
pub(crate) fn reload(backends: &Arc<Backends>) -> Result<(), ReadError> {
    let _exclusive = backends.reloading.lock();
    let page = backends.registry.store.replica().list(&Range::prefix(PREFIX), &ListOptions::default())?;
    let (previous, mut next) = (backends.current.load_full(), Vec::new());
    for object in page.entries.into_iter().filter_map(|entry| Some(Stored::read(entry.value)?.value(0))) {
        let spec = object.sub("spec");
        // These two groups stay local, so that a broken APIService can always be repaired.
        if !spec.has("service") || matches!(spec.text("group"), "" | "apiregistration.k8s.io") {
            continue;
        }
        let existing = previous.iter().find(|backend| backend.is_for(&object)).cloned();
        next.push(existing.unwrap_or_else(|| {
            let backend = Arc::new(Backend::new(&object, backends));
            tokio::spawn(availability::monitor(Arc::downgrade(backends), Arc::downgrade(&backend)));
            backend
        }));
    }
    backends.current.store(Arc::new(next));
    Ok(())
}

impl Backend {
    fn new(object: &Value, backends: &Backends) -> Self {
        let (spec, conditions) = (object.sub("spec"), object.sub("status").list("conditions"));
        let available = conditions.iter().any(|c| c.text("type") == "Available" && c.text("status") == "True");
        let service = spec.sub("service");
        let port = u16::try_from(service.int("port")).unwrap_or(443);
        let (namespace, name) = (service.text("namespace"), service.text("name"));
        let bundle = backends.resolver.bundle(namespace, name, port, spec.text("caBundle"));
        Backend {
            group: spec.text("group").to_owned(),
            version: spec.text("version").to_owned(),
            spec: spec.clone(),
            observed: ArcSwap::from_pointee(Observed { available, ..Observed::default() }),
            uid: object.meta_str("uid").to_owned(),
            peer: Peer::Service(namespace.to_owned(), name.to_owned(), port),
            transport: transport(spec, &bundle, &backends.front_proxy).map_err(|error| error.to_string()),
        }
    }

    /// Returns `apis/GROUP/VERSION`.
    pub fn path(&self) -> String {
        format!("apis/{}/{}", self.group, self.version)
    }

    /// Returns whether this is the simulation's metrics API, which has no APIService.
    pub fn is_usage(&self) -> bool {
        !self.spec.has("service")
    }

    fn name(&self) -> String {
        format!("{}.{}", self.version, self.group)
    }

    fn authority(&self) -> String {
        format!("{}:{}", self.peer.name(), self.spec.sub("service").int("port"))
    }

    fn is_for(&self, object: &Value) -> bool {
        self.uid == object.meta_str("uid") && self.spec == *object.sub("spec")
    }
}

fn transport(spec: &Value, bundle: &str, front_proxy: &FrontProxy) -> Result<Transport, Box<dyn std::error::Error>> {
    let trust = if spec.flag("insecureSkipTLSVerify") { Trust::insecure() } else { trust(bundle)? };
    let config = match front_proxy.identity.clone() {
        Some(identity) => trust.builder()?.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
        None => trust.builder()?.with_no_client_auth(),
    };
    Ok(Transport::new(Arc::new(config)))
}
