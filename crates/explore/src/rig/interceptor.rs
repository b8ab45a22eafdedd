//! Stands between the listener and the server. It attributes changes to requests, and injects the faults.
//!
//! Errors and expired watches are the server's own faults, whose rules are attached to single requests.

use super::journal::{Activity, Effect, Journal, Read, Topic, Write};
use super::rejections::{Attempt, Rejections};
use crate::perturbation::{Fault, Point};
use crate::state::Id;
use apiserver::Server;
use apiserver::answer::Body;
use apiserver::auth::UserInfo;
use apiserver::http::Handler;
use apiserver::internal::{Faults, InvalidFaults};
use apiserver::request::{Query, RequestInfo, Verb};
use bytes::Bytes;
use futures_util::stream;
use http_body_util::{BodyExt, StreamBody};
use parking_lot::{Mutex, MutexGuard};
use std::collections::{BTreeMap, BTreeSet};
use std::future::pending;
use std::sync::{Arc, Weak};
use store::{Expect, Revision};
use tokio::sync::watch;

type Request = http::Request<Bytes>;
type Response = http::Response<Body>;

pub(crate) struct Interceptor {
    server: Arc<Server>,
    /// The name of the user. Every other client is the operator.
    user: &'static str,
    state: Mutex<State>,
    pub watches: watch::Sender<Watches>,
    /// Whether the request that meets the fault has to wait.
    pub is_paused: watch::Sender<bool>,
    /// Whether the run has ended.
    pub is_over: watch::Sender<bool>,
    lost_response: Arc<Faults>,
    internal_error: Arc<Faults>,
    failed_discovery: Arc<Faults>,
    expired_watch: Arc<Faults>,
    conflict: Arc<Faults>,
}

pub(crate) struct State {
    pub journal: Journal,
    /// The activity of the present step.
    pub activity: Activity,
    /// The fault that waits for its write.
    pub armed: Option<Fault>,
    /// Whether a fault has affected the operator.
    pub is_injected: bool,
    /// Whether the operator counts as killed, so that none of its requests is served.
    pub is_cut_off: bool,
    /// The different requests of the operator's present process. A repeated one is no sign of progress.
    pub requests: BTreeSet<String>,
    /// The resources that the operator has yet to watch, after a start or an expiry.
    pub awaited: BTreeSet<String>,
    /// For each resource whose watch has expired, the oldest revision from which another can start.
    compacted: BTreeMap<String, Revision>,
    /// The resource of each watch, for as long as that is open.
    watches: Vec<Weak<str>>,
    pub uses_kopf: bool,
    pub rejections: Rejections,
}

/// The treatment of the events of the operator's watches.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Watches {
    Flowing,
    /// The events of one resource, or of all, wait. Lists that permit it are served at the revision `stale`.
    Held {
        resource: Option<String>,
        stale: Option<Revision>,
    },
    /// The watches whose events were waiting end with 410.
    Expired,
}

impl Watches {
    fn holds(&self, plural: &str) -> bool {
        matches!(self, Watches::Held { resource, .. } if resource.iter().all(|it| it == plural))
    }
}

impl Interceptor {
    pub fn new(server: Arc<Server>, journal: Journal, user: &'static str) -> Result<Interceptor, InvalidFaults> {
        let rule = |fault: &str| Faults::parse(format!("rules: [{{fault: {fault}}}]").as_bytes()).map(Arc::new);
        let (activity, armed, is_injected, is_cut_off, requests, awaited, uses_kopf, rejections) = Default::default();
        Ok(Interceptor {
            server,
            user,
            state: Mutex::new(State {
                journal,
                activity,
                armed,
                is_injected,
                is_cut_off,
                requests,
                awaited,
                compacted: BTreeMap::new(),
                watches: Vec::new(),
                uses_kopf,
                rejections,
            }),
            watches: watch::Sender::new(Watches::Flowing),
            is_paused: watch::Sender::new(false),
            is_over: watch::Sender::new(false),
            lost_response: rule("lost-response")?,
            internal_error: rule("internal-error")?,
            failed_discovery: rule("internal-error, paths: ['/*']")?,
            expired_watch: rule("expired-watch")?,
            conflict: rule("conflict")?,
        })
    }

