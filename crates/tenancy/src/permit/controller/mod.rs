//! The controller of ResourcePermit.

mod prepare;
mod proof;
mod sealing;
mod status;
mod targets;

use super::approval;
use super::deadline::{self, deadline, time};
use super::record::{phase, reason_by};
use crate::api::labels::{FINALIZER, ORIGINAL_UID, REQUESTED_IN};
use crate::api::permit::{Actor, Failure, Permit, Phase, Stage, Transition};
use crate::index::{TENANT_LABEL, is_terminating};
use crate::resources::boundary;
use crate::resources::identity::Account;
use crate::resources::principal::Principal;
use crate::shared::Shared;
use client::{Cache, DeleteParams, Queue};
use jiff::Timestamp;
use keeper::internal::prune::is_managed;
use keeper::{Extent, Family, Naming, Parent};
use object::{Map, Value, map};
use parking_lot::Mutex;
use runtime::internal::controller::{Controller, Error, Handle};
use runtime::internal::typed;
use runtime::status::{is_deleted, rfc3339};
use std::sync::Arc;
use std::time::Duration;
pub(crate) use targets::stored_items;
use targets::{problems, withdrawn};

/// The prefix of the keys of permits in the keeper.
pub(crate) const PREFIX: &str = "permit/";
const MOVED: &str = "its namespace has moved to another tenant; request a new permit";
/// The message of a permit that expires because its UID has changed.
const RESTORED: &str = "the permit was restored or copied, and may have been revoked since; request a new one";
/// The longest message about a problem, in characters.
const LONGEST_MESSAGE: usize = 4096;
/// The delay before a release is repeated.
const SOON: Duration = Duration::from_secs(2);
/// The delay before a permit with a problem is reconciled again.
const LATER: Duration = Duration::from_secs(60);

pub(crate) struct Permits {
    shared: Arc<Shared>,
    queue: Queue,
}

/// The reason why a stage was not completed.
enum Trouble {
    /// The problem may be solved without an edit of the permit, which stays in its phase.
    Wait { reason: &'static str, message: String, retry: Option<Duration> },
    /// The permit fails, and needs a manual retry.
    Fail { reason: &'static str, message: String },
    /// The reconciliation is repeated.
    Error(Error),
}

impl Trouble {
    fn wait(reason: &'static str, message: String) -> Self {
        Trouble::Wait { reason, message, retry: None }
    }

    fn unapplied(message: impl Into<String>) -> Self {
        Trouble::Fail { reason: "ResourceApplyFailed", message: message.into() }
    }
}

impl<E: Into<Error>> From<E> for Trouble {
    fn from(error: E) -> Self {
        Trouble::Error(error.into())
    }
}

impl Controller for Permits {
    const NAME: &'static str = "permits";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.shared.permits]
    }

    /// [`Permits::new`] has scheduled the deadline.
    fn can_wait(&self, object: &Value) -> bool {
        let is_due = |permit: Permit| deadline(&permit).is_some_and(|deadline| deadline <= self.shared.now());
        matches!(phase(object), Phase::Requested | Phase::Active | Phase::Denied | Phase::Failed)
            && !is_deleted(object)
            && !typed::read(object).is_ok_and(is_due)
    }

    async fn reconcile(&self, handle: &Handle, (): &mut ()) -> Result<Option<Duration>, Error> {
        if let Some(delay) = self.shared.await_lists() {
            return Ok(Some(delay));
        }
        let result = self.step(handle).await;
        // The backoff after errors must not postpone the deletion of targets.
        if result.is_err()
            && let Ok(permit) = typed::read::<Permit>(&handle.latest())
            && !permit.status.processed_items.is_empty()
        {
            self.queue.after(handle.key(), self.remaining(&permit).unwrap_or(SOON));
        }
        result
    }

    fn forget(&self, key: &str) {
        let key = format!("{PREFIX}{key}");
        self.shared.acts_as(&key, &Principal::Manager);
        self.shared.keeper.forget(&key);
    }
}

impl Permits {
    /// Creates the controller, passes the inventories to the keeper, and schedules the deadlines.
    pub fn new(shared: Arc<Shared>, queue: Queue) -> Self {
        let controller = Permits { shared, queue };
        for object in controller.shared.permits.list() {
            let (keeper, parent) = (&controller.shared.keeper, parent(&object));
            let permit: Permit = typed::read(&object).unwrap_or_default();
            keeper.set_restricted(&parent.key, boundary::is_restricted(&object));
            keeper.load(&parent, &targets::stored_items(&permit));
            keeper.expect(&parent.key);
            if let Some(remaining) = controller.remaining(&permit) {
                controller.queue.after(client::cache::key(&object), remaining);
            }
        }
        controller
    }

