//! Cluster settings that correspond to kube-apiserver flags.

use crate::admission::plugins;
use crate::api::webhooks::Routing;
use crate::rest::config::{FrontProxy, PortRange, RuntimeConfig, ServiceCidrs};
use crate::rest::kubelets::Kubelets;
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Settings for [`Server::with_settings`](super::Server::with_settings). Start from the default and assign fields.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Settings {
    /// The settings of the built-in admission plugins.
    pub admission: plugins::Configuration,
    /// The built-in APIs to serve.
    pub apis: RuntimeConfig,
    /// The ranges of the default ServiceCIDR. The first server that is not IPv4 only sets the IP families of its process.
    pub service_cidrs: ServiceCidrs,
    /// The ports available to NodePort and LoadBalancer Services.
    pub node_ports: PortRange,
    /// How this server authenticates to extension API servers.
    pub front_proxy: FrontProxy,
    /// The PEM blocks to remove from the CAs that are published for extension API servers.
    #[doc(hidden)]
    pub retired_cas: Vec<String>,
    /// How long Events are retained, if not for one hour. Zero retains them indefinitely.
    pub event_ttl: Option<Duration>,
    /// The `host:port` published in discovery documents, if it differs from the advertised address.
    pub external_address: Option<String>,
    /// The size of the cache of encoded list items, if not [`LIST_CACHE_MIB`]. Zero disables the cache.
    pub list_cache_bytes: Option<usize>,
    /// The flags and values that `/flagz` shows.
    #[doc(hidden)]
    pub flags: BTreeMap<String, String>,
    /// The client for kubelets and Pods. Without it, the server connects to neither.
    #[doc(hidden)]
    pub kubelets: Option<Kubelets>,
    /// Whether bootstrap tokens are accepted.
    #[doc(hidden)]
    pub bootstrap_tokens: bool,
    /// How the Services of APIServices are reached. Pass the same value to the webhook client.
    #[doc(hidden)]
    pub routing: Arc<Routing>,
    /// Whether the server serves `metrics.k8s.io` for simulated Pods and nodes.
    #[doc(hidden)]
    pub simulated_metrics: bool,
    /// Whether `gitVersion` is the Kubernetes release alone, which is valid as a label value and an image tag.
    #[doc(hidden)]
    pub plain_version: bool,
}

/// The default size of the cache of encoded list items, in MiB.
pub const LIST_CACHE_MIB: usize = 512;
