//! What the keeper knows of all objects under management: who claims them, how they were last seen, how often they had
//! to be repaired. Memory grows with the inventories, not with the cluster.

mod claims;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::sync::Arc;

use compact_str::CompactString;
use jiff::{SignedDuration, Timestamp};
use object::Value;

use crate::fight::Fight;
use crate::identity::{Kind, ObjectKey};
use crate::managed;
use crate::names::is_permit_manager;
use crate::plan::{Heirs, Rivals};
use crate::seen::Seen;

/// How long an object is kept for somebody who wants it and has not taken it yet.
const HAND_OVER: SignedDuration = SignedDuration::from_secs(10);

/// The content digest of a claim whose last apply was skipped.
const SKIPPED: u64 = u64::MAX;

/// One item's claim on an object.
#[derive(Clone, Debug)]
pub(crate) struct Claim {
    /// The parent.
    pub parent: Arc<str>,
    /// The field manager; shared by the claims in one namespace.
    pub manager: Arc<str>,
    /// Whether the item says that its parent created the object, and would not leave it behind as an orphan.
    pub created: bool,
    /// Whether `created` is recorded, so that a crash does not lose it.
    pub is_recorded: bool,
    /// Whether the item protects the object, and for which family.
    pub protects: Option<crate::names::Family>,
    /// Since when the parent wants it no more.
    pub leaving: Option<Timestamp>,
    /// Whether the parent is releasing the object with the policy `Orphan`.
    pub orphans: bool,
    /// A digest of what was last applied; 0 if it is not known.
    pub content: u64,
    /// Somebody else changed or deleted the object since: what was applied last need not be there any more.
    pub disturbed: bool,
}

#[derive(Debug, Default)]
struct Entry {
    claims: Vec<Claim>,
    /// The object as it was after the keeper's last write or look; `None` while it is not known to be as it should be.
    clean: Option<Seen>,
    /// What a watch told while a write was under way.
    during_write: Option<Box<Seen>>,
    /// Whether the list that is under way has it.
    is_listed: bool,
    /// That a watch told during a write that the object is gone: its last state, if that was told.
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
    /// Replaces the claims of a parent. `claims` are the objects, the version in which they are written and the claims;
    /// what is known of a claim that stays stays known.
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

    /// Gives up the claims of a parent that `keep` does not want, told by object and manager.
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

    /// What other claims mean for `manager` of `parent`.
    pub fn rivals(&self, key: &ObjectKey, manager: &str) -> Rivals {
        let Some(entry) = self.objects.get(key) else { return Rivals::default() };
        let others = entry.claims.iter().filter(|claim| *claim.manager != *manager);
        let (leaving, staying): (Vec<&Claim>, Vec<&Claim>) = others.partition(|claim| claim.leaving.is_some());
        let created = staying.iter().any(|claim| claim.created);
        let handed_over = !created && (entry.handed_over || leaving.iter().any(|claim| claim.created));
        Rivals { created, handed_over }
    }

    /// Whether another claim of the family than `manager`'s protects the object.
    pub fn family_protects(&self, key: &ObjectKey, manager: &str, family: crate::names::Family) -> bool {
        self.claims(key)
            .any(|claim| *claim.manager != *manager && claim.leaving.is_none() && claim.protects == Some(family))
    }

    /// Whether `manager`'s claim is being given up.
    pub fn is_leaving(&self, key: &ObjectKey, manager: &str) -> bool {
        self.claims(key).any(|claim| *claim.manager == *manager && claim.leaving.is_some())
    }

    /// Returns the field managers that have created an object and are releasing it with the policy `Remove`.
    pub fn leaving_creators(&self, key: &ObjectKey) -> impl Iterator<Item = &str> {
        self.claims(key).filter(|claim| claim.created && claim.leaving.is_some()).map(|claim| &*claim.manager)
    }

    /// Notifies the other parents that have not applied an object which `parent` has released, because it may have been in
    /// their way. Returns whether there are any.
    pub fn notify_unapplied(&mut self, key: &ObjectKey, parent: &str) -> bool {
        let is_unapplied = |claim: &&Claim| *claim.parent != *parent && claim.leaving.is_none() && claim.content == 0;
        let parents: Vec<_> = self.claims(key).filter(is_unapplied).map(|claim| claim.parent.clone()).collect();
        for parent in &parents {
            self.drifted.entry(parent.clone()).or_default().insert(key.clone());
        }
        !parents.is_empty()
    }

