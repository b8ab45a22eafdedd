//! Writes trackers. A change takes effect in memory only after it is stored, so nothing is applied without a record.

use std::collections::HashSet;

use client::Api;
use keeper::internal::prune::holds_values;
use keeper::internal::removal::is_container;

use super::{Dispatcher, Error};
use crate::api::{digest, names};
use crate::merge::three_way::owner_of;
use crate::policy::Collect;
use crate::tracker::parts::Split;
use crate::tracker::{Entry, ResourceKey, Tracker};

/// A tracker that receives new entries.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Slot {
    Current,
    Root,
}

impl Dispatcher<'_> {
    /// Changes a tracker, and stores it if `change` returns true.
    pub(crate) async fn update(&mut self, slot: Slot, change: impl FnOnce(&mut Tracker) -> bool) -> Result<(), Error> {
        let api = self.api();
        let tracker = match slot {
            Slot::Current => &mut self.trackers.current,
            Slot::Root => &mut self.trackers.root,
        };
        let is_confined = self.writer.is_confined();
        let change = |tracker: &mut Tracker| {
            let is_changed = change(tracker);
            tracker.note_writer(is_confined);
            is_changed
        };
        update(&api, tracker.as_mut().ok_or(Error::NoTracker)?, change).await
    }

    /// Records entries in the tracker that their policy selects, and then removes them from the other one.
    pub(super) async fn record(&mut self, entries: &[Entry]) -> Result<(), Error> {
        let policies = self.writer.policies;
        let runs = self.expected_runs(entries).await?;
        let (mut of_version, mut of_root) = (Vec::new(), Vec::new());
        for entry in entries {
            let collects = entry.raw.as_ref().map(|raw| policies.collects(raw)).unwrap_or_default();
            // Without healing, only the health needs manifests, and it does not read those of the largest kinds.
            let key = entry.identity.object();
            let raw =
                entry.raw.clone().filter(|_| !(policies.apply_once && (holds_values(&key) || is_container(&key))));
            let entry = Entry { raw, skip_gc: entry.skip_gc || collects == Collect::Never, ..entry.clone() };
            if collects == Collect::OnUpdate { of_version.push(entry) } else { of_root.push(entry) }
        }
        let keys = |entries: &[Entry]| entries.iter().map(Entry::key).collect::<HashSet<ResourceKey>>();
        let (in_version, in_root) = (keys(&of_version), keys(&of_root));
        for (slot, added, keys) in [(Slot::Current, of_version, &in_version), (Slot::Root, of_root, &in_root)] {
            let add = |tracker: &mut Tracker| {
                let mut holds = tracker.holds();
                holds.retain(|key, _| !keys.contains(key));
                tracker.record(added)
                    | tracker.set_holds(&holds)
                    | tracker.set_json_annotation(names::POLICIES, &policies.to_list())
                    | tracker.expect_runs(&runs)
            };
            if !keys.is_empty() {
                self.update(slot, add).await?;
            }
        }
        self.forget(Slot::Current, &in_root).await?;
        self.forget(Slot::Root, &in_version).await
    }

    /// Removes entries from a tracker.
    pub(crate) async fn forget(&mut self, slot: Slot, keys: &HashSet<ResourceKey>) -> Result<(), Error> {
        let tracker = if slot == Slot::Current { &self.trackers.current } else { &self.trackers.root };
        if keys.is_empty() || tracker.iter().flat_map(|it| &it.entries).all(|entry| !keys.contains(&entry.key())) {
            return Ok(());
        }
        self.update(slot, |tracker| {
            tracker.entries.retain(|entry| !keys.contains(&entry.key()));
            tracker.set_holds(&tracker.holds());
            true
        })
        .await
    }

    /// Removes the entries of objects that are gone from the current tracker. A recorded deletion stays for as long as an
    /// earlier version would heal its object.
    pub(crate) async fn forget_gone(&mut self, mut keys: HashSet<ResourceKey>) -> Result<(), Error> {
        if keys.is_empty() {
            return Ok(());
        }
        let replaced = self.replaced();
        let deletions = self.trackers.current.iter().flat_map(|current| &current.entries).filter(|entry| entry.deleted);
        for key in deletions.map(Entry::key).filter(|key| replaced.contains_key(key)) {
            keys.remove(&key);
        }
        self.forget(Slot::Current, &keys).await
    }

    /// Stores the current tracker even if it has no entries.
    ///
    /// # Errors
    ///
    /// If the request fails.
    pub async fn ensure_current(&mut self) -> Result<(), String> {
        Ok(self.store_current().await?)
    }

    /// Like [`Dispatcher::ensure_current`], with a typed error.
    pub(crate) async fn store_current(&mut self) -> Result<(), Error> {
        if self.trackers.current.as_ref().is_some_and(|current| !current.is_stored()) {
            self.update(Slot::Current, |_| true).await?;
        }
        Ok(())
    }

    /// Records the objects of the current tracker that are outside of `clusters` as deleted. Garbage collection then
    /// removes them, subject to the deletion guard.
    ///
    /// # Errors
    ///
    /// If the tracker cannot be stored.
    pub async fn retire(&mut self, clusters: &[String]) -> Result<(), String> {
        let is_outside = |entry: &&Entry| !entry.deleted && !clusters.iter().any(|cluster| *cluster == entry.cluster);
        let entries = self.trackers.current.iter().flat_map(|current| &current.entries);
        let outside: Vec<Entry> = entries.filter(is_outside).cloned().collect();
        if !outside.is_empty() {
            let retire = |current: &mut Tracker| outside.iter().filter(|it| current.record_deletion(it)).count() > 0;
            self.update(Slot::Current, retire).await?;
        }
        Ok(())
    }

    /// Records that a workflow step has deleted an object, if it is tracked.
    pub(crate) async fn record_deletion(&mut self, entry: &Entry) -> Result<(), Error> {
        let key = entry.key();
        if !self.kept().contains_key(&key) {
            return Ok(());
        }
        let is_in_root = self.trackers.root.iter().flat_map(|root| &root.entries).any(|known| known.key() == key);
        self.update(if is_in_root { Slot::Root } else { Slot::Current }, |it| it.record_deletion(entry)).await
    }

    /// Marks a current tracker that was archived or superseded as the most recently dispatched one.
    ///
    /// # Errors
    ///
    /// If the tracker cannot be stored.
    pub async fn reactivate(&mut self, generation: i64) -> Result<(), String> {
        Ok(self.activate_current(generation).await?)
    }

    /// Like [`Dispatcher::reactivate`], with a typed error.
    pub(crate) async fn activate_current(&mut self, generation: i64) -> Result<(), Error> {
        let Some(current) = self.trackers.current.as_ref().filter(|current| current.is_stored()) else { return Ok(()) };
        // KubeVela finds the current tracker by its generation, and would collect one that is behind.
        if current.generation == generation && !self.trackers.is_superseded() {
            return Ok(());
        }
        let sequence = self.trackers.next_sequence();
        let newest = self.trackers.history.iter().filter_map(Tracker::created).max();
        let activate = |current: &mut Tracker| {
            current.activate(generation, sequence);
            current.supersede(newest);
            true
        };
        self.update(Slot::Current, activate).await
    }
}

