//! Verifies the existing Applications after a start, with few requests and without delaying urgent work.
//!
//! The objects in each status are claimed first, so that the watches report missing and changing objects immediately. The
//! Applications then get an ordinary reconciliation in the background, a batch at a time. The trackers and objects of a batch
//! come from one label-selected list per kind, and are dropped afterwards. Anything that a list lacks is read individually.

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;
use std::time::Duration;

use client::internal::Priority;
use client::{Api, Error, ListParams, Queue};
use compact_str::CompactString;
use keeper::{Identity, Kind};
use object::Value;
use tokio::time::{Instant, timeout};

use super::Controller;
use crate::api::kinds::TRACKERS;
use crate::api::names;
use crate::api::spec::text;
use crate::api::view::StatusView;
use crate::merge::three_way::owner_of;
use crate::multicluster::journal::{Copies, LiveCopy};

/// The maximum number of Applications in a batch.
const BATCH: usize = 100;
/// The number of objects at which a batch is closed early.
const BATCH_OBJECTS: usize = 2_000;
/// The size at which no further page is read for a batch, as [`budget::size`] measures it.
const BATCH_BYTES: usize = 32 << 20;
/// The intended size of a page.
const PAGE_BYTES: usize = 8 << 20;
/// The number of objects in the first page of a kind, whose size is not known yet.
const FIRST_PAGE: u32 = 50;
const MAX_PAGE: u32 = 500;
/// The longest time for which the first lists of the watches go before the verification.
const HEAD_START: Duration = Duration::from_secs(5);
/// The time after which the lists of a member cluster are given up, so that it does not delay the others.
const REMOTE_LIMIT: Duration = Duration::from_secs(5);

/// What was listed for the next reconciliation of an Application.
#[derive(Default)]
pub(super) struct Listed {
    /// Its ResourceTrackers.
    pub trackers: Vec<Value>,
    /// Its live objects.
    pub copies: Copies,
    /// The generation of the fleet before the lists.
    pub clusters: u64,
}

impl Controller {
    /// Verifies the Applications in `Memory::unverified`.
    pub(super) async fn verify_existing(self: Arc<Self>, queue: Queue) {
        let started = Instant::now();
        let listed = async {
            while !self.fleet.site("").is_ok_and(|site| site.keeper.is_watching()) {
                self.fleet.watch_opened.notified().await;
            }
        };
        _ = timeout(HEAD_START, listed).await;
        let keys: Vec<String> = self.memory.lock().unverified.keys().cloned().collect();
        let size = |key: &str| self.cached_application(key).map_or(0, |it| applied(&it).len());
        let mut lister = Lister { controller: &self, pages: HashMap::new(), failed: HashSet::new(), bytes: 0 };
        for batch in batches(&keys, size) {
            let mut listed = Priority::Background.scope(lister.list(batch)).await;
            for key in batch {
                // An Application that has been reconciled in the meantime is verified, and its lists may be outdated.
                let mut memory = self.memory.lock();
                let Some(slot) = memory.unverified.get_mut(key) else { continue };
                *slot = listed.remove(key).map(Box::new);
                drop(memory);
                queue.add_with(key.clone(), Priority::Background);
            }
            while batch.iter().any(|key| self.is_unverified(key)) {
                self.verified.notified().await;
            }
        }
        tracing::debug!(applications = keys.len(), elapsed = ?started.elapsed(), "verified the existing Applications");
    }

    /// Returns whether an Application still waits for its first reconciliation after the start.
    pub(super) fn is_unverified(&self, key: &str) -> bool {
        self.memory.lock().unverified.contains_key(key)
    }

    /// Ends the wait of an Application, and returns what was listed for it.
    pub(super) fn take_listed(&self, key: &str) -> Listed {
        let listed = self.memory.lock().unverified.remove(key);
        if listed.is_some() {
            self.verified.notify_one();
        }
        listed.flatten().map(|it| *it).filter(|it| it.clusters == self.fleet.generation()).unwrap_or_default()
    }

