//! Garbage collection of a live Application, and the reports about held objects.

use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

use client::events::EventType;
use client::{Patch, PatchParams};
use keeper::internal::prune::{self, Cause, DELETION_HELD, Guard, Rules, Verdict};
use object::Value;
use runtime::metrics::Gauge;

use super::Controller;
use super::resolve::Declared;
use crate::api::kinds::APPLICATIONS;
use crate::api::spec::depends;
use crate::api::status::{self, Status};
use crate::dispatch::record::Slot;
use crate::dispatch::{Dispatcher, located};
use crate::gc::Occasion;
use crate::gc::garbage::Garbage;
use crate::gc::sweep::{SOON, Waiting};
use crate::helm;
use crate::tracker::Trackers;
use crate::version::preview::AnyCluster;
use crate::version::removal::Renderer;
use crate::workflow::{Run, RunPhase};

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

    /// Collects garbage and sets the `Ready` condition. Returns when to continue if it has not finished.
    pub(super) async fn collect_garbage(
        &self,
        application: &Value,
        declared: &Declared,
        run: &Run,
        dispatcher: &mut Dispatcher<'_>,
        status: &mut Status,
    ) -> Option<Duration> {
        let continues = dispatcher.writer.policies.collect.continue_on_failure;
        let occasion = match run.phase {
            RunPhase::Succeeded => Occasion::Succeeded,
            RunPhase::Executing | RunPhase::Suspending => Occasion::Running,
            // `continueOnFailure` does not extend to a version that cannot be rendered.
            _ if continues && !is_renderable(declared, &dispatcher.trackers) => Occasion::Running,
            RunPhase::Failed | RunPhase::Terminated => Occasion::Failed,
        };
        let mut collected = self.prune(application, declared, occasion, dispatcher).await;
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

    /// Finds the garbage, lets the guard decide, and executes its verdicts.
    pub(super) async fn prune(
        &self,
        application: &Value,
        Declared { version, revision, .. }: &Declared,
        occasion: Occasion,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<Option<Waiting>, String> {
        let (guard, actor) = (self.guard(application), dispatcher.writer.actor);
        let mut garbage = Garbage::find(dispatcher.writer, &dispatcher.trackers, occasion).await?;
        let renderer = Renderer { client: &self.client, catalogue: &self.catalogue, fleet: &self.fleet, actor };
        let next = if version.is_recorded { revision.application() } else { application };
        let explained = Box::pin(renderer.explain(&mut garbage, &guard.rules, next, &revision.name)).await;
        explained.map_err(|error| format!("failed to read the previous revision: {error}"))?;
        let verdicts = garbage.decide(&guard);
        Box::pin(helm::run_delete_hooks(application, &garbage, &verdicts, dispatcher)).await?;
        let swept = dispatcher.sweep(&garbage, &verdicts, &depends(&version.application)).await;

        let still_held: HashSet<String> = dispatcher.trackers.held().into_iter().map(|(_, hold)| hold.uid).collect();
        let decided = garbage.items.iter().zip(&verdicts).filter(|(item, verdict)| {
            matches!(item.cause, Cause::Held(_))
                && !matches!(verdict, Verdict::Hold(_))
                && still_held.contains(item.uid())
        });
        let pending: HashSet<&str> = decided.map(|(item, _)| item.uid()).collect();
        self.expire_decisions(application, &pending).await?;
        self.record_rules(dispatcher).await?;
        Ok(swept?)
    }

    /// Removes the approvals and releases from an Application, except for those that could not be executed yet.
    async fn expire_decisions(&self, application: &Value, pending: &HashSet<&str>) -> Result<(), String> {
        let Some(patch) = prune::expire_decisions(application, |uid| pending.contains(uid)) else { return Ok(()) };
        let (api, patch) = (self.client.api(&APPLICATIONS), Patch::Json(patch));
        match api.patch(application.namespace(), application.name(), &patch, &PatchParams::default()).await {
            Ok(changed) => self.wrote(&changed),
            // A new decision has arrived, and with it another reconciliation.
            Err(error) if error.is_invalid() || error.is_not_found() => {}
            Err(error) => return Err(format!("failed to remove the executed prune decisions: {error}")),
        }
        Ok(())
    }

    /// Records the manager's rules in the current tracker, from which `app diff` reads them.
    async fn record_rules(&self, dispatcher: &mut Dispatcher<'_>) -> Result<(), String> {
        let rules = self.prune_rules.lock().clone();
        if dispatcher.trackers.current.as_ref().is_some_and(|it| it.is_stored() && it.prune_rules() != rules) {
            dispatcher.update(Slot::Current, |current| current.set_prune_rules(&rules)).await?;
        }
        Ok(())
    }

    /// Reports the held objects in a condition, an Event and a metric.
    pub(super) fn report_held(&self, application: &Value, trackers: &Trackers, status: &mut Status) {
        let (key, held) = (client::cache::key(application), trackers.held());
        let Some((_, first)) = held.first() else {
            self.memory.lock().held.remove(&key);
            return status.drop_conditions(&[DELETION_HELD]);
        };
        self.memory.lock().held.insert(key, held.len());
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
