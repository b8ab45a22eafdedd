//! The health of live objects.

mod cron;
pub(crate) mod diagnosis;
mod interference;
pub mod observe;
pub(crate) mod pods;
mod proof;
pub(crate) mod rejection;
pub(crate) mod survey;

use object::Value;
use runtime::status::{condition, is_deleted};

use crate::api::crd;
use crate::api::metadata::Object;
use crate::api::status::AppPhase;
use crate::api::view::StatusView;
use crate::version::publish_version;

/// The health of an object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Health {
    /// Whether it is healthy.
    pub healthy: bool,
    /// Its status message, which is often empty.
    pub message: String,
}

/// The prefix of the message of a component whose health is unknown.
pub const UNKNOWN: &str = "Unknown: ";
/// The prefix of the message of a component that could not be applied.
const NOT_APPLIED: &str = "failed to apply: ";

/// The evidence for the health of a service.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Basis {
    /// Its live objects.
    Observed,
    /// Nothing, because a request failed or its cluster is unreachable.
    Unknown,
    /// The component could not be rendered or applied, for this reason.
    NotApplied(String),
}

impl Basis {
    /// Reads an item of `status.services`. Released versions and KubeVela's CRD store the basis only in the message.
    pub fn stored(service: &Value) -> Self {
        let message = service.str_at(&["message"]).unwrap_or_default();
        match message.strip_prefix(NOT_APPLIED) {
            Some(why) => Basis::NotApplied(why.to_owned()),
            None if message.starts_with(UNKNOWN) => Basis::Unknown,
            None => Basis::Observed,
        }
    }
}

impl Health {
    /// Healthy, without more words.
    pub fn good() -> Self {
        Health { healthy: true, message: String::new() }
    }

    /// Not well, and why.
    pub fn bad(why: &str) -> Self {
        Health { healthy: false, message: why.to_owned() }
    }

    /// Not known, and why.
    pub fn unknown(why: &str) -> Self {
        Health { healthy: false, message: format!("{UNKNOWN}{why}") }
    }

    fn when(healthy: bool, message: impl Into<String>) -> Self {
        Health { healthy, message: message.into() }
    }
}

const DISABLED: &str = "app.oam.dev/disable-health-check";

/// Returns the health of a live object. Built-in workloads have their own rules. Any other kind is assessed by its
/// `observedGeneration` and by conditions such as `Ready`, and is healthy if it has neither.
pub fn of(live: &Value) -> Health {
    of_declared(live, live)
}

/// Like [`of`], but a pause is intended only if the `manifest` has it. `kubectl rollout pause` would otherwise pass for a
/// finished rollout.
pub(crate) fn of_declared(manifest: &Value, live: &Value) -> Health {
    if live.annotation(DISABLED) == Some("true") {
        return Health::good();
    }
    if is_deleted(live) {
        return Health::when(false, "is being deleted");
    }
    if let Some(state) =
        resting_state(live).filter(|state| *state != "paused" || resting_state(manifest) == Some("paused"))
    {
        return Health::when(true, state);
    }
    let api_version = live.api_version();
    let group = api_version.split_once('/').map_or("", |(group, _)| group);
    match (group, live.kind()) {
        ("apps", "DaemonSet") => daemon_set(live),
        (group, kind) if keeps_pods_running(group, kind) => {
            workload(live, number(live, "spec", "replicas").unwrap_or(1))
        }
        ("batch", "Job") => job(live),
        ("", "Pod") => pod(live),
        ("", "PersistentVolumeClaim") => {
            let phase = live.phase().unwrap_or("Pending");
            // A pending claim may be waiting for its first consumer, which a later step creates.
            Health::when(phase != "Lost", if phase == "Bound" { String::new() } else { format!("claim is {phase}") })
        }
        ("", "Service") => service(live),
        ("", "Namespace") => Health::when(live.phase() != Some("Terminating"), ""),
        ("core.oam.dev", "Application") => application(live),
        _ => by_conditions(live),
    }
}

/// Returns whether a built-in kind keeps a number of Pods running.
pub(crate) fn keeps_pods_running(group: &str, kind: &str) -> bool {
    matches!(
        (group, kind),
        ("apps", "Deployment" | "StatefulSet" | "DaemonSet" | "ReplicaSet") | ("", "ReplicationController")
    )
}

