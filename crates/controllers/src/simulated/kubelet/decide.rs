//! The next step in the life cycle of a Pod, as a pure function.

use super::admission::Rejection;
use super::container::Container;
use super::input::Input;
use super::plan::{Plan, Write};
use super::preflight;
use super::runtime::Runtime;
use super::status::{self, Condition, Phase, SANDBOX, Summary};
use crate::pods;
use crate::simulated::node_health::Health;
use crate::simulated::{KubeletMode, would_fail};
use client::events::EventType;
use jiff::Timestamp;
use kinds::read::Read;
use object::Value;
use std::time::Duration;

const DEADLINE_REASON: &str = "DeadlineExceeded";
const DEADLINE_MESSAGE: &str = "Pod was active on the node longer than the specified deadline";

/// The shortest time before a rejection. A controller replaces a rejected Pod at once, and would otherwise fill the memory.
const REJECTION_DELAY: Duration = Duration::from_secs(1);

/// Plans the next transition of a Pod on a simulated node.
pub(super) fn decide(input: &Input<'_>) -> Plan {
    let mut decision = Decision { input, containers: Container::all(input.pod), plan: Plan::default() };
    if input.mode == KubeletMode::Strict && input.node == Health::Unreachable {
        decision.mark_not_ready();
    } else if pods::is_deleting(input.pod) {
        decision.terminate();
    } else if !pods::is_terminal(input.pod) {
        decision.run();
    }
    decision.plan
}

struct Decision<'a> {
    input: &'a Input<'a>,
    containers: Vec<Container<'a>>,
    plan: Plan,
}

