//! Finds the objects that garbage collection has to remove, and asks the deletion guard about them. Writes nothing.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};

use compact_str::CompactString;
use futures_util::FutureExt;
use keeper::internal::prune::{Candidate, Cause, Guard, Part, Rules, Verdict};
use object::Value;
use runtime::status::is_deleted;

use super::needs::{self, Remainder};
use super::{GcDecision, Occasion, executors, fate, own};
use crate::api::names;
use crate::dispatch::write::Writer;
use crate::dispatch::{Error, side_by_side};
use crate::merge::three_way;
use crate::policy::Policies;
use crate::tracker::{Entry, ResourceKey, Tracker, TrackerKind, Trackers};

/// The trackers and objects that an Application no longer needs.
#[derive(Default)]
pub(crate) struct Garbage {
    /// The trackers to empty, in their stored state.
    pub trackers: Vec<(Tracker, GcDecision)>,
    /// The objects.
    pub items: Vec<Item>,
    /// The objects that remain in the inventory, other than the held ones.
    pub wanted: Vec<ResourceKey>,
    /// Whether other trackers have to wait until the root tracker is deleted.
    pub is_partial: bool,
    /// The number of objects before the prune.
    pub(super) inventory: usize,
    pub(super) remainder: Remainder,
}

/// An object that is no longer desired.
pub(crate) struct Item {
    /// Its entry, whose manifest is in `recorded`.
    pub entry: Entry,
    /// Its recorded state.
    pub recorded: Value,
    /// The position of its tracker in [`Garbage::trackers`]. A held object and a recorded deletion have none.
    pub tracker: Option<usize>,
    /// Its live state.
    pub found: Found,
    /// Whether a policy, another tenant, or another Application that shares it keeps it in place.
    pub is_protected: bool,
    /// The reason why it is no longer desired.
    pub cause: Cause,
    /// Its component, even if its entry names none.
    pub component: CompactString,
    /// Its relation to the other items.
    pub(super) part: Part,
    /// The UID with which it was held.
    held_uid: String,
}

/// The result of looking up an object.
pub(crate) enum Found {
    /// It exists, and the Application owns or shares it.
    Present(Value),
    /// The Application has nothing to remove.
    Gone,
    /// Its cluster is unreachable, for this reason.
    Unreachable(String),
    /// The request failed.
    Failed(String),
}

impl Item {
    pub(super) fn new(entry: &Entry, tracker: Option<usize>, cause: Cause) -> Self {
        let (recorded, entry) = (entry.to_object(), Entry { raw: None, ..entry.clone() });
        let (component, part, held_uid) = Default::default();
        Item { entry, recorded, tracker, found: Found::Gone, is_protected: false, cause, component, part, held_uid }
    }

    /// Returns the live object if it is known, otherwise the recorded one.
    pub fn object(&self) -> &Value {
        match &self.found {
            Found::Present(live) => live,
            _ => &self.recorded,
        }
    }

    /// Returns the UID, or an empty string if it is unknown.
    pub fn uid(&self) -> &str {
        match &self.found {
            Found::Present(live) => live.meta_str("uid"),
            _ => &self.held_uid,
        }
    }

    /// Returns whether the guard holds the object unless an edit removed it.
    pub fn is_guarded(&self, rules: &Rules) -> bool {
        self.part.is_beside_data || rules.destroys_data(&self.entry.identity.object(), self.object())
    }

    /// Returns whether removing the object would start its deletion.
    pub fn is_candidate(&self) -> bool {
        !self.is_protected && !matches!(self.found, Found::Gone) && !is_deleted(self.object())
    }
}

