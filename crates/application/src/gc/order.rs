//! Decides which components wait for the deletion of those that depend on them. Sweeps and Helm's delete hooks both follow this.

use std::collections::{BTreeMap, HashMap, HashSet};

use keeper::internal::removal::Verdict;
use keeper::internal::removal::links::mounted;
use object::{Map, Value};
use runtime::internal::Semantics;
use runtime::status::is_deleted;

use super::garbage::{Found, Garbage, Item};
use super::links::key_of;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::spec::{depends, list};
use crate::dispatch::Dispatcher;
use crate::policy::Policies;
use crate::tracker::{Entry, Tracker};

/// The components that each component depends on.
pub(super) type Dependencies = HashMap<String, Vec<String>>;

/// Annotation of a tracker: the dependencies of its version as JSON. A foreground deletion removes the revision before the objects.
const DEPENDENCIES: &str = "tracker.stanchion.dev/dependencies";

/// Records the dependencies of an Application in the new tracker of its version, if it has any.
pub(crate) fn record(tracker: &mut Tracker, application: &Value) {
    let sorted = BTreeMap::from_iter(depends(application).into_iter().filter(|(_, needs)| !needs.is_empty()));
    let all: Map = sorted.iter().map(|(component, needs)| (component.as_str(), Value::from(needs.clone()))).collect();
    if !all.is_empty() {
        tracker.set_json_annotation(DEPENDENCIES, &all.into());
    }
}

fn recorded(tracker: &Tracker) -> Option<Dependencies> {
    let names = |needs: &Value| list(needs, &[]).iter().filter_map(Value::as_str).map(str::to_owned).collect();
    let all = tracker.json_annotation(DEPENDENCIES)?;
    Some(all.as_object()?.iter().map(|(component, needs)| (component.to_owned(), names(needs))).collect())
}

/// Returns the components that have to wait for the `present` ones.
pub(super) fn needed<'a>(present: &HashSet<&str>, depends: &'a Dependencies) -> HashSet<&'a str> {
    unless_circular(present, reachable(present, depends))
}

/// Returns the `needed` components. If that leaves none of the `present` ones to delete, they need each other, and none waits.
fn unless_circular<'a>(present: &HashSet<&str>, needed: HashSet<&'a str>) -> HashSet<&'a str> {
    if present.iter().all(|component| needed.contains(component)) { HashSet::new() } else { needed }
}

fn components<'a>(items: impl IntoIterator<Item = &'a Item>) -> HashSet<&'a str> {
    items.into_iter().map(|item| item.component.as_str()).collect()
}

/// Returns the components that the `present` ones depend on, also through one that is gone.
fn reachable<'a>(present: &HashSet<&str>, depends: &'a Dependencies) -> HashSet<&'a str> {
    let direct = |component: &str| {
        let needs = depends.get(component).into_iter().flatten().map(String::as_str);
        Vec::from_iter(needs.filter(|need| *need != component))
    };
    let (mut open, mut needed) = (Vec::from_iter(present.iter().flat_map(|it| direct(it))), HashSet::new());
    while let Some(component) = open.pop() {
        if needed.insert(component) {
            open.extend(direct(component));
        }
    }
    needed
}

impl Garbage {
    /// Orders the deletions by the versions that have deployed the objects. The `application` may no longer declare them.
    ///
    /// # Errors
    ///
    /// If a revision cannot be read for a reason that may pass.
    pub async fn read_order(
        &mut self,
        verdicts: &[Verdict],
        application: &Value,
        dispatcher: &Dispatcher<'_>,
    ) -> Result<(), client::Error> {
        let leaving = self.leaving(verdicts);
        let present = components(leaving.iter().copied());
        if present.len() < 2 || !self.is_ordered(dispatcher.writer.policies) {
            return Ok(());
        }
        let mut versions = BTreeMap::<&str, Vec<&Item>>::new();
        for item in leaving {
            // The root tracker belongs to no version.
            let own = Some(self.revision(item)).filter(|name| !name.is_empty());
            versions
                .entry(own.or(item.object().label(names::APP_REVISION)).unwrap_or_default())
                .or_default()
                .push(item);
        }
        let mut needed = HashSet::new();
        for (name, items) in versions {
            let mut trackers = self.trackers.iter().map(|(tracker, _)| tracker);
            let tracker = trackers.rfind(|tracker| tracker.label(names::APP_REVISION) == name);
            let dependencies = match tracker.and_then(recorded) {
                Some(recorded) => recorded,
                None => match Revision::fetch(dispatcher.client, application.namespace(), name).await {
                    Err(error) if keeper::internal::is_transient(&error) => return Err(error),
                    fetched => fetched.ok().flatten().map(|it| depends(it.application())).unwrap_or_default(),
                },
            };
            let reached = reachable(&components(items), &dependencies);
            // A later version may have the same objects under another name.
            let entries = tracker.iter().flat_map(|tracker| &tracker.entries);
            let keys: HashSet<_> =
                entries.filter(|it| reached.contains(it.component.as_str())).map(Entry::key).collect();
            let is_needed =
                |item: &&Item| reached.contains(item.component.as_str()) || keys.contains(&item.entry.key());
            needed.extend(components(self.items.iter().filter(is_needed)));
        }
        // The declared dependencies count too, unless they contradict those.
        let declared = depends(application);
        let both = unless_circular(&present, &needed | &reachable(&present, &declared));
        let needed = if both.is_empty() { unless_circular(&present, needed) } else { both };
        self.postponed = needed.into_iter().map(Into::into).collect();
        Ok(())
    }

    /// Orders the deletions by some dependencies, if the semantics or a policy ask for that.
    pub(super) fn order_by(&mut self, verdicts: &[Verdict], policies: &Policies, depends: &Dependencies) {
        if self.is_ordered(policies) {
            self.postponed = needed(&components(self.leaving(verdicts)), depends).into_iter().map(Into::into).collect();
        }
    }

    /// Returns whether the verdict about an item can be executed now.
    pub fn is_due(&self, item: &Item, verdict: Verdict) -> bool {
        !verdict.is_deletion() || !self.postponed.contains(&item.component)
    }

    fn is_ordered(&self, policies: &Policies) -> bool {
        policies.collect.by_dependency || self.semantics >= Semantics::V0_5
    }

    /// Returns the objects that are still to be deleted. A terminating claim waits for the workload that mounts it, so it
    /// must not delay that.
    fn leaving(&self, verdicts: &[Verdict]) -> Vec<&Item> {
        let is_leaving = |(item, verdict): &(&Item, &Verdict)| {
            matches!(verdict, Verdict::Delete(_) | Verdict::Wait(_)) && !matches!(item.found, Found::Gone)
        };
        let mut leaving = Vec::from_iter(self.items.iter().zip(verdicts).filter(is_leaving).map(|(item, _)| item));
        let in_use: HashSet<_> =
            leaving.iter().flat_map(|item| mounted(item.object()).map(|claim| key_of(&claim, &item.entry))).collect();
        leaving.retain(|item| !(is_deleted(item.object()) && in_use.contains(&item.entry.key())));
        leaving
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stored_dependencies_are_read() {
        let metadata = object::json::parse(include_bytes!("order.fixture.json")).unwrap();
        let expected = Dependencies::from([("web".to_owned(), vec!["db".to_owned()])]);
        assert_eq!(recorded(&Tracker { metadata, ..Tracker::default() }), Some(expected));
    }
}
