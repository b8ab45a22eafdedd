//! Rendering a whole version without running its workflow.

use object::Value;
use parking_lot::Mutex;

use super::Version;
use crate::api::error::Error;
use crate::api::spec::{Component, bare, text};
use crate::api::suggestion::did_you_mean;
use crate::cue_template::registry::{Function, Io};
use crate::cue_template::{Call, meter};
use crate::helm::{self, Charts, Previewer};
use crate::policy::placement::{self, Directory, Placement};
use crate::render::{self, Context, Definitions, Environment, Interruption, needs_live, object_of_step, render_in};
use crate::tracker::Entry;
use crate::workflow::Step;
use crate::workflow::builtin::{self, StepAction};
use crate::workflow::execute::is_skipped_by_deploy;

const MAX_ROUNDS: usize = 4;

/// The objects that a workflow would apply.
#[derive(Clone, Debug, Default)]
pub struct Preview {
    /// The manifests, in the order of the steps.
    pub objects: Vec<Value>,
    /// The parts whose objects are only known while the workflow runs.
    pub omissions: Vec<Omission>,
}

/// A part of an Application that cannot be rendered in advance.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Omission {
    /// The component, or `None` for a step that may apply any object.
    pub component: Option<String>,
    /// The part and the reason.
    pub message: String,
}

/// A directory for use without a cluster: every named cluster exists, and selectors match the local cluster.
pub(crate) struct AnyCluster;

impl Directory for AnyCluster {
    fn name_now(&self, name: &str) -> String {
        if name == "local" { String::new() } else { name.to_owned() }
    }

    fn has(&self, _: &str) -> bool {
        true
    }

    fn select(&self, _: &[(String, String)]) -> Vec<String> {
        vec!["local".to_owned()]
    }
}

impl Preview {
    fn omit(&mut self, component: Option<&str>, message: String) {
        let omission = Omission { component: component.map(str::to_owned), message };
        if !self.omissions.contains(&omission) {
            self.omissions.push(omission);
        }
    }
}

impl Version {
    /// Renders every step, regardless of its `if`.
    pub fn preview(&self, context: &Context, directory: &dyn Directory) -> Result<Preview, Error> {
        meter::scope(|| self.preview_steps(context, directory, &mut Charts::default()))
    }

    /// Like [`Version::preview`], with the objects of Helm charts.
    pub(crate) async fn preview_with_charts(
        &self,
        context: &Context,
        directory: &(dyn Directory + Sync),
        previewer: &Previewer<'_>,
    ) -> Result<(Preview, Charts), Error> {
        let mut charts = Charts::default();
        // A further round is needed for each chart whose arguments depend on another.
        for _ in 0..MAX_ROUNDS {
            let preview = meter::scope(|| self.preview_steps(context, directory, &mut charts))?;
            if !previewer.render(&mut charts).await {
                return Ok((preview, charts));
            }
        }
        Ok((meter::scope(|| self.preview_steps(context, directory, &mut charts))?, charts))
    }

