//! Objects that several parents claim: who has created them, who protects them, and who takes them over.

use std::sync::Arc;

use jiff::{SignedDuration, Timestamp};
use object::Value;

use super::{Claim, Index, SKIPPED};
use crate::identity::ObjectKey;
use crate::managed;
use crate::names::{Family, is_permit_manager};
use crate::plan::{Heirs, Rivals};

/// How long a release waits for a parent that declares the object and has not applied it yet.
const HAND_OVER: SignedDuration = SignedDuration::from_secs(10);

impl Index {
    /// Returns the effect of the other claims on an object on the claim of `manager`.
    pub fn rivals(&self, key: &ObjectKey, manager: &str) -> Rivals {
        let Some(entry) = self.objects.get(key) else { return Rivals::default() };
        let others = entry.claims.iter().filter(|claim| *claim.manager != *manager);
        let (leaving, staying): (Vec<&Claim>, Vec<&Claim>) = others.partition(|claim| claim.leaving.is_some());
        let created = staying.iter().any(|claim| claim.created);
        let handed_over = !created && (entry.handed_over || leaving.iter().any(|claim| claim.created));
        Rivals { created: created || self.is_orphaned_by_creator(key, manager), handed_over }
    }

    /// Returns whether an item other than that of `manager` has created an object and is orphaning it. No parent inherits it then.
    pub fn is_orphaned_by_creator(&self, key: &ObjectKey, manager: &str) -> bool {
        self.claims(key).any(|claim| *claim.manager != *manager && claim.orphans_own)
    }

    /// Returns whether a claim of the family other than that of `manager` protects `live`.
    pub fn family_protects(&self, key: &ObjectKey, live: &Value, manager: &str, family: Family) -> bool {
        self.protecting(key, live).any(|claim| *claim.manager != *manager && claim.protects == Some(family))
    }

    /// Returns the claims whose protection is in effect. A parent that has never written the object protects nothing.
    fn protecting<'a>(&'a self, key: &ObjectKey, live: &'a Value) -> impl Iterator<Item = &'a Claim> {
        self.claims(key)
            .filter(|claim| claim.protects.is_some() && claim.leaving.is_none())
            .filter(|claim| claim.created || managed::applied(live, &claim.manager).is_some())
    }

    /// Returns whether `manager` is releasing the object.
    pub fn is_leaving(&self, key: &ObjectKey, manager: &str) -> bool {
        self.claims(key).any(|claim| *claim.manager == *manager && claim.leaving.is_some())
    }

    /// Returns whether `manager` has adopted the object, and is releasing it with the policy `Remove`.
    pub fn is_withdrawing(&self, key: &ObjectKey, manager: &str) -> bool {
        self.claims(key)
            .any(|claim| *claim.manager == *manager && claim.leaving.is_some() && !claim.created && !claim.orphans)
    }

    /// Returns the field managers that have created an object and are releasing it with the policy `Remove`.
    pub fn leaving_creators(&self, key: &ObjectKey) -> impl Iterator<Item = &str> {
        self.claims(key).filter(|claim| claim.created && claim.leaving.is_some()).map(|claim| &*claim.manager)
    }

    /// Returns whether any item has a claim with a field manager.
    pub fn is_claimed_by(&self, key: &ObjectKey, manager: &str) -> bool {
        self.claims(key).any(|claim| *claim.manager == *manager)
    }

    /// Returns whether `parent` has created an object and is releasing it with the policy `Remove`.
    pub fn is_removed_by(&self, key: &ObjectKey, parent: &str) -> bool {
        self.claims(key).any(|claim| *claim.parent == *parent && claim.created && claim.leaving.is_some())
    }

    /// Returns whether `parent` still wants an object.
    pub fn is_wanted_by(&self, key: &ObjectKey, parent: &str) -> bool {
        self.claims(key).any(|claim| *claim.parent == *parent && claim.leaving.is_none())
    }

