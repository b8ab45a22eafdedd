//! The controller of ResourcePermit: the whole life of a permit.

mod prepare;
mod sealing;
mod writer;

use super::deadline::{self, deadline};
use super::record::{self, Transition, phase, system, with_transitions};
use super::{Actor, Phase, approval};
use crate::api::{PERMIT_TEMPLATES, PERMITS};
use crate::index::is_terminating;
use crate::replication::{is_global, spare};
use crate::resources::block;
use crate::resources::condition::{ApplyCondition, Mode};
use crate::resources::executor::Executor;
use crate::resources::identity::Account;
use crate::resources::{boundary, inventory};
use crate::shared::Shared;
use crate::tenant::identity;
use client::events::{EventType, Marks};
use client::{DeleteParams, Error, Queue};
use jiff::Timestamp;
use keeper::{Desired, Extent, Family, Item, Naming, Outcome, Parent, Policy, Run};
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::runner::Reconciler;
use runtime::status::{self, Condition, is_deleted, rfc3339};
use std::sync::Arc;
use std::time::Duration;
use writer::Writer;

/// What the keys of permits begin with in the keeper.
pub(crate) const PREFIX: &str = "permit/";
/// The annotation that says until when a permit lasts.
const ACTIVE_UNTIL: &str = "projectcapsule.dev/active-until";
/// The labels of events that say who did it.
const EVENT_ACTOR: &str = "event.projectcapsule.dev/actor";
const EVENT_ACTOR_KIND: &str = "event.projectcapsule.dev/actor-kind";
/// The longest message about what is wrong with a permit, in characters.
const LONGEST_MESSAGE: usize = 4096;
/// When what waits is looked at again.
const SOON: Duration = Duration::from_secs(2);
/// When a permit whose template is not right is looked at again at the latest.
const LATER: Duration = Duration::from_secs(60);

pub(crate) struct Permits {
    shared: Arc<Shared>,
    queue: Queue,
}