impl Decision<'_> {
    fn run(&mut self) {
        let Input { pod, script, mode, node, now, .. } = self.input;
        self.plan.warnings.extend(script.warnings.iter().map(|message| ("InvalidAnnotation", message.clone())));
        let deadline = pod.sub("spec").opt_int("activeDeadlineSeconds").map(seconds);
        let start_time = self.start_time();
        match (&self.input.rejection, mode) {
            (Some(rejection), KubeletMode::Strict) => return self.reject(rejection),
            (Some(rejection), KubeletMode::Lenient) => self.plan.warnings.push(would_fail(&rejection.message)),
            (None, _) => {}
        }
        if deadline.is_some_and(|deadline| self.plan.is_due(start_time, deadline, *now)) {
            match mode {
                KubeletMode::Strict => return self.exceed_deadline(),
                KubeletMode::Lenient => self.plan.warnings.push(would_fail("it has exceeded activeDeadlineSeconds")),
            }
        }
        if *mode == KubeletMode::Lenient && *node != Health::Ready {
            self.plan.warnings.push(would_fail("its node is not ready"));
        }
        if pods::phase(pod) != "Running" && !self.plan.is_due(start_time, script.start_after, *now) {
            return;
        }
        let has_sandbox = self.had_sandbox() || self.create_sandbox();
        let mut runtime = Runtime { input: self.input, plan: &mut self.plan };
        if has_sandbox {
            runtime.advance_all(&mut self.containers);
        }
        let phase = Phase::of(&self.containers);
        if phase.is_terminal() {
            runtime.stop_all(&mut self.containers);
        }
        self.write(self.status(phase, has_sandbox));
    }

    /// Mounts the volumes, and returns whether the containers can start.
    fn create_sandbox(&mut self) -> bool {
        let Input { pod, script, sources, claim_problems, mode, .. } = self.input;
        let mounts = sources.mount_errors(pod).into_iter().map(|message| ("FailedMount", message));
        let problems: Vec<_> = claim_problems.iter().cloned().chain(mounts).collect();
        if *mode == KubeletMode::Strict {
            let is_mounted = problems.is_empty();
            self.plan.warnings.extend(problems);
            return is_mounted;
        }
        let mut problems: Vec<String> = problems.into_iter().map(|(_, message)| message).collect();
        problems.extend(self.containers.iter().filter_map(|container| {
            let obstacle = preflight::check(self.input, container.spec, script.behavior(container).image_user)?;
            Some(format!("container {}: {}", container.name(), obstacle.message()))
        }));
        if !problems.is_empty() {
            self.plan.warnings.push(would_fail(&problems.join("; ")));
        }
        true
    }

    fn reject(&mut self, Rejection { reason, message }: &Rejection) {
        let start_time = self.start_time();
        // A stored time is rounded down to the second.
        if !self.plan.is_due(start_time, REJECTION_DELAY * 2, self.input.now) {
            return;
        }
        self.plan.pod_event(EventType::Warning, reason.clone(), message);
        let mut status = self.input.pod.sub("status").clone();
        status.set_at(&["phase"], "Failed".into());
        status.set_at(&["reason"], reason.as_str().into());
        status.set_at(&["message"], format!("Pod was rejected: {message}").into());
        status.set_at(&["startTime"], pods::seconds(start_time).into());
        self.write(status);
    }

    fn exceed_deadline(&mut self) {
        self.plan.pod_event(EventType::Normal, DEADLINE_REASON, DEADLINE_MESSAGE);
        Runtime { input: self.input, plan: &mut self.plan }.stop_all(&mut self.containers);
        let mut status = self.status(Phase::Failed, false);
        status.set_at(&["reason"], DEADLINE_REASON.into());
        status.set_at(&["message"], DEADLINE_MESSAGE.into());
        self.write(status);
    }

    /// Stops the containers of a deleted Pod, and then removes it.
    fn terminate(&mut self) {
        let Input { pod, script, now, .. } = self.input;
        let grace = seconds(pod.sub("metadata").int("deletionGracePeriodSeconds"));
        let requested =
            pods::time(pod.sub("metadata"), "deletionTimestamp").and_then(|end| end.checked_sub(grace).ok());
        if requested.is_some_and(|requested| !self.plan.is_due(requested, script.stop_after.min(grace), *now)) {
            return;
        }
        if pods::is_terminal(pod) {
            // Without a grace period, only finalizers keep the Pod.
            self.plan.write = (!grace.is_zero()).then_some(Write::Remove);
            return;
        }
        Runtime { input: self.input, plan: &mut self.plan }.stop_all(&mut self.containers);
        let phase = Some(Phase::of(&self.containers)).filter(|phase| phase.is_terminal()).unwrap_or(Phase::Failed);
        self.write(self.status(phase, false));
    }

    /// Does the node controller's part. The kubelet of an unreachable node does nothing, not even finish a deletion.
    fn mark_not_ready(&mut self) {
        if pods::is_ready(self.input.pod) {
            let mut status = self.input.pod.sub("status").clone();
            Condition::plain(false).set(&mut status, "Ready", self.input.now);
            self.write(status);
        }
    }

    fn had_sandbox(&self) -> bool {
        pods::condition(self.input.pod, SANDBOX).is_some_and(|condition| condition.text("status") == "True")
    }

    /// Returns when the kubelet accepted the Pod, which it does as soon as the Pod is scheduled.
    fn start_time(&self) -> Timestamp {
        let pod = self.input.pod;
        pods::time(pod.sub("status"), "startTime")
            .or_else(|| pods::time(pods::condition(pod, "PodScheduled")?, "lastTransitionTime"))
            .or_else(|| pods::time(pod.sub("metadata"), "creationTimestamp"))
            .unwrap_or(self.input.now)
    }

    fn node_is_ready(&self) -> bool {
        self.input.mode == KubeletMode::Lenient || self.input.node == Health::Ready
    }

    fn status(&self, phase: Phase, has_sandbox: bool) -> Value {
        let summary =
            Summary { phase, has_sandbox, node_is_ready: self.node_is_ready(), start_time: self.start_time() };
        status::render(self.input.pod, &self.containers, summary, self.input.now)
    }

    fn write(&mut self, status: Value) {
        if status == *self.input.pod.sub("status") {
            return;
        }
        self.plan.lost_node = !self.node_is_ready() && pods::is_ready(self.input.pod);
        self.plan.write = Some(Write::Status(status));
    }
}

fn seconds(count: i64) -> Duration {
    Duration::from_secs(count.try_into().unwrap_or_default())
}
