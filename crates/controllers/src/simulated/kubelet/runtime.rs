//! The life cycle of containers: start, exit, restart with backoff, and stop.

use super::container::{Container, Exit, Kind, State};
use super::input::Input;
use super::plan::Plan;
use super::preflight::{self, Obstacle, describe};
use super::script::{Behavior, Ending};
use super::status::is_initialized;
use crate::simulated::KubeletMode;
use apiserver::internal::simulated::{LOG, annotation};
use client::events::EventType::{Normal, Warning};
use jiff::Timestamp;
use kinds::read::Read;
use object::go;
use object::internal::version;

/// The backoff before the first restart and the longest one, in seconds.
const FIRST_BACKOFF: u64 = 10;
const LONGEST_BACKOFF: u64 = 300;
/// The exit codes of a process that SIGKILL and SIGTERM end.
const KILLED: i64 = 137;
const TERMINATED: i64 = 143;

/// Changes the statuses of a Pod's containers, and adds the Events to a plan.
pub(super) struct Runtime<'a> {
    pub input: &'a Input<'a>,
    pub plan: &'a mut Plan,
}

impl Runtime<'_> {
    /// Advances each container that is not waiting for an init container.
    pub fn advance_all(&mut self, containers: &mut [Container<'_>]) {
        self.for_each_unblocked(containers, |runtime, container| {
            runtime.advance(container);
            container.blocks_initialization()
        });
    }

    /// Stops the containers for good. Those that wait for an init container stay as they are.
    pub fn stop_all(&mut self, containers: &mut [Container<'_>]) {
        self.for_each_unblocked(containers, |runtime, container| {
            let did_block = container.blocks_initialization();
            runtime.stop(container);
            did_block
        });
    }

    /// Calls `step`, which returns whether the container blocks those after it.
    fn for_each_unblocked(
        &mut self,
        containers: &mut [Container<'_>],
        step: impl Fn(&mut Self, &mut Container<'_>) -> bool,
    ) {
        let (was_initialized, mut is_blocked) = (is_initialized(containers), false);
        for container in containers {
            if was_initialized || !is_blocked || container.kind == Kind::Ephemeral {
                is_blocked |= step(self, container);
            }
        }
    }

    fn advance(&mut self, container: &mut Container<'_>) {
        let behavior = self.input.script.behavior(container);
        let was_waiting = container.is_waiting();
        if was_waiting && self.backoff_has_passed(container) {
            self.start(container, &behavior);
        }
        if let State::Running { since } = container.status.state {
            container.status.ready = behavior.ready && matches!(container.kind, Kind::Regular | Kind::Sidecar);
            // Clients see every container running, except an init container that takes no time.
            let may_exit = !was_waiting || container.kind == Kind::Init;
            if behavior.run_for.is_some_and(|time| self.plan.is_due(since, time, self.input.now)) && may_exit {
                match behavior.ending {
                    Ending::Code(code) => self.exit(container, since, code.into(), None),
                    Ending::OutOfMemory => self.exit(container, since, KILLED, Some("OOMKilled")),
                }
            }
        }
        if container.exit_code().is_some_and(|code| self.restarts(container, code)) {
            self.back_off(container);
        }
    }

    fn start(&mut self, container: &mut Container<'_>, behavior: &Behavior<'_>) {
        if let Some(reason) = behavior.waiting {
            if wait(container, reason, "simulated") {
                self.plan.event(container, Warning, "Failed", format!("Error: {reason} (simulated)"));
            }
            return;
        }
        if self.input.mode == KubeletMode::Strict
            && let Some(obstacle) = preflight::check(self.input, container.spec, behavior.image_user)
        {
            if wait(container, obstacle.reason(), obstacle.message()) {
                self.report(container, &obstacle);
            }
            return;
        }
        container.status.restarts += i64::from(container.status.last.is_some());
        container.status.state = State::Running { since: self.second() };
        self.pulled(container);
        let name = container.name();
        let (created, started) = match version::Behavior::UnnamedContainerEvents.is_active() {
            true => ("Container created".to_owned(), "Container started".to_owned()),
            false => (format!("Created container: {name}"), format!("Started container {name}")),
        };
        self.plan.event(container, Normal, "Created", created);
        self.plan.event(container, Normal, "Started", started);
    }

    fn report(&mut self, container: &Container<'_>, obstacle: &Obstacle) {
        let error = match obstacle {
            Obstacle::InvalidImage(message) => {
                self.plan.event(container, Warning, "InspectFailed", message.clone());
                obstacle.reason()
            }
            Obstacle::InvalidConfig(message) => {
                self.pulled(container);
                message
            }
        };
        self.plan.event(container, Warning, "Failed", format!("Error: {error}"));
    }

    fn pulled(&mut self, container: &Container<'_>) {
        let message = format!("Container image {} already present on machine", go::quote(container.spec.text("image")));
        self.plan.event(container, Normal, "Pulled", message);
    }

    fn exit(&self, container: &mut Container<'_>, since: Timestamp, code: i64, reason: Option<&str>) {
        let reason = reason.unwrap_or(if code == 0 { "Completed" } else { "Error" }).to_owned();
        let falls_back = code != 0 && container.spec.text("terminationMessagePolicy") == "FallbackToLogsOnError";
        let log = annotation(self.input.pod, LOG, container.name()).filter(|_| falls_back);
        let message = log.map(end_of_log).unwrap_or_default();
        let exit = Exit { code, reason, message, started: Some(since), finished: Some(self.second()) };
        container.status.state = State::Terminated(exit);
        container.status.ready = container.kind == Kind::Init && code == 0;
    }

    fn restarts(&self, container: &Container<'_>, code: i64) -> bool {
        let matches_rule = container.spec.list("restartPolicyRules").iter().any(|rule| {
            let codes = rule.sub("exitCodes");
            codes.list("values").contains(&code.into()) == (codes.text("operator") == "In")
        });
        let policy = container.spec.sub("restartPolicy").as_str().unwrap_or(self.restart_policy());
        match (container.kind, policy) {
            (Kind::Sidecar, _) => true,
            (Kind::Init, _) if code == 0 => false,
            _ if matches_rule => true,
            (Kind::Ephemeral, _) | (_, "Never") => false,
            (Kind::Init, _) | (_, "OnFailure") => code != 0,
            (Kind::Regular, _) => true,
        }
    }

    fn back_off(&mut self, container: &mut Container<'_>) {
        if let State::Terminated(exit) = &container.status.state {
            container.status.last = Some(exit.clone());
        }
        let (name, pod) = (container.name(), describe(self.input.pod));
        let time = match backoff_seconds(container) {
            seconds @ ..60 => format!("{seconds}s"),
            seconds => format!("{}m{}s", seconds / 60, seconds % 60),
        };
        wait(container, "CrashLoopBackOff", &format!("back-off {time} restarting failed container={name} pod={pod}"));
        let message = format!("Back-off restarting failed container {name} in pod {pod}");
        self.plan.event(container, Warning, "BackOff", message);
    }

    fn backoff_has_passed(&mut self, container: &Container<'_>) -> bool {
        let backoff = std::time::Duration::from_secs(backoff_seconds(container));
        let finished = container.status.last.as_ref().and_then(|exit| exit.finished);
        finished.is_none_or(|finished| self.plan.is_due(finished, backoff, self.input.now))
    }

    fn stop(&mut self, container: &mut Container<'_>) {
        match container.status.state {
            State::Running { since } => {
                // A server handles SIGTERM, and a task is interrupted by it.
                let is_server = container.kind != Kind::Init && self.restart_policy() == "Always";
                let code = if is_server || container.kind == Kind::Sidecar { 0 } else { TERMINATED };
                self.exit(container, since, code, None);
                self.plan.event(container, Normal, "Killing", format!("Stopping container {}", container.name()));
            }
            State::Waiting { .. } => {
                let never_started = || Exit {
                    code: KILLED,
                    reason: "ContainerStatusUnknown".to_owned(),
                    message: "The container could not be located when the pod was terminated".to_owned(),
                    ..Exit::default()
                };
                container.status.state = State::Terminated(container.status.last.take().unwrap_or_else(never_started));
            }
            State::Terminated(_) => {}
        }
    }

    fn restart_policy(&self) -> &str {
        self.input.pod.sub("spec").text("restartPolicy")
    }

    /// Returns the current time at the precision of a status.
    fn second(&self) -> Timestamp {
        Timestamp::from_second(self.input.now.as_second()).unwrap_or(self.input.now)
    }
}

/// Returns the part of a log that becomes the termination message: at most 80 lines and 2048 bytes.
fn end_of_log(log: &str) -> String {
    let lines: Vec<&str> = log.lines().collect();
    let text: String = lines.iter().skip(lines.len().saturating_sub(80)).flat_map(|line| [*line, "\n"]).collect();
    text[text.ceil_char_boundary(text.len().saturating_sub(2048))..].to_owned()
}

/// Makes a container wait, and returns whether that changes its state.
fn wait(container: &mut Container<'_>, reason: &str, message: &str) -> bool {
    let state = State::Waiting { reason: reason.to_owned(), message: message.to_owned() };
    container.status.ready = false;
    std::mem::replace(&mut container.status.state, state) != container.status.state
}

fn backoff_seconds(container: &Container<'_>) -> u64 {
    (FIRST_BACKOFF << container.status.restarts.clamp(0, 5)).min(LONGEST_BACKOFF)
}
