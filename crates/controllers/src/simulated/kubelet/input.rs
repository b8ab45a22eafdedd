//! Everything that a decision about a Pod depends on.

use super::script::Script;
use super::sources::Sources;
use crate::simulated::KubeletMode;
use crate::simulated::node_health::Health;
use jiff::Timestamp;
use object::Value;

#[derive(Debug)]
pub(super) struct Input<'p> {
    pub pod: &'p Value,
    pub script: Script,
    pub sources: Sources<'p>,
    pub node: Health,
    pub mode: KubeletMode,
    pub now: Timestamp,
}
