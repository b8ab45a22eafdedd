//! The oracles. They see the users' operations and the store's commits, and call none of the code under test.
//!
//! [`declarations`] reads the desired state from the specs, and the [`ledger`] tracks it over time. Each other module
//! states one thing that a user may expect. That model covers only some forms of manifests, so an [`Episode`] brings its own
//! promises.

mod access;
mod approvals;
mod autoscalers;
mod bindings;
mod boundary;
mod continuity;
pub mod convergence;
mod data;
mod declarations;
mod delivery;
mod endings;
mod grants;
mod guards;
mod health;
mod holds;
mod isolation;
mod jobs;
mod ledger;
mod leftovers;
mod limits;
mod marks;
mod nodes;
mod obstacles;
mod orphans;
mod passwords;
mod pools;
mod previews;
mod probes;
mod progress;
mod promises;
mod pruning;
mod replicas;
mod reruns;
mod revocations;
mod rollbacks;
mod rollouts;
mod tenants;
#[cfg(test)]
mod tests;
mod waits;
mod withdrawals;

use crate::id::Id;
use crate::outcome::Report;
use crate::scenario::{Operation, Semantics};
use crate::state::{Commit, State};
use crate::user::Accepted;
use ledger::Ledger;
use probes::Probe;
pub use promises::Episode;
use store::Revision;
pub use waits::Ticket;
use waits::Waits;

/// The inputs of an invariant, and the destination of its reports.
pub struct Facts<'a> {
    state: &'a State,
    /// The history up to the present operation or commit, which it does not include yet.
    ledger: &'a Ledger,
    report: &'a Report,
}

/// A property of a run.
trait Invariant {
    /// Notes an accepted operation, before the commits that it caused. The state is that before the operation.
    fn operation(&mut self, _facts: &Facts, _operation: &Operation, _accepted: &Accepted) {}

    /// Checks a commit. The state is that after it.
    fn commit(&mut self, _facts: &Facts, _commit: &Commit) {}

    /// Notes that the last commit, which the ledger now includes, may have changed the declarations.
    fn declared(&mut self, _facts: &Facts) {}

    /// Notes that no request is under way and every cache is current. An earlier state can then excuse no decision.
    fn calm(&mut self, _facts: &Facts) {}

    /// Notes that the controllers have also finished all retries, so that their work must be complete.
    fn recovered(&mut self, _facts: &Facts) {}
}

/// All invariants of one run.
pub struct Oracles {
    ledger: Ledger,
    invariants: Vec<Box<dyn Invariant>>,
    /// Whether the model understands every manifest so far.
    has_model: bool,
    waits: Waits,
    report: Report,
}

impl Oracles {
    pub fn new(semantics: Semantics, report: Report) -> Self {
        let mut invariants: Vec<Box<dyn Invariant>> = vec![
            Box::<data::Data>::default(),
            Box::<marks::Marks>::default(),
            Box::new(health::Health),
            Box::<pruning::Pruning>::default(),
            Box::<passwords::Passwords>::default(),
            Box::<boundary::Boundary>::default(),
            Box::<access::Access>::default(),
            Box::<previews::Previews>::default(),
            Box::<autoscalers::Autoscalers>::default(),
            Box::<approvals::Gates>::default(),
            Box::<approvals::Permits>::default(),
            Box::<jobs::Jobs>::default(),
            Box::<replicas::Replicas>::default(),
            Box::<nodes::Nodes>::default(),
            Box::<rollbacks::Rollbacks>::default(),
            Box::<orphans::Orphans>::default(),
            Box::<continuity::Continuity>::default(),
            Box::<progress::Progress>::default(),
            Box::<holds::Holds>::default(),
            Box::<rollouts::Rollouts>::default(),
            Box::new(leftovers::Leftovers),
            Box::new(guards::Guards),
            Box::<withdrawals::Withdrawals>::default(),
            Box::new(tenants::Tenants),
            Box::new(pools::Pools),
            Box::new(revocations::Revocations),
            Box::new(bindings::Bindings),
            Box::new(isolation::Isolation),
            Box::new(limits::Limits),
        ];
        invariants.extend(independent_of_model());
        Oracles { ledger: Ledger::new(semantics), invariants, has_model: true, waits: Waits::default(), report }
    }