impl Garbage {
    /// Finds the garbage and reads its live state. The causes of pruned objects are [`Cause::Unexplained`] at first.
    ///
    /// # Errors
    ///
    /// If the recorded policies of a tracker are invalid.
    pub async fn find(writer: Writer<'_>, trackers: &Trackers, occasion: Occasion) -> Result<Self, Error> {
        let mut garbage = Garbage::list(writer, trackers, occasion);
        // Only a version that was rolled out can lift the protection that an earlier one gave to its objects.
        let is_lifted = occasion == Occasion::Succeeded || writer.orphans;
        let recorded =
            garbage.trackers.iter().map(|(tracker, _)| if is_lifted { Ok(None) } else { tracker.policies() });
        let recorded = recorded.collect::<Result<Vec<_>, _>>()?;
        let wanted: HashSet<&ResourceKey> = garbage.wanted.iter().collect();
        // A held object that is rendered again is no garbage.
        let lookups = garbage.items.iter_mut().filter(|item| !wanted.contains(&item.entry.key())).map(|item| {
            let policies = item.tracker.and_then(|index| recorded.get(index)?.as_ref());
            let cluster = item.entry.cluster.clone();
            let lookup = async move {
                let mut is_foreign = false;
                let found = async {
                    let live = writer.owned(&item.entry).await?;
                    is_foreign = live.is_some() && writer.is_foreign(&item.entry.identity).await?;
                    Ok::<_, String>(live)
                };
                item.found = match found.await {
                    Ok(live) => live.map_or(Found::Gone, Found::Present),
                    Err(why) => {
                        writer.fleet.trouble(&item.entry.cluster).map_or(Found::Failed(why), Found::Unreachable)
                    }
                };
                item.is_protected = item.entry.skip_gc
                    || writer.orphans
                    || is_foreign
                    || policies.into_iter().chain([writer.policies]).any(|it| it.protects(item.object()))
                    || three_way::leave(item.object(), writer.owner).is_some();
            };
            (cluster, lookup.boxed())
        });
        side_by_side(lookups.collect()).await;
        needs::relate(&mut garbage.items, &garbage.remainder);
        Ok(garbage)
    }

    fn list(writer: Writer<'_>, all: &Trackers, occasion: Occasion) -> Self {
        let history = all.history.iter().map(|it| (it, fate(it, all, occasion, &writer.policies.collect)));
        let others = [&all.current, &all.root, &all.component_revisions].into_iter().flatten();
        let others = others.filter(|tracker| occasion == Occasion::Deleting || tracker.is_deleting());
        let mut doomed: Vec<(&Tracker, GcDecision)> =
            history.chain(others.map(|it| (it, GcDecision::Collected))).collect();
        doomed
            .retain(|(it, fate)| *fate == GcDecision::Collected || *fate == GcDecision::Archived && !it.is_archived());
        // A root tracker that is being deleted cannot record held objects.
        let is_partial = occasion != Occasion::Deleting && all.root.as_ref().is_some_and(Tracker::is_deleting);
        doomed.retain(|(tracker, _)| !is_partial || tracker.kind == TrackerKind::Root);
        let is_doomed = |tracker: &Tracker| doomed.iter().any(|(other, _)| std::ptr::eq(*other, tracker));

        let mut items = Vec::new();
        if !doomed.is_empty() {
            let marked = marked(all, &doomed);
            let executors = executors(&marked);
            for (index, (tracker, _)) in doomed.iter().enumerate() {
                let is_pruned = occasion != Occasion::Deleting && tracker.kind == TrackerKind::Versioned;
                let cause = if is_pruned { Cause::Unexplained } else { Cause::Requested };
                items.extend(own(tracker, &executors).into_iter().map(|entry| Item::new(entry, Some(index), cause)));
            }
        }
        let holds = all.root.as_ref().map_or_else(BTreeMap::new, Tracker::holds);
        if occasion != Occasion::Deleting && !is_partial {
            for (entry, hold) in all.held() {
                items.push(Item { held_uid: hold.uid, ..Item::new(entry, None, Cause::Held(hold.reason)) });
            }
            let deletions = all.kept(true).into_values().filter(|(_, entry)| entry.deleted);
            items.extend(deletions.map(|(_, entry)| Item::new(entry, None, Cause::Unexplained)));
        }
        if doomed.is_empty() && items.is_empty() {
            return Garbage::default();
        }

        let is_wanted = |tracker: &Tracker, entry: &Entry| {
            let is_current = all.current.as_ref().is_some_and(|current| std::ptr::eq(current, tracker));
            !entry.deleted && (is_current || !holds.contains_key(&entry.key()))
        };
        let staying = all.iter().filter(|it| !is_doomed(it) && !it.is_archived() && !it.is_deleting());
        // An older version that stays may still list an object that a newer one has given up.
        let pruned: HashSet<ResourceKey> =
            items.iter().filter(|item| !matches!(item.cause, Cause::Held(_))).map(|item| item.entry.key()).collect();
        let (mut wanted, mut remainder) = (Vec::new(), Remainder::default());
        for tracker in staying {
            for entry in tracker.entries.iter().filter(|it| is_wanted(tracker, it) && !pruned.contains(&it.key())) {
                wanted.push(entry.key());
                remainder.add(entry, tracker.kind == TrackerKind::Root);
            }
        }
        let before = doomed.iter().map(|(tracker, _)| *tracker).chain(&all.root).flat_map(|tracker| &tracker.entries);
        let inventory = before.map(Entry::key).chain(pruned).collect::<HashSet<_>>().len();
        let trackers = doomed.into_iter().map(|(tracker, fate)| (tracker.clone(), fate)).collect();
        Garbage { trackers, items, wanted, is_partial, inventory, remainder }
    }

