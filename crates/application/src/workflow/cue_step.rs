//! Executes a workflow step whose definition is written in CUE.
//!
//! One attempt executes the template's provider calls in order, until none is left or one ends the attempt. The next
//! attempt starts from the first call again.

use std::ops::ControlFlow::{self, Break, Continue};
use tokio::time::Instant;

use jiff::Timestamp;
use object::{Map, Value, map};
use tokio::sync::Mutex;

use super::execute::Executor;
use super::providers::{self, Error, Session, email, field, metrics, string};
use super::taint::Taint;
use super::{Reason, Run, Step, StepOutcome};
use crate::api::spec::{Component, filled};
use crate::api::{digest, names};
use crate::cue_template::calls::{Progress, Results};
use crate::cue_template::registry::{Flow, Function};
use crate::cue_template::{self, Call, Template};
use crate::dispatch::Dispatcher;
use crate::render::cluster_version;

/// The entry of a step's state that holds the end of its current suspension.
const RESUME_AT: &str = "$resumeAt";
/// The start of the variables that hold the state of a step.
pub(super) const STATE_PREFIX: &str = "$step:";

/// How an attempt ends, unless it ends with an error.
#[derive(Clone, Copy, PartialEq)]
enum End {
    Complete,
    Wait,
    Suspend,
    Fail,
    Terminate,
}

struct Attempt<'a> {
    step: &'a Step,
    now: Timestamp,
    /// The outputs of steps and the values of `#DoVar`.
    variables: &'a mut Map,
    taint: &'a mut Taint,
    /// Whether the template has received confidential data. Everything that it does afterwards can derive from that.
    is_exposed: bool,
    /// The state that the calls retain between attempts, by the path of their field.
    state: Map,
    message: String,
    /// Whether an applied component is not healthy yet. Later calls are executed regardless.
    is_waiting: bool,
}

/// Returns when a step that `#Suspend` has suspended resumes by itself.
pub(super) fn resume_time(run: &Run, step: &Step) -> Option<Timestamp> {
    run.outputs.get(&state_key(step))?.str_at(&[RESUME_AT])?.parse().ok()
}

/// The state of a step is stored among the workflow's variables, so that it survives a restart of the controller.
fn state_key(step: &Step) -> String {
    format!("{STATE_PREFIX}{}", step.name)
}

/// Makes one attempt at a step and records the result in `run`.
pub(super) async fn run(
    executor: &mut Executor<'_>,
    template: &Template,
    step: &Step,
    run: &mut Run,
    taint: &mut Taint,
    dispatcher: &mut Dispatcher<'_>,
    now: Timestamp,
) {
    let session = format!("{} {} {:?}", run.key, step.name, run.begun.map(Timestamp::as_second));
    let mut context =
        executor.context.to_value(&Component { name: executor.context.app.clone(), ..Component::default() });
    context.set_at(&["stepName"], step.name.as_str().into());
    for name in ["stepSessionID", "spanID"] {
        context.set_at(&[name], format!("{:010x}", digest::of(&session.as_str().into()) >> 24).into());
    }
    let state = run.outputs.remove(&state_key(step)).and_then(|state| state.as_object().cloned()).unwrap_or_default();
    let is_exposed = taint.reaches(step, &run.outputs);
    let variables = &mut run.outputs;
    let mut attempt =
        Attempt { step, now, variables, taint, is_exposed, state, message: String::new(), is_waiting: false };
    let end = attempt.execute(executor, template, context, dispatcher).await;
    let Attempt { state, message, .. } = attempt;
    let outcome = match &end {
        Err(error) => StepOutcome::Failed(error.to_string()),
        Ok(End::Wait) => StepOutcome::Waiting(message.clone()),
        Ok(End::Suspend) => StepOutcome::Suspended(None),
        Ok(End::Complete | End::Fail | End::Terminate) => StepOutcome::Succeeded(Value::Null),
    };
    // The outputs have been evaluated in the template already.
    run.note(&Step { name: step.name.clone(), ..Step::default() }, outcome, now);
    match (end, run.steps.get_mut(&step.name)) {
        (Ok(End::Fail), _) => run.fail(step, Reason::Action, &message, now),
        (Ok(End::Terminate), Some(status)) => {
            (status.reason, status.message, run.terminated) = (Reason::Terminate, message, true)
        }
        (Ok(_), Some(status)) => status.message = message,
        _ => {}
    }
    if !state.is_empty() && !run.state(&step.name).is_over() {
        run.outputs.insert(state_key(step), state);
    }
}

