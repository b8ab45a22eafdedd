//! Distinguishes an object that has failed from one that is not ready yet. Performs no I/O.
//!
//! The manager and `app status` both use [`diagnose`]. The manager records its result in the status of the Application,
//! so that a list needs no other object. Workflows do not depend on it.

use object::Value;
use runtime::status::is_deleted;

use super::rejection::{FAILED_CREATE, FAILED_MOUNT};
use super::{Basis, Health, cron, is_observed, pods};
use crate::api::hold::Hold;
use crate::api::metadata::Object;
use crate::api::spec::{list, text};
use crate::api::status;
use crate::api::view::StatusView;
use crate::dispatch::located;
use crate::merge::normalize::is_core;
use crate::ops::{is_application, summary};
use crate::tracker::Entry;

/// The reason of an object that is being deleted.
pub(crate) const TERMINATING: &str = "Terminating";
/// The condition of an Application that names its first failed object. It is absent if there is none.
pub(crate) const OBJECT_FAILED: &str = "ObjectFailed";
/// The condition that names the first object which is not ready, and which no service reports, such as one of a workflow step.
/// A suspended Application takes precedence.
pub(crate) const OBJECT_PENDING: &str = "ObjectPending";
/// The reason of a nested Application that waits for an approval, and of [`OBJECT_PENDING`] in its parent.
pub(crate) const SUSPENDED: &str = "Suspended";
/// The key in the `details` of a service that names its failed object. KubeVela's CRD would prune a new field.
pub(crate) const FAILURE: &str = "stanchion.dev/failure";
/// The key that names a workload which is still starting, although the workflow does not wait for it.
pub(crate) const WAITING: &str = "stanchion.dev/waiting";
const REJECTED: &str = "its Pods are rejected";

/// The health of a part of an Application, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum State {
    Healthy,
    NotVisible,
    Progressing,
    Unknown,
    Missing,
    Unhealthy,
}

impl State {
    /// Returns the state of an item of `status.services`, or of one of its traits.
    pub fn reported(application: &Value, service: &Value) -> State {
        let is_set = |key| service.get(key) == Some(&Value::Bool(true));
        let has_detail = |key| service.at(&["details", key]).is_some();
        let status = StatusView::of(application);
        let is_rolling_out =
            matches!(status.phase, Some(status::AppPhase::RunningWorkflow | status::AppPhase::Suspending));
        let has_outage = status.condition("ClustersReachable").is_some();
        match Basis::stored(service) {
            _ if has_detail(FAILURE) => State::Unhealthy,
            _ if has_detail(WAITING) || is_set("pending") => State::Progressing,
            _ if is_set("healthy") => State::Healthy,
            Basis::Unknown if has_outage || !is_rolling_out => State::Unknown,
            Basis::Unknown | Basis::Observed if is_rolling_out => State::Progressing,
            _ => State::Unhealthy,
        }
    }

    pub fn name(self) -> &'static str {
        match self {
            State::Healthy => "healthy",
            State::NotVisible => "notVisible",
            State::Progressing => "progressing",
            State::Unknown => "unknown",
            State::Missing => "missing",
            State::Unhealthy => "unhealthy",
        }
    }
}

impl From<State> for Value {
    fn from(state: State) -> Value {
        state.name().into()
    }
}

/// Returns the cause that the manager has recorded for a service, or else the message of its definition.
pub(crate) fn reported_message(service: &Value) -> &str {
    let recorded = [FAILURE, WAITING].into_iter().find_map(|key| service.str_at(&["details", key]));
    recorded.or(service.str_at(&["message"])).unwrap_or_default()
}

/// A health with its cause.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Diagnosis {
    pub state: State,
    pub reason: String,
    pub message: String,
}

impl Diagnosis {
    pub fn new(state: State, reason: &str, message: impl Into<String>) -> Self {
        Diagnosis { state, reason: reason.to_owned(), message: message.into() }
    }

