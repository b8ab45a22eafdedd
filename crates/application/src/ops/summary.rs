//! The row of an Application in a list.

use std::collections::BTreeMap;

use object::{Value, map};
use runtime::status::is_deleted;

use super::{clusters, count, history, messages, workflow};
use crate::api::spec::{list, text};
use crate::api::status;
use crate::health;
use crate::version::publish_version;

/// The most characters of a message.
const MAX_MESSAGE: usize = 200;

/// The health of a part of an Application, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum State {
    Healthy,
    NotVisible,
    Progressing,
    Unknown,
    Missing,
    Unhealthy,
}

impl State {
    /// Returns the state of an item of `status.services`, or of one of its traits.
    pub fn reported(service: &Value) -> State {
        let is_set = |key| service.get(key) == Some(&Value::Bool(true));
        match service.str_at(&["message"]).unwrap_or_default() {
            _ if is_set("healthy") => State::Healthy,
            _ if is_set("pending") => State::Progressing,
            message if message.starts_with(health::UNKNOWN) => State::Unknown,
            _ => State::Unhealthy,
        }
    }
}

impl From<State> for Value {
    fn from(state: State) -> Value {
        Value::from(match state {
            State::Healthy => "healthy",
            State::NotVisible => "notVisible",
            State::Progressing => "progressing",
            State::Unknown => "unknown",
            State::Missing => "missing",
            State::Unhealthy => "unhealthy",
        })
    }
}

/// Returns the summary of an Application. It contains no properties.
pub fn summary(application: &Value) -> Value {
    let phase = application.str_at(&["status", "status"]).unwrap_or_default();
    let phase = if is_deleted(application) { "deleting" } else { phase };
    let services = list(application, &["status", "services"]);
    let mut components: BTreeMap<&str, Option<State>> = BTreeMap::new();
    components
        .extend(list(application, &["spec", "components"]).iter().filter_map(|it| Some((it.str_at(&["name"])?, None))));
    for service in services {
        let state = components.entry(service.str_at(&["name"]).unwrap_or_default()).or_default();
        *state = (*state).max(Some(State::reported(service)));
    }
    // A finished workflow may have left out a component.
    components.retain(|_, state| state.is_some() || !matches!(phase, "running" | "unhealthy"));
    let state = match phase {
        "" => State::Unknown,
        "running" => State::Healthy,
        "unhealthy" if components.values().max() == Some(&Some(State::Unknown)) => State::Unknown,
        "unhealthy" => State::Unhealthy,
        _ if phase != "deleting" && status::failure(application).is_some() => State::Unhealthy,
        _ => State::Progressing,
    };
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
        "message" => shortened(&message(application, phase).unwrap_or_default()),
        "suspended" => workflow::can_resume(application),
        "held" => count(held.objects.len().saturating_add(held.omitted)),
        "created" => application.meta_str("creationTimestamp"),
    }
    .into()
}

/// Returns the most important reason why an Application is not running.
fn message(application: &Value, phase: &str) -> Option<String> {
    let ready = status::condition(application, "Ready").filter(|it| it.str_at(&["status"]) == Some("False"));
    let ready = || ready.map(|it| text(it, "message"));
    if matches!(phase, "running" | "deleting") {
        return ready();
    }
    let run = application.at(&["status", "workflow"]).unwrap_or(&Value::Null);
    let suspension = || {
        let steps = workflow::suspended_steps(run).join(", ");
        let place = if steps.is_empty() { steps } else { format!(" at {steps}") };
        workflow::can_resume(application).then(|| format!("suspended{place}"))
    };
    let named = |part: &Value| Some(format!("{}: {}", part.str_at(&["name"])?, part.str_at(&["message"])?));
    let service = || {
        let services = list(application, &["status", "services"]).iter();
        services.filter(|it| State::reported(it) != State::Healthy).find_map(named)
    };
    let step = || list(run, &["steps"]).iter().filter(|it| it.str_at(&["phase"]) != Some("succeeded")).find_map(named);
    status::failure(application).or_else(suspension).or_else(service).or_else(step).or_else(ready)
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
        ] {
            let application = format!("{{spec: {{components: [{{name: a}}, {{name: b}}]}}, status: {{{status}}}}}");
            let row = summary(&object::yaml::parse(application.as_bytes()).unwrap());
            let [healthy, all] = ["healthyComponents", "components"].map(|key| row.get(key).unwrap().as_int().unwrap());
            assert_eq!(format!("{} {healthy}/{all} {}", text(&row, "health"), text(&row, "message")), expected);
        }
    }
}