/// Returns whether a new object can take time to become healthy: a workload, a load balancer or a custom resource.
pub(crate) fn takes_time(manifest: &Value) -> bool {
    let group = manifest.api_version().split_once('/').map_or("", |(group, _)| group);
    let takes_time = match (group, manifest.kind()) {
        ("apps", _) | ("batch", "Job") | ("", "Pod" | "ReplicationController") => true,
        ("", "Service") => manifest.str_at(&["spec", "type"]) == Some("LoadBalancer"),
        _ => crd::is_third_party(group),
    };
    takes_time && manifest.annotation(DISABLED) != Some("true") && resting_state(manifest).is_none()
}

/// Returns whether an object is a paused Deployment whose Pods are not the ready ones of its template.
fn is_paused_midway(live: &Value) -> bool {
    live.kind() == "Deployment"
        && resting_state(live) == Some("paused")
        && live.annotation(DISABLED) != Some("true")
        && !workload(live, number(live, "spec", "replicas").unwrap_or(1)).healthy
}

/// Returns whether a workload has ready Pods that its `minReadySeconds` does not count as available yet.
fn awaits_availability(live: &Value) -> bool {
    let count = |field| number(live, "status", field).unwrap_or_default();
    number(live, "spec", "minReadySeconds").is_some_and(|seconds| seconds > 0)
        && (count("availableReplicas") < count("readyReplicas") || count("numberAvailable") < count("numberReady"))
}

/// Returns the state of an object that its spec pauses or suspends.
fn resting_state(live: &Value) -> Option<&'static str> {
    let is_set = |field| live.at(&["spec", field]) == Some(&Value::Bool(true));
    let gates = live.at(&["spec", "schedulingGates"]).and_then(Value::as_array).unwrap_or_default();
    let states =
        [(is_set("suspend"), "suspended"), (is_set("paused"), "paused"), (!gates.is_empty(), "scheduling gated")];
    states.into_iter().find_map(|(applies, state)| applies.then_some(state))
}

/// Returns how many of `wanted` pods the update strategy of a workload updates by itself.
fn updates(live: &Value, wanted: i64) -> i64 {
    if live.str_at(&["spec", "updateStrategy", "type"]) == Some("OnDelete") {
        return 0;
    }
    let partition = live.at(&["spec", "updateStrategy", "rollingUpdate", "partition"]).and_then(Value::as_int);
    wanted.saturating_sub(partition.unwrap_or_default())
}

fn number(live: &Value, part: &str, field: &str) -> Option<i64> {
    live.at(&[part, field]).and_then(Value::as_int)
}

fn is_observed(live: &Value) -> bool {
    let observed = number(live, "status", "observedGeneration");
    let generation = number(live, "metadata", "generation").unwrap_or_default();
    observed.is_none_or(|observed| observed >= generation)
}

fn workload(live: &Value, wanted: i64) -> Health {
    let count = |field| number(live, "status", field).unwrap_or_default();
    // Not all workloads count what is updated.
    let updated =
        if matches!(live.kind(), "ReplicaSet" | "ReplicationController") { wanted } else { count("updatedReplicas") };
    let ready = count("readyReplicas");
    let observed = number(live, "status", "observedGeneration").is_some() && is_observed(live);
    let healthy = observed && ready == wanted && updated >= updates(live, wanted) && count("replicas") == wanted;
    // During a rollout, the ready pods may all be old ones.
    let rollout = if !healthy && ready >= wanted { " (rollout in progress)" } else { "" };
    let is_stuck = !healthy && resting_state(live) == Some("paused");
    let rollout = if is_stuck { " (paused; run `kubectl rollout resume`)" } else { rollout };
    Health::when(healthy, format!("Ready:{ready}/{wanted}{rollout}"))
}

fn daemon_set(live: &Value) -> Health {
    let count = |field| number(live, "status", field).unwrap_or_default();
    let wanted = count("desiredNumberScheduled");
    let observed = number(live, "status", "observedGeneration").is_some() && is_observed(live);
    let fields = ["numberReady", "currentNumberScheduled"];
    let healthy = observed
        && fields.iter().all(|field| count(field) == wanted)
        && count("updatedNumberScheduled") >= updates(live, wanted);
    Health::when(healthy, format!("Ready:{}/{wanted}", count("numberReady")))
}

