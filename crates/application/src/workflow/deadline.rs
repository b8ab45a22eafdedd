//! Timeouts, timed suspensions and the resumption of individual steps.

use jiff::{SignedDuration, Timestamp};

use super::state::retry_wait;
use super::{Phase, Plan, Reason, Run, Step, StepState};
use crate::api::spec::bare;

fn after(state: &StepState, duration: &str) -> Option<Timestamp> {
    state.begun?.checked_add(SignedDuration::try_from(object::duration::go(duration).ok()?).ok()?).ok()
}

impl Run {
    fn times_out(&self, step: &Step) -> Option<Timestamp> {
        after(self.steps.get(&step.name).filter(|state| !state.is_over())?, &step.timeout)
    }

    fn resumes(&self, step: &Step) -> Option<Timestamp> {
        let state = self.steps.get(&step.name).filter(|state| state.phase == Phase::Suspending)?;
        if bare(&step.kind) != "suspend" {
            return super::cue_step::resume_time(self, step);
        }
        after(state, self.filled(step, step.properties.clone()).str_at(&["duration"])?)
    }

    /// Returns the next time at which a step times out, resumes or is retried.
    pub(crate) fn next_deadline(&self, plan: &Plan, now: Timestamp) -> Option<Timestamp> {
        let retries = |step: &Step| {
            let state = self.steps.get(&step.name).filter(|state| state.reason == Reason::Execute)?;
            state.tried?.checked_add(retry_wait(state.failures)).ok().filter(|at| *at > now)
        };
        let all = plan.all().flat_map(|step| [self.times_out(step), self.resumes(step), retries(step)]);
        all.flatten().min().map(|at| at.max(now))
    }

    /// Applies what has happened since the last reconciliation: deadlines that passed, and resumption by a user.
    ///
    /// A user resumes one step by setting its phase to `running` and clearing `suspend`. Clearing only `suspend`
    /// resumes every step, unless it may be meant for another step that is ready to run.
    pub(crate) fn wake(&mut self, plan: &Plan, now: Timestamp) {
        if self.terminated {
            return;
        }
        let is_chosen = |state: &StepState| (state.phase, state.reason) == (Phase::Running, Reason::Suspend);
        // `vela` suspends and resumes a group with its pending steps, which would then skip their `if` and approval.
        for state in self.steps.values_mut().filter(|state| state.begun.is_none() && state.reason == Reason::None) {
            if matches!(state.phase, Phase::Running | Phase::Suspending) {
                state.phase = Phase::Pending;
            }
        }
        let suspended = self.suspended_steps(plan);
        let resumes_all = suspended > 0
            && !self.suspended
            && !self.steps.values().any(is_chosen)
            && self.clone().next(plan, now, &|_, _| Ok(true)).is_empty();
        for step in plan.all() {
            let resumes = self.resumes(step).filter(|at| *at <= now);
            if self.times_out(step).is_some_and(|at| at <= now && resumes.is_none_or(|resumes| at < resumes)) {
                for step in [step].into_iter().chain(&step.sub_steps) {
                    if !self.state(&step.name).is_over() {
                        self.fail(step, Reason::Timeout, "the step timed out", now);
                    }
                }
            }
            let Some(state) = self.steps.get_mut(&step.name) else { continue };
            let is_due = resumes_all || resumes.is_some() || !step.sub_steps.is_empty();
            if is_chosen(state) || state.phase == Phase::Suspending && is_due {
                state.phase = if bare(&step.kind) == "suspend" { Phase::Succeeded } else { Phase::Running };
                (state.reason, state.message) = (Reason::None, String::new());
            }
        }
        if self.suspended_steps(plan) < suspended {
            self.suspended = false;
        }
    }

    /// Counts the suspended steps, without groups.
    pub(super) fn suspended_steps(&self, plan: &Plan) -> usize {
        plan.all().filter(|step| step.sub_steps.is_empty() && self.state(&step.name).phase == Phase::Suspending).count()
    }
}
