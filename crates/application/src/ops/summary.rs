//! The row of an Application in a list.

use std::collections::BTreeMap;

use object::{Value, map};
use runtime::status::is_deleted;

use super::{clusters, count, history, messages, workflow};
use crate::api::spec::{list, text};
use crate::api::status;
use crate::health::diagnosis::{OBJECT_FAILED, State, reported_message};
use crate::version::publish_version;

/// The most characters of a message.
const MAX_MESSAGE: usize = 200;
/// The message of an Application whose status describes an earlier spec.
const UNPROCESSED: &str = "the manager has not processed the latest spec yet";

/// The live health of a component or a cluster, which may be worse than the manager has reported.
pub(super) struct Finding {
    /// The component, or an empty string.
    pub component: String,
    pub state: State,
    pub message: String,
}

/// Returns the summary of an Application. It contains no properties.
pub fn summary(application: &Value) -> Value {
    with_findings(application, &[])
}

/// Returns the health in the summary of an Application, and the message that explains it.
pub(crate) fn health(application: &Value) -> (State, String) {
    let phase = application.str_at(&["status", "status"]).unwrap_or_default();
    let (state, message) = reported(application, phase, components(application, phase).into_values().max().flatten());
    (state, shortened(&message))
}

/// Returns the health of an item of `status.services` or of one of its traits, and the message that explains it.
pub fn service_health<'a>(application: &Value, service: &'a Value) -> (&'static str, &'a str) {
    (State::reported(application, service).name(), reported_message(service))
}

/// Returns the summary of an Application whose objects have been read.
pub(super) fn with_findings(application: &Value, findings: &[Finding]) -> Value {
    let phase = application.str_at(&["status", "status"]).unwrap_or_default();
    let phase = if is_deleted(application) { "deleting" } else { phase };
    let mut components = components(application, phase);
    let (mut state, mut message) = reported(application, phase, components.values().copied().max().flatten());
    for finding in findings {
        if let Some(known) = components.get_mut(finding.component.as_str()) {
            *known = known.map(|known| known.max(finding.state));
        }
    }
    // The message of a deletion or of a failed workflow is more useful than its effects on objects.
    let is_explained = phase == "deleting" || state == State::Unhealthy && status::failure(application).is_some();
    let worst = findings.iter().rev().max_by_key(|finding| finding.state).filter(|_| !is_explained);
    if let Some(worst) = worst.filter(|worst| worst.state > state || worst.state == State::Unhealthy) {
        state = worst.state;
        if is_unprocessed(application) {
            message = format!("{UNPROCESSED}; {}", worst.message).trim_end_matches([';', ' ']).to_owned();
        } else if !worst.message.is_empty() {
            message.clone_from(&worst.message);
        }
    }
    let held = messages::held(application);
    map! {
        "namespace" => application.namespace(),
        "name" => application.name(),
        "uid" => application.meta_str("uid"),
        "resourceVersion" => application.meta_str("resourceVersion"),
        "phase" => phase,
        "health" => state,
        "healthyComponents" => count(components.values().filter(|it| **it == Some(State::Healthy)).count()),
        "components" => count(components.len()),
        "clusters" => Vec::from_iter(clusters::reported(application)),
        "revision" => history::current(application),
        "publishVersion" => publish_version(application),
        "message" => shortened(&message),
        "suspended" => workflow::can_resume(application),
        "held" => count(held.objects.len().saturating_add(held.omitted)),
        "created" => application.meta_str("creationTimestamp"),
    }
    .into()
}

/// Returns whether the spec has changed since the manager wrote the status.
///
/// The manager writes only to the status subresource, and such a write never changes the generation.
fn is_unprocessed(application: &Value) -> bool {
    let observed = application.at(&["status", "observedGeneration"]).and_then(Value::as_int);
    observed.is_some_and(|observed| observed < runtime::status::generation(application))
}

/// Returns the components, each with the worst state that the manager has reported.
fn components<'a>(application: &'a Value, phase: &str) -> BTreeMap<&'a str, Option<State>> {
    let declared = list(application, &["spec", "components"]).iter();
    let mut components: BTreeMap<&str, Option<State>> =
        declared.filter_map(|it| Some((it.str_at(&["name"])?, None))).collect();
    for service in list(application, &["status", "services"]) {
        let state = components.entry(service.str_at(&["name"]).unwrap_or_default()).or_default();
        *state = (*state).max(Some(if phase == "deleting" {
            State::Progressing
        } else {
            State::reported(application, service)
        }));
    }
    // A finished workflow may have left out a component.
    let is_finished = matches!(phase, "running" | "unhealthy") && !is_unprocessed(application);
    components.retain(|_, state| state.is_some() || !is_finished);
    components
}

