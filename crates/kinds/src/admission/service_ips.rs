//! The IP families from which Services get their cluster IPs.

use std::net::IpAddr;
use std::sync::OnceLock;

static CONFIGURED: OnceLock<Vec<&'static str>> = OnceLock::new();

/// Sets the cluster's families for this process, the primary one first. Only the first call has an effect.
pub fn configure_families(families: Vec<&'static str>) {
    CONFIGURED.get_or_init(|| families);
}

/// Returns the cluster's families, the primary one first. The default is IPv4 only.
pub fn families() -> &'static [&'static str] {
    CONFIGURED.get().map_or(&["IPv4"], Vec::as_slice)
}

/// Returns `IPv4` or `IPv6`.
pub fn family_of(address: IpAddr) -> &'static str {
    if address.to_canonical().is_ipv4() { "IPv4" } else { "IPv6" }
}

/// Parses a cluster IP. Octets with leading zeros are decimal, and an IPv4-mapped address is an IPv4 address.
pub fn parse(text: &str) -> Option<IpAddr> {
    crate::net::parse_ip(text).map(|address| address.to_canonical())
}
