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
