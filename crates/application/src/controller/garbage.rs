//! Garbage collection of a live Application, and the reports about held objects.

use std::collections::HashSet;
use std::ops::ControlFlow;
use std::sync::Arc;

use client::events::EventType;
use client::{Patch, PatchParams};
use futures_util::FutureExt;
use keeper::internal::prune::{self, APPROVE, DELETION_HELD, Guard, RELEASE, Rules};
use keeper::internal::removal::{Cause, Verdict};
use object::{Value, map};
use runtime::internal::controller::Handle;
use runtime::metrics::Gauge;

use super::edits::has_new_instructions;
use super::pass::Pass;
use super::resolve::Declared;
use super::verdict::Standing;
use super::{Controller, is_edited};
use crate::api::error::Error;
use crate::api::hold::Hold;
use crate::api::status::{self, HELD_DELETIONS, Status};
use crate::dispatch::record::Slot;
use crate::dispatch::{Dispatcher, located};
use crate::gc::garbage::Garbage;
use crate::gc::sweep::{SOON, Waiting};
use crate::gc::{AWAITS_EDIT, Occasion};
use crate::helm;
use crate::tracker::Trackers;
use crate::version::period;
use crate::version::preview::AnyCluster;
use crate::version::removal::Renderer;
use crate::workflow::{Run, RunPhase};

/// The number of held objects that the status lists.
const LISTED: usize = 100;
/// The message of a version whose workflow has succeeded, but which has not been healthy yet.
const AWAITS_HEALTH: &str = "waiting for the version to become healthy";

/// Runs the delete hooks that the verdicts call for. Returns whether there were any, or why the verdicts have to wait.
pub(super) async fn run_delete_hooks(
    object: &Handle,
    application: &Value,
    (garbage, verdicts): (&Garbage, &[Verdict]),
    dispatcher: &mut Dispatcher<'_>,
) -> Result<ControlFlow<Waiting, bool>, Error> {
    let has_changed =
        || object.confirm().map(|live| !live.is_ok_and(|live| !has_new_instructions(application, &live))).boxed();
    match Box::pin(helm::run_delete_hooks(application, garbage, verdicts, dispatcher, &has_changed)).await {
        Err(helm::Error::Running(message)) => Ok(ControlFlow::Break(Waiting { message, is_away: false })),
        outcome => Ok(ControlFlow::Continue(outcome.map_err(|error| error.to_string())?)),
    }
}

impl Controller {
    /// Sets the rules of the deletion guard.
    #[doc(hidden)]
    pub fn set_prune_rules(&self, rules: Rules) {
        *self.prune_rules.lock() = rules;
    }

    /// Returns the deletion guard of an Application.
    pub(super) fn guard(&self, application: &Value) -> Guard {
        Guard::of(&self.prune_rules.lock(), application)
    }

