//! Removes garbage. An unreachable cluster delays only the trackers that have objects in it.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::Duration;

use client::Api;
use compact_str::CompactString;
use futures_util::FutureExt;
use keeper::internal::prune::{Guard, Reason};
use keeper::internal::removal::{Cause, Obstacle, Role, Verdict};
use object::{Value, map};
use runtime::status::is_deleted;

use super::garbage::{Found, Garbage, Item};
use super::order::Dependencies;
use super::{GcDecision, Occasion};
use crate::api::metadata::Object;
use crate::api::names;
use crate::dispatch::record::{Slot, update};
use crate::dispatch::removal::Progress;
use crate::dispatch::{Dispatcher, Error, joined, located, side_by_side};
use crate::tracker::held::Hold;
use crate::tracker::{Entry, Owner, ResourceKey, Tracker};

/// The interval at which objects that are being deleted are polled.
pub(crate) const SOON: Duration = Duration::from_secs(3);

/// The garbage that has not disappeared yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Waiting {
    /// A human-readable description.
    pub message: String,
    /// Whether all of it is in unreachable clusters, so that polling is useless.
    pub is_away: bool,
}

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
        let mut decided: Vec<(&Item, Verdict)> = garbage.items.iter().zip(verdicts.iter().copied()).collect();
        self.record_holds(garbage, &decided).await?;
        let mut rest = Rest::default();
        for link in garbage.links(verdicts) {
            match Box::pin(link.store(self.writer)).await {
                Ok(write) => rest.linked.extend(write.map(|write| (link.secret.key(), write))),
                Err(error) => {
                    rest.note_failure(self.writer.fleet.trouble(&link.secret.cluster), error.into());
                    let sources =
                        decided.iter_mut().enumerate().filter(|(position, _)| link.sources.contains(position));
                    sources.for_each(|(_, (_, verdict))| *verdict = Verdict::Wait(Obstacle::Unknown));
                }
            }
        }
        let api = self.api();
        for (tracker, fate) in &garbage.trackers {
            if *fate == GcDecision::Collected && tracker.is_stored() && !tracker.is_deleting() {
                tracker.delete(&api).await?;
            }
        }
        // A Namespace is released before its contents are. Afterwards nothing would show that it has to stay, so they
        // also wait while it cannot be read.
        let (spared, mut decided): (Vec<_>, Vec<_>) = decided.into_iter().partition(|(item, verdict)| {
            let may_stay = match item.found {
                Found::Present(_) => *verdict == Verdict::Orphan,
                Found::Failed(_) => item.is_data(),
                Found::Gone | Found::Unreachable(_) => false,
            };
            item.cause == Cause::Requested && item.is_candidate() && may_stay
        });
        if self.remove_all(&spared, garbage, &mut rest).await.len() < spared.len() {
            return rest.into_result();
        }
        for (item, _) in decided.extract_if(.., |(_, verdict)| matches!(verdict, Verdict::Hold(_))) {
            // No decision can name an object until its UID has been read.
            if let (Found::Failed(why), "") = (&item.found, item.uid()) {
                rest.errors.push(why.clone());
            }
        }
        for (index, (tracker, fate)) in garbage.trackers.iter().enumerate() {
            let own: Vec<_> = decided.iter().filter(|(item, _)| item.tracker == Some(index)).copied().collect();
            if self.remove_all(&own, garbage, &mut rest).await.len() < own.len() {
                continue;
            }
            let unreleased = self.release_runs(tracker).await;
            if unreleased.is_empty() {
                self.finish(&api, tracker, *fate).await?;
            }
            for (entry, error) in unreleased {
                rest.left.push(describe(entry));
                rest.note_failure(self.writer.fleet.trouble(&entry.cluster), error.into());
            }
        }
        decided.retain(|(item, _)| item.tracker.is_none() && !is_deleted(item.object()));
        // A Secret is orphaned before its data, whose decision would otherwise expire without it.
        let (secrets, others): (Vec<_>, Vec<_>) = decided.iter().partition(|(item, verdict)| {
            (item.cause, *verdict) == (Cause::Held(Reason::NeededByData), Verdict::Orphan)
        });
        let mut gone = self.remove_all(&secrets, garbage, &mut rest).await;
        let is_reachable = |(item, _): &(&Item, Verdict)| !matches!(item.found, Found::Unreachable(_));
        if secrets.iter().filter(|it| is_reachable(it)).all(|(item, _)| gone.contains(&item.entry.key())) {
            gone.extend(self.remove_all(&others, garbage, &mut rest).await);
        }
        self.forget(Slot::Root, &gone).await?;
        // A held object that is no longer garbage may be one that the current version has again.
        let deletions = decided.iter().filter(|(item, _)| item.entry.deleted).map(|(item, _)| item.entry.key());
        self.forget_gone(deletions.filter(|key| gone.contains(key)).collect()).await?;
        if garbage.is_partial && rest.left.is_empty() {
            rest.left.push("the root ResourceTracker".to_owned());
            rest.reachable += 1;
        }
        rest.into_result()
    }

    /// Moves the held objects into the root tracker. One that is being deleted is no longer held, nor is a Secret that goes with
    /// the last data of its component: the approval of that data expires even if deleting the Secret fails.
    async fn record_holds(&mut self, garbage: &Garbage, decided: &[(&Item, Verdict)]) -> Result<(), Error> {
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

    /// Deletes or releases the objects whose dependents are gone. Returns the objects that are no longer the Application's.
    async fn remove_all(&self, items: &[(&Item, Verdict)], garbage: &Garbage, rest: &mut Rest) -> HashSet<ResourceKey> {
        let (mut gone, mut left) = (HashSet::new(), Vec::new());
        for (item, verdict) in items {
            if let Some(heir) = &item.heir {
                rest.handover = Some(format!("Waiting for Application {heir} to take over {}.", located(&item.entry)));
            }
            match &item.found {
                Found::Gone if matches!(verdict, Verdict::Wait(_)) => left.push(&item.entry),
                Found::Gone => _ = gone.insert(item.entry.key()),
                Found::Present(_) => left.push(&item.entry),
                Found::Unreachable(why) => {
                    rest.unreachable.insert(why.clone());
                    left.push(&item.entry);
                }
                Found::Failed(why) => rest.errors.push(why.clone()),
            }
        }
        let due: HashSet<ResourceKey> = items
            .iter()
            .filter(|(item, verdict)| garbage.is_due(item, *verdict))
            .map(|(item, _)| item.entry.key())
            .collect();
        // A user can still mark data until its deletion has begun, and its Secrets are needed then.
        let (secrets, others): (Vec<_>, Vec<_>) = items
            .iter()
            .filter(|(item, _)| due.contains(&item.entry.key()))
            .partition(|(item, verdict)| item.part.role == Role::Secret && verdict.is_deletion());
        let mut progress = self.execute_all(&others, rest).await;
        let is_undeleted = |(item, verdict): &&(&Item, Verdict)| {
            let is_doomed = verdict.is_deletion() && item.is_data() && item.is_candidate();
            // A custom resource that could not be read may own data.
            is_doomed && !progress.contains_key(&item.entry.key()) || matches!(item.found, Found::Failed(_))
        };
        let undeleted = others.iter().filter(is_undeleted).filter(|(item, _)| item.part.role == Role::Other);
        rest.with_data.extend(undeleted.flat_map(|(item, _)| item.part.units.iter().cloned()));
        let is_free = |(item, _): &(&Item, Verdict)| !item.part.units.iter().any(|unit| rest.with_data.contains(unit));
        let free = Vec::from_iter(secrets.into_iter().filter(is_free));
        progress.extend(self.execute_all(&free, rest).await);
        gone.extend(progress.into_iter().filter_map(|(key, progress)| (progress == Progress::Done).then_some(key)));
        left.retain(|entry| !gone.contains(&entry.key()));
        // The message names an object that is being deleted, not one that waits for it.
        left.sort_by_key(|entry| (!due.contains(&entry.key()), entry.key()));
        for entry in left {
            rest.left.push(describe(entry));
            rest.reachable += usize::from(self.writer.fleet.trouble(&entry.cluster).is_none());
        }
        gone
    }

    /// Executes verdicts side by side, and returns those that have made progress.
    async fn execute_all(&self, items: &[(&Item, Verdict)], rest: &mut Rest) -> HashMap<ResourceKey, Progress> {
        let removals = items.iter().filter_map(|&(item, verdict)| {
            let (Found::Present(live), entry) = (&item.found, &item.entry) else { return None };
            let live = match rest.linked.get(&entry.key()) {
                Some([before, after]) if before.resource_version() == live.resource_version() => after,
                _ => live,
            };
            let removal = async move { (entry, self.writer.execute(entry, live, item.facts, verdict).await) };
            Some((entry.cluster.clone(), removal.boxed()))
        });
        let (outcomes, mut all) = (side_by_side(removals.collect()).await, HashMap::new());
        for (entry, outcome) in outcomes {
            match outcome {
                Ok(Progress::None) => {}
                Ok(progress) => _ = all.insert(entry.key(), progress),
                Err(error) => rest.note_failure(self.writer.fleet.trouble(&entry.cluster), error.into()),
            }
        }
        all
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

/// The work that a sweep leaves unfinished.
#[derive(Debug, Default)]
struct Rest {
    /// Descriptions of the objects that may still exist.
    left: Vec<String>,
    /// The number of those that are in reachable clusters.
    reachable: usize,
    /// The reasons why clusters are unreachable.
    unreachable: BTreeSet<String>,
    /// The message about an object that waits for another Application.
    handover: Option<String>,
    errors: Vec<String>,
    /// The Secrets before and after their links were stored. That write does not outdate their verdicts.
    linked: HashMap<ResourceKey, [Value; 2]>,
    /// The components and releases with data whose deletion has not begun.
    with_data: HashSet<String>,
}

impl Rest {
    /// Records a failed request. `trouble` is the reason why its cluster is unreachable, if it is.
    fn note_failure(&mut self, trouble: Option<String>, error: String) {
        match trouble {
            Some(why) => _ = self.unreachable.insert(why),
            None => self.errors.push(error),
        }
    }

    fn into_result(self) -> Result<Option<Waiting>, Error> {
        // Objects that wait for the same failed request have the same error.
        let errors: BTreeSet<String> = self.errors.into_iter().collect();
        Error::check(errors.into_iter().map(Error::Cluster).collect())?;
        let Some(first) = self.left.first() else { return Ok(None) };
        let deleting =
            || format!("Waiting for {first} to delete. (At least {} resources are deleting.)", self.left.len());
        let mut message = self.handover.unwrap_or_else(deleting);
        for why in &self.unreachable {
            message += &format!(" {why};");
        }
        if !self.unreachable.is_empty() {
            message +=
                " deletion continues when the cluster is reachable or detached (`stanchion cluster detach --orphan`)";
        }
        Ok(Some(Waiting { message, is_away: self.reachable == 0 }))
    }
}

fn describe(entry: &Entry) -> String {
    let cluster = if entry.cluster.is_empty() { "local" } else { &entry.cluster };
    let (kind, id) = (&entry.identity.kind.kind, &entry.identity);
    format!("{kind} {} (Cluster: {cluster}, Namespace: {})", id.name, id.namespace)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_result_names_remaining_objects_and_unreachable_clusters() {
        let rest = |left: &[&str], reachable, unreachable: &[&str], errors: &[&str]| Rest {
            left: left.iter().map(|text| (*text).to_owned()).collect(),
            reachable,
            unreachable: unreachable.iter().map(|text| (*text).to_owned()).collect(),
            errors: errors.iter().map(|text| (*text).to_owned()).collect(),
            ..Rest::default()
        };
        assert_eq!(rest(&[], 0, &[], &[]).into_result().unwrap(), None);
        assert_eq!(rest(&["a"], 1, &["eu is down"], &["no"]).into_result().unwrap_err().to_string(), "no");
        let message = "Waiting for a to delete. (At least 2 resources are deleting.)";
        let waiting = Waiting { message: message.to_owned(), is_away: false };
        assert_eq!(rest(&["a", "b"], 2, &[], &[]).into_result().unwrap(), Some(waiting));
        let waiting = rest(&["a"], 0, &["eu is down"], &[]).into_result().unwrap().unwrap();
        assert!(waiting.is_away && waiting.message.contains("eu is down; deletion continues"), "{waiting:?}");
    }
}
