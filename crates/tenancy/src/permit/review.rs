//! The changes that users may make to a permit's status. A user only names a phase; the rest is built here.

use super::approval;
use super::deadline::time;
use super::phase::{Actor, Phase};
use super::record::{Transition, reason_by, with_transitions};
use super::template::PermitTemplate;
use crate::api::permit::{Request, Status};
use jiff::Timestamp;
use kinds::read::Read;
use object::{Value, duration, map};
use runtime::internal::typed;
use runtime::status::is_ready;

/// Returns the status that follows from a user's write. `actor` has `name`, `type` and `groups`; `template` is the
/// permit's, if it still exists.
///
/// # Errors
///
/// The reason why the write is rejected.
pub fn review(
    old: &Value,
    new: &Value,
    actor: &Value,
    template: Option<&PermitTemplate>,
    now: Timestamp,
) -> Result<Value, String> {
    let [mut status, written] = [old, new].map(|permit| Value::from(permit.members("status").clone()));
    if written.str_at(&["phase"]).and_then(Phase::of).is_none() {
        return Err("unknown phase".to_owned());
    }
    for key in ["resources", "impersonation", "template", "approvals"] {
        if written.sub("request").sub(key) != status.sub("request").sub(key) {
            return Err(format!("status.request.{key} is written by the controller only"));
        }
    }
    let parse = |status: &Value| typed::read::<Status>(status).map_err(|error| format!("status.{error}"));
    let (was, wanted) = (parse(&status)?, parse(&written)?);
    let (from, to) = (was.phase, wanted.phase);
    if from == to {
        return if status == written { Ok(status) } else { Err("only lifecycle transitions are allowed".to_owned()) };
    }
    if !matches!(to, Phase::Approved | Phase::Denied | Phase::Active | Phase::Expired | Phase::Retrying) {
        return Err(format!("phase {to} is set by the controller only"));
    }
    if !from.may_become(to, Actor::User) {
        return Err(format!("invalid transition from {from} to {to}"));
    }
    // A merge patch without a message still carries that of the earlier review.
    let message = if wanted.review.message == was.review.message { "" } else { wanted.review.message.as_str() };
    let reason = match to {
        Phase::Approved => {
            adjust(&mut status, &was.request, &wanted.request, template, now)?;
            if !is_ready(old) {
                return Err("the request is not ready for review".to_owned());
            }
            let mut permit = old.clone();
            permit.set_at(&["status"], status.clone());
            approval::check_rules(&was.request.approvals, &permit, Some(actor))?;
            reason_by("Approved", actor)
        }
        Phase::Denied => "DeniedByReviewer".to_owned(),
        // Only the controller activates a permit, as soon as its time has come.
        Phase::Active => {
            let start = time(&was.request.start_time).filter(|start| *start > now);
            return start.map_or(Ok(status), |start| Err(format!("the request starts at {start}")));
        }
        Phase::Retrying if was.failure.is_none() => return Err("there is nothing to retry".to_owned()),
        // This is Capsule's spelling.
        Phase::Retrying => reason_by("RetryPermited", actor),
        _ => reason_by("Expired", actor),
    };
    if matches!(to, Phase::Approved | Phase::Denied) {
        let mut review = map! { "reviewer" => actor.clone(), "verdict" => to.name() };
        if !message.is_empty() {
            review.insert("message", message);
        }
        status.set_at(&["review"], review.into());
    }
    let transitions =
        with_transitions(Some(&status), &[Transition { phase: to, actor, reason: &reason, message, time: now }]);
    status.set_at(&["transitions"], transitions);
    status.set_at(&["phase"], to.name().into());
    Ok(status)
}

