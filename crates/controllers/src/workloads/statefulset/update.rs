//! One reconciliation of the Pods of a StatefulSet.

use super::order::{self, Pods, Step};
use super::status::Revisions;
use super::{StatefulSets, identity, status};
use crate::workloads::batches::slow_start;
use crate::workloads::{meta, pods, revisions};
use client::events::EventType;
use client::resources::PODS;
use client::{DeleteParams, Error, Result};
use jiff::Timestamp;
use object::internal::version::gate_enabled;
use object::{Map, Value};
use runtime::internal::controller::Handle;
use std::sync::Arc;

/// The most pods that are made in one look.
const BURST: usize = 500;

/// A set with the templates of its revisions.
pub(super) struct Update<'s> {
    pub(super) controller: &'s StatefulSets,
    pub(super) set: &'s Value,
    /// The set with the template of the current revision.
    pub(super) current: Value,
    /// The set with the template of the updated revision.
    pub(super) updated: Value,
    pub(super) names: Revisions,
    pub(super) now: Timestamp,
}

impl<'s> Update<'s> {
    pub(super) fn new(
        controller: &'s StatefulSets,
        set: &'s Value,
        current: &Value,
        update: &Value,
        collisions: i64,
    ) -> Self {
        let names = Revisions { current: current.name().to_owned(), update: update.name().to_owned(), collisions };
        let (current, updated) = (revisions::restore(set, current), revisions::restore(set, update));
        Update { controller, set, current, updated, names, now: controller.context.now() }
    }

    /// Reconciles these Pods, and returns the status and any failure.
    pub(super) async fn run(&self, pods: &[Arc<Value>]) -> (Map, Result<()>) {
        if meta::is_deleting(self.set) {
            return (status::status(self.set, &self.names, pods.iter(), self.now), Ok(()));
        }
        let mut sorted = order::sort(self.set, pods);
        let monotonic = order::is_monotonic(self.set);
        // Pods that are made in this look do not count yet.
        let count = |sorted: &Pods| {
            let all = sorted.wanted.values().chain(&sorted.condemned);
            status::status(self.set, &self.names, all, self.now)
        };
        let counted = count(&sorted);
        let grown = if monotonic { self.one_by_one(&sorted).await } else { self.all_at_once(&mut sorted).await };
        match grown {
            Ok(true) => {}
            stopped => return (counted, stopped.map(|_| ())),
        }
        for pod in &sorted.condemned {
            if !self.controller.claims_are_right(&self.updated, pod)
                && let Err(error) = self.controller.correct_claims(&self.updated, pod).await
            {
                return (counted, Err(error));
            }
        }
        let removal = order::removal(self.set, &sorted, monotonic, self.now);
        for pod in &removal.delete {
            if let Err(error) = self.delete(pod).await {
                return (counted, Err(error));
            }
        }
        if removal.wait {
            return (counted, Ok(()));
        }
        let mut counted = counted;
        let batch = match gate_enabled("MaxUnavailableStatefulSet") {
            true => order::batch_to_update(self.set, &sorted.wanted, &self.names.update, self.now),
            false => Vec::from_iter(order::to_update(self.set, &sorted.wanted, &self.names.update)),
        };
        for pod in batch {
            let outcome = self.delete(&pod).await;
            if outcome.as_ref().err().is_none_or(Error::is_not_found) {
                let left = counted.get("currentReplicas").and_then(Value::as_int).unwrap_or_default() - 1;
                meta::set_count(&mut counted, "currentReplicas", left.max(0));
            }
            if outcome.is_err() {
                return (counted, outcome);
            }
        }
        (counted, Ok(()))
    }

    /// Processes the desired Pods in order until one requires waiting. Returns whether none did.
    async fn one_by_one(&self, sorted: &Pods) -> Result<bool> {
        let mut next = identity::start(self.set);
        for (ordinal, pod) in &sorted.wanted {
            if *ordinal != next {
                break;
            }
            if !self.settle(pod, true).await? {
                return Ok(false);
            }
            next += 1;
        }
        if identity::ordinals(self.set).contains(&next) {
            self.create(&self.new_pod(next)).await?;
            return Ok(false);
        }
        Ok(true)
    }

    /// Processes all desired Pods and creates the missing ones. Returns whether all were processed.
    async fn all_at_once(&self, sorted: &mut Pods) -> Result<bool> {
        let missing = identity::ordinals(self.set).filter(|ordinal| !sorted.wanted.contains_key(ordinal));
        let new: Vec<Value> = missing.take(BURST + 1).map(|ordinal| self.new_pod(ordinal)).collect();
        let there: Vec<&Arc<Value>> = sorted.wanted.values().collect();
        let act = |i: usize| {
            let (there, new) = (&there, &new);
            async move {
                match there.get(i) {
                    Some(pod) => self.settle(pod, false).await.map(|_| ()),
                    None => match new.get(i - there.len()) {
                        Some(pod) => self.create(pod).await.map(|_| ()),
                        None => Ok(()),
                    },
                }
            }
        };
        slow_start(there.len() + new.len().min(BURST), act).await?;
        if new.len() > BURST {
            return Ok(false);
        }
        for pod in new {
            if let Some(ordinal) = identity::ordinal(&pod) {
                sorted.wanted.insert(ordinal, Arc::new(pod));
            }
        }
        Ok(true)
    }