    /// Returns a state with the reason and the message of a condition or a status.
    pub fn from_fields(state: State, fields: &Value) -> Self {
        Diagnosis { state, reason: text(fields, "reason"), message: text(fields, "message") }
    }

    /// Returns the name of the object with the cause of its health.
    pub fn cause(&self, entry: &Entry) -> String {
        if self.state == State::Missing {
            return format!("{} is missing", located(entry));
        }
        joined(&[&located(entry), &self.reason, &self.message])
    }
}

/// Returns the health of a live object, given its manifest if that is recorded, and the health of its worst Pod.
///
/// The result has only the Pod's reason, because a user who can read an Application may be unable to read its Pods.
pub(crate) fn diagnose(live: &Value, manifest: Option<&Value>, worst_pod: Option<&Diagnosis>) -> Diagnosis {
    if is_deleted(live) {
        let message = match live.finalizers().join(", ") {
            finalizers if finalizers.is_empty() => "is being deleted".to_owned(),
            finalizers => format!("is being deleted, and waits for the finalizers {finalizers}"),
        };
        return Diagnosis::new(State::Unhealthy, TERMINATING, message);
    }
    if let Some(pod) = worst_pod.filter(|pod| pod.state == State::Unhealthy && cron::is_active(live)) {
        let message = format!("{}; no update changes a Job that has begun, so delete it", pod_failure(&pod.reason));
        return Diagnosis::new(State::Unhealthy, &pod.reason, message);
    }
    if cron::has_failed_run(live) {
        return Diagnosis::new(State::Unhealthy, "JobFailed", "its latest Job did not succeed");
    }
    let health = super::of_declared(manifest.unwrap_or(live), live);
    if is_application(live) && live.annotation(super::DISABLED) != Some("true") {
        return of_application(live, manifest, health);
    }
    let hides_failure = super::is_paused_midway(live) && worst_pod.is_some_and(|pod| pod.state == State::Unhealthy);
    if health.healthy && !hides_failure {
        return Diagnosis::new(State::Healthy, "", health.message);
    }
    if is_core(live, "Pod") {
        return pods::diagnose(live);
    }
    match (worst_pod.filter(|pod| pod.state == State::Unhealthy), failed_condition(live)) {
        (Some(pod), _) if pod.reason == FAILED_CREATE => {
            Diagnosis::new(State::Unhealthy, FAILED_CREATE, joined(&[REJECTED, &pod.message]))
        }
        (Some(pod), Some((words, _))) => {
            Diagnosis::new(State::Unhealthy, &pod.reason, format!("{}, and {words}", pod_failure(&pod.reason)))
        }
        (Some(pod), None) => Diagnosis::new(State::Unhealthy, &pod.reason, pod_failure(&pod.reason)),
        (None, Some((words, condition))) => {
            Diagnosis::new(State::Unhealthy, &text(condition, "reason"), joined(&[words, &text(condition, "message")]))
        }
        (None, None) if pods::selection(live).is_some() || is_core(live, "Service") || !is_observed(live) => {
            let starting = worst_pod.filter(|pod| pod.state == State::Progressing);
            Diagnosis::new(State::Progressing, starting.map_or("", |pod| &pod.reason), health.message)
        }
        (None, None) => Diagnosis::new(State::Unhealthy, "", health.message),
    }
}

