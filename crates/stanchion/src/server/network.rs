//! Flags for Service ranges and for the addresses that the server publishes.

use apiserver::settings::{PortRange, ServiceCidrs, Settings};
use std::net::{IpAddr, SocketAddr};
use std::sync::OnceLock;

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

    /// Address in the endpoints of the kubernetes Service [default: the listen address, or for a wildcard that of the default route's interface]
    #[arg(long, value_name = "IP", env = "STANCHION_ADVERTISE_ADDRESS")]
    advertise_address: Option<IpAddr>,

    /// Host name in the URLs of discovery documents [default: the advertised address]
    #[arg(long, value_name = "HOST[:PORT]", env = "STANCHION_EXTERNAL_HOSTNAME")]
    external_hostname: Option<String>,

    /// The machine's address. It is looked up once, so that the endpoints and the certificate agree.
    #[arg(skip)]
    detected: OnceLock<IpAddr>,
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
        let given = self.advertise_address.into_iter().chain([listen.ip()]).find(|ip| !ip.is_unspecified());
        // A socket on [::] accepts both families, and the endpoint must have the family of the Service.
        let detect = || host_address(listen.is_ipv6() && self.service_cluster_ip_range.api_server_ip().is_ipv6());
        SocketAddr::new(given.unwrap_or_else(|| *self.detected.get_or_init(detect)), listen.port())
    }

    /// Returns the names and addresses that the generated serving certificate must cover.
    pub fn certificate_names(&self, listen: SocketAddr) -> impl Iterator<Item = String> {
        let addresses = [self.service_cluster_ip_range.api_server_ip(), self.advertised(listen).ip()];
        addresses.into_iter().map(|ip| ip.to_string()).chain(self.external_hostname.as_deref().and_then(host_of))
    }
}

/// Returns the host in `HOST[:PORT]`, if a certificate can contain it.
fn host_of(text: &str) -> Option<String> {
    if let Ok(ip) = text.parse::<IpAddr>().or_else(|_| text.parse::<SocketAddr>().map(|address| address.ip())) {
        return Some(ip.to_string());
    }
    text.split(':').next().filter(|host| rustls_pki_types::DnsName::try_from(*host).is_ok()).map(str::to_owned)
}

/// Returns the address of the default route's interface, or else of any other, or else the loopback address.
fn host_address(is_ipv6: bool) -> IpAddr {
    let routes = std::fs::read_to_string(if is_ipv6 { "/proc/net/ipv6_route" } else { "/proc/net/route" });
    let default = default_interface(routes.as_deref().unwrap_or_default());
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default().into_iter();
    let usable = interfaces.filter(|it| it.ip().is_ipv6() == is_ipv6 && !it.is_loopback() && !it.is_link_local());
    if let Some(interface) = usable.min_by_key(|it| (Some(it.name.as_str()) != default, !it.is_oper_up())) {
        return interface.ip();
    }
    tracing::warn!("found no address at which Pods can reach this server; set --advertise-address");
    if is_ipv6 { std::net::Ipv6Addr::LOCALHOST.into() } else { std::net::Ipv4Addr::LOCALHOST.into() }
}

/// Returns the interface of the default route with the lowest metric in one of Linux's routing tables.
fn default_interface(table: &str) -> Option<&str> {
    let defaults = table.lines().filter_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [interface, _, _, _, _, _, metric, "00000000", _, _, _] => Some((metric.parse().ok()?, interface)),
        [_, "00", _, _, _, metric, _, _, _, interface] => Some((u32::from_str_radix(metric, 16).ok()?, interface)),
        _ => None,
    });
    defaults.min().map(|(_, interface)| interface)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_default_route_with_the_lowest_metric_is_selected() {
        let ipv4 = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT\n\
            docker0 000011AC 00000000 0001 0 0 0 0000FFFF 0 0 0\n\
            eth0 00000000 0100000A 0003 0 0 600 00000000 0 0 0\n\
            eth1 00000000 0101000A 0003 0 0 70 00000000 0 0 0\n";
        let ipv6 = "0 00 0 00 0 ffffffff 1 0 00200200 lo\n0 00 0 00 1 00000400 1 0 00000003 wlan0\n";
        assert_eq!([ipv4, ipv6, ""].map(default_interface), [Some("eth1"), Some("wlan0"), None]);
    }

    #[test]
    fn a_wildcard_is_replaced_by_an_address_that_the_certificate_covers() {
        use clap::{Args as _, FromArgMatches};
        for listen in ["0.0.0.0:1", "[::]:1"].map(|text| text.parse().unwrap()) {
            let matches = Args::augment_args(clap::Command::new("server")).get_matches_from(["server"]);
            let args = Args::from_arg_matches(&matches).unwrap();
            let ip = args.advertised(listen).ip();
            assert!(ip.is_ipv4() && !ip.is_unspecified(), "{ip}");
            assert!(args.certificate_names(listen).any(|name| name == ip.to_string()));
        }
    }

    #[test]
    fn a_certificate_name_has_no_port() {
        for (text, host) in [("a.test:1", Some("a.test")), ("[::1]:1", Some("::1")), ("::1", Some("::1")), ("é", None)]
        {
            assert_eq!(host_of(text).as_deref(), host);
        }
    }
}