fn job(live: &Value) -> Health {
    if let Some(failed) = condition(live, "Failed").filter(|failed| failed.get("status") == Some(&"True".into())) {
        return Health::when(false, failed.str_at(&["message"]).unwrap_or("the job failed"));
    }
    let succeeded = number(live, "status", "succeeded").unwrap_or_default();
    let wanted = number(live, "spec", "completions").or(number(live, "spec", "parallelism")).unwrap_or(1);
    // A success policy completes a Job before all of its pods succeed.
    let is_complete = condition(live, "Complete").is_some_and(|it| it.str_at(&["status"]) == Some("True"));
    Health::when(is_complete || succeeded >= wanted, format!("Succeeded:{succeeded}/{wanted}"))
}

fn pod(live: &Value) -> Health {
    match live.phase().unwrap_or("Pending") {
        "Succeeded" => Health::good(),
        "Running" if condition(live, "Ready").is_some_and(|ready| ready.get("status") == Some(&"True".into())) => {
            Health::good()
        }
        phase => Health::when(false, format!("pod is {phase}")),
    }
}

fn service(live: &Value) -> Health {
    let is_balanced = live.str_at(&["spec", "type"]) == Some("LoadBalancer");
    let has_address = live
        .at(&["status", "loadBalancer", "ingress"])
        .and_then(Value::as_array)
        .is_some_and(|addresses| !addresses.is_empty());
    Health::when(!is_balanced || has_address, if is_balanced && !has_address { "no address yet" } else { "" })
}

/// An Application has no `Ready` condition while its workflow runs, and a new publish version does not change its generation.
fn application(live: &Value) -> Health {
    let status = StatusView::of(live);
    let health = match status.phase {
        Some(AppPhase::Running | AppPhase::Suspending) => by_conditions(live),
        Some(phase) => Health::when(false, format!("application is {}", phase.name())),
        None => Health::when(false, UNOBSERVED),
    };
    let is_other_run = !["", status.run.key].contains(&publish_version(live));
    if health.healthy && is_other_run { Health::when(false, UNOBSERVED) } else { health }
}

/// The conditions that report health, in order of precedence.
const GOOD: [&str; 5] = ["Ready", "Available", "Healthy", "Established", "Succeeded"];
/// The conditions that report a failure.
const BAD: [&str; 4] = ["Stalled", "Failed", "Degraded", "ReconcileError"];

const UNOBSERVED: &str = "the latest generation has not been observed yet";

