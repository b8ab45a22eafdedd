//! Data stays readable with its password, and a value that is created once is never overwritten.

use super::{Facts, Invariant};
use crate::id::{CLAIM, EDITED, Id, annotation, marks, uid};
use crate::scenario::Semantics;
use crate::state::Commit;
use serde_json::Value;
use std::collections::BTreeMap;

#[derive(Default)]
pub struct Passwords {
    /// For each claim, its Secret and the data with which that was first seen beside the claim.
    locks: BTreeMap<Id, (Id, Value)>,
}

impl Invariant for Passwords {
    fn commit(&mut self, facts: &Facts, commit: &Commit) {
        if facts.ledger.is_restoring {
            return;
        }
        check_created_once(facts, commit);
        let Some(object) = commit.deleted() else { return };
        self.locks.remove(&commit.id);
        if commit.id.kind == "Secret" && is_given_up(facts, &commit.id, object) {
            self.locks.retain(|_, (secret, _)| *secret != commit.id);
        }
    }

    fn calm(&mut self, &Facts { state, .. }: &Facts) {
        for (id, claim) in state.of_kind(CLAIM).filter(|(id, _)| state.living(id).is_some()) {
            let secret = id.sibling("Secret", annotation(claim, marks::PASSWORD));
            if let Some(password) = state.living(&secret) {
                self.locks.entry(id.clone()).or_insert_with(|| (secret, password["data"].clone()));
            }
        }
    }

    fn recovered(&mut self, &Facts { state, ledger, report }: &Facts) {
        for (claim, (secret, password)) in &self.locks {
            if state.living(claim).is_none() || ledger.is_doomed(state, claim) {
                continue;
            }
            report.count("checked password");
            let fate = match state.get(secret) {
                Some(present) if present["data"] == *password => continue,
                Some(_) => "replaced",
                None => "deleted",
            };
            let family = ledger.family(secret);
            report.violate(format!("password {fate}: {family}"), format!("{claim} stays, but {secret} was {fate}"));
        }
    }
}

/// Returns whether a user has requested the deletion of a Secret. Under the rules of 0.4, deleting its Application does
/// so.
fn is_given_up(&Facts { state, ledger, .. }: &Facts, id: &Id, secret: &Value) -> bool {
    let is_deleted_application = |parent: &Id| parent.kind == "Application" && state.living(parent).is_none();
    ledger.is_condemned(uid(secret))
        || ledger.semantics == Semantics::V0_4 && ledger.parents(id).any(is_deleted_application)
}

fn check_created_once(&Facts { ledger, report, .. }: &Facts, Commit { id, before, after }: &Commit) {
    let (Some(before), Some(after)) = (before, after) else { return };
    if annotation(before, marks::ONCE).is_empty() {
        return;
    }
    report.count("checked value that is created once");
    if before["data"] != after["data"] && after["data"]["version"] != EDITED {
        let family = ledger.family(id);
        let detail = format!("{id} was overwritten, although its condition is false");
        report.violate(format!("overwritten: {} ({family})", id.kind), detail);
    }
}