/// Returns the health and the message that follow from the status. `worst` is the state of the worst component.
fn reported(application: &Value, phase: &str, worst: Option<State>) -> (State, String) {
    match status::pause(application) {
        Some(pause) if is_unprocessed(application) => {
            return (State::Progressing, format!("{UNPROCESSED}; it is {pause}"));
        }
        Some(pause) => return (State::Unknown, pause),
        None => {}
    }
    let state = match phase {
        "deleting" => State::Progressing,
        _ if is_unprocessed(application) => return (State::Progressing, UNPROCESSED.to_owned()),
        "" => State::Unknown,
        _ if status::condition(application, OBJECT_FAILED).is_some() => State::Unhealthy,
        "running" if status::uncorrected_drift(application).is_some() => {
            worst.unwrap_or(State::Healthy).max(State::Progressing)
        }
        "running" => worst.unwrap_or(State::Healthy),
        "unhealthy" => worst.filter(|worst| *worst != State::Healthy).unwrap_or(State::Unhealthy),
        _ if status::failure(application).is_some() => State::Unhealthy,
        _ => worst.map_or(State::Progressing, |worst| worst.max(State::Progressing)),
    };
    (state, message(application, phase).unwrap_or_default())
}

/// Returns the most important reason why an Application is not running.
fn message(application: &Value, phase: &str) -> Option<String> {
    let ready = status::condition(application, "Ready").filter(|it| it.str_at(&["status"]) == Some("False"));
    let ready = || ready.map(|it| text(it, "message"));
    if phase == "deleting" {
        return ready();
    }
    let run = application.at(&["status", "workflow"]).unwrap_or(&Value::Null);
    let suspension = || {
        let steps = workflow::suspended_steps(run).join(", ");
        let place = if steps.is_empty() { steps } else { format!(" at {steps}") };
        workflow::can_resume(application).then(|| format!("suspended{place}"))
    };
    let named = |part: &Value| Some(format!("{}: {}", part.str_at(&["name"])?, part.str_at(&["message"])?));
    let object = || status::condition(application, OBJECT_FAILED).map(|it| text(it, "message"));
    let service = |state: State| {
        let mut services = list(application, &["status", "services"]).iter();
        let found =
            services.find(|it| State::reported(application, it) == state && !reported_message(it).is_empty())?;
        Some(format!("{}: {}", text(found, "name"), reported_message(found)))
    };
    let step = || {
        let steps = list(run, &["steps"]).iter().filter(|_| phase != "running");
        steps.filter(|it| it.str_at(&["phase"]) != Some("succeeded")).find_map(named)
    };
    let failure = status::failure(application).or_else(object).or_else(|| service(State::Unhealthy));
    let wait = || service(State::Unknown).or_else(suspension).or_else(|| service(State::Progressing));
    let pin = || status::condition(application, status::EDIT_PINNED).map(|it| text(it, "message"));
    failure.or_else(wait).or_else(step).or_else(ready).or_else(|| status::uncorrected_drift(application)).or_else(pin)
}

fn shortened(message: &str) -> String {
    let line = message.split_whitespace().collect::<Vec<_>>().join(" ");
    match line.chars().count() {
        0..=MAX_MESSAGE => line,
        _ => line.chars().take(MAX_MESSAGE - 1).chain(['…']).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_summary_names_the_health_and_its_cause() {
        let failed = format!(
            "status: rendering, conditions: [{{type: Ready, reason: ReconcileError, message: {}}}]",
            "é".repeat(300)
        );
        let cut = format!("unhealthy 0/2 {}…", "é".repeat(199));
        for (status, expected) in [
            ("", "unknown 0/2 "),
            ("status: running, services: [{name: a, healthy: true}]", "healthy 1/1 "),
            (
                "status: unhealthy, services: [{name: a, healthy: true}, {name: a, message: 'Unknown: away'}]",
                "unknown 0/1 a: Unknown: away",
            ),
            (
                "status: runningWorkflow, services: [{name: a, healthy: true}, {name: b, message: 'Ready:0/1'}]",
                "progressing 1/2 b: Ready:0/1",
            ),
            (
                "status: workflowSuspending, workflow: {suspend: true, steps: [{name: s, phase: suspending}]}",
                "progressing 0/2 suspended at s",
            ),
            (&failed, &cut),
            (
                "status: runningWorkflow, conditions: [{type: ObjectFailed, message: no node}],
                 services: [{name: a, message: 'Ready:0/1', details: {stanchion.dev/failure: no node}}]",
                "unhealthy 0/2 no node",
            ),
            (
                "status: runningWorkflow, services: [{name: a, message: m}, {name: b, message: 'failed to apply: denied'}]",
                "unhealthy 0/2 b: failed to apply: denied",
            ),
            (
                "status: running, services: [{name: a, healthy: true, details: {stanchion.dev/waiting: starting}}]",
                "progressing 0/1 a: starting",
            ),
            ("status: running, observedGeneration: 3, services: [{name: a, healthy: true}]", "healthy 1/1 "),
            (
                "status: running, observedGeneration: 2, services: [{name: a, healthy: true}]",
                "progressing 1/2 the manager has not processed the latest spec yet",
            ),
            (
                "status: workflowFailed, observedGeneration: 2",
                "progressing 0/2 the manager has not processed the latest spec yet",
            ),
        ] {
            let spec = "{components: [{name: a}, {name: b}]}";
            let application = format!("{{metadata: {{generation: 3}}, spec: {spec}, status: {{{status}}}}}");
            let row = summary(&object::yaml::parse(application.as_bytes()).unwrap());
            let [healthy, all] = ["healthyComponents", "components"].map(|key| row.get(key).unwrap().as_int().unwrap());
            assert_eq!(format!("{} {healthy}/{all} {}", text(&row, "health"), text(&row, "message")), expected);
        }
    }
}