    /// Collects garbage and sets the `Ready` condition.
    pub(super) async fn collect_garbage(
        &self,
        pass: &mut Pass<'_>,
        declared: &Declared,
        (run, standing): (&Run, Standing),
        dispatcher: &mut Dispatcher<'_>,
    ) {
        let is_success = standing != Standing::Unproven;
        let continues = dispatcher.writer.policies.collect.continue_on_failure;
        let occasion = match run.phase {
            RunPhase::Succeeded if is_success => Occasion::Succeeded,
            // An automatic rollback needs the objects that `continueOnFailure` would prune.
            _ if self.is_revocable(pass.application) => Occasion::Running,
            // The objects of the previous version stay until this one is healthy.
            RunPhase::Succeeded => Occasion::Failed,
            RunPhase::Executing | RunPhase::Suspending => Occasion::Running,
            // `continueOnFailure` does not extend to a version that cannot be rendered.
            _ if continues && !is_renderable(declared, &dispatcher.trackers) => Occasion::Running,
            RunPhase::Failed | RunPhase::Terminated => Occasion::Failed,
        };
        let mut collected = self.prune(pass, declared, (occasion, standing), dispatcher).await;
        if occasion == Occasion::Succeeded {
            collected = dispatcher.prune_component_revisions().await.map_err(Error::from).and(collected);
        }
        let status = &mut pass.status;
        match collected {
            Ok(None) => match (run.phase, Hold::of(pass.application)) {
                (RunPhase::Succeeded, _) if !is_success => {
                    status.condition("Ready", false, status::UNPROVEN, AWAITS_HEALTH)
                }
                (RunPhase::Succeeded, Some(hold)) => status.condition("Ready", false, "RolledBack", &hold.message()),
                (RunPhase::Succeeded, None) => status.condition("Ready", true, "ReconcileSuccess", ""),
                (RunPhase::Executing | RunPhase::Suspending, _) => status.drop_conditions(&["Ready"]),
                (RunPhase::Failed | RunPhase::Terminated, _) => {}
            },
            Ok(Some(waiting)) => {
                status.condition("Ready", false, "Deleting", &waiting.message);
                pass.next.wait((!waiting.is_away).then_some(SOON));
            }
            Err(why) => {
                let why = why.to_string();
                self.record_event(pass.application, EventType::Warning, "FailedGC", &why);
                status.condition("Ready", false, "ReconcileError", &why);
                let delay = pass.state.backoff(pass.application, 60);
                pass.next.wait(delay.max(SOON));
            }
        }
    }

