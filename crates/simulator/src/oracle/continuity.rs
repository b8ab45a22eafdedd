//! No controller deletes an object that its only parent has declared without a break. The parent would create it again, so the
//! final state hides the outage.

use super::declarations::{Cluster, Condition, Declaration, is_ready};
use super::{Facts, Invariant};
use crate::id::{Id, uid};
use crate::state::{Commit, State};
use std::collections::BTreeMap;

/// The kinds without data. A Job removes itself.
const KINDS: [&str; 4] = ["ConfigMap", "Deployment", "RoleBinding", "Secret"];

#[derive(Default)]
pub struct Continuity {
    /// The objects that a Ready parent has had at a calm moment, and has declared on the same terms since.
    steady: BTreeMap<Id, Terms>,
}

/// The UID of a parent, its tenant, and the tenant of its object.
type Terms = [String; 3];

fn terms(state: &State, Declaration { id, item, .. }: &Declaration) -> Terms {
    [&item.parent_uid, state.tenant_of(&item.parent.namespace), state.tenant_of(id.place())].map(str::to_owned)
}

impl Invariant for Continuity {
    fn commit(&mut self, &Facts { state, ledger, report }: &Facts, commit: &Commit) {
        let id = &commit.id;
        let Some(object) = commit.deleted().filter(|_| self.steady.remove(id).is_some()) else { return };
        if !ledger.is_condemned(uid(object)) && !ledger.is_doomed(state, id) && ledger.parents(id).count() == 1 {
            let signature = format!("interrupted: {} ({})", id.kind, ledger.family(id));
            report.violate(signature, format!("{id} was deleted, although its parent has always declared it"));
        }
    }

    fn declared(&mut self, &Facts { state, ledger, .. }: &Facts) {
        self.steady.retain(|id, known| {
            ledger
                .declarations
                .iter()
                .any(|it| it.id == *id && it.cluster == Cluster::Local && terms(state, it) == *known)
        });
    }

    fn calm(&mut self, &Facts { state, ledger, report }: &Facts) {
        for declaration @ Declaration { id, cluster, item, .. } in &ledger.declarations {
            // The objects of a permit go at its deadline, before its status shows that.
            let is_lasting = item.parent.kind != "ResourcePermit" && item.policy.condition == Condition::None;
            let is_checked = *cluster == Cluster::Local && KINDS.contains(&id.kind.as_str()) && is_lasting;
            if is_checked && !ledger.is_restoring && state.living(id).is_some() && is_ready(state, &item.parent) {
                report.count("checked continuity");
                self.steady.insert(id.clone(), terms(state, declaration));
            }
        }
    }
}
