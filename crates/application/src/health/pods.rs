//! Finds the Pods of a workload, and the reasons why they are not ready. Performs no I/O.

use client::ListParams;
use jiff::{SignedDuration, Timestamp};
use object::Value;
use runtime::status::is_deleted;

use super::diagnosis::{Diagnosis, State};
use crate::api::metadata::Object;
use crate::api::pod::{Container, Exit, containers, has_ended, is_probed};
use crate::api::spec::{list, text};

/// The most Pods that are read for one workload.
pub(crate) const MAX_READ: u32 = 500;
/// How long a container has to stay up after a restart.
const AFTER_RESTART: SignedDuration = SignedDuration::from_secs(30);
/// How long a container without a probe has to stay up after its first start. It is ready as soon as it runs.
const AFTER_START: SignedDuration = SignedDuration::from_secs(2);

/// Why the readiness of a Pod proves nothing yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Doubt {
    /// The time after which the Pod is worth reading again.
    pub left: SignedDuration,
    pub reason: &'static str,
}

impl Doubt {
    /// The doubt about Pods that could not be listed.
    pub const UNREAD: Doubt = Doubt { left: AFTER_START, reason: "its Pods could not be read" };
}

/// Returns the longest doubt about the containers of a Pod, unless all have stayed up for long enough.
pub(crate) fn doubt(pod: &Value, now: Timestamp) -> Option<Doubt> {
    const RESTARTED: &str = "a container has exited recently, and has not stayed up for long enough";
    let of = |container: Container<'_>| {
        let Some(since) = container.running_since else {
            let is_down = container.crash().is_some() || container.obstacle().is_some();
            let has_exited = !container.is_init && container.exit.is_some();
            return (is_down || has_exited).then_some(Doubt { left: AFTER_START, reason: RESTARTED });
        };
        let age = now.duration_since(since);
        let (left, reason) = match container.last_exit {
            Some(_) => (AFTER_RESTART.saturating_sub(age), RESTARTED),
            // A node whose clock is ahead must not delay every rollout.
            None if is_probed(pod, container.name) || age < -AFTER_START => return None,
            None => (AFTER_START.saturating_sub(age), "not ready yet"),
        };
        left.is_positive().then_some(Doubt { left, reason })
    };
    containers(pod).filter(|_| !is_deleted(pod) && !has_ended(pod)).filter_map(of).max()
}

/// Returns the request that lists at least the Pods of an object, or `None` if it is not a workload.
pub(crate) fn selection(workload: &Value) -> Option<ListParams> {
    Some(ListParams { label_selector: selector(workload)?, limit: MAX_READ, ..ListParams::default() })
}

/// Returns the diagnosis of the least healthy Pod. It does not depend on the order of the Pods.
pub(crate) fn worst<'a>(pods: impl IntoIterator<Item = &'a Value>) -> Option<Diagnosis> {
    pods.into_iter().map(diagnose).max_by(|a, b| (a.state, &a.reason).cmp(&(b.state, &b.reason)))
}

/// Returns a label selector that matches at least the Pods of a workload.
fn selector(workload: &Value) -> Option<String> {
    let (template, mut terms) = match workload.at(&["spec", "jobTemplate", "spec", "template"]) {
        Some(template) => (template, vec!["job-name".to_owned()]),
        None => {
            (workload.at(&["spec", "template"]).filter(|_| workload.at(&["spec", "selector"]).is_some())?, Vec::new())
        }
    };
    template.at(&["spec", "containers"]).filter(|_| !workload.namespace().is_empty())?;
    let labels = workload.at(&["spec", "selector", "matchLabels"]).and_then(Value::as_object);
    terms.extend(
        labels.iter().flat_map(|it| it.iter()).filter_map(|(key, value)| Some(format!("{key}={}", value.as_str()?))),
    );
    Some(terms.join(","))
}

/// Returns whether a workload owns a Pod directly, or through a ReplicaSet or Job that is named after it.
pub(crate) fn belongs_to(pod: &Value, workload: &Value) -> bool {
    list(pod, &["metadata", "ownerReferences"]).iter().any(|owner| {
        let name = text(owner, "name");
        let is_named_after = name.rsplit_once('-').is_some_and(|(prefix, _)| prefix == workload.name());
        let intermediate = match workload.kind() {
            "CronJob" => "Job",
            "ReplicaSet" | "ReplicationController" | "StatefulSet" | "DaemonSet" | "Job" => "",
            _ => "ReplicaSet",
        };
        text(owner, "uid") == workload.uid() || is_named_after && text(owner, "kind") == intermediate
    })
}

