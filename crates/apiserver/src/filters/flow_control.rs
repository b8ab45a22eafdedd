//! Flow control: limits on concurrent requests, with fair queuing.
//!
//! As upstream, read-only and mutating requests have separate limits. A request over the limit waits in its user's
//! queue, and the queues are served in turn, so that no user starves another. This is API Priority and Fairness with
//! one queue per user. Heartbeats and leader election have seats of their own. The objects of `flowcontrol.apiserver.k8s.io` are stored but have no effect.

use crate::api::metrics::{Histograms, NONE};
use crate::api::request::{MUTATING, READING, RequestInfo, Verb};
use crate::auth::{MASTERS, UserInfo};
use parking_lot::Mutex;
use std::collections::{HashMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;
use tokio::sync::oneshot;
use tokio::time::Instant;

/// How many requests of one user may wait (upstream's `queueLengthLimit`).
const QUEUE: usize = 50;
/// How many requests may wait in all, in parts of those that are handled at the same time.
const WAITING: usize = 8;
/// How long a request waits (upstream: a quarter of the time that it has).
const MAX_WAIT: Duration = Duration::from_secs(15);

/// The name of the level for heartbeats and leader election, which has a quarter of the seats for mutating requests.
const RESERVED: &str = "reserved";
const FEWEST_RESERVED: usize = 10;

/// The limits of a server; 0 is none.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// How many requests that only read are handled at the same time.
    pub reading: usize,
    /// How many that change something.
    pub mutating: usize,
}

impl Default for Limits {
    /// Upstream's.
    fn default() -> Self {
        Limits { reading: 400, mutating: 200 }
    }
}

/// The priority levels.
pub(crate) struct FlowControl {
    reading: Option<Arc<PriorityLevel>>,
    mutating: Option<Arc<PriorityLevel>>,
    reserved: Option<Arc<PriorityLevel>>,
    waits: Histograms,
}

/// The counters of a priority level.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct LevelStats {
    /// How many requests it handles at the same time.
    pub limit: usize,
    /// How many are handled.
    pub executing: usize,
    /// How many wait.
    pub waiting: usize,
    /// The total number of dispatched requests.
    pub dispatched: u64,
    /// The number of requests rejected because a queue was full.
    pub queue_full: u64,
    /// The number of requests rejected because they waited too long.
    pub timed_out: u64,
}

impl FlowControl {
    pub fn new(limits: Limits) -> Self {
        let level = |limit: usize| (limit > 0).then(|| Arc::new(PriorityLevel { limit, ..PriorityLevel::default() }));
        let waits = Histograms::new(
            "apiserver_flowcontrol_request_wait_duration_seconds",
            "Time that queued requests spent waiting, in seconds.",
            NONE,
            &["execute", "flow_schema", "priority_level"],
            &WAITS,
        );
        // Create the series of dispatched requests in advance.
        [READING, MUTATING, RESERVED].into_iter().for_each(|name| drop(waits.one(&["true", USERS, name])));
        let reserved = level(if limits.mutating == 0 { 0 } else { (limits.mutating / 4).max(FEWEST_RESERVED) });
        FlowControl { reading: level(limits.reading), mutating: level(limits.mutating), reserved, waits }
    }

    /// Waits for a seat, which the request holds until it is dropped. Returns `None` if the server is overloaded.
    pub async fn enter(&self, info: &RequestInfo, user: &UserInfo) -> Option<Seat> {
        let (name, level) = match info.is_mutating() {
            _ if is_vital(info, user) => (RESERVED, &self.reserved),
            true => (MUTATING, &self.mutating),
            false => (READING, &self.reading),
        };
        let Some(level) = level.as_ref().filter(|_| !is_exempt(info, user)) else { return Some(Seat(None)) };
        let waiter = match level.enqueue(&user.name) {
            Enqueued::Dispatched(seat) => return Some(seat),
            Enqueued::Full => return None,
            Enqueued::Queued(waiter) => waiter,
        };
        // Boxed: few wait, and every request would have room for it.
        Box::pin(async move {
            let began = Instant::now();
            let seat = level.wait(waiter, MAX_WAIT).await;
            let executes = if seat.is_some() { "true" } else { "false" };
            self.waits.observe(&[executes, USERS, name], began.elapsed().as_secs_f64());
            seat
        })
        .await
    }

