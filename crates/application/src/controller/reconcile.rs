//! One reconciliation of an Application.

use std::time::Duration;

use client::Error;
use client::events::EventType;
use keeper::internal::prune::DELETION_HELD;
use object::Value;

use super::Controller;
use super::pipeline::Interrupted;
use super::resolve::{Declared, run_key};
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::status::{AppPhase, DRIFT_CORRECTED, Status};
use crate::dispatch::Dispatcher;
use crate::dispatch::write::Writer;
use crate::policy::Policies;
use crate::tracker::Tracker;
use crate::version::{Stopped, Version, publish_version};

impl Controller {
    /// Reconciles an Application. Returns the time until the next reconciliation.
    pub(super) async fn reconcile(&self, application: &Value, listed: Vec<Value>) -> Result<Option<Duration>, Error> {
        let key = client::cache::key(application);
        let (clusters, definitions) = (self.fleet.generation(), self.catalogue.changes());
        let mut status = Status::of(application, self.now());
        let declared = self.declared(application).await.and_then(|declared| {
            Ok((
                Policies::from_list(Policies::list_of(&declared.version.application)).map_err(Stopped::at("Parsed"))?,
                declared,
            ))
        });
        let revision = declared.as_ref().map_or("", |(_, declared)| &declared.revision.name);
        let mut trackers = match self.trackers(application, revision, publish_version(application), listed).await? {
            Ok(trackers) => trackers,
            Err(why) => {
                status.phase(AppPhase::Starting);
                status.condition("Ready", false, "ReconcileError", &why);
                self.write_status(application, status).await?;
                return Ok(Some(self.interval(application)));
            }
        };
        let is_first = trackers.iter().next().is_none() && application.at(&["status", "workflow"]).is_none();
        self.fleet.journal.set_first_deployment(&key, is_first);
        let (policies, declared) = match declared {
            Ok((policies, declared)) => (Ok(policies), Ok(declared)),
            Err(stopped) => {
                trackers.select_dispatched();
                let recorded = trackers.current.as_ref().and_then(|current| current.policies().transpose());
                (recorded.unwrap_or_else(|| Policies::read(application)), Err(stopped))
            }
        };
        let (actor, unknown) = (self.fleet.actor_of(application), Policies::default());
        let writer = Writer {
            fleet: &self.fleet,
            owner: &key,
            policies: policies.as_ref().unwrap_or(&unknown),
            orphans: false,
            actor: actor.as_ref(),
        };
        let is_complete = trackers.current.as_ref().is_some_and(|current| has_succeeded(application, current));
        let mut dispatcher = Dispatcher { writer, client: &self.client, trackers, is_complete };
        let mut objects = None;
        let outcome = match declared {
            Ok(declared) => self.run_pipeline(application, declared, &mut dispatcher, &mut status, &mut objects).await,
            Err(stopped) => Err(Interrupted::Stopped(stopped)),
        };
        // Without its policies, healing could overwrite what `apply-once` or `read-only` exempts.
        if outcome.is_err() && policies.is_ok() {
            self.keep(application, &mut dispatcher, &mut status).await;
            self.assess_dispatched(application, &dispatcher, &mut status).await;
        }
        self.remember(&key, &dispatcher.trackers);
        self.report_releases(application, &dispatcher);
        self.report_drift(application, &mut status);
        self.report_held(application, &dispatcher.trackers, &mut status);
        let is_done = outcome.is_ok();
        let mut again = match outcome {
            Ok(again) => again,
            Err(Interrupted::Request(error)) => return Err(error),
            Err(Interrupted::Stopped(stopped)) => {
                self.report_stopped(application, &stopped, &mut status);
                self.backoff(application, 300).min(self.interval(application))
            }
        };
        self.place(&key, &dispatcher.trackers, &mut status);
        if status.has_condition("StateKeep") && !status.has_condition("ClustersReachable") {
            again = again.min(self.backoff(application, 60));
        }
        // After a failure, a tracker in memory may have a change that was not stored.
        if is_done && !status.has_condition("StateKeep") && dispatcher.trackers.component_revisions.is_none() {
            self.memory.lock().recent.put(&key, dispatcher.trackers);
        }
        let is_steady = is_steady(&status);
        self.write_status(application, status).await?;
        // Clusters that joined or left in the meantime have not been considered.
        if is_steady && clusters == self.fleet.generation() {
            self.note_steady(application, definitions, objects);
        }
        Ok(Some(again))
    }

    /// Updates the health of the last dispatched version from its revision. The status stays if that cannot be read.
    async fn assess_dispatched(&self, application: &Value, dispatcher: &Dispatcher<'_>, status: &mut Status) {
        let name = dispatcher.trackers.current.as_ref().map_or("", |current| current.label(names::APP_REVISION));
        if let Ok(Some(revision)) = Revision::fetch(&self.client, application.namespace(), name).await
            && application.str_at(&["status", "workflow", "appRevision"]) == Some(run_key(&revision))
            && let Ok(version) = Version::resolve(&self.catalogue, application, Some(&revision)).await
        {
            self.assess(status, &Declared { version, revision, is_runnable: false }, dispatcher, &[]).await;
        }
    }

    fn report_stopped(&self, application: &Value, Stopped { stage, why }: &Stopped, status: &mut Status) {
        let why = &why.to_string();
        status.failed(stage, why);
        status.phase(match *stage {
            "Workflow" => AppPhase::RunningWorkflow,
            _ if Policies::read(application).is_err() => AppPhase::Starting,
            _ => AppPhase::Rendering,
        });
        // Repeats would use up the Application's budget of Events.
        if crate::api::status::condition(application, stage).and_then(|it| it.str_at(&["message"])) != Some(why) {
            let reason = if *stage == "Parsed" { "Parse" } else { stage };
            self.record_event(application, EventType::Warning, &format!("Failed{reason}"), why);
        }
    }

    /// Emits an Event for each drift correction, and keeps the latest in a condition.
    fn report_drift(&self, application: &Value, status: &mut Status) {
        for correction in self.fleet.journal.close(&client::cache::key(application)) {
            self.record_event(application, EventType::Normal, DRIFT_CORRECTED, &correction);
            status.drop_conditions(&[DRIFT_CORRECTED]);
            status.condition(DRIFT_CORRECTED, true, "ReconcileSuccess", &correction);
        }
    }
}

/// Returns whether the status reports a successful workflow for the version of a tracker.
fn has_succeeded(application: &Value, tracker: &Tracker) -> bool {
    let workflow = |key| application.str_at(&["status", "workflow", key]).unwrap_or_default();
    workflow("status") == "succeeded"
        && [tracker.publish_version(), tracker.label(names::APP_REVISION)].contains(&workflow("appRevision"))
}

/// Whether nothing is left to do, and no time will change that: the workflow is over, everything is kept, and no garbage
/// is waited for.
fn is_steady(status: &Status) -> bool {
    let conditions = status.fields.get("conditions").and_then(Value::as_array).unwrap_or_default();
    let is_ready = |condition: &Value| {
        condition.str_at(&["type"]) == Some("Ready") && condition.str_at(&["status"]) == Some("True")
    };
    // Held objects are not watched.
    let is_kept = conditions.iter().all(|it| !matches!(it.str_at(&["type"]), Some("StateKeep" | DELETION_HELD)));
    is_kept && conditions.iter().any(is_ready)
}
