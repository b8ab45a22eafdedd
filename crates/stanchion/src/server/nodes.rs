//! The flags of the node controllers.

use super::controllers::Controllers;
use super::flag_values::FlagError;
use ::controllers::internal::{NodeSettings, PodRange};
use apiserver::settings::ServiceCidrs;
use ipnet::IpNet;
use std::net::Ipv4Addr;
use std::time::Duration;

const IPAM: &str = "node-ipam-controller";
const DEFAULT_RANGE: IpNet = IpNet::new_assert(std::net::IpAddr::V4(Ipv4Addr::new(10, 244, 0, 0)), 16);

#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Range of Pod addresses, of which each node gets a subnet; one IPv4 and one IPv6 range enable dual-stack [default: 10.244.0.0/16]
    #[arg(long, value_name = "CIDR[,CIDR]", value_delimiter = ',', env = "STANCHION_CLUSTER_CIDR")]
    cluster_cidr: Vec<IpNet>,

    /// Prefix length of a node's IPv4 subnet [default: 24]
    #[arg(long, value_name = "BITS", env = "STANCHION_NODE_CIDR_MASK_SIZE_IPV4")]
    node_cidr_mask_size_ipv4: Option<u8>,

    /// Prefix length of a node's IPv6 subnet [default: 64]
    #[arg(long, value_name = "BITS", env = "STANCHION_NODE_CIDR_MASK_SIZE_IPV6")]
    node_cidr_mask_size_ipv6: Option<u8>,

    /// Time without a heartbeat after which a node is unreachable; kubelets send one every 10s [default: 50s]
    #[arg(long, value_name = "TIME", value_parser = object::duration::go, env = "STANCHION_NODE_MONITOR_GRACE_PERIOD")]
    node_monitor_grace_period: Option<Duration>,

    /// Number of finished Pods above which the oldest are deleted; 0 retains all [default: 12500]
    #[arg(long, value_name = "NUMBER", env = "STANCHION_TERMINATED_POD_GC_THRESHOLD")]
    terminated_pod_gc_threshold: Option<usize>,
}

impl Args {
    /// Returns the settings, and warns about each flag whose controller does not run.
    pub fn read(&self, controllers: &Controllers, services: &ServiceCidrs) -> Result<NodeSettings, FlagError> {
        for (flag, is_given, controller) in [
            ("cluster-cidr", !self.cluster_cidr.is_empty(), IPAM),
            ("node-cidr-mask-size-ipv4", self.node_cidr_mask_size_ipv4.is_some(), IPAM),
            ("node-cidr-mask-size-ipv6", self.node_cidr_mask_size_ipv6.is_some(), IPAM),
            ("node-monitor-grace-period", self.node_monitor_grace_period.is_some(), "node-lifecycle-controller"),
            (
                "terminated-pod-gc-threshold",
                self.terminated_pod_gc_threshold.is_some(),
                "pod-garbage-collector-controller",
            ),
        ] {
            if is_given && !controllers.has(controller) {
                tracing::warn!("ignoring --{flag}: {controller} does not run; see --workloads and --controllers");
            }
        }
        if self.node_monitor_grace_period.is_some_and(|period| period.is_zero()) {
            return Err(FlagError::Value("node-monitor-grace-period", "must be greater than 0".into()));
        }
        let defaults = NodeSettings::default();
        Ok(NodeSettings {
            grace_period: self.node_monitor_grace_period.unwrap_or(defaults.grace_period),
            pod_ranges: if controllers.has(IPAM) { self.pod_ranges(services)? } else { Vec::new() },
            finished_pods: self.terminated_pod_gc_threshold.unwrap_or(defaults.finished_pods),
            has_simulation: controllers.has("simulated-nodes"),
        })
    }

    fn pod_ranges(&self, services: &ServiceCidrs) -> Result<Vec<PodRange>, FlagError> {
        let invalid = |message: String| FlagError::Value("cluster-cidr", message);
        let networks = match self.cluster_cidr.as_slice() {
            [] => &[DEFAULT_RANGE][..],
            given @ ([_] | [IpNet::V4(_), IpNet::V6(_)] | [IpNet::V6(_), IpNet::V4(_)]) => given,
            _ => return Err(invalid("specify at most one IPv4 and one IPv6 range".into())),
        };
        let services: Vec<IpNet> = services.cidrs().iter().flat_map(|cidr| cidr.parse()).collect();
        let range = |network: &IpNet| {
            if let Some(other) = services.iter().find(|other| other.contains(network) || network.contains(*other)) {
                return Err(invalid(format!("{network} overlaps --service-cluster-ip-range {other}")));
            }
            let (flag, mask_size) = match network {
                IpNet::V4(_) => ("node-cidr-mask-size-ipv4", self.node_cidr_mask_size_ipv4.unwrap_or(24)),
                IpNet::V6(_) => ("node-cidr-mask-size-ipv6", self.node_cidr_mask_size_ipv6.unwrap_or(64)),
            };
            PodRange::new(*network, mask_size).map_err(|error| FlagError::Value(flag, error.to_string()))
        };
        networks.iter().map(range).collect()
    }
}