    /// Returns the counters of each priority level.
    pub fn stats(&self) -> [(&'static str, LevelStats); 3] {
        let of = |level: &Option<Arc<PriorityLevel>>| level.as_ref().map(|level| level.stats()).unwrap_or_default();
        [(READING, of(&self.reading)), (MUTATING, of(&self.mutating)), (RESERVED, of(&self.reserved))]
    }

    /// How long requests waited.
    pub fn waits(&self) -> &Histograms {
        &self.waits
    }
}

/// The only flow schema, which queues per user.
pub(crate) const USERS: &str = "users";
/// Upper bounds in seconds of waiting (upstream's).
const WAITS: [f64; 13] = [0.0, 0.005, 0.02, 0.05, 0.1, 0.2, 0.5, 1.0, 2.0, 5.0, 10.0, 15.0, 30.0];

/// Requests that last as long as they like, the administrator's, and probes.
fn is_exempt(info: &RequestInfo, user: &UserInfo) -> bool {
    let probe = || ["/healthz", "/livez", "/readyz"].iter().any(|page| info.path.starts_with(page));
    is_long_running(info) || user.in_group(MASTERS) || !info.is_resource && probe()
}

/// Returns whether a request is a node's heartbeat, or renews the Lease of a system component.
fn is_vital(info: &RequestInfo, user: &UserInfo) -> bool {
    if !matches!(info.verb, Verb::Get | Verb::Create | Verb::Update | Verb::Patch) {
        return false;
    }
    let is_component = || {
        matches!(user.name.as_str(), "system:kube-controller-manager" | "system:kube-scheduler")
            || user.in_group("system:serviceaccounts:kube-system")
    };
    match (info.group.as_str(), info.resource.as_str()) {
        ("coordination.k8s.io", "leases") => user.in_group("system:nodes") || is_component(),
        ("", "nodes") => user.in_group("system:nodes"),
        _ => false,
    }
}

/// Returns whether a request is a watch or another stream without a natural end.
pub(super) fn is_long_running(info: &RequestInfo) -> bool {
    let is_stream = info.is_stream();
    is_stream || info.verb == Verb::Watch && info.is_resource
}

#[derive(Debug, Default)]
struct PriorityLevel {
    limit: usize,
    state: Mutex<State>,
}

#[derive(Debug, Default)]
struct State {
    executing: usize,
    waiting: usize,
    dispatched: u64,
    queue_full: u64,
    timed_out: u64,
    /// The waiting requests of each user, oldest first.
    queues: HashMap<String, VecDeque<oneshot::Sender<Seat>>>,
    /// The users with waiting requests, in the order in which they are served.
    rotation: VecDeque<String>,
}

/// The result of enqueuing a request.
enum Enqueued {
    /// It is in.
    Dispatched(Seat),
    /// The request is queued, and receives a seat later.
    Queued(oneshot::Receiver<Seat>),
    /// There are too many.
    Full,
}

/// A place among the requests that are handled; the next one gets it when it is dropped.
#[derive(Debug)]
pub(crate) struct Seat(Option<Arc<PriorityLevel>>);

impl PriorityLevel {
    fn enqueue(self: &Arc<Self>, user: &str) -> Enqueued {
        let mut state = self.state.lock();
        if state.executing < self.limit {
            state.executing += 1;
            state.dispatched += 1;
            return Enqueued::Dispatched(Seat(Some(self.clone())));
        }
        let full = state.waiting >= self.limit * WAITING;
        let waiter = if full { None } else { state.wait(user) };
        state.queue_full += u64::from(waiter.is_none());
        waiter.map_or(Enqueued::Full, Enqueued::Queued)
    }

