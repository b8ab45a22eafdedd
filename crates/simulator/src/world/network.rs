//! The network between the controllers and the servers: its latency, its faults, and the request that a scenario holds.

use crate::outcome::Report;
use crate::scenario::{Actor, Point};
use bytes::Bytes;
use http::{Method, Request};
use parking_lot::Mutex;
use std::collections::{BTreeMap, VecDeque};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// A client that repeats a rejected write this often within `LOOP_WINDOW` has no backoff, unless its rate is falling.
const LOOP_REPEATS: usize = 60;
const LOOP_WINDOW: Duration = Duration::from_secs(3);

/// The network's view of a request.
pub struct Call {
    pub actor: Actor,
    pub path: String,
    /// The plural, with the subresource if there is one.
    pub resource: String,
    pub class: Class,
    /// The body of a creation, whose path does not tell it from that of another object.
    created: Bytes,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Class {
    Read,
    Watch,
    Write,
    /// Leases and Events, which are written even while nothing else happens.
    Background,
}

impl Call {
    pub fn of(actor: Actor, request: &Request<Bytes>) -> Self {
        let (path, query) = (request.uri().path(), request.uri().query().unwrap_or_default());
        let segments: Vec<&str> = path.split('/').skip(if path.starts_with("/apis") { 4 } else { 3 }).collect();
        let resource = match segments[..] {
            ["namespaces", _, subresource @ ("status" | "finalize")] => format!("namespaces/{subresource}"),
            ["namespaces", _, plural, _, subresource] => format!("{plural}/{subresource}"),
            ["namespaces", _, plural, ..] => plural.to_owned(),
            [plural, _, subresource] => format!("{plural}/{subresource}"),
            _ => segments.first().copied().unwrap_or_default().to_owned(),
        };
        let class = match request.method() {
            _ if query.contains("watch=") => Class::Watch,
            _ if resource == "leases" || resource == "events" => Class::Background,
            &Method::GET => Class::Read,
            _ if query.contains("dryRun") || resource.ends_with("reviews") => Class::Read,
            _ => Class::Write,
        };
        let created = if request.method() == Method::POST { request.body().clone() } else { Bytes::new() };
        Call { actor, path: path.to_owned(), resource, class, created }
    }
}

/// A request that waits until this is dropped.
pub struct Held {
    release: Option<oneshot::Sender<Lost>>,
    is_lost: bool,
}

/// Notifies a held request that its response is lost.
pub struct Lost;

impl Held {
    pub fn with_lost_response(mut self) -> Self {
        self.is_lost = true;
        self
    }
}

impl Drop for Held {
    fn drop(&mut self) {
        if let Some(release) = self.release.take().filter(|_| self.is_lost) {
            _ = release.send(Lost);
        }
    }
}

struct Trap {
    point: Point,
    remaining: u32,
    suffix: String,
    sprung: oneshot::Sender<Held>,
}

/// The faults that are in force.
#[derive(Default)]
pub struct Faults {
    /// The number of requests until one fails, and its status code.
    pub failures: Vec<(u32, u16)>,
    /// The number of users' writes until one fails, and whether it is executed.
    pub user_failures: Vec<(u32, bool)>,
    pub outages: BTreeMap<String, Instant>,
    pub unreadable: BTreeMap<String, Instant>,
    /// Until when each resource's events are late, and whether its watches then expire.
    pub late_watches: BTreeMap<String, (Instant, bool)>,
}

#[derive(Default)]
struct State {
    trap: Option<Trap>,
    sent: BTreeMap<String, u64>,
    rejections: BTreeMap<(String, Bytes), VecDeque<Instant>>,
    last_request: Option<Instant>,
}

pub struct Network {
    seed: u64,
    target: Actor,
    pub report: Report,
    pub faults: Mutex<Faults>,
    state: Mutex<State>,
}

impl Network {
    pub fn new(seed: u64, target: Actor, report: Report) -> Self {
        Network { seed, target, report, faults: Mutex::default(), state: Mutex::default() }
    }

    /// Waits for the latency of one message. It depends on the earlier messages of the same `route` only, so that removing
    /// an unrelated step from a scenario changes little.
    pub async fn travel(&self, route: &str) {
        let mut hasher = DefaultHasher::new();
        {
            let mut state = self.state.lock();
            let sent = state.sent.entry(route.to_owned()).or_default();
            *sent += 1;
            (self.seed, route, *sent).hash(&mut hasher);
        }
        let random = hasher.finish();
        let longest = if random.is_multiple_of(16) { 60 } else { 4 };
        tokio::time::sleep(Duration::from_millis(1 + (random >> 8) % longest)).await;
    }

