//! Reports what a perturbed run without a symptom leaves in doubt.

use super::Search;
use crate::Limit;
use crate::checks::Strictness;
use crate::perturbation::{Fault, Perturbation};
use crate::recording::Recording;
use crate::reference::Reference;
use crate::shortcoming::{self, Shortcoming};
use std::collections::BTreeSet;

impl Search<'_> {
    /// Records the differences that a fault has caused in a run that passes, each with its first perturbation.
    pub(super) fn note_differences(&self, reference: &Reference, run: &Recording, perturbation: &Perturbation) {
        if matches!(perturbation.fault, Fault::Upgrade {}) {
            self.note_upgrade(reference, run, perturbation);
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
}
