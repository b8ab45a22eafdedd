//! Allocation of cluster IPs and node ports. Requested values are checked, and the others are chosen.
//!
//! Addresses come from the [`ranges`] of the ServiceCIDRs. The values in use are read from the Services themselves
//! ([`taken`]), so none can leak. An IPAddress that a user created also reserves its address. A lock serializes the
//! allocations of this server. If another server allocates first, the store rejects the write ([`store::Claim`]) and
//! the allocation is repeated.

pub(crate) mod ranges;
mod taken;
mod wanted;

pub(crate) use taken::Allocated;

use super::Services;
use crate::api::response::{Failure, Outcome};
use crate::registry;
use crate::registry::catalogue::Resource;
use crate::rest::hooks::Reservation;
use kinds::admission::service_ips;
use kinds::read::Read;
use object::field::{FieldError, Path};
use object::status::Qualified;
use object::{Status, Value};
use ranges::{Span, choose, choose_port};
use std::collections::{HashMap, HashSet};
use std::ops::RangeInclusive;
use store::{Claim, ListOptions, Range, Replica};
use taken::Used;
use tokio::sync::OwnedMutexGuard;
use wanted::Wanted;

/// The key prefix of Services.
pub(crate) const SERVICES: &str = "/registry/services/";
/// The key prefix of IPAddresses.
pub(crate) const ADDRESSES: &str = "/registry/ipaddresses/";

/// The first of the ports that a dry run reports. Upstream does not search for a free one.
const DRY_PORT: u32 = 32768;

/// An allocation in progress, which holds the lock once it has read the values in use.
#[derive(Debug, Default)]
pub(crate) struct Allocation(Option<Lock>);

#[derive(Debug)]
struct Lock {
    taken: OwnedMutexGuard<Allocated>,
    claim: Option<Claim>,
}

/// The name of the claim in the store.
const CLAIM: &str = "services";

/// The write for which values are allocated.
pub(crate) struct AllocationRequest<'a> {
    pub services: &'a Services,
    /// The resource.
    pub resource: &'a Resource,
    /// The stored object, if any.
    pub old: Option<&'a Value>,
    /// Whether the request is a dry run, which searches for no free value.
    pub dry_run: bool,
}

impl Allocation {
    /// Allocates the addresses and node ports that a valid Service needs.
    pub async fn complete(&mut self, request: &AllocationRequest<'_>, service: &mut Value) -> Outcome<()> {
        let wanted = Wanted::of(service, request.old);
        if wanted.is_nothing() { Ok(()) } else { self.allocate(request, service, &wanted).await }
    }

    /// Takes the lock unless it is held, and reads the values in use.
    async fn take(&mut self, request: &AllocationRequest<'_>) -> Outcome<&mut Lock> {
        let store = &*request.services.registry.store;
        let mut lock = match self.0.take() {
            Some(lock) => lock,
            None => {
                let taken = request.services.taken.clone().lock_owned().await;
                // A dry run needs no claim.
                let claim =
                    if request.dry_run { None } else { store.claim(CLAIM).await.map_err(registry::read_failure)? };
                Lock { taken, claim }
            }
        };
        let page = store.list(&Range::prefix(SERVICES), ListOptions::default()).await;
        lock.taken.refresh(page.map_err(registry::read_failure)?.entries);
        Ok(self.0.insert(lock))
    }

    async fn allocate(&mut self, request: &AllocationRequest<'_>, service: &mut Value, wanted: &Wanted) -> Outcome<()> {
        let store = &*request.services.registry.store;
        let lock = self.take(request).await?;
        let own = registry::key(request.resource, service.namespace(), service.name());
        let mut used = lock.taken.without(request.old.is_some().then_some(&*own));
        let mut ranges = Vec::new();
        if !wanted.addresses.is_empty() {
            // The replica is as new as the Services that were just listed, so the store is not read again.
            ranges = ranges::ready(store.replica())?;
            used.more = reserved_addresses(store.replica())?;
            used.more.insert(ranges::to_number(request.services.cidrs.api_server_ip()));
        }
        let updates = request.old.is_some();
        let ports = &request.services.node_ports.0;
        Chooser { ports, ranges: &ranges, used: &used, dry_run: request.dry_run, updates }.complete(service, wanted)
    }

