//! The access that a permit grants ends with the permit or at its deadline, and a restore does not extend it.
//! No write undoes an approval or an expiry. A value that a permit has replaced returns when it ends.

use super::{Facts, Invariant};
use crate::id::{Id, annotation, marks, text};
use crate::state::Commit;
use std::collections::BTreeMap;
use std::time::Duration;
use tokio::time::Instant;

/// The time that the manager may take to act on a deadline.
const GRACE: Duration = Duration::from_secs(10);

#[derive(Default)]
pub struct Access {
    permits: BTreeMap<Id, Life>,
}

/// One request of a user, which a restore continues.
#[derive(Default)]
struct Life {
    /// The latest moment from which the duration can count.
    start: Option<Instant>,
    has_been_active: bool,
    has_ended: bool,
}

impl Invariant for Access {
    fn commit(&mut self, facts: &Facts, commit: &Commit) {
        let Commit { id, before, after } = commit;
        if let ("RoleBinding", Some(binding)) = (id.kind.as_str(), after) {
            let permit = id.sibling("ResourcePermit", annotation(binding, marks::PERMIT));
            if let Some(life) = self.permits.get_mut(&permit) {
                life.start.get_or_insert_with(Instant::now);
            }
        }
        if id.kind != "ResourcePermit" {
            return;
        }
        let life = self.permits.entry(id.clone()).or_default();
        if before.is_none() && !facts.ledger.is_restoring {
            *life = Life::default();
        }
        let phase = after.as_deref().map_or("", |permit| text(permit, "/status/phase"));
        let earlier = before.as_deref().map_or("", |permit| text(permit, "/status/phase"));
        let is_undone = match earlier {
            "Expired" => phase != earlier,
            "Approved" | "Active" => ["", "Requested", "Pending"].contains(&phase),
            _ => false,
        };
        if is_undone && after.is_some() {
            facts.report.violate("permit: decision undone", format!("{id} went from {earlier} to {phase}"));
        }
        if phase == "Active" && !life.has_been_active {
            life.start = Some(Instant::now());
            life.has_been_active = true;
        }
        life.has_ended |= phase == "Expired" || commit.deleted().is_some();
    }

    fn recovered(&mut self, facts: &Facts) {
        let &Facts { state, report, .. } = facts;
        check_replaced_values(facts);
        for life in self.permits.values() {
            report.count(if life.has_ended { "checked ended permit" } else { "checked open permit" });
        }
        for (id, binding) in state.of_kind("RoleBinding") {
            let permit = id.sibling("ResourcePermit", annotation(binding, marks::PERMIT));
            let Some(life) = self.permits.get(&permit) else { continue };
            let duration = Duration::from_secs(annotation(binding, marks::SECONDS).parse().unwrap_or_default());
            if life.has_ended {
                report.violate("access remains: permit has ended", format!("{id} outlives {permit}"));
            } else if life.start.is_some_and(|start| start.elapsed() > duration + GRACE) {
                report.violate("access remains: deadline has passed", format!("{id} outlives its {duration:?}"));
            }
        }
    }
}

fn check_replaced_values(&Facts { state, ledger, report }: &Facts) {
    for (id, object) in state.of_kind("ConfigMap").filter(|(_, it)| !annotation(it, marks::RESTING).is_empty()) {
        let has_ended = |permit| state.get(permit).is_none_or(|it| text(it, "/status/phase") == "Expired");
        // After a restore, the value returns only if the manager has webhooks.
        if ledger.parents(id).all(has_ended) && !ledger.was_restored {
            report.count("checked replaced value");
            if object["data"]["version"] != annotation(object, marks::RESTING) {
                report.violate("access remains: replaced value", format!("{id} has {}", object["data"]));
            }
        }
    }
}
