//! Reports what an upgrade without a symptom leaves in doubt.

use super::Search;
use crate::custody::{Intent, Period};
use crate::perturbation::Perturbation;
use crate::recording::Recording;
use crate::reference::{self, Reference};
use crate::report::remedies;
use crate::shortcoming::{self, Shortcoming};
use crate::state::{Baseline, Checkpoint, Id, Object, Symptom};
use crate::{Limit, differences, workloads};
use std::collections::BTreeSet;
use std::slice;
use std::sync::Arc;

impl Search<'_> {
    /// Applies the checks of an undisturbed run to the work that only an upgrade causes.
    pub(super) fn note_upgrade(&self, reference: &Reference, run: &Recording, upgrade: &Perturbation) {
        // The upgrade has a checkpoint of its own.
        let Some(end) = run.checkpoints.get(upgrade.step + 1) else { return };
        let mut periods = reference::periods(run, &reference.sequence.actions[..upgrade.step]);
        periods.push(Period { end, intent: Intent::Addition, user_commits: BTreeSet::new() });
        let runs = reference.runs.read();
        self.note_losses(&periods, &reference::guide(&runs, None).baseline, &format!("if {upgrade}"));
        self.note_earlier_version(&runs[0], run, upgrade.step);
        self.note_missing_references(run);

        for (state, expected) in run.checkpoints[upgrade.step + 1..].iter().zip(&runs[0].checkpoints[upgrade.step..]) {
            let [mut stalled, usual] = [state, expected].map(|it| workloads::stalled(slice::from_ref(it)));
            // The names of Jobs and Pods can differ between runs.
            stalled.retain(|id| usual.iter().all(|other| other.kind != id.kind));
            self.note_stalled_workloads(run, stalled, " after an upgrade");
        }
        for job in omitted_jobs(&runs, run, upgrade.step) {
            let start = format!("the new version may have omitted a migration: unlike without an upgrade, {job} if ");
            self.doubt_once(Limit::Unverified, &start, &upgrade.to_string());
        }
        let earlier = Vec::from_iter(run.checkpoints[..=upgrade.step].iter().flat_map(jobs));
        for job in jobs(end) {
            let name = job.stable_id();
            if earlier.iter().any(|old| reference::job_spec(old).eq(reference::job_spec(job))) {
                let start = format!("this may be harmful: {name} repeats a Job of the earlier version if ");
                self.doubt_once(Limit::Unverified, &start, &upgrade.to_string());
            } else {
                self.outcome.lock().hints.insert(format!("an upgrade runs {name}, whose effect is not checked"));
            }
        }
    }

    /// Records a doubt if the earlier version has got less far than the new one by the step after which it is replaced.
    /// The upgrade is then more like an installation.
    fn note_earlier_version(&self, undisturbed: &Recording, upgrade: &Recording, step: usize) {
        let shortcomings = |run| Recording::until(run, step).map(|course| shortcoming::of(course, &self.runner.rules));
        let (Some(earlier), Some(new)) = (shortcomings(upgrade), shortcomings(undisturbed)) else { return };
        let Some(shortcoming) = earlier.difference(&new).next() else { return };
        let remedy = match shortcoming {
            Shortcoming::Rejected(request) => remedies(&[(*request).clone()].into(), &self.runner),
            _ => String::new(),
        };
        self.doubt(Some(Limit::Incomplete), format!("the earlier version did not work: {shortcoming}{remedy}"));
    }
}

/// Returns the Jobs that were created since the previous checkpoint.
fn jobs(state: &Checkpoint) -> impl Iterator<Item = &Object> {
    state.created.iter().map(Arc::as_ref).filter(|object| object.id.builtin_kind() == "Job")
}

/// Returns the Jobs that the new version runs by itself, but not after an upgrade in `step`. Deleted ones count too.
fn omitted_jobs(references: &[Recording], upgrade: &Recording, step: usize) -> Vec<Symptom> {
    let expected = Vec::from_iter(references.iter().map(|run| reference::with_past_jobs(run, step, |_| true)));
    let baseline = Baseline::new(&Vec::from_iter(expected.chunks(1)), None);
    let mut jobs = baseline.differences(&reference::with_past_jobs(upgrade, step + 1, |_| true));
    jobs.retain(|difference| difference.object().is_some_and(|object| object.builtin_kind() == "Job"));
    for secrets in [&upgrade.secrets, &reference::secrets(references)] {
        jobs.iter_mut().for_each(|job| job.redact(secrets));
    }
    let states = &upgrade.checkpoints[..=step + 1];
    // A Job can get other arguments in an upgrade.
    let has_run = |job: &Id| states[step + 1].created.iter().any(|new| job.stands_for(&new.id));
    let is_omitted =
        |job: &&Symptom| differences::may_be_omitted(job, &jobs, states) && !job.object().is_some_and(has_run);
    jobs.iter().filter(is_omitted).cloned().collect()
}
