//! A preview equals the actual outcome, if nothing else changes meanwhile.

use super::declarations::is_ready;
use super::{Facts, Invariant};
use crate::id::{Id, condition, items, text};
use crate::scenario::{Operation, Semantics};
use crate::state::Commit;
use crate::user::Accepted;
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Previews {
    latest: Option<Preview>,
}

struct Preview {
    operation: Operation,
    /// The predicted action for each object of the local cluster that changes.
    actions: BTreeMap<Id, String>,
    is_performed: bool,
}

impl Invariant for Previews {
    fn operation(&mut self, &Facts { state, ledger, .. }: &Facts, operation: &Operation, accepted: &Accepted) {
        let earlier = self.latest.take();
        self.latest = match operation {
            Operation::Preview(operation) => {
                let is_certain = accepted.preview["uncertain"] == false && is_ready(state, &operation.id());
                let actions = actions(&accepted.preview);
                let preview = Preview { operation: (**operation).clone(), actions, is_performed: false };
                (ledger.is_calm && is_certain).then_some(preview)
            }
            _ => earlier
                .filter(|preview| ledger.is_calm && !preview.is_performed && preview.operation == *operation)
                .map(|preview| Preview { is_performed: true, ..preview }),
        };
    }

    fn commit(&mut self, &Facts { ledger, report, .. }: &Facts, commit: &Commit) {
        self.latest.take_if(|_| ledger.is_restoring);
        let id = &commit.id;
        let Some(preview) = self.latest.as_ref().filter(|preview| preview.is_performed) else { return };
        let application = preview.operation.id();
        // A Job removes itself.
        if commit.deleted().is_none() || id.kind == "Job" || !ledger.parents(id).any(|parent| *parent == application) {
            return;
        }
        report.count("checked previewed deletion");
        let action = preview.actions.get(id).map_or("no change", String::as_str);
        if !["delete", "recreate"].contains(&action) {
            let detail = format!("{id} was deleted, but the preview of {application} showed: {action}");
            report.violate(format!("wrong preview: {} was deleted", id.kind), detail);
        }
    }

    fn calm(&mut self, &Facts { state, report, .. }: &Facts) {
        let Some(preview) = self.latest.as_ref().filter(|it| it.is_performed && is_ready(state, &it.operation.id()))
        else {
            return;
        };
        for (id, _) in preview.actions.iter().filter(|(id, action)| id.kind != "Job" && *action == "create") {
            report.count("checked previewed creation");
            if state.get(id).is_none() {
                let detail = format!("{} is running without {id}, which its preview showed", preview.operation.id());
                report.violate(format!("wrong preview: create {}", id.kind), detail);
            }
        }
    }

    fn recovered(&mut self, &Facts { state, ledger, report, .. }: &Facts) {
        let Some(preview) = self.latest.take_if(|preview| preview.is_performed) else { return };
        let application = preview.operation.id();
        // Pruning then waits for health, which includes drift that is not corrected.
        let awaits_health = ledger.semantics == Semantics::V0_5 && state.living(&application).is_some_and(has_drift);
        if !is_ready(state, &application) || awaits_health || state.is_cordoned(&application.namespace) {
            return;
        }
        report.count("checked preview");
        for (id, action) in preview.actions.iter().filter(|(id, _)| id.kind != "Job") {
            if state.living(id).is_some() == (action == "delete") {
                let detail = format!("the preview of {application} showed {action} for {id}, which did not happen");
                report.violate(format!("wrong preview: {action} {}", id.kind), detail);
            }
        }
    }
}

fn has_drift(application: &Value) -> bool {
    condition(application, "StateKeep") == "False"
}

fn actions(preview: &Value) -> BTreeMap<Id, String> {
    let local = items(preview, "/changes").iter().filter(|change| change["object"]["cluster"] == "local");
    local.map(|change| (Id::in_reference(&change["object"]), text(change, "/action").to_owned())).collect()
}
