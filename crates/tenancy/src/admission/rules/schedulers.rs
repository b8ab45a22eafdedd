//! `enforce.workloads.schedulers`.

use super::evaluation::Property;
use super::{Check, Write};
use crate::api::matching::Matcher;
use crate::api::objects::PodSpec;

const SCHEDULER: Property<Matcher> = Property::matched("scheduler", "ForbiddenScheduler", "schedulers");

pub(super) fn validate(write: &Write<'_>, pod: &PodSpec<'_>) -> Check {
    let name = pod.scheduler_name.trim();
    write.evaluate(&SCHEDULER, name, "spec.schedulerName", |rule| &rule.workloads.schedulers).map(drop)
}