    fn preview_steps(
        &self,
        context: &Context,
        directory: &dyn Directory,
        charts: &mut Charts,
    ) -> Result<Preview, Error> {
        let mut preview = Preview { objects: self.policy_outputs(context)?, omissions: Vec::new() };
        for step in self.plan.all() {
            let Step { name, properties, .. } = step;
            let target = Placement {
                cluster: directory.name_now(&text(properties, "cluster")),
                namespace: text(properties, "namespace"),
            };
            match bare(&step.kind) {
                "suspend" | "step-group" | "depends-on-app" | "read-object" => {}
                "apply-component" => {
                    let wanted = properties.str_at(&["component"]).unwrap_or(name);
                    let component = self.components.iter().find(|component| component.name == wanted);
                    // As in KubeVela, this fails the step and not the Application's admission.
                    let Some(component) = component else {
                        let nearest = did_you_mean(wanted, self.components.iter().map(|it| it.name.as_str()));
                        let message = format!("step {name} will fail: component {wanted} not found{nearest}");
                        preview.omit(Some(wanted), message);
                        continue;
                    };
                    let component = Component { inputs: step.inputs.clone(), ..component.clone() };
                    self.preview_component(&component, &target, false, context, charts, &mut preview)?;
                }
                _ if has_parameters(&step.inputs) => {
                    preview.omit(None, format!("step {name} takes inputs from other steps"))
                }
                "deploy" => {
                    let policies = placement::of_step(&self.application, properties)?;
                    let mut components = self.overridden(&policies)?;
                    components.retain(|component| !is_skipped_by_deploy(component, properties, &self.definitions));
                    for target in placement::placements(&policies, directory)? {
                        for component in &components {
                            self.preview_component(component, &target, true, context, charts, &mut preview)?;
                        }
                    }
                }
                kind => match builtin::action(kind, properties) {
                    Ok(Some(StepAction::Apply(object))) if !builtin::replaces(self.definitions.step(&step.kind)) => {
                        let component = Component { name: name.clone(), kind: kind.to_owned(), ..Component::default() };
                        let context = Context { cluster: target.cluster, ..context.clone() };
                        preview.objects.push(object_of_step(&component, object, &context)?);
                    }
                    _ => preview.omit(None, format!("step {name} ({kind}) is only evaluated when the workflow runs")),
                },
            }
        }
        Ok(preview)
    }

    fn preview_component(
        &self,
        component: &Component,
        target: &Placement,
        is_deploy: bool,
        context: &Context,
        charts: &mut Charts,
        preview: &mut Preview,
    ) -> Result<(), Error> {
        let name = component.name.as_str();
        if has_parameters(&component.inputs) {
            preview.omit(Some(name), format!("component {name} takes inputs from other steps"));
            return Ok(());
        }
        if self.definitions.lacks_referred(component) {
            preview.omit(Some(name), format!("component {name} refers to objects in a cluster"));
            return Ok(());
        }
        for later in component.traits.iter().filter(|it| self.definitions.of_trait(&it.kind).is_some_and(needs_live)) {
            preview.omit(Some(name), format!("trait {} is rendered after component {name} is healthy", later.kind));
        }
        let mut context = Context { cluster: target.cluster.clone(), ..context.clone() };
        if !target.namespace.is_empty() {
            context.namespace.clone_from(&target.namespace);
        }
        // Rendering stops at each valid call, and continues only with the result of a chart.
        let last = Mutex::new(None);
        let check = |call: &Call| {
            if matches!(call.function, Function::Io(Io::Helm)) {
                helm::check(&call.arguments, name, &context).map_err(|error| render::Error::Call(Box::new(error)))?;
            }
            *last.lock() = Some(call.clone());
            Ok::<_, render::Error>(())
        };
        let mut environment = Environment::offline(&self.application).at(target).deployed(is_deploy).checking(&check);
        let mut has_chart = false;
        let omission = loop {
            let (call, message) = match render_in(component, &self.definitions, &context, None, &environment) {
                Ok(objects) => {
                    let is_revision = |object: &Value| Entry::of(object).is_some_and(|it| helm::is_revision(&it));
                    preview.objects.extend(objects.into_iter().filter(|object| !has_chart || !is_revision(object)));
                    return Ok(());
                }
                Err(Interruption::Failed(message)) if has_chart => {
                    break format!("component {name} will fail: {message}");
                }
                Err(interruption) => {
                    let error = render::Error::from(interruption);
                    let Some(call) = last.lock().take() else { return Err(error.into()) };
                    (call, error.to_string())
                }
            };
            let result = match call.function {
                Function::Io(Io::Helm) => match charts.result(&call.arguments, name, &context) {
                    Some(Ok(result)) => result.clone(),
                    Some(Err(error)) => {
                        break format!("component {name} is a Helm chart that was not rendered: {error}");
                    }
                    None => break format!("component {name} is a Helm chart, which only the workflow renders"),
                },
                Function::Io(Io::ClusterVersion) if has_chart => Value::Null,
                _ => break message,
            };
            environment.answer(call, result);
            has_chart = true;
        };
        preview.omit(Some(name), omission);
        Ok(())
    }
}

/// Returns whether any input sets a parameter.
fn has_parameters(inputs: &[(String, String)]) -> bool {
    inputs.iter().any(|(_, key)| !key.is_empty())
}
