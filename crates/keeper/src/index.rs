//! The index of all managed objects: their claims, their last observed state, and how often they were repaired. Its
//! memory grows with the inventories, not with the cluster.

mod claims;
mod drift;
mod held;
mod sharing;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use compact_str::CompactString;
use jiff::Timestamp;

use crate::fight::Fight;
use crate::identity::{Kind, ObjectKey};
use crate::seen::Seen;

/// The content digest of a claim whose last apply was skipped.
const SKIPPED: u64 = u64::MAX;

/// One item's claim on an object.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    /// The parent.
    pub parent: Arc<str>,
    /// The field manager; shared by the claims in one namespace.
    pub manager: Arc<str>,
    /// Whether the item records that its parent created the object, and would not orphan it.
    pub created: bool,
    /// Whether `created` is recorded, so that a crash does not lose it.
    pub is_recorded: bool,
    /// Whether the item protects the object, and for which family.
    pub protects: Option<crate::names::Family>,
    /// Since when the parent wants it no more.
    pub leaving: Option<Timestamp>,
    /// Whether the parent is releasing the object with the policy `Orphan`.
    pub orphans: bool,
    /// Whether it does so as the object's creator.
    pub orphans_own: bool,
    /// A digest of the last applied content, or 0 if it is unknown.
    pub content: u64,
    /// Whether another client has since changed or deleted the object, so that the applied content may be gone.
    pub disturbed: bool,
}

#[derive(Debug, Default)]
struct Entry {
    claims: Vec<Claim>,
    /// The object as it was after the keeper's last write or look; `None` while it is not known to be as it should be.
    clean: Option<Seen>,
    /// The state for which its deletion was held, until that changes.
    held: Option<Box<Seen>>,
    /// The state that a watch reported during a write.
    during_write: Option<Box<Seen>>,
    /// Whether the list that is under way has it.
    is_listed: bool,
    /// Set if a watch reported the object's deletion during a write. It holds the last state, if that was reported.
    gone_during_write: Option<Option<Box<Seen>>>,
    /// Writes under way.
    writing: u32,
    /// Whether the object has drifted since the earliest of the latest overlapping writes began.
    has_drifted: bool,
    fight: Option<Box<Fight>>,
    /// Who created the object and left it to the others.
    handed_over: bool,
    /// The highest resourceVersion that a watch or list has reported for the object, or for its absence.
    newest: u64,
    /// Whether the object should exist although it has not been verified since the start.
    is_expected: bool,
}

impl Entry {
    fn report(&mut self, seen: Option<&Seen>) {
        self.newest = self.newest.max(seen.and_then(Seen::number).unwrap_or(u64::MAX));
    }
}

#[derive(Debug, Default)]
struct Watched {
    version: CompactString,
    objects: usize,
    /// Whether a watch is open and nothing was missed.
    is_live: bool,
}

/// Everything the keeper knows.
#[derive(Debug, Default)]
pub(crate) struct Index {
    /// The entries are boxed, because up to half of the table is empty.
    objects: HashMap<Arc<ObjectKey>, Box<Entry>>,
    parents: HashMap<Arc<str>, HashSet<Arc<ObjectKey>>>,
    kinds: BTreeMap<(CompactString, CompactString), Watched>,
    drifted: BTreeMap<Arc<str>, BTreeSet<ObjectKey>>,
    delayed: BTreeMap<Timestamp, Vec<ObjectKey>>,
    /// The parents that may not change objects that the other parents protect.
    pub restricted: HashSet<Arc<str>>,
}

