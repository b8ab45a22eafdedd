//! The stages of a reconciliation with a valid spec: workflow, healing, health and garbage collection.

use std::time::Duration;

use client::events::EventType;
use client::{Error, Patch, PatchParams};
use object::{Value, map};
use runtime::internal::resync_after;

use super::Controller;
use super::clusters::{last_selection, record_selection};
use super::decision::{Decision, Observed, Rollout, decide};
use super::releases::{Pods, VALUES_CHANGED};
use super::resolve::Declared;
use crate::api::kinds::REVISIONS;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::semantics::{self, Semantics};
use crate::api::status::{AppPhase, Status};
use crate::dispatch::{self, Dispatcher};
use crate::gc::Occasion;
use crate::gc::sweep::SOON;
use crate::health::observe::Service;
use crate::helm;
use crate::tracker::{Owner, Tracker};
use crate::version::Stopped;
use crate::workflow::{self, Plan, Run, RunPhase};

/// The reason why the pipeline ended early. The dispatched objects are healed in either case.
pub(super) enum Interrupted {
    /// A request failed, and the reconciliation is retried.
    Request(Error),
    /// A stage failed, and the status reports it.
    Stopped(Stopped),
}

impl From<Error> for Interrupted {
    fn from(error: Error) -> Self {
        match error {
            Error::Content(why) => why.into(),
            error => Interrupted::Request(error),
        }
    }
}

impl From<dispatch::Error> for Interrupted {
    fn from(error: dispatch::Error) -> Self {
        error.to_string().into()
    }
}

impl From<String> for Interrupted {
    fn from(why: String) -> Self {
        Interrupted::Stopped(Stopped { stage: "Workflow", why: why.into() })
    }
}

impl Controller {
    /// Runs the stages and returns the time until the next reconciliation. `objects` receives the digest that the
    /// managed objects had when their health was assessed.
    pub(super) async fn run_pipeline(
        &self,
        application: &Value,
        mut declared: Declared,
        dispatcher: &mut Dispatcher<'_>,
        status: &mut Status,
        objects: &mut Option<u64>,
    ) -> Result<Duration, Interrupted> {
        let now = self.now();
        let Some(restart) = self.restart(application, status, now).await? else { return Ok(Duration::ZERO) };
        announce(&declared, status);
        self.store_policy_metadata(application, &declared).await;
        let Decision { rollout, mut run, selected, deselected, runs_again } = decide(Observed {
            application,
            revision: &declared.revision,
            trackers: &dispatcher.trackers,
            is_restart_due: restart.is_due(now) || status.has_condition(VALUES_CHANGED),
            selected: self.selection(&declared.version.application),
            last_selected: last_selection(status, &dispatcher.trackers),
            now,
        });
        if matches!(rollout, Rollout::Start | Rollout::Continue) && !declared.is_runnable {
            let loaded = self.make_runnable(application, &mut declared.version, false).await;
            loaded.map_err(|why| Interrupted::Stopped(Stopped { stage: "Parsed", why: why.into() }))?;
        }
        let declared = &declared;
        self.open_trackers(application, &declared.revision, dispatcher).await?;
        dispatcher.is_complete = rollout == Rollout::Finished && run.phase == RunPhase::Succeeded;
        if dispatcher.is_hindered() {
            status.phase(AppPhase::RunningWorkflow);
            self.prune(application, declared, Occasion::Running, dispatcher).await?;
            return Ok(SOON);
        }
        if restart.is_due(now) {
            dispatcher.reset_runs().await?;
        }

        Box::pin(self.prepare_releases(application, &declared.revision, rollout, restart.is_due(now), dispatcher))
            .await?;
        super::outputs::prepare(&declared.version.plan, rollout, dispatcher).await?;
        let fresh = self.roll_out(application, declared, rollout, &mut run, dispatcher, status).await?;
        status.drop_conditions(&[VALUES_CHANGED]);
        let has_new_values = self.note_changed_values(application, &run, dispatcher, status).await;
        restart.note(status, run.ended, now);
        let has_ended = run.is_over() && rollout != Rollout::Finished;
        if has_ended {
            self.close_revision(application, &declared.revision, &run, status).await?;
        }
        // The status may report a result or applied objects only if the version has a tracker.
        if run.is_over() || dispatcher.trackers.root.as_ref().is_some_and(|root| !root.entries.is_empty()) {
            dispatcher.ensure_current().await?;
        }
        dispatcher.is_complete = run.phase == RunPhase::Succeeded;
        record_selection(selected, status, dispatcher).await?;
        self.report_deselected(application, &deselected, &dispatcher.trackers);

        let is_healthy = self.maintain(application, declared, &fresh, dispatcher, status, objects).await;
        let pods = Box::pin(self.assess_releases(application, dispatcher, status)).await;
        let (is_healthy, are_pods_ready) = (is_healthy && pods != Pods::Failing, pods == Pods::Ready);
        if has_ended || dispatcher.is_complete && is_healthy && are_pods_ready && !status.has_condition("StateKeep") {
            self.rest(&client::cache::key(application));
        }
        status.phase(app_phase(run.phase, is_healthy));
        self.report_run(application, &declared.version.plan, &run, has_ended, status);

        let history = dispatcher.trackers.history.len();
        let garbage = self.collect_garbage(application, declared, &run, dispatcher, status).await;
        if dispatcher.is_complete && (has_ended || dispatcher.trackers.history.len() < history) {
            self.collect_revisions(application, &declared.revision, dispatcher).await?;
        }
        if has_ended && runs_again || !are_pods_ready || helm::has_values_sources(dispatcher) {
            *objects = None;
        }
        let waits = [
            garbage,
            has_new_values.then_some(Duration::ZERO),
            self.workflow_wait(application, &declared.version.plan, &run),
            restart.wait(now).filter(|wait| !wait.is_zero()),
            // Read-only objects and Pods are not watched.
            (dispatcher.is_complete && !(is_healthy && are_pods_ready))
                .then(|| resync_after(self.backoff(application, 60))),
            (has_ended && (runs_again || application.annotation(names::ROLLBACK_TO).is_some()))
                .then_some(Duration::ZERO),
        ];
        Ok(waits.into_iter().flatten().fold(self.interval(application), Duration::min))
    }

