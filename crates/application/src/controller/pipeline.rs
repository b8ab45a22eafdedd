//! The stages of a reconciliation with a valid spec: workflow, healing, health and garbage collection.

use std::time::Duration;

use client::events::EventType;
use client::{Error, Patch, PatchParams};
use jiff::Timestamp;
use object::{Value, map};

use super::Controller;
use super::clusters::{last_selection, record_selection};
use super::resolve::{Declared, run_key};
use crate::api::kinds::REVISIONS;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::spec::depends;
use crate::api::status::{AppPhase, Status};
use crate::dispatch::{self, Dispatcher};
use crate::gc::Occasion;
use crate::gc::sweep::SOON;

use crate::tracker::{Owner, Tracker, Trackers};
use crate::version::Stopped;
use crate::version::preview::AnyCluster;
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
        Interrupted::Stopped(Stopped { stage: "Workflow", why })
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
        let (now, key) = (self.now(), client::cache::key(application));
        let Some(restart) = self.restart(application, status, now).await? else { return Ok(Duration::ZERO) };
        announce(&declared, status);
        self.store_policy_metadata(application, &declared).await;
        let mut selection = self.selection(&declared.version.application);
        let last = last_selection(status, &dispatcher.trackers);
        let is_moved = selection.is_some() && last.is_some() && last != selection;
        let (start, mut run) = match start(application, &declared.revision, &dispatcher.trackers, now) {
            (_, run) if restart.is_due(now) || is_moved && run.is_over() => (Start::New, Run::new(&run.key, now)),
            found => found,
        };
        if start == Start::Continue && is_moved {
            // Finished steps have missed the change, so the workflow runs again when it is over.
            selection = last;
        }
        let was_over = run.is_over();
        if !was_over && !declared.is_runnable {
            let loaded = self.make_runnable(application, &mut declared.version, false).await;
            loaded.map_err(|why| Interrupted::Stopped(Stopped { stage: "Parsed", why }))?;
        }
        let Declared { version, revision, .. } = &declared;
        self.open_trackers(application, revision, dispatcher).await?;
        dispatcher.is_complete = start == Start::Continue && run.phase == RunPhase::Succeeded;
        if dispatcher.is_hindered() {
            status.phase(AppPhase::RunningWorkflow);
            dispatcher.collect(Occasion::Running, &depends(&version.application)).await?;
            return Ok(SOON);
        }
        if start != Start::Continue {
            status.begin();
            self.rest(&key);
        }
        if restart.is_due(now) {
            dispatcher.reset_runs().await?;
        }
        let mut fresh = Vec::new();
        if start == Start::Restore {
            dispatcher.sync_runs().await?;
            dispatcher.restore().await?;
            status.fields.insert("workflow", run.to_value(&version.plan));
        } else if !was_over {
            dispatcher.sync_runs().await?;
            let outputs = version.policy_outputs(&declared.context())?;
            if !outputs.is_empty() {
                dispatcher.dispatch(outputs).await?;
            }
            fresh = self.advance(application, &declared, &mut run, dispatcher, status).await?;
        }
        restart.note(status, run.ended, now);
        let has_ended = run.is_over() && (!was_over || start == Start::Restore);
        if has_ended {
            self.close_revision(application, revision, &run, status).await?;
        }
        // A version without objects has a tracker, too.
        dispatcher.ensure_current().await?;
        dispatcher.is_complete = run.phase == RunPhase::Succeeded;
        // Only a run that has just succeeded shows that a cluster is no longer selected.
        if has_ended && dispatcher.is_complete && selection.is_some() {
            dispatcher.retire(&self.reach(version)).await?;
        }
        record_selection(selection, status, dispatcher).await?;
        self.keep(application, dispatcher, status).await;
        *objects = self.fleet.versions(&key);
        if dispatcher.is_complete {
            // They were assessed before the digest was taken.
            fresh.clear();
            if let Err(why) = Box::pin(self.refresh_traits(&declared, dispatcher, status)).await {
                self.record_event(application, EventType::Warning, "FailedApply", &why);
                *objects = None;
            }
        }
        let is_healthy = self.assess(status, &declared, dispatcher, &fresh).await;
        if has_ended || dispatcher.is_complete && is_healthy && !status.has_condition("StateKeep") {
            self.rest(&key);
        }
        status.fields.insert("appliedResources", dispatcher.applied());
        status.phase(app_phase(run.phase, is_healthy));
        self.report_run(application, &version.plan, &run, has_ended, status);
        let garbage = self.collect_garbage(application, &declared, &run, dispatcher, status).await;
        if dispatcher.is_complete && has_ended {
            self.collect_revisions(application, revision, dispatcher).await?;
        }
        let waits = [
            garbage,
            self.workflow_wait(application, &version.plan, &run),
            restart.wait(now).filter(|wait| !wait.is_zero()),
            // Read-only objects are not watched.
            (dispatcher.is_complete && !is_healthy).then(|| self.backoff(application, 60)),
            (has_ended && (is_moved || application.annotation(names::ROLLBACK_TO).is_some())).then_some(Duration::ZERO),
        ];
        if has_ended && is_moved {
            *objects = None;
        }
        Ok(waits.into_iter().flatten().fold(self.interval(application), Duration::min))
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
        let is_taken = trackers.history.iter().any(|old| old.name() == tracker.name() && !old.is_deleting());
        trackers.current = Some(if is_taken { tracker.renamed(owner, revision.number) } else { tracker });
        trackers.activate(generation);
        Ok(())
    }

    /// Heals the dispatched objects. A failure is reported and does not stop the reconciliation.
    pub(super) async fn keep(&self, application: &Value, dispatcher: &mut Dispatcher<'_>, status: &mut Status) {
        dispatcher.claim();
        let recorded = dispatcher.sync_runs().await.map_err(String::from);
        match dispatcher.keep().await.and(recorded) {
            Ok(()) => status.drop_conditions(&["StateKeep"]),
            Err(why) => {
                self.record_event(application, EventType::Warning, "FailedStateKeep", &why);
                status.condition("StateKeep", false, "ReconcileError", &why);
            }
        }
    }

    fn report_run(&self, application: &Value, plan: &Plan, run: &Run, has_ended: bool, status: &mut Status) {
        let (kind, reason, message) = match occasion(run.phase) {
            Occasion::Succeeded => {
                status.done("Workflow");
                (EventType::Normal, "Deployed", "Deployed successfully".to_owned())
            }
            Occasion::Failed => {
                let message = failures(plan, run);
                status.failed("Workflow", &message);
                (EventType::Warning, "FailedWorkflow", message)
            }
            Occasion::Running | Occasion::Deleting => return status.drop_conditions(&["Workflow"]),
        };
        if has_ended {
            self.record_event(application, kind, reason, &message);
        }
    }

    /// Collects garbage and sets the `Ready` condition. Returns when to continue if it has not finished.
    async fn collect_garbage(
        &self,
        application: &Value,
        declared: &Declared,
        run: &Run,
        dispatcher: &mut Dispatcher<'_>,
        status: &mut Status,
    ) -> Option<Duration> {
        let occasion = match occasion(run.phase) {
            // `continueOnFailure` does not extend to a version that cannot be rendered.
            Occasion::Failed
                if dispatcher.writer.policies.collect.continue_on_failure
                    && !is_renderable(declared, &dispatcher.trackers) =>
            {
                Occasion::Running
            }
            occasion => occasion,
        };
        let mut collected = dispatcher.collect(occasion, &depends(&declared.version.application)).await;
        if occasion == Occasion::Succeeded {
            collected = dispatcher.prune_component_revisions().await.and(collected);
        }
        match collected {
            Ok(None) => {
                if occasion == Occasion::Succeeded {
                    status.condition("Ready", true, "ReconcileSuccess", "");
                } else if !run.is_over() {
                    status.drop_conditions(&["Ready"]);
                }
                None
            }
            Ok(Some(waiting)) => {
                status.condition("Ready", false, "Deleting", &waiting.message);
                (!waiting.is_away).then_some(SOON)
            }
            Err(why) => {
                self.record_event(application, EventType::Warning, "FailedGC", &why);
                status.condition("Ready", false, "ReconcileError", &why);
                Some(self.backoff(application, 60).max(SOON))
            }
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
    status.done("Policy");
    status.done("Render");
}

/// How a reconciliation begins to work on a version.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Start {
    /// The run in the status continues, or is over.
    Continue,
    /// The workflow runs from its first step.
    New,
    /// The manifests of an earlier rollout are applied from its tracker.
    Restore,
}

