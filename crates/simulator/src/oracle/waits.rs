//! `--wait` succeeds only after each object of the requested version has had its content.
//!
//! With `--semantics 0.5`, a Deployment must also have had a ready Pod of that version.

use super::Facts;
use super::declarations::{Cluster, Declaration};
use super::delivery::{defect, is_due, missing_pod};
use crate::id::Id;
use crate::scenario::Semantics;
use store::Revision;

/// Identifies one command that waits.
#[derive(Clone, Copy, PartialEq)]
pub struct Ticket(usize);

#[derive(Default)]
pub struct Waits {
    /// The objects of each command. They are removed when it ends.
    commands: Vec<Vec<Expected>>,
}

struct Expected {
    declaration: Declaration,
    /// The first revision of the store at which the object had its content.
    delivered_at: Option<Revision>,
}

impl Waits {
    /// Notes that a command waits for the version that an Application declares now.
    pub fn begin(&mut self, facts: &Facts, application: &Id) -> Ticket {
        let declarations = facts.ledger.declarations.iter();
        let own = declarations.filter(|it| it.item.parent == *application && it.cluster == Cluster::Local);
        let expected = own.map(|declaration| Expected { declaration: declaration.clone(), delivered_at: None });
        self.commands.push(expected.collect());
        self.observe(facts);
        Ticket(self.commands.len() - 1)
    }

    /// Notes the objects that have their content in the present state.
    pub fn observe(&mut self, facts: &Facts) {
        for expected in self.commands.iter_mut().flatten().filter(|expected| expected.delivered_at.is_none()) {
            if is_delivered(facts, &expected.declaration) {
                expected.delivered_at = Some(facts.state.revision);
            }
        }
    }

    /// Ends a command. `success` is the revision of the store at which it has reported success.
    pub fn end(&mut self, &Facts { report, .. }: &Facts, ticket: Ticket, success: Option<Revision>) {
        let objects = self.commands.get_mut(ticket.0).map(std::mem::take).unwrap_or_default();
        let Some(success) = success else { return report.count("waits without success") };
        report.count("checked wait");
        for Expected { declaration: Declaration { id, item, .. }, delivered_at } in objects {
            if delivered_at.is_none_or(|revision| revision > success) {
                let detail = format!("--wait succeeded for {} before {id} had the requested version", item.parent);
                report.violate(format!("false success of --wait: {}", id.kind), detail);
            }
        }
    }
}

fn is_delivered(facts: &Facts, declaration: &Declaration) -> bool {
    let &Facts { state, ledger, .. } = facts;
    let is_healthy = ledger.semantics == Semantics::V0_4 || missing_pod(state, &declaration.id).is_none();
    !is_due(facts, declaration) || defect(ledger, state, declaration).is_none() && is_healthy
}
