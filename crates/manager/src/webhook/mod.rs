//! The webhook server of a standalone manager, with its certificate and webhook configurations.

mod bundle;
mod client_auth;
mod precedence;
mod probe;
mod registrar;
mod server;

pub use client_auth::ClientAuth;

use crate::admission::registration::Endpoint;
use crate::probes::anonymous;
use crate::{Admission, Error, Metrics};
use apiserver::http::{Handler, Listener, Tls};
use bytes::Bytes;
use client::Client;
use http_body_util::Full;
use probe::Probe;
use registrar::Registrar;
use server::{Reviewer, ServingCertificate};
use std::hash::{BuildHasher, RandomState};
use std::net::SocketAddr;
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::watch;
use tokio::task::JoinSet;

/// How long requests in flight may take at shutdown.
const DRAIN: Duration = Duration::from_secs(1);

/// A reference to a namespaced object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NamespacedName {
    /// The namespace.
    pub namespace: String,
    /// The name.
    pub name: String,
}

/// Settings of the webhook server.
#[derive(Clone, Debug)]
pub struct Config {
    /// The address to listen on.
    pub listen: SocketAddr,
    /// Where the API server reaches the webhooks.
    pub endpoint: Endpoint,
    /// The DNS names and IP addresses of the serving certificate.
    pub names: Vec<String>,
    /// The Secret in which all replicas share the certificate.
    pub secret: NamespacedName,
    /// A ClusterRole that owns the webhook configurations, so that they are garbage-collected with it.
    pub owner: Option<String>,
    /// The clients that may send reviews. `None` allows all.
    pub clients: Option<ClientAuth>,
}

/// A running webhook server. Dropping it stops the server and leaves the webhook configurations in place.
pub struct Webhooks {
    registrar: Arc<Registrar>,
    reviewer: Arc<Reviewer>,
    probe_endpoint: Option<Endpoint>,
    tasks: JoinSet<()>,
    stop: watch::Sender<bool>,
}

impl Webhooks {
    /// Obtains a certificate and starts listening. Reviews get a 503 until `admission` is ready.
    ///
    /// # Errors
    ///
    /// The certificate cannot be stored or used, or the address cannot be bound.
    pub async fn start(
        client: &Client,
        config: Config,
        admission: &Admission,
        metrics: &Metrics,
    ) -> Result<Self, Error> {
        let (address, served) = (config.listen, Arc::new(ServingCertificate::default()));
        let tls = Arc::new(Tls::new(server::tls(served.clone(), config.clients.as_ref())?));
        let mut webhooks = Self::open(client, config, admission, metrics, served).await?;
        let listener = Listener::bind(address, Some(tls), anonymous()).await.map_err(|e| Error::Listen(address, e))?;
        let (handler, stopped) = (webhooks.reviewer.clone(), webhooks.stop.subscribe());
        webhooks.tasks.spawn(async move {
            listener.serve(handler, stopped, DRAIN).await;
        });
        Ok(webhooks)
    }

    /// Like [`Webhooks::start`], but opens no socket. The caller passes reviews to the returned handler.
    #[doc(hidden)]
    pub async fn without_listener(
        client: &Client,
        config: Config,
        admission: &Admission,
        metrics: &Metrics,
    ) -> Result<(Self, Arc<impl Handler<Body = Full<Bytes>> + use<>>), Error> {
        let webhooks = Self::open(client, config, admission, metrics, Arc::default()).await?;
        let handler = webhooks.reviewer.clone();
        Ok((webhooks, handler))
    }

    async fn open(
        client: &Client,
        config: Config,
        admission: &Admission,
        metrics: &Metrics,
        served: Arc<ServingCertificate>,
    ) -> Result<Self, Error> {
        let clients = config.clients.clone();
        admission.reserve(&config.secret.namespace);
        if let Endpoint::Service { namespace, .. } = &config.endpoint {
            admission.reserve(namespace);
        }
        admission.set_webhook_problem(Some("the webhooks are not registered yet".to_owned()));
        let registrar = Arc::new(Registrar::new(client, config, admission.clone(), served));
        registrar.certificate().await?;
        let probe = Arc::new(Probe::new());
        let reviewer = Arc::new(Reviewer { admission: admission.clone(), metrics: metrics.clone(), clients, probe });
        Ok(Webhooks {
            registrar,
            reviewer,
            probe_endpoint: None,
            tasks: JoinSet::new(),
            stop: watch::Sender::new(false),
        })
    }

    /// Makes readiness wait until the API server has reached this replica through `endpoint`, which must include unready
    /// replicas. Call this before [`Webhooks::register`]; the certificate must cover the endpoint's name.
    #[doc(hidden)]
    pub fn require_probe(&mut self, endpoint: Endpoint) {
        self.probe_endpoint = Some(endpoint);
    }

    /// Starts maintaining the certificate and the webhook configurations, for a manager that authenticates as `user`.
    pub fn register(&mut self, user: &str) {
        if let Some(endpoint) = self.probe_endpoint.clone() {
            self.tasks.spawn(self.registrar.clone().probe(self.reviewer.probe.clone(), endpoint, user.to_owned()));
        }
        self.tasks.spawn(self.registrar.clone().run(user.to_owned()));
    }
}

/// Returns a string that is unique, but not secret.
fn random_token() -> String {
    format!("{:016x}", RandomState::new().hash_one(0u8))
}
