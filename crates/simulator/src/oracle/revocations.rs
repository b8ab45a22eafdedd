//! The access that a replication grants ends with its declaration, even if the binding stays or the replication waits.

use super::{Facts, Invariant};
use crate::id::{annotation, items, marks};

pub struct Revocations;

impl Invariant for Revocations {
    fn recovered(&mut self, &Facts { state, ledger, report }: &Facts) {
        for (id, binding) in state.of_kind("RoleBinding").filter(|(_, it)| !annotation(it, marks::REVOCABLE).is_empty())
        {
            report.count("checked revocation");
            let is_declared = ledger.declarations.iter().any(|declaration| declaration.id == *id);
            if !is_declared && !items(binding, "/subjects").is_empty() && !ledger.is_doomed(state, id) {
                report.violate("access remains: no parent declares it", format!("{id} still has subjects"));
            }
        }
    }
}
