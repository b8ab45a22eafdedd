//! Events: human-readable reports about an object.
//!
//! As in client-go's recorder, repeated events are counted and similar ones are aggregated. Each object is limited to a
//! burst of 25 events, and then one every five minutes.

mod correlate;

use crate::client::Call;
use crate::resources::EVENTS;
use crate::{Api, Client, Clock, Patch, PatchParams};
use correlate::{Correlator, Step};
use http::Method;
use object::{Map, Value, map};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};
use tokio::sync::mpsc;

/// How many events may wait to be sent; further ones are lost (client-go's bound).
const WAITING: usize = 1000;
/// When this many Events wait, they are created in parallel, so that one recorder keeps up with many workers.
const BATCH: usize = 64;

/// How an event is meant.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventType {
    /// All is well.
    Normal,
    /// Something may be wrong.
    Warning,
}

impl EventType {
    fn name(self) -> &'static str {
        match self {
            EventType::Normal => "Normal",
            EventType::Warning => "Warning",
        }
    }
}

/// The additional attributes of an event.
#[derive(Clone, Debug, Default)]
pub struct Marks<'a> {
    /// Its labels.
    pub labels: Map,
    /// Where it is if the object is in no namespace; `default` if empty.
    pub namespace: &'a str,
}

/// Records events of one component. Cheap to clone; clones count together.
#[derive(Clone)]
pub struct Recorder {
    sender: mpsc::Sender<Value>,
    component: Arc<str>,
    clock: Clock,
}

impl std::fmt::Debug for Recorder {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Recorder").field("component", &self.component).finish_non_exhaustive()
    }
}

impl Recorder {
    /// Returns a recorder for a component, which sends Events in the background. Call it inside a runtime.
    pub fn new(client: &Client, component: &str, clock: Clock) -> Self {
        let (sender, mut receiver) = mpsc::channel::<Value>(WAITING);
        let api = client.api(&EVENTS);
        let time = clock.clone();
        tokio::spawn(async move {
            let mut correlator = Correlator::default();
            while let Some(event) = receiver.recv().await {
                let backlog = if receiver.len() >= BATCH { BATCH } else { 0 };
                let more = std::iter::from_fn(|| receiver.try_recv().ok()).take(backlog);
                send(&api, &mut correlator, std::iter::once(event).chain(more).collect(), time()).await;
            }
        });
        Recorder { sender, component: component.into(), clock }
    }

    /// A recorder that records nothing: for tests.
    pub fn silent() -> Self {
        Recorder { sender: mpsc::channel(1).0, component: "".into(), clock: Arc::new(clock::now) }
    }

    /// Records an event for an object, which must have `apiVersion`, `kind` and `metadata`.
    pub fn event(&self, object: &Value, ty: EventType, reason: &str, message: &str) {
        self.event_about(reference(object), ty, reason, message);
    }

    /// Records an event for an object reference.
    pub fn event_about(&self, involved: Map, ty: EventType, reason: &str, message: &str) {
        self.tell(involved, Marks::default(), ty, reason, message);
    }

    /// Records an event with additional attributes.
    pub fn event_with(&self, object: &Value, marks: Marks<'_>, ty: EventType, reason: &str, message: &str) {
        self.tell(reference(object), marks, ty, reason, message);
    }

    fn tell(&self, involved: Map, marks: Marks<'_>, ty: EventType, reason: &str, message: &str) {
        let now = (self.clock)();
        let text = |key: &str| involved.get(key).and_then(Value::as_str).unwrap_or_default();
        let namespace = match (text("namespace"), marks.namespace) {
            ("", "") => "default",
            ("", namespace) | (namespace, _) => namespace,
        };
        let time = seconds(now);
        let mut metadata = map! { "name" => name(text("name"), now), "namespace" => namespace };
        if !marks.labels.is_empty() {
            metadata.insert("labels", marks.labels);
        }
        let event = map! {
            "apiVersion" => "v1",
            "kind" => "Event",
            "metadata" => metadata,
            "reason" => reason,
            "message" => message,
            "type" => ty.name(),
            "count" => 1i64,
            "firstTimestamp" => time.as_str(),
            "lastTimestamp" => time.as_str(),
            "source" => map! { "component" => &*self.component },
            "reportingComponent" => &*self.component,
            "reportingInstance" => "",
            "involvedObject" => involved,
        };
        if self.sender.try_send(Value::Object(event)).is_err() {
            tracing::debug!(reason, message, "dropped an event");
        }
    }
}

