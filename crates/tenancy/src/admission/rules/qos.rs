//! `enforce.workloads.qosClasses`.

use super::evaluation::Property;
use super::{Check, Write};
use object::Value;

const QOS: Property<String> = Property::listed("QoS class", "ForbiddenQoSClass", "QoS classes");

/// The API server computes `status.qosClass` before validating admission.
pub(super) fn validate(write: &Write<'_>, pod: &Value) -> Check {
    let class = pod.str_at(&["status", "qosClass"]).unwrap_or("BestEffort");
    write.evaluate(&QOS, class, "status.qosClass", |rule| &rule.workloads.qos_classes).map(drop)
}
