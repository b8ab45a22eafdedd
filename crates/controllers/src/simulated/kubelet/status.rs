//! A Pod's phase and conditions, derived from its containers by the kubelet's rules.

use super::container::{Container, Kind, LISTS, reason_and_message};
use crate::pods;
use jiff::Timestamp;
use kinds::read::Read;
use object::Value;
use object::internal::version::gate_enabled;

/// The condition that is true while the Pod has its sandbox, which includes its volumes and address.
pub(super) const SANDBOX: &str = "PodReadyToStartContainers";

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    Pending,
    Running,
    Succeeded,
    Failed,
}

/// The state of a Pod that its containers do not show.
#[derive(Clone, Copy, Debug)]
pub(super) struct Summary {
    pub phase: Phase,
    pub has_sandbox: bool,
    pub node_is_ready: bool,
    pub start_time: Timestamp,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Condition {
    holds: bool,
    reason: &'static str,
    message: String,
}

impl Phase {
    pub fn of(containers: &[Container<'_>]) -> Phase {
        let of_kind = |kind: Kind| containers.iter().filter(move |container| container.kind == kind);
        if of_kind(Kind::Init).any(|container| container.exit_code().is_some_and(|code| code != 0)) {
            Phase::Failed
        } else if of_kind(Kind::Regular).any(|container| container.is_waiting() && !container.has_started()) {
            Phase::Pending
        } else if of_kind(Kind::Regular).any(|container| container.exit_code().is_none()) {
            Phase::Running
        } else if of_kind(Kind::Regular).all(|container| container.exit_code() == Some(0)) {
            Phase::Succeeded
        } else {
            Phase::Failed
        }
    }

    pub fn is_terminal(self) -> bool {
        matches!(self, Phase::Succeeded | Phase::Failed)
    }
}

/// Returns whether the init containers no longer hold back the regular ones.
pub(super) fn is_initialized(containers: &[Container<'_>]) -> bool {
    containers.iter().any(|container| container.kind == Kind::Regular && container.has_started())
        || !containers.iter().any(Container::blocks_initialization)
}

/// Returns the Pod's new status. It equals the stored one if nothing has changed.
pub(super) fn render(pod: &Value, containers: &[Container<'_>], summary: Summary, now: Timestamp) -> Value {
    let mut status = pod.sub("status").clone();
    status.set_at(&["phase"], format!("{:?}", summary.phase).into());
    status.set_at(&["startTime"], pods::seconds(summary.start_time).into());
    for (list, field) in LISTS {
        let members = containers.iter().filter(|container| container.list == list);
        let entries: Vec<Value> = members.map(|container| container.to_value(pod.meta_str("uid"))).collect();
        if !entries.is_empty() {
            status.set_at(&[field], entries.into());
        }
    }
    let containers_ready = containers_ready(containers, summary.phase);
    let mut ready = if containers_ready.holds { readiness_gates(pod) } else { containers_ready.clone() };
    ready.holds &= summary.node_is_ready;
    let generation =
        pod.sub("metadata").opt_int("generation").filter(|_| gate_enabled("PodObservedGenerationTracking"));
    for (name, condition) in [
        (SANDBOX, Condition::plain(summary.has_sandbox && !summary.phase.is_terminal())),
        ("Initialized", initialized(containers, summary.phase)),
        ("Ready", ready),
        ("ContainersReady", containers_ready),
        ("PodScheduled", Condition::plain(true)),
    ] {
        condition.set(&mut status, name, now);
        if let Some(generation) = generation {
            observe(&mut status, name, generation);
        }
    }
    if let Some(generation) = generation {
        status.set_at(&["observedGeneration"], generation.into());
    }
    status
}

/// Records in a condition which generation of the Pod it describes.
fn observe(status: &mut Value, name: &str, generation: i64) {
    let conditions = status.get_mut("conditions").and_then(Value::as_array_mut).into_iter().flatten();
    for condition in conditions.filter(|condition| condition.text("type") == name) {
        condition.set_at(&["observedGeneration"], generation.into());
    }
}

fn initialized(containers: &[Container<'_>], phase: Phase) -> Condition {
    if is_initialized(containers) {
        return Condition {
            reason: if phase == Phase::Succeeded { "PodCompleted" } else { "" },
            ..Condition::plain(true)
        };
    }
    let incomplete = names(containers, |container| container.blocks_initialization());
    Condition::failed("ContainersNotInitialized", format!("containers with incomplete status: [{incomplete}]"))
}

fn containers_ready(containers: &[Container<'_>], phase: Phase) -> Condition {
    let unready = names(containers, |c| matches!(c.kind, Kind::Sidecar | Kind::Regular) && !c.status.ready);
    match phase {
        Phase::Succeeded => Condition::failed("PodCompleted", String::new()),
        Phase::Failed => Condition::failed("PodFailed", String::new()),
        _ if unready.is_empty() => Condition::plain(true),
        _ => Condition::failed("ContainersNotReady", format!("containers with unready status: [{unready}]")),
    }
}

fn readiness_gates(pod: &Value) -> Condition {
    let objection = |gate: &Value| {
        let name = gate.text("conditionType");
        match pods::condition(pod, name).map(|condition| condition.text("status")) {
            Some("True") => None,
            Some(other) => Some(format!("the status of pod readiness gate {name:?} is not \"True\", but {other}")),
            None => Some(format!("corresponding condition of pod readiness gate {name:?} does not exist.")),
        }
    };
    let objections: Vec<String> = pod.sub("spec").list("readinessGates").iter().filter_map(objection).collect();
    if objections.is_empty() {
        return Condition::plain(true);
    }
    Condition::failed("ReadinessGatesNotReady", objections.join(", "))
}

fn names(containers: &[Container<'_>], is_selected: impl Fn(&Container<'_>) -> bool) -> String {
    containers.iter().filter(|container| is_selected(container)).map(Container::name).collect::<Vec<_>>().join(" ")
}

impl Condition {
    pub fn plain(holds: bool) -> Self {
        Condition { holds, ..Condition::default() }
    }

    fn failed(reason: &'static str, message: String) -> Self {
        Condition { holds: false, reason, message }
    }

    /// Sets the condition in a Pod's status, unless it is there already.
    pub fn set(&self, status: &mut Value, name: &str, now: Timestamp) {
        let text = if self.holds { "True" } else { "False" };
        let mut conditions = status.list("conditions").to_vec();
        let old = conditions.iter_mut().find(|condition| condition.text("type") == name);
        let same_status = old.as_deref().filter(|old| old.text("status") == text);
        if same_status.is_some_and(|old| old.text("reason") == self.reason && old.text("message") == self.message) {
            return;
        }
        let since = same_status.and_then(|old| pods::time(old, "lastTransitionTime")).unwrap_or(now);
        let mut new = reason_and_message(self.reason, &self.message);
        new.insert("type", name);
        new.insert("status", text);
        new.insert("lastProbeTime", Value::Null);
        new.insert("lastTransitionTime", pods::seconds(since));
        match old {
            Some(old) => *old = new.into(),
            None => conditions.push(new.into()),
        }
        status.set_at(&["conditions"], conditions.into());
    }
}