/// Changes a copy of a tracker. If `change` returns true, the copy is stored, and then replaces the tracker.
pub(crate) async fn update(
    api: &Api,
    tracker: &mut Tracker,
    change: impl FnOnce(&mut Tracker) -> bool,
) -> Result<(), Error> {
    let mut changed = tracker.clone();
    if change(&mut changed) {
        let repeats = |it: &Tracker| it.entries.len() - it.entries.iter().map(Entry::key).collect::<HashSet<_>>().len();
        debug_assert!(repeats(&changed) <= repeats(tracker), "{} records an object twice", tracker.name());
        store(api, &mut changed).await?;
        *tracker = changed;
    } else {
        debug_assert!(changed.entries.len() == tracker.entries.len(), "a change to {} is not stored", tracker.name());
    }
    Ok(())
}

/// Creates or updates a tracker, and replaces its metadata with the stored one.
async fn store(api: &Api, tracker: &mut Tracker) -> Result<(), Error> {
    let stored = write(api, tracker).await;
    let stored = stored.map_err(|error| Error::Tracker { name: tracker.name().to_owned(), source: error })?;
    tracker.metadata = stored.get("metadata").cloned().unwrap_or_default();
    Ok(())
}

async fn write(api: &Api, tracker: &Tracker) -> client::Result<object::Value> {
    let mut split = Split::of(tracker)?;
    split.store_parts(api).await?;
    let object = std::mem::take(&mut split.tracker);
    let stored = if tracker.is_stored() { api.update(&object).await? } else { create(api, object).await? };
    split.delete_replaced(api).await;
    Ok(stored)
}

/// KubeVela's names are ambiguous: `a` in namespace `b-c` and `a-b` in `c` both give `a-b-c`. The second one gets a
/// suffix. Both controllers find trackers by their labels.
async fn create(api: &Api, mut object: object::Value) -> client::Result<object::Value> {
    match api.create("", &object).await {
        Err(error) if error.is_already_exists() => {
            let owner = owner_of(&object);
            if api.find("", object.name()).await?.is_none_or(|other| owner_of(&other) == owner) {
                return Err(error);
            }
            let name = format!("{}-{}", object.name(), digest::hex(&owner.unwrap_or_default().into()));
            object.set_at(&["metadata", "name"], name.into());
            api.create("", &object).await
        }
        created => created,
    }
}
