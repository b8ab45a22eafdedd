//! Adopts an object for a replication whose condition forbids an apply, or that a backup has restored.
//!
//! A replication normally takes an object over by applying it. With a condition such as `object == null` it never would, so it
//! takes the entry of its predecessor in `managedFields` instead, which leaves the content as it is.

use client::{Error, Patch, PatchParams};
use object::Value;

use crate::apply::seconds;
use crate::item::{Item, State};
use crate::keeper::Desired;
use crate::names::{CREATED_BY, Family, MANAGED_BY, PROTECTED_BY};
use crate::plan::{Rivals, Target};
use crate::policy::Creation;
use crate::prune::{GENERATED, holds_values, is_generated};
use crate::removal::Content;
use crate::run::Work;
use crate::tracking::{self, Others};
use crate::{managed, names};

/// How a skipped target takes its object over.
#[derive(Clone, Copy)]
pub(crate) enum Inheritance {
    /// It takes the entry at this position of `managedFields`.
    Entry(usize),
    /// The object has no entry of a replication, so the target applies only its tracking.
    Tracking,
}

impl Work<'_> {
    /// Returns the item as the creator of an object that a replication had created, and that was restored without its
    /// `managedFields`. Only the manager and administrators can set the label of the protection.
    pub(crate) fn restored(&self, item: &Item, live: &Value, rivals: Rivals) -> Option<Item> {
        let own = Some(Family::Replications.label());
        let is_restored = self.parent.family == Family::Replications
            && !item.state.created
            && !rivals.created
            && [CREATED_BY, PROTECTED_BY].iter().all(|label| live.label(label) == own)
            && !managed::has_keeper_entry(live);
        is_restored.then(|| Item { state: State { created: true, ..item.state.clone() }, ..item.clone() })
    }

    /// Returns how a skipped target takes over an object that its creator is releasing, or that a replication has orphaned.
    pub(crate) fn inheritance(
        &self,
        target: Target<'_>,
        desired: &Desired,
        live: &Value,
        rivals: Rivals,
    ) -> Option<Inheritance> {
        let (Target { item, manager, parent }, shared) = (target, &self.keeper.shared);
        if self.dry_run || !names::is_replication_manager(manager) || managed::applied(live, manager).is_some() {
            return None;
        }
        let key = item.identity.object();
        let content = |object: &Value| Content::of(&shared.prune_rules.lock(), &key, object);
        let is_data = [live, &desired.object].into_iter().any(|object| content(object) == Content::Data);
        // Any other object may grant access. It survives only if the target would create it again, for the same tenant.
        if !is_data && desired.condition.as_ref()?(None) != Ok(true) {
            return None;
        }
        let is_eligible = |creator: &&str| {
            let is_for = |tenant| names::is_manager_for(creator, &key.namespace, tenant);
            is_data || names::is_replication_manager(creator) && (is_for(&item.tenant) || is_for(""))
        };
        let index = shared.index.lock();
        if index.privileged_protector(&key, live, &parent.key).is_some() {
            return None;
        }
        if item.state.created && live.label(CREATED_BY).is_some() && !managed::has_keeper_entry(live) {
            return Some(Inheritance::Tracking);
        }
        let leaving = index.leaving_creators(&key).filter(|_| rivals.handed_over);
        let may_adopt = desired.policy.creation == Creation::Merge;
        // A parent that has only adopted generated values would otherwise hold or withdraw them.
        let has_left = |other: &str| {
            !index.is_claimed_by(&key, other) || is_generated(&key, live) && index.is_withdrawing(&key, other)
        };
        let former = managed::other_replications(live, manager).filter(|other| may_adopt && has_left(other));
        leaving.chain(former).filter(is_eligible).find_map(|it| managed::position(live, it)).map(Inheritance::Entry)
    }

    /// Takes an object over. Returns the item and the object as they are afterwards.
    pub(crate) async fn inherit(
        &self,
        inheritance: Inheritance,
        Target { item, manager, parent }: Target<'_>,
        desired: &Desired,
        live: &Value,
    ) -> Result<(Item, Value), Error> {
        let id = &item.identity;
        let written = match inheritance {
            Inheritance::Entry(position) => {
                let mut operations = tracking::inherit(live, position, manager);
                if live.label(MANAGED_BY).is_none() {
                    tracking::add(live, "labels", MANAGED_BY, parent.family.label(), &mut operations);
                    // The orphan's values come from no rendering of this parent, so its release must not remove them.
                    if holds_values(&id.object()) {
                        tracking::add(live, "annotations", GENERATED, "true", &mut operations);
                    }
                }
                self.patch_tracking(id, operations).await?
            }
            Inheritance::Tracking => {
                let mut object = id.to_object();
                object.set_at(&["metadata", "uid"], live.meta_str("uid").into());
                let mut object =
                    self.marked(&Desired { object, ..desired.clone() }, Some(live), true, Others::default());
                object.set_at(&["metadata", "resourceVersion"], live.meta_str("resourceVersion").into());
                let apply = Patch::Apply { object, manager: manager.to_owned(), force: false };
                self.noting(id, self.cluster.patch(id, &apply, &PatchParams::default())).await?
            }
        };
        let mut item = item.clone();
        item.state.last_apply.get_or_insert_with(|| seconds(self.keeper.shared.now()));
        Ok((item, written))
    }
}
