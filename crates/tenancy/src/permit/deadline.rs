//! When a permit expires, in any phase.

use crate::api::permit::{Permit, Phase};
use jiff::{SignedDuration, Timestamp};
use object::duration;

/// How long a permit that is not active may stay in one phase.
const IDLE: SignedDuration = SignedDuration::from_hours(30 * 24);

/// Returns when a permit expires. Only an expired permit, or an active one without a duration, has no deadline.
pub(super) fn deadline(permit: &Permit) -> Option<Timestamp> {
    let status = &permit.status;
    match status.phase {
        Phase::New | Phase::Expired => None,
        Phase::Active => time(&status.active.until),
        _ => {
            let entered = status.transitions.last().and_then(|transition| time(&transition.timestamp));
            let since = entered.or(time(&permit.metadata.creation_timestamp)).max(time(&status.request.start_time));
            let idle = since.and_then(|since| since.checked_add(IDLE).ok());
            let granted = activation_start(permit).and_then(|start| after(&status.request.duration, start));
            idle.into_iter().chain(granted).min()
        }
    }
}

/// Returns when an unfinished activation began, at the earliest. Targets enter the inventory before they are written, so
/// this holds after a crash too.
pub(super) fn activation_start(Permit { status, .. }: &Permit) -> Option<Timestamp> {
    status.processed_items.first()?;
    let approval = status.transitions.iter().find(|transition| transition.phase == Phase::Approved);
    approval.and_then(|approval| time(&approval.timestamp)).max(time(&status.request.start_time))
}

/// Adds a duration to `start`. Returns `None` if it is empty or zero.
pub(super) fn after(length: &str, start: Timestamp) -> Option<Timestamp> {
    let length = duration::extended(length).ok().filter(|length| !length.is_zero())?;
    start.checked_add(SignedDuration::try_from(length).ok()?).ok()
}

/// Parses a timestamp.
pub(crate) fn time(text: &str) -> Option<Timestamp> {
    text.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_phase_has_a_deadline() {
        let history =
            "transitions: [{type: Approved, timestamp: '2026-01-01T00:00:00Z'}, {timestamp: '2026-01-01T00:30:00Z'}]";
        for (status, expected) in [
            ("phase: Requested, request: {duration: 1h}", Some("2026-01-31T00:30:00Z")),
            ("phase: Denied", Some("2026-01-31T00:30:00Z")),
            ("phase: Approved, request: {startTime: '2026-03-01T00:00:00Z'}", Some("2026-03-31T00:00:00Z")),
            ("phase: Approved, request: {duration: 1h}, processedItems: [{}]", Some("2026-01-01T01:00:00Z")),
            ("phase: Failed, request: {duration: 1h}, processedItems: [{}]", Some("2026-01-01T01:00:00Z")),
            ("phase: Retrying, request: {duration: 1h}, processedItems: [{}]", Some("2026-01-01T01:00:00Z")),
            ("phase: Failed, processedItems: [{}]", Some("2026-01-31T00:30:00Z")),
            ("phase: Active, active: {until: '2026-06-01T00:00:00Z'}", Some("2026-06-01T00:00:00Z")),
            ("phase: Active", None),
            ("phase: Expired", None),
        ] {
            let permit = object::yaml::parse(format!("status: {{{status}, {history}}}").as_bytes()).unwrap();
            let permit: Permit = runtime::internal::typed::read(&permit).unwrap();
            assert_eq!(deadline(&permit).map(|time| time.to_string()).as_deref(), expected, "{status}");
        }
    }
}
