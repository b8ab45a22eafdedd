//! Finds omitted work that the final state does not show: a Job that is cleaned up or replaced, and a restart of Pods.

use super::view::{View, count, shown};
use super::{Id, Object, Symptom, is_within};
use serde_json::Value;

/// The views of each reference before and after one step.
pub(super) struct Work<'a>(pub Vec<&'a [View; 2]>);

impl Work<'_> {
    /// Returns the workloads whose Pods every reference replaces, although their templates change at most in a time.
    pub fn restarts(&self) -> impl Iterator<Item = &Id> {
        let workloads = self.0.first().into_iter().flat_map(|[before, _]| before.objects.keys());
        workloads.filter(|id| {
            id.is_workload()
                && self.0.iter().all(|[before, after]| {
                    is_same(id, Object::TEMPLATE, before, after) && is_restarted(id, before, after)
                })
        })
    }

    /// Returns the work that a run has omitted between two views.
    pub fn skipped(&self, before: &View, after: &View) -> Vec<Symptom> {
        let created = self.0.first().into_iter().flat_map(|[_, after]| after.created.keys());
        let jobs = created.filter(|id| id.builtin_kind() == "Job").filter_map(|id| {
            let expected = self.0.iter().map(|[_, usual]| count(&usual.created, id)).min()?;
            let actual = count(&after.created, id);
            // Otherwise the comparison of the states reports it.
            let is_hidden = self.0.iter().any(|[_, usual]| usual.counts.get(id) == after.counts.get(id));
            (is_hidden && actual < expected).then(|| Symptom::Created { object: id.clone(), actual, expected })
        });
        let outdated = self.restarts().filter(|id| !is_restarted(id, before, after)).map(|id| Symptom::Field {
            object: id.clone(),
            field: shown(Object::TEMPLATE),
            actual: Some("the previous Pods".to_owned()),
            expected: Some("restarted ones".to_owned()),
        });
        jobs.chain(outdated).collect()
    }
}

fn is_same(id: &Id, field: &str, before: &View, after: &View) -> bool {
    let [old, new] = [before, after]
        .map(|view| view.fields.get(id).into_iter().flatten().filter(|(path, _)| is_within(path, field)));
    old.eq(new)
}

fn is_restarted(id: &Id, before: &View, after: &View) -> bool {
    let [old, new] =
        [before, after].map(|view| view.objects.get(id).map(|it| (&it.uid, it.digests.get(Object::TEMPLATE))));
    let [from, to] = [before, after].map(|view| view.get(id, ".spec.replicas").and_then(Value::as_u64));
    // Scaling down stops Pods too.
    old != new || after.stopped.contains(id) && to >= from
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
    fn neither_scaling_nor_an_earlier_job_hides_skipped_work() {
        let edit = |mut state: Checkpoint, replicas: u64| {
            Arc::make_mut(&mut state.objects[0]).fields.insert(".spec.replicas".to_owned(), replicas.into());
            state.objects.extend(self::state(2020, true).created);
            Checkpoint { stopped: [state.objects[0].id.clone()].into(), deleted: Vec::new(), ..state }
        };
        let reference = [edit(state(2020, true), 3), edit(state(2021, true), 2)];
        let skipped = Baseline::new(&[&reference], None).skipped(1, &reference[0], &edit(state(2020, false), 2));
        assert!(skipped.len() == 2 && !skipped[0].is_final(), "{skipped:?}");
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