/// Copies a reviewer's adjustments of the request into a status, if they are within the limits.
fn adjust(
    status: &mut Value,
    was: &Request,
    wanted: &Request,
    template: Option<&PermitTemplate>,
    now: Timestamp,
) -> Result<(), String> {
    let mut adopt = |key, old: &str, new: &str| {
        let is_adjusted = !new.is_empty() && new != old;
        if is_adjusted {
            status.set_at(&["request", key], new.into());
        }
        is_adjusted
    };
    if adopt("duration", &was.duration, &wanted.duration) {
        if let Some(template) = template {
            template.check_duration(Some(&wanted.duration))?;
        } else {
            let limit = if was.duration.is_empty() { Default::default() } else { duration::go(&was.duration)? };
            let length = duration::go(&wanted.duration)?;
            if length.is_zero() || !limit.is_zero() && length > limit {
                return Err("duration: must not exceed the requested duration".to_owned());
            }
        }
    }
    if adopt("startTime", &was.start_time, &wanted.start_time)
        && time(&wanted.start_time).ok_or("startTime: must be an RFC 3339 timestamp")? < now
    {
        return Err("startTime: must not be in the past".to_owned());
    }
    if adopt("keepFor", &was.keep_for, &wanted.keep_for) {
        duration::extended(&wanted.keep_for).map_err(|error| format!("keepFor: {error}"))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    fn read(text: &str) -> Value {
        yaml::parse(text.as_bytes()).unwrap()
    }

    const OLD: &str = "{spec: {requester: {name: bob}}, status: {phase: Requested, conditions: [{type: Ready, status: 'True'}], request: {duration: 1h, approvals: {conditions: ['reviewer.name != requester.name']}, resources: [{targets: [{kind: A}]}]}}}";

    fn reviewed(old: &str, change: &str, who: &str) -> Result<Value, String> {
        let old = read(old);
        let mut new = old.clone();
        for (key, value) in read(change).as_object().unwrap().iter() {
            let path: Vec<&str> = std::iter::once("status").chain(key.split('.')).collect();
            new.set_at(&path, value.clone());
        }
        let actor = read(&format!("{{name: {who}, type: User, groups: [g]}}"));
        review(&old, &new, &actor, None, "2026-01-01T00:00:00Z".parse().unwrap())
    }

    #[test]
    fn a_review_is_built_from_the_old_status() {
        let status = reviewed(
            OLD,
            "{phase: Approved, review.message: fine, request.duration: 30m, size: 7, active: {from: x}}",
            "alice",
        )
        .unwrap();
        assert_eq!(status.str_at(&["phase"]), Some("Approved"));
        assert_eq!(
            (status.str_at(&["request", "duration"]), status.get("size"), status.get("active")),
            (Some("30m"), None, None)
        );
        assert_eq!(
            (status.str_at(&["review", "verdict"]), status.str_at(&["review", "reviewer", "name"])),
            (Some("Approved"), Some("alice"))
        );
        assert_eq!(
            status.at(&["transitions"]).and_then(Value::as_array).and_then(|t| t[0].str_at(&["reason"])),
            Some("ApprovedByUser")
        );
    }

    #[test]
    fn an_expiry_does_not_repeat_the_message_of_the_approval() {
        let active = OLD.replace("phase: Requested", "phase: Active, review: {message: fine}");
        for (change, expected) in [("{phase: Expired}", None), ("{phase: Expired, review.message: done}", Some("done"))]
        {
            let status = reviewed(&active, change, "alice").unwrap();
            assert_eq!(status.get("transitions").and_then(Value::as_array).unwrap()[0].str_at(&["message"]), expected);
        }
    }

    #[test]
    fn what_is_not_a_step_of_the_life_is_refused() {
        for (old, change, who, problem) in [
            (
                OLD,
                "{phase: Approved}",
                "bob",
                "no approval condition is met: `reviewer.name != requester.name` is false",
            ),
            (OLD, "{size: 3}", "alice", "only lifecycle transitions"),
            (
                OLD,
                "{phase: Approved, request.resources: []}",
                "alice",
                "status.request.resources is written by the controller",
            ),
            (OLD, "{phase: Active}", "alice", "invalid transition from Requested to Active"),
            (OLD, "{phase: Created}", "alice", "set by the controller only"),
            (OLD, "{phase: Nope}", "alice", "unknown phase"),
            (OLD, "{phase: Approved, request.duration: 2h}", "alice", "must not exceed"),
            (OLD, "{phase: Approved, request.startTime: '2025-01-01T00:00:00Z'}", "alice", "must not be in the past"),
            (&OLD.replace("'True'", "'False'"), "{phase: Approved}", "alice", "not ready for review"),
            (
                &OLD.replace("Requested", "Expired"),
                "{phase: Approved}",
                "alice",
                "invalid transition from Expired to Approved",
            ),
            (
                &OLD.replace("Requested", "Denied"),
                "{phase: Approved}",
                "alice",
                "invalid transition from Denied to Approved",
            ),
            (&OLD.replace("Requested", "Failed"), "{phase: Retrying}", "alice", "nothing to retry"),
        ] {
            let got = reviewed(old, change, who).unwrap_err();
            assert!(got.contains(problem), "{change}: {got}");
        }
        for (old, to) in [(OLD, "Denied"), (OLD, "Expired"), (&OLD.replace("Requested", "Active"), "Expired")] {
            assert_eq!(reviewed(old, &format!("{{phase: {to}}}"), "bob").unwrap().str_at(&["phase"]), Some(to));
        }
    }
}
