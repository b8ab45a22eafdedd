//! The IP addresses of Pods.

use super::status::SANDBOX;
use crate::simulated::nodes;
use apiserver::internal::simulated::POD_NETWORK;
use kinds::read::Read;
use object::{Value, map};
use std::collections::HashMap;
use std::collections::hash_map::Entry;
use std::net::Ipv4Addr;

/// The first two addresses stand for the network and its gateway.
const FIRST: Ipv4Addr = Ipv4Addr::from_bits(POD_NETWORK.0.to_bits() + 2);
const COUNT: u32 = POD_NETWORK.1 - 2;

/// The addresses in use.
#[derive(Debug, Default)]
pub(super) struct Addresses {
    /// The UID of the Pod that has each address.
    owners: HashMap<String, String>,
    next: u32,
}

impl Addresses {
    /// Marks the address of a stored Pod as used. As on a real node, a finished Pod releases its address.
    pub fn observe(&mut self, pod: &Value) {
        let address = pod.sub("status").text("podIP");
        if crate::pods::is_terminal(pod) {
            self.release(pod);
        } else if !address.is_empty() && !self.owners.contains_key(address) {
            self.owners.insert(address.to_owned(), pod.meta_str("uid").to_owned());
        }
    }

    /// Releases the address in the status of a Pod, unless another Pod has it by now.
    pub fn release(&mut self, pod: &Value) {
        let address = pod.sub("status").text("podIP");
        if self.owners.get(address).is_some_and(|owner| owner == pod.meta_str("uid")) {
            self.owners.remove(address);
        }
    }

    /// Sets the node's address in a Pod, and its own once it has a sandbox. Returns whether it allocated one.
    pub fn assign(&mut self, pod: &mut Value) -> bool {
        let host = nodes::address(pod.sub("spec").text("nodeName"));
        set(pod, "hostIP", "hostIPs", &host);
        let has_sandbox = crate::pods::condition(pod, SANDBOX).is_some_and(|c| c.text("status") == "True");
        if !has_sandbox || !pod.sub("status").text("podIP").is_empty() {
            return false;
        }
        let is_shared = pod.sub("spec").flag("hostNetwork");
        let address = if is_shared { host } else { self.allocate(pod.meta_str("uid")) };
        set(pod, "podIP", "podIPs", &address);
        !is_shared
    }

    /// Returns an unused address, or the first one if all are in use.
    fn allocate(&mut self, uid: &str) -> String {
        for _ in 0..COUNT {
            let address = Ipv4Addr::from(u32::from(FIRST) + self.next % COUNT).to_string();
            self.next = self.next.wrapping_add(1);
            if let Entry::Vacant(entry) = self.owners.entry(address.clone()) {
                entry.insert(uid.to_owned());
                return address;
            }
        }
        FIRST.to_string()
    }
}

fn set(pod: &mut Value, field: &str, list: &str, address: &str) {
    pod.set_at(&["status", field], address.into());
    pod.set_at(&["status", list], vec![map! { "ip" => address }].into());
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_address_of_a_finished_pod_passes_to_one_other_pod() {
        let first = FIRST.to_string();
        let pod = |phase: &str| -> Value {
            let status = map! { "phase" => phase, "podIP" => first.as_str() };
            map! { "metadata" => map! { "uid" => "old" }, "status" => status }.into()
        };
        let after_wrapping = |addresses: &mut Addresses, uid: &str| {
            addresses.next = 0;
            addresses.allocate(uid)
        };
        let mut addresses = Addresses::default();
        addresses.observe(&pod("Running"));
        assert_ne!(after_wrapping(&mut addresses, "a"), first);
        addresses.observe(&pod("Succeeded"));
        assert_eq!(after_wrapping(&mut addresses, "b"), first);
        addresses.release(&pod("Succeeded"));
        assert_ne!(after_wrapping(&mut addresses, "c"), first);
    }
}
