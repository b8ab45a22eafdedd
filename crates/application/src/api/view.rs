//! Typed views of the spec and the status of an Application.
//!
//! They borrow from the object and allocate nothing. A field of the wrong type counts as missing, because a stored Application
//! must remain readable whatever it contains. Validation reports such fields.

use object::Value;

use super::spec::list;
use super::status::AppPhase;

/// The spec of an Application.
#[derive(Clone, Copy)]
pub(crate) struct SpecView<'a> {
    pub components: Items<'a>,
    pub policies: Items<'a>,
    /// The inline steps of the workflow.
    pub steps: Items<'a>,
    /// The name of an external Workflow.
    pub workflow_ref: Option<&'a str>,
}

impl<'a> SpecView<'a> {
    pub fn of(application: &'a Value) -> Self {
        let spec = application.get("spec").unwrap_or(&Value::Null);
        SpecView {
            components: Items::at(spec, &["components"]),
            policies: Items::at(spec, &["policies"]),
            steps: Items::at(spec, &["workflow", "steps"]),
            workflow_ref: spec.str_at(&["workflow", "ref"]).filter(|name| !name.is_empty()),
        }
    }
}

/// A list of components, traits, policies or steps.
#[derive(Clone, Copy)]
pub(crate) struct Items<'a>(&'a [Value]);

impl<'a> Items<'a> {
    pub fn at(parent: &'a Value, path: &[&str]) -> Self {
        Items(list(parent, path))
    }

    pub fn iter(self) -> impl Iterator<Item = Item<'a>> {
        self.0.iter().map(|source| Item {
            name: source.str_at(&["name"]).unwrap_or_default(),
            kind: source.str_at(&["type"]).unwrap_or_default(),
            properties: source.get("properties").unwrap_or(&Value::Null),
            source,
        })
    }
}

/// A component, a trait, a policy or a step, as a spec lists it.
#[derive(Clone, Copy)]
pub(crate) struct Item<'a> {
    pub name: &'a str,
    /// Its type, possibly with a version.
    pub kind: &'a str,
    pub properties: &'a Value,
    /// All its fields.
    pub source: &'a Value,
}

impl<'a> Item<'a> {
    pub fn traits(self) -> Items<'a> {
        Items::at(self.source, &["traits"])
    }

    pub fn sub_steps(self) -> Items<'a> {
        Items::at(self.source, &["subSteps"])
    }
}

/// The stored status of an Application.
#[derive(Clone, Copy)]
pub(crate) struct StatusView<'a> {
    /// The phase as it is stored. KubeVela writes some that [`AppPhase`] lacks.
    pub phase_name: &'a str,
    pub phase: Option<AppPhase>,
    pub observed_generation: Option<i64>,
    /// The name of the latest revision, or an empty string.
    pub revision: &'a str,
    pub run: RunView<'a>,
    pub services: &'a [Value],
    pub applied_resources: &'a [Value],
    conditions: &'a [Value],
}

/// The summary of `status.workflow`. [`Run`](crate::workflow::Run) has its steps too.
#[derive(Clone, Copy)]
pub(crate) struct RunView<'a> {
    /// All its fields, if there is a run.
    pub source: Option<&'a Value>,
    /// The publish version or the revision that it runs for, or an empty string.
    pub key: &'a str,
    pub phase_name: &'a str,
    pub is_finished: bool,
    pub is_suspended: bool,
    pub is_terminated: bool,
}

/// A condition of an Application.
#[derive(Clone, Copy)]
pub(crate) struct Condition<'a> {
    /// `None` if its status is unknown.
    pub is_true: Option<bool>,
    pub reason: &'a str,
    pub message: &'a str,
}

impl<'a> StatusView<'a> {
    pub fn of(application: &'a Value) -> Self {
        let status = application.get("status").unwrap_or(&Value::Null);
        let phase_name = status.str_at(&["status"]).unwrap_or_default();
        StatusView {
            phase_name,
            phase: AppPhase::parse(phase_name),
            observed_generation: status.get("observedGeneration").and_then(Value::as_int),
            revision: status.str_at(&["latestRevision", "name"]).unwrap_or_default(),
            run: RunView::of(status.get("workflow")),
            services: list(status, &["services"]),
            applied_resources: list(status, &["appliedResources"]),
            conditions: list(status, &["conditions"]),
        }
    }

    pub fn is_in(&self, phase: AppPhase) -> bool {
        self.phase == Some(phase)
    }

    /// Returns whether the status describes an earlier generation. A status without a generation describes none.
    pub fn is_behind(&self, generation: i64) -> bool {
        self.observed_generation.is_some_and(|observed| observed < generation)
    }

    pub fn condition(&self, kind: &str) -> Option<Condition<'a>> {
        let condition = self.conditions.iter().find(|condition| condition.str_at(&["type"]) == Some(kind))?;
        let [status, reason, message] =
            ["status", "reason", "message"].map(|key| condition.str_at(&[key]).unwrap_or_default());
        Some(Condition { is_true: matches!(status, "True" | "False").then_some(status == "True"), reason, message })
    }

    /// Returns the message of a condition.
    pub fn message(&self, kind: &str) -> Option<&'a str> {
        self.condition(kind).map(|condition| condition.message)
    }
}

impl<'a> RunView<'a> {
    fn of(source: Option<&'a Value>) -> Self {
        let run = source.unwrap_or(&Value::Null);
        let [key, phase_name] = ["appRevision", "status"].map(|key| run.str_at(&[key]).unwrap_or_default());
        let [is_finished, is_suspended, is_terminated] =
            ["finished", "suspend", "terminated"].map(|key| run.get(key) == Some(&Value::Bool(true)));
        RunView { source, key, phase_name, is_finished, is_suspended, is_terminated }
    }

    pub fn has_succeeded(&self) -> bool {
        self.phase_name == "succeeded"
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fields_of_the_wrong_type_count_as_missing() {
        let text = b"{spec: {components: [{name: a, type: 1}, 2], policies: x}, status: {status: new, workflow: 3, conditions: [4]}}";
        let application = object::yaml::parse(text).unwrap();
        let (spec, status) = (SpecView::of(&application), StatusView::of(&application));
        assert_eq!(Vec::from_iter(spec.components.iter().map(|it| (it.name, it.kind))), [("a", ""), ("", "")]);
        assert_eq!((spec.policies.iter().count(), spec.workflow_ref), (0, None));
        assert_eq!((status.phase_name, status.phase, status.run.key), ("new", None, ""));
        assert!(status.condition("Ready").is_none() && !status.is_behind(1));
    }
}