impl Index {
    /// Replaces the claims of a parent. `claims` lists each object, its API version and the claim. A claim that remains
    /// keeps its state.
    pub fn claim(&mut self, parent: &Arc<str>, claims: Vec<(ObjectKey, CompactString, Claim)>) {
        let before = self.parents.remove(parent).unwrap_or_default();
        let mut now: HashMap<ObjectKey, Vec<Claim>> = HashMap::with_capacity(claims.len());
        let mut versions = HashMap::new();
        for (key, version, claim) in claims {
            versions.insert((key.group.clone(), key.kind.clone()), version);
            now.entry(key).or_default().push(claim);
        }
        for key in before.iter().filter(|key| !now.contains_key(&***key)) {
            self.drop_claims(parent, key);
        }
        let mut keys = HashSet::with_capacity(now.len());
        for (key, mut claims) in now {
            let kind = (key.group.clone(), key.kind.clone());
            let known = self.objects.get_key_value(&key).map(|(key, _)| key.clone());
            let is_new = known.is_none();
            let key = known.unwrap_or_else(|| Arc::new(key));
            keys.insert(key.clone());
            let entry = self.objects.entry(key).or_default();
            let (old, others): (Vec<Claim>, Vec<Claim>) =
                std::mem::take(&mut entry.claims).into_iter().partition(|claim| claim.parent == *parent);
            for claim in &mut claims {
                if let Some(old) = old.iter().find(|old| old.manager == claim.manager) {
                    claim.content = old.content;
                    claim.disturbed = old.disturbed;
                    claim.leaving = claim.leaving.map(|since| old.leaving.unwrap_or(since));
                }
            }
            claims.extend(others);
            claims.shrink_to_fit();
            entry.claims = claims;
            entry.is_expected = false;
            if is_new {
                let watched = self.kinds.entry(kind.clone()).or_default();
                watched.objects += 1;
                if let Some(version) = versions.get(&kind).filter(|_| watched.version.is_empty()) {
                    watched.version = version.clone();
                }
            }
        }
        if !keys.is_empty() {
            self.parents.insert(parent.clone(), keys);
        }
    }