    /// Finds the garbage, lets the guard decide, and executes its verdicts.
    pub(super) async fn prune(
        &self,
        pass: &mut Pass<'_>,
        Declared { version, revision, .. }: &Declared,
        (occasion, standing): (Occasion, Standing),
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<Option<Waiting>, Error> {
        let Pass { object, application, .. } = *pass;
        let (guard, actor) = (self.guard(application), dispatcher.writer.actor);
        let mut garbage = Garbage::find(dispatcher.writer, &dispatcher.trackers, occasion, &guard.rules).await?;
        let renderer = Renderer { client: &self.client, catalogue: &self.catalogue, fleet: &self.fleet, actor };
        let next = if version.is_recorded { revision.application() } else { application };
        let explained = Box::pin(renderer.explain(&mut garbage, &guard.rules, application, next, &revision.name)).await;
        explained.map_err(|error| Error::within("failed to read the previous revision", error))?;
        Box::pin(self.note_heirs(application, &mut garbage, &guard)).await?;
        let verdicts = garbage.decide(&guard);
        if standing == Standing::Revocable && period::delays(&garbage, &verdicts) {
            let message = period::describe(&garbage, &verdicts);
            pass.status.condition(status::PRUNE_PENDING, true, status::PRUNE_PENDING, &message);
            return Ok(None);
        }
        // A later version that is still rolling out has not decided about them.
        if occasion == Occasion::Succeeded {
            pass.status.drop_conditions(&[status::PRUNE_PENDING]);
        }
        // The cache may lack an edit that declares the data again, or withdraws an approval.
        let loses_data = period::lost_data(&garbage, &verdicts).next().is_some();
        if loses_data && is_edited(application, &*object.confirm().await?) {
            return Ok(Some(Waiting { message: AWAITS_EDIT.to_owned(), is_away: false }));
        }
        Box::pin(garbage.read_order(&verdicts, &version.application, dispatcher)).await?;
        if let ControlFlow::Break(waiting) =
            run_delete_hooks(object, application, (&garbage, &verdicts), dispatcher).await?
        {
            return Ok(Some(waiting));
        }
        let swept = dispatcher.sweep(&garbage, &verdicts).await;

        let still_held: HashSet<String> = dispatcher.trackers.held().into_iter().map(|(_, hold)| hold.uid).collect();
        let decided = garbage.items.iter().zip(&verdicts).filter(|(item, verdict)| {
            matches!(item.cause, Cause::Held(_))
                && !matches!(verdict, Verdict::Hold(_))
                && still_held.contains(item.uid())
        });
        let pending: HashSet<&str> = decided.map(|(item, _)| item.uid()).collect();
        // A decision that has arrived in the meantime is for the next reconciliation.
        let expire = |latest: &Value| {
            let patch = prune::expire_decisions(application, |uid| pending.contains(uid));
            let is_unchanged =
                [APPROVE, RELEASE].iter().all(|key| latest.annotation(key) == application.annotation(key));
            Ok(patch.filter(|_| is_unchanged).map(Patch::Json))
        };
        match object.write(&PatchParams::default(), &expire).await.map_err(Error::from) {
            // The patch tests the old value, which the server checks before the version.
            Err(Error::Client(error)) if error.is_invalid() => {}
            expired => {
                expired.map_err(|error| Error::within("failed to remove the executed prune decisions", error))?
            }
        }
        self.record_rules(dispatcher).await?;
        swept
    }

    /// Records the manager's rules in the current tracker, from which `app diff` reads them.
    async fn record_rules(&self, dispatcher: &mut Dispatcher<'_>) -> Result<(), Error> {
        let rules = self.prune_rules.lock().clone();
        if dispatcher.trackers.current.as_ref().is_some_and(|it| it.is_stored() && it.prune_rules() != rules) {
            dispatcher.update(Slot::Current, |current| current.set_prune_rules(&rules)).await?;
        }
        Ok(())
    }

    /// Reports the held objects in the status, an Event and a metric.
    pub(super) fn report_held(&self, application: &Value, trackers: &Trackers, status: &mut Status) {
        let (key, held) = (client::cache::key(application), trackers.held());
        let Some((_, first)) = held.first() else {
            self.memory.lock().held.remove(&key);
            status.fields.remove(HELD_DELETIONS);
            return status.drop_conditions(&[DELETION_HELD]);
        };
        self.memory.lock().held.insert(key, held.len());
        let objects: Vec<Value> = held.iter().take(LISTED).map(|(entry, hold)| hold.to_status(entry)).collect();
        let count = i64::try_from(held.len()).unwrap_or(i64::MAX);
        status.fields.insert(HELD_DELETIONS, map! { "count" => count, "objects" => objects });
        let listed: Vec<_> =
            held.iter().map(|(entry, hold)| (located(entry), hold.uid.as_str(), hold.reason)).collect();
        let message =
            format!("{}. Run `stanchion app prune {}` to decide.", prune::summary(&listed), application.name());
        if status::condition(application, DELETION_HELD).and_then(|it| it.str_at(&["message"])) != Some(&message) {
            self.record_event(application, EventType::Warning, DELETION_HELD, &message);
        }
        status.condition(DELETION_HELD, true, first.reason.name(), &message);
    }

    /// Registers the metric of held objects.
    pub(super) fn measure_held(self: &Arc<Self>) {
        let controller = Arc::downgrade(self);
        self.options.metrics.add_collector(move |out| {
            let Some(controller) = controller.upgrade() else { return };
            let help = "Objects whose deletion awaits a decision, by Application.";
            let mut gauge = Gauge::new(out, "stanchion_application_held_objects", help);
            for (key, count) in &controller.memory.lock().held {
                let (namespace, name) = key.split_once('/').unwrap_or_default();
                gauge.sample(&[("namespace", namespace), ("name", name)], i64::try_from(*count).unwrap_or(i64::MAX));
            }
        });
    }
}

/// Returns whether every component of a version renders now, or has been rendered by its step.
fn is_renderable(declared: &Declared, trackers: &Trackers) -> bool {
    let dispatched = trackers.kept(true);
    declared.version.preview(&declared.context(), &AnyCluster).is_ok_and(|preview| {
        let mut omitted = preview.omissions.iter().filter_map(|omission| omission.component.as_ref());
        omitted.all(|name| dispatched.values().any(|(_, entry)| entry.component == *name))
    })
}
