//! One reconciliation of an Application.

use std::time::Duration;

use client::events::EventType;
use keeper::internal::prune::DELETION_HELD;
use object::Value;
use runtime::internal::controller::{Error, Handle};
use runtime::internal::resync_after;
use runtime::status::is_deleted;

use super::pass::{Pass, State, digest};
use super::resolve::Declared;
use super::restart::Restart;
use super::{Controller, is_edited};
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::status::is_ignored;
use crate::api::status::{AppPhase, DRIFT_CORRECTED, ORPHANED, Status};
use crate::api::view::StatusView;
use crate::dispatch::Dispatcher;
use crate::dispatch::write::Writer;
use crate::policy::Policies;
use crate::tracker::Tracker;
use crate::version::{Stopped, Version, publish_version};
use crate::workflow::{Run, RunPhase};

impl Controller {
    /// Reconciles or finalizes an Application. `listed` are its trackers, if they have just been listed.
    pub(super) async fn sync_application(
        &self,
        object: &Handle,
        state: &mut State,
        listed: Vec<Value>,
    ) -> Result<Option<Duration>, Error> {
        state.active_since.take_if(|_| is_ignored(object.seen()));
        let expiry = self.expire_pause(object).await?;
        if expiry.is_some() || is_ignored(object.seen()) {
            let resync = Box::pin(self.record_paused_tenants(object)).await?;
            return Ok(expiry.into_iter().chain(resync).min());
        }
        let confined = self.enforce_trust(object).await?;
        let object = confined.as_ref().unwrap_or(object);
        if is_deleted(object.seen()) {
            return self.finalize(object, state).await;
        }
        object.set_finalizer(names::FINALIZER, true).await?;
        let application = object.latest();
        // The author of a later version has not been verified.
        if is_edited(object.seen(), &application) {
            return Err(Error::Stale(object.describe()));
        }
        self.adopt_revisions(object).await?;
        if let Some(delay) = self.steady_delay(&application, state) {
            return Ok(Some(delay));
        }
        self.grant(&application).await?;
        let mut pass = Pass::new(object, &application, state, self.options.resync, self.now());
        if self.await_records(&mut pass).await? {
            pass.write_status().await?;
        } else {
            self.deploy(&mut pass, listed).await?;
        }
        Ok(Some(pass.next.delay()))
    }

    /// Returns the delay before the next reconciliation if nothing has changed since nothing was left to do.
    fn steady_delay(&self, application: &Value, state: &mut State) -> Option<Duration> {
        let (key, now) = (client::cache::key(application), self.now());
        let (before, restart) = (state.steady.take()?, Restart::of(application, now));
        let trackers = self.trackers.indexed("application", &key);
        let trackers = trackers.iter().filter_map(|tracker| tracker.get("metadata")).collect();
        let is_steady = !restart.is_open(now)
            && application.annotation(names::ROLLBACK_TO).is_none()
            && before == digest(application, trackers, self.fleet.versions(&key)?, self.catalogue.changes());
        state.steady = Some(is_steady.then_some(before)?);
        let delay = match StatusView::of(application).phase {
            // No watch reports that it becomes healthy without a change of its objects.
            Some(AppPhase::Unhealthy) => resync_after(state.backoff(application, 60)),
            _ => state.interval(application, self.options.resync),
        };
        Some(restart.wait(now).map_or(delay, |wait| delay.min(wait)))
    }

