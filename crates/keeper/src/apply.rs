//! Applying one target.

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use jiff::SignedDuration;
use object::Value;
use runtime::internal::Semantics;

use client::{DeleteParams, Error, Patch, PatchParams, WriteParams};

use crate::aliases;
use crate::applied_keys;
use crate::cluster::{self, Deleted, FieldConflict};
use crate::displaced;
use crate::guard::{WriteError, delete_if_unchanged, retry_on_conflict};
use crate::identity::{Identity, ObjectKey};
use crate::item::Item;
use crate::keeper::Desired;
use crate::managed;
use crate::names::{Family, LIFECYCLE_MANAGER, MANAGED_BY, REPLICA};
use crate::outage::is_transient;
use crate::parent::Parent;
use crate::plan::{self, Rivals, TAKEN, Target};
use crate::policy::{Creation, Deletion};
use crate::prune::{ENDS_WITH_PERMIT, GENERATED, KEEP, has_marked_values, is_generated, is_parent};
use crate::removal::{self, Clearance, may_own_claims};
use crate::restore;
use crate::run::{Done, Work, digest, manager};
use crate::secrets;
use crate::slice::Restoring;
use crate::tracking::{self, Operations, Others};

/// The retry delay for a target that waits for others.
pub(crate) const SOON: Duration = Duration::from_secs(2);

/// The outcome of one attempt.
enum Attempt {
    /// The target is done with.
    Done(Box<Done>),
    /// Somebody else wrote at the same time.
    Again(Error),
}

impl Attempt {
    fn done(done: Done) -> Self {
        Attempt::Done(Box::new(done))
    }
}

/// A planned write and its basis.
struct Plan<'a> {
    live: Option<&'a Value>,
    created: bool,
}

