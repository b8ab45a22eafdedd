//! Releases one target.

use crate::apply::SOON;
use client::Error;
use object::Value;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use crate::cluster::Deleted;
use crate::guard::{WriteError, retry_on_conflict};
use crate::hold::Clearance;
use crate::item::Item;
use crate::managed;
use crate::plan::{self, Heirs, Release, Rivals, Target};
use crate::policy::Deletion;
use crate::promise::{self, Declarer};
use crate::run::{Done, Work, manager};
use crate::slice::Objection;
use crate::tracking::{self, MANAGED_BY, Operations};

/// What releasing a target takes, and the state on which that is based.
pub(crate) struct Planned {
    pub release: Release,
    pub live: Option<Value>,
    pub heirs: Heirs,
    rivals: Rivals,
}

/// A release that cannot be completed yet.
struct Waiting {
    message: String,
    delay: Duration,
    declarers: Vec<Declarer>,
}

impl Waiting {
    fn briefly(message: &str) -> Self {
        Waiting { message: message.to_owned(), delay: SOON, declarers: Vec::new() }
    }
}

impl Work<'_> {
    /// Releases a target, and drops its item once nothing is left to do.
    pub async fn release(&self, mut item: Item, clearance: Clearance) -> Done {
        let manager = manager(self.parent, &item);
        let total = AtomicUsize::new(0);
        let outcome = retry_on_conflict(|_| async {
            let mut writes = 0;
            let outcome = self.try_release(&item, &manager, clearance, &mut writes).await;
            total.fetch_add(writes, Ordering::Relaxed);
            // The server reports a failed `test` operation of a JSON patch as Invalid.
            outcome.map_err(|e| {
                if e.is_conflict() || e.is_invalid() { WriteError::Conflict(e) } else { WriteError::Other(e) }
            })
        })
        .await;
        let writes = total.into_inner();
        let why = match outcome {
            Ok(None) => {
                let shared = &self.keeper.shared;
                if !self.dry_run && shared.index.lock().notify_unapplied(&item.identity.object(), &self.parent.key) {
                    shared.drifted.notify_one();
                }
                return Done::dropped(writes);
            }
            Ok(Some(Waiting { message, delay, declarers })) => {
                promise::observe(&mut item, &declarers);
                // Waiting is no failure.
                (item.state.ready, item.state.message) = (None, message);
                return Done { retry_after: Some(delay), ..Done::kept(item, writes) };
            }
            Err(error) => error,
        };
        let what = match (plan::deletion(&item, self.parent), item.state.created) {
            (Deletion::Orphan, _) => "orphaning failed",
            (Deletion::Remove, true) => "pruning failed",
            (Deletion::Remove, false) => "disowning failed",
        };
        let failed = self.request_failed(item, what, &why);
        Done { writes, ..failed }
    }

    /// Reads the object of an item, and decides how to release it.
    pub async fn plan_release(&self, item: &Item, manager: &str) -> Result<Planned, Error> {
        let id = &item.identity;
        if self.cluster.scope(&id.kind).await?.is_none() {
            return Ok(Planned { release: Release::Forget, live: None, heirs: Heirs::None, rivals: Rivals::default() });
        }
        // The field manager alone proves nothing: an earlier parent of the same name may have orphaned the object.
        let is_proven = |live: &Value| !self.needs_proof || item.state.created || live.label(MANAGED_BY).is_some();
        let live = match self.cluster.get(id).await {
            Err(error) if error.is_forbidden() && self.is_unwritten(item, manager).await => None,
            read => read?.filter(is_proven),
        };
        let live = self.adopt_field_manager(item, manager, live.as_ref()).await?.or(live);
        let key = id.object();
        let target = Target { item, manager, parent: self.parent };
        let is_orphaned = plan::deletion(item, self.parent) == Deletion::Orphan;
        let (heirs, rivals, family_protects, is_retained) = {
            let shared = &self.keeper.shared;
            let bears_data = shared.prune_rules.lock().bears_data(&key);
            let mut index = shared.index.lock();
            let rivals = index.rivals(&key, manager);
            let heirs = live.as_ref().map_or(Heirs::None, |live| {
                let bequeathed = !is_orphaned && plan::is_created(live, target, rivals);
                index.heirs(&key, live, manager, bequeathed, shared.now(), bears_data)
            });
            let family_protects = index.family_protects(&key, manager, self.parent.family);
            let is_retained =
                bears_data && live.as_ref().is_some_and(|it| index.is_orphaned_by_other(&key, it, manager));
            (heirs, rivals, family_protects, is_retained)
        };
        if heirs == Heirs::Waiting {
            self.keeper.shared.drifted.notify_one();
        }
        let release = match (plan::release(live.as_ref(), target, heirs, rivals, family_protects), &live) {
            (Release::Delete { .. }, Some(live)) if is_retained => {
                tracing::info!(object = %id, "retaining an object that another replication has orphaned");
                Release::Disown { operations: tracking::orphan(live, self.parent), fields: false }
            }
            (release, _) => release,
        };
        Ok(Planned { release, live, heirs, rivals })
    }

    /// Returns whether an item has never been written. An identity that could not apply it may not be able to read it either,
    /// so the manager checks that no write has gone unrecorded.
    async fn is_unwritten(&self, Item { identity, state, .. }: &Item, manager: &str) -> bool {
        let Some(cluster) = self.privileged.filter(|_| state.last_apply.is_none() && !state.created) else {
            return false;
        };
        let is_written = |live: Value| live.label(MANAGED_BY).is_some() && managed::applied(&live, manager).is_some();
        cluster.get(identity).await.is_ok_and(|live| !live.is_some_and(is_written))
    }

    /// Releases a target. Returns what it waits for if that cannot be completed yet.
    async fn try_release(
        &self,
        item: &Item,
        manager: &str,
        clearance: Clearance,
        writes: &mut usize,
    ) -> Result<Option<Waiting>, Error> {
        let Planned { release, live, heirs, rivals } = self.plan_release(item, manager).await?;
        let (id, target) = (&item.identity, Target { item, manager, parent: self.parent });
        let is_orphaned = plan::deletion(item, self.parent) == Deletion::Orphan;
        let shared = &self.keeper.shared;
        let is_overdue = shared.index.lock().is_overdue(&id.object(), manager, shared.now());
        match (release, &live) {
            (Release::Forget, _) | (_, None) => Ok(None),
            (Release::Wait(why), Some(live)) if heirs == Heirs::Waiting => {
                let declarers = self.declarers(item, live).await?;
                let delay = if is_overdue { self.retry_delay(item) } else { SOON };
                Ok(Some(Waiting { message: why.to_owned(), delay, declarers }))
            }
            (Release::Wait(why), _) => Ok(Some(Waiting::briefly(why))),
            (Release::Delete { .. }, _) if clearance == Clearance::Unjudged => {
                Ok(Some(Waiting::briefly("waiting for the deletion guard")))
            }
            (Release::Delete { uid, resource_version }, Some(live)) => {
                if let Some(Objection { message, declarers }) = self.objection(item, live, is_overdue).await? {
                    return Ok(Some(Waiting { message, delay: self.retry_delay(item), declarers }));
                }
                if let Some(promiser) = promise::promiser(item) {
                    if self.disown(target, live, tracking::orphan(live, self.parent), false, writes).await? {
                        self.successors.iter().for_each(|successors| successors.report_kept(item, promiser));
                    }
                    return Ok(None);
                }
                match self.delete(id, &uid, &resource_version).await {
                    Ok(deleted) => {
                        *writes += 1;
                        Ok((deleted == Deleted::Waiting).then(|| Waiting::briefly("waiting for resource deletion")))
                    }
                    Err(error) if error.is_not_found() => Ok(None),
                    Err(error) => Err(error),
                }
            }
            (Release::Disown { operations, fields }, Some(live)) => {
                let mut outcome = self.disown(target, live, operations.clone(), fields, writes).await;
                if let Some(cluster) = self.privileged
                    && outcome.as_ref().is_err_and(Error::is_forbidden)
                    && heirs == Heirs::Holding
                    && shared.index.lock().stays_protected(&id.object())
                {
                    outcome = Work { cluster, ..*self }.disown(target, live, operations, fields, writes).await;
                }
                if !outcome? {
                    return Ok(None);
                }
                if heirs == Heirs::Holding && !is_orphaned && plan::is_created(live, target, rivals) {
                    shared.index.lock().hand_over(&id.object());
                }
                Ok(None)
            }
        }
    }

    /// Returns the parents that declare an object, if it bears data.
    pub async fn declarers(&self, item: &Item, live: &Value) -> Result<Vec<Declarer>, Error> {
        let is_data = self.keeper.shared.prune_rules.lock().destroys_data(&item.identity.object(), live);
        let objection = if is_data { self.objection(item, live, false).await? } else { None };
        Ok(objection.map(|objection| objection.declarers).unwrap_or_default())
    }

    async fn objection(&self, item: &Item, live: &Value, is_overdue: bool) -> Result<Option<Objection>, Error> {
        match self.successors {
            Some(successors) => successors.objection(item, live, is_overdue).await,
            None => Ok(None),
        }
    }

    /// Changes the tracking of an object, and removes the parent's `fields`. Returns whether the object still exists.
    async fn disown(
        &self,
        target: Target<'_>,
        live: &Value,
        operations: Operations,
        fields: bool,
        writes: &mut usize,
    ) -> Result<bool, Error> {
        let (id, manager) = (&target.item.identity, target.manager);
        let mut latest = None;
        if !operations.is_empty() {
            *writes += 1;
            match self.patch_tracking(id, operations).await {
                Err(error) if error.is_not_found() => return Ok(false),
                response => latest = Some(response?),
            }
        }
        // An adopted orphan may consist of the parent's fields, and its data depends on them.
        let bears_data = self.keeper.shared.prune_rules.lock().bears_data(&id.object());
        let is_sole_author =
            managed::applied(live, manager).is_some_and(managed::has_body) && !managed::has_other_author(live, manager);
        if fields && !(bears_data && is_sole_author) {
            *writes += 1;
            match self.take_fields(target, live).await {
                Err(error) if bears_data && error.is_invalid() => {
                    tracing::warn!(object = %id, %error, "keeping the fields of a released object");
                }
                response => latest = Some(response?),
            }
        }
        // If the parent's fields stay, its owner reference must not: the garbage collector would delete the object with it.
        let removal = tracking::remove_owner_reference(latest.as_ref().unwrap_or(live), self.parent);
        let is_kept = || self.keeper.claimants(&id.object()).iter().any(|parent| **parent == *self.parent.key);
        if !removal.is_empty() && !is_kept() {
            *writes += 1;
            self.patch_tracking(id, removal).await?;
        }
        Ok(true)
    }
}
