//! Finds the objects that garbage collection has to remove, and asks the deletion guard about them. Writes nothing.

use std::borrow::Cow;
use std::collections::{BTreeMap, HashSet};

use compact_str::CompactString;
use futures_util::FutureExt;
use keeper::ObjectKey;
use keeper::internal::prune::{Guard, Rules};
use keeper::internal::removal::links::Volumes;
use keeper::internal::removal::{
    Candidate, Cause, Content, Contents, Facts, Heir, Ownership, Part, Role, Verdict, decide, decide_all, has_contents,
    inspect, is_workload,
};
use object::Value;
use runtime::internal::Semantics;
use runtime::status::is_deleted;

use super::needs::{self, Remainder};
use super::{GcDecision, Occasion, executors, fate, links, own};
use crate::api::metadata::Object;
use crate::api::names;
use crate::dispatch::removal::protects_claims;
use crate::dispatch::write::Writer;
use crate::dispatch::{Error, located, side_by_side};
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
    /// The components whose deletion waits for that of others.
    pub postponed: HashSet<CompactString>,
    /// The number of objects before the prune.
    pub(super) inventory: usize,
    pub(super) remainder: Remainder,
    pub(super) semantics: Semantics,
    /// The value of [`Rules::reads_neighbours`].
    pub(super) reads_neighbours: bool,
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
    /// The facts about it, except for its cause.
    pub facts: Facts,
    /// The reason why it is no longer desired.
    pub cause: Cause,
    /// Its component, even if its entry names none.
    pub component: CompactString,
    /// Its relation to the other items.
    pub(super) part: Part,
    /// The volumes that may need it and that the Application no longer has, if it is a Secret.
    pub(super) outside_volumes: Volumes,
    /// The key of the Application that declares it too, and has yet to share it.
    pub heir: Option<String>,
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

impl Found {
    /// Returns the result of a failed request to a cluster.
    pub(super) fn failed(writer: Writer<'_>, cluster: &str, why: String) -> Self {
        writer.fleet.trouble(cluster).map_or(Found::Failed(why), Found::Unreachable)
    }
}

impl Item {
    pub(super) fn new(entry: &Entry, tracker: Option<usize>, cause: Cause) -> Self {
        let (recorded, entry) = (entry.to_object(), Entry { raw: None, ..entry.clone() });
        let (found, (component, part, outside_volumes, heir, held_uid)) = (Found::Gone, Default::default());
        let facts = Facts::of(&Rules::default(), &entry.identity.object(), &recorded, cause);
        Item { entry, recorded, tracker, found, facts, cause, component, part, outside_volumes, heir, held_uid }
    }

    /// Reads the live object and the facts about it. `recorded` has the policies under which it was dispatched.
    async fn look_up(
        &mut self,
        writer: Writer<'_>,
        recorded: Option<&Policies>,
        rules: &Rules,
        inventory: &HashSet<ResourceKey>,
    ) {
        let (entry, part) = (&self.entry, &mut self.part);
        let read = async {
            let Some(live) = writer.owned(entry).await? else { return Ok(None) };
            let (mut facts, key) = (writer.facts(entry, &live, rules).await?, entry.identity.object());
            if has_contents(&key, &live) && !facts.is_kept && !is_deleted(&live) {
                let client = writer.fleet.client_as(&entry.cluster, None)?;
                let is_own = |object: &ObjectKey| {
                    inventory.contains(&ResourceKey { cluster: entry.cluster.clone(), object: object.clone() })
                };
                let found = inspect(&client, &key, &live, rules, &is_own, writer.fleet.is_preview()).await;
                let found = found.map_err(|error| Error::request(&entry.identity, error))?;
                facts.contents = found.contents;
                part.contents = found.own;
                part.namespaces = found.namespaces;
            }
            Ok::<_, String>(Some((live, facts)))
        };
        let known = writer.known_facts(entry, &self.recorded, rules);
        (self.found, self.facts) = match read.await {
            Ok(Some((live, facts))) => (Found::Present(live), facts),
            Ok(None) => (Found::Gone, known),
            Err(why) => (Found::failed(writer, &entry.cluster, why), known),
        };
        self.facts.is_kept |= recorded.is_some_and(|policies| policies.protects(self.object()));
        let protects = |policies| protects_claims(policies, rules, &entry.identity.object(), self.object());
        if self.is_data() && recorded.into_iter().chain([writer.policies]).any(protects) {
            self.facts.contents = Contents::Staying;
        }
    }

