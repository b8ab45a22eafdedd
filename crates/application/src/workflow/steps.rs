//! The steps of a workflow, written or derived.

use object::{Value, map};

use crate::api::revision::Revision;
use crate::api::spec::{bare, inputs, list, outputs, text, texts};

/// How steps follow each other.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Mode {
    /// Each waits for the one before.
    StepByStep,
    /// Each step waits for those in its `dependsOn`.
    #[default]
    Dag,
}

impl Mode {
    fn read(name: Option<&str>, default: Mode) -> Self {
        match name {
            Some("StepByStep") => Mode::StepByStep,
            Some("DAG") => Mode::Dag,
            _ => default,
        }
    }

    /// Returns the name in the status.
    pub fn name(self) -> &'static str {
        match self {
            Mode::StepByStep => "StepByStep",
            Mode::Dag => "DAG",
        }
    }
}

/// A step.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Step {
    /// Its name; no other step has it.
    pub name: String,
    /// Its type.
    pub kind: String,
    /// Its condition: `always` or an expression. Without one, it runs unless a step has failed.
    pub when: String,
    /// How long it may take, as Go writes durations; empty for as long as it takes.
    pub timeout: String,
    /// The steps it waits for.
    pub depends_on: Vec<String>,
    /// Its inputs, each with the name of an output and the path in the properties that receives it.
    pub inputs: Vec<(String, String)>,
    /// Its outputs, each with a name and the path of the value in its result.
    pub outputs: Vec<(String, String)>,
    /// The parameters.
    pub properties: Value,
    /// The steps of a group.
    pub sub_steps: Vec<Step>,
}

impl Step {
    fn read(step: &Value, position: &str) -> Self {
        let name = text(step, "name");
        let name = if name.is_empty() { format!("step-{position}") } else { name };
        let sub_steps = step.get("subSteps").and_then(Value::as_array).unwrap_or_default();
        let sub_steps = sub_steps.iter().enumerate();
        let mut sub_steps: Vec<Step> =
            sub_steps.map(|(index, step)| Step::read(step, &format!("{position}-{index}"))).collect();
        if step.str_at(&["mode"]) == Some("StepByStep") {
            let mut previous = None;
            for step in &mut sub_steps {
                step.depends_on.extend(previous.replace(step.name.clone()));
            }
        }
        Step {
            kind: text(step, "type"),
            when: text(step, "if"),
            timeout: text(step, "timeout"),
            depends_on: texts(step, "dependsOn"),
            inputs: inputs(step),
            outputs: outputs(step),
            properties: step.get("properties").cloned().unwrap_or_default(),
            sub_steps,
            name,
        }
    }
}

/// The steps of a run and how they follow each other.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Plan {
    /// The steps.
    pub steps: Vec<Step>,
    /// How the steps follow each other.
    pub mode: Mode,
    /// How the steps of a group do.
    pub sub_mode: Mode,
}

impl Plan {
    /// All steps, those of groups after their group.
    pub fn all(&self) -> impl Iterator<Item = &Step> {
        self.steps.iter().flat_map(|step| [step].into_iter().chain(&step.sub_steps))
    }

    /// Returns the steps that may be skipped under a condition that they did not have in `earlier`.
    pub(crate) fn newly_conditional<'a>(&'a self, earlier: &'a Plan) -> impl Iterator<Item = &'a Step> {
        let is_known = |step: &Step| earlier.all().any(|old| old.name == step.name && old.when == step.when);
        self.all().filter(move |step| !["", "always"].contains(&step.when.as_str()) && !is_known(step))
    }
}

