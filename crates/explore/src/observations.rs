//! What any undisturbed run shows about the user's manifests and the webhooks, whatever the purpose of that run is.

use crate::recording::Recording;
use crate::rig::LostField;
use crate::scenario::Action;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Default)]
pub(crate) struct Observations {
    /// The fields that do not read back, each with the simplest step that has lost it.
    pub lost_fields: BTreeMap<LostField, String>,
    /// The reasons why webhooks were not served.
    pub unserved: BTreeSet<String>,
}

impl Observations {
    /// Adds those of a run without a fault.
    pub fn add(&mut self, actions: &[Action], run: &Recording) {
        self.unserved.extend(run.unserved_webhooks.iter().map(ToString::to_string));
        for (action, activity) in actions.iter().zip(run.activities.iter().skip(1)) {
            for field in &activity.lost_fields {
                let step = action.to_string();
                let known = self.lost_fields.entry(field.clone()).or_insert_with(|| step.clone());
                if (step.len(), &step) < (known.len(), known) {
                    *known = step;
                }
            }
        }
    }
}