impl Attempt<'_> {
    async fn execute(
        &mut self,
        executor: &mut Executor<'_>,
        template: &Template,
        mut context: Value,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<End, Error> {
        if template.reads("clusterVersion") {
            context.set_at(&["clusterVersion"], cluster_version(&executor.fleet.version("").await?));
        }
        if let Some(components) = executor.application.at(&["spec", "components"])
            && template.reads("components")
        {
            context.set_at(&["components"], components.clone());
        }
        let step = self.step;
        let fill = |mut sources: Map| {
            sources.get_or_insert("context", || context.clone());
            filled(&step.inputs, &sources, step.properties.clone())
        };
        let properties = fill(self.variables.clone());
        let (writer, scope) = (dispatcher.writer, executor.context.clone());
        let session = Session { context: &scope, writer, dispatcher: &Mutex::new(dispatcher), started: Instant::now() };
        let mut results = Results::default();
        // The results up to the exposure, without confidential data.
        let mut public_results = Results::default();
        let end = loop {
            let next = cue_template::evaluate(|cue| {
                match results.advance(template, template.instantiate(cue, &properties, &context))? {
                    Progress::Pending(call) => Ok(Some(call)),
                    Progress::Done(_) if self.is_waiting => Ok(None),
                    Progress::Done(root) => self.complete(root).map(|()| None),
                }
            });
            let call = match next {
                Ok(Some(call)) => call,
                // The rest of the template may need the status of the component.
                _ if self.is_waiting => return Ok(End::Wait),
                Ok(None) => break End::Complete,
                Err(error) => return Err(error.into()),
            };
            let was_exposed = self.is_exposed;
            // Any call can pass the data on, except that a variable stays in the run and keeps its taint.
            if was_exposed && !matches!(call.function, Function::Flow(Flow::Variable)) {
                self.taint.expose();
            }
            let disclosures = writer.fleet.journal.disclosures(writer.owner);
            let called = self.call(executor, &session, &call).await;
            self.is_exposed |= writer.fleet.journal.disclosures(writer.owner) != disclosures;
            if let Err(error) = &called
                && error.is_transient()
            {
                self.message = format!("{}: {error}", call.field());
                return Ok(End::Wait);
            }
            match called.map_err(|error| format!("{}: {error}", call.field()))? {
                Continue(result) => {
                    let public = if self.is_exposed {
                        None
                    } else {
                        self.taint.without_confidential_data(&result, self.variables)
                    };
                    self.is_exposed |= public.is_some();
                    if self.is_exposed && !was_exposed {
                        public_results = results.clone();
                        public_results.record(call.clone(), public.unwrap_or_default());
                    }
                    results.record(call, result);
                }
                Break(end @ (End::Wait | End::Suspend)) => return Ok(end),
                Break(end) => {
                    break cue_template::evaluate(|cue| {
                        self.set_outputs(results.fill(template.instantiate(cue, &properties, &context)));
                        Ok::<_, Error>(end)
                    })?;
                }
            }
        };
        if self.is_exposed && !step.outputs.is_empty() {
            let properties = fill(self.taint.public(self.variables));
            let public = cue_template::evaluate(|cue| {
                let root = public_results.fill(template.instantiate(cue, &properties, &context));
                let outputs = step.outputs.iter().map(|(name, source)| (name.as_str(), output(root, source).ok()));
                Ok::<Map, cue_template::Error>(outputs.collect())
            });
            let actual = step.outputs.iter().map(|(name, _)| (name.as_str(), self.variables.get(name).cloned()));
            self.taint.compare(&actual.collect(), &public.unwrap_or_default());
        }
        Ok(end)
    }

    fn complete(&mut self, root: cue::Value<'_>) -> Result<(), cue_template::Error> {
        cue_template::check(root)?;
        self.set_outputs(root);
        if let Some(error) = root.error().filter(|_| self.message.is_empty()) {
            self.message = format!("a part of the template was skipped: {error}");
        }
        Ok(())
    }

    fn set_outputs(&mut self, root: cue::Value<'_>) {
        for (name, source) in &self.step.outputs {
            let value = output(root, source);
            if let (Err(error), true) = (&value, self.message.is_empty()) {
                self.message = format!("failed to get output from {source}: {error}");
            }
            self.variables.insert(name.as_str(), value.unwrap_or_default());
            // The attempt can still fail before the comparison that clears this.
            if self.is_exposed {
                self.taint.insert(name);
            }
        }
    }

    async fn call(
        &mut self,
        executor: &mut Executor<'_>,
        session: &Session<'_, '_, '_>,
        call: &Call,
    ) -> Result<ControlFlow<End, Value>, Error> {
        let Function::Flow(function) = call.function else { return session.call(call).await.map(Continue) };
        session.check_time()?;
        let arguments = &call.arguments;
        Ok(Continue(match function {
            Flow::Wait if field(arguments, "continue") == &Value::Bool(true) => Value::Null,
            Flow::Wait => return Ok(self.end(End::Wait, arguments)),
            Flow::Fail => return Ok(self.end(End::Fail, arguments)),
            Flow::Break => return Ok(self.end(End::Terminate, arguments)),
            Flow::Message => {
                self.set_message(arguments);
                Value::Null
            }
            // These two take effect in one attempt only.
            Flow::Suspend | Flow::Email if self.state.contains_key(&call.field()) => Value::Null,
            Flow::Suspend => {
                let until = self.after(arguments, "duration")?;
                self.state.insert(RESUME_AT, until.map(|until| until.to_string()).unwrap_or_default());
                self.state.insert(call.field(), true);
                self.message = format!("Suspended by field {}", call.field());
                return Ok(self.end(End::Suspend, arguments));
            }
            Flow::Email => {
                session.begin_egress()?;
                email::send(arguments, self.now).await?;
                self.state.insert(call.field(), true);
                Value::Null
            }
            Flow::PromCheck => {
                session.begin_egress()?;
                metrics::check(arguments, self.state.get_or_insert(&call.field(), Value::default), self.now).await?
            }
            Flow::Variable => self.variable(arguments)?,
            Flow::Restart => self.restart(session, arguments).await?,
            Flow::Delivery(function) => {
                let (result, outcome) = executor.deliver(function, call, self.variables, session).await?;
                if let Some(StepOutcome::Waiting(message)) = outcome {
                    (self.is_waiting, self.message) = (true, message);
                }
                result
            }
        }))
    }

    fn set_message(&mut self, arguments: &Value) {
        if let Some(message) = arguments.str_at(&["message"]).filter(|message| !message.is_empty()) {
            message.clone_into(&mut self.message);
        }
    }

    fn end(&mut self, end: End, arguments: &Value) -> ControlFlow<End, Value> {
        self.set_message(arguments);
        Break(end)
    }

    /// Returns the time at which a duration argument will have passed.
    fn after(&self, arguments: &Value, name: &str) -> Result<Option<Timestamp>, Error> {
        let time = providers::duration(arguments, name)?.map(|duration| self.now.checked_add(duration));
        Ok(time.transpose().map_err(|error| format!("invalid {name}: {error}"))?)
    }

    fn variable(&mut self, arguments: &Value) -> Result<Value, Error> {
        let name = string(arguments, &["path"]);
        let path: Vec<&str> = name.split('.').collect();
        let (first, rest) = path.split_first().filter(|_| path.len() <= 32).ok_or("the path is too long")?;
        if string(arguments, &["method"]) != "Put" {
            self.is_exposed |= self.taint.contains(first);
            let value = self.variables.get(first).and_then(|variable| variable.at(rest));
            return Ok(map! { "value" => value.cloned().ok_or_else(|| format!("variable {name} not found"))? }.into());
        }
        let value = arguments.get("value").cloned().ok_or("value must be concrete")?;
        if self.is_exposed {
            self.taint.insert(first);
        }
        match rest {
            [] => drop(self.variables.insert(*first, value)),
            _ => self.variables.get_or_insert(first, || Map::new().into()).set_at(rest, value),
        }
        Ok(Value::Null)
    }

    /// Sets the Application's restart annotation.
    async fn restart(&self, session: &Session<'_, '_, '_>, arguments: &Value) -> Result<Value, Error> {
        let schedule = match (
            arguments.str_at(&["at"]),
            self.after(arguments, "after")?,
            providers::duration(arguments, "every")?,
        ) {
            (Some(at), None, None) => match at.parse::<Timestamp>().map_err(|error| format!("invalid at: {error}"))? {
                // This is the run that was scheduled.
                time if time <= self.now => return Ok(Value::Null),
                time => time.to_string(),
            },
            (None, Some(time), None) => time.to_string(),
            (None, None, Some(interval)) => object::duration::to_text(interval),
            _ => return Err("exactly one of at, after and every is required".into()),
        };
        let own = providers::reference(
            "core.oam.dev/v1beta1",
            "Application",
            &session.context.app_namespace,
            &session.context.app,
        );
        let data = map! { "metadata" => map! { "annotations" => map! { names::RESTART_WORKFLOW => schedule } } };
        session.patch("", &own, &map! { "data" => data }.into()).await.map(|_| Value::Null)
    }
}

/// Evaluates the `valueFrom` of an output in a template.
fn output(root: cue::Value<'_>, source: &str) -> Result<Value, cue_template::Error> {
    let evaluate = |source: &str| cue_template::expression_in(root, source);
    // `output.value` also finds `output.$returns.value`.
    evaluate(source).or_else(|error| evaluate(&source.replace("output.", "output.$returns.")).map_err(|_| error))
}