/// Returns the health of a nested Application, which is that of its own summary if it runs what its parent declares.
fn of_application(live: &Value, manifest: Option<&Value>, Health { healthy, message }: Health) -> Diagnosis {
    let reported = StatusView::of(live);
    if Hold::of(live).is_some() || healthy && reported.condition(status::EDIT_PINNED).is_some() {
        return Diagnosis::new(
            State::Unhealthy,
            status::EDIT_PINNED,
            "a pin or a hold keeps its spec from being deployed",
        );
    }
    let is_paused = status::pause(live).is_some();
    match summary::health(live).0 {
        State::Unhealthy if healthy || reported.condition(OBJECT_FAILED).is_some() => {
            Diagnosis::new(State::Unhealthy, "", "one of its objects has failed")
        }
        State::Unhealthy => Diagnosis::new(State::Unhealthy, "", message),
        // Its status is as old as the pause.
        _ if is_paused && manifest.and_then(status::pause).is_none() => {
            Diagnosis::new(State::Progressing, SUSPENDED, "it is paused, so its health is not known")
        }
        State::Unknown if !is_paused && reported.condition("ClustersReachable").is_some() => {
            Diagnosis::new(State::Progressing, SUSPENDED, "it waits for an unreachable cluster")
        }
        _ if reported.is_in(status::AppPhase::Suspending) || has_suspended_child(live) => {
            Diagnosis::new(State::Progressing, SUSPENDED, "its workflow or that of a child is suspended")
        }
        state if healthy && (state == State::Healthy || is_paused) => Diagnosis::new(State::Healthy, "", message),
        _ => Diagnosis::new(State::Progressing, "", message),
    }
}

/// Returns whether the status of an Application reports that a descendant waits for an approval or a cluster, or is paused.
pub(crate) fn has_suspended_child(application: &Value) -> bool {
    StatusView::of(application).condition(OBJECT_PENDING).is_some_and(|condition| condition.reason == SUSPENDED)
}

/// Returns the most specific condition that reports a failure of the current generation, with its meaning.
fn failed_condition(live: &Value) -> Option<(&'static str, &Value)> {
    let kind = live.kind();
    let failures = [
        ("Failed", "True", if kind == "Job" { "the Job has failed" } else { "it has failed" }),
        ("ReplicaFailure", "True", REJECTED),
        (
            "Progressing",
            "False",
            if kind == "Deployment" { "the rollout has missed its deadline" } else { "it makes no progress" },
        ),
    ];
    let conditions = list(live, &["status", "conditions"]);
    failures.into_iter().filter(|_| is_observed(live)).find_map(|(name, status, words)| {
        Some((words, conditions.iter().find(|it| text(it, "type") == name && text(it, "status") == status)?))
    })
}

/// The reason of the condition [`OBJECT_FAILED`] if a Job of the current version has failed. Waiting does not change that.
pub(crate) const JOB_FAILED: &str = "JobFailed";

/// Returns the cause that the status of an Application reports for such a Job.
pub(crate) fn failed_job(application: &Value) -> Option<&str> {
    let condition = StatusView::of(application).condition(OBJECT_FAILED)?;
    (condition.reason == JOB_FAILED).then_some(condition.message)
}

/// Returns whether an object is a Job that has stopped retrying.
pub(crate) fn is_failed_job(live: &Value) -> bool {
    let is_failure = |condition: &Value| text(condition, "type") == "Failed" && text(condition, "status") == "True";
    live.api_version() == "batch/v1"
        && live.kind() == "Job"
        && list(live, &["status", "conditions"]).iter().any(is_failure)
}

/// Explains the reason of a failing Pod.
pub(crate) fn pod_failure(reason: &str) -> &'static str {
    match reason {
        "ErrImagePull" | "ImagePullBackOff" | "ErrImageNeverPull" => "a Pod cannot pull its image",
        "InvalidImageName" => "a Pod has an invalid image name",
        "Unschedulable" => "no node can run a Pod",
        "CrashLoopBackOff" => "a container keeps crashing",
        "OOMKilled" => "a container ran out of memory",
        "Error" => "a container exited with an error",
        FAILED_CREATE => "a Pod was rejected",
        FAILED_MOUNT => "a Pod cannot mount a volume",
        "Evicted" => "a Pod was evicted",
        "CreateContainerConfigError" => "a Pod cannot start with its configuration",
        "CreateContainerError" | "RunContainerError" | "StartError" => "a container cannot start",
        _ => "a Pod is failing",
    }
}