    /// Returns the objects that a parent claims, each with the field manager of the claim.
    pub fn claimed<'a>(&'a self, parent: &'a str) -> impl Iterator<Item = (&'a ObjectKey, &'a Arc<str>)> {
        let keys = self.parents.get(parent).into_iter().flatten().map(Arc::as_ref);
        keys.flat_map(move |key| {
            self.claims(key).filter(move |claim| *claim.parent == *parent).map(move |claim| (key, &claim.manager))
        })
    }

    /// Returns the objects of a parent that it or another one still wants, or that one of them is orphaning.
    pub fn staying(&self, parent: &str) -> impl Iterator<Item = &ObjectKey> {
        let keys = self.parents.get(parent).into_iter().flatten().map(Arc::as_ref);
        keys.filter(|key| self.claims(key).any(|claim| claim.leaving.is_none() || claim.orphans))
    }

    /// Notifies the parents that have not applied an object which `parent` has released: it may have been in their way, or
    /// they can now adopt it. Returns whether there are any.
    pub fn notify_unapplied(&mut self, key: &ObjectKey, parent: &str) -> bool {
        let is_unapplied = |claim: &&Claim| {
            claim.leaving.is_none() && (claim.content == SKIPPED || claim.content == 0 && *claim.parent != *parent)
        };
        let parents: Vec<_> = self.claims(key).filter(is_unapplied).map(|claim| claim.parent.clone()).collect();
        for parent in &parents {
            self.drifted.entry(parent.clone()).or_default().insert(key.clone());
        }
        !parents.is_empty()
    }

    /// Notifies a parent if it is releasing an object. Returns whether it is.
    pub fn notify_leaving(&mut self, key: &ObjectKey, parent: &str) -> bool {
        let is_leaving = self.claims(key).any(|claim| *claim.parent == *parent && claim.leaving.is_some());
        if is_leaving {
            self.drifted.entry(parent.into()).or_default().insert(key.clone());
        }
        is_leaving
    }

    /// Returns whether another replication has released the object with the policy `Orphan`, or is about to. That
    /// policy leaves the replication's field manager behind, so the result does not depend on the order of release.
    pub fn is_orphaned_by_other(&self, key: &ObjectKey, live: &Value, manager: &str) -> bool {
        managed::other_replications(live, manager)
            .any(|other| self.claims(key).find(|claim| *claim.manager == *other).is_none_or(|claim| claim.orphans))
    }

    /// Returns who else wants the object that `manager` releases, and notifies those who have yet to take it. If it is
    /// `bequeathed`, one of them has to know durably that it now owns the object: from its record, or from the object.
    /// The wait ends when it is overdue, except for an heir that already holds an object which `is_data`: without that
    /// knowledge, it would never delete the object.
    pub fn heirs(
        &mut self,
        key: &ObjectKey,
        live: &Value,
        manager: &str,
        bequeathed: bool,
        now: Timestamp,
        is_data: bool,
    ) -> Heirs {
        // After a lost response, only the object shows who created it.
        let claims = self.objects.get_mut(key).into_iter().flat_map(|entry| &mut entry.claims);
        claims.filter(|claim| *claim.manager == *manager).for_each(|claim| claim.created |= bequeathed);
        let staying = |claim: &&Claim| *claim.manager != *manager && claim.leaving.is_none();
        let holds = |claim: &Claim| managed::applied(live, &claim.manager).is_some();
        let is_held = self.claims(key).filter(staying).any(holds);
        let is_held = is_held || managed::other_permits(live, manager).any(|permit| !self.is_leaving(key, permit));
        let is_shown = |heir: &str| managed::inherits(live, heir, manager) && managed::is_origin_final(live, heir, now);
        let knows = |claim: &Claim| claim.is_recorded || is_shown(&claim.manager);
        if is_held && (!bequeathed || self.claims(key).filter(staying).any(|claim| holds(claim) && knows(claim))) {
            return Heirs::Holding;
        }
        // This is the result if no parent takes the object in time.
        let late = if is_held { Heirs::Holding } else { Heirs::None };
        if self.is_overdue(key, manager, now) && !(is_held && is_data) {
            return late;
        }
        let waiting: Vec<Arc<str>> = self.claims(key).filter(staying).map(|claim| claim.parent.clone()).collect();
        if waiting.is_empty() {
            return late;
        }
        // The releasing parent retries by itself. A notification would repeat its failing writes without a pause.
        let own = self.claims(key).find(|claim| *claim.manager == *manager).map(|claim| claim.parent.clone());
        for parent in waiting.into_iter().filter(|parent| Some(parent) != own.as_ref()) {
            self.drifted.entry(parent).or_default().insert(key.clone());
        }
        Heirs::Waiting
    }

    /// Returns whether the time has passed in which others can take over an object that `manager` releases.
    pub fn is_overdue(&self, key: &ObjectKey, manager: &str, now: Timestamp) -> bool {
        let since = self.claims(key).find(|claim| *claim.manager == *manager).and_then(|claim| claim.leaving);
        since.is_none_or(|since| now.duration_since(since) > HAND_OVER)
    }

    /// Records that the creator has released an object, which now belongs to the parents that have applied it.
    pub fn hand_over(&mut self, key: &ObjectKey) {
        if let Some(entry) = self.objects.get_mut(key) {
            entry.handed_over = true;
        }
    }

    /// Notes that a parent's inventory is stored, and notifies the parents that have waited for it to inherit an object.
    pub fn recorded(&mut self, parent: &str) {
        for key in self.parents.get(parent).into_iter().flatten() {
            let Some(entry) = self.objects.get_mut(key) else { continue };
            let mut has_inherited = false;
            for claim in entry.claims.iter_mut().filter(|claim| *claim.parent == *parent) {
                has_inherited |= claim.created && !claim.is_recorded;
                claim.is_recorded = claim.created;
            }
            let is_waiting = |claim: &&Claim| has_inherited && *claim.parent != *parent && claim.leaving.is_some();
            for claim in entry.claims.iter().filter(is_waiting) {
                self.drifted.entry(claim.parent.clone()).or_default().insert(ObjectKey::clone(key));
            }
        }
    }

    /// Returns a parent that protects `live` and is more privileged than `parent`.
    pub fn privileged_protector(&self, key: &ObjectKey, live: &Value, parent: &str) -> Option<Arc<str>> {
        self.restricted.get(parent)?;
        let mut parents = self.protecting(key, live).map(|claim| &claim.parent);
        parents.find(|protector| !self.restricted.contains(*protector)).cloned()
    }

    /// Returns whether another item of `parent`, or an equally privileged replication, created `live`.
    pub fn is_created_by_peer(&self, key: &ObjectKey, live: &Value, parent: &str, manager: &str) -> bool {
        let is_peer = |claim: &Claim| {
            let are_replications = !is_permit_manager(manager) && !is_permit_manager(&claim.manager);
            *claim.parent == *parent
                || are_replications && self.restricted.contains(parent) == self.restricted.contains(&claim.parent)
        };
        self.claims(key)
            .any(|claim| *claim.manager != *manager && is_peer(claim) && managed::owns_provenance(live, &claim.manager))
    }

    /// Returns whether `live` itself shows that an item other than `manager`'s created or inherited it.
    pub fn is_created_by_other(&self, key: &ObjectKey, live: &Value, manager: &str) -> bool {
        self.claims(key)
            .filter(|claim| *claim.manager != *manager)
            .any(|claim| managed::owns_provenance(live, &claim.manager) && managed::came_first(live, &claim.manager))
    }

    /// Returns the parents that protect an object, including those that are still releasing it.
    pub fn protectors(&self, key: &ObjectKey) -> Vec<Arc<str>> {
        self.claims(key).filter(|claim| claim.protects.is_some()).map(|claim| claim.parent.clone()).collect()
    }

    /// Returns whether a parent that keeps an object protects it.
    pub fn stays_protected(&self, key: &ObjectKey) -> bool {
        self.claims(key).any(|claim| claim.protects.is_some() && claim.leaving.is_none())
    }

    /// Returns the parents that declare an object.
    pub fn claimants(&self, key: &ObjectKey) -> Vec<Arc<str>> {
        self.claims(key).filter(|claim| claim.leaving.is_none()).map(|claim| claim.parent.clone()).collect()
    }
}