impl Work<'_> {
    /// Applies one target, and records the outcome in its item.
    pub async fn apply(&self, mut item: Item, desired: &Desired) -> Done {
        let key = item.identity.object();
        let manager = manager(self.parent, &item);
        let content = digest(desired);
        item.origin = desired.origin.clone();
        let shared = &self.keeper.shared;
        if !self.dry_run {
            if self.is_settled(&item, desired, &manager, content) {
                return Done::kept(item, 0);
            }
            let index = shared.index.lock();
            let now = shared.now();
            if let Some(until) = index.is_fought_over(&key, now) {
                item.state.ready = Some(false);
                item.state.message = "another actor keeps reverting this object".to_owned();
                let wait = Duration::try_from(until.duration_since(now)).unwrap_or(SOON);
                return Done { fought_over: true, retry_after: Some(wait), ..Done::kept(item, 0) };
            }
        }
        let total = AtomicUsize::new(0);
        let outcome = retry_on_conflict(|_| async {
            let mut writes = 0;
            let attempt = self.attempt(&item, desired, &manager, content, &mut writes).await;
            total.fetch_add(writes, Ordering::Relaxed);
            match attempt {
                Attempt::Done(done) => Ok(*done),
                Attempt::Again(error) => Err(WriteError::Conflict(error)),
            }
        })
        .await;
        match outcome {
            Ok(done) => Done { writes: done.writes + total.into_inner(), ..done },
            Err(error) => self.request_failed(item, "applying object failed", &error),
        }
    }

    /// Returns whether the object is known to be as the target wants it, from an earlier apply or from a list.
    fn is_settled(&self, item: &Item, desired: &Desired, manager: &str, content: u64) -> bool {
        let key = item.identity.object();
        let mut index = self.keeper.shared.index.lock();
        let inherits = !item.state.created && index.rivals(&key, manager).handed_over;
        let is_known = item.state.ready == Some(true) && desired.condition.is_none() && !self.verify && !inherits;
        let settled = index.content(&key, manager);
        if !is_known || item.state.policy != Some(desired.policy) || !index.is_settled(&key, manager, settled) {
            return false;
        }
        if settled != content && settled == self.listed_digest(item, desired) {
            index.applied(&key, manager, content, item.state.created);
            return true;
        }
        settled == content
    }

    /// Returns the object of a target with its tracking.
    pub(crate) fn marked(&self, desired: &Desired, live: Option<&Value>, created: bool, others: Others) -> Value {
        let unreferenced =
            (!self.is_referenced(desired, live)).then(|| Parent { owner_reference: None, ..self.parent.clone() });
        let (mut object, parent) = (desired.object.clone(), unreferenced.as_ref().unwrap_or(self.parent));
        tracking::mark(&mut object, live, parent, created, desired.policy.protect, others);
        aliases::complete(&mut object);
        // The label would let a restored object pass for one that the permit's own parent has created.
        if !created && self.parent.family == Family::ResourcePermit {
            object.remove_at(&["metadata", "labels", ENDS_WITH_PERMIT]);
        }
        // After a restore, only this label leads to what a permit has merged into the object of a replication.
        let has_permit = |live: &Value| {
            live.label(tracking::APPLICATION) == Family::ResourcePermit.application()
                && (managed::other_permits(live, "").next().is_some() || displaced::lost_permits(live).next().is_some())
        };
        if parent.family == Family::Replications && live.is_some_and(has_permit) {
            object.remove_at(&["metadata", "labels", tracking::APPLICATION]);
        }
        // A child decides about its own data, also when its parent edits it.
        let is_child = || Identity::of(&object).is_some_and(|id| is_parent(&id.object()));
        if self.guard.rules.keeps_data && self.parent.family == Family::Replications && is_child() {
            object.set_at(&["metadata", "annotations", KEEP], "true".into());
        }
        // A template that reuses the live values renders no random ones again.
        if live.is_some_and(|live| live.annotation(GENERATED).is_some()) && desired.is_from_generator() {
            object.set_at(&["metadata", "annotations", GENERATED], "true".into());
        }
        object
    }

    /// Returns whether a target refers to its parent as its owner, as in Capsule. A foreground deletion of the parent then
    /// deletes it before any verdict, so it must be one that a rendering brings back.
    fn is_referenced(&self, desired: &Desired, live: Option<&Value>) -> bool {
        let rules = self.keeper.shared.prune_rules.lock();
        // An Application, a replication, a workload or the custom resource of an operator can gain data at any time.
        let is_data = |object: &Value| {
            let key = Identity::of(object).map(|id| id.object());
            key.is_some_and(|key| {
                is_parent(&key)
                    || may_own_claims(&key)
                    || rules.is_data(&key, object)
                    || has_marked_values(&key, object)
            })
        };
        rules.semantics < Semantics::V0_5
            && !self.guard.rules.keeps_data
            && desired.policy.deletion == Deletion::Remove
            && desired.condition.is_none()
            && !is_data(&desired.object)
            && !live.is_some_and(is_data)
    }

    /// Returns the patch that makes the tracking of an object follow its target without an apply, if it is the parent's.
    fn retrack(&self, target: Target<'_>, desired: &Desired, live: Option<&Value>) -> Option<Operations> {
        let key = target.item.identity.object();
        let family_protects =
            self.keeper.shared.index.lock().family_protects(&key, live?, target.manager, self.parent.family);
        let mut operations = plan::skip(live, target, desired.policy, family_protects)?;
        if desired.policy.deletion == Deletion::Remove && !self.is_referenced(desired, live) {
            operations.extend(tracking::remove_owner_reference(live?, self.parent));
        }
        // A condition also preserves a value whose source has changed since.
        let is_outlasting = desired.is_from_generator()
            && desired.condition.is_some()
            && target.item.state.created
            && secrets::replaced_key(&target.item.identity.kind, &desired.object, live?).is_some();
        if (is_outlasting || is_generated(&key, &desired.object)) && !is_generated(&key, live?) {
            tracking::add(live?, "annotations", GENERATED, "true", &mut operations);
        }
        Some(operations)
    }

    async fn attempt(
        &self,
        item: &Item,
        desired: &Desired,
        manager: &str,
        content: u64,
        writes: &mut usize,
    ) -> Attempt {
        let conditional = desired.condition.is_some();
        let live = match self.cluster.get(&item.identity).await {
            Ok(live) => live,
            Err(error) if conditional => {
                return Attempt::done(self.request_failed(item.clone(), "reading condition target", &error));
            }
            Err(error) => return Attempt::done(self.request_failed(item.clone(), "applying object failed", &error)),
        };
        let live = live.as_ref();
        if let Some(done) = self.hindrance(item, desired, live) {
            return Attempt::done(done);
        }
        let adopted = match self.adopt_field_manager(item, manager, live).await {
            Ok(adopted) => adopted,
            Err(error) => return Attempt::Again(error),
        };
        let live = adopted.as_ref().or(live);
        let key = item.identity.object();
        let rivals = self.keeper.shared.index.lock().rivals(&key, manager);
        let restored = live.and_then(|live| self.restored(item, live, rivals));
        let item = restored.as_ref().unwrap_or(item);
        let target = Target { item, manager, parent: self.parent };
        if let Some(condition) = &desired.condition {
            let Ok(is_met) = condition(live) else {
                let message = "ConditionEvaluationFailed: expression could not be evaluated";
                return Attempt::done(self.failed(item.clone(), message));
            };
            let inheritance = live.filter(|_| !is_met).and_then(|it| self.inheritance(target, desired, it, rivals));
            let mut anticipated = item.clone();
            if (is_met || inheritance.is_some()) && !self.dry_run && anticipated.state.anticipate(desired.policy) {
                return Attempt::done(Done { needs_record: true, ..Done::kept(anticipated, 0) });
            }
            if let Some((inheritance, live)) = inheritance.zip(live) {
                *writes += 1;
                return Attempt::done(match self.inherit(inheritance, target, desired, live).await {
                    Ok((item, live)) => {
                        self.skip(Target { item: &item, ..target }, desired, Some(&live), rivals, writes).await
                    }
                    Err(error) => self.tracking_failed(item.clone(), "taking over the object failed", &error),
                });
            }
            if !is_met {
                return Attempt::done(self.skip(target, desired, live, rivals, writes).await);
            }
        }
        let protector =
            live.and_then(|live| self.keeper.shared.index.lock().privileged_protector(&key, live, &self.parent.key));
        if let Some(protector) = protector {
            let message = format!("conflict: object ({}) is protected by {protector}", item.identity);
            return Attempt::done(self.failed(item.clone(), &message));
        }
        let created = match plan::adopt(live, target, self.creation(target, desired, live), rivals) {
            Ok(created) => created,
            Err(message) => return Attempt::done(self.failed(item.clone(), &message)),
        };
        if let Some(key) = live.and_then(|live| self.unrestorable_key(target, desired, live)) {
            let message = format!(
                "key {key} of the Secret could not be restored at expiry; use another key, or deletion: Orphan"
            );
            return Attempt::done(self.failed(item.clone(), &message));
        }
        match self.scaling_obstacle(target, desired, live).await {
            Ok(None) => {}
            Ok(Some(done)) => return Attempt::done(done),
            Err(error) => return Attempt::done(self.request_failed(item.clone(), "reading claims failed", &error)),
        }
        let plan = Plan { live, created };
        let written = match self.write(target, desired, &plan, rivals).await {
            Ok(written) => written,
            Err(error) if cluster::is_namespace_gone(&error) => return Attempt::done(Done::dropped(0)),
            // A conditional target is evaluated again from the start in the next run.
            Err(error) if error.is_conflict() && FieldConflict::read(&error).is_empty() && !conditional => {
                return Attempt::Again(error);
            }
            Err(error) if live.is_none() && !FieldConflict::read(&error).is_empty() => {
                return Attempt::Again(error);
            }
            Err(error) if error.is_invalid() && created && !conditional && !self.dry_run => {
                return self.replace_copy(target, desired, live, error).await;
            }
            Err(error) => return Attempt::done(self.request_failed(item.clone(), "applying object failed", &error)),
        };
        let is_changed = live.is_none_or(|live| is_written(live, &written));
        *writes += usize::from(is_changed);
        if desired.policy.force && is_changed {
            self.displace_others(&key, manager, true);
        }
        if live.is_none() && !managed::is_sole(&written, manager) {
            return self.lost_race(target, desired, &written, writes).await;
        }
        let done = self.applied(target, desired, &plan, written, content, writes).await;
        let inherited = rivals.handed_over && !item.state.created && !self.dry_run;
        Attempt::done(Done { inherited, ..done })
    }

    /// Returns a key of a Secret that a permit would replace for good, because no record has the earlier values of Secrets.
    fn unrestorable_key<'a>(&self, target: Target<'_>, desired: &Desired, live: &'a Value) -> Option<&'a str> {
        let is_temporary = self.parent.family == Family::ResourcePermit && desired.policy.deletion == Deletion::Remove;
        // Release 0.4 removes such a key at the end, but the built-in types require theirs.
        let is_refused =
            self.guard.rules.is_strict() || live.str_at(&["type"]).is_some_and(|it| it.starts_with("kubernetes.io/"));
        let is_checked = is_temporary && is_refused && managed::applied(live, target.manager).is_none();
        is_checked.then(|| secrets::replaced_key(&target.item.identity.kind, &desired.object, live)).flatten()
    }

    /// Deletes a copy or a restored binding that no update can correct, so that the next attempt creates it. `error` has rejected
    /// the update. Other objects from templates are never replaced, because they may hold the only instance of a random value.
    async fn replace_copy(&self, target: Target<'_>, desired: &Desired, live: Option<&Value>, error: Error) -> Attempt {
        let (item, id) = (target.item, &target.item.identity);
        let failed = |action, error: &Error| Attempt::done(self.request_failed(item.clone(), action, error));
        let is_frozen = |live: &&Value| {
            live.get("immutable") == Some(&Value::Bool(true)) || live.get("type") != desired.object.get("type")
        };
        let is_copy = desired.origin == REPLICA
            && id.kind.group.is_empty()
            && matches!(id.kind.kind.as_str(), "Secret" | "ConfigMap");
        let is_replaced = |live: &&Value| {
            is_copy && is_frozen(live) && managed::is_sole(live, target.manager)
                || restore::has_former_role(live, &desired.object)
        };
        let Some(live) = live.filter(is_replaced) else {
            return failed("applying object failed", &error);
        };
        // Only a create that passes validation and admission gets as far as the name.
        let params = WriteParams { dry_run: true, ..WriteParams::default() };
        if let Some(error) =
            self.cluster.create(id, &desired.object, &params).await.err().filter(|it| !it.is_already_exists())
        {
            return failed("replacing immutable object failed", &error);
        }
        match self.delete(id, live, Clearance::TO_REPLACE).await {
            Err(error) if !runtime::internal::controller::is_race(&error) => {
                failed("replacing immutable object failed", &error)
            }
            _ => Attempt::Again(error),
        }
    }

    /// Returns the effective creation policy: `Owner` may share an object that a peer created, and may complete an apply
    /// that was not recorded. A restricted parent may not do the latter for an object that limits its tenant.
    fn creation(&self, target: Target<'_>, desired: &Desired, live: Option<&Value>) -> Creation {
        let key = target.item.identity.object();
        let is_limit = key.group.is_empty() && matches!(key.kind.as_str(), "ResourceQuota" | "LimitRange");
        let is_unrecorded = live.is_some_and(|live| plan::is_unrecorded(live, target))
            && !(is_limit && self.keeper.is_restricted(&self.parent.key));
        let index = self.keeper.shared.index.lock();
        let is_shared = live.is_some_and(|live| index.is_created_by_peer(&key, live, &self.parent.key, target.manager));
        match is_shared || is_unrecorded {
            true => Creation::Merge,
            false => desired.policy.creation,
        }
    }

    /// Returns why a backup may still bring the object of an item, or its claims.
    pub(crate) fn restoring(&self, item: &Item) -> Option<Restoring> {
        self.restored_by?(&item.identity)
    }

    /// Returns the reason, other than an error, why the target cannot be applied.
    fn hindrance(&self, item: &Item, desired: &Desired, live: Option<&Value>) -> Option<Done> {
        let live_version = live.map_or("", |live| live.meta_str("resourceVersion"));
        if desired.rendered_from.as_ref().is_some_and(|version| version != live_version) {
            let outdated = self.failed(item.clone(), "the object changed since it was read for the template");
            return Some(Done { retry_after: Some(self.retry_delay(item)), ..outdated });
        }
        // A permit would become the creator, and would delete the object at its expiry even if the owner has applied it again.
        let was_adopted = item.state.last_apply.is_some() && !item.state.created;
        if live.is_none() && was_adopted && self.parent.family == Family::ResourcePermit {
            return Some(
                self.failed(item.clone(), "the adopted object was deleted; waiting for its owner to create it again"),
            );
        }
        // An object without the parent's fields may belong to the next tenant of its namespace.
        let is_foreign = |live| managed::applied(live, &manager(self.parent, item)).is_none();
        if let Some(restoring) = self.restoring(item)
            && live.is_none_or(|live| matches!(restoring, Restoring::Reassigned(_)) && is_foreign(live))
        {
            // The object can arrive and lose its place before the next attempt. Without a policy, it would then be orphaned.
            let mut item = item.clone();
            item.state.anticipate(desired.policy);
            let item = &item;
            let wait = |why: &dyn std::fmt::Display| {
                let waiting = self.failed(item.clone(), &format!("waiting for the object, because {why}"));
                Some(Done { retry_after: Some(self.retry_delay(item)), ..waiting })
            };
            let end = match restoring {
                Restoring::Until(end) => end,
                Restoring::WithoutNamespace => return Some(Done::dropped(0)),
                Restoring::Reassigned(why) => return wait(&why),
                Restoring::Incomplete(why) => return wait(&why),
            };
            let message = format!(
                "waiting until {end} for the object to be restored from a backup; {}",
                crate::skip::instructions(&item.identity.namespace)
            );
            let is_brief = end.duration_since(self.keeper.shared.now()) <= restore::PATIENCE;
            let delay = if is_brief { SOON } else { self.retry_delay(item) };
            return Some(Done { retry_after: Some(delay), ..self.failed(item.clone(), &message) });
        }
        live?.at(&["metadata", "deletionTimestamp"])?;
        if (item.identity.kind.group.as_str(), item.identity.kind.kind.as_str()) == ("", "Namespace") {
            return Some(Done::dropped(0));
        }
        let waiting = self.failed(item.clone(), plan::DELETING);
        Some(Done { retry_after: Some(SOON), ..waiting })
    }

    /// Server-side apply, with force where the policy or the nature of the conflict allows it.
    async fn write(
        &self,
        target: Target<'_>,
        desired: &Desired,
        plan: &Plan<'_>,
        rivals: Rivals,
    ) -> Result<Value, Error> {
        let Target { item, manager, .. } = target;
        let key = item.identity.object();
        // After a crash, the creator's inventory may not record the creation. Sharing the provenance label anyway
        // keeps it on the object until the last parent leaves, which then deletes the object.
        let is_shared =
            plan.live.is_some_and(|live| self.keeper.shared.index.lock().is_created_by_other(&key, live, manager));
        let others = Others { created: rivals.created || rivals.handed_over || is_shared };
        let mut object = self.marked(desired, plan.live, plan.created, others);
        secrets::encode(&item.identity.kind, &mut object, plan.live);
        applied_keys::record(&mut object, plan.live, manager);
        if !item.identity.namespace.is_empty() {
            object.set_at(&["metadata", "namespace"], item.identity.namespace.clone().into());
        }
        // A creator that orphans the object removes the `created-by` label, which another parent must not restore.
        let shares_provenance = !plan.created && others.created;
        let depends_on_live = desired.condition.is_some() || desired.rendered_from.is_some() || shares_provenance;
        if let Some(live) = plan.live.filter(|_| depends_on_live || !plan.created) {
            object.set_at(&["metadata", "uid"], live.meta_str("uid").into());
            if depends_on_live {
                object.set_at(&["metadata", "resourceVersion"], live.meta_str("resourceVersion").into());
            }
        }
        // If the object is believed absent, never force: another client may have created it meanwhile.
        let force = desired.policy.force && plan.live.is_some();
        let is_merged_by_permit = !plan.created && self.parent.family == Family::ResourcePermit;
        if let Some(live) = plan.live.filter(|live| is_merged_by_permit && (force || displaced::is_namespace(live))) {
            let trial = Patch::Apply { object: object.clone(), manager: manager.to_owned(), force };
            let params = PatchParams { dry_run: true, ..PatchParams::default() };
            displaced::record(&mut object, live, &self.cluster.patch(&item.identity, &trial, &params).await?, manager);
        }
        let params = PatchParams { dry_run: self.dry_run, ..PatchParams::default() };
        let mut apply = Patch::Apply { object, manager: manager.to_owned(), force };
        self.noting(&item.identity, async {
            let first = self.cluster.patch(&item.identity, &apply, &params).await;
            let (Err(error), Some(live)) = (&first, plan.live) else { return first };
            let is_leaving = |manager: &str| self.keeper.shared.index.lock().is_leaving(&key, manager);
            if force {
                self.displace_others(&key, manager, false);
                return first;
            }
            let conflicts = FieldConflict::read(error);
            if !plan::is_drift(live, plan.created, &conflicts, is_leaving) {
                return first;
            }
            if let Patch::Apply { force, .. } = &mut apply {
                *force = true;
            }
            let forced = self.cluster.patch(&item.identity, &apply, &params).await;
            self.displace_others(&key, manager, forced.is_ok());
            forced
        })
        .await
    }

    /// Makes the other parents verify an object after a write that may have taken their fields. If that has failed, it may still have been stored, but
    /// a notification would make two failing parents retry each other without a pause.
    pub(crate) fn displace_others(&self, key: &ObjectKey, manager: &str, has_succeeded: bool) {
        if !self.dry_run {
            self.keeper.shared.index.lock().displace_others(key, manager, has_succeeded);
            self.keeper.shared.drifted.notify_one();
        }
    }

    /// Handles an object that was believed absent but that another client created concurrently. It now has the fields
    /// of both.
    async fn lost_race(&self, target: Target<'_>, desired: &Desired, written: &Value, writes: &mut usize) -> Attempt {
        let item = target.item.clone();
        // Also withdraw the creator mark, because another client created the object. Timestamps have a resolution of
        // one second and cannot show that.
        if let Err(error) = self.take_fields(target, written).await {
            return Attempt::done(self.request_failed(item, "applying object failed", &error));
        }
        *writes += 1;
        if self.creation(target, desired, Some(written)) == Creation::Merge {
            let error = Error::Content(format!("{} was created concurrently by another actor", item.identity));
            return Attempt::Again(error);
        }
        let message = format!("object ({}) exists and {TAKEN}", item.identity);
        Attempt::done(self.failed(item, &message))
    }

    async fn applied(
        &self,
        target: Target<'_>,
        desired: &Desired,
        plan: &Plan<'_>,
        written: Value,
        content: u64,
        writes: &mut usize,
    ) -> Done {
        let Target { manager, .. } = target;
        let mut item = target.item.clone();
        let shared = &self.keeper.shared;
        let now = shared.now();
        // A restored object has no time until an apply changes it.
        let time = managed::last_apply(&written, manager).map(Into::into).or(item.state.last_apply.take());
        let time = time.unwrap_or_else(|| seconds(now));
        item.state.created = plan.created;
        item.state.last_apply = Some(time);
        if self.dry_run {
            return Done::kept(item, 0);
        }
        let key = item.identity.object();
        {
            let mut index = shared.index.lock();
            let was_repair =
                index.content(&key, manager) == content && plan.live.is_none_or(|live| is_written(live, &written));
            if was_repair {
                index.repaired(&key, now);
            }
            index.applied(&key, manager, content, plan.created);
        }
        // An apply does not remove metadata that was patched in while a condition was false.
        let mut leftovers = tracking::forget_legacy(&written);
        leftovers.extend(self.retrack(target, desired, Some(&written)).unwrap_or_default());
        if !leftovers.is_empty() {
            *writes += 1;
            if let Err(error) = self.patch_tracking(&item.identity, leftovers).await {
                return self.tracking_failed(item, "applying managed metadata failed", &error);
            }
        }
        item.state.ready = Some(true);
        item.state.message = String::new();
        item.state.policy = Some(desired.policy);
        Done::kept(item, 0)
    }

    /// Handles a false condition. The content is unchanged, but the policy still applies to an object of the parent.
    async fn skip(
        &self,
        target: Target<'_>,
        desired: &Desired,
        live: Option<&Value>,
        rivals: Rivals,
        writes: &mut usize,
    ) -> Done {
        let mut item = target.item.clone();
        let is_ours = live.is_some_and(|live| managed::applied(live, target.manager).is_some());
        if let Some(message) = self.future_conflict(target, desired, live.filter(|_| is_ours), rivals) {
            return self.failed(item, &message);
        }
        let inherited = rivals.handed_over && is_ours && !item.state.created && !self.dry_run;
        // No later apply may ever record a write whose result was lost, because the condition can stay false.
        let may_lack_record = is_ours && item.state.last_apply.is_none() && !self.dry_run;
        if let Some(live) = live.filter(|_| inherited || may_lack_record) {
            item.state.created |= plan::is_created(live, target, rivals);
            if item.state.created || plan::is_unrecorded(live, target) {
                item.state.last_apply.get_or_insert_with(|| seconds(self.keeper.shared.now()));
            }
        }
        let key = item.identity.object();
        if !self.dry_run {
            let is_new_creator = item.state.created && !target.item.state.created;
            self.keeper.shared.index.lock().skipped(&key, target.manager, is_new_creator);
        }
        if let Some(operations) = self.retrack(target, desired, live) {
            if !operations.is_empty() {
                *writes += 1;
                if let Err(error) = self.patch_tracking(&item.identity, operations).await {
                    return self.tracking_failed(item, "reconciling skipped target policy", &error);
                }
            }
            item.state.policy = Some(desired.policy);
        }
        item.state.ready = Some(true);
        item.state.message = "ConditionNotMet: apply skipped".to_owned();
        if !is_ours && live.is_some_and(|live| managed::has_keeper_entry(live) && live.label(MANAGED_BY).is_none()) {
            item.state.message += "; the object was orphaned, and is not protected unless policy.creation is Merge";
        }
        Done { inherited, ..Done::kept(item, 0) }
    }

    /// Returns why a skipped target cannot be applied once its condition is true. `live` has fields of this manager, so an
    /// earlier parent of the same name orphaned it.
    fn future_conflict(
        &self,
        target: Target<'_>,
        desired: &Desired,
        live: Option<&Value>,
        rivals: Rivals,
    ) -> Option<String> {
        let message = plan::adopt(live, target, self.creation(target, desired, live), rivals).err()?;
        // A condition such as `object == null` is false for any object, and never leads to an apply.
        let is_create_only = desired.condition.as_ref()?(Some(&object::Map::new().into())) == Ok(false);
        (!is_create_only).then(|| format!("{message}; set policy.creation to Merge to manage it again"))
    }

    /// Changes nothing but tracking.
    pub(crate) async fn patch_tracking(&self, id: &Identity, operations: Operations) -> Result<Value, Error> {
        let params =
            PatchParams { field_manager: LIFECYCLE_MANAGER.into(), dry_run: self.dry_run, ..PatchParams::default() };
        self.noting(id, self.cluster.patch(id, &Patch::Json(operations.into()), &params)).await
    }

    /// Removes all fields that the parent alone owns.
    pub(crate) async fn take_fields(&self, target: Target<'_>, live: &Value) -> Result<Value, Error> {
        // The recorded version may no longer be served.
        let id = &Identity::of(live).unwrap_or_else(|| target.item.identity.clone());
        let params = PatchParams { dry_run: self.dry_run, ..PatchParams::default() };
        self.noting(id, removal::withdraw(self.cluster, id, live, target.manager, None, &params)).await
    }

    /// Deletes the object if it still is the one that was looked at.
    pub(crate) async fn delete(&self, id: &Identity, live: &Value, clearance: Clearance) -> Result<Deleted, Error> {
        let uid = live.meta_str("uid");
        let params =
            DeleteParams { dry_run: self.dry_run, ..delete_if_unchanged(uid, live.meta_str("resourceVersion")) };
        removal::delete(self.cluster, id, uid, clearance, params).await
    }

    /// Makes a write, so that the watch's event of it is not taken for somebody else's.
    pub(crate) async fn noting(
        &self,
        id: &Identity,
        write: impl Future<Output = Result<Value, Error>> + Send,
    ) -> Result<Value, Error> {
        if self.dry_run {
            return write.await;
        }
        let written = self.keeper.noting(id, async { write.await.map(Some) }).await?;
        Ok(written.unwrap_or_default())
    }

    /// Marks an item as failed. After a transient error, the run is repeated before the next resync.
    pub(crate) fn request_failed(&self, item: Item, action: &str, error: &Error) -> Done {
        let retry_after = is_transient(error).then(|| self.retry_delay(&item));
        Done { retry_after, ..self.failed(item, &format!("{action}: {error}")) }
    }

    /// Marks an item as failed in [`Work::patch_tracking`], which the server rejects as Invalid after a concurrent write.
    fn tracking_failed(&self, item: Item, action: &str, error: &Error) -> Done {
        let retry_after = (error.is_invalid() || is_transient(error)).then(|| self.retry_delay(&item));
        Done { retry_after, ..self.failed(item, &format!("{action}: {error}")) }
    }

    pub(crate) fn retry_delay(&self, item: &Item) -> Duration {
        self.keeper.shared.outages.lock().failed(&self.parent.key, &item.identity)
    }

    pub(crate) fn failed(&self, mut item: Item, message: &str) -> Done {
        item.state.ready = Some(false);
        item.state.message = message.to_owned();
        Done::kept(item, 0)
    }
}

/// Whether a write changed the object.
fn is_written(before: &Value, after: &Value) -> bool {
    before.meta_str("resourceVersion") != after.meta_str("resourceVersion")
}

/// A time as objects carry it.
pub(crate) fn seconds(time: jiff::Timestamp) -> compact_str::CompactString {
    let whole = time.saturating_sub(SignedDuration::from_nanos(i64::from(time.subsec_nanosecond()))).unwrap_or(time);
    whole.to_string().into()
}