/// The reference to an object that has its `apiVersion`, `kind` and `metadata`.
pub fn reference(object: &Value) -> Map {
    let mut out = Map::new();
    let top = |key: &str| object.get(key).and_then(Value::as_str).unwrap_or_default();
    for (key, text) in [
        ("apiVersion", top("apiVersion")),
        ("kind", top("kind")),
        ("namespace", object.namespace()),
        ("name", object.name()),
        ("uid", object.meta_str("uid")),
        ("resourceVersion", object.meta_str("resourceVersion")),
    ] {
        if !text.is_empty() {
            out.insert(key, text);
        }
    }
    out
}

/// The longest name that an event can have.
const LONGEST: usize = 253;

/// An event's name: that of the object and the time in nanoseconds, or one more than the last where the clock is coarse.
fn name(object: &str, now: jiff::Timestamp) -> String {
    static LAST: AtomicI64 = AtomicI64::new(0);
    let now = i64::try_from(now.as_nanosecond()).unwrap_or_default();
    let next = |last: i64| Some(now.max(last.saturating_add(1)));
    let last = LAST.try_update(Ordering::Relaxed, Ordering::Relaxed, next).unwrap_or_default();
    // The name of an object may be as long as a name may be.
    let object = object.get(..LONGEST - 17).map_or(object, |cut| cut.trim_end_matches(['-', '.']));
    format!("{object}.{:x}", now.max(last.saturating_add(1)))
}

/// A time as objects have it, to the second.
fn seconds(now: jiff::Timestamp) -> String {
    jiff::Timestamp::from_second(now.as_second()).unwrap_or(now).to_string()
}

/// Creates Events, or raises the counts of earlier ones.
async fn send(api: &Api, correlator: &mut Correlator, events: Vec<Value>, now: jiff::Timestamp) {
    let mut new = Vec::new();
    for event in events {
        let Some((mut event, key, step)) = correlator.correlate(event, now) else { continue };
        if let Step::Count(change) = step {
            // The Event to count may be among these.
            create(api, std::mem::take(&mut new)).await;
            let patch = Patch::Strategic(Value::Object(change));
            match api.patch(event.namespace(), event.name(), &patch, &PatchParams::default()).await {
                Ok(_) => continue,
                // The Event has expired, and a new one continues its count.
                Err(error) if error.is_not_found() => {
                    let name = name(event.str_at(&["involvedObject", "name"]).unwrap_or_default(), now);
                    event.metadata_mut().insert("name", name);
                    correlator.created(key, &event);
                }
                Err(error) => {
                    tracing::debug!(%error, "failed to update the count of an event");
                    continue;
                }
            }
        }
        new.push(event);
    }
    create(api, new).await;
}

async fn create(api: &Api, events: Vec<Value>) {
    let requests = events.iter().map(|event| {
        let target = EVENTS.path(event.namespace(), "", "");
        // The response has nothing new, so it is not decoded.
        api.client().bytes(Call { method: Method::POST, body: Some(event), ..Call::get(target) })
    });
    // This is routine in a terminating namespace.
    for error in futures_util::future::join_all(requests).await.into_iter().filter_map(Result::err) {
        tracing::debug!(%error, "failed to create an event");
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_differ_at_the_same_time() {
        let now = jiff::Timestamp::UNIX_EPOCH;
        assert_ne!(name("a", now), name("a", now));
    }
}
