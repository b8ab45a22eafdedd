//! Decides whether a rollout has succeeded, and whether the manager rolls it back. Performs no I/O.

use jiff::{SignedDuration, Timestamp};

use crate::api::auto_rollback::AutoRollback;
use crate::api::rollouts::{Entry, Outcome, Record};
use crate::health::diagnosis::State;
use crate::workflow::{Phase, Run, RunPhase};

/// What is known about the latest rollout of the declared version.
pub(super) struct Facts<'a> {
    pub run: &'a Run,
    /// Whether its workflow or that of a descendant waits for an approval.
    pub is_suspended: bool,
    /// The health of the Application, as its summary has it.
    pub health: State,
    /// Whether a Job of the version has stopped retrying.
    pub has_failed_job: bool,
    /// Whether another client has stopped or undone the version since its success.
    pub is_interrupted: bool,
    /// Whether an object is not ready, and has no ready Pod.
    pub has_outage: bool,
    pub terms: Option<AutoRollback>,
    /// Since when the manager has worked on the Application without a pause or a suspension.
    pub active_since: Timestamp,
    /// Since when it has been progressing although its workflow has succeeded.
    pub unready_since: Option<Timestamp>,
    /// When the manager last corrected drift.
    pub repaired_at: Option<Timestamp>,
    /// When the version was last known to fail its probation.
    pub failed_at: Option<Timestamp>,
    pub now: Timestamp,
}

/// How far a version has proved itself.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Standing {
    /// It has not succeeded.
    Unproven,
    /// It has succeeded, but the manager may still roll it back, or it is not healthy now.
    Revocable,
    /// It has succeeded, and stays.
    Final,
}