    /// Waits for a seat. A request that gives up drops the receiver, and a seat that was already sent passes to the
    /// next one.
    async fn wait(&self, waiter: oneshot::Receiver<Seat>, patience: Duration) -> Option<Seat> {
        let seat = tokio::time::timeout(patience, waiter).await.ok().and_then(Result::ok);
        let mut state = self.state.lock();
        state.dispatched += u64::from(seat.is_some());
        state.timed_out += u64::from(seat.is_none());
        seat
    }

    fn stats(&self) -> LevelStats {
        let (limit, state) = (self.limit, self.state.lock());
        let State { executing, waiting, dispatched, queue_full, timed_out, .. } = *state;
        LevelStats { limit, executing, waiting, dispatched, queue_full, timed_out }
    }

    fn leave(self: Arc<Self>) {
        let mut state = self.state.lock();
        let mut seat = Seat(Some(self.clone()));
        while let Some(next) = state.next() {
            match next.send(seat) {
                Ok(()) => return,
                Err(back) => seat = back,
            }
        }
        state.executing -= 1;
        seat.0 = None;
    }
}

impl State {
    /// Appends a request to its user's queue. Returns `None` if that is full.
    fn wait(&mut self, user: &str) -> Option<oneshot::Receiver<Seat>> {
        let queue = self.queues.entry(user.to_owned()).or_default();
        // Those that gave up wait no more.
        let before = queue.len();
        queue.retain(|waiting| !waiting.is_closed());
        self.waiting -= before - queue.len();
        if queue.len() >= QUEUE {
            return None;
        }
        if before == 0 {
            self.rotation.push_back(user.to_owned());
        }
        let (sender, receiver) = oneshot::channel();
        queue.push_back(sender);
        self.waiting += 1;
        Some(receiver)
    }