    /// Returns the state, with every commit so far.
    pub fn state(&self) -> MutexGuard<'_, State> {
        let mut state = self.state.lock();
        // The run reports the error at its next tick.
        let _ = state.journal.catch_up();
        state
    }

    /// Deletes the locks of leader elections, so that a successor need not wait for their expiry.
    pub async fn release_locks(&self) {
        let locks = std::mem::take(&mut self.state().journal.locks);
        self.server
            .store()
            .write_all(locks.into_iter().map(|key| store::Write::delete(key, Expect::Any)).collect())
            .await;
    }

    async fn forward(&self, request: Request, user: UserInfo) -> Response {
        Handler::handle(&self.server, request, user).await
    }

    /// Forwards a write, and returns whether it has changed a compared field.
    async fn write(&self, request: Request, user: UserInfo, info: &RequestInfo) -> (Response, bool) {
        let (start, is_user) = (self.state().journal.commits.len(), user.name == self.user);
        let is_locked = is_locked(info, request.body());
        let response = self.forward(request, user).await;
        let catalogue = self.server.catalogue();
        let Some(served) = catalogue.resource(&info.group, &info.version, &info.resource) else {
            return (response, false);
        };
        let namespace = if served.namespaced { info.namespace.clone() } else { String::new() };
        let target =
            Id { group: info.group.clone(), kind: served.kind.to_string(), namespace, name: info.name.clone() };
        let (verb, resource, code) = (info.verb.name(), resource(info), response.status());
        let request = format!("{}: {verb} {resource}", if is_user { "user" } else { "operator" });
        let State { journal, activity, .. } = &mut *self.state();
        if !code.is_success() && code != 504 {
            journal.remark(Topic::Failure(target.clone()), format!("{request} {}: {code}", target.path()));
            return (response, false);
        }
        let mut commits = journal.commits[start..].iter_mut().filter(|it| it.request.is_none()).filter(|it| {
            let is_named = it.id.name == target.name
                || target.name.is_empty() && (it.effect == Effect::Created) == (info.verb == Verb::Create);
            it.id.is_beside(&target) && is_named
        });
        let Some(commit) = commits.next() else { return (response, false) };
        // An eviction marks its Pod before it deletes it, and the deletion of a collection has a commit for each object.
        let has_further_commits = resource == "pods/eviction" || verb == "deletecollection";
        let own = commits.filter(|_| has_further_commits).map(|it| &*it).chain([&*commit]).filter(|_| !is_user);
        let stopped = Vec::from_iter(own.filter_map(|it| Some((it.stops.clone()?, it.id.clone()))));
        commit.request = Some(request);
        let writes = if is_user { &mut activity.user_writes } else { &mut activity.writes };
        writes.push(Write {
            is_uncompared: commit.is_uncompared,
            verb,
            resource,
            id: commit.id.clone(),
            revision: commit.revision,
            change: commit.change,
            is_locked,
        });
        stopped.into_iter().for_each(|(workload, written)| journal.note_stop(workload, written));
        (response, true)
    }

    async fn operator_write(&self, mut request: Request, user: UserInfo, info: &RequestInfo) -> Response {
        let fault = self.state().take_fault(info, request.body());
        match fault {
            Some(Fault::LostResponse { .. }) => _ = request.extensions_mut().insert(self.lost_response.clone()),
            Some(Fault::InternalError { .. }) => _ = request.extensions_mut().insert(self.internal_error.clone()),
            Some(Fault::Conflict { .. }) => _ = request.extensions_mut().insert(self.conflict.clone()),
            Some(_) => self.inject(&format!("`{} {}` is delayed", info.verb.name(), resource(info))).await,
            None => {}
        }
        let (response, has_changed) = self.write(request, user, info).await;
        match fault {
            Some(Fault::LostResponse { .. }) if response.status() != 504 => self.state().armed = fault,
            Some(Fault::LostResponse { .. }) => self.inject("the response is lost").await,
            Some(Fault::InternalError { .. }) => self.inject("that error was injected").await,
            // A request with an outdated resourceVersion gets its conflict without the rule.
            Some(Fault::Conflict { .. }) if !self.conflict.unused().is_empty() => self.state().armed = fault,
            Some(Fault::Conflict { .. }) => self.inject("that conflict was injected").await,
            _ if has_changed && self.state().crashes() => pending().await,
            _ => {}
        }
        response
    }

    /// Serves a get, a list, a watch or a request for discovery.
    async fn read(
        self: &Arc<Self>,
        mut request: Request,
        user: UserInfo,
        info: &RequestInfo,
        query: &Query,
    ) -> Response {
        let failed = self.state().take_failed_read(info);
        if let Some(point) = failed {
            let rule = if info.is_resource { &self.internal_error } else { &self.failed_discovery };
            request.extensions_mut().insert(rule.clone());
            self.inject(&format!("{point} fails with 500")).await;
            return self.forward(request, user).await;
        }
        match info.verb {
            Verb::Watch => self.watch(request, user, info).await,
            Verb::List if query.get("resourceVersion") == Some("0") => self.cached_list(request, user, info).await,
            _ => self.forward(request, user).await,
        }
    }

    /// Records a fault, and waits until the run lets its request continue.
    async fn inject(&self, remark: &str) {
        self.state().is_injected = true;
        self.state().journal.remark(Topic::Fault, remark.to_owned());
        let _ = self.is_paused.subscribe().wait_for(|is_paused| !is_paused).await;
    }

    /// Serves a list that accepts any revision.
    async fn cached_list(&self, mut request: Request, user: UserInfo, info: &RequestInfo) -> Response {
        self.state().activity.cached.insert(info.resource.clone());
        let watches = self.watches.borrow().clone();
        if let Watches::Held { stale: Some(revision), .. } = watches
            && watches.holds(&info.resource)
        {
            let pairs = request.uri().query().unwrap_or_default().split('&');
            let kept = pairs.filter(|it| !it.starts_with("resourceVersion") && !it.starts_with("limit="));
            let (path, kept) = (request.uri().path(), kept.flat_map(|pair| ["&", pair]).collect::<String>());
            if let Ok(uri) = format!("{path}?resourceVersion={revision}&resourceVersionMatch=Exact{kept}").parse() {
                *request.uri_mut() = uri;
            }
        }
        self.forward(request, user).await
    }

    async fn watch(self: &Arc<Self>, mut request: Request, user: UserInfo, info: &RequestInfo) -> Response {
        if self.state().is_compacted(&info.resource, &Query::parse(request.uri().query())) {
            request.extensions_mut().insert(self.expired_watch.clone());
            return self.forward(request, user).await;
        }
        let response = self.forward(request.clone(), user.clone()).await;
        if !response.status().is_success() {
            return response;
        }
        let resource = self.state().note_watch(&info.resource);
        response.map(|body| {
            let watch = HeldWatch { interceptor: self.clone(), resource, request, user, body };
            Body::stream(StreamBody::new(stream::unfold(watch, |mut watch| async move {
                let frame = watch.body.frame().await?;
                let frame = if watch.expires().await { watch.body.frame().await? } else { frame };
                Some((frame, watch))
            })))
        })
    }
}

