//! Writes to a permit's status. A transition, its condition and the time of its Event are one write, so that the version
//! that a reviewer sees stays current.

use super::Step;
use crate::api::labels::FINALIZER;
use crate::api::permit::{self, Phase};
use crate::permit::Actor;
use crate::permit::record::{actor_label, is_told, phase};
use crate::resources::conditions;
use client::events::{EventType, Marks};
use client::{BoxFuture, Patch, PatchParams};
use keeper::{Item, Journal};
use object::{Map, Value, map};
use runtime::internal::controller::Error;
use runtime::internal::typed;
use runtime::status::{self, Condition, rfc3339};

/// The labels of an Event that identify the actor.
const EVENT_ACTOR: &str = "event.projectcapsule.dev/actor";
const EVENT_ACTOR_KIND: &str = "event.projectcapsule.dev/actor-kind";

impl Step<'_> {
    /// Returns the field `conditions`, with a new condition `Ready`.
    pub(super) fn conditions(&self, status: Option<bool>, reason: &'static str, message: &str) -> Map {
        let condition = Condition { kind: "Ready", status, reason, message: message.to_owned() };
        conditions(&self.handle.latest(), &[condition], self.permit.metadata.generation, self.now)
    }

    /// Returns the field `conditions` of a phase in which nothing else is wrong.
    pub(super) fn conditions_of(&self, phase: Phase) -> Map {
        let (ready, message) = phase.ready();
        let reason = match phase {
            Phase::Created => "Reconciling",
            Phase::Failed => "Failed",
            _ => "Succeeded",
        };
        self.conditions(ready, reason, message)
    }

    /// Returns a transition that the controller makes now.
    pub(super) fn transition(&self, phase: Phase, reason: &str, message: &str) -> permit::Transition {
        let actor = &crate::permit::record::system();
        crate::permit::record::Transition { phase, actor, reason, message, time: self.now }.stored()
    }

    /// Moves the permit through some transitions, and writes further fields.
    pub(super) async fn advance(&self, transitions: Vec<permit::Transition>, mut fields: Map) -> Result<(), Error> {
        let mut at = self.permit.status.phase;
        for next in transitions.iter().map(|transition| transition.phase) {
            if !at.may_become(next, Actor::Controller) {
                return Err(Error::permanent(format!("invalid transition from {at} to {next}")));
            }
            at = next;
        }
        fields.insert("phase", at.name());
        self.write(transitions, fields.into_iter().chain(self.conditions_of(at)).collect()).await
    }

    /// Writes fields of the status.
    pub(super) async fn set_status(&self, fields: Map) -> Result<(), Error> {
        self.write(Vec::new(), fields).await
    }

    /// Appends transitions, writes fields, and records an Event for each transition that has none yet.
    async fn write(&self, added: Vec<permit::Transition>, mut fields: Map) -> Result<(), Error> {
        let (is_extended, mut transitions, mut unreported) =
            (!added.is_empty(), self.transitions.lock().clone(), vec![]);
        transitions.extend(added);
        for transition in transitions.iter_mut().filter(|it| is_told(it.phase) && it.event_time.is_none()) {
            transition.event_time = Some(rfc3339(self.now));
            unreported.push(transition.clone());
        }
        if is_extended || !unreported.is_empty() {
            fields.insert("transitions", typed::write(&transitions));
        }
        self.write_unless_moved(fields).await?;
        *self.transitions.lock() = transitions;
        for permit::Transition { phase, actor, reason, message, .. } in unreported {
            let kind = if actor.kind.is_empty() { "User" } else { &actor.kind };
            let labels = map! { EVENT_ACTOR => actor_label(&actor.name), EVENT_ACTOR_KIND => kind };
            let (marks, text) = (Marks { labels, ..Marks::default() }, format!("{phase} by {} {message}", actor.name));
            let reason = if reason.is_empty() { phase.name() } else { &reason };
            self.shared.recorder.event_with(self.object, marks, EventType::Normal, reason, text.trim());
        }
        Ok(())
    }

    /// Fails if a user has changed the phase or the spec, on which all decisions of this reconciliation rest.
    async fn write_unless_moved(&self, fields: Map) -> Result<(), Error> {
        let permit::Permit { metadata, status: known, .. } = self.permit;
        let build = |latest: &Value| {
            if phase(latest) != known.phase || known.is_editable() && status::generation(latest) != metadata.generation
            {
                return Err(Error::Stale(self.handle.describe()));
            }
            Ok(status::difference(latest.get("status"), fields.clone()).map(Patch::Merge))
        };
        self.handle.write(&PatchParams::status(), &build).await
    }

    /// Writes the inventory in any phase, because the clean-up depends on it.
    pub(super) async fn set_inventory(&self, items: &[Item]) -> Result<(), Error> {
        let fields = inventory_fields(items);
        self.handle.patch_status(|latest| status::difference(latest.get("status"), fields.clone())).await
    }
}

/// The record precedes a grant, so it fails if the permit has expired since it was read.
impl Journal for Step<'_> {
    fn record<'a>(&'a self, items: &'a [Item]) -> BoxFuture<'a, Result<(), client::Error>> {
        Box::pin(async move {
            self.handle.set_finalizer(FINALIZER, true).await?;
            Ok(self.write_unless_moved(inventory_fields(items)).await?)
        })
    }
}

fn inventory_fields(items: &[Item]) -> Map {
    let items: Vec<Value> = items.iter().map(Item::to_value).collect();
    map! { "size" => i64::try_from(items.len()).unwrap_or(i64::MAX), "processedItems" => items }
}