    /// Executes a rollout decision. Returns the services that the steps have assessed.
    async fn roll_out(
        &self,
        application: &Value,
        declared: &Declared,
        rollout: Rollout,
        run: &mut Run,
        dispatcher: &mut Dispatcher<'_>,
        status: &mut Status,
    ) -> Result<Vec<Service>, Interrupted> {
        if matches!(rollout, Rollout::Start | Rollout::Restore) {
            status.begin();
            self.rest(&client::cache::key(application));
        }
        match rollout {
            Rollout::Finished => Ok(Vec::new()),
            Rollout::Restore => {
                dispatcher.sync_runs().await?;
                dispatcher.restore().await?;
                status.fields.insert("workflow", run.to_value(&declared.version.plan));
                Ok(Vec::new())
            }
            Rollout::Start | Rollout::Continue => {
                dispatcher.sync_runs().await?;
                dispatcher.dispatch(declared.version.policy_outputs(&declared.context())?).await?;
                Ok(self.advance(application, declared, run, dispatcher, status).await?)
            }
        }
    }

    /// Corrects drift, refreshes traits and assesses health. Returns whether all services are healthy.
    async fn maintain(
        &self,
        application: &Value,
        declared: &Declared,
        fresh: &[Service],
        dispatcher: &mut Dispatcher<'_>,
        status: &mut Status,
        objects: &mut Option<u64>,
    ) -> bool {
        self.keep(application, dispatcher, status).await;
        *objects = self.fleet.versions(&client::cache::key(application));
        if dispatcher.is_complete
            && let Err(why) = Box::pin(self.refresh_traits(declared, dispatcher, status)).await
        {
            self.record_event(application, EventType::Warning, "FailedApply", &why);
            *objects = None;
        }
        // The steps assessed their services before the digest was taken.
        let is_healthy =
            self.assess(status, declared, dispatcher, if dispatcher.is_complete { &[] } else { fresh }).await;
        status.fields.insert("appliedResources", dispatcher.applied());
        is_healthy
    }