/// Returns the health of a Pod, with the reason that `kubectl get pods` or `describe` would show.
pub(crate) fn diagnose(pod: &Value) -> Diagnosis {
    let status = pod.get("status").unwrap_or(&Value::Null);
    let condition = |kind: &str| list(status, &["conditions"]).iter().find(|it| text(it, "type") == kind);
    let unmet = |kind: &str| condition(kind).filter(|it| text(it, "status") == "False");
    let failure = containers(pod).find_map(container_failure);
    match pod.phase() {
        _ if is_deleted(pod) => Diagnosis::new(State::Progressing, "Terminating", ""),
        Some("Succeeded") => Diagnosis::new(State::Healthy, "Completed", ""),
        Some("Failed") if status.get("reason").is_some() => Diagnosis::from_fields(State::Unhealthy, status),
        Some("Failed") => failure.unwrap_or_else(|| Diagnosis::new(State::Unhealthy, "Failed", "")),
        _ if condition("Ready").is_some_and(|it| text(it, "status") == "True") => {
            Diagnosis::new(State::Healthy, "", "")
        }
        _ => {
            let unscheduled = unmet("PodScheduled").map(|it| {
                let is_gated = text(it, "reason") == "SchedulingGated";
                Diagnosis::from_fields(if is_gated { State::Progressing } else { State::Unhealthy }, it)
            });
            let waiting = containers(pod)
                .find_map(|container| container.waiting)
                .map(|waiting| Diagnosis::new(State::Progressing, waiting.reason, waiting.message))
                .or_else(|| unmet("Ready").map(|condition| Diagnosis::from_fields(State::Progressing, condition)));
            unscheduled.or(failure).or(waiting).unwrap_or_else(|| Diagnosis::new(State::Progressing, "Pending", ""))
        }
    }
}

/// Returns why a container cannot start or has crashed.
pub(crate) fn container_failure(container: Container<'_>) -> Option<Diagnosis> {
    let obstacle = container.obstacle();
    let reason = obstacle.map(|waiting| waiting.reason).or(container.crash().map(|exit| exit.reason))?;
    let exit = container.exit.into_iter().chain(container.last_exit).find(Exit::is_failure);
    let mut details = vec![format!("container {}", container.name)];
    details.extend(exit.map(|exit| format!("exit code {} ({})", exit.code, exit.reason)));
    details.extend(obstacle.map(|waiting| waiting.message.to_owned()).filter(|message| !message.is_empty()));
    Some(Diagnosis::new(State::Unhealthy, reason, details.join(": ")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use State::{Healthy, Progressing, Unhealthy};

    fn parse(text: &str) -> Value {
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn the_reason_of_a_pod_is_its_most_specific_one() {
        for (status, state, reason, message) in [
            ("phase: Running, conditions: [{type: Ready, status: 'True'}]", Healthy, "", ""),
            ("phase: Succeeded", Healthy, "Completed", ""),
            ("phase: Pending", Progressing, "Pending", ""),
            ("phase: Failed, reason: Evicted, message: disk", Unhealthy, "Evicted", "disk"),
            (
                "conditions: [{type: PodScheduled, status: 'False', reason: Unschedulable, message: m}]",
                Unhealthy,
                "Unschedulable",
                "m",
            ),
            (
                "conditions: [{type: Ready, status: 'False', reason: ContainersNotReady}]",
                Progressing,
                "ContainersNotReady",
                "",
            ),
            (
                "containerStatuses: [{state: {waiting: {reason: ContainerCreating}}}]",
                Progressing,
                "ContainerCreating",
                "",
            ),
            (
                "initContainerStatuses: [{state: {terminated: {exitCode: 0}}}, {name: b, state: {terminated: {exitCode: 2}}}]",
                Unhealthy,
                "Error",
                "container b: exit code 2 (Error)",
            ),
            (
                "containerStatuses: [{name: a, state: {waiting: {reason: CrashLoopBackOff, message: m}},
                  lastState: {terminated: {exitCode: 137, reason: OOMKilled}}}]",
                Unhealthy,
                "CrashLoopBackOff",
                "container a: exit code 137 (OOMKilled): m",
            ),
        ] {
            assert_eq!(diagnose(&parse(&format!("{{status: {{{status}}}}}"))), Diagnosis::new(state, reason, message));
        }
    }

    #[test]
    fn a_shared_selector_does_not_claim_the_pods_of_another_workload() {
        for (kind, owner, expected) in [
            ("Deployment", "kind: ReplicaSet, name: web-5d4f", true),
            ("Deployment", "kind: ReplicaSet, name: web-canary-5d4f", false),
            ("StatefulSet", "kind: StatefulSet, name: web, uid: u", true),
            ("StatefulSet", "kind: ReplicaSet, name: web-5d4f", false),
            ("CronJob", "kind: Job, name: web-2911", true),
        ] {
            let workload = parse(&format!("{{kind: {kind}, metadata: {{name: web, uid: u}}}}"));
            assert_eq!(
                belongs_to(&parse(&format!("{{metadata: {{ownerReferences: [{{{owner}}}]}}}}")), &workload),
                expected,
                "{owner}"
            );
        }
    }
}