    fn to_candidate(&self) -> Candidate<'_> {
        let facts = Facts {
            ownership: if matches!(self.found, Found::Gone) { Ownership::None } else { Ownership::Created },
            // Nothing can stop a deletion that has begun.
            cause: if is_deleted(self.object()) { Cause::Requested } else { self.cause },
            // The recorded state does not show why data may stay, so its Secrets and containers wait with it.
            contents: match self.found {
                Found::Failed(_) | Found::Unreachable(_) if self.is_data() => {
                    self.facts.contents.max(Contents::Unknown)
                }
                _ => self.facts.contents,
            },
            heir: if self.heir.is_some() { Heir::Awaited } else { self.facts.heir },
            ..self.facts
        };
        let (cluster, key) = (self.entry.cluster.as_str(), self.entry.identity.object());
        Candidate { cluster, key, uid: self.uid(), object: self.object(), facts, part: &self.part }
    }

    /// Returns whether a policy, its namespace, or another Application that shares the object keeps it in place.
    pub fn is_protected(&self) -> bool {
        let alone = Facts { cause: Cause::Requested, contents: Contents::Nothing, ..self.facts };
        matches!(decide(&alone, &Guard::default()), Verdict::Orphan | Verdict::HandOver)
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
            Found::Present(live) => live.uid(),
            _ => &self.held_uid,
        }
    }

    /// Returns whether the guard holds the object unless an edit removed it.
    pub fn is_guarded(&self) -> bool {
        self.part.is_beside_data || self.part.is_beside_deployed_data || self.is_data()
    }

    /// Returns whether the object existed before the Application managed it.
    pub fn is_adopted(&self) -> bool {
        self.object().annotation(names::ADOPTED).is_some()
    }

    /// Returns whether the object is data.
    pub fn is_data(&self) -> bool {
        self.facts.bears_data()
    }

    /// Returns whether removing the object would start its deletion.
    pub fn is_candidate(&self) -> bool {
        !self.is_protected() && !matches!(self.found, Found::Gone) && !is_deleted(self.object())
    }
}

impl Garbage {
    /// Finds the garbage and reads its live state. The causes of pruned objects are [`Cause::Unexplained`] at first.
    ///
    /// # Errors
    ///
    /// If the recorded policies of a tracker are invalid.
    pub async fn find(
        writer: Writer<'_>,
        trackers: &Trackers,
        occasion: Occasion,
        rules: &Rules,
    ) -> Result<Self, Error> {
        let mut garbage = Garbage {
            semantics: rules.semantics,
            reads_neighbours: rules.reads_neighbours(),
            ..Garbage::list(writer, trackers, occasion, rules)
        };
        // Only a version that was rolled out can lift the protection that an earlier one gave to its objects.
        let is_lifted = occasion == Occasion::Succeeded || writer.orphans;
        let recorded = garbage.trackers.iter().map(|(tracker, _)| match is_lifted {
            true => Ok(tracker.policies().ok().flatten().map(Policies::into_read_only)),
            false => tracker.policies(),
        });
        let recorded = recorded.collect::<Result<Vec<_>, _>>()?;
        let wanted: HashSet<&ResourceKey> = garbage.wanted.iter().collect();
        let listed = garbage.items.iter().map(|item| item.entry.key());
        // A live workload may mount more than its manifest does. In a preview, it does not have that manifest yet.
        let is_described = |key: &&ResourceKey| writer.fleet.is_preview() || !is_workload(&key.object);
        let inventory: HashSet<ResourceKey> =
            listed.chain(garbage.wanted.iter().filter(is_described).cloned()).collect();
        // A held object that is rendered again is no garbage.
        let lookups = garbage.items.iter_mut().filter(|item| !wanted.contains(&item.entry.key())).map(|item| {
            let policies = item.tracker.and_then(|index| recorded.get(index)?.as_ref());
            (item.entry.cluster.clone(), item.look_up(writer, policies, rules, &inventory).boxed())
        });
        side_by_side(lookups.collect()).await;
        needs::relate(&mut garbage.items, &garbage.remainder, rules.semantics);
        let is_open = |item: &&mut Item| {
            matches!(item.found, Found::Present(_)) && !item.part.is_beside_data && !item.outside_volumes.is_empty()
        };
        let secrets = garbage.items.iter_mut().filter(is_open);
        side_by_side(secrets.map(|it| (it.entry.cluster.clone(), links::look_outside(writer, it).boxed())).collect())
            .await;
        if garbage.reads_neighbours {
            Box::pin(garbage.look_for_consumers(writer)).await;
        }
        Ok(garbage)
    }

