//! The behaviour of individual kinds, and the generic storage operations that they extend.
//!
//! A resource has a strategy in the catalogue, and [`Hooks`] that [`Rest::hooks`] assigns to it.

mod admission_registration;
pub(crate) mod apiservice;
mod bootstrap;
pub(crate) mod builtin;
mod component_status;
pub(crate) mod config;
mod connect;
pub(crate) mod crd;
mod device_claims;
pub(crate) mod generic;
pub(crate) mod hooks;
pub(crate) mod kubelets;
mod minor;
mod namespace;
mod pod;
mod proxy;
mod rbac;
mod reviews;
mod service;
mod service_account;

pub(crate) use bootstrap::priorities;
pub(crate) use generic::request::Request;

use crate::admission;
use crate::api::response::Outcome;
use crate::api::webhooks::Routing;
use crate::auth::Tokens;
use crate::auth::authorize::Authorizer;
use crate::registry::Registry;
use crate::registry::catalogue::Resource;
use apiservice::Backends;
use config::{FrontProxy, PortRange, ServiceCidrs};
use hooks::{Hooks, NoHooks};
use kubelets::Kubelets;
use std::sync::Arc;

/// The configuration of [`Rest`].
pub(crate) struct RestOptions {
    pub tokens: Arc<Tokens>,
    pub service_cidrs: ServiceCidrs,
    pub node_ports: PortRange,
    pub front_proxy: FrontProxy,
    pub retired_cas: Vec<String>,
    pub kubelets: Option<Kubelets>,
    pub role_aggregation: bool,
    pub routing: Arc<Routing>,
    pub serves_usage: bool,
}

/// The state of the kinds.
pub(crate) struct Rest {
    pub registry: Arc<Registry>,
    pub admission: admission::Context,
    pub authorizer: Arc<dyn Authorizer>,
    pub tokens: Arc<Tokens>,
    pub crds: Arc<crd::Controller>,
    pub backends: Arc<Backends>,
    kubelets: Option<Kubelets>,
    services: Arc<service::Services>,
    cluster_roles: rbac::ClusterRoles,
    retired_cas: Vec<String>,
}

impl Rest {
    pub fn new(admission: admission::Context, options: RestOptions) -> Self {
        let RestOptions {
            tokens,
            service_cidrs,
            node_ports,
            front_proxy,
            retired_cas,
            kubelets,
            role_aggregation,
            routing,
            serves_usage,
        } = options;
        let (registry, loopback) = (admission.registry.clone(), admission.loopback.clone());
        Rest {
            crds: Arc::new(crd::Controller::new(registry.clone())),
            backends: Arc::new(Backends::new(registry.clone(), front_proxy, routing, serves_usage)),
            services: Arc::new(service::Services::new(registry.clone(), loopback, service_cidrs, node_ports)),
            cluster_roles: rbac::ClusterRoles::new(role_aggregation),
            authorizer: admission.authorizer.clone(),
            registry,
            admission,
            tokens,
            kubelets,
            retired_cas,
        }
    }

    /// Returns the hooks of a resource in the catalogue.
    pub fn hooks(&self, resource: &Resource) -> &dyn Hooks {
        if resource.is_custom() {
            return &crd::CustomResources;
        }
        match (resource.group.as_str(), resource.plural.as_str()) {
            ("", "bindings") => &pod::Bindings,
            ("", "componentstatuses") => &component_status::ComponentStatuses,
            ("", "namespaces") => &namespace::Namespaces,
            ("", "nodes") => &minor::Nodes,
            ("", "pods") => &pod::Pods,
            ("", "serviceaccounts") => &service_account::ServiceAccounts,
            ("", "services") => &*self.services,
            ("admissionregistration.k8s.io", _) => &admission_registration::AdmissionRegistration,
            ("apiextensions.k8s.io", "customresourcedefinitions") => &self.crds,
            ("authentication.k8s.io" | "authorization.k8s.io", _) => &reviews::Reviews,
            ("batch", "jobs") => &minor::Jobs,
            ("certificates.k8s.io", "certificatesigningrequests") => &minor::CertificateSigningRequests,
            ("networking.k8s.io", "ipaddresses") => &service::IpAddresses,
            ("networking.k8s.io", "servicecidrs") => &service::ServiceRanges,
            (rbac::GROUP, "clusterroles") => &self.cluster_roles,
            (rbac::GROUP, _) => &rbac::RolesAndBindings,
            ("resource.k8s.io", "resourceclaims" | "resourceclaimtemplates") => &device_claims::DeviceClaims,
            ("scheduling.k8s.io", "priorityclasses") => &minor::PriorityClasses,
            _ => &NoHooks,
        }
    }

    /// Sets the endpoints of the `kubernetes` Service.
    pub async fn publish_addresses(&self, addresses: &[std::net::SocketAddr]) -> Outcome<()> {
        service::ensure_endpoints(&self.services, addresses).await
    }

    /// Creates the objects that every cluster has. `advertised` is the endpoint of the `kubernetes` Service, and
    /// `client_ca` the bundle that is published for extension API servers.
    pub async fn bootstrap(&self, advertised: &str, client_ca: &str) -> Outcome<()> {
        namespace::bootstrap(&self.registry).await?;
        let kubelet_client = self.kubelets.as_ref().filter(|it| it.options.binds_user).map(|_| Kubelets::USER);
        self.cluster_roles.bootstrap(&self.registry, kubelet_client).await?;
        service::bootstrap(&self.services, advertised).await?;
        bootstrap::ensure(&self.registry, client_ca, &self.backends.front_proxy, &self.retired_cas).await
    }
}
