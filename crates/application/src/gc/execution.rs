//! Executes the verdicts about garbage, in an order in which an interruption loses nothing. Writes no tracker.

use std::collections::{BTreeSet, HashMap};

use futures_util::FutureExt;
use keeper::internal::removal::{Cause, Obstacle, Role, Verdict};
use object::Value;

use super::garbage::{Found, Garbage, Item};
use crate::api::metadata::Object;
use crate::dispatch::removal::Progress;
use crate::dispatch::write::Writer;
use crate::dispatch::{Error, located, side_by_side};
use crate::tracker::{Entry, ResourceKey};

/// The garbage that has not disappeared yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Waiting {
    /// A human-readable description.
    pub message: String,
    /// Whether all of it is in unreachable clusters, so that polling is useless.
    pub is_away: bool,
}

type Decided<'a> = (&'a Item, Verdict);

/// One attempt to execute the verdicts.
pub(crate) struct Execution<'a> {
    writer: Writer<'a>,
    garbage: &'a Garbage,
    /// The verdicts that have not been tried.
    open: Vec<Decided<'a>>,
    /// The Secrets before and after their links were stored. That write does not outdate their verdicts.
    linked: HashMap<ResourceKey, [Value; 2]>,
    /// The earliest unfinished phase of each component and release.
    unfinished: HashMap<&'a str, Phase>,
    /// The objects that are no longer the Application's.
    pub gone: Vec<Decided<'a>>,
    pub rest: Rest,
}

/// The turn of an object within its component or release.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Phase {
    /// A Secret is orphaned before its data, whose decision would otherwise expire without it.
    OrphanedSecrets,
    Others,
    /// A user can still mark data until its deletion has begun, and its Secrets are needed then.
    DeletedSecrets,
}

impl Phase {
    fn of((item, verdict): Decided<'_>) -> Self {
        match (item.part.role, verdict) {
            (Role::Secret, Verdict::Orphan) => Phase::OrphanedSecrets,
            (Role::Secret, Verdict::Delete(_)) => Phase::DeletedSecrets,
            _ => Phase::Others,
        }
    }
}

/// Returns whether the later phases wait for a verdict that has made no progress.
fn is_awaited(decided @ (item, verdict): Decided<'_>) -> bool {
    match Phase::of(decided) {
        Phase::OrphanedSecrets => item.is_candidate(),
        Phase::Others if item.part.role == Role::Other => {
            // A custom resource that could not be read may own data.
            verdict.is_deletion() && item.is_data() && item.is_candidate() || matches!(item.found, Found::Failed(_))
        }
        Phase::Others | Phase::DeletedSecrets => false,
    }
}

impl<'a> Execution<'a> {
    /// Stores the links of the Secrets that stay. An object whose link cannot be stored waits.
    pub async fn begin(writer: Writer<'a>, garbage: &'a Garbage, verdicts: &[Verdict]) -> Self {
        let mut open = Vec::from_iter(garbage.items.iter().zip(verdicts.iter().copied()));
        let mut linked = HashMap::new();
        let mut rest = Rest::default();
        for link in garbage.links(verdicts) {
            match Box::pin(link.store(writer)).await {
                Ok(write) => linked.extend(write.map(|write| (link.secret.key(), write))),
                Err(error) => {
                    rest.note_failure(writer.fleet.trouble(&link.secret.cluster), error.into());
                    let sources = open.iter_mut().enumerate().filter(|(position, _)| link.sources.contains(position));
                    sources.for_each(|(_, (_, verdict))| *verdict = Verdict::Wait(Obstacle::Unknown));
                }
            }
        }
        for (item, _) in open.extract_if(.., |(_, verdict)| matches!(verdict, Verdict::Hold(_))) {
            // No decision can name an object until its UID has been read.
            if let (Found::Failed(why), "") = (&item.found, item.uid()) {
                rest.errors.push(why.clone());
            }
        }
        Execution { writer, garbage, open, linked, unfinished: HashMap::new(), gone: Vec::new(), rest }
    }

