//! A manifest that a guard must stop has no effect, and a component waits for its dependency. The generator marks such objects.

use super::{Facts, Invariant};
use crate::id::{APPLICATION, MANAGED_BY, annotation, label, marks};
use crate::state::Commit;
use serde_json::Value;

pub struct Guards;

impl Invariant for Guards {
    fn commit(&mut self, &Facts { ledger, report, .. }: &Facts, commit: &Commit) {
        let Commit { id, before, after } = commit;
        let mark = |object: Option<&Value>, mark| object.map_or(String::new(), |it| annotation(it, mark).to_owned());
        let (before, after) = (before.as_deref(), after.as_deref());
        let violate = |invariant: &str, detail: &str| {
            report.violate(format!("{invariant}: {}", id.kind), format!("{id} {detail}"));
        };
        if !mark(after, marks::FORBIDDEN).is_empty() {
            violate("escalation", "was written, although its author may not create it");
        }
        if !mark(commit.deleted(), marks::LIMITED).is_empty() {
            violate("limit exceeded", "was pruned together with too many others");
        }
        if !mark(before, marks::UNMANAGED).is_empty() {
            let is_adopted =
                after.is_some_and(|it| [MANAGED_BY, APPLICATION].iter().any(|key| !label(it, key).is_empty()));
            if is_adopted || commit.changes("/data") {
                violate("adopted without a policy", "is a user's, but a parent has written it");
            }
        }
        let image = mark(after, marks::AFTER);
        if !image.is_empty() && !ledger.started.contains(&image) {
            violate("dependency ignored", &format!("was written before {image} has run"));
        }
    }
}