    fn drop_claims(&mut self, parent: &Arc<str>, key: &ObjectKey) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        entry.claims.retain(|claim| claim.parent != *parent);
        if !entry.claims.is_empty() {
            return;
        }
        self.objects.remove(key);
        let kind = (key.group.clone(), key.kind.clone());
        if let Some(watched) = self.kinds.get_mut(&kind) {
            watched.objects -= 1;
            if watched.objects == 0 {
                self.kinds.remove(&kind);
            }
        }
    }

    /// Drops the claims of a parent for which `keep`, called with the object and the manager, returns false.
    pub fn retain(&mut self, parent: &str, keep: impl Fn(&ObjectKey, &str) -> bool) {
        let Some((parent, keys)) = self.parents.remove_entry(parent) else { return };
        let mut kept = HashSet::with_capacity(keys.len());
        for key in keys {
            let is_ours = |claim: &Claim| claim.parent == parent;
            if let Some(entry) = self.objects.get_mut(&key) {
                entry.claims.retain(|claim| !is_ours(claim) || keep(&key, &claim.manager));
                if entry.claims.iter().any(is_ours) {
                    kept.insert(key);
                } else {
                    self.drop_claims(&parent, &key);
                }
            }
        }
        if !kept.is_empty() {
            self.parents.insert(parent, kept);
        }
    }

    /// The kinds under management.
    pub fn kinds(&self) -> Vec<Kind> {
        let kind = |((group, kind), watched): (&(CompactString, CompactString), &Watched)| Kind {
            group: group.clone(),
            version: watched.version.clone(),
            kind: kind.clone(),
        };
        self.kinds.iter().map(kind).collect()
    }

    /// How many kinds have an open watch.
    pub fn live_kinds(&self) -> usize {
        self.kinds.values().filter(|watched| watched.is_live).count()
    }

    /// Returns whether every managed kind has an open watch.
    pub fn is_all_live(&self) -> bool {
        self.kinds.values().all(|watched| watched.is_live)
    }

    /// Marks the objects of a parent as expected: one that a list does not have counts as drift.
    pub fn expect(&mut self, parent: &str) {
        for key in self.parents.get(parent).into_iter().flatten() {
            if let Some(entry) = self.objects.get_mut(key) {
                entry.is_expected = true;
            }
        }
    }

    /// Returns whether an object is expected and not verified yet.
    pub fn is_expected(&self, key: &ObjectKey) -> bool {
        self.objects.get(key).is_some_and(|entry| entry.is_expected)
    }

    /// Returns whether an object is claimed, and neither a watch nor a write has shown a state after `version`.
    pub fn is_current(&self, key: &ObjectKey, version: u64) -> bool {
        self.objects.get(key).is_some_and(|entry| {
            entry.newest <= version && entry.clean.as_ref().is_none_or(|clean| clean.number() <= Some(version))
        })
    }

    /// Returns the resourceVersion of an object that has not drifted.
    pub fn clean_version(&self, key: &ObjectKey) -> Option<u64> {
        self.objects.get(key)?.clean.as_ref()?.number()
    }

    /// Returns whether an object has not drifted, and a watch would report it if it did.
    pub fn is_intact(&self, key: &ObjectKey) -> bool {
        self.kinds.get(&(key.group.clone(), key.kind.clone())).is_some_and(|watched| watched.is_live)
            && self.objects.get(key).is_some_and(|entry| entry.clean.is_some())
    }

    /// How many objects are under management.
    pub fn len(&self) -> usize {
        self.objects.len()
    }

    /// Returns whether no request is needed: a watch covers the kind, the object is unchanged, and `content` was
    /// applied last.
    pub fn is_settled(&self, key: &ObjectKey, manager: &str, content: u64) -> bool {
        let kind = (key.group.clone(), key.kind.clone());
        self.kinds.get(&kind).is_some_and(|watched| watched.is_live)
            && self.objects.get(key).is_some_and(|entry| {
                entry.clean.is_some()
                    && entry
                        .claims
                        .iter()
                        .any(|claim| *claim.manager == *manager && claim.content == content && !claim.disturbed)
            })
    }

    /// A digest of the versions of all that a parent claims; `None` unless all is settled and watched.
    pub fn versions(&self, parent: &str) -> Option<u64> {
        let mut sum = 0_u64;
        for key in self.parents.get(parent).into_iter().flatten() {
            let kind = (key.group.clone(), key.kind.clone());
            let entry = self.objects.get(key)?;
            let is_applied = |claim: &Claim| &*claim.parent == parent && claim.content != 0 && !claim.disturbed;
            let is_settled = entry.claims.iter().any(is_applied);
            let seen = entry.clean.as_ref().filter(|_| is_settled)?;
            self.kinds.get(&kind).filter(|watched| watched.is_live)?;
            // The order of a set is no order.
            sum = sum.wrapping_add(seen.digest(key));
        }
        Some(sum)
    }

    /// Until when the object is left alone, because somebody changes it back again and again.
    pub fn is_fought_over(&self, key: &ObjectKey, now: Timestamp) -> Option<Timestamp> {
        self.objects.get(key)?.fight.as_ref()?.until(now)
    }

    /// Records the content that `manager` applied.
    ///
    /// An object that drifted during the write must be checked again. Another parent may have made it clean, and even left
    /// since, but it restores only its own fields.
    pub fn applied(&mut self, key: &ObjectKey, manager: &str, content: u64, created: bool) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        if let Some(claim) = entry.claims.iter_mut().find(|claim| *claim.manager == *manager) {
            claim.content = content;
            claim.created = created;
            claim.disturbed &= entry.has_drifted;
        }
        if created {
            entry.handed_over = false;
        }
    }

    /// Records that `manager` may have taken fields from the other claims. A leaving one counts too, because it can return.
    pub fn displace_others(&mut self, key: &ObjectKey, manager: &str, notifies: bool) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        // A write that is under way may have been stored first, so its end must not settle its claim.
        entry.has_drifted |= entry.writing > 0;
        for claim in entry.claims.iter_mut().filter(|claim| *claim.manager != *manager && claim.content != 0) {
            claim.disturbed = true;
            if notifies && claim.leaving.is_none() {
                self.drifted.entry(claim.parent.clone()).or_default().insert(key.clone());
            }
        }
    }

    /// Records a skipped apply, after which the object no longer corresponds to any applied digest.
    pub fn skipped(&mut self, key: &ObjectKey, manager: &str, has_inherited: bool) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        entry.handed_over &= !has_inherited;
        for claim in entry.claims.iter_mut().filter(|claim| *claim.manager == *manager) {
            claim.content = SKIPPED;
            claim.created |= has_inherited;
        }
    }

    /// Notes that the object had to be repaired; from the count of repairs follows for how long it is left alone.
    pub fn repaired(&mut self, key: &ObjectKey, now: Timestamp) {
        if let Some(entry) = self.objects.get_mut(key) {
            entry.fight.get_or_insert_default().repaired(now);
        }
    }

    /// Returns the digest of the content that `manager` applied last, or 0 if it is unknown.
    pub fn content(&self, key: &ObjectKey, manager: &str) -> u64 {
        self.claims(key).find(|claim| *claim.manager == *manager).map_or(0, |claim| claim.content)
    }

    fn claims(&self, key: &ObjectKey) -> impl Iterator<Item = &Claim> {
        self.objects.get(key).into_iter().flat_map(|entry| &entry.claims)
    }
}
