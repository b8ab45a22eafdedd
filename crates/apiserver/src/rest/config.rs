//! The settings of the built-in kinds that correspond to kube-apiserver flags.

use kinds::admission::service_ips::family_of;
use kinds::net::Network;
use rustls::sign::CertifiedKey;
use std::collections::BTreeMap;
use std::net::{IpAddr, Ipv4Addr};
use std::ops::RangeInclusive;
use std::str::FromStr;
use std::sync::Arc;

/// A setting has an invalid value.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
pub struct InvalidSetting(&'static str);

/// The entries of `--runtime-config`: `api/all`, `api/ga`, `GROUP/VERSION` or `GROUP/VERSION/RESOURCE`. The core group
/// is empty, as in `/v1`.
#[derive(Debug, Default)]
pub struct RuntimeConfig(pub BTreeMap<String, bool>);

impl RuntimeConfig {
    /// Returns whether a resource stays enabled. The most specific entry takes precedence.
    pub fn serves(&self, group: &str, version: &str, resource: &str) -> bool {
        self.entry(group, version, resource).unwrap_or(true)
    }

    /// Returns the value of the most specific entry that covers a resource.
    #[doc(hidden)]
    pub fn entry(&self, group: &str, version: &str, resource: &str) -> Option<bool> {
        let stage = match version {
            _ if version.contains("alpha") => "api/alpha",
            _ if version.contains("beta") => "api/beta",
            _ => "api/ga",
        };
        let keys = [&format!("{group}/{version}/{resource}"), &format!("{group}/{version}"), stage, "api/all"];
        keys.into_iter().find_map(|key| self.0.get(key).copied())
    }
}

/// One CIDR, or two of different IP families with the primary one first.
#[derive(Clone, Debug)]
pub struct ServiceCidrs {
    primary: (IpAddr, u8),
    secondary: Option<(IpAddr, u8)>,
}

impl Default for ServiceCidrs {
    fn default() -> Self {
        ServiceCidrs { primary: (Ipv4Addr::new(10, 0, 0, 0).into(), 24), secondary: None }
    }
}

impl ServiceCidrs {
    /// Returns the cluster IP of the `kubernetes` Service, which is the first one of the primary range.
    pub fn api_server_ip(&self) -> IpAddr {
        match self.primary.0 {
            IpAddr::V4(network) => IpAddr::V4((network.to_bits() | 1).into()),
            IpAddr::V6(network) => IpAddr::V6((network.to_bits() | 1).into()),
        }
    }

    /// Returns the IP family of each range.
    pub fn families(&self) -> Vec<&'static str> {
        self.ranges().map(|(network, _)| family_of(network)).collect()
    }

    /// Returns the ranges in CIDR notation.
    pub fn cidrs(&self) -> Vec<String> {
        self.ranges().map(|(network, length)| format!("{network}/{length}")).collect()
    }

    fn ranges(&self) -> impl Iterator<Item = (IpAddr, u8)> {
        std::iter::once(self.primary).chain(self.secondary)
    }
}

impl FromStr for ServiceCidrs {
    type Err = InvalidSetting;

    fn from_str(text: &str) -> Result<Self, InvalidSetting> {
        let range = |cidr: &str| {
            let network = Network::parse(cidr.trim()).ok_or(InvalidSetting("expected a CIDR such as 10.96.0.0/16"))?;
            if network.length() > if network.first().is_ipv4() { 29 } else { 125 } {
                return Err(InvalidSetting("a range must contain at least 8 addresses"));
            }
            Ok((network.first(), network.length()))
        };
        match text.split(',').map(range).collect::<Result<Vec<_>, _>>()?[..] {
            [primary] => Ok(ServiceCidrs { primary, secondary: None }),
            [primary, other] if family_of(primary.0) != family_of(other.0) => {
                Ok(ServiceCidrs { primary, secondary: Some(other) })
            }
            _ => Err(InvalidSetting("expected at most one range of each IP family")),
        }
    }
}

/// A non-empty range of ports, written `PORT`, `FIRST-LAST` or `FIRST+OFFSET`.
#[derive(Clone, Debug)]
pub struct PortRange(pub(crate) RangeInclusive<u32>);

impl Default for PortRange {
    fn default() -> Self {
        PortRange(30000..=32767)
    }
}

impl FromStr for PortRange {
    type Err = InvalidSetting;

    fn from_str(text: &str) -> Result<Self, InvalidSetting> {
        const INVALID: InvalidSetting = InvalidSetting("expected a range of ports up to 65535, such as 30000-32767");
        let port = |text: &str| text.trim().parse::<u16>().map(u32::from).map_err(|_| INVALID);
        let (first, second) = text.split_once(['-', '+']).unwrap_or((text, text));
        let last = if text.contains('+') { port(first)? + port(second)? } else { port(second)? };
        // A node port of 0 means "unset", so it is never allocated.
        let range = port(first)?.max(1)..=last;
        if range.is_empty() || last > 65535 { Err(INVALID) } else { Ok(PortRange(range)) }
    }
}

/// The client certificate for extension API servers, and the settings with which they verify proxied requests.
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct FrontProxy {
    /// The certificate and key that this server presents.
    pub identity: Option<Arc<CertifiedKey>>,
    /// The PEM bundle that verifies the certificate. If it is empty, none of the settings are published.
    pub client_ca: String,
    /// Accepted common names. An empty list accepts all.
    pub allowed_names: Vec<String>,
    /// Headers that contain the user's name.
    pub username_headers: Vec<String>,
    /// Headers that contain the user's UID.
    pub uid_headers: Vec<String>,
    /// Headers that contain the user's groups.
    pub group_headers: Vec<String>,
    /// Prefixes of headers that contain the user's extra attributes.
    pub extra_header_prefixes: Vec<String>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn service_ranges_are_normalized_and_validated() {
        let ranges: ServiceCidrs = "fd00:0::5/112, 10.96.3.4/16".parse().unwrap();
        assert_eq!(ranges.cidrs(), ["fd00::/112", "10.96.0.0/16"]);
        assert_eq!(ranges.api_server_ip().to_string(), "fd00::1");
        for invalid in ["", "10.0.0.0", "10.0.0.0/30", "10.0.0.0/24,10.1.0.0/24", "10.0.0.0/24,fd00::/112,fd01::/112"] {
            assert!(invalid.parse::<ServiceCidrs>().is_err(), "{invalid}");
        }
    }

    #[test]
    fn port_ranges_have_three_notations() {
        let parse = |text: &str| text.parse::<PortRange>().ok().map(|range| range.0);
        assert_eq!(["80", "80-90", "80+5", "0-9"].map(parse), [80..=80, 80..=90, 80..=85, 1..=9].map(Some));
        assert!(["", "0", "9-1", "1-65536", "65535+1", "a-b"].map(parse).iter().all(Option::is_none));
    }
}
