//! Addresses and networks, as Go reads them.

use crate::check::Errors;
use crate::read::Read;
use object::field::{FieldError, Path};
use object::internal::version::gate_enabled;
use object::{Value, go};
use std::collections::HashSet;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

pub(crate) use goformat::ip::{parse_cidr_lenient as parse_cidr, parse_lenient as parse_ip};

/// An address that must be valid.
pub(crate) fn ip(text: &str, path: &Path<'_>, out: &mut Errors) {
    if parse_ip(text).is_none() {
        let why = "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)";
        out.push(FieldError::invalid(path, text, why));
    } else if let Some(why) = ambiguous_ip(text).filter(|_| is_strict()) {
        out.push(FieldError::invalid(path, text, why));
    }
}

/// A network that must be valid.
pub(crate) fn cidr(text: &str, path: &Path<'_>, out: &mut Errors) {
    if parse_cidr(text).is_none() {
        let why = "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)";
        out.push(FieldError::invalid(path, text, why));
    } else if let Some(why) = ambiguous_cidr(text).filter(|_| is_strict()) {
        out.push(FieldError::invalid(path, text, why));
    }
}

const PADDED_IP: &str = "must not have leading 0s";
const MAPPED_IP: &str = "must not be an IPv4-mapped IPv6 address";
const PADDED_CIDR: &str = "must not have leading 0s in IP or prefix length";
const MAPPED_CIDR: &str = "must not have an IPv4-mapped IPv6 address";
const HOST_BITS: &str = "must not have bits set beyond the prefix length";

fn is_strict() -> bool {
    gate_enabled("StrictIPCIDRValidation")
}

/// Returns why programs may disagree about a valid address.
fn ambiguous_ip(text: &str) -> Option<&'static str> {
    text.parse().map_or(Some(PADDED_IP), |ip| is_mapped(ip).then_some(MAPPED_IP))
}

/// Returns why programs may disagree about a valid network.
fn ambiguous_cidr(text: &str) -> Option<&'static str> {
    let ((address, length), (ip, prefix)) = (parse_cidr(text)?, text.split_once('/')?);
    if ip.parse::<IpAddr>().is_err() || prefix != length.to_string() {
        Some(PADDED_CIDR)
    } else if is_mapped(address) {
        Some(MAPPED_CIDR)
    } else {
        (bits(address) & !mask(length) != 0).then_some(HOST_BITS)
    }
}

/// Removes the errors about ambiguous values that `old` already has, so that an object from before strict
/// validation stays updatable.
pub(crate) fn tolerate_stored(errors: &mut Errors, old: &Value) {
    let is_ambiguous =
        |error: &FieldError| [PADDED_IP, MAPPED_IP, PADDED_CIDR, MAPPED_CIDR, HOST_BITS].contains(&&*error.detail);
    if !errors.iter().any(is_ambiguous) || !is_strict() {
        return;
    }
    let (mut pending, mut stored) = (vec![old], HashSet::new());
    while let Some(value) = pending.pop() {
        match value {
            // An annotation of Services separates networks with commas.
            Value::String(text) => stored.extend(text.split(',').map(|part| go::quote(part.trim()))),
            Value::Array(items) => pending.extend(items),
            Value::Object(members) => pending.extend(members.values()),
            _ => {}
        }
    }
    let is_stored = |error: &FieldError| error.body().split(": ").nth(1).is_some_and(|value| stored.contains(value));
    errors.retain(|error| !(is_ambiguous(error) && is_stored(error)));
}

/// Returns the wording of the warning about a non-standard value.
fn verdict() -> &'static str {
    if crate::check::is_revised() { "is invalid" } else { "will be considered invalid in a future Kubernetes release" }
}

/// Returns whether [`ip`] accepts an address.
pub(crate) fn is_valid_ip(text: &str) -> bool {
    parse_ip(text).is_some() && (ambiguous_ip(text).is_none() || !is_strict())
}

/// Returns the errors in an address that must be in canonical form.
pub(crate) fn canonical_ip(text: &str) -> Vec<String> {
    let Some(ip) = parse_ip(text) else {
        return vec!["must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)".to_owned()];
    };
    ambiguous_ip(text).map_or_else(|| form(text, &ip.to_string()), |why| vec![why.to_owned()])
}

/// The same for a network.
pub(crate) fn canonical_cidr(text: &str) -> Vec<String> {
    let Some((address, length)) = parse_cidr(text) else {
        return vec!["must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)".to_owned()];
    };
    ambiguous_cidr(text).map_or_else(|| form(text, &format!("{address}/{length}")), |why| vec![why.to_owned()])
}