    /// Holds the target's nth next write to a path that ends in `suffix`, or to its status. Dropping the receiver cancels that.
    pub fn hold(&self, point: Point, nth: u32, suffix: String) -> oneshot::Receiver<Held> {
        let (sprung, held) = oneshot::channel();
        self.state.lock().trap = Some(Trap { point, remaining: nth, suffix, sprung });
        held
    }

    /// Passes a point at which a request can be held.
    pub async fn pass(&self, call: &Call, point: Point) -> Option<Lost> {
        if call.actor != self.target || call.class != Class::Write {
            return None;
        }
        let trap = self.state.lock().trap.take_if(|trap| {
            trap.remaining = trap.remaining.saturating_sub(
                (trap.point == point && call.path.trim_end_matches("/status").ends_with(&trap.suffix)).into(),
            );
            trap.remaining == 0
        })?;
        let (release, released) = oneshot::channel();
        trap.sprung.send(Held { release: Some(release), is_lost: false }).ok()?;
        released.await.ok()
    }

    /// Notes a request, and returns the status code with which a fault rejects it.
    pub fn admit(&self, call: &Call) -> Option<u16> {
        if matches!(call.class, Class::Background | Class::Watch) {
            return None;
        }
        self.state.lock().last_request = Some(Instant::now());
        if call.actor != self.target {
            return None;
        }
        let mut faults = self.faults.lock();
        faults.failures.iter_mut().for_each(|(remaining, _)| *remaining = remaining.saturating_sub(1));
        if let Some(index) = faults.failures.iter().position(|(remaining, _)| *remaining == 0) {
            self.report.count("fault FailRequest");
            return Some(faults.failures.remove(index).1);
        }
        let (ends, counter) = match call.class {
            Class::Write => (&faults.outages, "fault Outage"),
            _ => (&faults.unreadable, "fault Unreadable"),
        };
        ends.get(&call.resource).is_some_and(|end| *end > Instant::now()).then(|| {
            self.report.count(counter);
            503
        })
    }

    /// Notes a user's write. If a fault hits it, returns whether it is executed nevertheless.
    pub fn admit_user(&self) -> Option<bool> {
        let failures = &mut self.faults.lock().user_failures;
        failures.iter_mut().for_each(|(remaining, _)| *remaining = remaining.saturating_sub(1));
        let index = failures.iter().position(|(remaining, _)| *remaining == 0)?;
        self.report.count("fault FailUser");
        Some(failures.remove(index).1)
    }

    /// Notes that a write was rejected, and reports a client that repeats it without backoff.
    pub fn note_rejection(&self, call: &Call) {
        self.report.count("checked backoff");
        let mut state = self.state.lock();
        let times = state.rejections.entry((call.path.clone(), call.created.clone())).or_default();
        times.push_back(Instant::now());
        times.retain(|time| time.elapsed() < LOOP_WINDOW);
        let latest = times.iter().filter(|time| time.elapsed() < LOOP_WINDOW / 3).count();
        if times.len() >= LOOP_REPEATS && latest >= LOOP_REPEATS / 3 {
            let detail = format!("{LOOP_REPEATS} writes to {} were rejected within {LOOP_WINDOW:?}", call.path);
            self.report.violate(format!("no backoff: {}", call.resource), detail);
        }
    }

    /// Returns whether a watch's events are held back now, and if so, whether it will expire.
    pub fn lateness(&self, call: &Call) -> Option<bool> {
        let (end, expires) = *self.faults.lock().late_watches.get(&call.resource)?;
        (call.actor == self.target && end > Instant::now()).then_some(expires)
    }

    /// Returns when the last request other than background traffic was sent.
    pub fn last_request(&self) -> Option<Instant> {
        self.state.lock().last_request
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_request_is_classified_by_its_path() {
        for (method, uri, resource, class) in [
            ("PATCH", "/api/v1/namespaces/a", "namespaces", Class::Write),
            ("PUT", "/api/v1/namespaces/a/finalize", "namespaces/finalize", Class::Write),
            ("GET", "/api/v1/namespaces/a/pods?watch=true", "pods", Class::Watch),
            ("PATCH", "/apis/g/v1/namespaces/a/applications/b/status", "applications/status", Class::Write),
            ("PATCH", "/apis/g/v1/tenants/t/status?dryRun=All", "tenants/status", Class::Read),
            ("PUT", "/apis/coordination.k8s.io/v1/namespaces/a/leases/b", "leases", Class::Background),
            ("GET", "/version", "", Class::Read),
        ] {
            let call =
                Call::of(Actor::Manager, &Request::builder().method(method).uri(uri).body(Bytes::new()).unwrap());
            assert!(call.resource == resource && call.class == class, "{uri}: {}", call.resource);
        }
    }
}
