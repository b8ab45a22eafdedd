//! The address ranges of the ServiceCIDRs.

use crate::api::response::Outcome;
use crate::registry::{self, Stored};
use kinds::admission::service_ips::family_of;
use kinds::net::Network;
use object::{Status, Value};
use std::net::{IpAddr, Ipv6Addr};
use std::ops::RangeInclusive;
use store::{ListOptions, Range, Replica};

/// The key prefix of ServiceCIDRs.
pub(crate) const SERVICE_CIDRS: &str = "/registry/servicecidrs/";
/// The ServiceCIDR that every cluster has.
pub(crate) const DEFAULT: &str = "kubernetes";

/// Returns an address as a number. IPv4 addresses are mapped into the IPv6 space.
pub(super) fn to_number(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_ipv6_mapped().into(),
        IpAddr::V6(address) => address.into(),
    }
}

/// Reverses [`to_number`].
pub(super) fn to_address(number: u128) -> IpAddr {
    Ipv6Addr::from(number).to_canonical()
}

/// A CIDR from which cluster IPs are allocated.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Span(Network);

impl Span {
    pub fn parse(cidr: &str) -> Option<Self> {
        Network::parse(cidr).map(Span)
    }

    pub fn family(self) -> &'static str {
        family_of(self.0.first())
    }

    /// Returns the network address, which is never allocated.
    pub fn network(self) -> u128 {
        to_number(self.0.first())
    }

    fn host_mask(self) -> u128 {
        let prefix = u32::from(self.0.length()) + if self.0.first().is_ipv4() { 96 } else { 0 };
        u128::MAX.checked_shr(prefix).unwrap_or(0)
    }

    /// Returns the allocatable addresses: all except the network address and the IPv4 broadcast address.
    pub fn addresses(self) -> RangeInclusive<u128> {
        self.network().saturating_add(1)..=(self.network() | self.host_mask()) - u128::from(self.0.first().is_ipv4())
    }

    /// Returns the start of the dynamic band. The lowest sixteenth of the range, 16 to 256 addresses, is reserved for
    /// static allocation while other addresses are free (KEP 3070).
    pub fn first_chosen(self) -> u128 {
        let reserved = if self.host_mask() < 16 { 0 } else { (self.host_mask() / 16 + 1).clamp(16, 256) };
        self.network().saturating_add(1 + reserved)
    }

    /// Returns whether an address is allocatable.
    pub fn holds(self, address: u128) -> bool {
        self.addresses().contains(&address)
    }
}

impl std::fmt::Display for Span {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.0.first(), self.0.length())
    }
}

/// The ranges that may be given from, that of the cluster first, the others by name.
pub(super) fn ready(replica: &Replica) -> Outcome<Vec<Span>> {
    let page = replica.list(&Range::prefix(SERVICE_CIDRS), &ListOptions::default());
    let objects = page.map_err(registry::read_failure)?.entries.into_iter().map(|entry| Stored::read(entry.value));
    let mut ranges: Vec<Value> = objects.flatten().map(|stored| stored.value(0)).filter(is_ready).collect();
    ranges.sort_by_key(|range| range.name() != DEFAULT);
    Ok(ranges.iter().flat_map(cidrs).filter_map(Span::parse).collect())
}

/// The ranges of a ServiceCIDR.
pub(crate) fn cidrs(range: &Value) -> impl Iterator<Item = &str> {
    range.at(&["spec", "cidrs"]).and_then(Value::as_array).unwrap_or_default().iter().filter_map(Value::as_str)
}

/// A ServiceCIDR without a condition is taken to be ready: its controller may not run.
fn is_ready(range: &Value) -> bool {
    let conditions = range.at(&["status", "conditions"]).and_then(Value::as_array).unwrap_or_default();
    let ready = conditions.iter().find(|c| c.str_at(&["type"]) == Some("Ready"));
    range.meta_str("deletionTimestamp").is_empty() && ready.is_none_or(|c| c.str_at(&["status"]) == Some("True"))
}

/// Chooses a free number, from `first` onwards if possible.
pub(super) fn choose(range: RangeInclusive<u128>, first: u128, used: impl Fn(u128) -> bool) -> Outcome<Option<u128>> {
    let (start, end) = range.into_inner();
    let first = first.max(start);
    if first > end {
        return Ok((start..=end).find(|n| !used(*n)));
    }
    let mut random = [0u8; 16];
    getrandom::fill(&mut random).map_err(Status::internal)?;
    let begin = first + u128::from_le_bytes(random) % (end - first + 1);
    Ok((begin..=end).chain(first..begin).chain(start..first).find(|n| !used(*n)))
}

/// Returns a free node port. The lowest thirty-second of the range, 16 to 128 ports, is used last (KEP 3668).
pub(super) fn choose_port(range: &RangeInclusive<u32>, used: impl Fn(u32) -> bool) -> Outcome<Option<u32>> {
    let (start, end) = (u128::from(*range.start()), u128::from(*range.end()));
    let reserved = ((end - start + 1) / 32).clamp(16, 128);
    let port = choose(start..=end, start + reserved, |port| u32::try_from(port).map_or(true, &used))?;
    Ok(port.and_then(|port| port.try_into().ok()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn range_ends_and_the_static_band_are_reserved() {
        for (cidr, addresses, chosen) in [
            ("10.0.0.0/24", "10.0.0.1..10.0.0.254", "10.0.0.17"),
            ("10.0.0.0/28", "10.0.0.1..10.0.0.14", "10.0.0.1"),
            ("10.0.0.0/27", "10.0.0.1..10.0.0.30", "10.0.0.17"),
            ("10.96.0.0/12", "10.96.0.1..10.111.255.254", "10.96.1.1"),
            ("0.0.0.0/0", "0.0.0.1..255.255.255.254", "0.0.1.1"),
            ("fd00::/112", "fd00::1..fd00::ffff", "fd00::101"),
            ("::/0", "::1..ffff:ffff:ffff:ffff:ffff:ffff:ffff:ffff", "::101"),
            ("10.0.0.7/24", "10.0.0.1..10.0.0.254", "10.0.0.17"),
        ] {
            let span = Span::parse(cidr).unwrap();
            let (first, last) = span.addresses().into_inner();
            assert_eq!(format!("{}..{}", to_address(first), to_address(last)), addresses, "{cidr}");
            assert_eq!(to_address(span.first_chosen()).to_string(), chosen, "{cidr}");
        }
        for cidr in ["10.0.0.4/31", "10.0.0.4/32", "255.255.255.255/32"] {
            assert!(Span::parse(cidr).unwrap().addresses().is_empty(), "{cidr}");
        }
        for cidr in ["10.0.0.0", "10.0.0.0/33", "x/8"] {
            assert_eq!(Span::parse(cidr), None, "{cidr}");
        }
    }

    #[test]
    fn numbers_before_the_first_are_chosen_last() {
        assert_eq!(choose(1..=4, 3, |n| n > 3).ok().flatten(), Some(3));
        assert!(matches!(choose(1..=4, 3, |n| n > 2), Ok(Some(1 | 2))));
        assert!(matches!(choose(1..=4, 3, |_| true), Ok(None)));
        assert!(matches!(choose(RangeInclusive::new(5, 3), 6, |_| false), Ok(None)));
    }
}