/// Returns warnings about the addresses in the status of a Service or an Ingress.
pub(crate) fn load_balancer_warnings(object: &Value) -> Vec<String> {
    let mut out = Vec::new();
    let status = Path::ROOT.child("status");
    let balancer = status.child("loadBalancer");
    let at = balancer.child("ingress");
    for (i, ingress) in object.sub("status").sub("loadBalancer").list("ingress").iter().enumerate() {
        ip_warning(ingress.text("ip"), &at.index(i), &mut out);
    }
    out
}

/// Warns about an address in a non-standard form. An unparsable address causes no warning.
pub(crate) fn ip_warning(text: &str, path: &Path<'_>, out: &mut Vec<String>) {
    let Some(ip) = parse_ip(text) else { return };
    let plain = unmapped(ip);
    if text.parse::<IpAddr>().is_err() || is_mapped(ip) {
        let why = verdict();
        out.push(format!("{path}: non-standard IP address {} {why}: use \"{plain}\"", go::quote(text)));
    } else if ip.is_ipv6() && ip.to_string() != text {
        let quoted = go::quote(text);
        out.push(format!("{path}: IPv6 address {quoted} should be in RFC 5952 canonical format (\"{ip}\")"));
    }
}

/// The same for a network, and about bits beyond its prefix.
pub(crate) fn cidr_warning(text: &str, path: &Path<'_>, out: &mut Vec<String>) {
    let Some((address, length)) = parse_cidr(text) else { return };
    let (ip, prefix) = text.split_once('/').unwrap_or_default();
    let (quoted, before) = (go::quote(text), out.len());
    // Go takes a mapped address for one of IPv4, with as many bits less.
    let plain = unmapped(address);
    let (length, width) = match (is_mapped(address), plain) {
        (true, _) => (length.saturating_sub(96), 32),
        (false, IpAddr::V4(_)) => (length, 32),
        (false, IpAddr::V6(_)) => (length, 128),
    };
    let network = network(plain, length);
    if network != plain {
        let should = format!("(should be \"{network}/{length}\" or \"{plain}/{width}\"?)");
        out.push(format!("{path}: CIDR value {quoted} is ambiguous in this context {should}"));
    }
    if ip.parse::<IpAddr>().is_err() || prefix.len() > 1 && prefix.starts_with('0') || is_mapped(address) {
        let why = verdict();
        out.push(format!("{path}: non-standard CIDR value {quoted} {why}: use \"{network}/{length}\""));
    }
    let canonical = format!("{address}/{length}");
    if out.len() == before && address.is_ipv6() && canonical != text {
        out.push(format!("{path}: IPv6 CIDR value {quoted} should be in RFC 5952 canonical format (\"{canonical}\")"));
    }
}

/// The IPv4 address that one of IPv6 stands for, or the address itself.
fn unmapped(ip: IpAddr) -> IpAddr {
    match ip {
        IpAddr::V6(v6) => v6.to_ipv4_mapped().map_or(ip, IpAddr::V4),
        IpAddr::V4(_) => ip,
    }
}

/// The first address of a network.
fn network(ip: IpAddr, length: u8) -> IpAddr {
    let first = bits(ip) & mask(length);
    match ip {
        IpAddr::V4(_) => IpAddr::V4(Ipv4Addr::from(u32::try_from(first >> 96).unwrap_or_default())),
        IpAddr::V6(_) => IpAddr::V6(Ipv6Addr::from(first)),
    }
}

fn is_mapped(ip: IpAddr) -> bool {
    matches!(ip, IpAddr::V6(v6) if v6.to_ipv4_mapped().is_some())
}

fn form(text: &str, canonical: &str) -> Vec<String> {
    if text == canonical { Vec::new() } else { vec![format!("must be in canonical form (\"{canonical}\")")] }
}

/// The bits of an address, those of IPv4 in front.
fn bits(ip: IpAddr) -> u128 {
    match ip {
        IpAddr::V4(ip) => u128::from(u32::from(ip)) << 96,
        IpAddr::V6(ip) => u128::from(ip),
    }
}

fn mask(length: u8) -> u128 {
    if length == 0 { 0 } else { u128::MAX << (128 - u32::from(length)) }
}

/// Whether a network holds an address of the same family.
pub(crate) fn contains((network, length): (IpAddr, u8), address: IpAddr) -> bool {
    network.is_ipv4() == address.is_ipv4() && (bits(network) ^ bits(address)) & mask(length) == 0
}

/// All addresses that begin with the same bits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Network {
    first: IpAddr,
    length: u8,
}

impl Network {
    /// Reads `10.0.0.0/24`; bits of the address beyond the prefix count for nothing.
    pub fn parse(cidr: &str) -> Option<Self> {
        let (address, length) = parse_cidr(cidr)?;
        Some(Network { first: network(address, length), length })
    }

    /// The first address, which is the network's own.
    pub fn first(&self) -> IpAddr {
        self.first
    }

