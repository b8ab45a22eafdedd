//! The progress of a permit, for commands that wait.

use jiff::Timestamp;
use manager::status::condition;
use object::Value;
use tenancy::permit::Phase;
use tenancy::permit::record::phase;

/// The state that a command waits for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// The controller has prepared the permit.
    Prepared,
    /// It can be reviewed, or is active after an automatic approval.
    Reviewable,
    /// It is active, or approved with a later start time.
    Active,
    /// It has expired and its objects are deleted. The permit itself is deleted or retained.
    Over,
}

/// The state of a permit in relation to a goal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Look {
    /// The goal is reached, with this outcome.
    Done(String),
    /// The goal cannot be reached without intervention, for this reason.
    Failed(String),
    /// The goal is not reached yet; this is the progress.
    Waits(String),
}

/// Compares a permit with a goal. `None` is a deleted permit.
pub fn look(permit: Option<&Value>, goal: Goal, now: Timestamp) -> Look {
    let Some(permit) = permit else {
        return match goal {
            Goal::Over => Look::Done("expired and deleted".to_owned()),
            _ => Look::Failed("the permit was deleted".to_owned()),
        };
    };
    let state = phase(permit);
    let ready = condition(permit, "Ready");
    let message = ready.and_then(|c| c.str_at(&["message"])).unwrap_or_default();
    let progress = format!("{state}: {message}").trim_start_matches(": ").to_owned();
    let is_wrong = ready.is_some_and(|c| c.str_at(&["status"]) == Some("False"));
    let is_auto = permit.at(&["status", "request", "approvals", "auto"]).and_then(Value::as_bool) == Some(true);
    let start = permit.str_at(&["status", "request", "startTime"]).and_then(|t| t.parse::<Timestamp>().ok());
    match (goal, state) {
        (Goal::Over, Phase::Expired) => over(permit, now),
        (Goal::Over, _) => Look::Waits(progress),
        (_, Phase::Active) => match permit.str_at(&["status", "active", "until"]) {
            Some(until) => Look::Done(format!("active until {until}")),
            None => Look::Done("active with no expiration".to_owned()),
        },
        (_, Phase::Failed | Phase::Denied | Phase::Expired) => {
            let failure = permit.str_at(&["status", "failure", "message"]).unwrap_or(message);
            Look::Failed(format!("the permit is {state}: {failure}").trim_end_matches([':', ' ']).to_owned())
        }
        (_, Phase::Approved) if start.is_some_and(|start| start > now) => {
            Look::Done(format!("approved; starts at {}", start.unwrap_or_default()))
        }
        (Goal::Prepared, Phase::Requested | Phase::Pending | Phase::Approved) => Look::Done("requested".to_owned()),
        (Goal::Reviewable, Phase::Requested | Phase::Pending) if !is_auto => {
            Look::Done("waiting for review".to_owned())
        }
        (Goal::Active, Phase::Requested | Phase::Pending) => Look::Done("waiting for review".to_owned()),
        // The controller retries, but cannot succeed until the permit or its inputs change.
        (_, Phase::Created) if is_wrong => Look::Failed(format!("failed to prepare the permit: {message}")),
        // Until the controller acts, the condition still describes the previous phase.
        (_, Phase::Approved) if !is_wrong => Look::Waits("Approved: waiting for activation".to_owned()),
        _ => Look::Waits(progress),
    }
}

/// Returns the progress of an expired permit. One that is not retained is done only when it is deleted, so that the
/// outcome does not depend on the time of the poll.
fn over(permit: &Value, now: Timestamp) -> Look {
    let left = permit.at(&["status", "size"]).and_then(Value::as_int).unwrap_or_default();
    let kept_until = permit.str_at(&["status", "keepUntil"]);
    let is_kept = kept_until.and_then(|t| t.parse::<Timestamp>().ok()).is_some_and(|until| until > now);
    match kept_until {
        _ if left > 0 => Look::Waits(format!("{left} objects remaining")),
        Some(until) if is_kept && permit.meta_str("deletionTimestamp").is_empty() => {
            Look::Done(format!("expired; retained until {until}"))
        }
        _ => Look::Waits("deletion in progress".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    #[test]
    fn a_wait_ends_at_the_goal_or_at_a_failure() {
        use Goal::*;
        let done = |t: &str| Look::Done(t.to_owned());
        let failed = |t: &str| Look::Failed(t.to_owned());
        let waits = |t: &str| Look::Waits(t.to_owned());
        for (goal, status, expected) in [
            (Prepared, "{}", waits("")),
            (Prepared, "{phase: Requested}", done("requested")),
            (
                Prepared,
                "{phase: Created, conditions: [{type: Ready, status: 'False', message: bad}]}",
                failed("failed to prepare the permit: bad"),
            ),
            (Reviewable, "{phase: Requested}", done("waiting for review")),
            (Reviewable, "{phase: Requested, request: {approvals: {auto: true}}}", waits("Requested:")),
            (
                Reviewable,
                "{phase: Created, conditions: [{type: Ready, status: 'False', message: bad}]}",
                failed("failed to prepare the permit: bad"),
            ),
            (Reviewable, "{}", waits("")),
            (Active, "{phase: Active, active: {until: x}}", done("active until x")),
            (
                Active,
                "{phase: Approved, conditions: [{type: Ready, status: 'True', message: stale}]}",
                waits("Approved: waiting for activation"),
            ),
            (Active, "{phase: Failed, failure: {message: why}}", failed("the permit is Failed: why")),
            (
                Active,
                "{phase: Retrying, conditions: [{type: Ready, status: Unknown, message: m}]}",
                waits("Retrying: m"),
            ),
            (
                Active,
                "{phase: Approved, request: {startTime: '2030-01-01T00:00:00Z'}}",
                done("approved; starts at 2030-01-01T00:00:00Z"),
            ),
            (Over, "{phase: Expired, size: 2}", waits("2 objects remaining")),
            (Over, "{phase: Expired, size: 2, keepUntil: '2030-01-01T00:00:00Z'}", waits("2 objects remaining")),
            (Over, "{phase: Expired, size: 0}", waits("deletion in progress")),
            (Over, "{phase: Expired, keepUntil: '2025-01-01T00:00:00Z'}", waits("deletion in progress")),
            (
                Over,
                "{phase: Expired, keepUntil: '2030-01-01T00:00:00Z'}",
                done("expired; retained until 2030-01-01T00:00:00Z"),
            ),
            (
                Over,
                "{phase: Expired, keepUntil: '2030-01-01T00:00:00Z'}\nmetadata: {deletionTimestamp: x}",
                waits("deletion in progress"),
            ),
        ] {
            let permit = yaml::parse(format!("status: {status}").as_bytes()).unwrap_or_default();
            let now = "2026-01-01T00:00:00Z".parse().unwrap_or_default();
            let got = match look(Some(&permit), goal, now) {
                Look::Waits(text) => Look::Waits(text.trim().to_owned()),
                other => other,
            };
            assert_eq!(got, expected, "{goal:?} {status}");
        }
        assert_eq!(look(None, Over, Timestamp::UNIX_EPOCH), done("expired and deleted"));
    }
}