    /// Removes the next request to dispatch.
    fn next(&mut self) -> Option<oneshot::Sender<Seat>> {
        let user = self.rotation.pop_front()?;
        let queue = self.queues.get_mut(&user)?;
        let next = queue.pop_front();
        self.waiting -= usize::from(next.is_some());
        if queue.is_empty() {
            self.queues.remove(&user);
        } else {
            self.rotation.push_back(user);
        }
        next
    }
}

impl Drop for Seat {
    fn drop(&mut self) {
        if let Some(turnstile) = self.0.take() {
            turnstile.leave();
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn heartbeats_pass_when_all_other_seats_are_taken() {
        let control = FlowControl::new(Limits { reading: 1, mutating: 1 });
        let enter = async |group: &str, path: &str| {
            let info = RequestInfo::new(&http::Method::PUT, path, &crate::api::request::Query::parse(None));
            control.enter(&info, &UserInfo { groups: vec![group.to_owned()], ..UserInfo::default() }).await
        };
        let lease = "/apis/coordination.k8s.io/v1/namespaces/a/leases/b";
        let _taken = enter("dev", "/api/v1/namespaces/a/configmaps/b").await.unwrap();
        for (group, path, passes) in [
            ("system:nodes", lease, true),
            ("system:nodes", "/api/v1/nodes/a/status", true),
            ("system:serviceaccounts:kube-system", lease, true),
            ("system:nodes", "/api/v1/namespaces/a/events/b", false),
            ("dev", lease, false),
        ] {
            assert_eq!(enter(group, path).await.is_some(), passes, "{group} {path}");
        }
    }

    fn turnstile(limit: usize) -> Arc<PriorityLevel> {
        Arc::new(PriorityLevel { limit, ..PriorityLevel::default() })
    }

    async fn enter(turnstile: &Arc<PriorityLevel>, user: &str, patience: Duration) -> Option<Seat> {
        match turnstile.enqueue(user) {
            Enqueued::Dispatched(seat) => Some(seat),
            Enqueued::Queued(waiter) => turnstile.wait(waiter, patience).await,
            Enqueued::Full => None,
        }
    }

    /// Enqueues a request and reports when it is dispatched.
    fn come(
        turnstile: &Arc<PriorityLevel>,
        user: &'static str,
        order: &Arc<Mutex<Vec<&'static str>>>,
    ) -> tokio::task::JoinHandle<()> {
        let (turnstile, order) = (turnstile.clone(), order.clone());
        tokio::spawn(async move {
            let seat = enter(&turnstile, user, MAX_WAIT).await;
            order.lock().push(user);
            drop(seat);
        })
    }

    #[tokio::test]
    async fn users_are_queued_fairly() {
        let (turnstile, order) = (turnstile(1), Arc::default());
        let first = enter(&turnstile, "first", MAX_WAIT).await;
        let mut all = Vec::new();
        for user in ["greedy", "greedy", "greedy", "greedy", "modest", "other"] {
            all.push(come(&turnstile, user, &order));
            tokio::task::yield_now().await;
        }
        drop(first);
        for one in all {
            one.await.unwrap();
        }
        assert_eq!(*order.lock(), ["greedy", "modest", "other", "greedy", "greedy", "greedy"]);
        let state = turnstile.state.lock();
        assert_eq!((state.executing, state.waiting, state.queues.len(), state.rotation.len()), (0, 0, 0, 0));
    }

    #[tokio::test]
    async fn queues_are_bounded_and_others_get_in_still() {
        let (turnstile, order) = (turnstile(20), Arc::default());
        let mut seats = Vec::new();
        for _ in 0..20 {
            seats.push(enter(&turnstile, "greedy", MAX_WAIT).await.unwrap());
        }
        let mut waiting: Vec<_> = (0..QUEUE).map(|_| come(&turnstile, "greedy", &order)).collect();
        tokio::task::yield_now().await;
        assert!(enter(&turnstile, "greedy", MAX_WAIT).await.is_none());
        waiting.push(come(&turnstile, "modest", &order));
        tokio::task::yield_now().await;
        assert_eq!((turnstile.stats().queue_full, turnstile.stats().dispatched), (1, 20));
        seats.clear();
        for one in waiting {
            one.await.unwrap();
        }
        assert!(order.lock().iter().position(|user| *user == "modest") < Some(3));
    }

    #[tokio::test]
    async fn a_cancelled_request_holds_no_seat() {
        let turnstile = turnstile(1);
        let seat = enter(&turnstile, "a", MAX_WAIT).await;
        assert!(enter(&turnstile, "b", Duration::from_millis(1)).await.is_none());
        assert!(enter(&turnstile, "b", Duration::from_millis(1)).await.is_none());
        drop(seat);
        assert_eq!((turnstile.stats().executing, turnstile.stats().timed_out), (0, 2));
        assert!(enter(&turnstile, "c", MAX_WAIT).await.is_some());
        let state = turnstile.state.lock();
        assert_eq!((state.executing, state.waiting), (0, 0));
    }

    #[test]
    fn long_running_requests_and_masters_are_exempt() {
        let info = |method: &str, path: &str, query: &str| {
            let method = http::Method::from_bytes(method.as_bytes()).unwrap();
            RequestInfo::new(&method, path, &crate::api::request::Query::parse(Some(query)))
        };
        let user = UserInfo::anonymous();
        for (request, exempt, mutating) in [
            (info("GET", "/api/v1/pods", "watch=1"), true, false),
            (info("GET", "/api/v1/pods", ""), false, false),
            (info("POST", "/api/v1/namespaces/a/pods/b/exec", ""), true, true),
            (info("PATCH", "/api/v1/namespaces/a/pods/b", ""), false, true),
            (info("GET", "/readyz", ""), true, false),
            (info("GET", "/openapi/v2", ""), false, false),
        ] {
            assert_eq!((is_exempt(&request, &user), request.is_mutating()), (exempt, mutating), "{}", request.path);
            assert!(is_exempt(&request, &UserInfo::server()));
        }
    }
}