    /// Adds a live object of a Helm release that no tracker lists yet, for a forecast.
    pub fn add(&mut self, entry: &Entry, mut live: Value, policies: &Policies) {
        live.set_at(&["metadata", "annotations", names::PRODUCER], names::HELM_PRODUCER.into());
        let is_protected = policies.protects(&live);
        self.items.push(Item {
            found: Found::Present(live),
            is_protected,
            ..Item::new(entry, None, Cause::Unexplained)
        });
        self.inventory += 1;
        needs::relate(&mut self.items, &self.remainder);
    }

    /// Returns the name of the ApplicationRevision that dispatched an item, or an empty string.
    pub fn revision(&self, item: &Item) -> &str {
        let tracker = item.tracker.and_then(|index| self.trackers.get(index));
        tracker.map_or("", |(tracker, _)| tracker.label(names::APP_REVISION))
    }

    /// Returns a verdict for each item. Every prune of an Application passes through here.
    pub fn decide(&self, guard: &Guard) -> Vec<Verdict> {
        let candidates = self.items.iter().filter(|item| item.is_candidate()).map(|item| Candidate {
            cluster: &item.entry.cluster,
            key: item.entry.identity.object(),
            uid: item.uid(),
            object: item.object(),
            cause: item.cause,
        });
        let protected = self.items.iter().filter(|item| item.is_protected && !matches!(item.found, Found::Gone));
        let protected = protected.map(|item| (item.entry.cluster.as_str(), item.entry.identity.object()));
        let wanted = self.wanted.iter().map(|key| (key.cluster.as_str(), key.object.clone()));
        let staying: Vec<_> = wanted.chain(protected).collect();
        let parts: Vec<&Part> = self.items.iter().filter(|item| item.is_candidate()).map(|item| &item.part).collect();
        let candidates: Vec<Candidate<'_>> = candidates.collect();
        let mut decided = guard.decide_parts(&candidates, &parts, &staying, self.inventory).into_iter();
        let verdict = |item: &Item| match item.is_candidate() {
            true => decided.next().unwrap_or(Verdict::Release),
            false if item.is_protected => Verdict::Release,
            false => Verdict::Delete,
        };
        self.items.iter().map(verdict).collect()
    }
}

/// Returns the trackers as they are after the collected ones have been marked for deletion.
fn marked<'a>(all: &'a Trackers, doomed: &[(&Tracker, GcDecision)]) -> Cow<'a, Trackers> {
    let mut marked = Cow::Borrowed(all);
    if all.component_revisions.is_some() {
        marked.to_mut().component_revisions = None;
    }
    for (doomed, _) in doomed.iter().filter(|(it, fate)| *fate == GcDecision::Collected && !it.is_deleting()) {
        let Trackers { history, current, root, .. } = marked.to_mut();
        for tracker in history.iter_mut().chain(current).chain(root).filter(|it| it.metadata == doomed.metadata) {
            tracker.metadata.set_at(&["deletionTimestamp"], "now".into());
        }
    }
    marked
}
