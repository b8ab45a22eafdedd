//! Executes the steps of a workflow.

use std::borrow::Cow;
use std::time::Duration;
use tokio::time::Instant;

use compact_str::CompactString;
use futures_util::future::{BoxFuture, join_all};
use futures_util::{FutureExt, StreamExt, stream};
use jiff::Timestamp;
use keeper::Scope;
use object::{Map, Value, map};
use tokio::sync::Mutex;

use super::builtin::{self, StepAction};
use super::providers::{Error, Session};
use super::taint::{Taint, outputs_secret_data};
use super::{Phase, Reason, Run, Step, StepOutcome, cue_step, upgrade};
use crate::api::kinds::APPLICATIONS;
use crate::api::names;
use crate::api::semantics::Semantics;
use crate::api::spec::{self, Attached, Component, bare, components, filled, text};
use crate::api::view::StatusView;
use crate::cue_template::Template;
use crate::definition::catalog::BUILT_IN_STEPS;
use crate::dispatch::write::Writer;
use crate::dispatch::{self, Dispatcher, named, side_by_side, try_dispatch};
use crate::health::observe::{Live, Look, Service};
use crate::health::{Basis, survey};
use crate::multicluster::Fleet;
use crate::policy::placement::{Placement, of_step, overridden_under, placements};
use crate::render::schematic::Schematic;
use crate::render::{
    Context, Definitions, Environment, Interruption, is_later, object_of_step, render_in, render_step,
};
use crate::tracker::Entry;

/// The number of components that are applied to one placement at a time (upstream's default for `parallelism`).
const PARALLELISM: usize = 5;

/// The state that the steps of one Application share.
pub struct Executor<'a> {
    /// The Application, after its policies have transformed it.
    pub application: &'a Value,
    /// Its definitions.
    pub definitions: &'a dyn Definitions,
    /// The clusters.
    pub fleet: &'a Fleet,
    /// The context of templates.
    pub context: Context,
    /// The health of the components that the steps have assessed so far.
    pub services: Vec<Service>,
}

/// The options with which a step applies a component.
#[derive(Clone, Copy, Default)]
pub(super) struct Request<'a> {
    /// Whether the live objects are needed, whatever their health.
    pub wants_output: bool,
    /// Whether a status is needed, so that even plain objects must be healthy.
    pub wants_status: bool,
    /// Whether the step is a `deploy` step.
    pub is_deploy: bool,
    /// A patch of the rendered objects, as CUE source.
    pub patch: Option<&'a str>,
}

impl Request<'_> {
    /// Returns the request for a step or a component with these outputs.
    fn giving(outputs: &[(String, String)]) -> Self {
        let wants_status = outputs.iter().any(|(_, source)| source.contains("status"));
        Request { wants_output: !outputs.is_empty(), wants_status, ..Request::default() }
    }
}