    fn list(writer: Writer<'_>, all: &Trackers, occasion: Occasion, rules: &Rules) -> Self {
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
                remainder.add(entry, tracker.kind == TrackerKind::Root, rules);
            }
        }
        let before = doomed.iter().map(|(tracker, _)| *tracker).chain(&all.root).flat_map(|tracker| &tracker.entries);
        let inventory = before.map(Entry::key).chain(pruned).collect::<HashSet<_>>().len();
        let trackers = doomed.into_iter().map(|(tracker, fate)| (tracker.clone(), fate)).collect();
        Garbage { trackers, items, wanted, is_partial, inventory, remainder, ..Garbage::default() }
    }

    /// Adds a live object of a Helm release that no tracker lists yet, for a forecast.
    pub fn add(&mut self, entry: &Entry, mut live: Value, policies: &Policies, rules: &Rules) {
        live.set_at(&["metadata", "annotations", names::PRODUCER], names::HELM_PRODUCER.into());
        let facts = Facts::of(rules, &entry.identity.object(), &live, Cause::Unexplained);
        let facts = Facts { is_kept: policies.protects(&live), ..facts };
        self.items.push(Item { found: Found::Present(live), facts, ..Item::new(entry, None, Cause::Unexplained) });
        self.inventory += 1;
        needs::relate(&mut self.items, &self.remainder, rules.semantics);
    }

    /// Notes the Secrets that data needs, after more of it has turned out to stay.
    pub fn update_needs(&mut self) {
        needs::relate(&mut self.items, &self.remainder, self.semantics);
    }

    /// Returns whether a version that stays has an object.
    pub fn is_deployed(&self, key: &ResourceKey) -> bool {
        self.remainder.versioned.contains(key)
    }

    /// Returns the name of the ApplicationRevision that dispatched an item, or an empty string.
    pub fn revision(&self, item: &Item) -> &str {
        let tracker = item.tracker.and_then(|index| self.trackers.get(index));
        tracker.map_or("", |(tracker, _)| tracker.label(names::APP_REVISION))
    }

    /// Returns a verdict for each item. Every prune of an Application passes through here.
    pub fn decide(&self, guard: &Guard) -> Vec<Verdict> {
        let candidates: Vec<Candidate<'_>> = self.items.iter().map(Item::to_candidate).collect();
        let staying: Vec<_> = self.wanted.iter().map(|key| (key.cluster.as_str(), key.object.clone())).collect();
        decide_all(&candidates, &staying, self.inventory, guard)
    }

    /// Returns a sentence for each of the `verdicts` that deletes data, or a Secret that remaining claims may need.
    pub fn losses(&self, verdicts: &[Verdict]) -> Vec<String> {
        let describe = |item: &Item| match (item.facts.content, item.facts.contents) {
            (Content::Data, Contents::Nothing) if item.cause == Cause::Rollback => {
                Some("is deleted with its data; with --semantics 0.5, the manager would hold it")
            }
            (Content::Data, Contents::Nothing) => Some("is deleted with its data"),
            (Content::Data, _) => Some("is deleted with data that the Application does not manage"),
            (Content::Parent, _) if item.is_data() && !item.facts.is_marked => {
                Some("is deleted with the data that its own policies do not keep")
            }
            _ if item.part.is_beside_data && item.part.role == Role::Secret => Some(
                "is deleted, although claims remain that may need it; with --semantics 0.5, the manager would leave it",
            ),
            _ => None,
        };
        let decided = self.items.iter().zip(verdicts);
        let doomed = decided
            .filter(|(item, verdict)| item.is_candidate() && matches!(verdict, Verdict::Delete(_) | Verdict::Wait(_)));
        doomed.filter_map(|(item, _)| Some(format!("{} {}", located(&item.entry), describe(item)?))).collect()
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
