//! The workloads that each concentrate on one feature. The final state of most can be compared with a fresh installation.

mod applications;
mod builtin;
mod departures;
mod limits;
mod nodes;
mod permits;
mod replications;
mod rollouts;
mod tenants;

use super::schedule::{self, Pace, Users};
use crate::dice::Dice;
use crate::id::Id;
use crate::scenario::{Actor, Operation, Scenario, Semantics, Step, Topology, User, Wait};
use serde_json::Value;
use std::collections::BTreeMap;

const PACE: Pace = Pace { turns: 24, faults: 70, recoveries: 6, idle_waits: 34 };

/// The actions of the users of one feature.
pub struct Workload {
    pub name: &'static str,
    /// The share of the seeds, relative to the other workloads.
    pub weight: usize,
    target: Actor,
    /// Whether its final state depends on more than the final specs.
    has_history: bool,
    /// The resources whose watches and writes faults affect.
    resources: &'static [&'static str],
    /// Returns the objects that an administrator creates first.
    set_up: fn(&mut Dice) -> Vec<Value>,
    next: fn(&mut Dice) -> (User, Operation),
}

pub static WORKLOADS: [Workload; 13] = [
    tenants::WORKLOAD,
    replications::WORKLOAD,
    departures::WORKLOAD,
    applications::WORKLOAD,
    applications::IN_TENANTS,
    permits::WORKLOAD,
    limits::POOLS,
    limits::QUOTAS,
    limits::SIZES,
    limits::SERVICES,
    builtin::WORKLOAD,
    nodes::WORKLOAD,
    rollouts::WORKLOAD,
];

pub fn scenario(seed: u64, workload: &Workload) -> Scenario {
    let (mut dice, schedule) = super::dice(seed);
    let target = workload.target;
    let topology = if dice.percent(70) && target == Actor::Manager { Topology::Replicas } else { Topology::InServer };
    let mut steps = Vec::new();
    for object in (workload.set_up)(&mut dice) {
        steps.extend([Step::Do(User::Admin, Operation::Apply(object)), Step::Wait(Wait::Idle)]);
    }
    let mut users = FocusedUsers { dice: dice.fork(), workload, applied: BTreeMap::new(), last: None };
    steps.extend(schedule::steps(schedule, &mut users, PACE));
    Scenario {
        seed,
        topology,
        target,
        semantics: Semantics::V0_4,
        authenticates: false,
        retains_volumes: false,
        has_history: workload.has_history,
        ineffective: 0,
        steps,
    }
}

struct FocusedUsers<'a> {
    dice: Dice,
    workload: &'a Workload,
    /// Every manifest that has been applied to each object.
    applied: BTreeMap<Id, Vec<Step>>,
    /// The subject of the last operation.
    last: Option<Id>,
}

impl Users for FocusedUsers<'_> {
    fn next_turn(&mut self) -> Vec<Step> {
        let mut steps = Vec::new();
        let earlier = self.last.as_ref().and_then(|id| self.applied.get(id)).cloned().unwrap_or_default();
        let step = match (self.dice.below(100), &earlier[..], &self.last) {
            // The user undoes her last edit.
            (0..15, [.., previous, _], _) => previous.clone(),
            // She deletes the object and reuses its name.
            (15..22, [.., current @ Step::Do(user, _)], Some(id)) => {
                steps.push(Step::Do(*user, Operation::Delete(id.clone())));
                steps.push(Step::Wait(self.dice.pick(&[Wait::Millis(20), Wait::Millis(200), Wait::Idle])));
                current.clone()
            }
            // She stays with the same object more often than chance would have it.
            (roll, ..) => {
                let draws = if roll < 60 { 4 } else { 1 };
                let mut drawn = (self.workload.next)(&mut self.dice);
                for _ in 1..draws {
                    if self.last != Some(drawn.1.id()) {
                        drawn = (self.workload.next)(&mut self.dice);
                    }
                }
                Step::Do(drawn.0, drawn.1)
            }
        };
        if let Step::Do(_, operation) = &step {
            self.last = Some(operation.id());
            if matches!(operation, Operation::Apply(_)) {
                self.applied.entry(operation.id()).or_default().push(step.clone());
            }
        }
        steps.push(step);
        steps
    }

    fn resources(&self) -> Vec<&'static str> {
        self.workload.resources.to_vec()
    }
}
