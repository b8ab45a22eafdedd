//! The status of an Application.

use jiff::Timestamp;
use object::{Map, Value, map};

use super::names::PAUSED_UNTIL;
use super::spec::list;
use super::view::StatusView;

/// The phase of an Application: `status.status`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppPhase {
    /// Its trackers, finalizers or policies are at fault.
    Starting,
    /// It is being read.
    Rendering,
    /// Its workflow runs.
    RunningWorkflow,
    /// Its workflow is suspended.
    Suspending,
    /// Its workflow was ended.
    Terminated,
    /// Its workflow failed.
    Failed,
    /// All is well.
    Running,
    /// Something is not healthy.
    Unhealthy,
    /// It is being deleted.
    Deleting,
}

impl AppPhase {
    /// Returns the phase with a name.
    pub(crate) fn parse(name: &str) -> Option<Self> {
        use AppPhase::{
            Deleting, Failed, Rendering, Running, RunningWorkflow, Starting, Suspending, Terminated, Unhealthy,
        };
        let all = [Starting, Rendering, RunningWorkflow, Suspending, Terminated, Failed, Running, Unhealthy, Deleting];
        all.into_iter().find(|phase| phase.name() == name)
    }

    /// Returns the name in the status.
    pub fn name(self) -> &'static str {
        match self {
            AppPhase::Starting => "starting",
            AppPhase::Rendering => "rendering",
            AppPhase::RunningWorkflow => "runningWorkflow",
            AppPhase::Suspending => "workflowSuspending",
            AppPhase::Terminated => "workflowTerminated",
            AppPhase::Failed => "workflowFailed",
            AppPhase::Running => "running",
            AppPhase::Unhealthy => "unhealthy",
            AppPhase::Deleting => "deleting",
        }
    }
}

/// A status under construction.
#[derive(Clone, Debug)]
pub struct Status {
    /// The fields that have been set so far.
    pub fields: Map,
    now: Timestamp,
    /// The conditions that were removed or replaced. A failure that returns unchanged has had no transition.
    dropped: Vec<Value>,
}

impl Status {
    /// Starts from the stored status of an Application.
    pub fn of(application: &Value, now: Timestamp) -> Self {
        let fields = application.get("status").and_then(Value::as_object).cloned().unwrap_or_default();
        Status { fields, now, dropped: Vec::new() }
    }

    /// Sets a condition. An unchanged one retains its transition time.
    pub fn condition(&mut self, kind: &str, is_true: bool, reason: &str, message: &str) {
        let mut condition = map! {
            "type" => kind,
            "status" => if is_true { "True" } else { "False" },
            "reason" => reason,
        };
        if !message.is_empty() {
            condition.insert("message", message);
        }
        let conditions = self.fields.get_or_insert("conditions", || Value::Array(Vec::new()));
        let Some(conditions) = conditions.as_array_mut() else { return };
        let known = conditions.iter_mut().find(|known| known.str_at(&["type"]) == Some(kind));
        let is_same = |known: &&Value| {
            let Some(known) = known.as_object() else { return false };
            let mut known = known.clone();
            known.remove("lastTransitionTime");
            known == condition
        };
        let unchanged = known.as_deref().into_iter().chain(self.dropped.iter().filter(|_| !is_true)).find(is_same);
        let condition = unchanged.cloned().unwrap_or_else(|| {
            let time = Timestamp::from_second(self.now.as_second()).unwrap_or(self.now);
            condition.insert("lastTransitionTime", time.to_string());
            condition.into()
        });
        match known {
            Some(known) => self.dropped.push(std::mem::replace(known, condition)),
            None => conditions.push(condition),
        }
    }

    /// Removes the results of the previous run.
    pub fn begin(&mut self) {
        for field in ["services", "appliedResources"] {
            self.fields.remove(field);
        }
        self.drop_conditions(&["Workflow", "Ready"]);
    }

