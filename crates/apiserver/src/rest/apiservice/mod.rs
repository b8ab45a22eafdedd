//! The aggregation layer: group versions that an APIService delegates to an extension API server.

mod availability;
mod proxy;

pub(crate) use proxy::forward;

use super::config::FrontProxy;
use crate::api::webhooks::{Peer, Transport, trust};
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
    /// The last APIResourceList that the backend returned, or null.
    pub resources: Value,
    /// The group version's entry in the backend's OpenAPI v3 index.
    pub openapi: Option<Value>,
}

impl Backends {
    pub fn new(registry: Arc<Registry>, front_proxy: FrontProxy) -> Self {
        Backends { registry, front_proxy, current: ArcSwap::default(), reloading: Mutex::default() }
    }

    pub fn all(&self) -> Arc<Vec<Arc<Backend>>> {
        self.current.load_full()
    }

    /// Returns the backend that serves a request path.
    pub fn route(&self, path: &str) -> Option<Arc<Backend>> {
        let mut segments = path.strip_prefix("/openapi/v3").unwrap_or(path).strip_prefix("/apis/")?.split('/');
        let (group, version) = (segments.next()?, segments.next()?);
        self.current.load().iter().find(|backend| backend.group == group && backend.version == version).cloned()
    }
}

/// Updates the backends from the stored APIServices, and starts monitoring the new ones.
pub(crate) fn reload(backends: &Arc<Backends>) -> Result<(), ReadError> {
    let _exclusive = backends.reloading.lock();
    let page = backends.registry.store.replica().list(&Range::prefix(PREFIX), &ListOptions::default())?;
    let (previous, mut next) = (backends.all(), Vec::new());
    for object in page.entries.into_iter().filter_map(|entry| Some(Stored::read(entry.value)?.value(0))) {
        let spec = object.sub("spec");
        // These two groups stay local, so that a broken APIService can always be repaired.
        if !spec.has("service") || matches!(spec.text("group"), "" | "apiregistration.k8s.io") {
            continue;
        }
        let existing = previous.iter().find(|backend| backend.is_for(&object)).cloned();
        next.push(existing.unwrap_or_else(|| {
            let backend = Arc::new(Backend::new(&object, &backends.front_proxy));
            tokio::spawn(availability::monitor(Arc::downgrade(backends), Arc::downgrade(&backend)));
            backend
        }));
    }
    backends.current.store(Arc::new(next));
    Ok(())
}

impl Backend {
    fn new(object: &Value, front_proxy: &FrontProxy) -> Self {
        let (spec, conditions) = (object.sub("spec"), object.sub("status").list("conditions"));
        let available = conditions.iter().any(|c| c.text("type") == "Available" && c.text("status") == "True");
        let service = spec.sub("service");
        let port = u16::try_from(service.int("port")).unwrap_or(443);
        Backend {
            group: spec.text("group").to_owned(),
            version: spec.text("version").to_owned(),
            spec: spec.clone(),
            observed: ArcSwap::from_pointee(Observed { available, ..Observed::default() }),
            uid: object.meta_str("uid").to_owned(),
            peer: Peer::Service(service.text("namespace").to_owned(), service.text("name").to_owned(), port),
            transport: transport(spec, front_proxy).map_err(|error| error.to_string()),
        }
    }

    /// Returns `apis/GROUP/VERSION`.
    pub fn path(&self) -> String {
        format!("apis/{}/{}", self.group, self.version)
    }

    fn authority(&self) -> String {
        format!("{}:{}", self.peer.name(), self.spec.sub("service").int("port"))
    }

    fn is_for(&self, object: &Value) -> bool {
        self.uid == object.meta_str("uid") && self.spec == *object.sub("spec")
    }
}

fn transport(spec: &Value, front_proxy: &FrontProxy) -> Result<Transport, Box<dyn std::error::Error>> {
    let trust = if spec.flag("insecureSkipTLSVerify") { Trust::insecure() } else { trust(spec.text("caBundle"))? };
    let config = match front_proxy.identity.clone() {
        Some(identity) => trust.builder()?.with_client_cert_resolver(Arc::new(SingleCertAndKey::from(identity))),
        None => trust.builder()?.with_no_client_auth(),
    };
    Ok(Transport::new(Arc::new(config)))
}