/// Why a permit cannot be prepared.
enum Trouble {
    /// Something that may become right by itself: the permit stays where it is.
    Wait { reason: &'static str, message: String },
    /// The stage failed.
    Fail { reason: &'static str, message: String },
}

impl Reconciler for Permits {
    const NAME: &'static str = "permits";

    fn sources(&self) -> Vec<&client::Cache> {
        vec![&self.shared.permits]
    }

    /// [`Permits::load`] has scheduled the deadline.
    fn can_wait(&self, permit: &Value) -> bool {
        let is_idle = matches!(phase(permit), Phase::Requested | Phase::Active | Phase::Denied | Phase::Failed);
        is_idle && !is_deleted(permit) && deadline(permit).is_none_or(|deadline| deadline > self.shared.now())
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>, Error> {
        if let Some(delay) = self.shared.await_lists() {
            return Ok(Some(delay));
        }
        let result = self.reconcile(key).await;
        // The backoff after errors must not postpone the deletion of targets.
        let cached = self.shared.permits.get_key(key).filter(|_| result.is_err());
        if let Some(permit) = cached.filter(|permit| !block::list(permit, &["status", "processedItems"]).is_empty()) {
            let remaining = deadline(&permit).and_then(|deadline| until(self.shared.now(), deadline));
            self.queue.after(key.to_owned(), remaining.unwrap_or(SOON));
        }
        result
    }
}

impl Permits {
    pub fn new(shared: Arc<Shared>, queue: Queue) -> Self {
        Permits { shared, queue }
    }

    async fn reconcile(&self, key: &str) -> Result<Option<Duration>, Error> {
        let (namespace, name) = key.split_once('/').unwrap_or(("", key));
        let api = self.shared.client.api(&PERMITS);
        let Some(permit) = api.find(namespace, name).await?.map(Arc::new) else {
            let key = format!("{PREFIX}{key}");
            self.shared.acts_as(&key, &Executor::Manager);
            self.shared.keeper.forget(&key);
            return Ok(None);
        };
        let writer = Writer::new(&api, permit.clone());
        let step = Step { shared: &self.shared, permit: &permit, writer: &writer, now: self.shared.now() };
        if is_deleted(&permit) {
            return step.end().await;
        }
        let deadline = deadline(&permit);
        if deadline.is_some_and(|deadline| deadline <= step.now) {
            return step.expire().await;
        }
        // An expired permit loses its targets even if its status cannot be written.
        let recorded = step.record_events().await;
        let again = match phase(&permit) {
            Phase::New => step.created().await,
            Phase::Created => step.prepare(Phase::Created).await,
            Phase::Approved => step.activate(Phase::Approved).await,
            Phase::Retrying => match permit.str_at(&["status", "failure", "stage"]) {
                Some("Activation") => step.activate(Phase::Retrying).await,
                _ => step.prepare(Phase::Retrying).await,
            },
            Phase::Active => step.keep().await,
            Phase::Expired => step.end().await,
            Phase::Requested | Phase::Pending | Phase::Denied | Phase::Failed => {
                step.ready(phase(&permit)).await.map(|()| None)
            }
        }?;
        recorded?;
        let remaining = deadline.map(|deadline| until(self.shared.now(), deadline).unwrap_or_default());
        Ok(again.into_iter().chain(remaining).min())
    }

    /// Passes a permit's inventory to the keeper, and schedules its deadline.
    pub fn load(&self, permit: &Value) {
        let inventory = Item::read_all(permit.at(&["status", "processedItems"]));
        self.shared.keeper.set_restricted(&parent(permit).key, boundary::is_restricted(permit));
        self.shared.keeper.load(&parent(permit), &inventory);
        self.shared.keeper.expect(&parent(permit).key);
        if let Some(remaining) = deadline(permit).and_then(|deadline| until(self.shared.now(), deadline)) {
            self.queue.after(client::cache::key(permit), remaining);
        }
    }
}

/// One look at one permit.
struct Step<'a> {
    shared: &'a Shared,
    permit: &'a Value,
    writer: &'a Writer<'a>,
    now: Timestamp,
}

impl Step<'_> {
    /// Moves the permit to a phase, with what else its status then says. What the table does not allow does not happen.
    async fn become_phase(
        &self,
        from: Phase,
        steps: &[(Phase, &str, &str, &Value)],
        mut more: Map,
    ) -> Result<(), Error> {
        let mut at = from;
        let mut transitions = Vec::new();
        for (next, reason, message, actor) in steps {
            if !at.may_become(*next, Actor::Controller) {
                tracing::error!(permit = self.permit.name(), %at, %next, "invalid phase transition");
                return Ok(());
            }
            at = *next;
            transitions.push(Transition { phase: at, actor, reason, message, time: self.now });
        }
        more.insert("phase", at.name());
        if !more.contains_key("conditions") {
            let (ready, message) = at.ready();
            let reason = if ready == Some(false) { "Failed" } else { "Succeeded" };
            more.insert("conditions", self.conditions(ready, reason, message));
        }
        let status = |latest: &Value| {
            let mut status = more.clone();
            status.insert("transitions", with_transitions(latest.get("status"), &transitions));
            status
        };
        self.writer.status_with(status).await
    }

    /// Expires a permit whose deadline has passed.
    async fn expire(&self) -> Result<Option<Duration>, Error> {
        let steps = [(Phase::Expired, "ExpiredBySystem", "", &system())];
        if let Err(error) = self.become_phase(phase(self.permit), &steps, Map::new()).await {
            // The inventory stays as it is, because the deadline of an unfinished activation depends on it.
            self.release_targets().await?;
            return Err(error);
        }
        Ok(Some(Duration::ZERO))
    }

    fn conditions(&self, status: Option<bool>, reason: &'static str, message: &str) -> Value {
        let condition = Condition { kind: "Ready", status, reason, message: message.to_owned() };
        let old = self.permit.at(&["status", "conditions"]);
        status::with_conditions(old, &[condition], status::generation(self.permit), self.now)
    }

    /// Sees to it that the condition says what the phase says, after others moved the permit.
    async fn ready(&self, phase: Phase) -> Result<(), Error> {
        let (ready, message) = phase.ready();
        let reason = if ready == Some(false) { "Failed" } else { "Succeeded" };
        self.writer.status(map! { "conditions" => self.conditions(ready, reason, message) }).await
    }

    /// Records an event for each transition that has none yet.
    async fn record_events(&self) -> Result<(), Error> {
        let mut all = block::list(self.permit, &["status", "transitions"]).to_vec();
        let mut is_changed = false;
        for transition in &mut all {
            let phase = transition.str_at(&["type"]).and_then(Phase::of).unwrap_or(Phase::New);
            if !record::is_told(phase) || transition.get("eventTime").is_some() {
                continue;
            }
            let actor = transition.str_at(&["actor", "name"]).unwrap_or_default();
            let message = transition.str_at(&["message"]).unwrap_or_default();
            let text = format!("{phase} by {actor} {message}");
            let reason = transition.str_at(&["reason"]).unwrap_or(phase.name()).to_owned();
            let labels = map! {
                EVENT_ACTOR => record::actor_label(actor),
                EVENT_ACTOR_KIND => transition.str_at(&["actor", "type"]).unwrap_or("User"),
            };
            let marks = Marks { labels, ..Marks::default() };
            self.shared.recorder.event_with(self.permit, marks, EventType::Normal, &reason, text.trim());
            transition.set_at(&["eventTime"], rfc3339(self.now).into());
            is_changed = true;
        }
        if is_changed {
            self.writer.status(map! { "transitions" => all }).await?;
        }
        Ok(())
    }

    async fn created(&self) -> Result<Option<Duration>, Error> {
        let nobody = Value::Null;
        let requester = self.permit.at(&["spec", "requester"]).unwrap_or(&nobody);
        let reason = record::reason_by("Created", requester);
        let time = self.permit.meta_str("creationTimestamp").parse().unwrap_or(self.now);
        let first = Transition { phase: Phase::Created, actor: requester, reason: &reason, message: "", time };
        let more = map! {
            "phase" => Phase::Created.name(),
            "transitions" => with_transitions(None, &[first]),
            "conditions" => self.conditions(None, "Reconciling", Phase::Created.ready().1),
        };
        self.writer.status(more).await?;
        Ok(Some(Duration::ZERO))
    }

    /// Notes what is wrong. What may become right is tried again, ever later.
    async fn trouble(&self, from: Phase, trouble: Trouble, mut more: Map) -> Result<Option<Duration>, Error> {
        let short = |message: String| message.chars().take(LONGEST_MESSAGE).collect::<String>();
        match trouble {
            Trouble::Wait { reason, message } => {
                let message = short(message);
                let known = status::condition(self.permit, "Ready").and_then(|c| c.str_at(&["message"]));
                if known != Some(&message) {
                    self.shared.warn(self.permit, reason, &message);
                }
                more.insert("conditions", self.conditions(Some(false), reason, &message));
                self.writer.status(more).await?;
                Ok(Some(LATER))
            }
            Trouble::Fail { reason, message } => {
                let message = short(message);
                let activation = self.is_activation(from);
                let (stage, retry) = if activation { ("Activation", "Approved") } else { ("Preflight", "Requested") };
                more.insert(
                    "failure",
                    map! { "stage" => stage, "retryPhase" => retry, "reason" => reason, "message" => message.as_str() },
                );
                more.insert("conditions", self.conditions(Some(false), reason, &message));
                self.become_phase(from, &[(Phase::Failed, reason, &message, &system())], more).await?;
                Ok(None)
            }
        }
    }

    /// Returns the problems of a run. A failed permit needs a manual retry, so a brief outage is an error instead.
    fn verdict(&self, outcome: &Outcome) -> Result<Result<(), String>, Error> {
        match problems(outcome) {
            Err(message) if self.shared.keeper.was_interrupted(&parent(self.permit), outcome) => {
                Err(Error::Transport(message))
            }
            verdict => Ok(verdict),
        }
    }

    fn is_activation(&self, from: Phase) -> bool {
        let retried = self.permit.str_at(&["status", "failure", "stage"]) == Some("Activation");
        from == Phase::Approved || from == Phase::Retrying && retried
    }

    /// Applies the snapshot, if everything that let the permit be approved still holds.
    async fn activate(&self, from: Phase) -> Result<Option<Duration>, Error> {
        if from == Phase::Approved {
            self.ready(from).await?;
        }
        if let Some(wait) = deadline::start_time(self.permit).and_then(|start| until(self.now, start)) {
            self.writer.set_finalizer(true).await?;
            return Ok(Some(wait));
        }
        let nothing = Value::Null;
        let approvals = self.permit.at(&["status", "request", "approvals"]).unwrap_or(&nothing);
        let reviewer = self.permit.at(&["status", "review", "reviewer"]);
        let reviewer = reviewer.filter(|r| r.str_at(&["type"]) != Some("System"));
        if let Err(message) = approval::check(approvals, self.permit, reviewer) {
            return self.trouble(from, Trouble::Fail { reason: "ApprovalInvalid", message }, Map::new()).await;
        }
        // A repeated activation does not extend the time for which targets exist.
        let start = deadline::activation_start(self.permit).unwrap_or(self.now);
        let end = deadline::after(self.permit, "duration", start);
        let desired = match self.desired(end, None).await? {
            Ok(desired) => desired,
            Err(message) => {
                return self.trouble(from, Trouble::Fail { reason: "ResourceApplyFailed", message }, Map::new()).await;
            }
        };
        let outcome = self.run(desired, Extent::Whole).await?;
        self.writer.inventory(&outcome.items).await?;
        if let Err(message) = self.verdict(&outcome)? {
            return self.trouble(from, Trouble::Fail { reason: "ResourceApplyFailed", message }, Map::new()).await;
        }
        let (mut active, mut more) = (map! { "from" => rfc3339(start) }, Map::new());
        if let Some(end) = end {
            active.insert("until", rfc3339(end));
            if let Some(keep) = self.keep_until(end) {
                more.insert("keepUntil", rfc3339(keep));
            }
        }
        more.insert("active", active);
        more.insert("failure", Value::Null);
        let system = system();
        let steps = match from {
            Phase::Retrying => vec![
                (Phase::Approved, "RetrySucceeded", "", &system),
                (Phase::Active, "ActivatedBySystem", "", &system),
            ],
            _ => vec![(Phase::Active, "ActivatedBySystem", "", &system)],
        };
        self.become_phase(from, &steps, more).await?;
        Ok(end.and_then(|end| until(self.now, end)))
    }

    /// Keeps what was applied as it is, until the permit ends.
    async fn keep(&self) -> Result<Option<Duration>, Error> {
        let end = deadline(self.permit);
        let inventory = Item::read_all(self.permit.at(&["status", "processedItems"]));
        let desired = match self.desired(end, Some(&inventory)).await? {
            Ok(desired) => desired,
            Err(message) => {
                self.writer.status(map! { "conditions" => self.conditions(Some(false), "Failed", &message) }).await?;
                return Ok(Some(LATER));
            }
        };
        let outcome = self.run(desired, Extent::Part).await?;
        if !outcome.items.is_empty() {
            self.writer.set_finalizer(true).await?;
        }
        self.writer.inventory(&outcome.items).await?;
        let (ready, message) = match problems(&outcome) {
            Ok(()) => (true, Phase::Active.ready().1.to_owned()),
            Err(message) => (false, message),
        };
        let reason = if ready { "Succeeded" } else { "Failed" };
        self.writer.status(map! { "conditions" => self.conditions(Some(ready), reason, &message) }).await?;
        Ok(if ready { outcome.retry_after } else { Some(outcome.retry_after.unwrap_or(LATER)) })
    }

    /// Deletes or orphans all targets.
    async fn release_targets(&self) -> Result<Outcome, Error> {
        let outcome = self.run(Vec::new(), Extent::Whole).await?;
        if outcome.release_failures == 0 || self.executor() == Executor::Manager {
            return Ok(outcome);
        }
        // Revoking the execution account's permissions must not extend the permit.
        let (parent, inventory) = (parent(self.permit), outcome.items);
        let run = Run { parent: &parent, inventory, desired: Vec::new(), extent: Extent::Whole, verify: true };
        self.shared.keeper.reconcile(&self.shared.client, run, self.writer).await
    }

    /// Releases all targets and records the result. Returns when to try again if some remain.
    async fn release(&self) -> Result<Option<Duration>, Error> {
        if block::list(self.permit, &["status", "processedItems"]).is_empty() {
            return Ok(None);
        }
        let outcome = self.release_targets().await?;
        self.writer.inventory(&outcome.items).await?;
        if let Err(message) = problems(&outcome) {
            self.writer.status(map! { "conditions" => self.conditions(Some(false), "Failed", &message) }).await?;
        }
        Ok((!outcome.items.is_empty()).then(|| outcome.retry_after.unwrap_or(SOON)))
    }

    /// Lets go of everything, keeps the permit as long as it is to be kept, and then deletes it.
    async fn end(&self) -> Result<Option<Duration>, Error> {
        let namespace = self.shared.tenancy.namespace(self.permit.namespace());
        let goes_with_namespace = namespace.is_none_or(|n| is_terminating(&n));
        if let Some(wait) = self.release().await? {
            return Ok(Some(wait));
        }
        let is_expired = phase(self.permit) == Phase::Expired;
        if is_expired {
            let (ready, message) = Phase::Expired.ready();
            let mut more = map! { "conditions" => self.conditions(ready, "Succeeded", message) };
            let mut keep = self.permit.str_at(&["status", "keepUntil"]).and_then(|t| t.parse::<Timestamp>().ok());
            if keep.is_none() {
                let expired = block::list(self.permit, &["status", "transitions"]).iter().rev();
                let mut expired = expired.filter(|t| t.str_at(&["type"]) == Some("Expired"));
                let at = expired.next().and_then(|t| t.str_at(&["timestamp"])?.parse().ok()).unwrap_or(self.now);
                keep = self.keep_until(at);
                if let Some(keep) = keep {
                    more.insert("keepUntil", rfc3339(keep));
                }
            }
            self.writer.status(more).await?;
            if let Some(wait) = keep.and_then(|keep| until(self.now, keep)).filter(|_| !goes_with_namespace) {
                return Ok(Some(wait));
            }
        }
        self.writer.set_finalizer(false).await?;
        self.shared.keeper.forget(&parent(self.permit).key);
        if is_expired && !is_deleted(self.permit) {
            let params = DeleteParams::default().with_uid(self.permit.meta_str("uid"));
            let api = self.shared.client.api(&PERMITS);
            match api.delete(self.permit.namespace(), self.permit.name(), &params).await {
                Err(error) if error.is_not_found() || error.is_conflict() => {}
                other => drop(other?),
            }
        }
        Ok(None)
    }

    fn keep_until(&self, end: Timestamp) -> Option<Timestamp> {
        deadline::after(self.permit, "keepFor", end)
    }

    /// The targets of the recorded snapshot; of an active permit only those that were applied, whatever their condition.
    async fn desired(
        &self,
        end: Option<Timestamp>,
        active: Option<&[Item]>,
    ) -> Result<Result<Vec<Desired>, String>, Error> {
        if !self.shared.trust.verify(&PERMITS, self.permit, "").await? {
            return Ok(Err("the snapshot is not the one that the manager rendered; request a new permit".to_owned()));
        }
        Ok(self.unsealed_blocks().await?.and_then(|blocks| desired(&blocks, &self.shared.clock, end, active)))
    }

    fn executor(&self) -> Executor {
        Executor::of(self.permit, recorded_account(self.permit), &self.shared.tenancy)
    }

    async fn run(&self, mut desired: Vec<Desired>, extent: Extent) -> Result<Outcome, Error> {
        let stored = inventory::stored_items(self.permit.sub("status"));
        let inventory =
            inventory::without_deleted_namespaces(&self.shared.client, &self.shared.tenancy, stored).await?;
        let (parent, executor) = (parent(self.permit), self.executor());
        if !desired.is_empty() {
            identity::prepare(self.shared, &executor).await?;
        }
        self.shared.keeper.set_restricted(&parent.key, boundary::is_restricted(self.permit));
        self.shared.acts_as(&parent.key, &executor);
        let is_of_a_namespace = self.permit.str_at(&["spec", "template", "kind"]) == Some(&*PERMIT_TEMPLATES.kind);
        if is_of_a_namespace && !matches!(executor, Executor::Account(_)) {
            desired.iter_mut().for_each(|desired| spare(&self.shared.keeper, desired, is_global));
        }
        let client = executor.client(&self.shared.client);
        let run = Run { parent: &parent, inventory, desired, extent, verify: extent == Extent::Whole };
        self.shared.keeper.reconcile(&client, run, self.writer).await
    }
}

/// How long it is until a time; none if it has come.
fn until(now: Timestamp, then: Timestamp) -> Option<Duration> {
    Duration::try_from(then.duration_since(now)).ok().filter(|d| !d.is_zero())
}

/// What went wrong with targets, joined.
fn problems(outcome: &Outcome) -> Result<(), String> {
    let failed = outcome.items.iter().filter(|i| i.state.ready == Some(false));
    let all: Vec<String> = failed.map(|i| format!("{}: {}", i.identity, i.state.message)).collect();
    if all.is_empty() { Ok(()) } else { Err(all.join("; ")) }
}

/// The account that a permit recorded.
pub(crate) fn recorded_account(permit: &Value) -> Option<Account> {
    let text = |key| permit.str_at(&["status", "request", "impersonation", key]).filter(|t| !t.is_empty());
    let (namespace, name) = text("namespace").zip(text("name"))?;
    Some(Account { namespace: namespace.to_owned(), name: name.to_owned() })
}

fn desired(
    blocks: &[Value],
    clock: &client::Clock,
    end: Option<Timestamp>,
    active: Option<&[Item]>,
) -> Result<Vec<Desired>, String> {
    let mut out = Vec::new();
    for (i, block) in blocks.iter().enumerate() {
        let nothing = Value::Null;
        let policy = block.get("policy").unwrap_or(&nothing);
        let condition = match policy.str_at(&["condition"]).filter(|_| active.is_none()) {
            Some(text) => Some(Arc::new(ApplyCondition::new(text, Mode::Stored)?).into_keeper(clock.clone())),
            None => None,
        };
        for target in block::list(block, &["targets"]) {
            let mut object = target.clone();
            let identity =
                keeper::Identity::of(&object).ok_or_else(|| format!("resources[{i}]: a target has no name"))?;
            if let Some(inventory) = active {
                let is_applied = |item: &Item| {
                    item.state.last_apply.is_some()
                        && item.identity.kind == identity.kind
                        && item.identity.name == identity.name
                        && (item.state.cluster_scoped || item.identity.namespace == identity.namespace)
                };
                if !inventory.iter().any(is_applied) {
                    continue;
                }
            }
            if let Some(end) = end {
                object.set_at(&["metadata", "annotations", ACTIVE_UNTIL], rfc3339(end).into());
            }
            out.push(Desired {
                object,
                tenant: "".into(),
                origin: "".into(),
                policy: Policy::read(policy),
                condition: condition.clone(),
                rendered_from: None,
            });
        }
    }
    Ok(out)
}

/// How the keeper knows a permit.
pub(crate) fn parent(permit: &Value) -> Parent {
    Parent {
        key: format!("{PREFIX}{}", client::cache::key(permit)).into(),
        family: Family::ResourcePermit,
        naming: Naming::permit(permit.meta_str("uid"), permit.namespace(), permit.name()),
        owner_reference: None,
        service_account: recorded_account(permit).map(|a| a.user()),
        prune_without_policy: true,
    }
}
