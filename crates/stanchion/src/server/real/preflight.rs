//! Finds flags that would break a cluster of real nodes, before the server changes its data.

use crate::server::Args;
use crate::server::controllers::Workloads;
use crate::server::flag_values::FlagError;
use ::controllers::internal::NodeSettings;
use apiserver::admission::plugins::{Plugin, Plugins};
use apiserver::registry::Stored;
use apiserver::settings::Settings;
use kinds::read::Read;
use object::Value;
use std::net::SocketAddr;
use std::time::Duration;
use store::Store;

const HEARTBEAT_INTERVAL: Duration = Duration::from_secs(10);

/// The configuration of a server that is about to start.
pub struct Start<'a> {
    pub args: &'a Args,
    /// The address that it listens on.
    pub address: SocketAddr,
    pub settings: &'a Settings,
    pub nodes: &'a NodeSettings,
    pub plugins: Plugins,
}

impl Start<'_> {
    /// Rejects a configuration that cannot work, and warns about one that needs further steps.
    pub async fn check(&self, store: &dyn Store) -> Result<(), FlagError> {
        let published = read(store, "configmaps/kube-system/kubeadm-config").await;
        if self.args.workloads != Workloads::Real {
            if published.is_some() {
                tracing::warn!("this cluster was set up for kubeadm nodes, which need --workloads real");
            }
            return Ok(());
        }
        let endpoint = self.endpoint();
        if !endpoint.parse::<http::uri::Authority>().is_ok_and(|it| it.port().is_some()) {
            return Err(FlagError::Value("external-hostname", format!("{endpoint:?} is not HOST or HOST:PORT")));
        }
        if let Some(stored) = read(store, "servicecidrs/kubernetes").await {
            self.check_service_ranges(&stored)?;
        }
        if let Some(published) = published {
            self.check_pod_ranges(&published)?;
        }
        let proxy = read(store, "configmaps/kube-system/kube-proxy").await.unwrap_or_default();
        if proxy.str_at(&["data", "kubeconfig.conf"]).is_some_and(|text| !text.contains(&format!("//{endpoint}"))) {
            tracing::warn!(
                "kube-proxy connects to another address than {endpoint}; if that has changed, edit the ConfigMap \
                kube-system/kube-proxy and restart its Pods, and join the nodes again"
            );
        }
        self.warn_of_flags();
        Ok(())
    }

    /// Returns the `HOST:PORT` that nodes connect to.
    pub(super) fn endpoint(&self) -> String {
        self.settings.external_address.clone().unwrap_or_else(|| self.args.network.advertised(self.address).to_string())
    }

    /// The serving certificate and the DNS address follow the flag, while Services keep the stored range.
    fn check_service_ranges(&self, stored: &Value) -> Result<(), FlagError> {
        let stored: Vec<String> = stored.sub("spec").strings("cidrs").into_iter().map(str::to_owned).collect();
        if self.settings.service_cidrs.cidrs().starts_with(&stored) {
            return Ok(());
        }
        let remedy = "pass that range, and create a ServiceCIDR if you need more addresses";
        let message = format!("this cluster was created with {}: {remedy}", stored.join(","));
        Err(FlagError::Value("service-cluster-ip-range", message))
    }

    /// The add-ons would disconnect the Pods outside the new ranges.
    fn check_pod_ranges(&self, published: &Value) -> Result<(), FlagError> {
        let config =
            object::yaml::parse(published.sub("data").text("ClusterConfiguration").as_bytes()).unwrap_or_default();
        let ranges = &self.nodes.pod_ranges;
        for old in config.sub("networking").text("podSubnet").split(',').flat_map(str::parse::<ipnet::IpNet>) {
            if !ranges.is_empty() && !ranges.iter().any(|range| range.network().contains(&old)) {
                let change = format!("no longer contains {old}, but existing nodes keep their subnets");
                if !self.args.real.add_ons.is_empty() {
                    let remedy = "if that is intended, start once without --add-ons";
                    return Err(FlagError::Value("cluster-cidr", format!("{change}; {remedy}")));
                }
                tracing::warn!("--cluster-cidr {change}");
            }
        }
        Ok(())
    }

    fn warn_of_flags(&self) {
        let Start { args, address, nodes, plugins, .. } = self;
        let advertised = args.network.advertised(*address).ip();
        for (applies, message) in [
            (
                address.ip().is_loopback() || advertised.is_loopback(),
                "nodes and Pods cannot reach a loopback address: pass --listen with an address of this machine",
            ),
            (
                nodes.pod_ranges.iter().any(|range| range.network().contains(&advertised)),
                "--cluster-cidr contains the server's address: select a range that your network does not use",
            ),
            (
                self.settings
                    .service_cidrs
                    .cidrs()
                    .iter()
                    .flat_map(|it| it.parse::<ipnet::IpNet>())
                    .any(|it| it.contains(&advertised)),
                "--service-cluster-ip-range contains the server's address: select a range that your network does not use",
            ),
            (
                nodes.grace_period <= HEARTBEAT_INTERVAL,
                "--node-monitor-grace-period must exceed the kubelets' heartbeat interval, which is 10s by default",
            ),
            (
                !plugins.has(Plugin::NodeRestriction),
                "without NodeRestriction, a node can create a Pod to read any Secret",
            ),
            (!args.anonymous_auth, "with --anonymous-auth false, kubeadm join needs --discovery-file"),
            (
                args.tls_cert_file.is_some(),
                "nodes and Pods trust --tls-cert-file only if pki/ca.crt in the data directory has issued it",
            ),
        ] {
            if applies {
                tracing::warn!("{message}");
            }
        }
    }
}

/// Returns a stored object. An unreadable one must not prevent a start, and is reported when it is used.
pub async fn read(store: &dyn Store, key: &str) -> Option<Value> {
    let entry = store.get(&format!("/registry/{key}"), None).await.ok()??;
    object::json::parse(Stored::read(entry.value)?.json()).ok()
}
