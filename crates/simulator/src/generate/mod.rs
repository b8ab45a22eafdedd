//! Generates a scenario from a seed. The generator knows what users do and what can fail, and no particular bug.
//!
//! Each seed has one workload, and a random subset of the faults: a fault that is absent cannot mask the effect of another.

mod applications;
mod builtin;
mod departures;
mod dice;
mod limits;
mod manifests;
mod nodes;
mod permits;
mod replications;
mod tenants;

use crate::id::Id;
use crate::scenario::{Actor, Fault, Operation, Scenario, Step, Topology, User, Wait};
use dice::Dice;
use serde_json::Value;
use std::collections::BTreeMap;

const OPERATIONS: usize = 24;

/// What the users of one feature do.
struct Workload {
    name: &'static str,
    /// The share of the seeds, relative to the other workloads.
    weight: usize,
    target: Actor,
    /// The resources whose watches and writes faults affect.
    resources: &'static [&'static str],
    /// Returns the objects that an administrator creates first.
    set_up: fn(&mut Dice) -> Vec<Value>,
    next: fn(&mut Dice) -> (User, Operation),
}

const WORKLOADS: [Workload; 10] = [
    tenants::WORKLOAD,
    replications::WORKLOAD,
    departures::WORKLOAD,
    applications::WORKLOAD,
    applications::IN_TENANTS,
    permits::WORKLOAD,
    limits::POOLS,
    limits::QUOTAS,
    builtin::WORKLOAD,
    nodes::WORKLOAD,
];

pub fn workload_names() -> Vec<&'static str> {
    WORKLOADS.iter().map(|workload| workload.name).collect()
}

/// Returns the scenario of a seed, with the name of its workload.
pub fn scenario(seed: u64) -> (&'static str, Scenario) {
    let mut dice = Dice::new(seed);
    let weighted: Vec<&Workload> = WORKLOADS.iter().flat_map(|it| std::iter::repeat_n(it, it.weight)).collect();
    let workload = dice.pick(&weighted);
    let topology =
        if dice.percent(70) && workload.target == Actor::Manager { Topology::Replicas } else { Topology::InServer };
    let mut steps = Vec::new();
    for object in (workload.set_up)(&mut dice) {
        steps.extend([Step::Do(User::Admin, Operation::Apply(object)), Step::Wait(Wait::Idle)]);
    }
    let faults = dice.subset(&FAULTS, 60);
    let mut generator = Generator { dice, workload, faults, steps, applied: BTreeMap::new(), last: None };
    for _ in 0..OPERATIONS {
        generator.add_fault();
        generator.add_operation();
        generator.add_wait();
    }
    (workload.name, Scenario { seed, topology, target: workload.target, ineffective: 0, steps: generator.steps })
}

/// How many seconds a stalled watch lasts. This is longer than a controller waits for a cache.
const STALL: u64 = 150;

#[derive(Clone, Copy, PartialEq)]
enum FaultKind {
    LoseResponse,
    FailRequest,
    Outage,
    LateWatch,
    Crash,
    PauseLeader,
    FreezeMember,
}

const FAULTS: [FaultKind; 7] = [
    FaultKind::LoseResponse,
    FaultKind::FailRequest,
    FaultKind::Outage,
    FaultKind::LateWatch,
    FaultKind::Crash,
    FaultKind::PauseLeader,
    FaultKind::FreezeMember,
];

struct Generator<'a> {
    dice: Dice,
    workload: &'a Workload,
    faults: Vec<FaultKind>,
    steps: Vec<Step>,
    /// Every manifest that has been applied to each object.
    applied: BTreeMap<Id, Vec<Step>>,
    /// The subject of the last operation.
    last: Option<Id>,
}

impl Generator<'_> {
    fn add_operation(&mut self) {
        let earlier = self.last.as_ref().and_then(|id| self.applied.get(id)).cloned().unwrap_or_default();
        let step = match (self.dice.below(100), &earlier[..], &self.last) {
            // The user undoes her last edit.
            (0..15, [.., previous, _], _) => previous.clone(),
            // She deletes the object and reuses its name.
            (15..22, [.., current @ Step::Do(user, _)], Some(id)) => {
                self.steps.push(Step::Do(*user, Operation::Delete(id.clone())));
                self.steps.push(Step::Wait(self.dice.pick(&[Wait::Millis(20), Wait::Millis(200), Wait::Idle])));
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
        self.steps.push(step);
    }

    fn add_wait(&mut self) {
        let nth = self.dice.small(10);
        let wait = match self.dice.below(100) {
            0..12 => return,
            12..24 => Wait::Millis(self.dice.pick(&[5, 30, 200, 1500, 5000])),
            24..40 => Wait::BeforeWrite(nth),
            40..62 => Wait::AfterWrite(nth),
            62..94 => Wait::Idle,
            _ => Wait::Recovery,
        };
        self.steps.push(Step::Wait(wait));
        if matches!(wait, Wait::AfterWrite(_))
            && self.faults.contains(&FaultKind::LoseResponse)
            && self.dice.percent(50)
        {
            self.steps.push(Step::Inject(Fault::LoseResponse));
        }
    }

    fn add_fault(&mut self) {
        let dice = &mut self.dice;
        let kind = dice.pick(&FAULTS);
        if !self.faults.contains(&kind) || !dice.percent(70) {
            return;
        }
        let (resource, seconds) = (dice.pick(self.workload.resources), dice.pick(&[1, 4, 10, 25]));
        let fault = match kind {
            FaultKind::LoseResponse | FaultKind::FailRequest => {
                Fault::FailRequest { nth: dice.small(24), code: dice.pick(&[500, 500, 503, 429]) }
            }
            FaultKind::Outage => Fault::Outage {
                resource: format!("{resource}{}", dice.pick(&["", "/status"])),
                seconds: seconds.min(10),
            },
            FaultKind::LateWatch => {
                let seconds = if seconds > 10 && dice.percent(30) { STALL } else { seconds };
                Fault::LateWatch { resource: resource.to_owned(), seconds, expires: dice.percent(50) }
            }
            FaultKind::Crash => Fault::Crash { seconds: seconds.min(4) },
            FaultKind::PauseLeader => Fault::PauseLeader { seconds },
            FaultKind::FreezeMember => Fault::FreezeMember { seconds },
        };
        let is_leader_lost = matches!(fault, Fault::Crash { .. } | Fault::PauseLeader { .. });
        let is_stalled = matches!(fault, Fault::LateWatch { seconds: STALL, .. });
        self.steps.push(Step::Inject(fault));
        if is_stalled {
            self.add_operation();
            self.steps.push(Step::Wait(Wait::Millis((STALL - 20) * 1000)));
        } else if is_leader_lost {
            // Without this, users would spend most of their operations on a cluster without a leader.
            self.add_operation();
            let wait = self.dice.pick(&[Wait::Millis(100), Wait::Millis(20_000), Wait::Millis(20_000)]);
            self.steps.push(Step::Wait(wait));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_scenario_has_at_least_twenty_operations_and_survives_its_file() {
        for seed in 0..50 {
            let (_, scenario) = scenario(seed);
            assert!(scenario.steps.iter().filter(|step| matches!(step, Step::Do(..))).count() >= 20);
            assert_eq!(serde_json::from_str::<Scenario>(&scenario.to_text()).unwrap(), scenario);
        }
    }
}