fn by_conditions(live: &Value) -> Health {
    if !is_observed(live) {
        return Health::when(false, UNOBSERVED);
    }
    let text = |condition: &Value, key: &str| condition.get(key).and_then(Value::as_str).unwrap_or_default().to_owned();
    for name in BAD {
        if let Some(bad) = condition(live, name).filter(|bad| text(bad, "status") == "True") {
            return Health::when(false, text(bad, "message"));
        }
    }
    let generation = number(live, "metadata", "generation");
    let is_outdated = |it: &Value| {
        it.get("observedGeneration").and_then(Value::as_int).zip(generation).is_some_and(|(seen, latest)| seen < latest)
    };
    // An aborted rollout can be available with its previous version.
    let unhealthy = condition(live, "Healthy").filter(|it| text(it, "status") == "False");
    match unhealthy.or_else(|| GOOD.iter().find_map(|name| condition(live, name))) {
        Some(good) if is_outdated(good) => Health::when(false, UNOBSERVED),
        Some(good) => Health::when(text(good, "status") == "True", text(good, "message")),
        None => Health::good(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::json;

    #[test]
    fn only_a_declared_pause_is_a_resting_state() {
        let paused = json::parse(br#"{"apiVersion":"apps/v1","kind":"Deployment","spec":{"paused":true}}"#).unwrap();
        assert_eq!([&paused, &Value::Null].map(|manifest| of_declared(manifest, &paused).healthy), [true, false]);
    }

    #[test]
    fn health_follows_the_rules_of_the_kind() {
        for (text, healthy) in [
            (
                r#"{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"generation":2},"spec":{"replicas":2},"status":{"observedGeneration":2,"replicas":2,"readyReplicas":2,"updatedReplicas":2}}"#,
                true,
            ),
            (
                r#"{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"generation":3},"spec":{"replicas":2},"status":{"observedGeneration":2,"replicas":2,"readyReplicas":2,"updatedReplicas":2}}"#,
                false,
            ),
            (
                r#"{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"generation":2},"spec":{"replicas":2},"status":{"observedGeneration":2,"replicas":3,"readyReplicas":2,"updatedReplicas":2}}"#,
                false,
            ),
            (
                r#"{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"generation":1},"spec":{"replicas":0}}"#,
                false,
            ),
            (
                r#"{"apiVersion":"apps/v1","kind":"StatefulSet","metadata":{"annotations":{"app.oam.dev/disable-health-check":"true"}},"spec":{"replicas":2}}"#,
                true,
            ),
            (
                r#"{"apiVersion":"apps/v1","kind":"DaemonSet","metadata":{"generation":1},"status":{"observedGeneration":1,"desiredNumberScheduled":3,"numberReady":3,"updatedNumberScheduled":3,"currentNumberScheduled":3}}"#,
                true,
            ),
            (r#"{"apiVersion":"batch/v1","kind":"Job","spec":{"parallelism":2},"status":{"succeeded":1}}"#, false),
            (r#"{"apiVersion":"batch/v1","kind":"Job","spec":{"completions":1},"status":{"succeeded":1}}"#, true),
            (r#"{"apiVersion":"v1","kind":"Pod","status":{"phase":"Running"}}"#, false),
            (r#"{"apiVersion":"v1","kind":"ConfigMap"}"#, true),
            (
                r#"{"apiVersion":"v1","kind":"ReplicationController","status":{"observedGeneration":1,"replicas":1}}"#,
                false,
            ),
            (
                r#"{"apiVersion":"v1","kind":"ReplicationController","status":{"observedGeneration":1,"replicas":1,"readyReplicas":1}}"#,
                true,
            ),
            (
                r#"{"apiVersion":"v1","kind":"Service","spec":{"type":"LoadBalancer"},"status":{"loadBalancer":{}}}"#,
                false,
            ),
            (r#"{"apiVersion":"x.io/v1","kind":"Foo"}"#, true),
            (r#"{"apiVersion":"core.oam.dev/v1beta1","kind":"Application"}"#, false),
            (
                r#"{"apiVersion":"core.oam.dev/v1beta1","kind":"Application","metadata":{"annotations":{"app.oam.dev/publishVersion":"b"}},"status":{"status":"running","workflow":{"appRevision":"a"}}}"#,
                false,
            ),
            (r#"{"apiVersion":"core.oam.dev/v1beta1","kind":"Application","status":{"status":"running"}}"#, true),
            (
                r#"{"apiVersion":"core.oam.dev/v1beta1","kind":"Application","status":{"status":"runningWorkflow"}}"#,
                false,
            ),
            (
                r#"{"metadata":{"generation":2},"status":{"conditions":[{"type":"Ready","status":"True","observedGeneration":1}]}}"#,
                false,
            ),
            (
                r#"{"status":{"conditions":[{"type":"Available","status":"True"},{"type":"Healthy","status":"False"}]}}"#,
                false,
            ),
            (
                r#"{"apiVersion":"x.io/v1","kind":"Foo","metadata":{"generation":2},"status":{"observedGeneration":1}}"#,
                false,
            ),
            (
                r#"{"apiVersion":"x.io/v1","kind":"Foo","status":{"conditions":[{"type":"Ready","status":"False","message":"no"}]}}"#,
                false,
            ),
            (
                r#"{"apiVersion":"x.io/v1","kind":"Foo","status":{"conditions":[{"type":"Stalled","status":"True"},{"type":"Ready","status":"True"}]}}"#,
                false,
            ),
            (r#"{"apiVersion":"x.io/v1","kind":"Foo","metadata":{"deletionTimestamp":"2026-01-01T00:00:00Z"}}"#, false),
        ] {
            assert_eq!(of(&json::parse(text.as_bytes()).unwrap_or_default()).healthy, healthy, "{text}");
        }
    }
}