/// Returns the steps of an Application. `workflow` is the Workflow that `spec.workflow.ref` names.
///
/// Without steps, an Application with topology policies deploys to each, and one with only override policies deploys
/// once. Any other applies its components in the order of their dependencies.
///
/// # Errors
///
/// If steps are written and named at once, or two have one name.
pub fn plan(application: &Value, workflow: Option<&Value>) -> Result<Plan, String> {
    let written = application.at(&["spec", "workflow"]);
    let part = |key| written.and_then(|written| written.get(key));
    let inline = part("steps").and_then(Value::as_array).filter(|steps| !steps.is_empty());
    let named = part("ref").and_then(Value::as_str).filter(|name| !name.is_empty());
    let (mut steps, modes) = match (inline, named, workflow) {
        (Some(_), Some(_), _) => return Err("spec.workflow: ref and steps are mutually exclusive".to_owned()),
        (Some(steps), _, _) => (read(steps), part("mode")),
        (_, Some(_), Some(workflow)) => {
            let steps = workflow.get("steps").and_then(Value::as_array).unwrap_or_default();
            (read(steps), part("mode").or(workflow.get("mode")))
        }
        (_, Some(name), None) => return Err(format!("workflow {name} not found")),
        _ => (derived(application), part("mode")),
    };
    if inline.is_some() || named.is_some() {
        inherit_from_components(&mut steps, application);
    }
    let mode = |key| modes.and_then(|modes| modes.get(key)).and_then(Value::as_str);
    let default = if inline.is_some() || named.is_some() { Mode::StepByStep } else { Mode::Dag };
    let mut names: Vec<&str> = steps
        .iter()
        .flat_map(|step| [step].into_iter().chain(&step.sub_steps))
        .map(|step| step.name.as_str())
        .collect();
    names.sort_unstable();
    if let Some(twice) = names.windows(2).find(|pair| pair[0] == pair[1]) {
        return Err(format!("spec.workflow.steps: Duplicate value: {:?}", twice[0]));
    }
    Ok(Plan { mode: Mode::read(mode("steps"), default), sub_mode: Mode::read(mode("subSteps"), Mode::Dag), steps })
}

/// Returns the steps of a revision, with the Workflow that it has recorded.
pub(crate) fn recorded_plan(revision: &Revision) -> Plan {
    plan(revision.application(), revision.object.at(&["spec", "workflow"])).unwrap_or_default()
}

/// Adds the inputs, outputs and dependencies of its component to each `apply-component` step.
fn inherit_from_components(steps: &mut [Step], application: &Value) {
    let applied = |step: &Step| (step.kind == "apply-component").then(|| text(&step.properties, "component"));
    let siblings: Vec<(Option<String>, String)> = steps.iter().map(|step| (applied(step), step.name.clone())).collect();
    for step in steps {
        inherit_from_components(&mut step.sub_steps, application);
        let mut components = list(application, &["spec", "components"]).iter();
        let Some(component) = components.find(|it| Some(text(it, "name")) == applied(step)) else { continue };
        step.inputs.extend(inputs(component));
        step.outputs.extend(outputs(component));
        for need in texts(component, "dependsOn") {
            let first = siblings.iter().find(|(component, _)| component.as_ref() == Some(&need));
            step.depends_on.extend(first.map(|(_, name)| name.clone()));
        }
    }
}

/// Returns a step for each environment of the deprecated `env-binding` policies.
fn environment_steps(policies: &[Value]) -> Vec<Step> {
    let bindings = policies.iter().filter(|it| matches!(it.str_at(&["type"]), Some("env-binding" | "envbinding")));
    let names = bindings
        .flat_map(|it| list(it, &["properties", "envs"]).iter().map(|env| (text(it, "name"), text(env, "name"))));
    let step = |(policy, env): (String, String)| Step {
        name: format!("deploy-{policy}-{env}"),
        kind: "deploy2env".to_owned(),
        properties: map! { "policy" => policy, "env" => env }.into(),
        ..Step::default()
    };
    names.map(step).collect()
}

fn read(steps: &[Value]) -> Vec<Step> {
    steps.iter().enumerate().map(|(index, step)| Step::read(step, &index.to_string())).collect()
}

