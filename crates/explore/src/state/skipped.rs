//! Finds omitted work that the final state does not show: a Job that is cleaned up, and a restart of Pods.

use super::view::{View, count, shown};
use super::{Id, Object, Symptom, is_within};

/// The views of each reference before and after one step.
pub(super) struct Work<'a>(pub Vec<&'a [View; 2]>);

impl Work<'_> {
    /// Returns the workloads whose Pods every reference replaces, although their specs change at most in a time.
    pub fn restarts(&self) -> impl Iterator<Item = &Id> {
        let workloads = self.0.first().into_iter().flat_map(|[before, _]| before.objects.keys());
        workloads.filter(|id| {
            id.is_workload()
                && self
                    .0
                    .iter()
                    .all(|[before, after]| has_same_spec(id, before, after) && is_restarted(id, before, after))
        })
    }

    /// Returns the work that a run has omitted between two views.
    pub fn skipped(&self, before: &View, after: &View) -> Vec<Symptom> {
        let temporary = self.0.first().into_iter().flat_map(|[_, after]| after.temporary.keys());
        let jobs = temporary.filter(|id| id.builtin_kind() == "Job" && count(&after.created, id) == 0);
        let jobs = jobs.filter(|id| self.0.iter().all(|[_, after]| after.temporary.contains_key(id)));
        let missing = jobs.map(|id| Symptom::Count { object: id.clone(), actual: 0, expected: 1 });
        let outdated = self.restarts().filter(|id| !is_restarted(id, before, after)).map(|id| Symptom::Field {
            object: id.clone(),
            field: shown(Object::TEMPLATE),
            actual: Some("the previous Pods".to_owned()),
            expected: Some("restarted ones".to_owned()),
        });
        missing.chain(outdated).collect()
    }
}

fn has_same_spec(id: &Id, before: &View, after: &View) -> bool {
    let [old, new] = [before, after]
        .map(|view| view.fields.get(id).into_iter().flatten().filter(|(path, _)| is_within(path, ".spec")));
    old.eq(new)
}

fn is_restarted(id: &Id, before: &View, after: &View) -> bool {
    let [old, new] =
        [before, after].map(|view| view.objects.get(id).map(|it| (&it.uid, it.digests.get(Object::TEMPLATE))));
    old != new || after.stopped.contains(id)
}

#[cfg(test)]
mod tests {
    use crate::state::{Baseline, Checkpoint, Rules};
    use serde_json::json;
    use std::sync::Arc;

    fn state(year: u32, runs_job: bool) -> Checkpoint {
        let [deployment, job] = ["Deployment", "Job"].map(|kind| {
            let spec = json!({"template": {"restartedAt": format!("{year}-01-01T00:00:00Z")}});
            Arc::new(Rules::default().reduce(json!({"kind": kind, "metadata": {"name": "a"}, "spec": spec})).unwrap())
        });
        let jobs = Vec::from_iter(runs_job.then_some(job));
        Checkpoint { objects: vec![deployment], created: jobs.clone(), deleted: jobs, ..Checkpoint::default() }
    }

    #[test]
    fn only_the_work_of_every_reference_is_required() {
        let [idle, busy] = [state(2020, false), state(2021, true)].map(|after| [state(2020, false), after]);
        for (other, actual, expected) in [
            (&busy, state(2022, true), 0),
            (&busy, state(2020, true), 1),
            (&busy, state(2022, false), 1),
            (&idle, state(2020, false), 0),
        ] {
            assert_eq!(Baseline::new(&[&busy, other], None).skipped(1, &idle[0], &actual).len(), expected);
        }
    }
}
