//! Users undo an edit of a parent while a fault keeps the manager from finishing it.

use super::Group;
use super::stage::{Activity, Stage};
use crate::id::{CLAIM, CONFIRM, PUBLISH_VERSION};
use crate::scenario::{Fault, Step, Wait};
use serde_json::Value;

pub const ACTIVITIES: &[Activity] = &[Activity { needs: &[Group::Failures], weight: 3, turn: undo }];

fn undo(stage: &mut Stage) -> Vec<Step> {
    let id = stage.pick_present(&["Application", "TenantResource", "GlobalTenantResource"]);
    let Some((id, original)) = id.and_then(|id| stage.latest(&id).cloned().map(|it| (id, it))) else {
        return Vec::new();
    };
    let Some(edited) = without_claims(stage, original.clone()) else { return Vec::new() };
    let [edit, reversal] = [edited, original].map(|manifest| stage.declare(manifest));
    let outage = |resource, seconds| Step::Inject(Fault::Outage { resource, seconds });
    let wait = |seconds: u64| Step::Wait(Wait::Millis(seconds * 1000));
    let mut steps = vec![Step::Wait(Wait::Idle)];
    if stage.dice.percent(50) {
        // The status never shows the edit.
        steps.extend([outage(format!("{}/status", id.resource()), 5), edit, wait(3), reversal]);
    } else {
        // The deletion is retried, while the cache still has the edit.
        let late = Step::Inject(Fault::LateWatch { resource: id.resource(), seconds: 100, expires: false });
        steps.extend([outage("persistentvolumeclaims".to_owned(), 55), edit, wait(8), late, reversal, wait(100)]);
    }
    steps
}

/// Returns a version that removes all claims at once, if the parent has any.
fn without_claims(stage: &mut Stage, mut manifest: Value) -> Option<Value> {
    if let Some(annotations) = manifest.pointer_mut("/metadata/annotations").and_then(Value::as_object_mut) {
        annotations.remove(CONFIRM);
        annotations.entry(PUBLISH_VERSION).and_modify(|it| *it = format!("p{}", stage.dice.serial()).into());
    }
    let (list, kind) = match manifest["kind"] == "Application" {
        true => ("components", "/properties/objects/0/kind"),
        false => ("resources", "/rawItems/0/kind"),
    };
    let parts = manifest["spec"][list].as_array_mut()?;
    let removed = parts.extract_if(.., |part| part.pointer(kind).is_some_and(|it| it == CLAIM)).count();
    (removed > 0 && !parts.is_empty()).then_some(manifest)
}
