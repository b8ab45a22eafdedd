//! The objects that `kubeadm init` would have created, and that `kubeadm join` reads.

use super::Start;
use crate::server::Error;
use crate::server::controllers::Workloads;
use crate::server::flag_values::FlagError;
use ::controllers::InProcess;
use ::controllers::internal::PodRange;
use apiserver::Server;
use base64::{Engine, engine::general_purpose::STANDARD};
use client::resources::{CLUSTER_ROLE_BINDINGS, CLUSTER_ROLES, CONFIG_MAPS, ROLE_BINDINGS, ROLES};
use client::{Api, Client};
use ipnet::{IpAdd, IpNet};
use kinds::read::Read;
use object::internal::version;
use object::{Value, map, yaml};
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

const RETRY: Duration = Duration::from_secs(5);

/// The cluster information for a joining node, and for the add-ons.
pub struct Cluster {
    /// `HOST:PORT`.
    pub(super) endpoint: String,
    ca: String,
    service_ranges: Vec<String>,
    pub(super) pod_ranges: Vec<PodRange>,
    pub(super) dns: IpAddr,
    pub(super) verifies_kubelets: bool,
}

/// A YAML document in a ConfigMap.
struct Document {
    namespace: &'static str,
    name: &'static str,
    key: &'static str,
    /// The content of a new document, which an administrator may edit.
    initial: Value,
    /// The fields that follow the server's flags.
    derived: Vec<(&'static [&'static str], Value)>,
}

impl Cluster {
    /// Describes a server with the CA certificate `ca`. Returns `None` without `--workloads real`.
    pub fn of(start: &Start<'_>, ca: &str) -> Result<Option<Self>, FlagError> {
        let Start { args, settings, nodes, .. } = start;
        if args.workloads != Workloads::Real {
            return Ok(None);
        }
        let service_ranges = settings.service_cidrs.cidrs();
        let too_small =
            || FlagError::Value("service-cluster-ip-range", "has no tenth address for the DNS Service".into());
        Ok(Some(Cluster {
            endpoint: start.endpoint(),
            ca: ca.to_owned(),
            dns: service_ranges.first().and_then(|range| dns_address(range.parse().ok()?)).ok_or_else(too_small)?,
            service_ranges,
            pod_ranges: nodes.pod_ranges.clone(),
            verifies_kubelets: args.node_access.kubelet_certificate_authority.is_some(),
        }))
    }

    /// Writes the objects. If that fails, for example because a webhook is down, it continues in the background.
    pub async fn publish(self, server: &Arc<Server>) {
        let client = Client::new(Arc::new(InProcess::controller_manager(server.clone()))).with_user_agent("stanchion");
        let writing = tokio::spawn(async move {
            while let Err(error) = self.write(&client).await {
                tracing::warn!(%error, "failed to publish the configuration for kubeadm join; retrying");
                tokio::time::sleep(RETRY).await;
            }
        });
        _ = tokio::time::timeout(RETRY, writing).await;
    }

    async fn write(&self, client: &Client) -> Result<(), Error> {
        let config_maps = client.api(&CONFIG_MAPS);
        // Permissions are granted once, so that an administrator can revoke them. kubeadm-config records that.
        if config_maps.find("kube-system", "kubeadm-config").await?.is_none() {
            for (object, _) in yaml::parse_all(include_bytes!("kubeadm-rbac.yaml"))? {
                let resources = [ROLES, ROLE_BINDINGS, CLUSTER_ROLES, CLUSTER_ROLE_BINDINGS];
                let resource = resources.iter().find(|it| it.kind == object.text("kind")).ok_or("unknown kind")?;
                match client.api(resource).create(object.namespace(), &object).await {
                    Err(error) if !error.is_already_exists() => return Err(error.into()),
                    _ => {}
                }
            }
        }
        for document in [self.cluster_info(), self.kubelet_config(), self.kubeadm_config()] {
            let Document { namespace, name, .. } = document;
            document.write(&config_maps).await.map_err(|error| format!("ConfigMap {namespace}/{name}: {error}"))?;
        }
        Ok(())
    }