    /// Makes the watches follow the objects that the status of an Application lists.
    pub(super) fn expect_objects(&self, key: &str, application: &Value) {
        let objects = self.expected(application);
        self.fleet.claim(key, objects.iter().map(|(cluster, id)| (cluster.as_str(), id)));
        let clusters: BTreeSet<&str> = objects.iter().map(|(cluster, _)| cluster.as_str()).collect();
        for site in clusters.into_iter().filter_map(|cluster| self.fleet.site(cluster).ok()) {
            site.keeper.expect(key);
        }
    }

    /// Returns the objects in a status that should exist, with their clusters.
    fn expected(&self, application: &Value) -> Vec<(CompactString, Identity)> {
        let object = |applied: &Value| {
            let kind = Kind::new(&text(applied, "apiVersion"), &text(applied, "kind"));
            let id =
                Identity { kind, namespace: text(applied, "namespace").into(), name: text(applied, "name").into() };
            (self.fleet.name_now(&text(applied, "cluster")), id)
        };
        // Only the tracker knows whether a missing Job or Pod has finished.
        let is_lasting = |(_, id): &(_, Identity)| !matches!(id.kind.kind.as_str(), "Job" | "Pod" | "");
        applied(application).iter().map(object).filter(is_lasting).collect()
    }
}

fn applied(application: &Value) -> &[Value] {
    StatusView::of(application).applied_resources
}

/// Groups sorted keys into batches. A large namespace gets batches of its own, which the API server can list more cheaply.
fn batches(keys: &[String], objects: impl Fn(&str) -> usize) -> Vec<&[String]> {
    let (mut batches, mut start, mut end, mut size) = (Vec::new(), 0, 0, 0);
    for namespace in keys.chunk_by(|a, b| split(a).0 == split(b).0) {
        let is_large = namespace.len() >= BATCH / 2;
        for (index, key) in namespace.iter().enumerate() {
            if end - start >= BATCH || size >= BATCH_OBJECTS || is_large && index == 0 {
                batches.extend(keys.get(start..end));
                (start, size) = (end, 0);
            }
            (end, size) = (end + 1, size + objects(key));
        }
        if is_large {
            batches.extend(keys.get(start..end));
            (start, size) = (end, 0);
        }
    }
    batches.extend(keys.get(start..end));
    batches.retain(|batch| !batch.is_empty());
    batches
}

fn split(key: &str) -> (&str, &str) {
    key.split_once('/').unwrap_or_default()
}

/// Returns a label selector that matches the objects of some Applications.
fn selector<'a>(keys: impl Iterator<Item = &'a str>) -> String {
    let (namespaces, applications): (BTreeSet<&str>, BTreeSet<&str>) = keys.map(split).unzip();
    let [namespaces, applications] = [namespaces, applications].map(|all| Vec::from_iter(all).join(","));
    format!("{} in ({namespaces}),{} in ({applications})", names::APP_NAMESPACE, names::APP_NAME)
}

struct Lister<'a> {
    controller: &'a Controller,
    /// The number of objects per page, by kind.
    pages: HashMap<String, u32>,
    /// The member clusters that were too slow.
    failed: HashSet<CompactString>,
    /// The size of what has been listed for the current batch.
    bytes: usize,
}