impl Handler for Interceptor {
    type Body = Body;

    /// A request ends with its run. The server gives a large one a thread, for which the run's runtime would wait.
    async fn handle(self: &Arc<Self>, request: Request, user: UserInfo) -> Response {
        let mut is_over = self.is_over.subscribe();
        tokio::select! {
            response = self.serve(request, user) => response,
            _ = is_over.wait_for(|is_over| *is_over) => {
                let mut response = Response::new(Body::stream(http_body_util::Empty::new()));
                *response.status_mut() = http::StatusCode::SERVICE_UNAVAILABLE;
                response
            }
        }
    }
}

impl Interceptor {
    async fn serve(self: &Arc<Self>, request: Request, user: UserInfo) -> Response {
        let query = Query::parse(request.uri().query());
        let info = RequestInfo::new(request.method(), request.uri().path(), &query);
        let is_write = info.is_resource && !request.method().is_safe() && query.get("dryRun").is_none();
        if user.name == self.user {
            return if is_write { self.write(request, user, &info).await.0 } else { self.forward(request, user).await };
        }
        if !self.state().admits(&request, &info) {
            return pending().await;
        }
        let body = request.body().clone();
        let response = match info.verb {
            _ if is_discovery(&info) => self.read(request, user, &info, &query).await,
            _ if matches!(info.resource.as_str(), "" | "events" | "leases") => self.forward(request, user).await,
            _ if is_write => self.operator_write(request, user, &info).await,
            Verb::Get | Verb::List | Verb::Watch => self.read(request, user, &info, &query).await,
            _ => self.forward(request, user).await,
        };
        // client-go tries a streaming list first, and falls back to an ordinary one.
        let is_optional = info.resource == "events" || query.flag("sendInitialEvents") || query.get("dryRun").is_some();
        if !is_optional {
            self.state().note_response(&info, &body, response.status());
        }
        response
    }
}

