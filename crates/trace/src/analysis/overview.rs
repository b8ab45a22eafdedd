//! A summary of a trace: its clients, its most written objects, its failed requests and its injected faults.

use super::call::Call;
use super::client::{Clients, Identity};
use super::faults::{FaultActivity, FaultCounts, is_injected_error};
use super::object::qualified;
use super::unresolved::{self, Tracker, WithUnresolved};
use super::{Client, ClientFilter, Coverage, Entries, ObjectRef, Visitor, visit};
use crate::ReadError;
use crate::record::{Action, Request, Run};
use crate::remarks::{Remarks, Source};
use serde::Serialize;
use std::cmp::Reverse;
use std::collections::{BTreeMap, HashMap};

/// The summary of a trace. Lists are in descending order of their counts.
#[derive(Debug, Serialize)]
pub struct Overview {
    /// The extent of the trace.
    #[serde(flatten)]
    pub coverage: Coverage,
    /// The clients.
    pub clients: Vec<ClientActivity>,
    /// The objects that were written.
    pub objects: Vec<ObjectActivity>,
    /// The requests that failed, except for injected faults, reads of missing objects, and the races that the server's own
    /// clients lose. The other failures of those clients come last.
    pub failures: Vec<Failure>,
    /// The rules of the faults file, in its order.
    pub faults: Vec<FaultActivity>,
}

/// The requests of one client.
#[derive(Debug, Default, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ClientActivity {
    /// The client.
    pub client: Client,
    /// The number of requests.
    pub requests: u64,
    /// The number of writes that created, changed or deleted an object.
    pub changes: u64,
    /// The number of writes that changed nothing.
    pub no_op_writes: u64,
    /// The number of requests among [`Overview::failures`].
    pub failures: u64,
}

/// The writes to one object.
#[derive(Debug, Serialize)]
pub struct ObjectActivity {
    /// The object.
    pub object: ObjectRef,
    /// The number of writes, including those that changed nothing.
    pub writes: u64,
}

/// Requests of one client that failed in the same way.
#[derive(Debug, Serialize)]
pub struct Failure {
    /// The client.
    pub client: Client,
    /// The verb.
    pub verb: String,
    /// `RESOURCE[.GROUP][/SUBRESOURCE]`, or the path of a non-resource request.
    pub resource: String,
    /// The HTTP status.
    pub code: u16,
    /// The last error message.
    pub message: String,
    /// The number of requests.
    pub count: u64,
}

/// Summarizes a trace.
pub fn overview(entries: impl Entries) -> Result<Overview, ReadError> {
    with_unresolved(entries).map(|overview| overview.result)
}

/// Like [`overview`], with the unresolved work.
#[doc(hidden)]
pub fn with_unresolved(entries: impl Source) -> Result<WithUnresolved<Overview>, ReadError> {
    let everyone = ClientFilter::default();
    let mut counter = Counter {
        clients: Clients::new(&everyone),
        activity: BTreeMap::new(),
        objects: HashMap::new(),
        failures: BTreeMap::new(),
        faults: FaultCounts::default(),
        unresolved: Tracker::default(),
    };
    let coverage = visit(entries, &mut counter)?;
    let mut clients: Vec<_> = counter.activity.into_values().collect();
    clients.sort_by_key(|client| Reverse(client.requests));
    let objects = counter.objects.into_iter().map(|(object, writes)| ObjectActivity { object, writes });
    let mut objects: Vec<_> = objects.collect();
    objects.sort_by(|a, b| b.writes.cmp(&a.writes).then_with(|| a.object.cmp(&b.object)));
    let mut failures: Vec<_> = counter.failures.into_values().collect();
    let external = counter.clients.external();
    failures.sort_by_key(|failure| (external.binary_search(&failure.client).is_err(), Reverse(failure.count)));
    Ok(WithUnresolved {
        unresolved: unresolved::group(counter.unresolved.finish(&counter.clients), &counter.clients),
        result: Overview { coverage, clients, objects, failures, faults: counter.faults.into_rules().collect() },
    })
}

struct Counter<'a> {
    clients: Clients<'a>,
    activity: BTreeMap<Identity, ClientActivity>,
    objects: HashMap<ObjectRef, u64>,
    failures: BTreeMap<(Identity, String, String, u16), Failure>,
    faults: FaultCounts,
    unresolved: Tracker,
}

impl Visitor for Counter<'_> {
    fn start_run(&mut self, run: &Run) {
        self.faults.start_run(run);
        self.unresolved.start_run(run);
    }

    fn request(&mut self, request: &Request, remarks: &Remarks) {
        let call = Call::new(request, &mut self.clients);
        self.unresolved.observe(call, remarks);
        let identity = call.identity;
        let new = || ClientActivity { client: self.clients.describe(identity), ..ClientActivity::default() };
        let activity = self.activity.entry(identity).or_insert_with(new);
        activity.requests += 1;
        for effect in &request.effects {
            *self.objects.entry(ObjectRef::of(effect)).or_default() += 1;
            match effect.action {
                Action::Unchanged => activity.no_op_writes += 1,
                _ => activity.changes += 1,
            }
        }
        self.faults.request(request);
        let is_routine =
            request.code == 404 && request.verb == "get" || request.builtin && matches!(request.code, 404 | 409);
        if request.code >= 400 && !is_injected_error(request) && !is_routine {
            activity.failures += 1;
            self.count_failure(identity, request);
        }
    }
}

impl Counter<'_> {
    fn count_failure(&mut self, identity: Identity, request: &Request) {
        let resource = match request.resource.as_str() {
            "" => request.path.clone(),
            resource => qualified(resource, &request.group, &request.subresource),
        };
        let key = (identity, request.verb.clone(), resource.clone(), request.code);
        let failure = self.failures.entry(key).or_insert_with(|| Failure {
            client: self.clients.describe(identity),
            verb: request.verb.clone(),
            resource,
            code: request.code,
            message: String::new(),
            count: 0,
        });
        failure.count += 1;
        failure.message.clone_from(if request.message.is_empty() { &request.reason } else { &request.message });
    }
}