    /// Returns 409 if a Service has the address, because the server is about to create its IPAddress.
    pub async fn check_unallocated(&mut self, request: &AllocationRequest<'_>, address: &Value) -> Outcome<()> {
        let Some(wanted) = number(address.name()) else { return Ok(()) };
        let lock = self.take(request).await?;
        if lock.taken.has_address(wanted) {
            return Err(Status::already_exists(request.resource.qualified(), address.name()).into());
        }
        Ok(())
    }

    /// Returns the reservation to hold until the object is stored.
    pub fn into_reservation(self) -> Reservation {
        self.0.map_or_else(Reservation::default, |lock| Reservation::new(lock.claim, lock.taken))
    }
}

/// Returns the addresses of all IPAddresses.
fn reserved_addresses(replica: &Replica) -> Outcome<HashSet<u128>> {
    let page = replica.list(&Range::prefix(ADDRESSES), &ListOptions::default()).map_err(registry::read_failure)?;
    Ok(page.entries.iter().filter_map(|entry| number(entry.key.strip_prefix(ADDRESSES)?)).collect())
}

fn ports(service: &Value) -> impl Iterator<Item = &Value> {
    service.at(&["spec", "ports"]).and_then(Value::as_array).unwrap_or_default().iter()
}

fn node_port(port: &Value) -> i64 {
    port.get("nodePort").and_then(Value::as_int).unwrap_or(0)
}

fn number(address: &str) -> Option<u128> {
    service_ips::parse(address).map(ranges::to_number)
}

/// Chooses the addresses and ports of a Service.
struct Chooser<'a> {
    ports: &'a RangeInclusive<u32>,
    ranges: &'a [Span],
    used: &'a Used<'a>,
    dry_run: bool,
    /// Whether the Service exists. As upstream, its new ports then share no node port with the existing ones.
    updates: bool,
}

