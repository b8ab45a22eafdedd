//! `enforce.workloads.schedulers`.

use super::evaluation::Property;
use super::{Check, Write};
use kinds::read::Read;
use object::Value;

const SCHEDULER: Property = Property::matched("scheduler", "ForbiddenScheduler", "schedulers");

pub(super) fn validate(write: &Write<'_>, pod: &Value) -> Check {
    let name = pod.sub("spec").text("schedulerName").trim();
    write.evaluate(&SCHEDULER, name, "spec.schedulerName", |rule| rule.sub("workloads").list("schedulers")).map(drop)
}