    /// Returns whether another replication has released the object with the policy `Orphan`, or is about to. That policy
    /// leaves the replication's field manager behind, so the answer does not depend on who is released first.
    pub fn is_orphaned_by_other(&self, key: &ObjectKey, live: &Value, manager: &str) -> bool {
        managed::other_replications(live, manager)
            .any(|other| self.claims(key).find(|claim| *claim.manager == *other).is_none_or(|claim| claim.orphans))
    }

    /// Returns who else wants the object that `manager` releases, and notifies those who have yet to take it. If it is
    /// `bequeathed`, one of them has to know durably that it now owns the object: from its record, or from the object.
    /// The wait ends when it is overdue, except for an heir that already holds an object which `bears_data`: without that
    /// knowledge, it would never delete the object.
    pub fn heirs(
        &mut self,
        key: &ObjectKey,
        live: &Value,
        manager: &str,
        bequeathed: bool,
        now: Timestamp,
        bears_data: bool,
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
        // What becomes of it when nobody takes it in time.
        let late = if is_held { Heirs::Holding } else { Heirs::None };
        if self.is_overdue(key, manager, now) && !(is_held && bears_data) {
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

    /// The creator of the object has let go of it, and others hold it: it is theirs.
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

    /// Whether nothing has to be asked: a watch covers the kind, the object is as it was left, and `content` is what
    /// was applied last.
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

    /// A write begins; events until its end may be its own.
    pub fn write_begins(&mut self, key: &ObjectKey) {
        if let Some(entry) = self.objects.get_mut(key) {
            entry.has_drifted &= entry.writing > 0;
            entry.writing += 1;
        }
    }

    /// A write ended: with the object as it then was, or in an error (`None`). Whether the object changed since.
    pub fn write_ends(&mut self, key: &ObjectKey, written: Option<Seen>, now: Timestamp) -> bool {
        let Some(entry) = self.objects.get_mut(key) else { return false };
        entry.writing = entry.writing.saturating_sub(1);
        let told = entry.during_write.take();
        let is_newer = |told: &Seen, written: &Seen| told.is_after(written) && !told.differs_in_status_only(written);
        let is_gone = entry.gone_during_write.take().is_some_and(|gone| match (&gone, &written) {
            // What was deleted before it was written, so that it could be made anew, is there.
            (Some(gone), Some(written)) => gone.is_after(written),
            (_, written) => written.is_some(),
        });
        let changed = match (&told, &written) {
            (Some(told), Some(written)) => is_gone || is_newer(told, written),
            _ => is_gone,
        };
        entry.clean = match (told, written) {
            // The status has changed since the response.
            (Some(told), Some(written)) if told.is_known_after(&written) == Some(true) => Some(*told),
            (_, written) => written,
        };
        if changed {
            self.drift(key, now);
        }
        changed
    }

    /// Records the content that `manager` applied.
    ///
    /// A shared object that drifted during the write must be checked again: another parent may repair it first, which
    /// makes it clean but restores only that parent's fields.
    pub fn applied(&mut self, key: &ObjectKey, manager: &str, content: u64, created: bool) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        let needs_check = entry.has_drifted && entry.claims.len() > 1;
        if let Some(claim) = entry.claims.iter_mut().find(|claim| *claim.manager == *manager) {
            claim.content = content;
            claim.created = created;
            claim.disturbed &= needs_check;
        }
        if created {
            entry.handed_over = false;
        }
    }

    /// Records that `manager` may have taken fields from the other claims. A leaving one counts too, because it can return.
    pub fn displace_others(&mut self, key: &ObjectKey, manager: &str, notifies: bool) {
        let Some(entry) = self.objects.get_mut(key) else { return };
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

    /// Returns a parent that protects `live` and is more privileged than `parent`.
    pub fn privileged_protector(&self, key: &ObjectKey, live: &Value, parent: &str) -> Option<Arc<str>> {
        self.restricted.get(parent)?;
        self.claims(key)
            .filter(|claim| claim.protects.is_some() && claim.leaving.is_none())
            .filter(|claim| !self.restricted.contains(&claim.parent))
            .find(|claim| claim.created || managed::applied(live, &claim.manager).is_some())
            .map(|claim| claim.parent.clone())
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

    /// The parents that declare an object.
    pub fn claimants(&self, key: &ObjectKey) -> Vec<Arc<str>> {
        self.claims(key).filter(|claim| claim.leaving.is_none()).map(|claim| claim.parent.clone()).collect()
    }

    /// Notes that the object had to be repaired; from the count of repairs follows for how long it is left alone.
    pub fn repaired(&mut self, key: &ObjectKey, now: Timestamp) {
        if let Some(entry) = self.objects.get_mut(key) {
            entry.fight.get_or_insert_default().repaired(now);
        }
    }

    /// What `manager` applied last; 0 if it is not known.
    pub fn content(&self, key: &ObjectKey, manager: &str) -> u64 {
        self.claims(key).find(|claim| *claim.manager == *manager).map_or(0, |claim| claim.content)
    }

    /// A watch tells of an object.
    pub fn saw(&mut self, key: &ObjectKey, seen: Seen, now: Timestamp) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        entry.report(Some(&seen));
        if entry.writing > 0 {
            entry.during_write = Some(Box::new(seen));
            return;
        }
        let Some(clean) = &mut entry.clean else { return };
        if !seen.is_after(clean) {
            return;
        }
        if seen.differs_in_status_only(clean) {
            *clean = seen;
        } else {
            self.drift(key, now);
        }
    }

    /// A watch tells that an object is gone, or no longer carries its labels.
    /// `last` is how it was then, if that is known.
    pub fn lost(&mut self, key: &ObjectKey, last: Option<Seen>, now: Timestamp) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        entry.report(last.as_ref());
        // What was written since is there again.
        if let (Some(clean), Some(last)) = (&entry.clean, &last)
            && clean.is_known_after(last) == Some(true)
        {
            return;
        }
        if entry.writing > 0 {
            entry.gone_during_write = Some(last.map(Box::new));
        }
        if entry.is_expected || entry.claims.iter().any(|claim| claim.content != 0) {
            self.drift(key, now);
        }
    }

    /// A list of a kind begins.
    pub fn list_begins(&mut self, kind: &Kind) {
        self.of_kind(kind).for_each(|(_, entry)| entry.is_listed = false);
    }

    /// The list that is under way has an object.
    pub fn found(&mut self, key: &ObjectKey, seen: Seen, now: Timestamp) {
        if let Some(entry) = self.objects.get_mut(key) {
            entry.is_listed = true;
        }
        self.saw(key, seen, now);
    }

    /// A list of a kind, of this version, is through, and a watch goes on from there: what it did not have is lost,
    /// unless it was written since.
    pub fn list_ends(&mut self, kind: &Kind, version: &str, now: Timestamp) {
        let missing: Vec<Arc<ObjectKey>> =
            self.of_kind(kind).filter(|(_, entry)| !entry.is_listed).map(|(key, _)| key.clone()).collect();
        if let Some(watched) = self.kinds.get_mut(&(kind.group.clone(), kind.kind.clone())) {
            watched.is_live = true;
        }
        for key in missing {
            self.lost(&key, Some(Seen::missing(version)), now);
        }
    }

    /// The watch of a kind may have missed something.
    pub fn watch_is_lost(&mut self, kind: &Kind) {
        if let Some(watched) = self.kinds.get_mut(&(kind.group.clone(), kind.kind.clone())) {
            watched.is_live = false;
        }
    }

    fn of_kind<'a>(&'a mut self, kind: &'a Kind) -> impl Iterator<Item = (&'a Arc<ObjectKey>, &'a mut Box<Entry>)> {
        self.objects.iter_mut().filter(|(key, _)| key.group == kind.group && key.kind == kind.kind)
    }

