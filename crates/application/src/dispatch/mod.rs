//! Records rendered objects in trackers, applies them, and corrects their drift.

mod access;
pub(crate) mod cause;
mod confinement;
mod copies;
pub(crate) mod drift;
pub(crate) mod dropped;
mod first;
pub(crate) mod lasting;
pub(crate) mod lineage;
pub(crate) mod record;
pub(crate) mod removal;
pub(crate) mod restores;
pub(crate) mod run_once;
pub mod write;

pub use crate::merge::three_way;
pub use crate::multicluster::actor;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

use client::{Api, Client};
use compact_str::CompactString;
use futures_util::future::BoxFuture;
use futures_util::{FutureExt, StreamExt, stream};
use keeper::internal::removal::is_container;
use object::{Value, map};
use tokio::sync::Mutex;

use crate::api::kinds::TRACKERS;
use crate::api::metadata::Object;
use crate::api::names;
use crate::helm::Terms;
use crate::merge::normalize;
use crate::policy::{Policies, Stage};
use crate::tracker::{Entry, ResourceKey, Tracker, Trackers};
use record::Slot;
use write::{Applied, Attempt, Writer};

pub(crate) use crate::api::error::{Error, described};

/// The number of objects of one Application that are applied at a time (upstream's `max-dispatch-concurrent`).
const WIDTH: usize = 10;

/// The maximum number of entries in `status.appliedResources`. More would not fit into the Application.
const MAX_APPLIED: usize = 10_000;

/// The trackers of an Application, and the writer of its objects.
pub struct Dispatcher<'a> {
    /// Writes objects.
    pub writer: Writer<'a>,
    /// Writes trackers.
    pub client: &'a Client,
    /// The trackers, as far as they are known to be stored.
    pub trackers: Trackers,
    /// Whether the current version was applied in full. Until then, the objects of earlier versions are healed as well.
    pub is_complete: bool,
}

/// Like [`Dispatcher::dispatch`], for tasks that share a dispatcher. It is locked only while entries are recorded, so
/// an unreachable cluster delays no other task.
///
/// # Errors
///
/// All failures in one message. Entries that were recorded remain.
pub async fn dispatch(
    writer: Writer<'_>,
    dispatcher: &Mutex<&mut Dispatcher<'_>>,
    manifests: Vec<Value>,
) -> Result<(), String> {
    Ok(try_dispatch(writer, dispatcher, manifests).await?)
}

/// [`dispatch`] with a typed error. Namespaces and CRDs that other manifests need are dispatched before those.
pub(crate) async fn try_dispatch(
    writer: Writer<'_>,
    dispatcher: &Mutex<&mut Dispatcher<'_>>,
    manifests: Vec<Value>,
) -> Result<(), Error> {
    let is_needed: Vec<bool> = manifests.iter().map(|manifest| is_prerequisite(manifest, &manifests)).collect();
    let mut batches = [Vec::new(), Vec::new()];
    for (manifest, is_needed) in manifests.into_iter().zip(is_needed) {
        batches[usize::from(!is_needed)].push(manifest);
    }
    for batch in batches.into_iter().filter(|batch| !batch.is_empty()) {
        let dispatched = dispatch_batch(writer, dispatcher, batch).await;
        dispatched.inspect_err(|_| writer.fleet.journal.set_first_deployment(writer.owner, false))?;
    }
    Ok(())
}

/// Returns whether a manifest is the Namespace or the CRD of one of `all`.
fn is_prerequisite(manifest: &Value, all: &[Value]) -> bool {
    match manifest.kind() {
        "Namespace" => all.iter().any(|other| other != manifest && other.namespace() == manifest.name()),
        "CustomResourceDefinition" => {
            all.iter().any(|other| other.get("kind") == manifest.at(&["spec", "names", "kind"]))
        }
        _ => false,
    }
}

