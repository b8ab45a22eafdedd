//! Typed views of a Pod's status. A field of the wrong type counts as missing.

use jiff::Timestamp;
use object::Value;

use super::spec::list;

/// The reasons for which a container waits during a normal start.
pub(crate) const STARTING: [&str; 2] = ["ContainerCreating", "PodInitializing"];

/// The status of one container.
#[derive(Clone, Copy)]
pub(crate) struct Container<'a> {
    pub name: &'a str,
    pub is_init: bool,
    pub is_ready: bool,
    pub restarts: i64,
    pub waiting: Option<Waiting<'a>>,
    /// The start of the present run, while it lasts.
    pub running_since: Option<Timestamp>,
    /// The end of the present run.
    pub exit: Option<Exit<'a>>,
    /// The end of the run before it.
    pub last_exit: Option<Exit<'a>>,
}

/// Why a container does not run yet.
#[derive(Clone, Copy)]
pub(crate) struct Waiting<'a> {
    pub reason: &'a str,
    pub message: &'a str,
}

/// How a run of a container has ended.
#[derive(Clone, Copy)]
pub(crate) struct Exit<'a> {
    pub code: i64,
    pub reason: &'a str,
}

/// Returns the statuses of the init containers and the containers of a Pod, in that order.
pub(crate) fn containers(pod: &Value) -> impl Iterator<Item = Container<'_>> {
    let read = |key, is_init| list(pod, &["status", key]).iter().map(move |status| Container::of(status, is_init));
    read("initContainerStatuses", true).chain(read("containerStatuses", false))
}

/// Returns whether a Pod has succeeded or failed.
pub(crate) fn has_ended(pod: &Value) -> bool {
    matches!(pod.str_at(&["status", "phase"]), Some("Succeeded" | "Failed"))
}

impl<'a> Container<'a> {
    fn of(status: &'a Value, is_init: bool) -> Self {
        let waiting = status.at(&["state", "waiting"]).map(|state| Waiting {
            reason: state.str_at(&["reason"]).unwrap_or_default(),
            message: state.str_at(&["message"]).unwrap_or_default(),
        });
        Container {
            name: status.str_at(&["name"]).unwrap_or_default(),
            is_init,
            is_ready: status.get("ready") == Some(&Value::Bool(true)),
            restarts: status.get("restartCount").and_then(Value::as_int).unwrap_or_default(),
            waiting,
            running_since: status.str_at(&["state", "running", "startedAt"]).and_then(|time| time.parse().ok()),
            exit: status.at(&["state", "terminated"]).map(Exit::of),
            last_exit: status.at(&["lastState", "terminated"]).map(Exit::of),
        }
    }

    /// Returns the reason for which the container waits, unless a normal start has it too.
    pub fn obstacle(self) -> Option<Waiting<'a>> {
        self.waiting.filter(|waiting| !waiting.reason.is_empty() && !STARTING.contains(&waiting.reason))
    }

    /// Returns the failed run that keeps the container from being ready. In a crash loop, it runs for a moment after each restart.
    pub fn crash(self) -> Option<Exit<'a>> {
        self.exit.filter(Exit::is_failure).or(self.last_exit.filter(|exit| !self.is_ready && exit.is_failure()))
    }
}

impl<'a> Exit<'a> {
    fn of(state: &'a Value) -> Self {
        let code = state.get("exitCode").and_then(Value::as_int).unwrap_or_default();
        Exit { code, reason: state.str_at(&["reason"]).unwrap_or("Error") }
    }

    pub fn is_failure(&self) -> bool {
        self.code != 0
    }
}

/// Returns whether a container of a Pod has a readiness or a startup probe.
pub(crate) fn is_probed(pod: &Value, name: &str) -> bool {
    let mut declared = ["initContainers", "containers"].into_iter().flat_map(|key| list(pod, &["spec", key]));
    let own = declared.find(|it| it.str_at(&["name"]) == Some(name));
    own.is_some_and(|it| it.get("readinessProbe").or(it.get("startupProbe")).is_some())
}