    /// An object is not as it should be: those who claim it are told, at once or, in a fight, when it is time.
    fn drift(&mut self, key: &ObjectKey, now: Timestamp) {
        let Some(entry) = self.objects.get_mut(key) else { return };
        (entry.clean, entry.has_drifted) = (None, true);
        // The first parent to repair the object restores only its own fields.
        entry.claims.iter_mut().for_each(|claim| claim.disturbed = true);
        if let Some(until) = entry.fight.as_ref().and_then(|fight| fight.until(now)) {
            self.delayed.entry(until).or_default().push(key.clone());
            return;
        }
        for claim in entry.claims.iter().filter(|claim| claim.leaving.is_none()) {
            self.drifted.entry(claim.parent.clone()).or_default().insert(key.clone());
        }
    }

    /// Moves what was delayed until `now` to what drifted; when the next is due.
    pub fn due(&mut self, now: Timestamp) -> Option<Timestamp> {
        while let Some(first) = self.delayed.first_entry().filter(|first| *first.key() <= now) {
            for key in first.remove() {
                self.drift(&key, now);
            }
        }
        self.delayed.keys().next().copied()
    }

    /// The next parent whose objects drifted, and which.
    pub fn next_drift(&mut self) -> Option<(Arc<str>, BTreeSet<ObjectKey>)> {
        self.drifted.pop_first()
    }

    fn claims(&self, key: &ObjectKey) -> impl Iterator<Item = &Claim> {
        self.objects.get(key).into_iter().flat_map(|entry| &entry.claims)
    }
}
