//! The labels and annotations of simulated workloads that both the server and the controllers read.

use kinds::quantity::Quantity;
use object::Value;
use std::net::{IpAddr, Ipv4Addr};
use std::str::FromStr;

/// The prefix of the annotations that script a simulated Pod.
pub const DOMAIN: &str = "simulated.stanchion.dev";
/// The label of a simulated node.
pub const NODE_LABEL: &str = "simulated.stanchion.dev/node";
/// The name of the annotation with a container's log.
pub const LOG: &str = "log";
/// The name of the annotation with the log of a container's previous run.
pub const PREVIOUS_LOG: &str = "previous-log";
/// The name of the annotation with a container's resource usage.
pub const USAGE: &str = "usage";
/// The container runtime that a simulated node reports.
pub const RUNTIME: &str = "simulated://1";
/// The first address of the range of simulated Pods, and the size of that range.
pub const POD_NETWORK: (Ipv4Addr, u32) = (Ipv4Addr::new(10, 244, 0, 0), (1 << 18) + 2);
/// The first two bytes of the addresses of simulated nodes.
pub const NODE_NETWORK: [u8; 2] = [198, 51];

/// Returns whether a node is simulated.
pub fn is_simulated(node: &Value) -> bool {
    node.label(NODE_LABEL).is_some()
}

/// Returns whether a node is simulated, or was until it lost its label.
pub(crate) fn was_simulated(node: &Value) -> bool {
    is_simulated(node) || node.str_at(&["status", "nodeInfo", "containerRuntimeVersion"]) == Some(RUNTIME)
}

/// Returns whether the simulation assigns an address to Pods or nodes. A user must have set any other one.
pub(crate) fn can_be_invented(address: IpAddr) -> bool {
    let (IpAddr::V4(address), (first, count)) = (address, POD_NETWORK) else { return false };
    address.to_bits().wrapping_sub(first.to_bits()) < count || address.octets().starts_with(&NODE_NETWORK)
}

/// Returns a container's own annotation, or else the one for the whole Pod.
pub fn annotation<'p>(pod: &'p Value, name: &str, container: &str) -> Option<&'p str> {
    pod.annotation(&format!("{DOMAIN}/{name}.{container}")).or_else(|| pod.annotation(&format!("{DOMAIN}/{name}")))
}

/// The resources that a container or a node uses.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// Thousandths of a CPU.
    pub millicores: i64,
    /// Bytes of memory.
    pub bytes: i64,
}

/// The error for a text that is not a [`Usage`].
#[derive(Debug, thiserror::Error)]
#[error("{0:?} is not a usage, such as \"cpu=250m,memory=64Mi\"")]
pub struct InvalidUsage(String);

impl FromStr for Usage {
    type Err = InvalidUsage;

    fn from_str(text: &str) -> Result<Self, InvalidUsage> {
        let invalid = || InvalidUsage(text.to_owned());
        let mut usage = Usage::default();
        for entry in text.split(',') {
            let (resource, amount) = entry.split_once('=').ok_or_else(invalid)?;
            let amount = Quantity::parse(amount.trim()).ok().filter(|it| it.sign().is_ge()).ok_or_else(invalid)?;
            match resource.trim() {
                "cpu" => usage.millicores = amount.milli_value(),
                "memory" => usage.bytes = amount.value(),
                _ => return Err(invalid()),
            }
        }
        Ok(usage)
    }
}
