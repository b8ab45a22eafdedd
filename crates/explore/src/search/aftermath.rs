//! Reports what a perturbed run without a symptom leaves in doubt.

use super::Search;
use crate::Limit;
use crate::checks::Strictness;
use crate::custody::{Intent, Period};
use crate::perturbation::{Fault, Perturbation};
use crate::recording::Recording;
use crate::reference::{self, Reference};
use crate::report::remedies;
use crate::shortcoming::{self, Shortcoming};
use std::collections::BTreeSet;

impl Search<'_> {
    /// Records the differences that a fault has caused in a run that passes, each with its first perturbation.
    pub(super) fn note_differences(&self, reference: &Reference, run: &Recording, perturbation: &Perturbation) {
        // A fault at rest has a checkpoint of its own.
        if let (Fault::Upgrade {}, Some(end)) = (&perturbation.fault, run.checkpoints.get(perturbation.step + 1)) {
            let mut periods = reference::periods(run, &reference.sequence.actions[..perturbation.step]);
            periods.push(Period { end, intent: Intent::Addition, user_commits: BTreeSet::new() });
            let baseline = reference::guide(&reference.runs.read(), None).baseline;
            self.note_losses(&periods, &baseline, &format!("if {perturbation}"));
            self.note_earlier_version(reference, run, perturbation.step);
            self.note_missing_references(run);
        }
        if self.runner.rules.strictness == Strictness::Strict {
            self.note_lasting_failures(reference, run, perturbation);
        }
        for difference in &run.doubts {
            self.doubt_once(
                Limit::Unverified,
                &format!("this may be harmful: {difference} if "),
                &perturbation.to_string(),
            );
        }
        let mut hinted = self.hinted.lock();
        for difference in &run.hints {
            if !hinted.iter().any(|known| known.is_same_harm(difference)) {
                hinted.push(difference.clone());
                self.outcome.lock().hints.insert(format!("this may be intended: {difference} if {perturbation}"));
            }
        }
    }

    /// Records a doubt if the operator keeps failing only after a fault. The state can be right although it has stopped.
    fn note_lasting_failures(&self, reference: &Reference, run: &Recording, perturbation: &Perturbation) {
        let runs = reference.runs.read();
        let of = |course| shortcoming::of(course, &self.runner.rules);
        // A fault at rest follows the checkpoint of its step, and any other fault precedes it.
        let before = run.until(perturbation.step).filter(|_| perturbation.fault.is_at_rest());
        let first = perturbation.step + usize::from(before.is_some());
        // A later step can end a failure, but a user may never take one.
        let new = (first..run.checkpoints.len()).flat_map(|checkpoint| {
            // A failure excuses none if it has ended before the fault, or starts later. Two steps can share a checkpoint.
            let steps = perturbation.step..=checkpoint + usize::from(perturbation.early_step);
            let undisturbed = runs.iter().flat_map(|run| steps.clone().filter_map(|step| run.until(step)));
            let known = BTreeSet::from_iter(undisturbed.chain(before).flat_map(of));
            run.until(checkpoint).into_iter().flat_map(of).filter(move |shortcoming| !known.contains(shortcoming))
        });
        for shortcoming in new {
            let limit = match shortcoming {
                Shortcoming::Rejected(_) => Limit::Rejected,
                Shortcoming::Failing { awaits_pods: false, .. } => Limit::NeverReady,
                Shortcoming::Unwatched(_) => Limit::MissingWork,
                _ => continue,
            };
            self.doubt_once(limit, &format!("{shortcoming} if "), &perturbation.to_string());
        }
    }

    /// Records a doubt if the earlier version has got less far than the new one by the step after which it is replaced.
    /// The upgrade is then more like an installation.
    fn note_earlier_version(&self, reference: &Reference, upgrade: &Recording, step: usize) {
        let runs = reference.runs.read();
        let shortcomings = |run| Recording::until(run, step).map(|course| shortcoming::of(course, &self.runner.rules));
        let (Some(earlier), Some(new)) = (shortcomings(upgrade), shortcomings(&runs[0])) else { return };
        let Some(shortcoming) = earlier.difference(&new).next() else { return };
        let remedy = match shortcoming {
            Shortcoming::Rejected(request) => remedies(&[(*request).clone()].into(), &self.runner),
            _ => String::new(),
        };
        self.doubt(Some(Limit::Incomplete), format!("the earlier version did not work: {shortcoming}{remedy}"));
    }
}