    /// Stops checking the invariants that depend on the form of the manifests.
    pub fn drop_model(&mut self) {
        if std::mem::take(&mut self.has_model) {
            self.invariants = independent_of_model();
        }
    }

    pub fn operation(&mut self, state: &State, operation: &Operation, accepted: &Accepted) {
        self.notify(state, |invariant, facts| invariant.operation(facts, operation, accepted));
        self.ledger.operation(state, operation, accepted);
    }

    pub fn commit(&mut self, state: &State, commit: &Commit) {
        self.notify(state, |invariant, facts| invariant.commit(facts, commit));
        if self.ledger.commit(state, commit) {
            self.notify(state, |invariant, facts| invariant.declared(facts));
        }
        self.waits.observe(&Facts { state, ledger: &self.ledger, report: &self.report });
    }

    /// Notes that a command waits for the version that an Application declares now.
    pub fn begin_wait(&mut self, state: &State, application: &Id) -> Ticket {
        self.waits.begin(&Facts { state, ledger: &self.ledger, report: &self.report }, application)
    }

    /// Checks a command that has ended. `success` is the revision of the store at which it has reported success.
    pub fn end_wait(&mut self, state: &State, ticket: Ticket, success: Option<Revision>) {
        let success = success.filter(|_| self.has_model);
        self.waits.end(&Facts { state, ledger: &self.ledger, report: &self.report }, ticket, success);
    }

    pub fn calm(&mut self, state: &State) {
        self.report.count("calm moments");
        self.ledger.calm(state);
        self.notify(state, |invariant, facts| invariant.calm(facts));
    }

    /// Checks a cluster that has recovered, together with its member cluster.
    pub fn recovered(&mut self, state: &State, member: Option<&State>) {
        self.calm(state);
        self.notify(state, |invariant, facts| invariant.recovered(facts));
        if self.has_model {
            delivery::check(&Facts { state, ledger: &self.ledger, report: &self.report }, member);
        }
    }

    /// Notes that the following commits are those of a new cluster, into which a backup is restored.
    pub fn begin_restore(&mut self) {
        self.ledger.begin_restore();
    }

    pub fn end_restore(&mut self, state: &State) {
        self.ledger.end_restore(state);
    }

    /// Returns the requests whose response a recovered cluster determines.
    pub fn probes(&self, state: &State) -> Vec<Probe> {
        let facts = Facts { state, ledger: &self.ledger, report: &self.report };
        if self.has_model { probes::all(&facts) } else { Vec::new() }
    }

    /// Removes what no watch reports, and a resync or a restart therefore changes: the objects that wait for one, and the
    /// conditions of the parents that a cordon or a move has locked out.
    pub fn remove_unnoticed(&self, state: &State, view: &mut convergence::View) {
        view.retain(|id, _| !self.ledger.awaits_resync(state, id));
        for parent in delivery::locked_out(state, &self.ledger) {
            if let Some(fields) = view.get_mut(parent) {
                fields.retain(|path, _| ![".status.Ready", ".status.StateKeep"].contains(&path.as_str()));
            }
        }
    }

    fn notify(&mut self, state: &State, notify: impl Fn(&mut dyn Invariant, &Facts)) {
        let facts = Facts { state, ledger: &self.ledger, report: &self.report };
        for invariant in &mut self.invariants {
            notify(invariant.as_mut(), &facts);
        }
    }
}

fn independent_of_model() -> Vec<Box<dyn Invariant>> {
    vec![Box::<grants::Grants>::default(), Box::new(endings::Endings), Box::new(reruns::Reruns)]
}