impl State {
    /// Returns the number of the operator's open watches of each resource.
    pub fn watching(&self) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for resource in self.watches.iter().filter_map(Weak::upgrade) {
            *counts.entry(resource.to_string()).or_default() += 1;
        }
        counts
    }

    /// Returns the resources whose watches have expired, and of which the operator now has fewer than is `usual`.
    pub fn unwatched(&self, usual: &BTreeMap<String, usize>) -> BTreeSet<String> {
        let watching = self.watching();
        self.compacted.keys().filter(|resource| watching.get(*resource) < usual.get(*resource)).cloned().collect()
    }

    /// Records a new watch, which counts as open for as long as the result lives.
    fn note_watch(&mut self, resource: &str) -> Arc<str> {
        self.awaited.remove(resource);
        self.activity.watched.insert(resource.to_owned());
        let open = Arc::from(resource);
        self.watches.retain(|watch| watch.strong_count() > 0);
        self.watches.push(Arc::downgrade(&open));
        open
    }

    fn note_expiry(&mut self, resource: &str) {
        self.awaited.insert(resource.to_owned());
        self.compacted.insert(resource.to_owned(), self.journal.revision());
    }

    /// Returns whether a watch needs events that an expiry has dropped. Only a new list can replace them.
    fn is_compacted(&self, resource: &str, query: &Query) -> bool {
        let start = query.get("resourceVersion").and_then(|text| text.parse::<Revision>().ok());
        let start = start.filter(|start| *start > 0 && !query.flag("sendInitialEvents"));
        start.zip(self.compacted.get(resource)).is_some_and(|(start, oldest)| start < *oldest)
    }

    /// Notes a request of the operator, and returns whether it is served.
    fn admits(&mut self, request: &Request, info: &RequestInfo) -> bool {
        self.uses_kopf |= request.headers().get("user-agent").is_some_and(|it| it.as_bytes().starts_with(b"kopf/"));
        let target = if info.is_resource { resource(info) } else { info.path.clone() };
        self.requests.insert(format!("{} {target}", info.verb.name()));
        !self.is_cut_off
    }

    /// Records whether a request of the operator was rejected, or has made up for an earlier one.
    fn note_response(&mut self, info: &RequestInfo, body: &[u8], status: http::StatusCode) {
        let is_unnamed = info.verb == Verb::Create && info.name.is_empty();
        let name = if is_unnamed { name_in(body).unwrap_or_default() } else { info.name.clone() };
        let object = format!("{}/{name}", info.namespace);
        let attempt = Attempt { verb: info.verb, resource: resource(info), object, body, status };
        if status.is_success() || !self.journal.is_namespace_deleted(&info.namespace) {
            self.activity.rejected.extend(attempt.is_rejected().then(|| attempt.rejection()));
            self.rejections.note(&attempt);
        }
    }

    /// Counts a read, and returns its point if it has to fail.
    fn take_failed_read(&mut self, info: &RequestInfo) -> Option<Point> {
        let path = format!("{}/{}", info.namespace, info.name).trim_start_matches('/').to_owned();
        let read = match info.is_resource {
            true => Read {
                verb: info.verb.name(),
                resource: resource(info),
                object: (info.verb == Verb::Get).then_some(path),
            },
            false => Read { verb: "get", resource: info.path.clone(), object: None },
        };
        *self.activity.reads.entry(read.clone()).or_default() += 1;
        let Some(Fault::FailedRead { read: point }) = self.armed.clone() else { return None };
        let is_due = read.matches(&point) && self.activity.count_reads(&point) >= point.nth;
        self.armed.take_if(|_| is_due).map(|_| point)
    }

    /// Counts a write, and returns the fault that starts before it.
    fn take_fault(&mut self, info: &RequestInfo, body: &[u8]) -> Option<Fault> {
        self.activity.attempts += 1;
        let point = self.armed.as_ref().filter(|fault| !matches!(fault, Fault::Crash { .. }))?.trigger()?;
        let is_target = point.object.iter().all(|object| {
            let (namespace, name) = object.split_once('/').unwrap_or((&info.namespace, object));
            let is_created = info.name.is_empty() && name_in(body).is_some_and(|it| it == name);
            namespace == info.namespace && (name == info.name || is_created || info.verb == Verb::DeleteCollection)
        });
        let is_due =
            point.verb == info.verb.name() && point.resource == resource(info) && self.count(point) + 1 >= point.nth;
        self.armed.take_if(|_| is_target && is_due)
    }

    /// Cuts the operator off if its last write was the one after which it is killed.
    fn crashes(&mut self) -> bool {
        if matches!(&self.armed, Some(Fault::Crash { write }) if self.count(write) >= write.nth) {
            (self.armed, self.is_injected, self.is_cut_off) = (None, true, true);
            self.journal.remark(Topic::Fault, "the operator is killed".to_owned());
        }
        self.is_cut_off
    }

    fn count(&self, point: &Point) -> usize {
        self.activity.writes.iter().filter(|write| write.matches(point)).count()
    }
}