    /// Rolls out the declared version, or heals the last dispatched one if that fails, and writes the status.
    async fn deploy(&self, pass: &mut Pass<'_>, listed: Vec<Value>) -> Result<(), Error> {
        let (application, key) = (pass.application, pass.object.key());
        let (clusters, definitions) = (self.fleet.generation(), self.catalogue.changes());
        let declared = self.declared(pass).await.and_then(|declared| {
            let policies = Policies::from_list(Policies::list_of(&declared.version.application));
            Ok((policies.map_err(Stopped::at("Parsed"))?, declared))
        });
        let revision = declared.as_ref().map_or("", |(_, declared)| &declared.revision.name);
        let published = declared.as_ref().map_or(publish_version(application), |(_, it)| &it.revision.publish_version);
        let mut trackers = match self.trackers(pass.object, revision, published, listed).await {
            Ok(trackers) => trackers,
            Err(error) if error.is_retried() => return Err(error.into()),
            Err(error) => {
                pass.status.phase(AppPhase::Starting);
                pass.status.condition("Ready", false, "ReconcileError", &error.to_string());
                return pass.write_status().await;
            }
        };
        let is_first = trackers.iter().next().is_none() && pass.reported.run.key.is_empty();
        self.fleet.journal.set_first_deployment(&key, is_first);
        let (policies, declared) = match declared {
            Ok((policies, declared)) => (Ok(policies), Ok(declared)),
            Err(stopped) => {
                trackers.select_dispatched();
                let recorded = trackers.current.as_ref().and_then(|current| current.policies().transpose());
                (recorded.unwrap_or_else(|| Policies::parse(application).map_err(Into::into)), Err(stopped))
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
        let is_complete = trackers.current.as_ref().is_some_and(|current| has_succeeded(&pass.reported.run, current));
        let mut dispatcher = Dispatcher { writer, client: &self.client, trackers, is_complete };
        dispatcher.note_unproven();
        super::repair::disinherit(application, &mut dispatcher).await?;
        let outcome = match declared {
            Ok(declared) => self.run_pipeline(pass, declared, &mut dispatcher).await,
            Err(stopped) => Err(stopped),
        };
        // Without its policies, healing could overwrite what `apply-once` or `read-only` exempts.
        if outcome.is_err() && policies.is_ok() {
            self.keep(pass, &mut dispatcher).await;
            self.assess_dispatched(pass, &dispatcher).await;
            Box::pin(self.diagnose(pass, None, &dispatcher, false)).await;
        }
        self.report_releases(application, &dispatcher);
        match self.report_orphans(application) {
            Some(message) => pass.status.condition(ORPHANED, true, "InAnotherTenant", &message),
            None if !runtime::status::is_observed(application) => pass.status.drop_conditions(&[ORPHANED]),
            None => {}
        }
        self.report_drift(application, &mut pass.status);
        self.report_held(application, &dispatcher.trackers, &mut pass.status);
        if let Err(stopped) = outcome {
            if stopped.why.is_transient() || stopped.stage == "Workflow" && stopped.why.is_retried() {
                return Err(stopped.why.into());
            }
            self.report_stopped(application, &stopped, &mut pass.status);
            pass.retry(300);
        }
        self.place(&key, &dispatcher.trackers, &mut pass.status);
        if pass.status.has_condition("StateKeep") && !pass.status.has_condition("ClustersReachable") {
            pass.retry(60);
        }
        pass.write_status().await?;

        // Clusters that joined or left in the meantime have not been considered, nor have other clients' writes.
        let (trackers, latest) = (dispatcher.trackers, pass.object.latest());
        let is_current = clusters == self.fleet.generation() && !is_edited(application, &latest);
        if is_current && pass.next.is_idle() && is_steady(&pass.status, &latest) {
            let stored = trackers.iter().filter(|it| it.is_stored()).map(|it| &it.metadata).collect();
            pass.state.steady = pass.objects.map(|objects| digest(&latest, stored, objects, definitions));
        }
        if trackers.component_revisions.is_none() {
            self.memory.lock().recent.put(&key, trackers);
        }
        Ok(())
    }

    /// Updates the health of the last dispatched version from its revision. The status stays if that cannot be read.
    async fn assess_dispatched(&self, pass: &mut Pass<'_>, dispatcher: &Dispatcher<'_>) {
        let application = pass.application;
        let name = dispatcher.trackers.current.as_ref().map_or("", |current| current.label(names::APP_REVISION));
        if let Ok(Some(revision)) = Revision::fetch(&self.client, application.namespace(), name).await
            && pass.reported.is_run_of(&revision)
            && let Ok(version) = Version::resolve(&self.catalogue, application, Some(&revision)).await
        {
            self.assess(pass, &Declared { version, revision, is_runnable: false }, dispatcher, &[]).await;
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
        if StatusView::of(application).message(stage) != Some(why) {
            let reason = if *stage == "Parsed" { "Parse" } else { stage };
            self.record_event(application, EventType::Warning, &format!("Failed{reason}"), why);
        }
    }

    /// Emits an Event about the objects that were left in another tenant, and returns its message.
    pub(super) fn report_orphans(&self, application: &Value) -> Option<String> {
        const MOST_NAMED: usize = 10;
        let mut objects = self.fleet.journal.take_foreign(&client::cache::key(application));
        if objects.is_empty() {
            return None;
        }
        objects.sort();
        let others = objects.split_off(objects.len().min(MOST_NAMED)).len();
        objects.extend((others > 0).then(|| format!("and {others} more")));
        let message = format!(
            "an Application deletes nothing in another tenant, so these objects and any access that they grant \
             stay until you delete them: {}",
            objects.join(", ")
        );
        self.record_event(application, EventType::Warning, ORPHANED, &message);
        Some(message)
    }

    /// Emits an Event for each drift correction, and keeps the latest in a condition.
    fn report_drift(&self, application: &Value, status: &mut Status) {
        let key = client::cache::key(application);
        for object in self.fleet.journal.take_replaced_data(&key) {
            let message = format!(
                "recreated {object} from its manifest, and a backup tool skips an object that exists; \
                 to restore the saved one, pause the Application and delete the new one"
            );
            self.record_event(application, EventType::Warning, "DataRecreated", &message);
        }
        for correction in self.fleet.journal.close(&key) {
            self.record_event(application, EventType::Normal, DRIFT_CORRECTED, &correction);
            status.drop_conditions(&[DRIFT_CORRECTED]);
            status.condition(DRIFT_CORRECTED, true, "ReconcileSuccess", &correction);
        }
    }
}

/// Returns whether a run has succeeded for the version of a tracker.
fn has_succeeded(run: &Run, tracker: &Tracker) -> bool {
    run.phase == RunPhase::Succeeded
        && [tracker.publish_version(), tracker.label(names::APP_REVISION)].contains(&run.key.as_str())
}

/// Returns whether time alone will not change a status: the workflow is over, everything is healed, and no garbage is
/// left. `stored` is the Application after the status was written.
fn is_steady(status: &Status, stored: &Value) -> bool {
    let stored = StatusView::of(stored);
    let is_ready = stored.condition("Ready").is_some_and(|ready| ready.is_true == Some(true));
    // Held objects are not watched.
    is_ready
        && stored.run.source.is_some()
        && !status.has_condition("StateKeep")
        && !status.has_condition(DELETION_HELD)
}
