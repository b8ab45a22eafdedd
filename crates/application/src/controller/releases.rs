//! The parts of a reconciliation that concern Helm releases.

use std::time::Duration;

use client::events::EventType;
use object::Value;

use super::Controller;
use super::decision::Rollout;
use crate::api::status::Status;
use crate::dispatch::{self, Dispatcher};
use crate::helm;
use crate::version::publish_version;
use crate::workflow::{Run, RunPhase};

/// The condition that requests a run for changed values. It stays until the status has that run, so a crash loses nothing.
pub(super) const VALUES_CHANGED: &str = "ValuesChanged";
/// The time between drift in a release and its correction. A user's `helm` command makes many writes, and fails if the
/// first ones are reverted before the last.
const DRIFT_DELAY: Duration = Duration::from_secs(2);

impl Controller {
    /// Requests a run of the workflow if a `valuesFrom` source has changed. Returns whether it did.
    pub(super) async fn note_changed_values(
        &self,
        application: &Value,
        run: &Run,
        dispatcher: &mut Dispatcher<'_>,
        status: &mut Status,
    ) -> bool {
        if !matches!(run.phase, RunPhase::Succeeded | RunPhase::Failed) || !publish_version(application).is_empty() {
            return false;
        }
        let Some(release) = helm::changed_values(dispatcher, application.namespace()).await else { return false };
        let message = format!("a valuesFrom source of release {release} has changed");
        self.record_event(application, EventType::Normal, VALUES_CHANGED, &message);
        status.condition(VALUES_CHANGED, true, VALUES_CHANGED, &message);
        true
    }

    /// Makes a run that starts download its charts and read their values again.
    pub(super) async fn prepare_releases(
        &self,
        rollout: Rollout,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<(), dispatch::Error> {
        if rollout != Rollout::Start {
            return Ok(());
        }
        self.fleet.verified.lock().remove(dispatcher.writer.owner);
        helm::forget_values(dispatcher).await
    }

    /// Notes whether an Application has deployed releases, and reports the warnings about them.
    pub(super) fn report_releases(&self, application: &Value, dispatcher: &Dispatcher<'_>) {
        let key = dispatcher.writer.owner;
        if dispatcher.is_complete && dispatcher.trackers.current.as_ref().is_some_and(helm::has_releases) {
            self.fleet.verified.lock().remove(key);
            self.memory.lock().with_releases.insert(key.to_owned());
        } else {
            self.memory.lock().with_releases.remove(key);
        }
        for warning in self.fleet.journal.take_warnings(key) {
            self.record_event(application, EventType::Warning, "HelmWarning", &warning);
        }
    }

    /// Returns the time to wait before reacting to a change of an Application's objects, if it has releases.
    pub(super) fn drift_delay(&self, key: &str) -> Option<Duration> {
        self.memory.lock().with_releases.contains(key).then_some(DRIFT_DELAY)
    }
}