    /// Prepares the root tracker and the tracker of this version. New ones are stored with their first entry.
    async fn open_trackers(
        &self,
        application: &Value,
        revision: &Revision,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<(), String> {
        let owner =
            Owner { namespace: application.namespace(), name: application.name(), uid: application.meta_str("uid") };
        let (compression, generation) = (self.options.compression, runtime::status::generation(application));
        let trackers = &mut dispatcher.trackers;
        trackers.root.get_or_insert_with(|| Tracker::root(owner, compression));
        if trackers.current.is_some() {
            return dispatcher.reactivate(generation).await;
        }
        let mut tracker = Tracker::versioned(owner, generation, &revision.name, &revision.publish_version, compression);
        tracker.set_json_annotation(names::POLICIES, &dispatcher.writer.policies.to_list());
        // An adopted tracker may have any name.
        let is_taken = |name: &str| trackers.history.iter().any(|old| old.name() == name && !old.is_deleting());
        let mut number = revision.number;
        while is_taken(tracker.name()) {
            (tracker, number) = (tracker.renamed(owner, number), number.wrapping_add(1));
        }
        tracker.activate(generation, trackers.next_sequence());
        trackers.current = Some(tracker);
        Ok(())
    }

    /// Heals the dispatched objects. A failure is reported and does not stop the reconciliation.
    pub(super) async fn keep(&self, application: &Value, dispatcher: &mut Dispatcher<'_>, status: &mut Status) {
        dispatcher.claim();
        let recorded = dispatcher.sync_runs().await.map_err(String::from);
        let mut kept = dispatcher.keep().await;
        if kept.is_err() && Box::pin(helm::create_namespaces(dispatcher)).await {
            kept = dispatcher.keep().await;
        }
        match kept.and(recorded) {
            Ok(()) => status.drop_conditions(&["StateKeep"]),
            Err(why) => {
                self.record_event(application, EventType::Warning, "FailedStateKeep", &why);
                status.condition("StateKeep", false, "ReconcileError", &why);
            }
        }
    }

    fn report_run(&self, application: &Value, plan: &Plan, run: &Run, has_ended: bool, status: &mut Status) {
        let (kind, reason, message) = match run.phase {
            RunPhase::Succeeded => {
                status.done("Workflow");
                (EventType::Normal, "Deployed", "Deployed successfully".to_owned())
            }
            RunPhase::Failed | RunPhase::Terminated => {
                let message = failures(plan, run);
                status.failed("Workflow", &message);
                (EventType::Warning, "FailedWorkflow", message)
            }
            RunPhase::Executing | RunPhase::Suspending => return status.drop_conditions(&["Workflow"]),
        };
        if has_ended {
            self.record_event(application, kind, reason, &message);
        }
    }

    /// Records the result of a workflow in its revision.
    async fn close_revision(
        &self,
        application: &Value,
        revision: &Revision,
        run: &Run,
        status: &Status,
    ) -> Result<(), Error> {
        let status = map! {
            "succeeded" => run.phase == RunPhase::Succeeded,
            "workflow" => status.fields.get("workflow").cloned().unwrap_or_default(),
            "workflowContext" => map! { names::COMPLETED_AT => self.now().to_string() },
        };
        let patch = Patch::Merge(map! { "status" => status }.into());
        let api = self.client.api(&REVISIONS);
        match api.patch(application.namespace(), &revision.name, &patch, &PatchParams::status()).await {
            Err(error) if !error.is_not_found() => Err(error),
            _ => Ok(()),
        }
    }
}

/// Records the version in the status before its workflow runs.
fn announce(declared: &Declared, status: &mut Status) {
    let revision = &declared.revision;
    status.done("Parsed");
    status.done("Revision");
    status.fields.insert(
        "latestRevision",
        map! { "name" => revision.name.as_str(), "revision" => revision.number, "revisionHash" => revision.hash.as_str() },
    );
    match declared.version.applied.as_slice() {
        [] => drop(status.fields.remove("appliedApplicationPolicies")),
        applied => drop(status.fields.insert("appliedApplicationPolicies", applied.to_vec())),
    }
    match Semantics::configured() {
        Some(Semantics::V0_2) => drop(status.fields.insert(semantics::STATUS_FIELD, "0.2")),
        _ => drop(status.fields.remove(semantics::STATUS_FIELD)),
    }
    status.done("Policy");
    status.done("Render");
}

/// Returns the phase of an Application whose run is in `phase`.
fn app_phase(phase: RunPhase, healthy: bool) -> AppPhase {
    match phase {
        RunPhase::Executing => AppPhase::RunningWorkflow,
        RunPhase::Suspending => AppPhase::Suspending,
        RunPhase::Terminated => AppPhase::Terminated,
        RunPhase::Failed => AppPhase::Failed,
        RunPhase::Succeeded if healthy => AppPhase::Running,
        RunPhase::Succeeded => AppPhase::Unhealthy,
    }
}

/// Returns the messages of the failed steps.
fn failures(plan: &Plan, run: &Run) -> String {
    let failed = plan.all().filter_map(|step| {
        let state = run.steps.get(&step.name)?;
        (state.phase == workflow::Phase::Failed).then(|| format!("step {}: {}", step.name, state.message))
    });
    failed.collect::<Vec<String>>().join("; ")
}