    /// Returns the time until a deadline that has not passed.
    fn remaining(&self, permit: &Permit) -> Option<Duration> {
        until(self.shared.now(), deadline(permit)?)
    }

    async fn step(&self, handle: &Handle) -> Result<Option<Duration>, Error> {
        // A cached permit may have expired since, so nothing is granted on its word.
        let object = handle.confirm().await?;
        let permit: Permit = typed::read(&object).map_err(Error::permanent)?;
        let is_restored = is_restored(&object, &permit);
        let tenancy = &self.shared.tenancy;
        if matches!(permit.status.phase, Phase::Approved | Phase::Retrying) {
            tenancy.catch_up(&tenancy.namespaces, object.namespace()).await?;
        }
        let tenant = tenancy.tenant_of(object.namespace());
        let has_moved = object.annotation(REQUESTED_IN).zip(tenant.as_deref()).is_some_and(|(then, now)| then != now);
        // Admission has not recorded the tenant of a permit that is older than its namespace's, or from an earlier release.
        let origin = |latest: &Value| {
            let mut missing = map! { ORIGINAL_UID => permit.metadata.uid.as_str(), REQUESTED_IN => tenant.as_deref() };
            missing.retain(|key, value| !value.is_null() && latest.annotation(key).is_none());
            (!missing.is_empty() && !is_deleted(latest))
                .then(|| map! { "metadata" => map! { "annotations" => missing } }.into())
        };
        handle.patch(origin).await?;
        let (transitions, now) = (Mutex::new(permit.status.transitions.clone()), self.shared.now());
        let step = Step { shared: &self.shared, handle, object: &object, permit: &permit, transitions, now };
        if is_deleted(&object) || permit.status.phase == Phase::Expired {
            return step.end().await;
        }
        let deadline = deadline(&permit);
        let is_due = deadline.is_some_and(|deadline| deadline <= now);
        let withdrawal = if is_due || is_restored || has_moved { None } else { Box::pin(step.withdraw()).await? };
        if withdrawal == Some(Duration::ZERO) {
            return Ok(withdrawal);
        }
        let again = match permit.status.phase {
            _ if is_due => step.expire("").await.map(|()| None),
            Phase::New => step.created().await.map(|()| None),
            _ if is_restored => step.expire(RESTORED).await.map(|()| None),
            _ if has_moved => step.expire(MOVED).await.map(|()| None),
            Phase::Created | Phase::Approved | Phase::Retrying => step.run_stage().await,
            Phase::Active => step.heal().await,
            waiting => step.set_status(step.conditions_of(waiting)).await.map(|()| None),
        }?;
        if phase(&handle.latest()) != permit.status.phase {
            return Ok(Some(Duration::ZERO));
        }
        let remaining = deadline.map(|deadline| until(self.shared.now(), deadline).unwrap_or_default());
        Ok(again.into_iter().chain(withdrawal).chain(remaining).min())
    }
}

/// Queues the permits of a namespace whose tenant changes or whose deletion begins, and those of the tenant that it has had.
pub(crate) fn follow_namespaces(shared: &Arc<Shared>, queue: &Queue) {
    let (weak, queue) = (Arc::downgrade(shared), queue.clone());
    shared.tenancy.namespaces.subscribe(move |change| {
        let [old, new] = [&change.old, &change.new].map(|it| it.as_ref().and_then(|it| it.label(TENANT_LABEL)));
        let [was_ending, is_ending] = [&change.old, &change.new].map(|it| it.as_deref().is_some_and(is_terminating));
        let is_changed = old != new || is_ending && !was_ending;
        let Some(shared) = weak.upgrade().filter(|_| is_changed && change.new.is_some()) else { return };
        let remaining = old.map(|former| shared.tenancy.all_namespaces(former)).unwrap_or_default();
        for namespace in remaining.iter().map(|it| it.name()).chain([change.object().name()]) {
            shared.permits.in_namespace(namespace).iter().for_each(|permit| queue.add(client::cache::key(permit)));
        }
    });
}

/// One reconciliation of a permit.
struct Step<'a> {
    shared: &'a Shared,
    handle: &'a Handle,
    /// The permit as it was read from the server, and its parsed form.
    object: &'a Value,
    permit: &'a Permit,
    /// The stored transitions.
    transitions: Mutex<Vec<Transition>>,
    now: Timestamp,
}

