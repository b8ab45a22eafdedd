//! The work that was unresolved when a trace ended. Unlike a finding, it needs no repetition, and proves no bug.

mod discards;
mod failures;
mod finalizers;
mod item;
mod pods;

pub use item::{Kind, Unresolved};
pub(super) use item::{Problem, group};

use super::call::{Call, hash, is_periodic};
use super::client::{Clients, Identity};
use super::{ClientFilter, ObjectRef, Visitor, visit};
use crate::ReadError;
use crate::record::{Action, Request, Run};
use crate::remarks::{Remarks, Source};
use discards::Discards;
use failures::Failures;
use finalizers::Finalizers;
use pods::Pods;
use serde::Serialize;
use std::collections::HashSet;

/// A wait of this many microseconds is reported even if the test's clean-up has ended it.
const LONG_WAIT: i64 = 5_000_000;

/// The result of an analysis, with the unresolved work.
#[derive(Debug, Serialize)]
pub struct WithUnresolved<T> {
    /// The unresolved work.
    pub unresolved: Vec<Unresolved>,
    /// The result.
    #[serde(flatten)]
    pub result: T,
}

/// Returns the finalizers and the Pods that some objects wait for.
pub fn waits_of(entries: impl Source, objects: &HashSet<&ObjectRef>) -> Result<Vec<Unresolved>, ReadError> {
    struct Pass<'a>(Tracker, Clients<'a>);
    impl Visitor for Pass<'_> {
        fn start_run(&mut self, run: &Run) {
            self.0.start_run(run);
        }

        fn request(&mut self, request: &Request, _: &Remarks) {
            self.0.observe(Call::new(request, &mut self.1), &Remarks::default());
        }
    }
    let everyone = ClientFilter::default();
    let mut pass = Pass(Tracker::default(), Clients::new(&everyone));
    visit(entries, &mut pass)?;
    let mut problems = pass.0.finish(&pass.1);
    problems.retain(|problem| {
        problem.kind.is_wait() && problem.owners.iter().chain([&problem.object]).any(|object| objects.contains(object))
    });
    Ok(group(problems, &pass.1))
}

/// Follows the unresolved work of every cluster in a trace. A cluster outlasts a restart of its server.
#[derive(Default)]
pub(super) struct Tracker {
    /// The cluster of the current run is the last.
    clusters: Vec<Cluster>,
}

#[derive(Default)]
struct Cluster {
    store: String,
    now: i64,
    roles: Roles,
    /// The hashes of the UIDs of deleted objects. A slow write can be recorded after the deletion.
    deleted: HashSet<u64>,
    failures: Failures,
    finalizers: Finalizers,
    pods: Pods,
    discards: Discards,
}

/// The evidence on which clients are controllers and which are tests. One client can be both.
#[derive(Default)]
struct Roles {
    /// The users that have tried to watch. An operator can have several user agents, as with kopf.
    controllers: HashSet<String>,
    /// The clients that have created an object without an owner.
    tests: HashSet<Identity>,
}

impl Tracker {
    pub fn start_run(&mut self, run: &Run) {
        let restarted = self.clusters.iter().position(|cluster| !run.store.is_empty() && cluster.store == run.store);
        let cluster = match restarted {
            Some(index) => self.clusters.remove(index),
            None => Cluster { store: run.store.clone(), ..Cluster::default() },
        };
        self.clusters.push(cluster);
    }

    pub fn observe(&mut self, call: Call<'_>, remarks: &Remarks) {
        let Some(cluster) = self.clusters.last_mut() else { return };
        cluster.now = cluster.now.max(call.request.time);
        cluster.roles.observe(call);
        cluster.failures.observe(call);
        for effect in &call.request.effects {
            cluster.discards.observe(call, effect, remarks);
            let uid = hash(&effect.uid);
            if !cluster.deleted.contains(&uid) {
                cluster.finalizers.observe(call, effect, &cluster.roles);
                cluster.pods.observe(call.request.time, effect);
            }
            if effect.action == Action::Deleted {
                cluster.deleted.insert(uid);
            }
        }
    }

    /// Returns the problems of the selected clients, and every wait, because any client may be its cause.
    pub fn finish(self, clients: &Clients<'_>) -> Vec<Problem> {
        let mut problems = Vec::new();
        for Cluster { now, roles, failures, finalizers, pods, discards, .. } in self.clusters {
            problems.extend(failures.problems(&roles));
            problems.extend(finalizers.problems(now, &failures, clients));
            problems.extend(pods.problems());
            problems.extend(discards.problems());
        }
        problems.retain(|problem| problem.kind.is_wait() || clients.selects(problem.client.as_slice()));
        problems
    }
}

impl Roles {
    fn observe(&mut self, Call { request, identity, .. }: Call<'_>) {
        // An informer that cannot list never watches.
        if request.verb == "watch" || request.verb == "list" && request.code >= 400 {
            self.controllers.insert(request.user.clone());
        }
        let is_author =
            request.effects.iter().any(|effect| effect.action == Action::Created && effect.owner.is_empty());
        if is_author && !request.builtin && !is_periodic(&request.group, &request.resource) {
            self.tests.insert(identity);
        }
    }
}
