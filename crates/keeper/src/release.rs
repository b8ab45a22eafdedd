//! Releases the items that a parent no longer wants: gathers the facts about each, and executes the verdict.

use std::collections::HashMap;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use client::Error;
use object::Value;
use runtime::status::is_deleted;

use crate::apply::SOON;
use crate::cluster::{Cluster, Deleted, is_denial};
use crate::guard::{WriteError, retry_on_conflict};
use crate::hold::{Hold, Holds};
use crate::identity::ObjectKey;
use crate::item::Item;
use crate::names::Family;
use crate::needs::Linkable;
use crate::plan::{self, DELETING, Heirs, Sharing, Target};
use crate::policy::Deletion;
use crate::promise::{self, Declarer};
use crate::prune::{Guard, KEEP, NAMESPACE, Reason, governs_access, is_generated};
use crate::removal::links::mounted;
use crate::removal::{
    Cause, Content, Contents, Dependents, Facts, Need, Ownership, Standing, Verdict, contains, decide, has_contents,
};
use crate::run::{Done, Work, manager};
use crate::seen::Seen;
use crate::surroundings::Survey;
use crate::tracking::{self, MANAGED_BY, Operations, PROTECTED_BY};
use crate::turns::in_turns;
use crate::{managed, secrets};

/// The terms under which the items of one run are released.
#[derive(Clone, Copy)]
pub(crate) struct Prune<'a> {
    pub guard: &'a Guard,
    pub cause: Cause,
    /// The held deletions before the run.
    pub holds: &'a Holds,
    /// Whether the run would delete more objects than the guard allows.
    pub is_over_limit: bool,
    /// The data that the run is not going to delete, each as the contents that it is to its containers.
    pub spared: &'a HashMap<ObjectKey, Contents>,
}

/// The object of an item, and the facts that the keeper has about it.
struct Observed {
    live: Value,
    sharing: Sharing,
    facts: Facts,
}

/// The hold that an item has after an attempt to release it.
pub(crate) enum Held {
    /// The verdict was to hold the object.
    Renewed(Hold),
    /// The object was held before, and its release has failed or waits.
    Earlier(Hold),
}

/// A release that is not complete.
enum Unfinished {
    Waiting { message: String, delay: Duration, declarers: Vec<Declarer> },
    Deleting,
    Held { hold: Hold, declarers: Vec<Declarer> },
}