fn start(application: &Value, revision: &Revision, trackers: &Trackers, now: Timestamp) -> (Start, Run) {
    let read = |object: &Value| object.at(&["status", "workflow"]).map(Run::read).unwrap_or_default();
    let (key, run) = (run_key(revision), read(application));
    // KubeVela creates no tracker for a version that has applied nothing.
    let has_applied = !crate::api::spec::list(application, &["status", "appliedResources"]).is_empty();
    let is_lost =
        trackers.current.is_none() && (has_applied || run.phase == RunPhase::Succeeded && !trackers.history.is_empty());
    if run.key == key && !is_lost && !trackers.is_superseded() {
        return (Start::Continue, run);
    }
    // The root tracker holds only the latest manifests, and `apply-once` records none.
    let is_whole = |tracker: &Tracker| {
        tracker.entries.iter().all(|entry| entry.raw.is_some() || entry.deleted)
            && tracker.policies().is_ok_and(|policies| policies.is_none_or(|policies| !policies.uses_root()))
            && trackers.root.as_ref().is_none_or(|root| root.entries.is_empty())
    };
    if revision.succeeded && !revision.publish_version.is_empty() && trackers.current.as_ref().is_some_and(is_whole) {
        return (Start::Restore, Run { key: key.to_owned(), phase: RunPhase::Succeeded, ..read(&revision.object) });
    }
    (Start::New, Run::new(key, now))
}

/// What garbage is collected for, where a run has come to this.
fn occasion(phase: RunPhase) -> Occasion {
    match phase {
        RunPhase::Succeeded => Occasion::Succeeded,
        RunPhase::Failed | RunPhase::Terminated => Occasion::Failed,
        RunPhase::Executing | RunPhase::Suspending => Occasion::Running,
    }
}

/// What an application is in, whose run has come to this.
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

/// What went wrong in a run, for people.
fn failures(plan: &Plan, run: &Run) -> String {
    let failed = plan.all().filter_map(|step| {
        let state = run.steps.get(&step.name)?;
        (state.phase == workflow::Phase::Failed).then(|| format!("step {}: {}", step.name, state.message))
    });
    failed.collect::<Vec<String>>().join("; ")
}

/// Returns whether every component of a version renders now, or has been rendered by its step.
fn is_renderable(declared: &Declared, trackers: &Trackers) -> bool {
    let dispatched = trackers.kept(true);
    declared.version.preview(&declared.context(), &AnyCluster).is_ok_and(|preview| {
        let mut omitted = preview.omissions.iter().filter_map(|omission| omission.component.as_ref());
        omitted.all(|name| dispatched.values().any(|(_, entry)| entry.component == *name))
    })
}
