//! An Application prunes a claim neither before the next version has run under the rules of 0.5 or a deadline, nor long after
//! a user has declared it again. The [ledger](super::ledger) accepts both, because it excuses any state since the last calm moment.

use super::declarations::{Declaration, is_ready};
use super::{Facts, Invariant};
use crate::id::{AUTO_ROLLBACK, CLAIM, Id, annotation, text, uid};
use crate::scenario::Semantics;
use crate::state::Commit;
use jiff::{SignedDuration, Timestamp};
use std::collections::{BTreeMap, BTreeSet};

/// Longer than a paused leader can delay a deletion that it has decided.
const LONGEST_DELETION: SignedDuration = SignedDuration::from_secs(40);

#[derive(Default)]
pub struct Pruning {
    /// The claims that a Ready Application has had at a calm moment.
    claims: BTreeMap<Id, History>,
}

struct History {
    application: Id,
    /// The images of each later version that lacked the claim.
    successors: BTreeSet<Vec<String>>,
    /// Since when every version has had it.
    declared_since: Option<Timestamp>,
}

impl Invariant for Pruning {
    fn commit(&mut self, &Facts { state, ledger, report }: &Facts, commit: &Commit) {
        let id = &commit.id;
        let object = commit.after.as_deref().unwrap_or_default();
        let Some((claim, history)) = commit.deleted().and_then(|claim| Some((claim, self.claims.remove(id)?))) else {
            return;
        };
        if ledger.is_condemned(uid(claim)) || ledger.is_doomed(state, id) || ledger.parents(id).count() > 1 {
            return;
        }
        report.count("checked time of pruning");
        let violate = |why: &str| {
            let detail = format!("{} has deleted {id}", history.application);
            report.violate(format!("data loss: {CLAIM} {why} (Application)"), detail);
        };
        let has_run = |images: &Vec<String>| images.iter().all(|image| ledger.started.contains(image));
        let has_deadline = state.get(&history.application).is_some_and(|it| !annotation(it, AUTO_ROLLBACK).is_empty());
        if (ledger.semantics == Semantics::V0_5 || has_deadline) && !history.successors.iter().any(has_run) {
            violate("before the next version has run");
        }
        let deleted = text(object, "/metadata/deletionTimestamp").parse::<Timestamp>().ok();
        if deleted.zip(history.declared_since).is_some_and(|(end, start)| end.duration_since(start) > LONGEST_DELETION)
        {
            violate("that was declared again");
        }
    }

    fn declared(&mut self, &Facts { state, ledger, .. }: &Facts) {
        self.claims.retain(|_, history| state.living(&history.application).is_some());
        for (id, history) in &mut self.claims {
            if ledger.declarations_of(&history.application).any(|it| it.id == *id) {
                history.declared_since.get_or_insert_with(clock::now);
            } else {
                history.declared_since = None;
                history.successors.insert(ledger.images(&history.application).map(str::to_owned).collect());
            }
        }
    }

    fn calm(&mut self, &Facts { state, ledger, .. }: &Facts) {
        for Declaration { id, item, .. } in ledger.declarations.iter().filter(|it| it.id.kind == CLAIM) {
            if item.parent.kind == "Application" && item.defined_by.is_none() && is_ready(state, &item.parent) {
                let history =
                    History { application: item.parent.clone(), successors: BTreeSet::new(), declared_since: None };
                self.claims.insert(id.clone(), history);
            }
        }
    }
}