/// A watch of the operator.
struct HeldWatch {
    interceptor: Arc<Interceptor>,
    resource: Arc<str>,
    request: Request,
    user: UserInfo,
    body: Body,
}

impl HeldWatch {
    /// Waits while events are held. If the watch then expires, replaces its body with the error.
    async fn expires(&mut self) -> bool {
        let (interceptor, mut watches) = (&self.interceptor, self.interceptor.watches.subscribe());
        interceptor.state().activity.notified.insert(self.resource.to_string());
        if !watches.borrow().holds(&self.resource) {
            return false;
        }
        interceptor.state().is_injected = true;
        let resource = &self.resource;
        let expires = watches.wait_for(|it| !it.holds(resource)).await.is_ok_and(|it| *it == Watches::Expired);
        if expires {
            interceptor.state().note_expiry(resource);
            self.request.extensions_mut().insert(interceptor.expired_watch.clone());
            self.body = interceptor.forward(self.request.clone(), self.user.clone()).await.into_body();
        }
        expires
    }
}

/// Returns whether a request asks for the server's APIs or its version.
fn is_discovery(info: &RequestInfo) -> bool {
    !info.is_resource && ["/api", "/version"].iter().any(|prefix| info.path.starts_with(prefix))
}

fn resource(info: &RequestInfo) -> String {
    format!("{}/{}", info.resource, info.subresource).trim_end_matches('/').to_owned()
}

/// Returns whether a write specifies a resourceVersion. An update in protobuf is taken to have one.
fn is_locked(info: &RequestInfo, body: &[u8]) -> bool {
    matches!(info.verb, Verb::Update | Verb::Patch)
        && (body.starts_with(b"k8s\0") || memchr::memmem::find(body, b"resourceVersion").is_some())
}

/// Returns the name in the body of a create.
fn name_in(body: &[u8]) -> Option<String> {
    let Some(envelope) = body.strip_prefix(b"k8s\0") else {
        return Some(object::json::parse(body).ok().or_else(|| object::yaml::parse(body).ok())?.name().to_owned());
    };
    // The object follows its type. Its first field is the metadata, whose first field is the name.
    let (object, _) = split_field(split_field(envelope)?.1)?;
    String::from_utf8(split_field(split_field(object)?.0)?.0.to_vec()).ok()
}

/// Splits a protobuf message into the content of its first, length-delimited field, and the other fields.
fn split_field(message: &[u8]) -> Option<(&[u8], &[u8])> {
    let mut rest = message.get(1..)?;
    let length = prost::decode_length_delimiter(&mut rest).ok()?;
    rest.split_at_checked(length)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_create_is_identified_by_its_own_name() {
        let json = br#"{"data": {"name": "other"}, "metadata": {"name": "p"}}"#;
        let protobuf = b"k8s\0\x0a\x04\x0a\x02v1\x12\x05\x0a\x03\x0a\x01p";
        let names = [&json[..], protobuf, &protobuf[..14]].map(name_in);
        assert_eq!(names.each_ref().map(Option::as_deref), [Some("p"), Some("p"), None]);
    }
}
