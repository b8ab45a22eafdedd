//! Removes garbage, and updates the trackers. An unreachable cluster delays only the trackers that have objects in it.

use std::collections::{BTreeSet, HashSet};
use std::time::Duration;

use client::Api;
use compact_str::CompactString;
use keeper::internal::prune::{Guard, Reason};
use keeper::internal::removal::{Cause, Verdict};
use object::{Value, map};
use runtime::status::is_deleted;

pub use super::execution::Waiting;
use super::execution::{Execution, describe};
use super::garbage::{Garbage, Item};
use super::order::Dependencies;
use super::{GcDecision, Occasion};
use crate::api::names;
use crate::dispatch::record::{Slot, update};
use crate::dispatch::{Dispatcher, Error, joined};
use crate::tracker::held::Hold;
use crate::tracker::{Entry, Owner, Tracker};

/// The interval at which objects that are being deleted are polled.
pub(crate) const SOON: Duration = Duration::from_secs(3);

impl Dispatcher<'_> {
    /// Deletes the objects that only obsolete trackers list, and then those trackers. Returns `None` when all are gone.
    /// Unless the Application is being deleted, data-bearing objects are held: only the controller can tell whether an
    /// edit removed them.
    ///
    /// # Errors
    ///
    /// If an object in a reachable cluster cannot be read or deleted. The other objects are still collected.
    pub async fn collect(&mut self, occasion: Occasion, depends: &Dependencies) -> Result<Option<Waiting>, String> {
        let guard = Guard::default();
        let mut garbage = Garbage::find(self.writer, &self.trackers, occasion, &guard.rules).await?;
        let verdicts = garbage.decide(&guard);
        garbage.order_by(&verdicts, self.writer.policies, depends);
        Ok(self.sweep(&garbage, &verdicts).await?)
    }

    /// Executes the verdicts about the items of `garbage`. Nothing is deleted until the held objects and the links are recorded.
    pub(crate) async fn sweep(&mut self, garbage: &Garbage, verdicts: &[Verdict]) -> Result<Option<Waiting>, Error> {
        self.record_holds(garbage, verdicts).await?;
        let mut execution = Execution::begin(self.writer, garbage, verdicts).await;
        let api = self.api();
        for (tracker, fate) in &garbage.trackers {
            if *fate == GcDecision::Collected && tracker.is_stored() && !tracker.is_deleting() {
                tracker.delete(&api).await?;
            }
        }
        if !execution.release_spared().await {
            return execution.rest.into_result();
        }
        for (index, (tracker, fate)) in garbage.trackers.iter().enumerate() {
            if !execution.remove(|item| item.tracker == Some(index)).await {
                continue;
            }
            let unreleased = self.release_runs(tracker).await;
            if unreleased.is_empty() {
                self.finish(&api, tracker, *fate).await?;
            }
            for (entry, error) in unreleased {
                execution.rest.left.push(describe(entry));
                execution.rest.note_failure(self.writer.fleet.trouble(&entry.cluster), error.into());
            }
        }
        let is_in_root = |item: &Item| item.tracker.is_none() && !is_deleted(item.object());
        execution.remove(is_in_root).await;
        let Execution { gone, mut rest, .. } = execution;
        let gone = Vec::from_iter(gone.into_iter().map(|(item, _)| item).filter(|item| is_in_root(item)));
        self.forget(Slot::Root, &gone.iter().map(|item| item.entry.key()).collect()).await?;
        // A held object that is no longer garbage may be one that the current version has again.
        self.forget_gone(gone.iter().filter(|item| item.entry.deleted).map(|item| item.entry.key()).collect()).await?;
        if garbage.is_partial && rest.left.is_empty() {
            rest.left.push("the root ResourceTracker".to_owned());
            rest.reachable += 1;
        }
        rest.into_result()
    }

    /// Moves the held objects into the root tracker. One that is being deleted is no longer held, nor is a Secret that goes with
    /// the last data of its component: the approval of that data expires even if deleting the Secret fails.
    async fn record_holds(&mut self, garbage: &Garbage, verdicts: &[Verdict]) -> Result<(), Error> {
        let decided = Vec::from_iter(garbage.items.iter().zip(verdicts.iter().copied()));
        let is_affected = |(item, verdict): &&(&Item, Verdict)| {
            matches!(verdict, Verdict::Hold(_)) || matches!(item.cause, Cause::Held(_))
        };
        if !decided.iter().any(|it| is_affected(&it)) {
            return Ok(());
        }
        let held = decided.iter().filter(|(_, verdict)| matches!(verdict, Verdict::Hold(_)));
        let held: HashSet<&String> = held.flat_map(|(item, _)| &item.part.units).collect();
        let follows_data = |item: &Item, verdict: Verdict| {
            item.cause == Cause::Held(Reason::NeededByData)
                && verdict.is_deletion()
                && !item.part.units.iter().any(|unit| held.contains(unit))
        };
        if let (None, Some((other, _))) = (&self.trackers.root, garbage.trackers.first()) {
            let [namespace, name, uid] =
                [names::APP_NAMESPACE, names::APP_NAME, names::APP_UID].map(|it| other.label(it));
            self.trackers.root = Some(Tracker::root(Owner { namespace, name, uid }, other.compression));
        }
        self.update(Slot::Root, |root| {
            let (mut holds, mut entries) = (root.holds(), Vec::new());
            for (item, verdict) in decided.iter().filter(is_affected) {
                if let Verdict::Hold(reason) = *verdict {
                    holds.insert(item.entry.key(), Hold { reason, uid: item.uid().to_owned() });
                    entries.push(Entry { deleted: false, ..item.entry.clone() });
                } else if is_deleted(item.object()) || follows_data(item, *verdict) {
                    holds.remove(&item.entry.key());
                    entries.push(Entry { deleted: true, ..item.entry.clone() });
                }
            }
            root.record(entries) | root.set_holds(&holds)
        })
        .await
    }

    /// Archives a tracker whose objects are gone, or removes its finalizer.
    async fn finish(&mut self, api: &Api, tracker: &Tracker, fate: GcDecision) -> Result<(), Error> {
        if !tracker.is_stored() {
            return Ok(());
        }
        let metadata = match fate {
            GcDecision::Archived => map! { "annotations" => map! { names::ARCHIVED => "true" } },
            _ => map! { "finalizers" => Value::Null },
        };
        let patched = tracker.patch_metadata(api, metadata).await?;
        let archived = patched.filter(|_| fate == GcDecision::Archived).and_then(|it| it.get("metadata").cloned());
        self.trackers.history.retain_mut(|old| {
            old.name() != tracker.name() || archived.as_ref().map(|metadata| old.metadata = metadata.clone()).is_some()
        });
        Ok(())
    }

    /// Deletes the revisions of components that the Application no longer has.
    ///
    /// # Errors
    ///
    /// If one cannot be deleted. The others still are.
    pub async fn prune_component_revisions(&mut self) -> Result<(), String> {
        let Some(mut tracker) = self.trackers.component_revisions.take_if(|tracker| !tracker.is_deleting()) else {
            return Ok(());
        };
        let used: BTreeSet<CompactString> = self.kept().into_values().map(|entry| entry.component.clone()).collect();
        let (mut kept, unused): (Vec<Entry>, Vec<Entry>) =
            tracker.entries.iter().cloned().partition(|entry| used.contains(&entry.component));
        let mut errors = Vec::new();
        let is_changed = !unused.is_empty();
        for entry in unused {
            let gone = match self.writer.owned(&entry).await {
                Ok(Some(live)) => self.writer.remove(&entry, &live).await,
                Ok(None) => Ok(true),
                Err(error) => Err(error),
            };
            match gone {
                Ok(true) => {}
                Ok(false) => kept.push(entry),
                Err(error) => {
                    errors.push(error);
                    kept.push(entry);
                }
            }
        }
        let forget = |tracker: &mut Tracker| {
            tracker.entries = kept;
            is_changed
        };
        if let Err(error) = update(&self.api(), &mut tracker, forget).await {
            errors.push(error.into());
        }
        self.trackers.component_revisions = Some(tracker);
        joined(errors)
    }
}
