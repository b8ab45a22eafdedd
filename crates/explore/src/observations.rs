//! What any undisturbed run shows about the user's manifests, the webhooks and the derived objects, whatever the
//! purpose of that run is.

use crate::generate;
use crate::recording::Recording;
use crate::rig::LostField;
use crate::scenario::{Action, Sequence};
use crate::state::Symptom;
use std::collections::{BTreeMap, BTreeSet};

/// Each observation has the simplest steps that have shown it.
#[derive(Default)]
pub(crate) struct Observations {
    /// The fields that do not read back.
    pub lost_fields: BTreeMap<LostField, String>,
    /// The reasons why webhooks were not served.
    pub unserved: BTreeMap<String, String>,
    /// The errors of the webhooks that have failed on a step.
    pub failures: BTreeMap<String, String>,
    /// The kinds of the derived objects that the operator creates or changes.
    pub uncompared: BTreeMap<String, String>,
    /// The admission webhooks that were called, once a run has been completed.
    pub called_webhooks: Option<BTreeSet<String>>,
    /// The webhooks that may change derived Pods.
    pub pod_webhooks: BTreeMap<String, String>,
}

impl Observations {
    /// Adds those of a run without a fault.
    pub fn add(&mut self, actions: &[Action], run: &Recording) {
        let has_guess = |steps: &[Action]| steps.iter().flat_map(|it| &it.edits).any(|it| it.is_guess(generate::WORD));
        if let Some(cause) = run.unserved_webhooks.as_ref().filter(|_| !has_guess(actions)) {
            note(&mut self.unserved, cause.to_string(), Sequence::describe(actions));
        }
        if let Some(name) = &run.pod_webhook {
            note(&mut self.pod_webhooks, name.clone(), Sequence::describe(actions));
        }
        for field in &run.lost_status {
            note(&mut self.lost_fields, field.clone(), Sequence::describe(actions));
        }
        for (action, activity) in actions.iter().zip(run.activities.iter().skip(1)) {
            for field in &activity.lost_fields {
                note(&mut self.lost_fields, field.clone(), action.to_string());
            }
            for write in activity.writes.iter().filter(|write| write.is_uncompared) {
                note(&mut self.uncompared, write.id.kind.to_string(), action.to_string());
            }
        }
        // A run that fails has no checkpoint for its last step, and the first checkpoint is that of the start.
        let Some(taken) = actions.get(..run.checkpoints.len()) else { return };
        if let Some(error) = run.symptoms.first().and_then(Symptom::webhook_failure).filter(|_| !has_guess(taken)) {
            note(&mut self.failures, error.to_owned(), Sequence::describe(taken));
        }
    }
}

fn note<T: Ord>(known: &mut BTreeMap<T, String>, observation: T, steps: String) {
    let simplest = known.entry(observation).or_insert_with(|| steps.clone());
    if (steps.len(), &steps) < (simplest.len(), simplest) {
        *simplest = steps;
    }
}
