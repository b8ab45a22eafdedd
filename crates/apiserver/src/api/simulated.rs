//! The labels and annotations of simulated workloads that both the server and the controllers read.

use object::Value;

/// The prefix of the annotations that script a simulated Pod.
pub const DOMAIN: &str = "simulated.stanchion.dev";
/// The label of a simulated node.
pub const NODE_LABEL: &str = "simulated.stanchion.dev/node";
/// The name of the annotation with a container's log.
pub const LOG: &str = "log";
/// The name of the annotation with the log of a container's previous run.
pub const PREVIOUS_LOG: &str = "previous-log";

/// Returns whether a node is simulated.
pub fn is_simulated(node: &Value) -> bool {
    node.label(NODE_LABEL).is_some()
}

/// Returns a container's own annotation, or else the one for the whole Pod.
pub(crate) fn annotation<'p>(pod: &'p Value, name: &str, container: &str) -> Option<&'p str> {
    pod.annotation(&format!("{DOMAIN}/{name}.{container}")).or_else(|| pod.annotation(&format!("{DOMAIN}/{name}")))
}