impl Facts<'_> {
    /// Returns the outcome of an open rollout, if it has one now.
    pub fn outcome(&self, entry: &Entry) -> Option<Outcome> {
        match self.run.phase {
            RunPhase::Failed | RunPhase::Terminated => Some(Outcome::Failed),
            RunPhase::Succeeded if self.health == State::Healthy => Some(Outcome::Succeeded),
            // No deadline would end the rollout.
            _ if self.has_failed_job && self.terms.is_none() => Some(Outcome::Failed),
            // An unreachable cluster proves nothing about the version.
            _ if self.health == State::Unknown => None,
            _ => self.time_left(entry).filter(|left| !left.is_positive()).map(|_| Outcome::Failed),
        }
    }

    /// Returns the time until the deadline of an open rollout. It counts from the last progress of the workflow, and begins
    /// again after an interruption.
    pub fn time_left(&self, entry: &Entry) -> Option<SignedDuration> {
        let terms = self.terms.filter(|_| !self.is_suspended)?;
        let steps = self.run.steps.values();
        let progress = steps.filter_map(|step| if step.phase == Phase::Succeeded { step.tried } else { step.begun });
        Some(terms.deadline.saturating_sub(
            self.now.duration_since(progress.fold(entry.started.max(self.active_since), Timestamp::max)),
        ))
    }

    /// Returns whether the manager rolls the version back.
    pub fn is_reverted(&self, record: &Record) -> bool {
        let rollouts = record.since_selection();
        let has_failed = match record.first_success() {
            Some(_) => {
                (self.health == State::Unhealthy || self.patience_left(record).is_some_and(|left| !left.is_positive()))
                    && self.period_left(record).is_some()
                    && self.grace_left(record).is_none()
            }
            None => rollouts.last().and_then(Entry::outcome) == Some(Outcome::Failed) && self.health != State::Healthy,
        };
        has_failed && self.terms_for(record).is_some()
    }

    /// Returns for how much longer a failure of a version that has succeeded leads to a rollback.
    pub fn period_left(&self, record: &Record) -> Option<SignedDuration> {
        self.terms_for(record)?.period_left(record, self.now)
    }

    /// Returns the time until a version that has succeeded, and is not ready now, has been so for its whole deadline.
    pub fn patience_left(&self, record: &Record) -> Option<SignedDuration> {
        let since = self.unready_since.filter(|_| self.period_left(record).is_some())?;
        Some(self.terms?.deadline.saturating_sub(self.now.duration_since(since.max(self.active_since))))
    }

    /// Returns the time that a version which has succeeded still has to recover from drift, which is not its own fault. That is
    /// its deadline, and at most half of what remained of the period.
    pub fn grace_left(&self, record: &Record) -> Option<SignedDuration> {
        let terms = self.terms_for(record)?;
        let repaired_at =
            self.repaired_at.filter(|time| record.first_success().is_some_and(|success| *time >= success))?;
        let grace = terms.deadline.min(terms.period_left(record, repaired_at)?.checked_div(2)?);
        Some(grace.saturating_sub(self.now.duration_since(repaired_at))).filter(SignedDuration::is_positive)
    }

    /// Returns the time until the version has been seen without a failure for a whole period. The data of the previous version
    /// stays for that long, even if only a user can still roll back.
    pub fn probation_left(&self, record: &Record) -> Option<SignedDuration> {
        self.terms?.probation_left(record, self.failed_at.max(Some(self.active_since)), self.now)
    }

    /// Returns whether that time begins again. A workload that scales is unready too, so that counts only at the end.
    pub fn fails_probation(&self, record: &Record) -> bool {
        let may_be_scaling = self.health == State::Progressing && !self.has_outage && !self.is_interrupted;
        self.is_in_doubt() && !(may_be_scaling && self.probation_left(record).is_some())
    }

    /// Returns whether the data of the previous version stays in any case, because a user may have to roll back.
    pub fn is_in_doubt(&self) -> bool {
        self.health != State::Healthy || self.is_interrupted
    }

    /// Returns the terms of automatic rollbacks if they apply. The user who terminates a workflow decides what happens next.
    fn terms_for(&self, record: &Record) -> Option<AutoRollback> {
        self.terms.filter(|_| AutoRollback::applies_to(record) && self.run.phase != RunPhase::Terminated)
    }

    /// Returns whether the version is healthy although its latest rollout has failed.
    pub fn has_recovered(&self, record: &Record) -> bool {
        let latest = record.0.last().and_then(Entry::outcome);
        latest == Some(Outcome::Failed) && self.run.phase == RunPhase::Succeeded && self.health == State::Healthy
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::api::rollouts::Cause;
    use crate::workflow::StepState;
    use State::{Healthy, Progressing, Unhealthy, Unknown};

    const TERMS: AutoRollback =
        AutoRollback { deadline: SignedDuration::from_secs(60), period: SignedDuration::from_secs(300) };

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).unwrap()
    }

    fn facts(run: &Run, health: State) -> Facts<'_> {
        let is_suspended = run.phase == RunPhase::Suspending;
        Facts {
            run,
            is_suspended,
            health,
            has_failed_job: false,
            is_interrupted: false,
            has_outage: false,
            terms: Some(TERMS),
            active_since: at(0),
            failed_at: None,
            unready_since: None,
            repaired_at: None,
            now: at(1000),
        }
    }

    #[test]
    fn a_version_has_time_to_recover_from_drift() {
        let run = Run { phase: RunPhase::Succeeded, ..Run::default() };
        let success =
            Entry { end: Some((Outcome::Succeeded, at(800))), ..Entry::new(at(0), Cause::Edit, String::new()) };
        for (repaired, expected) in [(990, false), (930, true), (700, true)] {
            let facts = Facts { repaired_at: Some(at(repaired)), ..facts(&run, Unhealthy) };
            assert_eq!(facts.is_reverted(&Record(vec![success.clone()])), expected, "{repaired}");
        }
    }

    #[test]
    fn a_version_fails_if_it_stays_unready_for_its_deadline() {
        let run = Run { phase: RunPhase::Succeeded, ..Run::default() };
        let success =
            Entry { end: Some((Outcome::Succeeded, at(800))), ..Entry::new(at(0), Cause::Edit, String::new()) };
        for (since, expected) in [(990, false), (930, true)] {
            let facts = Facts { unready_since: Some(at(since)), ..facts(&run, Progressing) };
            assert_eq!(facts.is_reverted(&Record(vec![success.clone()])), expected, "{since}");
        }
    }

    #[test]
    fn only_a_workload_that_still_serves_may_be_unready_during_its_probation() {
        let run = Run { phase: RunPhase::Succeeded, ..Run::default() };
        for (success, has_outage, expected) in [(800, false, false), (800, true, true), (600, false, true)] {
            let entry =
                Entry { end: Some((Outcome::Succeeded, at(success))), ..Entry::new(at(0), Cause::Edit, String::new()) };
            let facts = Facts { has_outage, ..facts(&run, Progressing) };
            assert_eq!(facts.fails_probation(&Record(vec![entry])), expected, "{success} {has_outage}");
        }
    }

    #[test]
    fn success_needs_health_and_only_a_requested_deadline_fails() {
        for (phase, health, terms, step_begun, expected) in [
            (RunPhase::Succeeded, Healthy, Some(TERMS), 0, Some(Outcome::Succeeded)),
            (RunPhase::Succeeded, Unhealthy, None, 0, None),
            (RunPhase::Succeeded, Progressing, Some(TERMS), 0, Some(Outcome::Failed)),
            (RunPhase::Succeeded, Unknown, Some(TERMS), 0, None),
            (RunPhase::Executing, Progressing, Some(TERMS), 0, Some(Outcome::Failed)),
            (RunPhase::Executing, Progressing, Some(TERMS), 50, None),
            (RunPhase::Suspending, Progressing, Some(TERMS), 0, None),
            (RunPhase::Failed, Unhealthy, None, 0, Some(Outcome::Failed)),
            (RunPhase::Terminated, Unhealthy, None, 0, Some(Outcome::Failed)),
        ] {
            let step = StepState { begun: Some(at(step_begun)), ..StepState::default() };
            let run = Run { phase, steps: [("deploy".to_owned(), step)].into(), ..Run::default() };
            let facts = Facts { terms, now: at(100), ..facts(&run, health) };
            let outcome = facts.outcome(&Entry::new(at(0), Cause::Edit, String::new()));
            assert_eq!(outcome, expected, "{phase:?} {health:?} {terms:?} {step_begun}");
        }
    }

    #[test]
    fn only_a_failed_edit_is_rolled_back_and_only_once() {
        let edit = |outcome, second| Entry {
            end: Some((outcome, at(second))),
            ..Entry::new(at(0), Cause::Edit, String::new())
        };
        let failed = edit(Outcome::Failed, 60);
        for (entries, phase, health, expected) in [
            (vec![failed.clone()], RunPhase::Failed, Unhealthy, true),
            (vec![failed.clone()], RunPhase::Terminated, Unhealthy, false),
            (vec![failed.clone()], RunPhase::Succeeded, Healthy, false),
            (vec![Entry { cause: Cause::Rollback, ..failed.clone() }], RunPhase::Failed, Unhealthy, false),
            (vec![Entry { cause: Cause::Restart, ..failed.clone() }], RunPhase::Failed, Unhealthy, false),
            (vec![Entry { is_reverted: true, ..failed.clone() }, failed.clone()], RunPhase::Failed, Unhealthy, false),
            (vec![edit(Outcome::Succeeded, 900)], RunPhase::Succeeded, Unhealthy, true),
            (vec![edit(Outcome::Succeeded, 900)], RunPhase::Succeeded, Progressing, false),
            (
                vec![edit(Outcome::Superseded, 5), Entry { cause: Cause::Restart, ..failed.clone() }],
                RunPhase::Failed,
                Unhealthy,
                true,
            ),
            (
                vec![edit(Outcome::Succeeded, 5), Entry { cause: Cause::Restart, ..failed.clone() }],
                RunPhase::Failed,
                Unhealthy,
                false,
            ),
            (vec![edit(Outcome::Succeeded, 600)], RunPhase::Succeeded, Unhealthy, false),
        ] {
            let (run, record) = (Run { phase, ..Run::default() }, Record(entries));
            let facts = facts(&run, health);
            assert_eq!(facts.is_reverted(&record), expected, "{record:?} {phase:?} {health:?}");
            assert!(!Facts { terms: None, ..facts }.is_reverted(&record));
        }
    }
}