    fn cluster_info(&self) -> Document {
        let cluster = map! {
            "server" => format!("https://{}", self.endpoint), "certificate-authority-data" => STANDARD.encode(&self.ca),
        };
        Document {
            namespace: "kube-public",
            name: "cluster-info",
            key: "kubeconfig",
            initial: map! { "apiVersion" => "v1", "kind" => "Config" }.into(),
            derived: vec![(&["clusters"], vec![map! { "name" => "", "cluster" => cluster }].into())],
        }
    }

    /// kubeadm adds its secure defaults on each node.
    fn kubelet_config(&self) -> Document {
        let initial = map! {
            "apiVersion" => "kubelet.config.k8s.io/v1beta1", "kind" => "KubeletConfiguration",
            "cgroupDriver" => "systemd", "rotateCertificates" => true,
            "clusterDNS" => vec![self.dns.to_string()], "clusterDomain" => "cluster.local",
        };
        let (initial, derived) = (initial.into(), Vec::new());
        Document { namespace: "kube-system", name: "kubelet-config", key: "kubelet", initial, derived }
    }

    fn kubeadm_config(&self) -> Document {
        let initial = map! { "apiVersion" => "kubeadm.k8s.io/v1beta4", "kind" => "ClusterConfiguration" }.into();
        let mut derived: Vec<(&[&str], Value)> = vec![
            (&["controlPlaneEndpoint"], self.endpoint.as_str().into()),
            (&["kubernetesVersion"], format!("v{}.0", version::selected()).into()),
            (&["networking", "serviceSubnet"], self.service_ranges.join(",").into()),
        ];
        if !self.pod_ranges.is_empty() {
            let networks: Vec<String> = self.pod_ranges.iter().map(|range| range.network().to_string()).collect();
            derived.push((&["networking", "podSubnet"], networks.join(",").into()));
            // kubeadm validates the ranges against the mask sizes that it would pass to kube-controller-manager.
            let masks = self.pod_ranges.iter().map(|range| {
                let family = if range.network().addr().is_ipv4() { "ipv4" } else { "ipv6" };
                map! { "name" => format!("node-cidr-mask-size-{family}"), "value" => range.mask_size().to_string() }
            });
            derived.push((&["controllerManager", "extraArgs"], masks.collect::<Vec<_>>().into()));
        }
        Document { namespace: "kube-system", name: "kubeadm-config", key: "ClusterConfiguration", initial, derived }
    }
}

impl Document {
    async fn write(self, api: &Api) -> Result<(), Error> {
        let stored = api.find(self.namespace, self.name).await?;
        let text = stored.as_ref().and_then(|config_map| config_map.str_at(&["data", self.key]));
        let before = text.map(|text| yaml::parse(text.as_bytes())).transpose()?;
        let mut content = before.clone().unwrap_or(self.initial);
        self.derived.into_iter().for_each(|(path, value)| content.set_at(path, value));
        if before.as_ref() == Some(&content) {
            return Ok(());
        }
        let exists = stored.is_some();
        let mut config_map = stored.unwrap_or_else(|| map! { "metadata" => map! { "name" => self.name } }.into());
        config_map.set_at(&["data", self.key], yaml::to_string(&content).into());
        if exists {
            api.update(&config_map).await?
        } else {
            api.create(self.namespace, &config_map).await?
        };
        Ok(())
    }
}

/// Returns the address that kubeadm assigns to the Service of CoreDNS.
fn dns_address(services: IpNet) -> Option<IpAddr> {
    let address = match services {
        IpNet::V4(range) => IpAddr::V4(range.network().saturating_add(10)),
        IpNet::V6(range) => IpAddr::V6(range.network().saturating_add(10)),
    };
    services.contains(&address).then_some(address)
}
