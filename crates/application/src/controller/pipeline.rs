//! The stages of a reconciliation with a valid spec: workflow, healing, health and garbage collection.

use std::time::Duration;

use client::events::EventType;
use jiff::Timestamp;
use object::{Value, map};
use runtime::internal::resync_after;
use tokio::sync::Mutex;

use super::clusters::{record_selection, retire};
use super::decision::{Decision, Observed, Rollout, decide};
use super::pass::Pass;
use super::releases::Pods;
use super::resolve::Declared;
use super::restart::{Restart, SCHEDULED};
use super::verdict::Standing;
use super::{Controller, rollouts, room};
use crate::api::error::Error;
use crate::api::hold::Hold;
use crate::api::metadata::Object;
use crate::api::revision::Revision;
use crate::api::rollouts::{Cause, Record};
use crate::api::semantics::{self, Semantics};
use crate::api::status::{AppPhase, DATA_KEPT, EDIT_PINNED, ROLLBACK_PIN, RUN_ID, Status, VALUES_CHANGED};
use crate::api::values::ReleaseValues;
use crate::api::{digest, names};

use crate::dispatch::{Dispatcher, try_dispatch};
use crate::gc::Occasion;
use crate::gc::sweep::SOON;
use crate::health::observe::Service;
use crate::helm;
use crate::tracker::{Owner, Tracker};
use crate::version::{Stopped, has_spec_of, rollback_pin_message, rollback_replaces_edit, rollback_target};
use crate::workflow::{self, Plan, Run, RunPhase};

/// The result of the workflow stage.
pub(super) struct Progress {
    /// The revision, with the metadata that records its rollouts.
    pub revision: Revision,
    pub rollout: Rollout,
    /// The cause of the rollout, if this reconciliation has begun one.
    pub cause: Option<Cause>,
    /// The digest of the definitions, if the workflow has run in this reconciliation.
    pub definitions: Option<String>,
    /// The time of the decision.
    pub time: Timestamp,
    pub run: Run,
    /// The services that the steps have assessed.
    services: Vec<Service>,
    /// Whether the run has ended in this reconciliation.
    pub has_ended: bool,
    /// Whether the Helm values have changed since the run, so that another rollout follows.
    pub has_new_values: bool,
    /// Whether the end of the run lets a new cluster be deployed to, or a rollback be completed.
    has_sequel: bool,
}

/// The result of the health stage.
#[derive(Clone, Copy)]
struct Health {
    /// Whether all services are healthy, and no Pod of a release is failing.
    is_healthy: bool,
    pods: Pods,
    /// Whether an object is not ready, and has no ready Pod.
    has_outage: bool,
}

