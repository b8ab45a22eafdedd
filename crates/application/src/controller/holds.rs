//! Keeps a copy of a hold in its revision, because replacing an Application removes all of its annotations.

use client::PatchParams;
use object::{Map, Value, json, map};
use runtime::internal::controller;

use super::Controller;
use super::edits::{annotating, patch_unless_edited};
use super::pass::Pass;
use crate::api::error::Error;
use crate::api::hold::Hold;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::revision::Revision;

/// The annotations that a hold depends on.
const COPIED: [&str; 3] = [names::HOLD, names::ROLLBACKS, names::VALUES_REVISION];

impl Controller {
    /// Restores a hold that a replacement has dropped, or ties it to a spec that has returned. The reconciliation is stale in
    /// both cases. Otherwise updates the copy.
    pub(super) async fn preserve_hold(&self, pass: &Pass<'_>, revisions: &[Revision]) -> Result<(), Error> {
        let application = pass.application;
        let hold = Hold::of(application);
        let narrowed =
            hold.as_ref().and_then(|hold| Some(annotating(map! { names::HOLD => hold.after_return(application)? })));
        if let Some(patch) =
            narrowed.or_else(|| revisions.iter().find_map(|revision| restoring_patch(application, &revision.object)))
        {
            patch_unless_edited(pass.object, application, patch).await?;
            return Err(controller::Error::Stale(pass.object.describe()).into());
        }
        for revision in revisions {
            let copy = hold.as_ref().filter(|hold| hold.revision == revision.name).map(|_| copy_of(application));
            if revision.object.annotation(names::HOLD_COPY) != copy.as_deref() {
                let patch = annotating(map! { names::HOLD_COPY => copy.as_deref() });
                self.patch_revision(application, &revision.name, patch, PatchParams::default()).await?;
            }
        }
        Ok(())
    }
}

fn copy_of(application: &Value) -> String {
    json::to_string(&copied(application.annotations()).into())
}

fn copied(annotations: Option<&Map>) -> Map {
    let mut copy = Map::new();
    for key in COPIED {
        if let Some(value) = annotations.and_then(|all| all.get(key)).and_then(Value::as_str) {
            copy.insert(key, value);
        }
    }
    copy
}

/// Returns the patch that restores the hold in a revision, if the Application still declares the same version. A user who ends a
/// hold removes only its own annotation, and leaves the history of rollbacks.
fn restoring_patch(application: &Value, revision: &Value) -> Option<Value> {
    if [names::HOLD, names::ROLLBACKS].iter().any(|key| application.annotation(key).is_some()) {
        return None;
    }
    let stored = json::parse(revision.annotation(names::HOLD_COPY)?.as_bytes()).ok()?;
    let patch = annotating(copied(stored.as_object()));
    let hold = Hold::of(&patch::merge::apply(application.clone(), patch.clone()))?;
    (hold.revision == revision.name()).then_some(patch)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_copy_restores_the_hold_of_the_same_version() {
        let revision = json::parse(include_bytes!("holds.fixture.json")).unwrap();
        let replaced = |version: &str| annotating(map! { names::PUBLISH_VERSION => version });
        let patch = restoring_patch(&replaced("v2"), &revision).unwrap();
        assert_eq!(Some(copy_of(&patch).as_str()), revision.annotation(names::HOLD_COPY));
        assert_eq!(restoring_patch(&replaced("v3"), &revision), None);
    }
}