impl Work<'_> {
    /// Returns whether releasing `items` would exceed a limit of the guard. `inventory` is the number of items before the run.
    pub async fn exceeds_limit(&self, prune: Prune<'_>, items: &[Item], inventory: usize) -> bool {
        let new = || items.iter().filter(|item| !prune.holds.contains_key(&item.identity.object()));
        // An item whose release has failed may belong to the prune that is held.
        let is_resumed = new().any(|item| item.state.ready == Some(false));
        let held = prune.holds.values().filter(|hold| is_resumed && hold.reason == Reason::LimitExceeded).count();
        if prune.cause == Cause::Requested || !prune.guard.is_exceeded(held + new().count(), inventory) {
            return false;
        }
        // An heir may give up, and a request that has failed may succeed later.
        let may_delete = |item: Item| async move {
            match self.observe(&item, &manager(self.parent, &item), prune.guard).await {
                Ok(Some(Observed { live, facts, .. })) => {
                    let verdict = decide(&facts, prune.guard);
                    facts.ownership == Ownership::Created
                        && matches!(verdict, Verdict::Delete(_) | Verdict::Wait(_))
                        && !is_deleted(&live)
                }
                observed => observed.is_err(),
            }
        };
        let (mut count, items) = (held, Vec::from_iter(new().map(|item| (item.tenant.clone(), item.clone()))));
        in_turns(items, self.keeper.shared.options.width.max(1), may_delete, |it| count += usize::from(it)).await;
        prune.guard.is_exceeded(count, inventory)
    }

    /// Decides about the data among `items` without acting. Their containers are released first, and must not take any along
    /// that would stay or wait. A claim also stays with a workload that mounts it.
    pub async fn find_spared(
        &self,
        prune: Prune<'_>,
        items: &[Item],
        linkable: &Linkable,
    ) -> HashMap<ObjectKey, Contents> {
        let rules = &prune.guard.rules;
        let is_relevant = |item: &&Item| rules.may_be_data(item) || rules.reads_neighbours();
        let forecast = |item: Item| async move {
            let (manager, key) = (manager(self.parent, &item), item.identity.object());
            let observed = self.observe(&item, &manager, prune.guard).await.transpose()?;
            let claims = observed.iter().filter(|_| rules.reads_neighbours()).flat_map(|it| mounted(&it.live));
            let mut data = Vec::from_iter(claims.map(|claim| claim.key(&key.namespace)));
            let survey = async { self.survey(&item, &observed?, prune, linkable, false).await }.await;
            data.extend(survey.as_ref().map_or(true, |it| it.facts.bears_data()).then_some(key));
            let contents = match survey.map(|it| decide(&it.facts, prune.guard)) {
                Ok(Verdict::Delete(_) | Verdict::Leave) => return None,
                Ok(Verdict::Wait(_)) | Err(_) => Contents::Unknown,
                Ok(Verdict::Orphan | Verdict::HandOver | Verdict::Withdraw | Verdict::Hold(_)) => Contents::Staying,
            };
            Some(Vec::from_iter(data.into_iter().map(|key| (key, contents))))
        };
        let items = Vec::from_iter(items.iter().filter(is_relevant).map(|item| (item.tenant.clone(), item.clone())));
        let (mut spared, width) = (HashMap::new(), self.keeper.shared.options.width.max(1));
        // A claim has a forecast of its own, and one for each workload that mounts it.
        let mut spare = |(key, contents): (ObjectKey, Contents)| {
            spared.entry(key).and_modify(|known| *known = contents.max(*known)).or_insert(contents);
        };
        in_turns(items, width, forecast, |found| found.into_iter().flatten().for_each(&mut spare)).await;
        spared
    }

    /// Releases a target, and drops its item once nothing is left to do. Also returns the hold that the item has afterwards.
    pub async fn release(&self, mut item: Item, prune: Prune<'_>, linkable: &Linkable) -> (Done, Option<Held>) {
        let manager = manager(self.parent, &item);
        let total = AtomicUsize::new(0);
        let outcome = retry_on_conflict(|_| async {
            let mut writes = 0;
            let outcome = self.try_release(&item, &manager, prune, linkable, &mut writes).await;
            total.fetch_add(writes, Ordering::Relaxed);
            // The server reports a failed `test` operation of a JSON patch as Invalid.
            outcome.map_err(|e| {
                if e.is_conflict() || e.is_invalid() && !is_denial(&e) {
                    WriteError::Conflict(e)
                } else {
                    WriteError::Other(e)
                }
            })
        })
        .await;
        let writes = total.into_inner();
        let known = prune.holds.get(&item.identity.object()).cloned().map(Held::Earlier);
        let (message, retry_after, hold) = match outcome {
            Ok(None) => {
                let shared = &self.keeper.shared;
                if !self.dry_run && shared.index.lock().notify_unapplied(&item.identity.object(), &self.parent.key) {
                    shared.drifted.notify_one();
                }
                return (Done::dropped(writes), None);
            }
            Ok(Some(Unfinished::Deleting)) => (DELETING.to_owned(), Some(SOON), None),
            Ok(Some(Unfinished::Waiting { message, delay, declarers })) => {
                promise::observe(&mut item, &declarers);
                (message, Some(delay), known)
            }
            Ok(Some(Unfinished::Held { hold, declarers })) => {
                promise::observe(&mut item, &declarers);
                (hold.message(), None, Some(Held::Renewed(hold)))
            }
            Err(error) => {
                let action = match (plan::deletion(&item, self.parent), item.state.created) {
                    (Deletion::Orphan, _) => "orphaning failed",
                    (Deletion::Remove, true) => "pruning failed",
                    (Deletion::Remove, false) => "disowning failed",
                };
                return (Done { writes, ..self.request_failed(item, action, &error) }, known);
            }
        };
        // Waiting is no failure.
        (item.state.ready, item.state.message) = (None, message);
        (Done { retry_after, ..Done::kept(item, writes) }, hold)
    }

    /// Reads the object of an item. Returns `None` if there is nothing to release.
    async fn observe(&self, item: &Item, manager: &str, guard: &Guard) -> Result<Option<Observed>, Error> {
        let id = &item.identity;
        if self.cluster.scope(&id.kind).await?.is_none() {
            return Ok(None);
        }
        // The field manager alone proves nothing: an earlier parent of the same name may have orphaned the object.
        let is_tracked = |live: &Value| [MANAGED_BY, PROTECTED_BY].iter().any(|key| live.label(key).is_some());
        let is_proven = |live: &Value| !self.needs_proof || item.state.created || is_tracked(live);
        let live = match self.cluster.get(id).await {
            Err(error) if error.is_forbidden() && self.is_unwritten(item, manager).await => None,
            read => read?.filter(is_proven),
        };
        let Some(live) = self.adopt_field_manager(item, manager, live.as_ref()).await?.or(live) else {
            return Ok(None);
        };
        let (key, target) = (id.object(), Target { item, manager, parent: self.parent });
        let known = Facts::of(&guard.rules, &key, &live, Cause::Requested);
        let known = match (self.parent.family, known.content) {
            (Family::Replications, _) => known,
            // Any object of a permit may grant access, and its holder must not prolong that with an annotation.
            (Family::ResourcePermit, Content::Data) if !is_generated(&key, &live) => {
                Facts { is_marked: false, ..known }
            }
            (Family::ResourcePermit, Content::Parent) => Facts::new(Content::Parent, known.cause),
            (Family::ResourcePermit, _) => Facts::new(Content::Access, known.cause),
        };
        let (shared, is_data) = (&self.keeper.shared, known.content == Content::Data);
        let mut index = shared.index.lock();
        let rivals = index.rivals(&key, manager);
        let bequeathed =
            plan::deletion(item, self.parent) == Deletion::Remove && plan::is_created(&live, target, rivals);
        let heirs = index.heirs(&key, &live, manager, bequeathed, shared.now(), is_data);
        if heirs == Heirs::Waiting {
            shared.drifted.notify_one();
        }
        let family_protects = index.family_protects(&key, &live, manager, self.parent.family);
        let is_orphaned_by_creator = index.is_orphaned_by_creator(&key, manager);
        let sharing = Sharing { heirs, rivals, family_protects, is_orphaned_by_creator };
        let mut facts = plan::facts(&live, target, sharing, known);
        let is_last_owner = facts.ownership == Ownership::Created && heirs == Heirs::None;
        facts.is_kept |= is_data && is_last_owner && index.is_orphaned_by_other(&key, &live, manager);
        facts.is_redeclared = index.claimants(&key).iter().any(|parent| **parent == *self.parent.key);
        Ok(Some(Observed { live, sharing, facts }))
    }

    /// Returns whether an item has never been written. An identity that could not apply it may not be able to read it either,
    /// so the manager checks that no write has gone unrecorded.
    async fn is_unwritten(&self, Item { identity, state, .. }: &Item, manager: &str) -> bool {
        let Some(cluster) = self.privileged.filter(|_| state.last_apply.is_none() && !state.created) else {
            return false;
        };
        let is_written = |live: Value| live.label(MANAGED_BY).is_some() && managed::applied(&live, manager).is_some();
        Cluster::get(cluster, identity).await.is_ok_and(|live| !live.is_some_and(is_written))
    }

    /// Adds the facts about the prune and about the surroundings. A deletion that has begun only has to be awaited.
    async fn survey(
        &self,
        item: &Item,
        observed: &Observed,
        prune: Prune<'_>,
        linkable: &Linkable,
        is_overdue: bool,
    ) -> Result<Survey, Error> {
        let Observed { live, facts, .. } = observed;
        if is_deleted(live) || facts.is_kept || facts.ownership == Ownership::None {
            return Ok(Survey::of(*facts));
        }
        let key = item.identity.object();
        let is_inside = |other: &ObjectKey| contains(&key, live, other);
        let has_staying = has_contents(&key, live)
            && (prune.cause != Cause::Requested && prune.holds.keys().any(is_inside)
                || self.keeper.shared.index.lock().staying(&self.parent.key).any(is_inside));
        // The namespaces of a Tenant contain more.
        let spared = prune.spared.iter().filter(|&(other, contents)| {
            is_inside(other) || is_inside(&namespace_key(other)) || (other, *contents) == (&key, Contents::Staying)
        });
        let contents = spared.map(|(_, contents)| *contents).chain(has_staying.then_some(Contents::Staying)).max();
        let hold = prune.holds.get(&key);
        // A user can approve held values before their data.
        let is_needable = hold.is_none() && facts.content == Content::Data && is_generated(&key, live);
        let need = match self.privileged.filter(|_| is_needable) {
            Some(client) => self.need(client, item, live, linkable, &prune.guard.rules).await?,
            None => Need::None,
        };
        let facts = Facts {
            need,
            contents: contents.unwrap_or(Contents::Nothing),
            cause: hold.map_or(prune.cause, |hold| Cause::Held(hold.reason)),
            choice: prune.guard.choice(live.meta_str("uid")),
            is_over_limit: prune.is_over_limit,
            is_promised: promise::promiser(item).is_some(),
            ..*facts
        };
        let is_at_stake = self.parent.family == Family::Replications && facts.ownership == Ownership::Created;
        let facts = match self.privileged.filter(|_| is_at_stake) {
            Some(client) => {
                let search =
                    Dependents { client, rules: &prune.guard.rules, content: Content::Owner, is_preview: false };
                search.add_to(facts, &key, live).await?
            }
            None => facts,
        };
        match self.surroundings {
            Some(surroundings) => surroundings.survey(item, live, facts, is_overdue).await,
            None => Ok(Survey::of(facts)),
        }
    }

    /// Decides about a target, and executes the verdict.
    async fn try_release(
        &self,
        item: &Item,
        manager: &str,
        prune: Prune<'_>,
        linkable: &Linkable,
        writes: &mut usize,
    ) -> Result<Option<Unfinished>, Error> {
        let (shared, id) = (&self.keeper.shared, &item.identity);
        let last_report = shared.index.lock().last_report(&id.object());
        let Some(observed) = self.observe(item, manager, prune.guard).await? else {
            *writes += self.link(item, &Value::Null, linkable, prune.guard).await?;
            return Ok(None);
        };
        let is_overdue = shared.index.lock().is_overdue(&id.object(), manager, shared.now());
        let Survey { facts, message, declarers } = self.survey(item, &observed, prune, linkable, is_overdue).await?;
        let warn = |reason, message: String| self.surroundings.iter().for_each(|it| it.warn(reason, &message));
        let live = &observed.live;
        let verdict = decide(&facts, prune.guard);
        let is_final = !matches!(verdict, Verdict::Hold(_) | Verdict::Wait(_));
        if is_final && !(verdict.is_deletion() && facts.content == Content::Data) {
            *writes += self.link(item, live, linkable, prune.guard).await?;
        }
        if verdict.is_deletion() && facts.content != Content::Data && facts.standing == Standing::Own {
            *writes += self.link_used_secrets(item, live, &prune.guard.rules).await?;
        }
        let target = Target { item, manager, parent: self.parent };
        match verdict {
            Verdict::Leave => {
                let operations = plan::leave(live, target, observed.sharing);
                if !operations.is_empty() {
                    *writes += 1;
                    self.patch_tracking(id, operations).await?;
                }
                Ok(None)
            }
            Verdict::Hold(reason) => {
                shared.index.lock().hold(&id.object(), Seen::of(live), last_report);
                shared.drifted.notify_one();
                let hold = Hold { reason, uid: live.meta_str("uid").to_owned() };
                Ok(Some(Unfinished::Held { hold, declarers }))
            }
            Verdict::Wait(obstacle) => {
                // An heir that has been notified needs only a moment.
                let is_notified = observed.sharing.heirs == Heirs::Waiting;
                let delay = if is_notified && !is_overdue { SOON } else { self.retry_delay(item) };
                let message = message.filter(|_| !is_notified).unwrap_or_else(|| obstacle.message(id));
                if is_overdue {
                    warn("DeletionWaiting", format!("{}: {message}", id.object()));
                }
                Ok(Some(Unfinished::Waiting { message, delay, declarers }))
            }
            Verdict::Delete(_) if is_deleted(live) => Ok(Some(Unfinished::Deleting)),
            Verdict::Delete(clearance) => match self.delete(id, live, clearance).await {
                Ok(deleted) => {
                    *writes += 1;
                    Ok((deleted == Deleted::Waiting).then_some(Unfinished::Deleting))
                }
                Err(error) if error.is_not_found() => Ok(None),
                Err(error) => Err(error),
            },
            // The item stays, so that the next decision is about the remaining keys.
            Verdict::Withdraw if facts.content == Content::Mixed => {
                *writes += 1;
                self.patch_tracking(id, secrets::redaction(live)).await?;
                let message = "keeping only the keys that other clients have added".to_owned();
                warn("ValuesWithdrawn", format!("{}: {message}", id.object()));
                Ok(Some(Unfinished::Waiting { message, delay: SOON, declarers }))
            }
            Verdict::Orphan | Verdict::HandOver | Verdict::Withdraw => {
                self.let_stay(verdict, target, &observed, writes).await?;
                let reason = match promise::promiser(item) {
                    Some(promiser) => Some(format!("{promiser} had declared it with the policy Orphan")),
                    None if facts.contents == Contents::Forbidden => {
                        Some("the manager is forbidden to read the data that would be deleted with it".to_owned())
                    }
                    None => message.filter(|_| facts.has_contender),
                };
                if let Some(reason) = reason.filter(|_| verdict == Verdict::Orphan) {
                    warn("Orphaned", format!("keeping {id}: {reason}"));
                }
                Ok(None)
            }
        }
    }

    /// Executes a verdict under which the object stays.
    async fn let_stay(
        &self,
        verdict: Verdict,
        target: Target<'_>,
        observed: &Observed,
        writes: &mut usize,
    ) -> Result<(), Error> {
        let (Observed { live, sharing, .. }, key) = (observed, target.item.identity.object());
        let index = &self.keeper.shared.index;
        let mut exists = self.disown(verdict, target, observed, writes).await;
        if let Some(cluster) = self.privileged
            && exists.as_ref().is_err_and(Error::is_forbidden)
            && sharing.heirs == Heirs::Holding
            && index.lock().stays_protected(&key)
        {
            exists = Work { cluster, ..*self }.disown(verdict, target, observed, writes).await;
        }
        if self.ends_access(verdict, &key) && exists.as_ref().is_err_and(is_denial) {
            Box::pin(self.withdraw_in_part(target, &observed.facts)).await?;
        }
        let is_bequeathed = plan::deletion(target.item, self.parent) == Deletion::Remove;
        if verdict == Verdict::Orphan && is_bequeathed && sharing.heirs != Heirs::None {
            // An heir may have inherited the provenance that was just removed, and the keeper's own write is no drift.
            self.displace_others(&key, target.manager, exists.is_ok());
        }
        if exists? && matches!(verdict, Verdict::HandOver) && plan::is_created(live, target, sharing.rivals) {
            index.lock().hand_over(&key);
        }
        Ok(())
    }

    /// Returns whether a verdict removes fields that may grant access.
    fn ends_access(&self, verdict: Verdict, key: &ObjectKey) -> bool {
        match self.parent.family {
            Family::ResourcePermit => verdict != Verdict::Orphan,
            Family::Replications => verdict == Verdict::Withdraw && governs_access(key),
        }
    }

    /// Changes the tracking of an object, and removes the parent's fields unless it is orphaned. Returns whether the object still exists.
    async fn disown(
        &self,
        verdict: Verdict,
        target: Target<'_>,
        Observed { live, facts, sharing }: &Observed,
        writes: &mut usize,
    ) -> Result<bool, Error> {
        let (id, manager) = (&target.item.identity, target.manager);
        // After a restore, only the labels lead back to the object, so they must not go before the fields.
        let forgets_last = verdict == Verdict::Withdraw && self.ends_access(verdict, &id.object());
        let (mut operations, fields) = match forgets_last {
            true => (tracking::reprotect(live, self.parent, false, false), true),
            false => plan::disowning(verdict, live, target, *sharing),
        };
        // An Application that also manages the data does not know the policy that keeps it.
        let is_kept_data = verdict == Verdict::Orphan && facts.is_kept && facts.content == Content::Data;
        if is_kept_data && self.parent.family == Family::Replications && managed::has_application(live) {
            tracking::add(live, "annotations", KEEP, "true", &mut operations);
        }
        let restoring = if fields { Box::pin(self.plan_restoration(id, live, manager)).await? } else { Vec::new() };
        let mut latest = None;
        if !(operations.is_empty() && restoring.is_empty()) {
            *writes += 1;
            match self.patch_tracking(id, [operations, restoring].concat()).await {
                Err(error) if error.is_not_found() => return Ok(false),
                response => latest = Some(response?),
            }
        }
        if fields && !plan::leaves_fields(live, target, facts, &self.guard.rules) {
            *writes += 1;
            let withdrawn = self.take_fields(target, latest.as_ref().unwrap_or(live)).await?;
            if managed::applied(&withdrawn, manager).is_some_and(managed::has_body) {
                let message = format!("{} keeps the fields that could not be removed; review it", id.object());
                self.surroundings.iter().for_each(|it| it.warn("FieldsKept", &message));
            }
            latest = Some(withdrawn);
        }
        // If the parent's fields stay, its owner reference must not: the garbage collector would delete the object with it.
        let latest = latest.as_ref().unwrap_or(live);
        let is_kept = || self.keeper.claimants(&id.object()).iter().any(|parent| **parent == *self.parent.key);
        let removal = match forgets_last && !managed::has_new_parent(live, latest) {
            true => tracking::forget(latest, self.parent),
            false if is_kept() => Operations::new(),
            false => tracking::remove_owner_reference(latest, self.parent),
        };
        if !removal.is_empty() {
            *writes += 1;
            self.patch_tracking(id, removal).await?;
        }
        Ok(true)
    }
}

fn namespace_key(object: &ObjectKey) -> ObjectKey {
    let (group, kind) = NAMESPACE;
    ObjectKey { group: group.into(), kind: kind.into(), namespace: "".into(), name: object.namespace.clone() }
}