/// Validates manifests with a dry run, records them, and then applies them.
async fn dispatch_batch(
    writer: Writer<'_>,
    dispatcher: &Mutex<&mut Dispatcher<'_>>,
    manifests: Vec<Value>,
) -> Result<(), Error> {
    let mut entries = Vec::with_capacity(manifests.len());
    for manifest in manifests {
        entries.push(writer.scoped_entry(manifest).await?);
    }
    entries.iter().try_for_each(|entry| writer.check_restrictions(&entry.identity)).map_err(Error::Denied)?;
    let new: Vec<&Entry> = {
        let dispatcher = dispatcher.lock().await;
        let recorded = dispatcher.recorded();
        for entry in &mut entries {
            if let (Some(Some(known)), Some(raw)) = (recorded.get(&entry.key()), &mut entry.raw)
                && is_inherited(known, raw)
            {
                raw.clone_from(known);
            }
        }
        let is_new = |entry: &&Entry| recorded.get(&entry.key()) != Some(&entry.raw.as_ref());
        entries.iter().filter(is_new).collect()
    };
    // The dispatcher is locked while these are created, so no other cluster may be involved.
    let may_skip = entries.len() > first::SMALL_BATCH && entries.iter().all(|entry| entry.cluster.is_empty());
    let (untried, new): (Vec<&Entry>, Vec<&Entry>) =
        new.into_iter().partition(|entry| may_skip && writer.skips_dry_run(entry));
    let untried: HashSet<ResourceKey> = untried.into_iter().map(Entry::key).collect();
    let tried = apply_all(writer, new, &|_| Attempt::Trial).await?;
    confinement::prove(writer, dispatcher, &mut entries, &tried).await?;
    let missing: HashSet<ResourceKey> =
        tried.into_iter().filter(|(_, applied)| *applied == Applied::Made).map(|(key, _)| key).collect();
    dispatcher.lock().await.record_and_create(&entries, &untried).await?;
    // What the trial has just missed is not looked for again.
    let attempt = |entry: &Entry| Attempt::Real { is_new: missing.contains(&entry.key()) };
    apply_all(writer, entries.iter().filter(|entry| !untried.contains(&entry.key())).collect(), &attempt).await?;
    Ok(())
}

/// Returns whether KubeVela dispatched `recorded` for the same revision and content as `rendered`. It sets other
/// labels, which are no reason to rewrite the object when its workflow continues here.
fn is_inherited(recorded: &Value, rendered: &Value) -> bool {
    let content = |object: &Value| {
        let mut object = normalize::stored(object.clone());
        object.remove_at(&["metadata"]);
        object
    };
    recorded.label(names::RENDER_HASH).is_none()
        && recorded.label(names::APP_REVISION) == rendered.label(names::APP_REVISION)
        && content(recorded) == content(rendered)
}

/// Applies entries in parallel, and returns the result of each.
///
/// # Errors
///
/// Everything that failed, in one text.
async fn apply_all(
    writer: Writer<'_>,
    entries: Vec<&Entry>,
    attempt: &(dyn Fn(&Entry) -> Attempt + Sync),
) -> Result<Vec<(ResourceKey, Applied)>, Error> {
    let work = entries.into_iter().filter_map(|entry| {
        let desired = entry.raw.as_ref()?;
        let attempt = attempt(entry);
        let work = async move { Ok((entry.key(), writer.converge(entry, desired, Stage::Update, attempt).await?)) };
        Some((entry.cluster.clone(), work.boxed()))
    });
    let (applied, errors): (Vec<_>, Vec<Result<_, Error>>) =
        side_by_side(work.collect()).await.into_iter().partition(Result::is_ok);
    Error::check(errors.into_iter().filter_map(Result::err).collect())?;
    Ok(applied.into_iter().flatten().collect())
}

