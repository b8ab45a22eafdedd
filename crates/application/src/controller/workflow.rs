//! Running the steps of a workflow, and persisting their state.

use std::time::Duration;

use runtime::internal::resync_after;

use super::Controller;
use super::health::merge_services;
use super::pass::Pass;
use super::resolve::Declared;
use crate::api::error::Error;
use crate::api::spec::{Component, bare};
use crate::cue_template::meter;
use crate::dispatch::Dispatcher;
use crate::health::Basis;
use crate::health::observe::Service;
use crate::workflow::execute::Executor;
use crate::workflow::secrecy::{Outputs, redact_messages};
use crate::workflow::taint::{EXPOSED, Taint};
use crate::workflow::{Phase, Plan, Reason, Run, RunPhase, Step, condition, context};

/// The interval at which a step is polled although a watch reports what it waits for.
const WATCHED: Duration = Duration::from_secs(60);

impl Controller {
    /// Runs the workflow as far as it can go and adds it to the status. Returns the services that the steps assessed.
    pub(super) async fn advance(
        &self,
        Pass { application, status, state, .. }: &mut Pass<'_>,
        declared: &Declared,
        run: &mut Run,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<Vec<Service>, Error> {
        let (key, version) = (client::cache::key(application), &declared.version);
        let previous = status.workflow().filter(|_| !run.steps.is_empty()).cloned().unwrap_or_default();
        // KubeVela's CRD prunes the outputs and the failure counts from the status.
        let mut backend = previous.get("contextBackend").cloned();
        if let Some(backend) = backend.as_ref().filter(|_| run.outputs.is_empty()) {
            run.outputs = context::load(&self.client, application, backend).await?;
        }
        super::outputs::verify(&run.outputs, dispatcher)?;
        for (name, failures) in std::mem::take(&mut state.failures) {
            run.steps.entry(name).and_modify(|state| state.failures = state.failures.max(failures));
        }
        let (outputs, steps) = (Outputs::open(&self.client, application, run).await?, run.steps.clone());
        run.outputs = outputs.plain.clone();
        let redactor = self.fleet.journal.redactor(&key);
        outputs.secrets.iter().for_each(|secrets| redactor.lock().note_values(secrets));
        let mut executor = Executor {
            application: &version.application,
            definitions: &version.definitions,
            fleet: &self.fleet,
            context: declared.context(),
            services: Vec::new(),
        };
        let depends = version.plan.all().any(|step| bare(&step.kind) == "depends-on-app");
        if depends {
            self.memory.lock().dependents.insert(key.clone());
        }
        let mut taint = Taint::of_stored(&outputs.stored, redactor.clone());
        meter::workflow_scope(Box::pin(self.execute(&version.plan, run, &mut taint, &mut executor, dispatcher))).await;
        // A run that can store nothing else, such as the default one of a chart, needs no mark.
        let only_deploys = |step: &Step| matches!(bare(&step.kind), "apply-component" | "deploy");
        if taint.is_exposed() && !version.plan.all().all(|step| step.outputs.is_empty() && only_deploys(step)) {
            run.outputs.insert(EXPOSED, true);
        }
        let redactor = redactor.lock().clone();
        redact_messages(run, &steps, &redactor);
        let stored = outputs.close(&self.client, &run.outputs, &taint, &redactor).await?;
        super::outputs::record(&version.plan, [&outputs.stored, &stored], dispatcher).await?;
        if run.is_over() {
            self.memory.lock().dependents.remove(&key);
        } else {
            let failing = run.steps.iter().filter(|(_, state)| state.failures > 0);
            state.failures = failing.map(|(name, state)| (name.clone(), state.failures)).collect();
            if stored != outputs.stored {
                backend = Some(context::save(&self.client, application, backend.as_ref(), &stored).await?);
            }
        }
        let mut workflow = Run { outputs: stored, ..run.clone() }.to_value(&version.plan);
        context::keep_step_ids(&previous, &mut workflow);
        if let Some(backend) = backend {
            workflow.set_at(&["contextBackend"], backend);
        }
        status.fields.insert("workflow", workflow);
        merge_services(status, &executor.services, application.namespace());
        Ok(executor.services)
    }

    /// Executes each step that is or becomes ready, once.
    async fn execute(
        &self,
        plan: &Plan,
        run: &mut Run,
        taint: &mut Taint,
        executor: &mut Executor<'_>,
        dispatcher: &mut Dispatcher<'_>,
    ) {
        run.wake(plan, self.now());
        let seen = executor.context.to_value(&Component::default());
        let mut tried: Vec<&str> = Vec::new();
        loop {
            let mut ready = run.next(plan, self.now(), &|when, run| condition::holds(when, plan, run, &seen));
            ready.retain(|step| !tried.contains(&step.name.as_str()));
            if ready.is_empty() {
                break;
            }
            if tried.is_empty() {
                executor.bring_at_once(&ready, run, dispatcher).await;
            }
            for step in ready {
                if run.terminated {
                    break;
                }
                tried.push(&step.name);
                executor.attempt(step, run, taint, dispatcher, self.now()).await;
            }
        }
        run.settle(plan, self.now());
    }

    /// Requests a reconciliation for when a workflow has more to do without any event. The steps have assessed `fresh`.
    pub(super) fn await_workflow(&self, pass: &mut Pass<'_>, plan: &Plan, run: &Run, fresh: &[Service]) {
        let now = self.now();
        let deadline = run.next_deadline(plan, now).and_then(|at| Duration::try_from(at.duration_since(now)).ok());
        let waits_for_health = |step: &Step| {
            let state = run.state(&step.name);
            state.is_over()
                || matches!(state.phase, Phase::Pending | Phase::Suspending)
                || state.reason == Reason::Wait && matches!(bare(&step.kind), "apply-component" | "deploy")
        };
        // No watch reports that a request which timed out would now succeed.
        let is_watched = || {
            fresh.iter().all(|service| service.basis != Basis::Unknown)
                && self.fleet.versions(&pass.object.key()).is_some()
        };
        match run.phase {
            _ if run.is_over() => return,
            RunPhase::Suspending if !run.is_active(plan) => {}
            _ if plan.all().all(waits_for_health) && is_watched() => pass.next.wait(resync_after(WATCHED)),
            _ => pass.retry(60),
        }
        if let Some(delay) = fresh.iter().filter_map(|service| service.proven_in).min() {
            pass.next.poll(delay);
        }
        pass.next.wait(deadline);
    }
}
