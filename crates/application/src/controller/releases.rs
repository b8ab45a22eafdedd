//! The parts of a reconciliation that concern Helm releases.

use std::time::Duration;

use client::events::EventType;
use object::Value;

use super::Controller;
use super::decision::Rollout;
use super::resolve::{Declared, run_key};
use crate::api::hold::Hold;
use crate::api::names;
use crate::api::rollouts::{Cause, Record};
use crate::api::spec::text;
use crate::api::status::{self, Status, VALUES_CHANGED};
use crate::api::values::ReleaseValues;
use crate::api::view::{SpecView, StatusView};
use crate::dispatch::{self, Dispatcher, lasting};
use crate::health::survey::Unready;
use crate::helm::{self, Start, Terms};
use crate::version::rollback_target;

/// The time between drift in a release and its correction. A user's `helm` command makes many writes, and fails if the
/// first ones are reverted before the last.
const DRIFT_DELAY: Duration = Duration::from_secs(2);

/// The state of the Pods of an Application's releases.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Pods {
    Ready,
    Starting,
    Failing,
}

impl Controller {
    /// Notifies the releases of the version and its run, and handles the requests that Helm has sent meanwhile.
    pub(super) async fn prepare_releases(
        &self,
        application: &Value,
        Declared { version, revision, .. }: &Declared,
        (rollout, cause): (Rollout, Option<Cause>),
        is_restart: bool,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<(), dispatch::Error> {
        let (key, is_published) = (dispatcher.writer.owner, !revision.publish_version.is_empty());
        let is_named = rollback_target(application).as_ref() == Some(&revision.name);
        let stored = self.with_metadata(application, revision);
        let record = Record::of(&stored.object);
        let repeats_rollback = record.repeats_rollback(cause);
        let is_pinned = is_named || is_published || repeats_rollback;
        let is_rollback = is_named || is_published && revision.succeeded;
        let components = SpecView::of(&version.application).components.iter().map(|it| it.name.to_owned()).collect();
        let (guard, is_held) = (self.guard(application), Hold::of(application).is_some());
        let revisions = self.revisions(application);
        let is_return = lasting::is_return(&stored, &revisions);
        let has_succeeded = stored.has_ever_succeeded();
        let terms = Terms {
            version: revision.name.clone(),
            guard,
            is_pinned,
            is_rollback,
            repeats_rollback,
            is_return,
            has_succeeded,
            is_held,
            needs_health: self.needs_health(application),
            time: self.now(),
            change: record.pending_change(cause),
            components,
        };
        self.fleet.releases.set_terms(key, Some(terms));
        if is_rollback {
            Box::pin(helm::stop_hooks(dispatcher, &revision.name)).await;
        }
        match rollout {
            Rollout::Start => {
                // Under the pin of a rollback, any other run would restore the recorded values again.
                let has_new_values = !is_held && status::condition(application, VALUES_CHANGED).is_some();
                let status = StatusView::of(application);
                // A backup has the revision, but no status.
                let is_restored = status.revision.is_empty() && stored.is_restored();
                let start = match status.run.key {
                    _ if is_restart => Start::Restart,
                    _ if is_restored => Start::Repetition,
                    previous if previous == run_key(revision) && is_named && has_new_values => Start::Restart,
                    previous if previous == run_key(revision) => Start::Repetition,
                    _ if is_pinned => Start::Selection,
                    _ => Start::Edit,
                };
                helm::begin_run(dispatcher, &revision.name, start, &revisions).await?;
                ReleaseValues::record(dispatcher, false).await?;
            }
            Rollout::Finished | Rollout::Restore => self.fleet.releases.retain_version(key, &revision.name),
            Rollout::Continue => {}
        }
        helm::attend(dispatcher, &revision.name).await;
        Ok(())
    }

    /// Marks the services of releases with failing Pods as unhealthy.
    pub(super) fn assess_releases(
        &self,
        application: &Value,
        dispatcher: &Dispatcher<'_>,
        unready: &[Unready<'_>],
        status: &mut Status,
    ) -> Pods {
        if !dispatcher.trackers.current.as_ref().is_some_and(helm::has_releases) {
            return Pods::Ready;
        }
        let unready = helm::unready_workloads(unready);
        if let Some(Value::Array(services)) = status.fields.get_mut("services") {
            for service in services.iter_mut().filter(|it| it.get("healthy") == Some(&Value::Bool(true))) {
                let [name, cluster, namespace] = ["name", "cluster", "namespace"].map(|key| text(service, key));
                let mut own = unready.iter().filter(|it| {
                    (it.entry.component.as_str(), it.entry.cluster.as_str()) == (&name, &cluster)
                        && [application.namespace(), &it.entry.identity.namespace].contains(&namespace.as_str())
                });
                let Some(failure) = own.find_map(|it| it.failure.as_deref()) else { continue };
                service.set_at(&["healthy"], false.into());
                service.set_at(&["workloadHealthy"], false.into());
                service.set_at(&["message"], failure.into());
            }
        }
        match unready.iter().any(|it| it.failure.is_some()) {
            true => Pods::Failing,
            false if unready.is_empty() => Pods::Ready,
            false => Pods::Starting,
        }
    }

    /// Notes whether an Application has deployed releases, and reports the warnings about them.
    pub(super) fn report_releases(&self, application: &Value, dispatcher: &Dispatcher<'_>) {
        let key = dispatcher.writer.owner;
        self.fleet.releases.set_terms(key, None);
        if dispatcher.is_complete {
            let version = dispatcher.trackers.current.as_ref().map_or("", |it| it.label(names::APP_REVISION));
            self.fleet
                .releases
                .retain_version(key, if runtime::status::is_deleted(application) { "" } else { version });
        }
        if dispatcher.is_complete && dispatcher.trackers.current.as_ref().is_some_and(helm::has_releases) {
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