impl Executor<'_> {
    /// Makes one attempt at a step and records the result in `run`.
    pub(crate) async fn attempt(
        &mut self,
        step: &Step,
        run: &mut Run,
        taint: &mut Taint,
        dispatcher: &mut Dispatcher<'_>,
        now: Timestamp,
    ) {
        let (journal, owner) = (&self.fleet.journal, dispatcher.writer.owner);
        let earlier = run.outputs.clone();
        let was_exposed = taint.is_exposed();
        let has_tainted_input = taint.reaches(step, &earlier);
        let disclosures = journal.disclosures(owner);
        let definition = self.definitions.step(&step.kind).filter(|_| !BUILT_IN_STEPS.contains(&bare(&step.kind)));
        let outcome = match definition.and_then(|definition| Schematic::of(definition).ok()?.cue().cloned()) {
            // A template tracks its own data, and records its outcome.
            Some(template) => {
                self.attempt_template(&template, step, run, taint, dispatcher, now).await;
                None
            }
            None => Some(self.execute(step, run, dispatcher).await),
        };
        let has_received = has_tainted_input
            || journal.disclosures(owner) != disclosures
            || self.services.iter().any(|service| taint.reaches_component(self.application, &service.name));
        if let Some(outcome) = outcome {
            if let StepOutcome::Succeeded(result) = &outcome {
                taint.inspect_result(step, result, &earlier, has_received);
            }
            run.note(step, outcome, now);
        }
        if was_exposed {
            taint.insert_changed(&earlier, &run.outputs);
        }
        if has_received {
            taint.expose();
        }
        let finals = self.services.iter_mut().map(|service| std::mem::take(&mut service.is_final));
        let (is_final, state) = (finals.filter(|is_final| *is_final).count() > 0, run.state(&step.name));
        if is_final && state.reason == Reason::Execute {
            run.fail(step, Reason::FailedAfterRetries, &state.message, now);
        }
    }

    async fn attempt_template(
        &mut self,
        template: &Template,
        step: &Step,
        run: &mut Run,
        taint: &mut Taint,
        dispatcher: &mut Dispatcher<'_>,
        now: Timestamp,
    ) {
        let before = run.state(&step.name);
        cue_step::run(self, template, step, run, taint, dispatcher, now).boxed().await;
        // KubeVela's definition neither waits for a missing dependency nor reports a failed one.
        let properties = run.filled(step, step.properties.clone());
        if matches!(run.state(&step.name).reason, Reason::Wait | Reason::Execute)
            && let Ok(Some(action @ StepAction::DependOn { .. })) = builtin::action(&step.kind, &properties)
            && let Ok(waiting @ StepOutcome::Waiting(_)) = self.do_builtin(step, action, &properties, dispatcher).await
        {
            run.steps.insert(step.name.clone(), before);
            run.note(step, waiting, now);
        }
    }

    /// Returns the context of templates for a placement.
    pub(super) fn context_at(&self, placement: &Placement) -> Context {
        let mut context = Context { cluster: placement.cluster.clone(), ..self.context.clone() };
        if !placement.namespace.is_empty() {
            context.namespace.clone_from(&placement.namespace);
        }
        context
    }

    /// Executes one step.
    pub async fn execute(&mut self, step: &Step, run: &Run, dispatcher: &mut Dispatcher<'_>) -> StepOutcome {
        let outcome = match bare(&step.kind) {
            "suspend" => {
                let wait = step.properties.str_at(&["duration"]).and_then(super::duration);
                return StepOutcome::Suspended(wait.and_then(|wait| Duration::try_from(wait).ok()));
            }
            // A group with steps is not executed itself.
            "step-group" => Ok(StepOutcome::Succeeded(Value::Null)),
            "apply-component" => self.apply_component(step, run, dispatcher).await,
            "deploy" => {
                let properties = run.filled(step, step.properties.clone());
                let waits = properties.get("auto").and_then(Value::as_bool) == Some(false);
                if waits && run.state(&step.name).phase == Phase::Pending {
                    return StepOutcome::Suspended(None);
                }
                self.deploy(&properties, &run.outputs, dispatcher).await
            }
            _ => match self.builtin(step, run) {
                Ok(Some((action, properties))) => self.do_builtin(step, action, &properties, dispatcher).await,
                Ok(None) => self.apply_defined(step, run, dispatcher).await,
                Err(why) => Err(why.into()),
            },
        };
        let interrupted = |error: Error| match error.is_transient() {
            true => StepOutcome::Waiting(error.to_string()),
            false => StepOutcome::Failed(error.to_string()),
        };
        match outcome.unwrap_or_else(interrupted) {
            // The outputs of a step can refer to the context of templates.
            StepOutcome::Succeeded(mut output) if !step.outputs.is_empty() => {
                let application = Component { name: self.context.app.clone(), ..Component::default() };
                output.set_at(&["context"], self.context.to_value(&application));
                StepOutcome::Succeeded(output)
            }
            outcome => outcome,
        }
    }

    /// Dispatches the components of several steps as one, which saves a record for each. Errors are ignored here,
    /// because each step then applies its component again and reports them.
    pub async fn bring_at_once(&self, steps: &[&Step], run: &Run, dispatcher: &mut Dispatcher<'_>) {
        let Ok(all) = components(self.application) else { return };
        let simple = |step: &&&Step| step.kind == "apply-component" && step.inputs.is_empty();
        let own = steps.iter().filter(simple).filter(|step| run.state(&step.name).phase == Phase::Pending);
        let named =
            own.filter(|step| ["cluster", "namespace"].iter().all(|key| text(&step.properties, key).is_empty()));
        let component = |step: &&Step| {
            let name = step.properties.str_at(&["component"]).unwrap_or(&step.name);
            all.iter().find(|component| component.name == name)
        };
        let components: Vec<&Component> = named.filter_map(component).collect();
        if components.len() < 2 {
            return;
        }
        // A component that needs a provider call fails here and is left to its step.
        let rendered = components.iter().map(|component| {
            let mut environment = Environment::online(self.application, None);
            environment.hash =
                upgrade::hash_input(component, environment.hash, &self.context.revision, &dispatcher.trackers);
            let mut objects = render_in(component, self.definitions, &self.context, None, &environment)?;
            if upgrade::concerns(component, self.definitions) {
                upgrade::preserve(&mut objects, &dispatcher.trackers);
            }
            Ok(objects)
        });
        if let Ok(objects) = budget::scope(|| rendered.collect::<Result<Vec<Vec<Value>>, Interruption>>()) {
            let writer = dispatcher.writer;
            _ = try_dispatch(writer, &Mutex::new(dispatcher), objects.concat()).await;
        }
    }

    async fn apply_component(
        &mut self,
        step: &Step,
        run: &Run,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<StepOutcome, Error> {
        let properties = &step.properties;
        let name = properties.str_at(&["component"]).unwrap_or(&step.name);
        let component = components(self.application)?.into_iter().find(|component| component.name == name);
        let mut component = component.ok_or_else(|| format!("component {name} not found"))?;
        // The inputs of the step set properties of the component.
        component.properties = run.filled(step, component.properties);
        let placement = Placement { cluster: self.cluster_of(properties)?, namespace: text(properties, "namespace") };
        let writer = dispatcher.writer;
        let brought =
            self.bring(&component, &placement, Request::giving(&step.outputs), writer, &Mutex::new(dispatcher)).await;
        Ok(self.note(brought)?)
    }

    /// Applies the objects that the definition of a step renders. The step succeeds when they are healthy.
    async fn apply_defined(
        &mut self,
        step: &Step,
        run: &Run,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<StepOutcome, Error> {
        let kind = step.kind.as_str();
        let definition =
            self.definitions.step(kind).ok_or_else(|| format!("workflow step type {kind} is not supported"))?;
        let properties = run.filled(step, step.properties.clone());
        let component =
            Component { name: step.name.clone(), kind: kind.to_owned(), properties, ..Component::default() };
        let objects = render_step(&component, definition, &self.context)?;
        let writer = dispatcher.writer;
        try_dispatch(writer, &Mutex::new(dispatcher), objects.clone()).await?;
        let look = Look {
            component: &component,
            definition: Some(definition),
            definitions: self.definitions,
            placement: &Placement::default(),
            context: &self.context,
            wants_output: !step.outputs.is_empty(),
        };
        let (service, live) = look.for_step(&objects, false, writer).await?;
        Ok(outcome(&service, &live))
    }

    /// Returns the action and the properties of a built-in step, or `None` if it has a definition.
    fn builtin(&self, step: &Step, run: &Run) -> Result<Option<(StepAction, Value)>, builtin::Error> {
        if builtin::replaces(self.definitions.step(&step.kind)) {
            return Ok(None);
        }
        let properties = run.filled(step, step.properties.clone());
        Ok(builtin::action(&step.kind, &properties)?.map(|action| (action, properties)))
    }

    /// Executes a built-in step.
    async fn do_builtin(
        &self,
        step: &Step,
        action: StepAction,
        properties: &Value,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<StepOutcome, Error> {
        let cluster = self.cluster_of(properties)?;
        let mut context = self.context.clone();
        context.cluster = cluster;
        let component =
            Component { name: step.name.clone(), kind: bare(&step.kind).to_owned(), ..Component::default() };
        let writer = dispatcher.writer;
        match action {
            StepAction::Apply(object) => {
                let object = object_of_step(&component, object, &context)?;
                let look = Look {
                    component: &component,
                    definition: None,
                    definitions: self.definitions,
                    placement: &Placement::default(),
                    context: &context,
                    wants_output: !step.outputs.is_empty(),
                };
                try_dispatch(writer, &Mutex::new(dispatcher), vec![object.clone()]).await?;
                let (service, live) =
                    look.for_step(&[object], Request::giving(&step.outputs).wants_status, writer).await?;
                let mut outcome = outcome(&service, &live);
                if let StepOutcome::Succeeded(output) = &mut outcome {
                    // KubeVela's definitions of these steps return the object here.
                    output.set_at(&["apply", "value"], live.output);
                }
                Ok(outcome)
            }
            StepAction::Read(mut wanted) => {
                if wanted.namespace().is_empty() {
                    wanted.set_at(&["metadata", "namespace"], context.namespace.as_str().into());
                }
                let site = writer.site(&context.cluster)?.cluster;
                let mut entry = Entry::of(&wanted).ok_or("properties must specify apiVersion, kind and name")?;
                if site.scope(&entry.identity.kind).await.map_err(dispatch::Error::from)? == Some(Scope::Cluster) {
                    entry.identity.namespace = CompactString::default();
                }
                match site.get(&entry.identity).await.map_err(dispatch::Error::from)? {
                    Some(live) => {
                        writer.fleet.journal.note_secrets(writer.owner, &live);
                        Ok(StepOutcome::Succeeded(map! { "output" => map! { "value" => live } }.into()))
                    }
                    None => Err(format!("{} not found", named(&entry)).into()),
                }
            }
            StepAction::DependOn { namespace, name } => {
                let namespace = if namespace.is_empty() { &context.app_namespace } else { &namespace };
                let client = writer.fleet.client_as("", writer.actor.filter(|actor| actor.is_confined()))?;
                let found = client.api(&APPLICATIONS).find(namespace, &name).await;
                let found = found.map_err(dispatch::Error::from)?;
                let phase = found.as_ref().map(|app| StatusView::of(app).phase_name).filter(|phase| !phase.is_empty());
                Ok(match (&found, phase) {
                    (_, Some("running")) => StepOutcome::Succeeded(Value::Null),
                    (None, _) => StepOutcome::Waiting(format!("Application {namespace}/{name} does not exist yet")),
                    (Some(dependency), phase) => StepOutcome::Waiting(match crate::api::status::failure(dependency) {
                        Some(why) => format!("dependency Application {namespace}/{name} has failed: {why}"),
                        None => format!("Application {namespace}/{name} is {}", phase.unwrap_or("not reconciled yet")),
                    }),
                })
            }
        }
    }

    /// Returns the current name of the cluster in the properties of a step. That of the local cluster is empty.
    pub(super) fn cluster_of(&self, properties: &Value) -> Result<String, crate::policy::Error> {
        let cluster = text(properties, "cluster");
        if !cluster.is_empty() && !self.fleet.has(&cluster) {
            return Err(crate::policy::Error::UnknownCluster(cluster));
        }
        Ok(self.fleet.name_now(&cluster).into())
    }

    /// Renders and dispatches a component, and assesses its health. After a transient error or in an unreachable cluster,
    /// its health is unknown, which is no failure of the step.
    pub(super) async fn bring(
        &self,
        component: &Component,
        placement: &Placement,
        Request { wants_output, wants_status, is_deploy, patch }: Request<'_>,
        writer: Writer<'_>,
        dispatcher: &Mutex<&mut Dispatcher<'_>>,
    ) -> (Service, Live) {
        let redacted = |why: String| self.fleet.journal.redact(writer.owner, &why);
        let away = |why: String| (Service::unknown(component, placement, None, &redacted(why)), Live::default());
        if let Some(why) = self.fleet.trouble(&placement.cluster) {
            return away(why);
        }
        let context = self.context_at(placement);
        let is_later = |attached: &Attached| self.definitions.of_trait(&attached.kind).is_some_and(is_later);
        let has_later = component.traits.iter().any(is_later);
        let look = Look {
            component,
            definition: self.definitions.component(&component.kind),
            definitions: self.definitions,
            placement,
            context: &context,
            wants_output: wants_output || has_later,
        };
        let work = async {
            let session = Session { context: &context, writer, dispatcher, started: Instant::now() };
            let mut environment = Environment::online(self.application, patch).at(placement).deployed(is_deploy);
            let objects = session.render(component, self.definitions, None, &mut environment).await?;
            try_dispatch(writer, dispatcher, objects.clone()).await?;
            let (service, live) = look.for_step(&objects, wants_status, writer).await?;
            if !has_later || service.blocker().is_some() {
                return Ok((service, live));
            }
            // The `PostDispatch` traits have waited for the component to become healthy.
            let objects = session.render(component, self.definitions, Some(&live), &mut environment).await?;
            try_dispatch(writer, dispatcher, objects.clone()).await?;
            Ok::<_, Error>(look.for_step(&objects, wants_status, writer).await?)
        };
        match (work.await, self.fleet.trouble(&placement.cluster)) {
            (Err(_), Some(why)) => away(why),
            (Err(error), None) if error.is_transient() => match error.activity() {
                Some(activity) => (Service::in_progress(component, placement, activity), Live::default()),
                None => away(error.to_string()),
            },
            (Err(error), None) => {
                let service = Service::failed(component, placement, &redacted(error.to_string()));
                (service.final_if(error.is_final()), Live::default())
            }
            (Ok(brought), _) => brought,
        }
    }

    /// Notes the service of a component in one place. Fails if the component was not applied.
    pub(super) fn note(&mut self, (service, live): (Service, Live)) -> Result<StepOutcome, String> {
        let outcome = match &service.basis {
            Basis::NotApplied(why) => Err(why.clone()),
            _ => Ok(outcome(&service, &live)),
        };
        self.services.retain(|known| (&known.name, &known.placement) != (&service.name, &service.placement));
        self.services.push(service);
        outcome
    }

    /// Deploys the overridden components to all placements in parallel. A component waits until its dependencies are healthy.
    pub(super) async fn deploy(
        &mut self,
        properties: &Value,
        variables: &Map,
        dispatcher: &mut Dispatcher<'_>,
    ) -> Result<StepOutcome, Error> {
        let policies = of_step(self.application, properties)?;
        let placements = placements(&policies, self.fleet)?;
        let mut components =
            overridden_under(Semantics::of(self.application), components(self.application)?, &policies)?;
        components.retain(|component| !is_skipped_by_deploy(component, properties, self.definitions));
        let width = properties.get("parallelism").and_then(Value::as_int).and_then(|width| usize::try_from(width).ok());
        let width = width.filter(|width| *width > 0).unwrap_or(PARALLELISM);
        let writer = dispatcher.writer;
        let dispatcher = Mutex::new(dispatcher);
        let places = placements
            .iter()
            .map(|placement| self.deploy_to(placement, &components, (width, variables), writer, &dispatcher));
        let places = join_all(places).await;
        let mut waiting = Vec::new();
        let (mut errors, mut is_in_progress) = (Vec::new(), false);
        for (brought, left) in places {
            for brought in brought {
                let name = brought.0.name.clone();
                match self.note(brought) {
                    Ok(StepOutcome::Waiting(message)) if message.is_empty() => is_in_progress = true,
                    Ok(StepOutcome::Waiting(message)) => waiting.push(format!("{name}: {message}")),
                    Ok(_) => {}
                    Err(error) => errors.push(error),
                }
            }
            waiting.extend(left.iter().map(|name| format!("{name}: wait dependents")));
        }
        errors.dedup();
        // The step ends only when every Helm operation that it has started has been recorded.
        if is_in_progress {
            waiting.append(&mut errors);
        }
        if !errors.is_empty() {
            return Err(errors.join("; ").into());
        }
        Ok(if waiting.is_empty() && !is_in_progress {
            StepOutcome::Succeeded(Value::Null)
        } else {
            StepOutcome::Waiting(waiting.join(", "))
        })
    }

    /// Deploys components to one placement in the order of their dependencies, `width` at a time. `by_steps` has the outputs of
    /// earlier steps. Returns the results, and the names of the components that are still waiting.
    async fn deploy_to(
        &self,
        placement: &Placement,
        components: &[Component],
        (width, by_steps): (usize, &Map),
        writer: Writer<'_>,
        dispatcher: &Mutex<&mut Dispatcher<'_>>,
    ) -> (Vec<(Service, Live)>, Vec<String>) {
        let mut all = Vec::new();
        let mut healthy: Vec<(&str, &str)> = Vec::new();
        let mut left: Vec<&Component> = components.iter().collect();
        let mut given = by_steps.clone();
        // Each round applies the components whose dependencies are healthy, until there are none.
        loop {
            let is_met = |component: &Component, need: &str| {
                healthy.contains(&(need, "")) || healthy.contains(&(need, &component.replica_key))
            };
            let is_ready = |component: &&Component| {
                let givers = components.iter().filter(|giver| component.takes_from(giver));
                let mut needs = component.depends_on.iter().chain(givers.map(|giver| &giver.name));
                needs.all(|need| is_met(component, need))
            };
            let (ready, rest): (Vec<&Component>, Vec<&Component>) = left.into_iter().partition(is_ready);
            left = rest;
            if ready.is_empty() {
                let left = left.into_iter().map(|component| component.name.clone()).collect();
                return (all, left);
            }
            let taken = &given;
            let work = ready.into_iter().map(|component| async move {
                let request = Request { is_deploy: true, ..Request::giving(&component.outputs) };
                let mut taking = Cow::Borrowed(component);
                if !component.inputs.is_empty() {
                    let properties = filled(&component.inputs, taken, component.properties.clone());
                    taking.to_mut().properties = properties;
                }
                (component, self.bring(&taking, placement, request, writer, dispatcher).await)
            });
            let work: Vec<BoxFuture<'_, _>> = work.map(FutureExt::boxed).collect();
            let done: Vec<(&Component, (Service, Live))> = stream::iter(work).buffered(width).collect().await;
            for (component, brought) in done {
                let (service, live) = &brought;
                if service.blocker().is_none() {
                    healthy.push((&component.name, &component.replica_key));
                    let mut output = live.to_value();
                    if !component.outputs.is_empty() {
                        output.set_at(&["context"], self.context.to_value(component));
                    }
                    // Other components can write these outputs to any object.
                    if outputs_secret_data(&component.outputs, &output) {
                        self.fleet.journal.note_disclosure(writer.owner, &Value::Null);
                    }
                    for (name, value) in spec::given(&component.outputs, &output) {
                        given.insert(name, value);
                    }
                }
                all.push(brought);
            }
        }
    }

    /// Assesses the health of every component as it was last rendered, in all placements in parallel. Nothing is applied, and the
    /// health of a component that cannot be read is unknown.
    pub async fn look(&mut self, placements: &[(Component, Placement)], dispatcher: &Dispatcher<'_>) {
        let mut kept = dispatcher.kept();
        kept.retain(|_, entry| survey::is_judged(dispatcher, entry));
        let (fleet, definitions) = (self.fleet, self.definitions);
        let this = &*self;
        let work = placements.iter().map(|(component, placement)| {
            let is_elsewhere = |namespace: &str| match placement.namespace.as_str() {
                "" => placements.iter().any(|(other, at)| {
                    (&other.name, &at.cluster, at.namespace.as_str())
                        == (&component.name, &placement.cluster, namespace)
                }),
                own => own != namespace,
            };
            let is_here = |entry: &Entry| {
                let namespace = entry.identity.namespace.as_str();
                entry.cluster == placement.cluster && (namespace.is_empty() || !is_elsewhere(namespace))
            };
            let entries = kept.values().copied().filter(|entry| entry.component == component.name);
            let entries: Vec<&Entry> =
                entries.filter(|entry| is_here(entry) || is_fixed(entry, component, definitions)).collect();
            // A component that has no objects left in a managed cluster is not reported there.
            let is_there = !entries.is_empty() || placement.cluster.is_empty();
            let work = async move {
                if !is_there {
                    return None;
                }
                let objects = match fleet.trouble(&placement.cluster) {
                    Some(why) => Err(dispatch::Error::Cluster(why)),
                    None => as_declared(&entries, dispatcher.writer).await,
                };
                let first = entries.first().map(|entry| entry.to_object());
                let seen = match objects {
                    Err(why) => Err(why),
                    Ok((objects, are_live)) => {
                        let context = this.context_at(placement);
                        let definition = definitions.component(&component.kind);
                        let context = &context;
                        let look = Look { component, definition, definitions, placement, context, wants_output: false };
                        look.at_known(&objects, &are_live, dispatcher.writer).await
                    }
                };
                Some(match seen {
                    Ok((service, _)) => service,
                    Err(error) => {
                        let why = fleet.trouble(&placement.cluster).unwrap_or_else(|| error.to_string());
                        Service::unknown(component, placement, first.as_ref(), &why)
                    }
                })
            };
            (placement.cluster.as_str().into(), work.boxed())
        });
        let services = side_by_side(work.collect()).await;
        self.services.extend(services.into_iter().flatten());
    }
}

/// Returns whether an object has the same cluster in every placement of its component.
fn is_fixed(entry: &Entry, component: &Component, definitions: &dyn Definitions) -> bool {
    let attached = component.traits.iter().find(|attached| attached.has_label(&entry.from_trait));
    let definition = attached.and_then(|attached| definitions.of_trait(&attached.kind));
    definition.is_some_and(|definition| definition.at(&["spec", "controlPlaneOnly"]) == Some(&Value::Bool(true)))
        || entry.raw.as_ref().is_some_and(|raw| raw.annotation(names::OWN_CLUSTER).is_some())
}

/// Returns the manifests of entries, or the live objects of those without one. The second list marks the live objects.
async fn as_declared(entries: &[&Entry], writer: Writer<'_>) -> Result<(Vec<Value>, Vec<bool>), dispatch::Error> {
    let mut objects = Vec::with_capacity(entries.len());
    let mut are_live = Vec::with_capacity(entries.len());
    for entry in entries {
        let live = match entry.raw {
            Some(_) => None,
            None => writer.read(entry).await?,
        };
        are_live.push(live.is_some());
        objects.push(live.unwrap_or_else(|| entry.to_object()));
    }
    Ok((objects, are_live))
}

/// Returns the outcome of a step that has applied a component.
fn outcome(service: &Service, live: &Live) -> StepOutcome {
    match service.blocker() {
        None => StepOutcome::Succeeded(live.to_value()),
        Some("") if service.basis == Basis::Unknown => StepOutcome::Waiting(String::new()),
        Some(message) => StepOutcome::Waiting(format!("wait healthy: {message}")),
    }
}

/// Returns whether a `deploy` step with these properties skips a component because Terraform provisions it.
pub(crate) fn is_skipped_by_deploy(component: &Component, properties: &Value, definitions: &dyn Definitions) -> bool {
    properties.get("ignoreTerraformComponent").and_then(Value::as_bool) != Some(false)
        && definitions.component(&component.kind).is_some_and(|it| it.at(&["spec", "schematic", "terraform"]).is_some())
}
