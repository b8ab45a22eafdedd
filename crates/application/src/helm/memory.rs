//! What the manager remembers about releases between reconciliations. Losing it is like a crash of the manager.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;
use std::time::Duration;

use keeper::internal::prune::Guard;
use parking_lot::Mutex;
use runtime::internal::Semantics;
use tokio::time::Instant;

use super::operation::Operation;
use super::plan::{Action, History};
use super::tracked::Target;
use super::versions::Deployed;
use crate::api::rollouts::Cause;
use crate::tracker::ResourceKey;

/// The Helm operations and delays of all Applications.
#[derive(Default)]
pub(crate) struct Memory(Mutex<HashMap<String, Releases>>);

#[derive(Default)]
struct Releases {
    /// Present while a reconciliation runs.
    terms: Option<Terms>,
    changes: BTreeMap<Target, Arc<Change>>,
    delays: BTreeMap<Target, Delay>,
    /// Whether the previous reconciliation has reported that delete hooks are about to run.
    has_announced: bool,
    /// The objects whose update the server has rejected as invalid, each with the version that has tried it.
    rejected: BTreeMap<ResourceKey, String>,
}

/// What the controller knows about the version that it reconciles.
#[derive(Clone, Default)]
pub(crate) struct Terms {
    /// The name of its ApplicationRevision.
    pub version: String,
    pub guard: Guard,
    /// Whether the version retains the values that it was deployed with.
    pub is_pinned: bool,
    /// Whether the user has returned to the version.
    pub is_rollback: bool,
    /// Whether the workflow runs again after a rollback, as for a new cluster, although neither the values nor the user ask for it.
    pub repeats_rollback: bool,
    /// Whether the version is not a new one, so that it neither shrinks a claim nor overrides an autoscaler.
    pub is_return: bool,
    /// Whether an earlier rollout of the version has succeeded.
    pub has_succeeded: bool,
    /// Whether a hold keeps the Application at the version.
    pub is_held: bool,
    /// Whether the version has to prove its health. A chart's Job then does not count as succeeded once it is gone.
    pub needs_health: bool,
    /// The start of the reconciliation.
    pub time: jiff::Timestamp,
    /// The latest edit, change of values or rollback, if no rollout has succeeded since.
    pub change: Option<Cause>,
    /// The names of the version's components.
    pub components: Arc<[String]>,
}

impl Terms {
    /// Returns whether the version has yet to prove its health. A rollback or a repetition runs what has done so.
    pub fn is_unproven(&self) -> bool {
        self.needs_health && (!self.has_succeeded || matches!(self.change, Some(Cause::Edit | Cause::Values)))
    }
}

/// An installation, upgrade or rollback whose result is not recorded yet.
pub(super) struct Change {
    pub operation: Operation,
    pub action: Action,
    pub component: String,
    /// The digest of the properties and values for which it was started.
    pub inputs: String,
    /// The record for a success, still without Helm's revision.
    pub wanted: Deployed,
    pub before: History,
    pub is_adoption: bool,
}

/// The time before which a failed attempt is not repeated.
#[derive(Clone)]
pub(super) struct Delay {
    pub until: Instant,
    pub message: String,
    /// The number of consecutive failures.
    pub failures: u32,
}

impl Memory {
    fn edit<T>(&self, owner: &str, edit: impl FnOnce(&mut Releases) -> T) -> T {
        let mut all = self.0.lock();
        let releases = all.entry(owner.to_owned()).or_default();
        let result = edit(releases);
        if releases.terms.is_none()
            && releases.changes.is_empty()
            && releases.delays.is_empty()
            && !releases.has_announced
            && releases.rejected.is_empty()
        {
            all.remove(owner);
        }
        result
    }

    /// Sets the terms at the start of a reconciliation, or clears them at its end.
    pub fn set_terms(&self, owner: &str, terms: Option<Terms>) {
        self.edit(owner, |releases| releases.terms = terms);
    }

    /// Kills the operations of an Application, and forgets it.
    pub fn forget(&self, owner: &str) {
        self.0.lock().remove(owner);
    }

    /// Kills the operations that were not started for an ApplicationRevision.
    pub fn retain_version(&self, owner: &str, version: &str) {
        self.edit(owner, |releases| releases.changes.retain(|_, change| change.wanted.version == version));
    }

    /// Forgets the results and delays of earlier runs of the workflow.
    pub(super) fn begin_run(&self, owner: &str) {
        self.edit(owner, |releases| {
            releases.changes.retain(|_, change| change.operation.outcome().is_none());
            releases.delays.clear();
        });
    }

    pub(crate) fn terms(&self, owner: &str) -> Option<Terms> {
        self.edit(owner, |releases| releases.terms.clone())
    }

    pub(super) fn changes(&self, owner: &str) -> BTreeMap<Target, Arc<Change>> {
        self.edit(owner, |releases| releases.changes.clone())
    }

    pub(super) fn set_change(&self, owner: &str, target: &Target, change: Option<Arc<Change>>) {
        self.edit(owner, |releases| match change {
            Some(change) => releases.changes.insert(target.clone(), change),
            None => releases.changes.remove(target),
        });
    }

    /// Notes that the version cannot update an object, such as for an immutable field. Has no effect before `--semantics 0.5`.
    pub fn note_rejection(&self, owner: &str, key: ResourceKey) {
        self.edit(owner, |Releases { terms, rejected, .. }| {
            if let Some(terms) = terms.as_ref().filter(|terms| terms.guard.rules.semantics >= Semantics::V0_5) {
                rejected.retain(|_, version| *version == terms.version);
                rejected.insert(key, terms.version.clone());
            }
        });
    }

    /// Returns whether a version has failed to update an object in that way.
    pub fn is_rejected(&self, owner: &str, key: &ResourceKey, version: &str) -> bool {
        self.edit(owner, |releases| releases.rejected.get(key).is_some_and(|tried| tried == version))
    }

    /// Returns whether Helm is still changing one of an Application's releases.
    pub fn is_busy(&self, owner: &str) -> bool {
        self.changes(owner).values().any(|change| change.operation.outcome().is_none())
    }

    /// Sets whether delete hooks have been announced, and returns the previous value.
    pub(super) fn set_announced(&self, owner: &str, has_announced: bool) -> bool {
        self.edit(owner, |releases| std::mem::replace(&mut releases.has_announced, has_announced))
    }

    /// Returns the message of the failure that still delays a release.
    pub(super) fn delayed(&self, owner: &str, target: &Target) -> Option<String> {
        let delay = self.edit(owner, |releases| releases.delays.get(target).cloned());
        delay.filter(|delay| delay.until > Instant::now()).map(|delay| delay.message)
    }

    /// Delays a release. `wait` receives the number of earlier failures.
    pub(super) fn delay(&self, owner: &str, target: &Target, message: String, wait: impl FnOnce(u32) -> Duration) {
        self.edit(owner, |releases| {
            let earlier = releases.delays.get(target).map_or(0, |delay| delay.failures);
            let delay = Delay { until: Instant::now() + wait(earlier), message, failures: earlier.saturating_add(1) };
            releases.delays.insert(target.clone(), delay);
        });
    }

    pub(super) fn clear_delay(&self, owner: &str, target: &Target) {
        self.edit(owner, |releases| releases.delays.remove(target));
    }
}