fn derived(application: &Value) -> Vec<Step> {
    let list = |key| application.at(&["spec", key]).and_then(Value::as_array).unwrap_or_default();
    let policies = list("policies");
    let of = |kinds: &[&str]| -> Vec<String> {
        let named =
            policies.iter().filter(|policy| kinds.contains(&bare(policy.str_at(&["type"]).unwrap_or_default())));
        named.map(|policy| text(policy, "name")).collect()
    };
    let (topologies, overrides) = (of(&["topology"]), of(&["override", "replication"]));
    let deploy = |name: String, policies: Vec<String>| Step {
        name,
        kind: "deploy".to_owned(),
        properties: map! { "policies" => policies }.into(),
        ..Step::default()
    };
    if !topologies.is_empty() {
        let step = |topology: String| {
            let policies = [&overrides[..], std::slice::from_ref(&topology)].concat();
            deploy(format!("deploy-{topology}"), policies)
        };
        return topologies.into_iter().map(step).collect();
    }
    if !overrides.is_empty() {
        return vec![deploy("deploy".to_owned(), overrides)];
    }
    let environments = environment_steps(policies);
    if !environments.is_empty() {
        return environments;
    }
    let component = |component: &Value| Step {
        name: text(component, "name"),
        kind: "apply-component".to_owned(),
        depends_on: texts(component, "dependsOn"),
        properties: map! { "component" => text(component, "name") }.into(),
        ..Step::read(component, "")
    };
    list("components")
        .iter()
        .map(component)
        .map(|step| Step { when: String::new(), timeout: String::new(), ..step })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn steps_are_written_or_derived() {
        for (spec, steps, mode) in [
            (
                r#"{"components":[{"name":"a","type":"t","dependsOn":["b"]},{"name":"b","type":"t"}]}"#,
                "a:apply-component<b b:apply-component<",
                "DAG",
            ),
            (
                r#"{"components":[{"name":"a","type":"t"}],"policies":[{"name":"x","type":"topology"},{"name":"o","type":"override"},{"name":"y","type":"topology"}]}"#,
                "deploy-x:deploy< deploy-y:deploy<",
                "DAG",
            ),
            (r#"{"components":[],"policies":[{"name":"o","type":"override"}]}"#, "deploy:deploy<", "DAG"),
            (
                r#"{"components":[],"workflow":{"steps":[{"type":"suspend"},{"type":"deploy","name":"d"}]}}"#,
                "step-0:suspend< d:deploy<",
                "StepByStep",
            ),
            (
                r#"{"components":[],"workflow":{"mode":{"steps":"DAG"},"steps":[{"type":"suspend"}]}}"#,
                "step-0:suspend<",
                "DAG",
            ),
        ] {
            let application = json::parse(format!(r#"{{"spec":{spec}}}"#).as_bytes()).unwrap_or_default();
            let plan = plan(&application, None).unwrap_or_default();
            let told: Vec<String> =
                plan.steps.iter().map(|s| format!("{}:{}<{}", s.name, s.kind, s.depends_on.join(","))).collect();
            assert_eq!((told.join(" ").as_str(), plan.mode.name()), (steps, mode), "{spec}");
        }
    }

    #[test]
    fn what_cannot_be_a_workflow_is_refused() {
        for (workflow, error) in [
            (r#"{"ref":"w","steps":[{"type":"a"}]}"#, "spec.workflow: ref and steps are mutually exclusive"),
            (r#"{"ref":"w"}"#, "workflow w not found"),
            (
                r#"{"steps":[{"type":"a","name":"x"},{"type":"b","name":"x"}]}"#,
                "spec.workflow.steps: Duplicate value: \"x\"",
            ),
        ] {
            let application = format!(r#"{{"spec":{{"components":[],"workflow":{workflow}}}}}"#);
            let application = json::parse(application.as_bytes()).unwrap_or_default();
            assert_eq!(plan(&application, None), Err(error.to_owned()));
        }
    }
}