    /// Returns whether a condition of a type is present.
    pub(crate) fn has_condition(&self, kind: &str) -> bool {
        let conditions = self.fields.get("conditions").and_then(Value::as_array).unwrap_or_default();
        conditions.iter().any(|condition| condition.str_at(&["type"]) == Some(kind))
    }

    /// Returns the entries of `services`.
    pub(crate) fn services(&self) -> &[Value] {
        self.fields.get("services").and_then(Value::as_array).unwrap_or_default()
    }

    /// Returns the run of the workflow.
    pub(crate) fn workflow(&self) -> Option<&Value> {
        self.fields.get("workflow")
    }

    /// Removes conditions.
    pub fn drop_conditions(&mut self, kinds: &[&str]) {
        if let Some(conditions) = self.fields.get_mut("conditions").and_then(Value::as_array_mut) {
            let is_named =
                |condition: &mut Value| condition.str_at(&["type"]).is_some_and(|kind| kinds.contains(&kind));
            self.dropped.extend(conditions.extract_if(.., is_named));
        }
    }

    /// A stage is done.
    pub fn done(&mut self, stage: &str) {
        self.condition(stage, true, "Available", "");
    }

    /// A stage failed, and with it everything.
    pub fn failed(&mut self, stage: &str, message: &str) {
        self.condition(stage, false, "ReconcileError", message);
        self.condition("Ready", false, "ReconcileError", message);
    }

    /// Sets the phase.
    pub fn phase(&mut self, phase: AppPhase) {
        self.fields.insert("status", phase.name());
    }

    /// Returns the merge patch that sets this status on an Application, or `None` if it is unchanged.
    pub fn patch(self, application: &Value) -> Option<Value> {
        self.patch_at(application.at(&["metadata", "generation"]).and_then(Value::as_int), application)
    }

    /// Like [`Status::patch`], for a status that describes an earlier `generation`.
    pub(crate) fn patch_at(mut self, generation: Option<i64>, application: &Value) -> Option<Value> {
        if let Some(generation) = generation {
            self.fields.insert("observedGeneration", generation);
        }
        let empty = Map::new();
        let before = application.get("status").and_then(Value::as_object).unwrap_or(&empty);
        let patch = patch::merge::diff(before, &self.fields);
        (!patch.is_empty()).then(|| map! { "status" => patch }.into())
    }
}

/// The type of the condition that describes the latest drift correction, and the reason of the Events for all of them.
pub const DRIFT_CORRECTED: &str = "DriftCorrected";

/// The condition and the Event about a declared change that is not applied, because it would destroy data.
#[doc(hidden)]
pub const DATA_KEPT: &str = "DataKept";
/// The Event about an object that stays unexpectedly, and the condition about those that an edit has left in another tenant.
#[doc(hidden)]
pub const ORPHANED: &str = "Orphaned";

/// The field of the status with the `count` of held objects, and the first of these `objects`.
pub(crate) const HELD_DELETIONS: &str = "heldDeletions";

/// The start of the `Ready` message of a terminating Application whose `garbage-collect` policy is invalid.
pub const DELETION_ON_HOLD: &str = "deletion is on hold until the policy is corrected or removed";

/// Returns a condition of an Application.
pub fn condition<'a>(application: &'a Value, kind: &str) -> Option<&'a Value> {
    list(application, &["status", "conditions"]).iter().find(|condition| condition.str_at(&["type"]) == Some(kind))
}

/// The condition of an Application whose publish version keeps an edit from being deployed.
pub(crate) const EDIT_PINNED: &str = "EditPinned";
/// The condition of a version that has succeeded, while the data or the releases of earlier ones wait to be pruned.
pub(crate) const PRUNE_PENDING: &str = "PrunePending";
/// The condition of a version that another client has stopped after its success, so that the data of its predecessor stays.
pub(crate) const INTERRUPTED: &str = "Interrupted";
/// The reason of [`EDIT_PINNED`] if the pin of a rollback has outlasted that rollback.
pub(crate) const ROLLBACK_PIN: &str = "RollbackPin";