/// Runs the work of each cluster concurrently, so that a slow cluster delays no other. The results have the order of the work:
/// a status that listed them as they arrive would change in every reconciliation.
pub(crate) async fn side_by_side<T>(work: Vec<(CompactString, BoxFuture<'_, T>)>) -> Vec<T> {
    let mut clusters = BTreeMap::<CompactString, Vec<_>>::new();
    for (index, (cluster, work)) in work.into_iter().enumerate() {
        clusters.entry(cluster).or_default().push(numbered(index, work));
    }
    let clusters = clusters.into_values().map(|work| stream::iter(work).buffer_unordered(WIDTH));
    let results: BTreeMap<usize, T> = stream::select_all(clusters).collect().await;
    results.into_values().collect()
}

async fn numbered<T>(index: usize, work: BoxFuture<'_, T>) -> (usize, T) {
    (index, work.await)
}

/// An entry with its tracker.
type Recorded<'t> = (&'t Tracker, &'t Entry);

impl Dispatcher<'_> {
    pub(crate) fn api(&self) -> Api {
        self.client.api(&TRACKERS)
    }

    /// Applies rendered objects: first as a dry run, then by recording them, and then for real. If the dry run fails,
    /// nothing is recorded, so an object that the Application cannot own never enters its trackers.
    ///
    /// # Errors
    ///
    /// All failures in one message. Entries that were recorded remain.
    pub async fn dispatch(&mut self, manifests: Vec<Value>) -> Result<(), String> {
        let writer = self.writer;
        dispatch(writer, &Mutex::new(self), manifests).await
    }

    /// Returns the records of the other versions, whose objects an unfinished rollout may not have replaced yet.
    fn replaced(&self) -> HashMap<ResourceKey, Vec<Recorded<'_>>> {
        let mut records = HashMap::<_, Vec<_>>::new();
        let is_active = |tracker: &&Tracker| !self.is_complete && !tracker.is_deleting() && !tracker.is_archived();
        for tracker in self.trackers.history.iter().filter(is_active) {
            for entry in tracker.entries.iter().filter(|entry| !entry.deleted) {
                records.entry(entry.key()).or_default().push((tracker, entry));
            }
        }
        records
    }

    /// Returns the record of the version that an object has now. After a return to a version, its tracker has every manifest
    /// before the workflow has passed its approvals, so the `latest` record does not prove that it was dispatched.
    async fn deployed<'t>(&self, latest: Recorded<'t>, replaced: &[Recorded<'t>]) -> Result<Recorded<'t>, Error> {
        let revision = |(_, entry): &Recorded<'t>| entry.raw.as_ref().and_then(|raw| raw.label(names::APP_REVISION));
        if revision(&latest).is_none() || replaced.iter().all(|other| revision(other) == revision(&latest)) {
            return Ok(latest);
        }
        let live = self.writer.read(latest.1).await?;
        let Some(deployed) = live.as_ref().and_then(|live| live.label(names::APP_REVISION)) else { return Ok(latest) };
        let mut records = std::iter::once(&latest).chain(replaced);
        Ok(*records.find(|record| revision(record) == Some(deployed)).unwrap_or(&latest))
    }

    /// Returns whether the object of an earlier version is absent, and would block the current version if it were recreated.
    async fn has_made_room(&self, (tracker, entry): Recorded<'_>) -> Result<bool, Error> {
        let version = self.trackers.current.as_ref().map_or("", |current| current.label(names::APP_REVISION));
        let Writer { fleet, owner, .. } = self.writer;
        let Some(raw) = entry.raw.as_ref().filter(|_| !entry.deleted && !self.is_complete) else { return Ok(false) };
        let is_earlier = raw.label(names::APP_REVISION).unwrap_or(tracker.label(names::APP_REVISION)) != version;
        let blocks = || run_once::applies_to(raw) || fleet.releases.is_rejected(owner, &entry.key(), version);
        Ok(is_earlier && blocks() && self.writer.read(entry).await?.is_none())
    }

    /// Keeps the object of one entry; whether the entry has served its time.
    async fn keep_one(&self, entry: &Entry, policies: &Result<Option<Policies>, Error>) -> Result<bool, Error> {
        let policies = policies.as_ref().map_err(ToString::to_string)?.as_ref().unwrap_or(self.writer.policies);
        let writer = Writer { policies, ..self.writer };
        match (&entry.raw, entry.deleted) {
            // If the object still exists, garbage collection decides about it.
            (_, true) => Ok(writer.owned(entry).await?.is_none()),
            (Some(raw), false) if !policies.apply_once || writer.is_restored_grant(entry).await? => {
                let applied = writer.converge(entry, raw, Stage::Keep, Attempt::Real { is_new: false }).await?;
                // The health still needs the record while the version may be rolled back.
                let is_open = |terms: Terms| terms.is_unproven() || terms.needs_health && self.awaits_prune();
                Ok(applied == Applied::Stale && !writer.fleet.releases.terms(writer.owner).is_some_and(is_open))
            }
            (_, false) => Ok(false),
        }
    }

    /// Returns the recorded state of each object.
    fn recorded(&self) -> HashMap<ResourceKey, Option<&Value>> {
        let known = [&self.trackers.current, &self.trackers.root].into_iter().flatten();
        known.flat_map(|tracker| &tracker.entries).map(|entry| (entry.key(), entry.raw.as_ref())).collect()
    }

    /// Returns whether another version than the current one still has objects that are going to be pruned.
    pub(crate) fn awaits_prune(&self) -> bool {
        !self.writer.policies.collect.keep_legacy
            && self.trackers.history.iter().any(|tracker| !tracker.is_archived() && !tracker.is_deleting())
    }

    /// Returns whether a terminating tracker has the name of the current one.
    pub fn is_hindered(&self) -> bool {
        let current = self.trackers.current.as_ref();
        current.is_some_and(|current| self.trackers.history.iter().any(|old| old.name() == current.name()))
    }

    /// Makes the watches follow everything that is to be kept.
    pub fn claim(&self) {
        let kept = self.trackers.kept(self.is_complete);
        let objects = kept.values().filter(|(tracker, entry)| !entry.deleted && !tracker.has_finished(entry));
        let objects = objects.map(|(_, entry)| (entry.cluster.as_str(), &entry.identity));
        self.writer.fleet.claim(self.writer.owner, objects);
    }

    /// Returns the entries to heal: those of the current tracker and of the root tracker, which takes precedence, and
    /// those of earlier versions until the current one is complete.
    pub fn kept(&self) -> BTreeMap<ResourceKey, &Entry> {
        self.trackers.kept(self.is_complete).into_iter().map(|(key, (_, entry))| (key, entry)).collect()
    }

    /// Checks that the clusters still serve the kinds in the recorded manifests of the current version, except those that it
    /// defines itself.
    ///
    /// # Errors
    ///
    /// A kind is not served in the recorded version, or discovery fails.
    pub(crate) async fn check_served(&self) -> Result<(), Error> {
        let entries = Vec::from_iter(self.trackers.current.iter().flat_map(|it| &it.entries).filter(|it| !it.deleted));
        let manifests = entries.iter().filter_map(|entry| entry.raw.as_ref());
        let defined = HashSet::<&str>::from_iter(manifests.filter_map(|it| it.str_at(&["spec", "names", "kind"])));
        let kinds = BTreeSet::from_iter(entries.iter().map(|entry| (entry.cluster.as_str(), &entry.identity.kind)));
        for (cluster, kind) in kinds.into_iter().filter(|(_, kind)| !defined.contains(kind.kind.as_str())) {
            // An unreachable cluster catches up later.
            let Ok(client) = self.writer.fleet.client_as(cluster, None) else { continue };
            if client.resource_of(&kind.api_version(), &kind.kind).await?.is_none() {
                return Err(Error::Invalid(format!("the version has a {kind}, which is no longer served")));
            }
        }
        Ok(())
    }

    /// Applies the recorded manifests of the current version as an update. Unreachable clusters catch up later.
    ///
    /// # Errors
    ///
    /// Every failure in a reachable cluster.
    pub(crate) async fn restore(&mut self) -> Result<(), Error> {
        self.claim();
        let entries = self.trackers.current.iter().flat_map(|tracker| &tracker.entries);
        let entries = entries.filter(|entry| self.writer.fleet.trouble(&entry.cluster).is_none());
        // The API server drops the fields that a CRD lacks, and rejects an object whose namespace is missing.
        let (containers, others): (Vec<_>, Vec<_>) = entries.partition(|entry| is_container(&entry.identity.object()));
        for entries in [containers, others] {
            apply_all(self.writer, entries, &|_| Attempt::Real { is_new: false }).await?;
        }
        Ok(())
    }

    /// Corrects drift from the record alone, and drops the entries of completed deletions.
    ///
    /// # Errors
    ///
    /// Everything that failed, in one text; the rest is done.
    pub async fn keep(&mut self) -> Result<(), String> {
        self.claim();
        // Each object is healed under the policies of the version that dispatched it.
        let policies: HashMap<&str, _> =
            self.trackers.iter().map(|tracker| (tracker.name(), tracker.policies())).collect();
        let replaced = self.replaced();
        let mut work = Vec::new();
        for (key, latest) in self.trackers.kept(self.is_complete) {
            let (dispatcher, policies) = (&*self, &policies);
            let replaced = replaced.get(&key).map_or(&[][..], Vec::as_slice);
            let heal = async move {
                let (tracker, entry) = dispatcher.deployed(latest, replaced).await?;
                let is_wanted = !tracker.has_finished(entry) && !dispatcher.has_made_room((tracker, entry)).await?;
                match policies.get(tracker.name()).filter(|_| is_wanted) {
                    Some(policies) => dispatcher.keep_one(entry, policies).await,
                    None => Ok(false),
                }
            };
            work.push((latest.1.cluster.clone(), heal.map(|done| (key, done)).boxed()));
        }
        let done: Vec<(ResourceKey, Result<bool, Error>)> = side_by_side(work).await;
        let mut stale = HashSet::new();
        let mut errors = Vec::new();
        for (key, outcome) in done {
            match outcome {
                Ok(true) => _ = stale.insert(key),
                Ok(false) => {}
                // An unreachable cluster is reported once for all its objects.
                Err(error) => match self.writer.fleet.trouble(&key.cluster) {
                    Some(why) if errors.contains(&why) => {}
                    Some(why) => errors.push(why),
                    None => errors.push(error.into()),
                },
            }
        }
        self.forget_gone(stale.clone()).await?;
        self.forget(Slot::Root, &stale).await?;
        joined(errors)
    }

    /// Every object that is to be kept, as `status.appliedResources` has it.
    pub fn applied(&self) -> Value {
        let kept = self.kept();
        let current = [&self.trackers.current, &self.trackers.root].into_iter().flatten();
        let entries = current.flat_map(|tracker| &tracker.entries).filter(|entry| kept.contains_key(&entry.key()));
        let list: Vec<object::Map> = entries
            .take(MAX_APPLIED)
            .map(|entry| {
                let id = &entry.identity;
                let mut out = map! { "apiVersion" => id.kind.api_version(), "kind" => id.kind.kind.clone(), "name" => id.name.clone() };
                for (key, text) in [("namespace", &id.namespace), ("cluster", &entry.cluster)] {
                    if !text.is_empty() {
                        out.insert(key, text.clone());
                    }
                }
                out
            })
            .collect();
        list.into()
    }
}

pub(crate) fn joined(errors: Vec<String>) -> Result<(), String> {
    if errors.is_empty() { Ok(()) } else { Err(errors.join("; ")) }
}

/// An object for texts.
pub(crate) fn named(entry: &Entry) -> String {
    described(&entry.identity)
}

/// Returns the description of an object, with its cluster unless that is the local one.
pub(crate) fn located(entry: &Entry) -> String {
    if entry.cluster.is_empty() { named(entry) } else { format!("{} in {}", named(entry), entry.cluster) }
}