    fn new_pod(&self, ordinal: i64) -> Value {
        if identity::is_current(&self.current, ordinal) {
            identity::new_pod(&self.current, ordinal, &self.names.current)
        } else {
            identity::new_pod(&self.updated, ordinal, &self.names.update)
        }
    }

    /// Processes an existing, desired Pod. Returns whether the next one may be processed.
    async fn settle(&self, pod: &Value, monotonic: bool) -> Result<bool> {
        let step = order::step(self.set, pod, monotonic, self.now);
        if step == Step::Replace {
            self.delete(pod).await?;
            return Ok(false);
        }
        if pods::phase(pod) == "Pending" {
            self.controller.create_claims(self.set, pod).await?;
            self.controller.correct_claims(self.set, pod).await?;
        }
        if step == Step::Wait {
            return Ok(false);
        }
        let right = identity::has_identity(self.set, pod)
            && identity::has_storage(self.set, pod)
            && self.controller.claims_are_right(&self.updated, pod);
        if !right {
            self.correct(pod.clone()).await?;
        }
        Ok(true)
    }

    /// Makes a missing pod, its claims first; while a claim waits to go with a former pod nothing is made.
    async fn create(&self, pod: &Value) -> Result<()> {
        if self.controller.has_stale_claim(self.set, pod) {
            return Ok(());
        }
        if let Err(error) = self.controller.create_claims(self.set, pod).await {
            self.tell("create", pod, Some(&error));
            return Err(error);
        }
        let outcome = self.controller.context.api(&PODS).create(self.set.namespace(), pod).await;
        if outcome.as_ref().err().is_some_and(Error::is_already_exists) {
            return outcome.map(|_| ());
        }
        if let Err(error) = self.controller.correct_claims(self.set, pod).await {
            self.tell("update", pod, Some(&error));
            return Err(error);
        }
        self.tell("create", pod, outcome.as_ref().err());
        outcome.map(|_| ())
    }

    /// Corrects a Pod's identity and storage, and the owners of its claims.
    async fn correct(&self, pod: Value) -> Result<()> {
        let set = &self.updated;
        let Some(ordinal) = identity::ordinal(&pod) else { return Ok(()) };
        let corrected = |pod: &Value| {
            let mut pod = pod.clone();
            if !identity::has_identity(set, &pod) {
                identity::set_identity(set, &mut pod, ordinal);
            }
            if !identity::has_storage(set, &pod) {
                identity::set_storage(set, &mut pod, ordinal);
            }
            pod
        };
        let (has_storage, has_claims) = (identity::has_storage(set, &pod), self.controller.claims_are_right(set, &pod));
        if has_storage && has_claims && identity::has_identity(set, &pod) {
            return Ok(());
        }
        let handle = Handle::new(&self.controller.context.api(&PODS), pod);
        let pod = corrected(handle.seen());
        let write = async {
            if !has_storage {
                self.controller.create_claims(set, &pod).await?;
            }
            if !has_claims {
                self.controller.correct_claims(set, &pod).await?;
            }
            Ok(handle.update("", |latest| Some(corrected(latest))).await?)
        };
        let outcome: Result<()> = write.await;
        self.tell("update", &pod, outcome.as_ref().err());
        outcome
    }

    async fn delete(&self, pod: &Value) -> Result<()> {
        let outcome =
            Handle::new(&self.controller.context.api(&PODS), pod.clone()).delete(DeleteParams::default()).await;
        if !matches!(outcome, Ok(false)) {
            self.tell("delete", pod, outcome.as_ref().err());
        }
        outcome.map(drop)
    }

    /// Records an event for an action on a Pod.
    fn tell(&self, verb: &str, pod: &Value, error: Option<&Error>) {
        let (pod, set) = (pod.name(), self.set.name());
        let title = match verb {
            "create" => "Create",
            "delete" => "Delete",
            _ => "Update",
        };
        let recorder = &self.controller.recorder;
        match error {
            None => {
                let message = format!("{verb} Pod {pod} in StatefulSet {set} successful");
                recorder.event(self.set, EventType::Normal, &format!("Successful{title}"), &message);
            }
            Some(error) => {
                let message = format!("{verb} Pod {pod} in StatefulSet {set} failed error: {error}");
                recorder.event(self.set, EventType::Warning, &format!("Failed{title}"), &message);
            }
        }
    }
}
