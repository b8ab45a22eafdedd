//! The options of a server.

use super::admission::{Admission, AdmitAll};
use super::debug::Verbosity;
use crate::admission::plugins::{Plugin, Plugins};
use crate::api::generated::Clock;
use crate::auth::Tokens;
use crate::auth::authorize::{AlwaysAllow, Authorizer};
use crate::filters::audit;
use crate::filters::flow_control::Limits;
use crate::registry::conversion::{Converter, NoConverter};
use std::sync::Arc;

/// The options of a [`Server`](super::Server).
#[derive(Clone)]
pub struct Options {
    /// The authorizer of every request.
    pub authorizer: Arc<dyn Authorizer>,
    /// The tokens that TokenReviews accept, and the signer of ServiceAccount tokens.
    pub tokens: Arc<Tokens>,
    /// The source of the current time.
    pub clock: Clock,
    /// The admission chain, such as webhooks and policies.
    pub admission: Arc<dyn Admission>,
    /// The enabled built-in admission plugins.
    pub plugins: Plugins,
    /// The audit log.
    pub audit: Option<Arc<audit::Log>>,
    /// Converts custom resources whose CRD specifies a conversion webhook.
    pub converter: Arc<dyn Converter>,
    /// Whether to aggregate ClusterRoles by their `aggregationRule`, which kube-controller-manager does upstream.
    pub role_aggregation: bool,
    /// The [optional resources](kinds::optional) to serve, each named by its plural or by its version.
    pub optional: Vec<&'static str>,
    /// Changes the log level.
    pub verbosity: Option<Verbosity>,
    /// The limits on concurrent requests.
    pub limits: Limits,
    /// Appends the metrics of other components in this process to `/metrics`.
    pub more_metrics: MoreMetrics,
    /// The address and port at which clients reach the server, as published in `/api`.
    pub advertised: String,
    /// Whether other servers write to the same store.
    pub shared: bool,
    /// The PEM bundle of the CAs for client certificates. Empty if client certificates are not accepted.
    pub client_ca: String,
}

impl Default for Options {
    /// Allows every request and uses the system clock.
    fn default() -> Self {
        Options {
            authorizer: Arc::new(AlwaysAllow),
            tokens: Arc::default(),
            clock: Arc::new(clock::now),
            admission: Arc::new(AdmitAll),
            // No controller creates the ServiceAccounts that pods would need.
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

/// Appends metrics in the Prometheus text format to a string.
pub type MoreMetrics = Arc<dyn Fn(&mut String) + Send + Sync>;
