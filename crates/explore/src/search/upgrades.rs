//! Reports what an upgrade without a symptom leaves in doubt.

use super::Search;
use crate::custody::{Intent, Period};
use crate::judgement::{JobDifference, job_differences};
use crate::perturbation::Perturbation;
use crate::recording::Recording;
use crate::reference::{self, Reference};
use crate::report::remedies;
use crate::shortcoming::{self, Shortcoming};
use crate::{Limit, workloads};
use std::collections::BTreeSet;
use std::slice;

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
        for difference in job_differences(&runs, run, upgrade.step) {
            let start = match difference {
                JobDifference::Omitted(job) => {
                    format!("the new version may have omitted a migration: unlike without an upgrade, {job} if ")
                }
                JobDifference::Repeated(job) => {
                    format!("this may be harmful: {job} repeats a Job of the earlier version if ")
                }
                JobDifference::Migration(job) => {
                    self.outcome.lock().hints.insert(format!("an upgrade runs {job}, whose effect is not checked"));
                    continue;
                }
            };
            self.doubt_once(Limit::Unverified, &start, &upgrade.to_string());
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