impl Chooser<'_> {
    fn complete(&self, service: &mut Value, wanted: &Wanted) -> Outcome<()> {
        for index in &wanted.addresses {
            let family = service.sub("spec").strings("ipFamilies").get(*index).copied().unwrap_or("IPv4");
            let ranges: Vec<Span> = self.ranges.iter().copied().filter(|range| range.family() == family).collect();
            Chooser { ranges: &ranges, ..*self }.complete_address(service, *index)?;
        }
        self.complete_ports(service, wanted)
    }

    /// Validates the requested cluster IP at an index, or allocates it if none is requested.
    fn complete_address(&self, service: &mut Value, index: usize) -> Outcome<()> {
        let mut all: Vec<String> = service.sub("spec").strings("clusterIPs").into_iter().map(str::to_owned).collect();
        if let Some(address) = all.get(index) {
            let Some(why) = self.address_error(address) else { return Ok(()) };
            let why = format!("failed to allocate IP {address}: {why}");
            return Err(invalid(
                service,
                FieldError::invalid(&Path::ROOT.child("spec").child("clusterIPs"), &all[..], why),
            ));
        }
        let free =
            self.free_address()?.ok_or_else(|| Status::internal("failed to allocate a serviceIP: range is full"))?;
        all.push(ranges::to_address(free).to_string());
        service.set_at(&["spec", "clusterIP"], all[0].as_str().into());
        service.set_at(&["spec", "clusterIPs"], all.into());
        Ok(())
    }

    /// Returns why a requested node port cannot be allocated.
    fn port_error(&self, port: Option<u32>, used: impl Fn(u32) -> bool) -> Option<String> {
        let (first, last) = (self.ports.start(), self.ports.end());
        match port.filter(|port| self.ports.contains(port)) {
            Some(port) => used(port).then(|| "provided port is already allocated".to_owned()),
            None => {
                Some(format!("provided port is not in the valid range. The range of valid ports is {first}-{last}"))
            }
        }
    }

    /// Returns why a requested address cannot be allocated.
    fn address_error(&self, address: &str) -> Option<String> {
        let number = number(address);
        let is_held = number.is_some_and(|n| self.ranges.iter().any(|range| range.holds(n)));
        match (number, self.ranges.first()) {
            (Some(n), _) if is_held => {
                let taken = !self.dry_run && self.used.address(n);
                taken.then(|| "provided IP is already allocated".to_owned())
            }
            // Upstream then checks a single range.
            (_, Some(range)) if self.dry_run => Some(format!(
                "the provided IP ({address}) is not in the valid range. The range of valid IPs is {range}"
            )),
            _ => Some("the provided network does not match the current range".to_owned()),
        }
    }

    /// Chooses a free address. As upstream, a dry run does not search for one.
    fn free_address(&self) -> Outcome<Option<u128>> {
        if self.dry_run {
            return Ok(self.ranges.first().map(|range| range.network()));
        }
        for range in self.ranges {
            let free = choose(range.addresses(), range.first_chosen(), |n| self.used.address(n))?;
            if free.is_some() {
                return Ok(free);
            }
        }
        Ok(None)
    }

    fn complete_ports(&self, service: &mut Value, wanted: &Wanted) -> Outcome<()> {
        let root = Path::ROOT;
        let spec = root.child("spec");
        let mut dry_ports = DRY_PORT..;
        let mut free_port = |own: &Own| match self.dry_run {
            true => Ok(dry_ports.next()),
            false => choose_port(self.ports, |port| self.used.port(port) || own.has(port)),
        };
        let full = || Status::internal("failed to allocate a nodePort: range is full");
        let mut own = Own::of(service);
        if own.lacking(&wanted.ports, self.updates) > self.ports.clone().count() {
            return Err(full().into());
        }
        let mut given: HashSet<u32> = HashSet::new();
        for index in &wanted.ports {
            let Some((port, number)) = own.ports.get(*index).copied() else { continue };
            let taken = match u32::try_from(number) {
                Ok(0) => port.filter(|_| !self.updates).and_then(|port| own.of_sibling(port)),
                requested => {
                    // Ports of the service itself that differ in their protocol share one.
                    let why = self.port_error(requested.ok(), |port| self.used.port(port) || given.contains(&port));
                    let shares = own.places.get(&number).is_some_and(|first| first < index);
                    if let Some(why) = why.filter(|_| !shares) {
                        let (list, at) = (spec.child("ports"), "nodePort");
                        let item = list.index(*index);
                        let error = FieldError::invalid(&item.child(at), number, why);
                        return Err(invalid(service, error));
                    }
                    requested.ok()
                }
            };
            // Skip the node ports that later ports request.
            let number = taken.map(Some).map_or_else(|| free_port(&own), Ok)?.ok_or_else(full)?;
            given.insert(number);
            own.note(*index, i64::from(number));
            let list = service.get_mut("spec").and_then(|s| s.get_mut("ports"));
            if let Some(Value::Array(list)) = list
                && let Some(port) = list.get_mut(*index)
            {
                port.set_at(&["nodePort"], Value::Int(i64::from(number)));
            }
        }
        let Some(requested) = wanted.health else { return Ok(()) };
        if requested == 0 {
            let free = free_port(&own)?.ok_or_else(full)?;
            service.set_at(&["spec", "healthCheckNodePort"], Value::Int(i64::from(free)));
        } else if let Some(why) =
            self.port_error(u32::try_from(requested).ok(), |port| self.used.port(port) || own.has(port))
        {
            let why = format!("failed to allocate requested HealthCheck NodePort {requested}: {why}");
            return Err(Status::internal(why).into());
        }
        Ok(())
    }
}

/// The ports of a Service, with the node ports that they have or request.
#[derive(Debug, Default)]
struct Own {
    /// Number and node port of each, which is 0 when it has none.
    ports: Vec<(Option<i64>, i64)>,
    /// The place of the first that has a node port.
    places: HashMap<i64, usize>,
    /// By their numbers the place of the first that has any node port, and that one.
    siblings: HashMap<i64, (usize, i64)>,
}

impl Own {
    fn of(service: &Value) -> Self {
        let number = |port: &Value| port.get("port").and_then(Value::as_int);
        let mut own = Own { ports: ports(service).map(|p| (number(p), node_port(p))).collect(), ..Own::default() };
        for index in 0..own.ports.len() {
            if let Some((_, held)) = own.ports.get(index).copied().filter(|(_, held)| *held != 0) {
                own.note(index, held);
            }
        }
        own
    }

