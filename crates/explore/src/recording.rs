//! The result of a run.

use crate::rig::{Activity, Line, LostField, Rejection, Unserved};
use crate::state::{Checkpoint, Id, Symptom};
use confidential::Redactor;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::time::Duration;
use tempfile::TempDir;

/// The name of the file with the operator's output.
pub(crate) const LOG: &str = "operator.log";

/// The result of a run.
#[derive(Debug)]
pub(crate) struct Recording {
    /// Has the trace and the operator's output.
    pub directory: TempDir,
    /// The state before the operator starts.
    pub setup: Checkpoint,
    pub checkpoints: Vec<Checkpoint>,
    pub activities: Vec<Activity>,
    pub history: Vec<Line>,
    /// The last step that the user has begun.
    pub last_step: usize,
    /// The longest quiet time that a change has ended.
    pub longest_pause: Duration,
    pub is_injected: bool,
    /// Why the webhooks of an undisturbed run were not served. Those that ignore failures hide that.
    pub unserved_webhooks: Option<Unserved>,
    /// The status fields that a conversion webhook has dropped.
    pub lost_status: Vec<LostField>,
    /// A webhook that may have changed the Pods of a workload, which no state shows.
    pub pod_webhook: Option<String>,
    /// A child that the operator has kept recreating during the foreground deletion of its owner.
    pub recreated_child: Option<Id>,
    pub secrets: Redactor,
    pub symptoms: Vec<Symptom>,
    /// The rejected requests of the operator that it never made up for.
    pub unresolved: BTreeSet<Rejection>,
    /// The further requests that a strict exploration would count as unresolved.
    pub tolerated: BTreeSet<Rejection>,
    /// The differences from the references that may be intended, but prevent a pass.
    pub doubts: Vec<Symptom>,
    /// Those that are probably intended.
    pub hints: Vec<Symptom>,
}

/// The start of the operator, and some first steps of a run.
#[derive(Clone, Copy)]
pub(crate) struct Course<'a> {
    pub checkpoints: &'a [Checkpoint],
    pub activities: &'a [Activity],
}

impl Recording {
    /// Returns all its steps.
    pub fn course(&self) -> Course<'_> {
        Course { checkpoints: &self.checkpoints, activities: &self.activities }
    }

    /// Returns its steps up to one, if that is complete.
    pub fn until(&self, step: usize) -> Option<Course<'_>> {
        Some(Course { checkpoints: self.checkpoints.get(..=step)?, activities: self.activities.get(..=step)? })
    }

    pub fn log(&self) -> PathBuf {
        self.directory.path().join(LOG)
    }

    /// Returns the object that has a wrong field after a step because the operator has not written it at all. Every edit
    /// then has the same cause.
    pub fn skipped_update<'a>(&self, step: usize, symptom: &'a Symptom) -> Option<&'a Id> {
        let Symptom::Field { object, .. } = symptom else { return None };
        let writes = &self.activities.get(step)?.writes;
        (!writes.iter().any(|write| object.stands_for(&write.id))).then_some(object)
    }

    /// Returns the objects that the operator has changed.
    pub fn written(&self) -> BTreeSet<Id> {
        self.activities.iter().flat_map(|activity| &activity.writes).map(|write| write.id.clone()).collect()
    }

    /// Returns whether the operator has changed an object.
    pub fn has_written(&self, id: &Id) -> bool {
        self.activities.iter().flat_map(|activity| &activity.writes).any(|write| write.id == *id)
    }
}

impl<'a> Course<'a> {
    /// Returns the custom resources of each state.
    pub fn resources(self) -> impl Iterator<Item = &'a Id> {
        let objects = self.checkpoints.iter().flat_map(|state| &state.objects);
        objects.map(|object| &object.id).filter(|id| id.builtin_kind().is_empty())
    }

    /// Returns, for each kind, the largest number of objects after a step that only the operator has written.
    pub fn children(self) -> BTreeMap<String, usize> {
        let mut written = BTreeSet::from_iter(self.activities.iter().flat_map(|it| &it.writes).map(|write| &write.id));
        for write in self.activities.iter().flat_map(|activity| &activity.user_writes) {
            written.remove(&write.id);
        }
        let mut largest = BTreeMap::<String, usize>::new();
        for checkpoint in self.checkpoints {
            let ids = || checkpoint.objects.iter().map(|object| &object.id).filter(|id| written.contains(id));
            for kind in ids().map(|id| &id.kind).collect::<BTreeSet<_>>() {
                let entry = largest.entry(kind.clone()).or_default();
                *entry = ids().filter(|id| id.kind == *kind).count().max(*entry);
            }
        }
        largest
    }
}
