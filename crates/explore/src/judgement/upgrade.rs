//! Decides how an upgraded cluster may differ from one that has only had the new version: in its defaults and its Jobs.

use super::{Transition, Weight};
use crate::evidence::is_setback;
use crate::perturbation::Fault;
use crate::recording::Recording;
use crate::state::{Baseline, Checkpoint, Id, Object, Symptom};
use crate::{differences, inputs, reference};
use std::sync::Arc;

/// A transition that upgrades the operator, or one of the steps after it.
pub(super) struct Upgrade<'a> {
    transition: &'a Transition<'a>,
    /// The differences in which a custom resource keeps the defaults of the earlier version.
    defaults: Vec<&'a Symptom>,
}

/// How the Jobs of an upgraded cluster differ from those of the new version alone.
pub(crate) enum JobDifference {
    /// Only the new version alone runs the Job.
    Omitted(Symptom),
    /// The Job has the same Pod as one of the earlier version.
    Repeated(Id),
    /// Only an upgrade runs the Job.
    Migration(Id),
}

impl<'a> Upgrade<'a> {
    pub fn new(transition: &'a Transition<'a>, differences: &'a [Symptom]) -> Upgrade<'a> {
        let is_kept =
            |it: &&Symptom| keeps_earlier_default(transition, it) && transition.may_follow_from(&Fault::Upgrade {}, it);
        let defaults = differences.iter().filter(is_kept).collect();
        Upgrade { transition, defaults }
    }

    /// Returns the significance of a difference. The first rule that applies decides.
    pub fn weigh(&self, difference: &Symptom) -> Weight {
        let Some(object) = difference.object() else { return Weight::Harm };
        match difference {
            _ if self.transition.losses().includes(difference) => Weight::Harm,
            _ if self.defaults.contains(&difference) => Weight::Hint,
            _ if is_setback(difference, Some(self.transition.after)) => Weight::Harm,
            // One state lacks the Jobs that were deleted before it, so `job_differences` compares the whole run.
            _ if object.builtin_kind() == "Job" && self.transition.may_follow_from(&Fault::Upgrade {}, difference) => {
                Weight::Expected
            }
            // The references have another input, from which the operator may derive anything. Equal values prove no link.
            _ if !difference.is_grave() && self.has_stored_default(object) => Weight::Doubt,
            _ => Weight::Harm,
        }
    }

    /// Returns whether the earlier version has stored a default in the custom resource of an object. The new version has to
    /// cope with the absence of a default that it has added itself.
    fn has_stored_default(&self, object: &Id) -> bool {
        self.defaults.iter().any(|default| match default {
            Symptom::Field { object: resource, actual: Some(_), .. } => {
                differences::may_concern(self.transition.after, object, resource)
            }
            _ => false,
        })
    }
}

/// Returns whether a custom resource still has the defaults that it got from the earlier version. Admission does not
/// rewrite stored objects.
fn keeps_earlier_default(transition: &Transition<'_>, difference: &Symptom) -> bool {
    let Symptom::Field { object, field, .. } = difference else { return false };
    let [old, new] = [transition.before, transition.after].map(|state| {
        let resource = state.objects.iter().find(|it| it.id == *object);
        resource.map(|it| it.fields.get(&format!(".{field}")))
    });
    object.builtin_kind().is_empty()
        && old == new
        && differences::is_default(difference, &inputs::fresh(transition.actions))
}

/// Compares the Jobs of a run that was upgraded after `step` with those of the references. Deleted ones count too.
pub(crate) fn job_differences(references: &[Recording], upgrade: &Recording, step: usize) -> Vec<JobDifference> {
    let omitted = omitted_jobs(references, upgrade, step).into_iter().map(JobDifference::Omitted);
    omitted.chain(additional_jobs(&references[0].checkpoints, &upgrade.checkpoints, step)).collect()
}

/// Returns the Jobs that were created since the previous checkpoint.
fn jobs(state: &Checkpoint) -> impl Iterator<Item = &Object> {
    state.created.iter().map(Arc::as_ref).filter(|object| object.id.builtin_kind() == "Job")
}

/// Returns the Jobs that only the upgraded cluster runs. A new version may postpone its migration until a later step.
fn additional_jobs(expected: &[Checkpoint], actual: &[Checkpoint], step: usize) -> Vec<JobDifference> {
    // The upgrade has a checkpoint of its own.
    let Some((earlier, [upgraded, later @ ..])) = actual.split_at_checked(step + 1) else { return Vec::new() };
    let mut additional = Vec::from_iter(jobs(upgraded));
    for (state, usual) in later.iter().zip(expected.iter().skip(step + 1)) {
        // The names of Jobs can differ between runs, so their number decides.
        if jobs(state).count() > jobs(usual).count() {
            additional.extend(jobs(state).filter(|job| jobs(usual).all(|it| it.stable_id() != job.stable_id())));
        }
    }
    let classify = |job: &Object| {
        let is_same = |old: &Object| reference::job_spec(old).eq(reference::job_spec(job));
        match earlier.iter().flat_map(jobs).any(is_same) {
            true => JobDifference::Repeated(job.stable_id()),
            false => JobDifference::Migration(job.stable_id()),
        }
    };
    additional.into_iter().map(classify).collect()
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

#[cfg(test)]
mod tests {
    use super::*;
    use crate::state::Rules;
    use serde_json::json;

    /// Parses checkpoints, which `>` separates, of the Jobs that they create. A Job is `NAME=IMAGE`.
    fn states(text: &str) -> Vec<Checkpoint> {
        let job = |word: &str| {
            let (name, image) = word.split_once('=')?;
            let spec = json!({"template": {"spec": {"image": image}}});
            Rules::default().reduce(json!({"kind": "Job", "metadata": {"name": name}, "spec": spec})).map(Arc::new)
        };
        let state =
            |words: &str| Checkpoint { created: words.split(' ').filter_map(job).collect(), ..Default::default() };
        text.split('>').map(state).collect()
    }

    #[test]
    fn an_additional_job_counts_in_a_later_step_too() {
        for (expected, actual, found) in [
            ("a=1 >", "a=1 > b=2 >", "migration b"),
            ("a=1 >", "a=1 > > b=2", "migration b"),
            ("a=1 > c=3", "a=1 > > b=1 c=3", "repeated b"),
            ("a=1 > b=1", "a=1 > > c=1", ""),
        ] {
            let names = additional_jobs(&states(expected), &states(actual), 0).into_iter().map(|job| match job {
                JobDifference::Migration(job) => format!("migration {}", job.name),
                JobDifference::Repeated(job) => format!("repeated {}", job.name),
                JobDifference::Omitted(job) => job.to_string(),
            });
            assert_eq!(String::from_iter(names), found, "{actual}");
        }
    }
}