    /// Releases the objects that a requested deletion spares because of others. Nothing may be removed unless this returns `true`.
    ///
    /// A Namespace is released before its contents are. Afterwards nothing would show that it has to stay, so they also wait
    /// while it cannot be read.
    pub async fn release_spared(&mut self) -> bool {
        let is_spared = |(item, verdict): &mut Decided<'a>| {
            let may_stay = match item.found {
                Found::Present(_) => *verdict == Verdict::Orphan,
                Found::Failed(_) => item.is_data(),
                Found::Gone | Found::Unreachable(_) => false,
            };
            item.cause == Cause::Requested && item.is_candidate() && may_stay
        };
        let spared = Vec::from_iter(self.open.extract_if(.., is_spared));
        self.execute_in_phases(spared).await
    }

    /// Deletes or releases the selected objects whose dependents are gone. Returns whether none is the Application's any more.
    pub async fn remove(&mut self, is_selected: impl Fn(&Item) -> bool) -> bool {
        let selected = Vec::from_iter(self.open.extract_if(.., |(item, _)| is_selected(item)));
        self.execute_in_phases(selected).await
    }

    async fn execute_in_phases(&mut self, all: Vec<Decided<'a>>) -> bool {
        let garbage = self.garbage;
        let is_due = |&(item, verdict): &Decided<'a>| garbage.is_due(item, verdict);
        let mut progress = HashMap::new();
        for phase in [Phase::OrphanedSecrets, Phase::Others, Phase::DeletedSecrets] {
            let due =
                Vec::from_iter(all.iter().copied().filter(|decided| is_due(decided) && Phase::of(*decided) == phase));
            let is_behind = |unit: &String| self.unfinished.get(unit.as_str()).is_some_and(|earlier| *earlier < phase);
            let free = Vec::from_iter(due.iter().copied().filter(|(item, _)| !item.part.units.iter().any(is_behind)));
            progress.extend(self.execute_side_by_side(&free).await);
            let awaited = due.into_iter().filter(|it| is_awaited(*it) && !progress.contains_key(&it.0.entry.key()));
            for unit in awaited.flat_map(|(item, _)| &item.part.units) {
                self.unfinished.entry(unit).and_modify(|earlier| *earlier = phase.min(*earlier)).or_insert(phase);
            }
        }
        let (gone, mut left): (Vec<_>, Vec<_>) = all.into_iter().partition(|(item, verdict)| match item.found {
            Found::Gone => !matches!(verdict, Verdict::Wait(_)),
            _ => progress.get(&item.entry.key()) == Some(&Progress::Done),
        });
        self.gone.extend(gone);
        // The message names an object that is being deleted, not one that waits for it.
        left.sort_by_key(|decided| (!is_due(decided), decided.0.entry.key()));
        left.iter().for_each(|(item, _)| self.note_left(item));
        left.is_empty()
    }

    /// Returns the objects whose verdicts have made progress.
    async fn execute_side_by_side(&mut self, all: &[Decided<'a>]) -> HashMap<ResourceKey, Progress> {
        let writer = self.writer;
        let removals = all.iter().filter_map(|&(item, verdict)| {
            let (Found::Present(live), entry) = (&item.found, &item.entry) else { return None };
            let live = match self.linked.get(&entry.key()) {
                Some([before, after]) if before.resource_version() == live.resource_version() => after,
                _ => live,
            };
            let removal = async move { (entry, writer.execute(entry, live, item.facts, verdict).await) };
            Some((entry.cluster.clone(), removal.boxed()))
        });
        let mut progressed = HashMap::new();
        for (entry, outcome) in side_by_side(removals.collect()).await {
            match outcome {
                Ok(Progress::None) => {}
                Ok(progress) => _ = progressed.insert(entry.key(), progress),
                Err(error) => self.rest.note_failure(writer.fleet.trouble(&entry.cluster), error.into()),
            }
        }
        progressed
    }

    fn note_left(&mut self, item: &Item) {
        let rest = &mut self.rest;
        if let Some(heir) = &item.heir {
            rest.handover = Some(format!("Waiting for Application {heir} to take over {}.", located(&item.entry)));
        }
        match &item.found {
            Found::Failed(why) => return rest.errors.push(why.clone()),
            Found::Unreachable(why) => _ = rest.unreachable.insert(why.clone()),
            Found::Present(_) | Found::Gone => {}
        }
        rest.left.push(describe(&item.entry));
        rest.reachable += usize::from(self.writer.fleet.trouble(&item.entry.cluster).is_none());
    }
}

/// The work that a sweep leaves unfinished.
#[derive(Debug, Default)]
pub(crate) struct Rest {
    /// Descriptions of the objects that may still exist.
    pub(super) left: Vec<String>,
    /// The number of those that are in reachable clusters.
    pub(super) reachable: usize,
    /// The reasons why clusters are unreachable.
    unreachable: BTreeSet<String>,
    /// The message about an object that waits for another Application.
    handover: Option<String>,
    errors: Vec<String>,
}

impl Rest {
    /// Records a failed request. `trouble` is the reason why its cluster is unreachable, if it is.
    pub(super) fn note_failure(&mut self, trouble: Option<String>, error: String) {
        match trouble {
            Some(why) => _ = self.unreachable.insert(why),
            None => self.errors.push(error),
        }
    }

    /// Returns the reason for a request that has failed, if any has.
    pub fn failure(&self) -> Option<&String> {
        self.errors.first().or(self.unreachable.first())
    }

    pub(super) fn into_result(self) -> Result<Option<Waiting>, Error> {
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

pub(super) fn describe(entry: &Entry) -> String {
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
