//! Decides which components wait for the deletion of those that depend on them. Sweeps and Helm's delete hooks both follow this.

use std::collections::{HashMap, HashSet};

use keeper::internal::removal::Verdict;
use keeper::internal::removal::links::mounted;
use object::Value;
use runtime::internal::Semantics;
use runtime::status::is_deleted;

use super::garbage::{Found, Garbage, Item};
use super::links::key_of;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::spec::depends;
use crate::dispatch::Dispatcher;
use crate::policy::Policies;

/// The components that each component depends on.
pub(super) type Dependencies = HashMap<String, Vec<String>>;

/// Returns the components that the `present` ones need, also through one that is gone. If that leaves none to delete, they need
/// each other, and none waits.
pub(super) fn needed<'a>(present: &HashSet<&str>, depends: &'a Dependencies) -> HashSet<&'a str> {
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
    if present.iter().all(|component| needed.contains(component)) { HashSet::new() } else { needed }
}

impl Garbage {
    /// Orders the deletions by the versions that have deployed the objects. The `application` may no longer declare them, and
    /// only stands in for a revision that is gone or invalid.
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
        let policies = dispatcher.writer.policies;
        if !self.is_ordered(policies) || self.leaving_components(verdicts).len() < 2 {
            return Ok(());
        }
        let mut trackers = Vec::from_iter(self.trackers.iter().map(|(tracker, _)| tracker));
        trackers.sort_by_key(|tracker| tracker.position());
        let mut all = depends(application);
        for tracker in trackers {
            match Revision::fetch(dispatcher.client, application.namespace(), tracker.label(names::APP_REVISION)).await
            {
                Ok(Some(revision)) => all.extend(depends(revision.application())),
                Err(error) if keeper::internal::is_transient(&error) => return Err(error),
                Ok(None) | Err(_) => {}
            }
        }
        self.order_by(verdicts, policies, &all);
        Ok(())
    }

    /// Orders the deletions by some dependencies, if the semantics or a policy ask for that.
    pub(super) fn order_by(&mut self, verdicts: &[Verdict], policies: &Policies, depends: &Dependencies) {
        if self.is_ordered(policies) {
            self.postponed = needed(&self.leaving_components(verdicts), depends).into_iter().map(Into::into).collect();
        }
    }

    /// Returns whether the verdict about an item can be executed now.
    pub fn is_due(&self, item: &Item, verdict: Verdict) -> bool {
        !verdict.is_deletion() || !self.postponed.contains(&item.component)
    }

    fn is_ordered(&self, policies: &Policies) -> bool {
        policies.collect.by_dependency || self.semantics >= Semantics::V0_5
    }

    /// Returns the components that still have objects to delete. A terminating claim waits for the workload that mounts it, so it
    /// must not delay that.
    fn leaving_components(&self, verdicts: &[Verdict]) -> HashSet<&str> {
        let is_leaving = |(item, verdict): &(&Item, &Verdict)| {
            matches!(verdict, Verdict::Delete(_) | Verdict::Wait(_)) && !matches!(item.found, Found::Gone)
        };
        let mut leaving = Vec::from_iter(self.items.iter().zip(verdicts).filter(is_leaving).map(|(item, _)| item));
        let in_use: HashSet<_> =
            leaving.iter().flat_map(|item| mounted(item.object()).map(|claim| key_of(&claim, &item.entry))).collect();
        leaving.retain(|item| !(is_deleted(item.object()) && in_use.contains(&item.entry.key())));
        leaving.into_iter().map(|item| item.component.as_str()).collect()
    }
}