impl Lister<'_> {
    /// Lists the trackers and objects of a batch. Failures are left to the reconciliations, which report them.
    async fn list(&mut self, batch: &[String]) -> HashMap<String, Listed> {
        let (controller, fleet) = (self.controller, &self.controller.fleet);
        let mut all = HashMap::new();
        let mut wanted: BTreeMap<(CompactString, Kind), HashMap<Identity, &str>> = BTreeMap::new();
        for key in batch.iter().filter(|key| controller.is_unverified(key)) {
            all.insert(key.clone(), Listed { clusters: fleet.generation(), ..Listed::default() });
            let Some(application) = controller.cached_application(key) else { continue };
            for (cluster, id) in controller.expected(&application) {
                // A copy is only safe to use if the watches record every change after the list.
                if fleet.site(&cluster).is_ok_and(|site| site.keeper.is_expected(&id)) {
                    wanted.entry((cluster, id.kind.clone())).or_default().insert(id, key);
                }
            }
        }
        if all.is_empty() {
            return all;
        }
        self.bytes = 0;
        let (api, owners) = (controller.client.api(&TRACKERS), selector(all.keys().map(String::as_str)));
        for tracker in self.pages(&api, "", owners).await.unwrap_or_default() {
            if let Some(listed) = owner_of(&tracker).and_then(|owner| all.get_mut(&owner)) {
                listed.trackers.push(tracker);
            }
        }
        for ((cluster, kind), wanted) in wanted {
            for object in self.objects(&cluster, &kind, &wanted).await {
                let Some(id) = Identity::of(&object) else { continue };
                if let Some(listed) = wanted.get(&id).and_then(|key| all.get_mut(*key)) {
                    listed.copies.insert((cluster.clone(), id), LiveCopy { object: Arc::new(object), is_listed: true });
                }
            }
        }
        all
    }

    async fn objects(&mut self, cluster: &CompactString, kind: &Kind, wanted: &HashMap<Identity, &str>) -> Vec<Value> {
        let client = self.controller.fleet.client_as(cluster, None).ok().filter(|_| !self.failed.contains(cluster));
        let Some(client) = client else { return Vec::new() };
        let namespaces: BTreeSet<&str> = wanted.keys().map(|id| id.namespace.as_str()).collect();
        let namespace = namespaces.first().copied().filter(|_| namespaces.len() == 1).unwrap_or_default();
        let owners = selector(wanted.values().copied());
        let listing = async {
            let Some(resource) = client.resource_of(&kind.api_version(), &kind.kind).await? else {
                return Ok(Vec::new());
            };
            self.pages(&client.api(&resource), namespace, owners).await
        };
        let listed = if cluster.is_empty() { Ok(listing.await) } else { timeout(REMOTE_LIMIT, listing).await };
        match listed {
            Ok(Ok(objects)) => return objects,
            Ok(Err(error)) => tracing::debug!(%kind, %error, "failed to list objects; reading them individually"),
            Err(_) => _ = self.failed.insert(cluster.clone()),
        }
        Vec::new()
    }

    /// Reads the pages of a list until it ends or the batch is full.
    async fn pages(&mut self, api: &Api, namespace: &str, label_selector: String) -> Result<Vec<Value>, Error> {
        let limit = self.pages.entry(api.resource().kind.to_string()).or_insert(FIRST_PAGE);
        let (mut params, mut objects) = (ListParams { label_selector, ..ListParams::default() }, Vec::new());
        while self.bytes < BATCH_BYTES {
            params.limit = *limit;
            let page = api.list(namespace, &params).await?;
            let bytes: usize = page.items.iter().map(budget::size).sum();
            if let Some(fitting) = (PAGE_BYTES * page.items.len()).checked_div(bytes) {
                *limit = u32::try_from(fitting).unwrap_or(MAX_PAGE).clamp(1, MAX_PAGE);
            }
            self.bytes += bytes;
            objects.extend(page.items);
            if page.continue_token.is_empty() {
                break;
            }
            params.continue_token = page.continue_token;
        }
        Ok(objects)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_namespaces_share_a_batch_and_large_ones_do_not() {
        for (namespaces, objects, expected) in [
            (vec![3, 4], 8, vec![7]),
            (vec![40, 40, 40], 8, vec![100, 20]),
            (vec![3, 130, 4, 4], 8, vec![3, 100, 30, 8]),
            (vec![5], 1000, vec![2, 2, 1]),
        ] {
            let keys =
                namespaces.iter().zip('a'..).flat_map(|(count, name)| (0..*count).map(move |i| format!("{name}/{i}")));
            let keys: Vec<String> = keys.collect();
            let batches = batches(&keys, |_| objects);
            assert_eq!(batches.iter().map(|batch| batch.len()).collect::<Vec<_>>(), expected);
            assert_eq!(batches.concat(), keys);
        }
    }
}
