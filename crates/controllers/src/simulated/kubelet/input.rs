//! Everything that a decision about a Pod depends on.

use super::admission::Rejection;
use super::claims::Problem;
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
    /// Why the Pod's claims cannot be used.
    pub claim_problems: Vec<Problem>,
    pub node: Health,
    pub mode: KubeletMode,
    /// Why the node rejects the Pod, if it has not accepted it yet.
    pub rejection: Option<Rejection>,
    /// Whether `subPathExpr` is validated, which release 0.4 did not do.
    pub checks_sub_paths: bool,
    pub now: Timestamp,
}
