//! Changes to single claims, at a cost that does not depend on how many a parent has.

use std::sync::Arc;

use compact_str::CompactString;

use super::{Claim, Index};
use crate::identity::ObjectKey;
use crate::seen::Seen;

impl Index {
    /// Adds a claim, or updates the one with the same field manager. `version` is the API version of the writes.
    pub fn add_claim(&mut self, key: ObjectKey, version: CompactString, mut claim: Claim) {
        let key = match self.objects.get_key_value(&key) {
            Some((known, _)) => known.clone(),
            None => {
                let watched = self.kinds.entry((key.group.clone(), key.kind.clone())).or_default();
                watched.objects += 1;
                if watched.version.is_empty() {
                    watched.version = version;
                }
                Arc::new(key)
            }
        };
        self.parents.entry(claim.parent.clone()).or_default().insert(key.clone());
        let entry = self.objects.entry(key.clone()).or_default();
        entry.is_expected = false;
        let claims = &mut entry.claims;
        match claims.iter_mut().find(|old| old.parent == claim.parent && old.manager == claim.manager) {
            Some(old) => {
                (claim.content, claim.disturbed) = (old.content, old.disturbed);
                // A release may have found a creation that the item lacks. An heir in the same parent is applied before the next one.
                claim.created |= old.created && old.leaving.is_some() && claim.leaving.is_some() && !claim.orphans;
                claim.leaving = claim.leaving.map(|since| old.leaving.unwrap_or(since));
                let ends_protection = old.protects.is_some() && claim.protects.is_none();
                let Claim { manager, .. } = std::mem::replace(old, claim);
                // The other parents have kept the labels for this one, whose own apply may fail.
                if ends_protection {
                    self.displace_others(&key, &manager, true);
                }
            }
            None => {
                claims.reserve_exact(1);
                claims.push(claim);
            }
        }
    }

    /// Records a listed state of an object, unless a later one is known. `digests` has the content of each field
    /// manager, and is used for the claims that have not been applied since the start.
    pub fn listed(&mut self, key: &ObjectKey, seen: &Seen, digests: &[(&str, u64)]) {
        let is_current = seen.number().is_some_and(|version| self.is_current(key, version));
        let Some(entry) = self.objects.get_mut(key).filter(|entry| is_current && entry.writing == 0) else { return };
        for claim in entry.claims.iter_mut().filter(|claim| claim.content == 0) {
            if let Some((_, digest)) = digests.iter().find(|(manager, _)| **manager == *claim.manager) {
                (claim.content, claim.disturbed) = (*digest, false);
                entry.clean.get_or_insert_with(|| seen.clone());
            }
        }
    }

    /// Removes the claim of a parent's field manager on an object.
    pub fn remove_claim(&mut self, parent: &Arc<str>, key: &ObjectKey, manager: &str) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        entry.claims.retain(|claim| claim.parent != *parent || *claim.manager != *manager);
        if entry.claims.iter().any(|claim| claim.parent == *parent) {
            return;
        }
        self.drop_claims(parent, key);
        // The remaining parents may now inherit the object, or have to restore the tracking that has left with this one.
        self.displace_others(key, manager, true);
        if let Some(keys) = self.parents.get_mut(parent) {
            keys.remove(key);
            if keys.is_empty() {
                self.parents.remove(parent);
            }
        }
    }
}