impl Step<'_> {
    async fn created(&self) -> Result<(), Error> {
        let actor = Actor { groups: Vec::new(), ..self.permit.spec.requester.clone() };
        let first = self.transition(Phase::Created, &reason_by("Created", &typed::write(&actor)), "");
        let timestamp = rfc3339(time(&self.permit.metadata.creation_timestamp).unwrap_or(self.now));
        self.advance(vec![Transition { actor, timestamp, ..first }], Map::new()).await
    }

    /// Runs the preflight or the activation, and records a problem in the status.
    async fn run_stage(&self) -> Result<Option<Duration>, Error> {
        let (stage, mut fields) = (self.permit.status.stage(), Map::new());
        let (result, retry_phase) = match stage {
            Stage::Preflight => (self.prepare(&mut fields).await, Phase::Requested),
            Stage::Activation => (self.activate().await, Phase::Approved),
        };
        let short = |message: String| message.chars().take(LONGEST_MESSAGE).collect::<String>();
        match result {
            Ok(again) => Ok(again),
            Err(Trouble::Error(error)) => Err(error),
            Err(Trouble::Wait { reason, message, retry }) => {
                let message = short(message);
                if self.permit.status.ready().is_none_or(|known| known.message != message) {
                    self.shared.warn(self.object, reason, &message);
                }
                let fields = fields.into_iter().chain(self.conditions(Some(false), reason, &message)).collect();
                self.set_status(fields).await.map(|()| retry.or(Some(LATER)))
            }
            Err(Trouble::Fail { reason, message }) => {
                let failure = Failure { stage, retry_phase, reason: reason.to_owned(), message: short(message) };
                fields.insert("failure", typed::write(&failure));
                self.advance(vec![self.transition(Phase::Failed, reason, &failure.message)], fields)
                    .await
                    .map(|()| None)
            }
        }
    }

    /// Applies the snapshot, if the approval still holds.
    async fn activate(&self) -> Result<Option<Duration>, Trouble> {
        let (status, request) = (&self.permit.status, &self.permit.status.request);
        let mut transitions = Vec::new();
        match status.phase {
            Phase::Approved => self.set_status(self.conditions_of(Phase::Approved)).await?,
            _ => transitions.push(self.transition(Phase::Approved, "RetrySucceeded", "")),
        }
        if let Some(wait) = time(&request.start_time).and_then(|start| until(self.now, start)) {
            self.handle.set_finalizer(FINALIZER, true).await?;
            return Ok(Some(wait));
        }
        let is_system = |reviewer: &Value| typed::read(reviewer).is_ok_and(|actor: Actor| actor.kind == "System");
        let reviewer = status.review.reviewer.as_deref().filter(|reviewer| !is_system(reviewer));
        approval::check_rules(&request.approvals, self.object, reviewer)
            .map_err(|message| Trouble::Fail { reason: "ApprovalInvalid", message })?;
        // A repeated activation does not extend the time for which targets exist.
        let start = deadline::activation_start(self.permit).unwrap_or(self.now);
        let end = deadline::after(&request.duration, start);
        self.verdict(&self.apply(end, Extent::Whole).await?)?;
        let fields = map! {
            "active" => map! { "from" => rfc3339(start), "until" => end.map(rfc3339) },
            "keepUntil" => end.and_then(|end| deadline::after(&request.keep_for, end)).map(rfc3339),
            "failure" => Value::Null,
        };
        transitions.push(self.transition(Phase::Active, "ActivatedBySystem", ""));
        Ok(self.advance(transitions, fields).await.map(|()| None)?)
    }

    /// Corrects drift of the objects of an active permit.
    async fn heal(&self) -> Result<Option<Duration>, Error> {
        let (problem, retry) = match self.apply(deadline(self.permit), Extent::Part).await {
            Ok(outcome) => (problems(&outcome).or_else(|| withdrawn(self.permit, &outcome)), outcome.retry_after),
            Err(Trouble::Wait { message, .. } | Trouble::Fail { message, .. }) => (Some(message), None),
            Err(Trouble::Error(error)) => return Err(error),
        };
        if !self.permit.status.processed_items.is_empty() {
            self.handle.set_finalizer(FINALIZER, true).await?;
        }
        match problem {
            None => self.set_status(self.conditions_of(Phase::Active)).await.map(|()| retry),
            Some(it) => {
                self.set_status(self.conditions(Some(false), "Failed", &it)).await.map(|()| retry.or(Some(LATER)))
            }
        }
    }

    /// Expires a permit whose deadline has passed, or for the reason in `message`.
    async fn expire(&self, message: &str) -> Result<(), Error> {
        let result = self.advance(vec![self.transition(Phase::Expired, "ExpiredBySystem", message)], Map::new()).await;
        if result.is_err() {
            // The inventory stays as it is, because the deadline of an unfinished activation depends on it.
            self.release().await?;
        }
        result
    }

    /// Releases the targets of an expired or deleted permit, retains it for `keepFor`, and then deletes it.
    async fn end(&self) -> Result<Option<Duration>, Error> {
        let status = &self.permit.status;
        if !status.processed_items.is_empty() {
            let outcome = self.release().await?;
            self.set_inventory(&outcome.items).await?;
            if !outcome.items.is_empty() {
                let problem = problems(&outcome).map(|message| self.conditions(Some(false), "Failed", &message));
                self.set_status(problem.unwrap_or_default()).await?;
                return Ok(Some(outcome.retry_after.unwrap_or(SOON)));
            }
        }
        if status.phase == Phase::Expired {
            let expired = status.expiry().and_then(|expiry| time(&expiry.timestamp)).unwrap_or(self.now);
            let keep = time(&status.keep_until).or_else(|| deadline::after(&status.request.keep_for, expired));
            let mut fields = self.conditions_of(Phase::Expired);
            fields.insert("keepUntil", keep.map(rfc3339));
            self.set_status(fields).await?;
            let has_home =
                self.shared.tenancy.namespace(self.object.namespace()).is_some_and(|it| !is_terminating(&it));
            if let Some(wait) = keep.and_then(|keep| until(self.now, keep)).filter(|_| has_home) {
                return Ok(Some(wait));
            }
        }
        self.handle.set_finalizer(FINALIZER, false).await?;
        self.shared.keeper.forget(&parent(self.object).key);
        // Its parent would request it again, although it may have been revoked.
        let is_retained = is_restored(self.object, self.permit) && is_managed(self.object);
        if !is_deleted(self.object) && !is_retained {
            self.handle.delete(DeleteParams::default()).await?;
        }
        Ok(None)
    }
}

/// Returns whether a permit has had a life under another UID. Only its metadata can show that, because a backup has no status.
fn is_restored(object: &Value, permit: &Permit) -> bool {
    object.annotation(ORIGINAL_UID).is_some_and(|uid| uid != permit.metadata.uid)
}

/// Returns the time from `now` to `then`, if that is positive.
fn until(now: Timestamp, then: Timestamp) -> Option<Duration> {
    Duration::try_from(then.duration_since(now)).ok().filter(|length| !length.is_zero())
}

/// Describes a permit to the keeper.
fn parent(permit: &Value) -> Parent {
    Parent {
        key: format!("{PREFIX}{}", client::cache::key(permit)).into(),
        family: Family::ResourcePermit,
        naming: Naming::permit(permit.meta_str("uid"), permit.namespace(), permit.name()),
        owner_reference: None,
        service_account: Account::recorded(permit).map(|account| account.user()),
        prune_without_policy: true,
    }
}
