//! Flags for Service ranges and for the addresses that the server publishes.

use apiserver::settings::{PortRange, ServiceCidrs, Settings};
use std::net::{IpAddr, SocketAddr};

/// The network flags.
#[derive(Debug, clap::Args)]
#[group(skip)]
pub struct Args {
    /// Range of cluster IPs for Services; one IPv4 and one IPv6 range enable dual-stack, the first being primary
    #[arg(long, value_name = "CIDR[,CIDR]", default_value = "10.0.0.0/24", env = "STANCHION_SERVICE_CLUSTER_IP_RANGE")]
    service_cluster_ip_range: ServiceCidrs,

    /// Range of node ports for Services
    #[arg(long, value_name = "FIRST-LAST", default_value = "30000-32767", env = "STANCHION_SERVICE_NODE_PORT_RANGE")]
    service_node_port_range: PortRange,

    /// Address in the endpoints of the kubernetes Service [default: the listen address]
    #[arg(long, value_name = "IP", env = "STANCHION_ADVERTISE_ADDRESS")]
    advertise_address: Option<IpAddr>,

    /// Host name in the URLs of discovery documents [default: the advertised address]
    #[arg(long, value_name = "HOST[:PORT]", env = "STANCHION_EXTERNAL_HOSTNAME")]
    external_hostname: Option<String>,
}

impl Args {
    /// Applies the flags to the settings of a server that listens on `port`.
    pub fn apply(&self, settings: &mut Settings, port: u16) {
        settings.service_cidrs = self.service_cluster_ip_range.clone();
        settings.node_ports = self.service_node_port_range.clone();
        settings.external_address = self.external_hostname.as_ref().map(|host| match host.parse() {
            Ok(ip) => SocketAddr::new(ip, port).to_string(),
            Err(_) if host.contains(':') => host.clone(),
            Err(_) => format!("{host}:{port}"),
        });
    }

    /// Returns the address at which members of the cluster reach the server.
    pub fn advertised(&self, listen: SocketAddr) -> SocketAddr {
        SocketAddr::new(self.advertise_address.filter(|ip| !ip.is_unspecified()).unwrap_or(listen.ip()), listen.port())
    }

    /// Returns the addresses that the generated serving certificate must cover.
    pub fn certificate_names(&self) -> impl Iterator<Item = String> {
        [self.service_cluster_ip_range.api_server_ip()]
            .into_iter()
            .chain(self.advertise_address)
            .map(|ip| ip.to_string())
    }
}