fn joined(parts: &[&str]) -> String {
    parts.iter().copied().filter(|part| !part.is_empty()).collect::<Vec<_>>().join(": ")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_cronjob_has_the_health_of_its_latest_job() {
        for (status, expected) in [
            ("", State::Healthy),
            ("lastScheduleTime: b, active: [{}]", State::Healthy),
            ("lastScheduleTime: b, lastSuccessfulTime: c", State::Healthy),
            ("lastScheduleTime: b, lastSuccessfulTime: a", State::Unhealthy),
            ("lastScheduleTime: b", State::Unhealthy),
            ("lastScheduleTime: a", State::Healthy),
        ] {
            let writers = "{time: a, fieldsV1: {'f:spec': {}}}, {time: c, fieldsV1: {'f:status': {}}}";
            let metadata =
                format!("{{managedFields: [{writers}, {{time: b, manager: {}}}]}}", crate::api::names::MANAGER);
            let live = format!("{{apiVersion: batch/v1, kind: CronJob, metadata: {metadata}, status: {{{status}}}}}");
            assert_eq!(
                diagnose(&object::yaml::parse(live.as_bytes()).unwrap(), None, None).state,
                expected,
                "{status}"
            );
        }
    }

    #[test]
    fn a_nested_application_has_its_own_health_if_it_runs_its_spec() {
        for (status, expected) in [
            ("", State::Progressing),
            ("status: running", State::Healthy),
            ("status: workflowSuspending", State::Progressing),
            ("status: runningWorkflow", State::Progressing),
            ("status: unhealthy, services: [{name: a, details: {stanchion.dev/waiting: w}}]", State::Progressing),
            (
                "status: running, services: [{name: a, healthy: true, details: {stanchion.dev/waiting: w}}]",
                State::Progressing,
            ),
            ("status: running, conditions: [{type: ObjectFailed, status: 'True'}]", State::Unhealthy),
            ("status: running, conditions: [{type: EditPinned, status: 'True'}]", State::Unhealthy),
            ("status: workflowFailed", State::Unhealthy),
            ("status: workflowTerminated", State::Unhealthy),
        ] {
            let live = format!("{{apiVersion: core.oam.dev/v1beta1, kind: Application, status: {{{status}}}}}");
            assert_eq!(
                diagnose(&object::yaml::parse(live.as_bytes()).unwrap(), None, None).state,
                expected,
                "{status}"
            );
        }
    }

    #[test]
    fn a_failure_is_named_in_words() {
        let (deployment, job) = ("apiVersion: apps/v1, kind: Deployment", "apiVersion: batch/v1, kind: Job");
        let late = "{type: Progressing, status: 'False', reason: Late}";
        let rejected =
            format!("{late}, {{type: ReplicaFailure, status: 'True', reason: FailedCreate, message: quota}}");
        for (kind, observed, conditions, pod, expected) in [
            (deployment, 2, "", None, "progressing: Ready:0/1"),
            (deployment, 1, late, None, "progressing: Ready:0/1"),
            (deployment, 2, late, None, "unhealthy: Late: the rollout has missed its deadline"),
            (deployment, 2, &rejected, None, "unhealthy: FailedCreate: its Pods are rejected: quota"),
            (deployment, 2, "", Some("Unschedulable"), "unhealthy: Unschedulable: no node can run a Pod"),
            (
                job,
                2,
                "{type: Failed, status: 'True'}",
                Some("Error"),
                "unhealthy: Error: a container exited with an error, and the Job has failed",
            ),
        ] {
            let live = format!(
                "{{{kind}, metadata: {{namespace: a, generation: 2}}, spec: {{selector: {{}}, template: {{spec: {{containers: []}}}}}},
                  status: {{observedGeneration: {observed}, conditions: [{conditions}]}}}}"
            );
            let pod = pod.map(|reason| Diagnosis::new(State::Unhealthy, reason, "only for readers of the Pod"));
            let found = diagnose(&object::yaml::parse(live.as_bytes()).unwrap(), None, pod.as_ref());
            assert_eq!(joined(&[found.state.name(), &found.reason, &found.message]), expected);
        }
    }
}