    /// How many bits all addresses begin with.
    pub fn length(&self) -> u8 {
        self.length
    }

    /// Whether services can get an address from it: not the network's own, and of IPv4 not the last one.
    pub fn gives(&self, address: IpAddr) -> bool {
        let is_last = address.is_ipv4() && (bits(address) | mask(self.length)) >> 96 == u128::from(u32::MAX);
        contains((self.first, self.length), address) && address != self.first && !is_last
    }

    /// Whether the two have addresses in common.
    pub fn overlaps(&self, other: &Network) -> bool {
        contains((self.first, self.length.min(other.length)), other.first)
    }

    /// Whether it has all addresses of another.
    pub fn covers(&self, other: &Network) -> bool {
        self.length <= other.length && self.overlaps(other)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn forms_that_are_on_their_way_out_are_named() {
        let path = Path::ROOT.child("a");
        let future = "will be considered invalid in a future Kubernetes release";
        for (text, warning) in [
            ("10.0.0.1", String::new()),
            ("fd00::1", String::new()),
            ("nope", String::new()),
            ("010.0.0.1", format!("a: non-standard IP address \"010.0.0.1\" {future}: use \"10.0.0.1\"")),
            ("::ffff:1.2.3.4", format!("a: non-standard IP address \"::ffff:1.2.3.4\" {future}: use \"1.2.3.4\"")),
            ("FD00::1", "a: IPv6 address \"FD00::1\" should be in RFC 5952 canonical format (\"fd00::1\")".to_owned()),
        ] {
            let mut out = Vec::new();
            ip_warning(text, &path, &mut out);
            assert_eq!(out.concat(), warning, "{text}");
        }
        for (text, warning) in [
            ("10.0.0.0/8", String::new()),
            ("fd00::/64", String::new()),
            (
                "10.0.0.1/8",
                "a: CIDR value \"10.0.0.1/8\" is ambiguous in this context (should be \"10.0.0.0/8\" or \"10.0.0.1/32\"?)"
                    .to_owned(),
            ),
            ("010.0.0.0/8", format!("a: non-standard CIDR value \"010.0.0.0/8\" {future}: use \"10.0.0.0/8\"")),
            (
                "FD00::/64",
                "a: IPv6 CIDR value \"FD00::/64\" should be in RFC 5952 canonical format (\"fd00::/64\")".to_owned(),
            ),
        ] {
            let mut out = Vec::new();
            cidr_warning(text, &path, &mut out);
            assert_eq!(out.concat(), warning, "{text}");
        }
    }

    #[test]
    fn canonical_forms_are_asked_for() {
        for (text, wrong) in [
            ("10.0.0.1", ""),
            ("fd00::1", ""),
            ("nope", "must be a valid IP address, (e.g. 10.9.8.7 or 2001:db8::ffff)"),
            ("010.0.0.1", "must not have leading 0s"),
            ("::ffff:10.0.0.1", "must not be an IPv4-mapped IPv6 address"),
            ("FD00::1", "must be in canonical form (\"fd00::1\")"),
        ] {
            assert_eq!(canonical_ip(text).concat(), wrong, "{text}");
        }
        for (text, wrong) in [
            ("10.0.0.0/24", ""),
            ("fd00::/112", ""),
            ("10.0.0.0", "must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)"),
            ("10.0.0.0/08", "must not have leading 0s in IP or prefix length"),
            ("10.0.0.1/24", "must not have bits set beyond the prefix length"),
            ("FD00::/112", "must be in canonical form (\"fd00::/112\")"),
        ] {
            assert_eq!(canonical_cidr(text).concat(), wrong, "{text}");
        }
    }

    #[test]
    fn networks_give_all_addresses_but_their_ends() {
        for (network, address, gives) in [
            ("10.0.0.0/24", "10.0.0.1", true),
            ("10.0.0.0/24", "10.0.0.0", false),
            ("10.0.0.0/24", "10.0.0.255", false),
            ("10.0.0.0/24", "10.0.1.1", false),
            ("fd00::/120", "fd00::ff", true),
            ("fd00::/120", "fd00::", false),
            ("0.0.0.0/0", "1.2.3.4", true),
            ("::/0", "1.2.3.4", false),
            ("10.0.0.7/32", "10.0.0.7", false),
        ] {
            assert_eq!(Network::parse(network).unwrap().gives(address.parse().unwrap()), gives, "{network} {address}");
        }
        let overlap = |a: &str, b: &str| Network::parse(a).unwrap().overlaps(&Network::parse(b).unwrap());
        assert!(overlap("10.0.0.0/24", "10.0.0.0/8") && overlap("10.0.0.0/8", "10.0.0.0/24"));
        assert!(!overlap("10.0.0.0/24", "10.0.1.0/24") && !overlap("0.0.0.0/0", "::/0"));
    }
}
