//! Reconciliation of a part of an inventory, so that the work does not grow with the rest.

use std::collections::HashSet;
use std::sync::LazyLock;

use client::{Client, Error};
use jiff::Timestamp;

use crate::cluster::Cluster;
use crate::hold::Holds;
use crate::identity::{Identity, ObjectKey};
use crate::item::Item;
use crate::keeper::{Desired, Journal, Keeper, Outcome, Run};
use crate::matching::Matched;
use crate::parent::Parent;
use crate::prune::Guard;
use crate::removal::Cause;
use crate::run::manager;
use crate::surroundings::Surroundings;

/// The settings of a run whose inventory may be only a part of the parent's. Claims for other items are not touched, and
/// the journal receives only this part.
pub struct Slice<'a> {
    /// Selects the items that are not released even if nothing renders them.
    pub is_retained: &'a (dyn Fn(&Item) -> bool + Sync),
    /// The rules and the user's decisions.
    pub guard: &'a Guard,
    /// The reason why the items that nothing renders are released, unless the surroundings know a better one.
    pub cause: Cause,
    /// The held deletions among the items.
    pub holds: &'a Holds,
    /// Is consulted before each release.
    pub surroundings: &'a dyn Surroundings,
    /// The size of the parent's whole inventory, to which the guard's share refers.
    pub total: usize,
    /// The number of items that may be added. If more are new, none of them is applied.
    pub room: usize,
    /// Releases items in place of the run's cluster, with more permissions. It changes only objects that the parent
    /// created or that are still labelled as managed.
    pub releaser: Option<&'a dyn Cluster>,
    /// The client with the manager's identity. It removes the parent's fields from an object that an heir protects, links
    /// generated values to volumes, and reads the objects that the parent could neither read nor write.
    pub manager: &'a Client,
    /// Returns why a missing object is not created, if a backup may bring it.
    pub restored_by: Option<&'a RestoredBy<'a>>,
}

/// See [`Slice::restored_by`].
pub(crate) type RestoredBy<'a> = dyn Fn(&Identity) -> Option<Restoring> + Sync + 'a;

/// The reason why a missing object is not created.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Restoring {
    /// It is expected from a backup until this time.
    Until(Timestamp),
    /// Its namespace was missing when the run began. One that has appeared since may come from a backup.
    WithoutNamespace,
    /// Velero may have failed to restore it.
    Incomplete(crate::velero::Incomplete),
    /// Its namespace has changed its tenant since the backup.
    Reassigned(crate::moves::Reassigned),
}

impl<'a> Slice<'a> {
    /// Returns the settings of a run that releases all its items on request, so that none is held.
    pub fn releasing(guard: &'a Guard, surroundings: &'a dyn Surroundings, manager: &'a Client) -> Self {
        static NO_HOLDS: LazyLock<Holds> = LazyLock::new(Holds::new);
        let (cause, holds) = (Cause::Requested, &*NO_HOLDS);
        Slice {
            is_retained: &|_| false,
            guard,
            cause,
            holds,
            surroundings,
            total: 0,
            room: 0,
            releaser: None,
            manager,
            restored_by: None,
        }
    }
}

/// The work that a run has left undone.
#[derive(Debug, Default)]
pub struct Remainder {
    /// The items that nothing renders, after a run with `Extent::Part`. They are still in the inventory, and a later run
    /// with `Extent::Whole` releases them.
    pub unwanted: Vec<Item>,
    /// The number of new targets for which there was no room.
    pub rejected: usize,
    /// The targets that were not applied, because their namespace is missing or is being deleted.
    pub homeless: Vec<Identity>,
    /// The held deletions after the run.
    pub holds: Holds,
    /// The UIDs of the objects that the run has decided to hold. The other holds are earlier ones, whose release has failed,
    /// waits, or was not tried.
    pub renewed: Vec<String>,
}

impl Keeper {
    /// Runs [`Keeper::reconcile`] for a part of an inventory.
    #[doc(hidden)]
    pub async fn reconcile_slice(
        &self,
        cluster: &dyn Cluster,
        run: Run<'_>,
        journal: &dyn Journal,
        slice: &Slice<'_>,
    ) -> Result<(Outcome, Remainder), Error> {
        self.execute(cluster, run, journal, Some(slice)).await
    }

    /// Notifies the parents that are waiting to retry a release, because a declaration has changed.
    #[doc(hidden)]
    pub fn retry_releases(&self) {
        let waiting = self.shared.outages.lock().objects();
        for (parent, key) in waiting {
            if self.shared.index.lock().notify_leaving(&key, &parent) {
                self.shared.drifted.notify_one();
            }
        }
    }

    /// Returns whether a parent has created an object and is releasing it with the policy `Remove`.
    #[doc(hidden)]
    pub fn is_removed_by(&self, object: &ObjectKey, parent: &str) -> bool {
        self.shared.index.lock().is_removed_by(object, parent)
    }

    /// Removes a parent's claims on everything but `inventory`.
    #[doc(hidden)]
    pub fn retain<'a>(&self, parent: &Parent, inventory: impl IntoIterator<Item = &'a Item>) {
        let claims: HashSet<_> =
            inventory.into_iter().map(|item| (item.identity.object(), manager(parent, item))).collect();
        self.shared.index.lock().retain(&parent.key, |key, manager| claims.contains(&(key.clone(), manager.into())));
        self.shared.watching.notify_one();
    }
}

/// Removes the new targets if there are more than `room`, and returns their objects. `desired` corresponds to
/// `matched.wanted`.
pub(crate) fn reject_new(
    matched: &mut Matched,
    desired: &mut Vec<Desired>,
    inventory: &[Item],
    room: usize,
) -> Vec<ObjectKey> {
    let new = (matched.wanted.len() + matched.unwanted.len()).saturating_sub(inventory.len());
    if new <= room {
        return Vec::new();
    }
    let known: HashSet<_> = inventory.iter().map(|item| (item.identity.object(), &item.tenant, item.slot)).collect();
    let mut rejected = Vec::with_capacity(new);
    for (item, target) in std::mem::take(&mut matched.wanted).into_iter().zip(std::mem::take(desired)) {
        if known.contains(&(item.identity.object(), &item.tenant, item.slot)) {
            matched.wanted.push(item);
            desired.push(target);
        } else {
            rejected.push(item.identity.object());
        }
    }
    matched.is_new = false;
    rejected
}