    /// Records the node port of the port at an index.
    fn note(&mut self, index: usize, held: i64) {
        let Some((port, before)) = self.ports.get_mut(index) else { return };
        *before = held;
        let place = self.places.entry(held).or_insert(index);
        *place = index.min(*place);
        if let Some(port) = *port {
            let first = self.siblings.entry(port).or_insert((index, held));
            *first = (index, held).min(*first);
        }
    }

    fn has(&self, held: u32) -> bool {
        self.places.contains_key(&held.into())
    }

    /// The node port of another port of the service with the same number, of another protocol.
    fn of_sibling(&self, port: i64) -> Option<u32> {
        self.siblings.get(&port).and_then(|(_, held)| u32::try_from(*held).ok())
    }

    /// How many node ports have to be found for the ports at some places; `each` is whether none is shared.
    fn lacking(&self, places: &[usize], each: bool) -> usize {
        let lack = places.iter().filter_map(|index| self.ports.get(*index)).filter(|(_, held)| *held == 0);
        if each {
            return lack.count();
        }
        let numbers: HashSet<i64> = lack.filter_map(|(port, _)| *port).collect();
        numbers.iter().filter(|port| !self.siblings.contains_key(port)).count()
    }
}

fn invalid(service: &Value, error: FieldError) -> Failure {
    Status::invalid(Qualified { group: "", name: "Service" }, service.name(), &[error]).into()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    fn value(text: &str) -> Value {
        json::parse(text.as_bytes()).unwrap()
    }

    /// Allocates for a Service from the given ranges, beside another Service.
    fn from_ranges(ranges: &[&str], service: &str, other: &str, dry_run: bool) -> Result<Value, String> {
        let mut service = value(service);
        let taken = Allocated::default().with("other", &value(other));
        let wanted = Wanted::of(&service, None);
        let ranges: Vec<Span> = ranges.iter().filter_map(|cidr| Span::parse(cidr)).collect();
        let used = taken.without(None);
        match (Chooser { ports: &(30000..=32767), ranges: &ranges, used: &used, dry_run, updates: false })
            .complete(&mut service, &wanted)
        {
            Ok(()) => Ok(service),
            Err(Failure::Status(status)) => Err(status.message),
            Err(_) => Err(String::new()),
        }
    }

    fn allocated(service: &str, other: &str) -> Result<Value, String> {
        from_ranges(&["10.0.0.0/24"], service, other, false)
    }

    #[test]
    fn missing_values_are_allocated() {
        let service = r#"{"spec":{"type":"NodePort","ports":[{"port":53,"protocol":"TCP"},{"port":53,"protocol":"UDP"},{"port":80}]}}"#;
        let service = allocated(service, "{}").unwrap();
        let address = number(service.str_at(&["spec", "clusterIP"]).unwrap()).unwrap();
        assert!((0xffff_0a00_0011..=0xffff_0a00_00fe).contains(&address));
        let ports: Vec<i64> = ports(&service).map(node_port).collect();
        assert_eq!(ports[0], ports[1]);
        assert_ne!(ports[0], ports[2]);
        assert!(ports.iter().all(|p| (30086..=32767).contains(p)));
    }

    #[test]
    fn added_ports_share_no_node_port() {
        let mut service = value(
            r#"{"spec":{"type":"NodePort","clusterIP":"None","ports":[{"port":53,"nodePort":30002},{"port":53}]}}"#,
        );
        let taken = Allocated::default();
        let used = taken.without(None);
        let wanted = Wanted::of(&service, Some(&value(r#"{"spec":{"ports":[{"nodePort":30002}]}}"#)));
        let chooser = Chooser { ports: &(30000..=32767), ranges: &[], used: &used, dry_run: false, updates: true };
        assert!(chooser.complete(&mut service, &wanted).is_ok());
        let ports: Vec<i64> = ports(&service).map(node_port).collect();
        assert!(ports[0] == 30002 && ports[1] != 30002 && ports[1] != 0, "{ports:?}");
    }

    #[test]
    fn a_dry_run_gets_values_without_a_search() {
        let service = r#"{"spec":{"type":"NodePort","ports":[{"port":1},{"port":2}]}}"#;
        let service = from_ranges(&["10.0.0.0/24"], service, "{}", true).unwrap();
        assert_eq!(service.str_at(&["spec", "clusterIP"]), Some("10.0.0.0"));
        assert_eq!(ports(&service).map(node_port).collect::<Vec<_>>(), [32768, 32769]);
    }

    #[test]
    fn requested_values_must_be_free_and_in_range() {
        let used = r#"{"spec":{"clusterIPs":["10.0.0.9"],"ports":[{"nodePort":30001}]}}"#;
        let requests = |address: &str| {
            format!(r#"{{"spec":{{"type":"ClusterIP","clusterIP":"{address}","clusterIPs":["{address}"]}}}}"#)
        };
        let (one, two): (&[&str], &[&str]) = (&["10.0.0.0/24"], &["10.0.0.0/24", "10.1.0.0/28"]);
        const NETWORK: &str = "the provided network does not match the current range";
        const TAKEN: &str = "provided IP is already allocated";
        const DRY: &str = "the provided IP (10.2.0.9) is not in the valid range. The range of valid IPs is 10.0.0.0/24";
        for (ranges, address, dry_run, why) in [
            (one, "10.0.0.9", false, TAKEN),
            (one, "10.0.0.8", false, ""),
            (one, "10.0.0.9", true, ""),
            (one, "10.1.0.9", false, NETWORK),
            (two, "10.1.0.9", false, ""),
            (two, "10.1.0.15", false, NETWORK),
            (two, "10.2.0.9", true, DRY),
            (one, "10.0.0.0", false, NETWORK),
            (&[], "10.0.0.8", false, NETWORK),
        ] {
            let wrong = from_ranges(ranges, &requests(address), used, dry_run).err().unwrap_or_default();
            let start = format!("Invalid value: []string{{\"{address}\"}}: failed to allocate IP {address}: ");
            assert_eq!(wrong.split_once(&start).map_or("", |(_, why)| why), why, "{address}: {wrong}");
        }
        let port = r#"{"spec":{"type":"NodePort","clusterIP":"None","ports":[{"port":1,"nodePort":30001}]}}"#;
        assert!(allocated(port, used).unwrap_err().ends_with("provided port is already allocated"));
    }

    #[test]
    fn equal_ports_share_a_node_port_and_ranges_run_out() {
        let service = r#"{"spec":{"type":"NodePort","clusterIP":"None","ports":[{"port":53},{"port":53,"nodePort":30002},
            {"port":53,"nodePort":30001},{"port":80,"nodePort":30001},{"port":80}]}}"#;
        let service = allocated(service, "{}").unwrap();
        assert_eq!(ports(&service).map(node_port).collect::<Vec<_>>(), [30002, 30002, 30001, 30001, 30001]);
        for dry_run in [false, true] {
            for (count, fits) in [(2768, true), (2769, false), (60_000, false)] {
                let all: Vec<String> =
                    (1..=count).map(|port| format!(r#"{{"port":{port}}},{{"port":{port}}}"#)).collect();
                let service =
                    format!(r#"{{"spec":{{"type":"NodePort","clusterIP":"None","ports":[{}]}}}}"#, all.join(","));
                let got = from_ranges(&[], &service, "{}", dry_run).map(|_| ());
                let full = "Internal error occurred: failed to allocate a nodePort: range is full";
                assert_eq!(got, if fits { Ok(()) } else { Err(full.to_owned()) }, "{count} {dry_run}");
            }
        }
    }

    #[test]
    fn a_range_is_used_when_those_before_it_are_full() {
        let service = r#"{"spec":{"type":"ClusterIP"}}"#;
        let other = r#"{"spec":{"clusterIPs":["10.0.0.1","10.0.0.2"]}}"#;
        let got = |ranges: &[&str]| {
            let got = from_ranges(ranges, service, other, false)?;
            Ok(got.str_at(&["spec", "clusterIP"]).unwrap_or_default().to_owned())
        };
        assert_eq!(got(&["10.0.0.0/30", "fd00::/108", "10.9.0.4/30"]).map(|a| a.starts_with("10.9.0.")), Ok(true));
        let full = "Internal error occurred: failed to allocate a serviceIP: range is full";
        for ranges in [&["10.0.0.0/30"][..], &[], &["10.9.0.0/31"]] {
            assert_eq!(got(ranges), Err(full.to_owned()));
        }
    }
}