impl Controller {
    /// Decides what happens to the workflow of a version, and executes that.
    pub(super) async fn run_pipeline(
        &self,
        pass: &mut Pass<'_>,
        mut declared: Declared,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<(), Stopped> {
        Box::pin(self.expire_hold(pass, dispatcher)).await.map_err(Stopped::at("Workflow"))?;
        let now = self.now();
        let restart = Restart::of(pass.application, now);
        if let Some(time) = restart.unnoted() {
            pass.status.fields.insert(SCHEDULED, time.to_string());
            pass.generation = None;
            pass.next.wait(Duration::ZERO);
            return Ok(());
        }
        let retired = self.retired(&declared.version.application, &dispatcher.trackers);
        let stored = self.with_metadata(pass.application, &declared.revision);
        let decision = decide(Observed {
            has_retired: !retired.is_empty(),
            needs_approval: Hold::of(pass.application).is_some_and(|hold| hold.is_automatic)
                && declared.version.plan.all().any(|step| step.kind == "suspend"),
            was_terminated: rollouts::was_terminated(pass, &stored),
            is_selected_again: rollback_replaces_edit(pass.application, &stored),
            reported: &pass.reported,
            revision: &declared.revision,
            trackers: &dispatcher.trackers,
            is_restart_due: restart.is_due(now) || pass.status.has_condition(VALUES_CHANGED),
            selected: self.selection(&declared.version.application),
            now,
        });
        // Pins, holds and Helm values do not change the generation, so clients would take that result for the new run's.
        if decision.rollout.is_new() && !decision.discards_run && pass.reported.has_result {
            pass.withdraw_result();
            return Ok(());
        }
        if decision.rollout == Rollout::Restore {
            Box::pin(dispatcher.check_served()).await.map_err(Stopped::at("Render"))?;
        }
        if let Some(former) = pass.reported.revision.as_ref().filter(|it| it.name != declared.revision.name) {
            Box::pin(self.preserve_success(pass.application, &former.name)).await.map_err(Stopped::at("Workflow"))?;
            Box::pin(self.leave_rollout(pass.application, former)).await.map_err(Stopped::at("Workflow"))?;
        }
        announce(&declared, &mut pass.status);
        self.report_hidden_edit(pass, &declared.revision);
        if decision.discards_run {
            pass.status.fields.remove("workflow");
            pass.withdraw_result();
            return Ok(());
        }
        self.store_policy_metadata(pass, &declared).await;
        if decision.rollout.is_new() {
            pass.record_number(&declared.revision).await.map_err(Stopped::at("Workflow"))?;
        }
        pass.expire_restart(restart).await.map_err(Stopped::at("Workflow"))?;
        if matches!(decision.rollout, Rollout::Start | Rollout::Continue) && !declared.is_runnable {
            let cause = decision.rollout.is_new().then(|| rollouts::cause_of(pass, &stored, restart.is_due(now)));
            let repeated = Box::pin(self.as_repeated(pass.application, &declared, &stored, cause)).await?;
            declared = repeated.unwrap_or(declared);
            self.make_runnable(pass.application, &mut declared.version, false).await.map_err(Stopped::at("Parsed"))?;
        }
        Box::pin(retire(&retired, dispatcher)).await.map_err(Stopped::at("Workflow"))?;
        self.run_stages(pass, &declared, decision, (restart, now), dispatcher).await.map_err(Stopped::at("Workflow"))
    }

    /// Executes a decision, and then heals, assesses health and collects garbage. Each stage returns what the later ones need.
    async fn run_stages(
        &self,
        pass: &mut Pass<'_>,
        declared: &Declared,
        decision: Decision,
        (restart, now): (Restart, Timestamp),
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<(), Error> {
        self.open_trackers(pass.application, &declared.revision, dispatcher).await?;
        dispatcher.is_complete = decision.rollout == Rollout::Finished && decision.run.phase == RunPhase::Succeeded;
        if dispatcher.is_hindered() {
            pass.status.phase(AppPhase::RunningWorkflow);
            pass.next.wait(SOON);
            return self.prune(pass, declared, (Occasion::Running, Standing::Unproven), dispatcher).await.map(drop);
        }
        let progress = self.run_workflow(pass, declared, decision, (restart, now), dispatcher).await?;
        // From here on, a successful run makes the current tracker the only one that is healed.
        dispatcher.is_complete = progress.run.phase == RunPhase::Succeeded;
        let health = self.maintain(pass, declared, &progress, dispatcher).await;
        let standing = Box::pin(self.record_rollout(pass, &progress, health.has_outage, dispatcher)).await?;
        self.clean_up(pass, declared, &progress, standing, dispatcher).await;

        schedule(pass, &progress, health, standing != Standing::Unproven);
        if helm::has_values_sources(dispatcher) {
            pass.next.poll(None);
        }
        self.await_workflow(pass, &declared.version.plan, &progress.run, &progress.services);
        Ok(())
    }

    /// Starts, continues or restores the rollout, and stores its results in the trackers.
    async fn run_workflow(
        &self,
        pass: &mut Pass<'_>,
        declared: &Declared,
        Decision { rollout, mut run, selected, deselected, runs_again, .. }: Decision,
        (restart, now): (Restart, Timestamp),
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<Progress, Error> {
        let application = pass.application;
        if let Some(id) = restart.id(&pass.reported.run, now) {
            dispatcher.reset_runs(&id).await?;
        }
        let revision = self.with_metadata(application, &declared.revision);
        let cause = rollout.is_new().then(|| rollouts::cause_of(pass, &revision, restart.is_due(now)));
        Box::pin(self.prepare_releases(application, declared, (rollout, cause), restart.is_due(now), dispatcher))
            .await?;
        super::outputs::prepare(&declared.version.plan, rollout, dispatcher).await?;
        dispatcher.assume_restored_runs(&revision, cause);
        let services = self.roll_out(pass, declared, rollout, &mut run, dispatcher).await?;
        if rollout != Rollout::Finished {
            // Any other run may have restored earlier values.
            let latest = cause.or_else(|| Record::of(&revision.object).0.last().map(|entry| entry.cause));
            let is_current = run.phase == RunPhase::Succeeded
                && matches!(latest, Some(Cause::Edit | Cause::Values))
                && rollback_target(application).is_none()
                && declared.revision.publish_version.is_empty();
            Box::pin(ReleaseValues::record(dispatcher, is_current)).await?;
        }
        pass.status.drop_conditions(&[VALUES_CHANGED]);
        let has_new_values = Box::pin(self.follow_values(pass, &run, dispatcher)).await?;
        super::values::report_values(pass, &dispatcher.trackers, has_new_values);
        let next_run = restart.note(&mut pass.status, run.ended, now);
        pass.next.wait(next_run.map(|wait| wait.max(Duration::from_secs(1))));
        // The status may report a result or applied objects only if the version has a tracker.
        if run.is_over() || dispatcher.trackers.root.as_ref().is_some_and(|root| !root.entries.is_empty()) {
            dispatcher.store_current().await?;
        }
        let has_succeeded = run.phase == RunPhase::Succeeded;
        if rollout != Rollout::Finished {
            pass.name_records(&declared.revision, dispatcher, &self.guard(application).rules, run.phase).await?;
        }
        self.record_tenants(pass.object, dispatcher.trackers.iter().collect(), has_succeeded).await?;
        record_selection(selected, &mut pass.status, dispatcher).await?;
        self.report_deselected(application, &deselected, &dispatcher.trackers);
        let has_ended = run.is_over() && rollout != Rollout::Finished;
        if has_ended {
            pass.state.rest();
        }
        let has_sequel = has_ended && (runs_again || application.annotation(names::ROLLBACK_TO).is_some());
        let definitions = (rollout != Rollout::Finished).then(|| declared.version.definitions_digest());
        Ok(Progress {
            revision,
            rollout,
            cause,
            definitions,
            time: now,
            run,
            services,
            has_ended,
            has_new_values,
            has_sequel,
        })
    }

    /// Executes a rollout decision. Returns the services that the steps have assessed.
    async fn roll_out(
        &self,
        pass: &mut Pass<'_>,
        declared: &Declared,
        rollout: Rollout,
        run: &mut Run,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<Vec<Service>, Error> {
        if rollout == Rollout::Finished {
            return Ok(Vec::new());
        }
        if rollout.is_new() {
            pass.status.begin();
            pass.state.failures.clear();
        }
        dispatcher.sync_runs().await?;
        let services = if rollout == Rollout::Restore {
            dispatcher.restore().await?;
            pass.status.fields.insert("workflow", run.to_value(&declared.version.plan));
            Vec::new()
        } else {
            let outputs = declared.version.policy_outputs(&declared.context())?;
            try_dispatch(dispatcher.writer, &Mutex::new(&mut *dispatcher), outputs).await?;
            self.advance(pass, declared, run, dispatcher).await?
        };
        // A rollout that fails to begin is new in each attempt, and must keep its backoff.
        if rollout.is_new() {
            pass.state.rest();
        }
        // Storing a run changes the resource version, so no two stored runs begin at the same one.
        let new_id = || digest::hex(&pass.application.resource_version().into());
        let id = rollout.is_new().then(new_id).or_else(|| pass.reported.run_id.clone());
        if let Some((workflow, id)) = pass.status.fields.get_mut("workflow").zip(id) {
            workflow.set_at(&[RUN_ID], id.into());
        }
        Ok(services)
    }

    /// Corrects drift, refreshes traits, assesses health, and reports the phase.
    async fn maintain(
        &self,
        pass: &mut Pass<'_>,
        declared: &Declared,
        progress @ Progress { run, services, has_ended, .. }: &Progress,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Health {
        let application = pass.application;
        self.keep(pass, dispatcher).await;
        pass.objects = self.fleet.versions(dispatcher.writer.owner);
        if dispatcher.is_complete
            && let Err(why) = Box::pin(self.refresh_traits(declared, dispatcher, &pass.status)).await
        {
            self.record_event(application, EventType::Warning, "FailedApply", &why.to_string());
            pass.retry(if why.is_transient() { 60 } else { 300 });
        }
        // The steps assessed their services before the digest was taken.
        let fresh = if dispatcher.is_complete { &[] } else { services.as_slice() };
        pass.status.fields.insert("appliedResources", dispatcher.applied());
        let needs_health = self.needs_health(application);
        let is_on_trial = needs_health && rollouts::awaits_success(progress);
        let (are_services_healthy, unready) =
            Box::pin(self.examine(pass, declared, dispatcher, fresh, is_on_trial)).await;
        let pods = self.assess_releases(application, dispatcher, &unready, &mut pass.status);
        let has_outage = unready.iter().any(|object| !object.is_serving());
        let health = Health { is_healthy: are_services_healthy && pods != Pods::Failing, pods, has_outage };
        pass.status.phase(match app_phase(run.phase, health.is_healthy) {
            // Clients take that phase for a success.
            AppPhase::Running if is_on_trial && !unready.is_empty() => AppPhase::RunningWorkflow,
            phase => phase,
        });
        self.report_run(application, &declared.version.plan, run, *has_ended, &mut pass.status);
        let blocked = room::blocked_places(&unready, progress);
        if needs_health
            && !blocked.is_empty()
            && let Err(why) = Box::pin(self.make_room(pass, declared, &blocked, dispatcher)).await
        {
            self.record_event(application, EventType::Warning, "FailedGC", &why.to_string());
            pass.retry(60);
        }
        // A workload may have finished since healing read it, and the digest would hide that from the next reconciliation.
        if let Err(why) = Box::pin(dispatcher.sync_runs()).await {
            self.report_unkept(application, &why.to_string(), &mut pass.status);
        }
        health
    }

    /// Collects garbage, and then the revisions that are no longer needed.
    async fn clean_up(
        &self,
        pass: &mut Pass<'_>,
        declared: &Declared,
        progress: &Progress,
        standing: Standing,
        dispatcher: &mut Dispatcher<'_>,
    ) {
        let history = dispatcher.trackers.history.len();
        self.collect_garbage(pass, declared, (&progress.run, standing), dispatcher).await;
        // This outlasts the reconciliation, so that a failed deletion is repeated.
        pass.state.has_surplus |= progress.has_ended || dispatcher.trackers.history.len() < history;
        if dispatcher.is_complete && pass.state.has_surplus {
            self.collect_revisions(pass, &declared.revision, dispatcher).await;
        }
    }

    /// Prepares the root tracker and the tracker of this version. New ones are stored with their first entry.
    async fn open_trackers(
        &self,
        application: &Value,
        revision: &Revision,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<(), Error> {
        let owner = Owner { namespace: application.namespace(), name: application.name(), uid: application.uid() };
        let (compression, generation) = (self.options.compression, runtime::status::generation(application));
        let trackers = &mut dispatcher.trackers;
        trackers.root.get_or_insert_with(|| Tracker::root(owner, compression));
        if trackers.current.is_some() {
            return dispatcher.activate_current(generation).await;
        }
        let mut tracker = Tracker::versioned(owner, generation, &revision.name, &revision.publish_version, compression);
        tracker.set_json_annotation(names::POLICIES, &dispatcher.writer.policies.to_list());
        crate::gc::order::record(&mut tracker, revision.application());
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
    pub(super) async fn keep(&self, Pass { application, status, .. }: &mut Pass<'_>, dispatcher: &mut Dispatcher<'_>) {
        dispatcher.claim();
        let recorded = dispatcher.sync_runs().await.map_err(String::from);
        let mut kept = dispatcher.keep().await;
        if kept.is_err() && Box::pin(helm::create_namespaces(dispatcher)).await {
            kept = dispatcher.keep().await;
        }
        let spared = self.fleet.journal.kept_data(dispatcher.writer.owner);
        for message in &spared {
            self.record_event(application, EventType::Warning, DATA_KEPT, message);
        }
        match spared.first() {
            Some(message) => status.condition(DATA_KEPT, true, DATA_KEPT, message),
            None => status.drop_conditions(&[DATA_KEPT]),
        }
        match kept.and(recorded) {
            Ok(()) => status.drop_conditions(&["StateKeep"]),
            Err(why) => self.report_unkept(application, &why, status),
        }
    }

    fn report_unkept(&self, application: &Value, why: &str, status: &mut Status) {
        self.record_event(application, EventType::Warning, "FailedStateKeep", why);
        status.condition("StateKeep", false, "ReconcileError", why);
    }

    /// Reports that a hold, a rollback or a publish version keeps the declared version from being deployed.
    fn report_hidden_edit(
        &self,
        Pass { object, application, reported, status, .. }: &mut Pass<'_>,
        revision: &Revision,
    ) {
        if let Some(hold) = Hold::of(application) {
            let reason = if hold.is_automatic { "AutomaticRollback" } else { "Rollback" };
            return status.condition(EDIT_PINNED, true, reason, &hold.message());
        }
        // The pin outlasts the rollback only if the Application would select another version without it.
        let is_complete = revision.publish_version.is_empty() && reported.run.is_over() && reported.is_run_of(revision);
        if is_complete && object.latest().annotation(names::ROLLBACK_TO) == Some(&revision.name) {
            let message = rollback_pin_message(&revision.name, "its Policies, Workflow or definitions");
            return status.condition(EDIT_PINNED, true, ROLLBACK_PIN, &message);
        }
        let is_decoded = !revision.application().is_null();
        if revision.publish_version.is_empty() || !is_decoded || has_spec_of(application, revision) {
            return status.drop_conditions(&[EDIT_PINNED]);
        }
        let message = format!(
            "the spec is pinned to {} by publish version {:?}, so its changes are not deployed",
            revision.name, revision.publish_version
        );
        if !status.has_condition(EDIT_PINNED) {
            self.record_event(application, EventType::Warning, EDIT_PINNED, &message);
        }
        status.condition(EDIT_PINNED, true, "PublishVersion", &message);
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
}

/// Requests the reconciliations that the results of the stages call for.
fn schedule(pass: &mut Pass<'_>, progress: &Progress, Health { is_healthy, pods, .. }: Health, is_success: bool) {
    if pods != Pods::Ready {
        pass.next.poll(None);
    }
    let is_settled = is_success && is_healthy && pods == Pods::Ready;
    if is_settled && pass.next.is_idle() && !pass.status.has_condition("StateKeep") {
        pass.state.rest();
    } else if progress.run.phase == RunPhase::Succeeded && !is_settled {
        // Read-only objects and Pods are not watched.
        pass.next.wait(resync_after(pass.state.backoff(pass.application, 60)));
    }
    if progress.has_new_values || progress.has_sequel {
        pass.next.poll(Duration::ZERO);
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
        let is_silent = state.message.is_empty() && run.phase == RunPhase::Terminated;
        let cause = if is_silent { "the workflow was terminated" } else { &state.message };
        (state.phase == workflow::Phase::Failed).then(|| format!("step {}: {cause}", step.name))
    });
    failed.collect::<Vec<String>>().join("; ")
}
