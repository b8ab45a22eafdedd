//! Under the rules of 0.5, an Application is never Ready or healthy before each of its Deployments has had a ready Pod.

use super::declarations::is_ready;
use super::{Facts, Invariant};
use crate::id::condition;
use crate::scenario::Semantics;
use crate::state::Commit;
use crate::user::is_listed_as_healthy;

pub struct Health;

impl Invariant for Health {
    fn commit(&mut self, &Facts { state, ledger, report }: &Facts, Commit { id, after, .. }: &Commit) {
        let Some(object) = after.as_deref().filter(|_| ledger.semantics == Semantics::V0_5) else { return };
        if id.kind != "Application" || !is_ready(state, id) {
            return;
        }
        for image in ledger.images(id) {
            report.count("checked health");
            let has_condition = condition(object, "Ready") == "True";
            if !ledger.started.contains(image) && (has_condition || is_listed_as_healthy(object)) {
                report.violate("false success: health", format!("{id} reports success, but {image} has never run"));
            }
        }
    }
}
