//! The row of an Application in a list.

use std::collections::BTreeMap;

use object::{Value, map};
use runtime::status::is_deleted;

use super::{clusters, count, messages, workflow};
use crate::api::metadata::Object;
use crate::api::spec::{list, text};
use crate::api::status::{self, AppPhase};
use crate::api::view::{SpecView, StatusView};
use crate::health::diagnosis::{OBJECT_FAILED, OBJECT_PENDING, State, reported_message};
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
    let status = StatusView::of(application);
    let (state, message) =
        reported(application, &status, components(application, &status).into_values().max().flatten());
    (state, shortened(&message))
}

/// Returns the health of an item of `status.services` or of one of its traits, and the message that explains it.
pub fn service_health<'a>(application: &Value, service: &'a Value) -> (&'static str, &'a str) {
    (State::reported(application, service).name(), reported_message(service))
}

/// Returns the summary of an Application whose objects have been read.
pub(super) fn with_findings(application: &Value, findings: &[Finding]) -> Value {
    let mut status = StatusView::of(application);
    if is_deleted(application) {
        status.phase = Some(AppPhase::Deleting);
        status.phase_name = AppPhase::Deleting.name();
    }
    let mut components = components(application, &status);
    let (mut state, mut message) = reported(application, &status, components.values().copied().max().flatten());
    for finding in findings {
        if let Some(known) = components.get_mut(finding.component.as_str()) {
            *known = known.map(|known| known.max(finding.state));
        }
    }
    // The message of a deletion or of a failed workflow is more useful than its effects on objects.
    let is_explained =
        status.is_in(AppPhase::Deleting) || state == State::Unhealthy && status::failure(application).is_some();
    let worst = findings.iter().rev().max_by_key(|finding| finding.state).filter(|_| !is_explained);
    if let Some(worst) = worst.filter(|worst| worst.state > state || worst.state == State::Unhealthy) {
        state = worst.state;
        if is_unprocessed(application, &status) {
            message = format!("{UNPROCESSED}; {}", worst.message).trim_end_matches([';', ' ']).to_owned();
        } else if !worst.message.is_empty() {
            message.clone_from(&worst.message);
        }
    }
    let held = messages::held(application);
    map! {
        "namespace" => application.namespace(),
        "name" => application.name(),
        "uid" => application.uid(),
        "resourceVersion" => application.resource_version(),
        "phase" => status.phase_name,
        "health" => state,
        "healthyComponents" => count(components.values().filter(|it| **it == Some(State::Healthy)).count()),
        "components" => count(components.len()),
        "clusters" => Vec::from_iter(clusters::reported(application)),
        "revision" => status.revision,
        "publishVersion" => publish_version(application),
        "message" => shortened(&message),
        "suspended" => workflow::can_resume(application),
        "held" => count(held.objects.len().saturating_add(held.omitted)),
        "created" => application.creation_timestamp(),
    }
    .into()
}

/// Returns whether the spec has changed since the manager wrote the status.
///
/// The manager writes only to the status subresource, and such a write never changes the generation.
fn is_unprocessed(application: &Value, status: &StatusView<'_>) -> bool {
    status.is_behind(runtime::status::generation(application))
}

/// Returns the components, each with the worst state that the manager has reported.
fn components<'a>(application: &'a Value, status: &StatusView<'a>) -> BTreeMap<&'a str, Option<State>> {
    let declared = SpecView::of(application).components.iter().filter(|component| !component.name.is_empty());
    let mut components: BTreeMap<&str, Option<State>> = declared.map(|component| (component.name, None)).collect();
    for service in status.services {
        let state = components.entry(service.str_at(&["name"]).unwrap_or_default()).or_default();
        let is_deleting = status.is_in(AppPhase::Deleting);
        *state =
            (*state).max(Some(if is_deleting { State::Progressing } else { State::reported(application, service) }));
    }
    // A finished workflow may have left out a component.
    let is_finished =
        matches!(status.phase, Some(AppPhase::Running | AppPhase::Unhealthy)) && !is_unprocessed(application, status);
    components.retain(|_, state| state.is_some() || !is_finished);
    components
}

/// Returns the health and the message that follow from the status. `worst` is the state of the worst component.
fn reported(application: &Value, status: &StatusView<'_>, worst: Option<State>) -> (State, String) {
    match status::pause(application) {
        Some(pause) if is_unprocessed(application, status) => {
            return (State::Progressing, format!("{UNPROCESSED}; it is {pause}"));
        }
        Some(pause) => return (State::Unknown, pause),
        None => {}
    }
    let worst = worst.max(status.condition(OBJECT_PENDING).map(|_| State::Progressing));
    let state = match status.phase {
        Some(AppPhase::Deleting) => State::Progressing,
        _ if is_unprocessed(application, status) => return (State::Progressing, UNPROCESSED.to_owned()),
        _ if status.phase_name.is_empty() => State::Unknown,
        _ if status.condition(OBJECT_FAILED).is_some() => State::Unhealthy,
        Some(AppPhase::Running) if status::uncorrected_drift(application).is_some() => {
            worst.unwrap_or(State::Healthy).max(State::Progressing)
        }
        Some(AppPhase::Running) => worst.unwrap_or(State::Healthy),
        Some(AppPhase::Unhealthy) => worst.filter(|worst| *worst != State::Healthy).unwrap_or(State::Unhealthy),
        _ if status::failure(application).is_some() => State::Unhealthy,
        _ => worst.map_or(State::Progressing, |worst| worst.max(State::Progressing)),
    };
    (state, message(application, status).unwrap_or_default())
}

/// Returns the most important reason why an Application is not running.
fn message(application: &Value, status: &StatusView<'_>) -> Option<String> {
    let ready = status.condition("Ready").filter(|ready| ready.is_true == Some(false));
    let ready = || ready.map(|ready| ready.message.to_owned());
    if status.is_in(AppPhase::Deleting) {
        return ready();
    }
    let run = status.run.source.unwrap_or(&Value::Null);
    let suspension = || {
        let steps = workflow::suspended_steps(run).join(", ");
        let place = if steps.is_empty() { steps } else { format!(" at {steps}") };
        workflow::can_resume(application).then(|| format!("suspended{place}"))
    };
    let named = |part: &Value| Some(format!("{}: {}", part.str_at(&["name"])?, part.str_at(&["message"])?));
    let object = || status.message(OBJECT_FAILED).map(str::to_owned);
    let service = |state: State| {
        let mut services = status.services.iter();
        let found =
            services.find(|it| State::reported(application, it) == state && !reported_message(it).is_empty())?;
        Some(format!("{}: {}", text(found, "name"), reported_message(found)))
    };
    let step = || {
        let steps = list(run, &["steps"]).iter().filter(|_| !status.is_in(AppPhase::Running));
        steps.filter(|it| it.str_at(&["phase"]) != Some("succeeded")).find_map(named)
    };
    let failure = status::failure(application).or_else(object).or_else(|| service(State::Unhealthy));
    let wait = || service(State::Unknown).or_else(suspension).or_else(|| service(State::Progressing));
    let wait = || wait().or_else(|| status.message(OBJECT_PENDING).map(str::to_owned));
    let pin = || status.message(status::EDIT_PINNED).or(status.message(status::DATA_KEPT)).map(str::to_owned);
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