/// Returns why the objects of an Application may differ from its version, if the manager has failed to correct their drift.
#[doc(hidden)]
pub fn uncorrected_drift(application: &Value) -> Option<String> {
    let condition = StatusView::of(application).condition("StateKeep")?;
    (condition.is_true == Some(false)).then(|| condition.message.to_owned())
}

/// Returns a message if the reconciliation of an Application is paused.
#[doc(hidden)]
pub fn pause(application: &Value) -> Option<String> {
    let label = super::names::PAUSE;
    let end = pause_end(application).map(|end| format!(" until {end}")).unwrap_or_default();
    (application.label(label) == Some("true")).then(|| format!("paused{end} by the label {label}"))
}

/// Returns whether an Application is paused, or meant for another version of the controller.
pub(crate) fn is_ignored(application: &Value) -> bool {
    let is_other = |wanted: &str| !["", env!("CARGO_PKG_VERSION")].contains(&wanted);
    pause(application).is_some() || application.annotation(super::names::VERSION_REQUIRED).is_some_and(is_other)
}

/// The reason of the condition `Ready` while a version that has been applied waits to become healthy.
pub(crate) const UNPROVEN: &str = "Progressing";

/// The condition that requests a run for changed values. It stays until the status has that run, so a crash loses nothing.
pub(crate) const VALUES_CHANGED: &str = "ValuesChanged";

/// Returns when the pause of an Application ends by itself.
pub(crate) fn pause_end(application: &Value) -> Option<Timestamp> {
    application.annotation(PAUSED_UNTIL)?.parse().ok()
}

/// Checks that the end of a pause is a valid time, if an Application has one.
pub(crate) fn check_pause_end(application: &Value) -> Result<(), super::error::Error> {
    match application.annotation(PAUSED_UNTIL) {
        Some(text) if pause_end(application).is_none() => Err(super::error::Error::Invalid(format!(
            "annotation {PAUSED_UNTIL}: must be a time such as 2026-01-31T18:00:00Z, not {text:?}"
        ))),
        _ => Ok(()),
    }
}

/// The field of `status.workflow` that identifies a run. Start times have whole seconds, so two runs can share one.
pub(crate) const RUN_ID: &str = "id";

/// Returns the identity of the run in a `status.workflow`. KubeVela's CRD prunes it, and releases before 0.5.0 wrote none.
pub(crate) fn run_id(workflow: Option<&Value>) -> Option<&str> {
    workflow?.str_at(&[RUN_ID])
}

/// Returns the error of an Application whose spec is rejected, or whose workflow failed or was terminated.
pub fn failure(application: &Value) -> Option<String> {
    let status = StatusView::of(application);
    let ready = status.condition("Ready").filter(|ready| ready.reason == "ReconcileError");
    let message = ready.map(|ready| ready.message).filter(|message| !message.is_empty());
    match status.phase? {
        AppPhase::Failed | AppPhase::Terminated => Some(message.unwrap_or(status.phase_name).to_owned()),
        AppPhase::Starting | AppPhase::Rendering => message.map(str::to_owned),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn a_status_that_says_the_same_is_not_written() {
        let mut application = json::parse(br#"{"metadata":{"generation":2}}"#).unwrap_or_default();
        let at = |second| Timestamp::from_second(second).unwrap_or_default();
        let mut first = Status::of(&application, at(1));
        first.failed("Parsed", "no");
        first.phase(AppPhase::Rendering);
        let patch = first.patch(&application).unwrap_or_default();
        application = patch::merge::apply(application, patch);
        assert_eq!(application.at(&["status", "observedGeneration"]), Some(&Value::Int(2)));
        let mut second = Status::of(&application, at(100));
        second.failed("Parsed", "no");
        second.phase(AppPhase::Rendering);
        assert_eq!(second.clone().patch(&application), None);
        second.done("Parsed");
        assert!(second.patch(&application).is_some());
    }
}
