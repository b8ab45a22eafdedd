//! The destinations that definitions may connect to.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};
use std::str::FromStr;

use ipnet::IpNet;

/// Cloud metadata services outside the link-local ranges.
const METADATA: [IpAddr; 2] =
    [IpAddr::V4(Ipv4Addr::new(100, 100, 100, 200)), IpAddr::V6(Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254))];

/// An allow list. An empty one allows every destination that is neither loopback nor link-local.
#[derive(Clone, Debug, Default)]
pub struct Policy(Vec<Rule>);

/// An entry of an allow list: `HOST`, `*.DOMAIN` or `IP`, each with an optional `:PORT`; a CIDR; or `none`.
#[derive(Clone, Debug)]
pub struct Rule {
    target: Target,
    port: Option<u16>,
}

#[derive(Clone, Debug)]
enum Target {
    Nothing,
    /// Every address that is loopback or not restricted.
    Personal,
    Name(String),
    Network(IpNet),
}

impl Policy {
    /// Returns a policy with these rules.
    pub const fn new(rules: Vec<Rule>) -> Self {
        Policy(rules)
    }

    /// Returns the policy for a command that users run on their own machines. It also allows loopback addresses.
    #[doc(hidden)]
    pub fn personal() -> Self {
        Policy(vec![Rule { target: Target::Personal, port: None }])
    }

    /// Returns whether a connection to `address`, which `host` resolved to, is allowed. A loopback or link-local
    /// address needs a rule within such a range, or `localhost`; another host name or a wider network is not enough.
    pub fn allows(&self, host: &str, address: SocketAddr) -> bool {
        let ip = canonical(address.ip());
        if ip.is_unspecified() {
            // The kernel connects it to loopback.
            return false;
        }
        let is_open = !is_restricted(ip);
        (self.0.is_empty() && is_open)
            || self.targets(address.port()).any(|target| match target {
                Target::Nothing => false,
                Target::Personal => is_open || ip.is_loopback(),
                Target::Name(pattern) => {
                    (is_open || ip.is_loopback() && pattern == "localhost") && matches(pattern, host)
                }
                Target::Network(network) => network.contains(&ip) && (is_open || is_restricted(network.network())),
            })
    }

    /// Returns whether the policy permits a DNS query for a host. With an allow list, only listed names are resolved.
    pub(super) fn may_resolve(&self, host: &str, port: u16) -> bool {
        self.0.is_empty()
            || host.parse::<IpAddr>().is_ok()
            || self.targets(port).any(|target| match target {
                Target::Name(pattern) => matches(pattern, host),
                target => matches!(target, Target::Personal),
            })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    fn targets(&self, port: u16) -> impl Iterator<Item = &Target> {
        self.0.iter().filter(move |rule| rule.port.is_none_or(|only| only == port)).map(|rule| &rule.target)
    }
}

impl FromStr for Rule {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        if text == "none" {
            return Ok(Rule { target: Target::Nothing, port: None });
        }
        if let Ok(network) = text.parse::<IpNet>().or_else(|_| text.parse::<IpAddr>().map(IpNet::from)) {
            return Ok(Rule { target: Target::Network(network), port: None });
        }
        if let Ok(address) = text.parse::<SocketAddr>() {
            return Ok(Rule { target: Target::Network(address.ip().into()), port: Some(address.port()) });
        }
        let invalid = || "expected HOST, *.DOMAIN or IP with an optional :PORT, a CIDR, or none".to_owned();
        let (name, port) = match text.split_once(':') {
            Some((name, port)) => (name, Some(port.parse().map_err(|_| invalid())?)),
            None => (text, None),
        };
        let is_label = |label: &str| !label.is_empty() && label.chars().all(|c| c.is_ascii_alphanumeric() || c == '-');
        if !name.strip_prefix("*.").unwrap_or(name).split('.').all(is_label) {
            return Err(invalid());
        }
        Ok(Rule { target: Target::Name(name.to_ascii_lowercase()), port })
    }
}

fn matches(pattern: &str, host: &str) -> bool {
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    pattern.strip_prefix('*').map_or(host == pattern, |suffix| host.ends_with(suffix))
}

/// Returns the IPv4 address inside an IPv4-mapped or NAT64 address.
fn canonical(ip: IpAddr) -> IpAddr {
    match ip {
        IpAddr::V6(ip) if ip.segments().starts_with(&[0x64, 0xff9b, 0, 0, 0, 0]) => {
            let [.., a, b, c, d] = ip.octets();
            IpAddr::from([a, b, c, d])
        }
        ip => ip.to_canonical(),
    }
}

/// Returns whether an address belongs to the host or its link, where services often trust every caller.
fn is_restricted(ip: IpAddr) -> bool {
    ip.is_loopback()
        || METADATA.contains(&ip)
        || match ip {
            IpAddr::V4(ip) => ip.is_link_local(),
            IpAddr::V6(ip) => ip.is_unicast_link_local(),
        }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn local_addresses_and_unlisted_destinations_are_denied() {
        for (rules, host, address, allowed) in [
            ("", "a.example", "192.0.2.1:80", true),
            ("", "a.example", "169.254.1.1:80", false),
            ("", "a.example", "[::ffff:169.254.1.1]:80", false),
            ("", "a.example", "[64:ff9b::169.254.1.1]:80", false),
            ("", "a.example", "[fe80::1]:80", false),
            ("", "a.example", "127.0.0.2:80", false),
            ("", "a.example", "[::1]:80", false),
            ("", "a.example", "[::ffff:127.0.0.1]:80", false),
            ("", "0.0.0.0", "0.0.0.0:80", false),
            ("", "::", "[::]:80", false),
            ("a.example", "a.example", "127.0.0.1:80", false),
            ("0.0.0.0/0", "127.0.0.1", "127.0.0.1:80", false),
            ("localhost:80", "localhost", "127.0.0.1:80", true),
            ("127.0.0.0/8", "127.0.0.1", "127.0.0.1:80", true),
            ("none", "192.0.2.1", "192.0.2.1:80", false),
            ("a.example", "A.example.", "192.0.2.1:80", true),
            ("a.example", "a.example", "169.254.1.1:80", false),
            ("a.example:443", "a.example", "192.0.2.1:80", false),
            ("*.a.example", "b.a.example", "192.0.2.1:80", true),
            ("*.a.example", "ba.example", "192.0.2.1:80", false),
            ("192.0.2.0/24", "192.0.2.1", "192.0.2.1:80", true),
            ("192.0.2.0/24", "a.example", "192.0.2.1:80", false),
            ("0.0.0.0/0", "169.254.1.1", "169.254.1.1:80", false),
            ("169.254.1.1:80", "169.254.1.1", "169.254.1.1:80", true),
        ] {
            let policy = Policy::new(rules.split_terminator(',').map(|rule| rule.parse().unwrap()).collect());
            let address: SocketAddr = address.parse().unwrap();
            let verdict = policy.may_resolve(host, address.port()) && policy.allows(host, address);
            assert_eq!(verdict, allowed, "{rules} {host} {address}");
        }
    }

    #[test]
    fn a_personal_policy_adds_only_loopback() {
        let allows = |address: &str| Policy::personal().allows("a.example", address.parse().unwrap());
        assert_eq!(["192.0.2.1:80", "127.0.0.1:80", "169.254.1.1:80"].map(allows), [true, true, false]);
    }

    #[test]
    fn malformed_rules_are_rejected() {
        for rule in ["", "*", "https://a.example", "a.example:x", "10.0.0.0/33", "a b"] {
            assert!(rule.parse::<Rule>().is_err(), "{rule}");
        }
    }
}
