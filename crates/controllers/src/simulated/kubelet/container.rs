//! A container of a Pod, with its status as a type.

use crate::pods;
use jiff::Timestamp;
use kinds::read::Read;
use object::{Map, Value, map};

/// The lists of containers in a Pod's spec, each with its list in the status.
pub(super) const LISTS: [(&str, &str); 3] = [
    ("initContainers", "initContainerStatuses"),
    ("containers", "containerStatuses"),
    ("ephemeralContainers", "ephemeralContainerStatuses"),
];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Kind {
    Init,
    /// An init container with `restartPolicy: Always`.
    Sidecar,
    Regular,
    Ephemeral,
}

#[derive(Debug)]
pub(super) struct Container<'p> {
    pub spec: &'p Value,
    pub kind: Kind,
    /// The name of its list in the spec.
    pub list: &'static str,
    pub status: Status,
    stored: Option<&'p Value>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Status {
    pub state: State,
    /// The end of the previous run.
    pub last: Option<Exit>,
    pub restarts: i64,
    pub ready: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum State {
    Waiting { reason: String, message: String },
    Running { since: Timestamp },
    Terminated(Exit),
}

/// The end of a run. A container that never started has no times.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Exit {
    pub code: i64,
    pub reason: String,
    pub message: String,
    pub started: Option<Timestamp>,
    pub finished: Option<Timestamp>,
}

impl<'p> Container<'p> {
    /// Returns the specs of all containers of a Pod.
    pub fn specs(pod: &'p Value) -> impl Iterator<Item = &'p Value> {
        LISTS.iter().flat_map(move |(list, _)| pod.sub("spec").list(list))
    }

    /// Returns all containers of a Pod, in the order in which they start.
    pub fn all(pod: &'p Value) -> Vec<Self> {
        let has_init = !pod.sub("spec").list("initContainers").is_empty();
        let reason = if has_init { "PodInitializing" } else { "ContainerCreating" };
        let mut all = Vec::new();
        for (list, statuses) in LISTS {
            for spec in pod.sub("spec").list(list) {
                let kind = match list {
                    "containers" => Kind::Regular,
                    "ephemeralContainers" => Kind::Ephemeral,
                    _ if spec.text("restartPolicy") == "Always" => Kind::Sidecar,
                    _ => Kind::Init,
                };
                let stored = pod.sub("status").list(statuses).iter().find(|s| s.text("name") == spec.text("name"));
                let state = || State::Waiting { reason: reason.to_owned(), message: String::new() };
                let new = || Status { state: state(), last: None, restarts: 0, ready: false };
                all.push(Container { spec, kind, list, status: stored.map_or_else(new, Status::parse), stored });
            }
        }
        all
    }

    pub fn name(&self) -> &'p str {
        self.spec.text("name")
    }

    pub fn is_waiting(&self) -> bool {
        matches!(self.status.state, State::Waiting { .. })
    }

    pub fn is_running(&self) -> bool {
        matches!(self.status.state, State::Running { .. })
    }

    /// Returns whether the container has run at least once.
    pub fn has_started(&self) -> bool {
        match &self.status.state {
            State::Waiting { .. } => self.status.last.is_some(),
            State::Running { .. } => true,
            State::Terminated(exit) => exit.started.is_some(),
        }
    }

    /// Returns the exit code of a container that has terminated and is not being restarted.
    pub fn exit_code(&self) -> Option<i64> {
        match &self.status.state {
            State::Terminated(exit) => Some(exit.code),
            _ => None,
        }
    }

    /// Returns whether the containers after this one have to wait for it.
    pub fn blocks_initialization(&self) -> bool {
        match self.kind {
            Kind::Init => self.exit_code() != Some(0),
            Kind::Sidecar => !self.is_running(),
            Kind::Regular | Kind::Ephemeral => false,
        }
    }

    /// Returns the entry for the Pod's status. An unchanged one keeps the fields that other clients have set.
    pub fn to_value(&self, pod_uid: &str) -> Value {
        let mut entry = self.state_to_value(pod_uid);
        if self.is_running() && self.kind != Kind::Ephemeral {
            // A simulated node applies a resize immediately.
            let mut resources = self.spec.members("resources").clone();
            resources.retain(|part, _| part != "claims");
            if let Some(requests) = resources.get("requests") {
                entry.set_at(&["allocatedResources"], requests.clone());
            }
            entry.set_at(&["resources"], resources.into());
        }
        entry
    }

    fn state_to_value(&self, pod_uid: &str) -> Value {
        if let Some(stored) = self.stored.filter(|stored| Status::parse(stored) == self.status) {
            return stored.clone();
        }
        let (image, id) = (self.spec.text("image"), format!("simulated://{pod_uid}-{}", self.name()));
        let state = match &self.status.state {
            State::Waiting { reason, message } => map! { "waiting" => reason_and_message(reason, message) },
            State::Running { since } => map! { "running" => map! { "startedAt" => since.to_string() } },
            State::Terminated(exit) => exit.to_state(&id),
        };
        let mut out = map! {
            "name" => self.name(), "image" => image, "imageID" => "", "state" => state,
            "lastState" => self.status.last.as_ref().map_or_else(Map::new, |exit| exit.to_state(&id)),
            "ready" => self.status.ready, "restartCount" => self.status.restarts,
        };
        if self.kind != Kind::Ephemeral {
            out.insert("started", self.is_running());
        }
        if self.has_started() {
            out.insert("imageID", format!("simulated://{image}"));
            out.insert("containerID", id);
        }
        out.into()
    }
}

impl Status {
    fn parse(status: &Value) -> Status {
        let state = status.sub("state");
        let state = if let Some(since) = pods::time(state.sub("running"), "startedAt") {
            State::Running { since }
        } else if let Some(exit) = Exit::parse(state) {
            State::Terminated(exit)
        } else {
            let waiting = state.sub("waiting");
            State::Waiting { reason: waiting.text("reason").to_owned(), message: waiting.text("message").to_owned() }
        };
        let last = Exit::parse(status.sub("lastState"));
        Status { state, last, restarts: status.int("restartCount"), ready: status.flag("ready") }
    }
}

impl Exit {
    fn parse(state: &Value) -> Option<Exit> {
        let exit = state.get("terminated").filter(|exit| !exit.is_null())?;
        Some(Exit {
            code: exit.int("exitCode"),
            reason: exit.text("reason").to_owned(),
            message: exit.text("message").to_owned(),
            started: pods::time(exit, "startedAt"),
            finished: pods::time(exit, "finishedAt"),
        })
    }

    fn to_state(&self, container_id: &str) -> Map {
        let mut out = reason_and_message(&self.reason, &self.message);
        out.insert("exitCode", self.code);
        if let (Some(started), Some(finished)) = (self.started, self.finished) {
            out.insert("startedAt", started.to_string());
            out.insert("finishedAt", finished.to_string());
            out.insert("containerID", container_id);
        }
        map! { "terminated" => out }
    }
}

/// Returns an object with those of the two fields that are not empty.
pub(super) fn reason_and_message(reason: &str, message: &str) -> Map {
    let mut out = map! { "reason" => reason, "message" => message };
    out.retain(|_, text| text.as_str() != Some(""));
    out
}
