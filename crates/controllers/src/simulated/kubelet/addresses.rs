//! The IP addresses of Pods.

use super::status::SANDBOX;
use crate::simulated::nodes;
use kinds::read::Read;
use object::{Value, map};
use std::collections::HashSet;
use std::net::Ipv4Addr;

const FIRST: Ipv4Addr = Ipv4Addr::new(10, 244, 0, 2);
const COUNT: u32 = 1 << 18;

/// The addresses in use.
#[derive(Debug, Default)]
pub(super) struct Addresses {
    used: HashSet<String>,
    next: u32,
}

impl Addresses {
    /// Marks the address of a stored Pod as used.
    pub fn observe(&mut self, pod: &Value) {
        let address = pod.sub("status").text("podIP");
        if !address.is_empty() && !self.used.contains(address) {
            self.used.insert(address.to_owned());
        }
    }

    pub fn release(&mut self, pod: &Value) {
        self.used.remove(pod.sub("status").text("podIP"));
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
        set(pod, "podIP", "podIPs", &if is_shared { host } else { self.allocate() });
        !is_shared
    }

    /// Returns an unused address, or the first one if all are in use.
    fn allocate(&mut self) -> String {
        for _ in 0..COUNT {
            let address = Ipv4Addr::from(u32::from(FIRST) + self.next % COUNT).to_string();
            self.next = self.next.wrapping_add(1);
            if self.used.insert(address.clone()) {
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
