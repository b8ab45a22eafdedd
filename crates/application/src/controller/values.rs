//! Reacts to changes in the `valuesFrom` sources of Helm releases, which are not part of an Application's generation.

use client::events::EventType;
use object::{Map, Value, map};
use runtime::internal::controller;

use super::Controller;
use super::edits::{annotating, patch_unless_edited};
use super::pass::Pass;
use crate::api::auto_rollback::AutoRollback;
use crate::api::error::Error;
use crate::api::hold::Hold;
use crate::api::names;
use crate::api::status::VALUES_CHANGED;
use crate::api::values::{HELM_VALUES, ReleaseValues, Report};
use crate::dispatch::Dispatcher;
use crate::helm;
use crate::tracker::Trackers;
use crate::version::publish_version;
use crate::workflow::{Run, RunPhase};

impl Controller {
    /// Requests another rollout if a source has changed since the run. Returns whether it did.
    pub(super) async fn follow_values(
        &self,
        pass: &mut Pass<'_>,
        run: &Run,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<bool, Error> {
        let application = pass.application;
        if !matches!(run.phase, RunPhase::Succeeded | RunPhase::Failed) || !publish_version(application).is_empty() {
            return Ok(false);
        }
        let Some(release) = helm::changed_values(dispatcher, application.namespace()).await else { return Ok(false) };
        let message = format!("a valuesFrom source of release {release} has changed");
        self.record_event(application, EventType::Normal, VALUES_CHANGED, &message);
        match next_version(application)?.filter(|_| Hold::of(application).is_none()) {
            Some(annotations) => patch_unless_edited(pass.object, application, annotating(annotations)).await?,
            None => pass.status.condition(VALUES_CHANGED, true, VALUES_CHANGED, &message),
        }
        Ok(true)
    }

    /// Ends a hold if the values of the spec have changed since it began. The reconciliation is stale in that case.
    pub(super) async fn expire_hold(&self, pass: &Pass<'_>, dispatcher: &mut Dispatcher<'_>) -> Result<(), Error> {
        let application = pass.application;
        let hold = Hold::of(application).filter(|_| publish_version(application).is_empty());
        let Some(source) = helm::track_held_values(dispatcher, application, hold.as_ref()).await? else {
            return Ok(());
        };
        let mut annotations = next_version(application)?.unwrap_or_default();
        annotations.insert(names::HOLD, Value::Null);
        patch_unless_edited(pass.object, application, annotating(annotations)).await?;
        let message = format!("the hold has ended, because {source} has changed");
        self.record_event(application, EventType::Normal, VALUES_CHANGED, &message);
        Err(controller::Error::Stale(pass.object.describe()).into())
    }
}

/// Reports the values of the run in the status, so that clients can compare them with the sources.
pub(super) fn report_values(pass: &mut Pass<'_>, trackers: &Trackers, has_new_values: bool) {
    let releases = match (Hold::of(pass.application), &trackers.current) {
        (Some(_), _) => ReleaseValues::held(trackers),
        (None, Some(current)) => ReleaseValues::all(current, trackers.root.as_ref()),
        (None, None) => Vec::new(),
    };
    if releases.is_empty() {
        pass.status.fields.remove(HELM_VALUES);
        return;
    }
    let acknowledged = pass.application.annotation(names::VALUES_APPLIED).filter(|_| !has_new_values);
    let is_pinned = pass.application.annotation(names::ROLLBACK_TO).is_some();
    let report = Report { releases, acknowledged: acknowledged.unwrap_or_default().to_owned(), is_pinned };
    pass.status.fields.insert(HELM_VALUES, report.to_value());
}

/// Returns the annotations that make changed values a version of their own, if the Application has automatic rollbacks. Those need
/// the previous values as a version to return to. Like an edit, the version ends the pin of a rollback.
fn next_version(application: &Value) -> Result<Option<Map>, Error> {
    let annotations = map! { names::VALUES_REVISION => next_count(application), names::ROLLBACK_TO => Value::Null };
    Ok(AutoRollback::of(application)?.map(|_| annotations))
}

/// Returns the next value of the annotation [`names::VALUES_REVISION`].
pub(super) fn next_count(application: &Value) -> String {
    let count = application.annotation(names::VALUES_REVISION).and_then(|text| text.parse::<u64>().ok());
    count.unwrap_or_default().wrapping_add(1).to_string()
}
