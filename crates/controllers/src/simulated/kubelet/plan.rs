//! The result of a decision about a Pod: a write, Events, and the time of the next decision.

use super::container::Container;
use client::events::EventType;
use jiff::Timestamp;
use object::Value;
use std::borrow::Cow;
use std::time::Duration;

#[derive(Debug, Default)]
pub(super) struct Plan {
    pub write: Option<Write>,
    /// The Events that describe the write. They are recorded only if it succeeds.
    pub events: Vec<Event>,
    /// Warnings that the status does not reflect, as reason and message. Each is recorded once per Pod.
    pub warnings: Vec<(&'static str, String)>,
    /// Whether the write makes the Pod unready because its node is not ready.
    pub lost_node: bool,
    pub requeue: Option<Duration>,
}

#[derive(Debug, PartialEq)]
pub(super) enum Write {
    Status(Value),
    /// Removes a deleted Pod whose containers have stopped.
    Remove,
}

#[derive(Debug, PartialEq)]
pub(super) struct Event {
    pub severity: EventType,
    pub reason: Cow<'static, str>,
    pub message: String,
    /// The container that the Event is about, such as `spec.containers{main}`.
    pub field_path: Option<String>,
}

impl Plan {
    /// Returns whether `wait` has passed since `since`. If not, schedules another decision for that time.
    pub fn is_due(&mut self, since: Timestamp, wait: Duration, now: Timestamp) -> bool {
        let left = wait.saturating_sub(now.duration_since(since).try_into().unwrap_or_default());
        if !left.is_zero() {
            self.requeue = Some(self.requeue.map_or(left, |earlier| earlier.min(left)));
        }
        left.is_zero()
    }

    pub fn pod_event(&mut self, severity: EventType, reason: impl Into<Cow<'static, str>>, message: &str) {
        self.events.push(Event { severity, reason: reason.into(), message: message.to_owned(), field_path: None });
    }

    pub fn event(&mut self, container: &Container<'_>, severity: EventType, reason: &'static str, message: String) {
        let field_path = Some(format!("spec.{}{{{}}}", container.list, container.name()));
        self.events.push(Event { severity, reason: reason.into(), message, field_path });
    }
}
