//! The invariants. They see the users' operations and the store's commits, and call none of the code that they judge.

mod approvals;
pub mod convergence;
mod data;
mod grants;
mod isolation;
mod jobs;
mod limits;
mod nodes;
mod replicas;
mod reruns;
mod rollbacks;

use crate::outcome::Report;
use crate::scenario::Operation;
use crate::state::{Commit, State};
use crate::user::Accepted;

/// A property that must hold after every commit.
pub trait Invariant {
    /// Notes an accepted operation, before the commits that it caused. `state` is the state before the operation.
    fn operation(&mut self, _state: &State, _operation: &Operation, _accepted: &Accepted) {}

    fn commit(&mut self, state: &State, commit: &Commit, report: &Report);

    /// Notes that the controllers have finished all earlier work, which can therefore excuse nothing any more.
    fn recovered(&mut self, _state: &State) {}
}

pub fn invariants() -> Vec<Box<dyn Invariant>> {
    vec![
        Box::<data::Namespaces>::default(),
        Box::<data::Claims>::default(),
        Box::<approvals::Gates>::default(),
        Box::<approvals::Permits>::default(),
        Box::<grants::Grants>::default(),
        Box::<jobs::Jobs>::default(),
        Box::<replicas::Replicas>::default(),
        Box::<nodes::Nodes>::default(),
        Box::new(isolation::Isolation),
        Box::new(limits::Limits),
        Box::new(reruns::Reruns),
        Box::new(rollbacks::Rollbacks),
    ]
}
