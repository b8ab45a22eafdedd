//! One world in which tenants, replications, Applications and permits meet each other and their neighbours.

mod applications;
mod charts;
mod grants;
mod groups;
mod guards;
mod permits;
mod regrets;
mod replications;
mod stage;
mod tenants;

use super::schedule::{self, Pace, Users};
use crate::dice::Dice;
use crate::scenario::{Actor, Scenario, Semantics, Step, Topology, Wait};
pub use groups::Group;
use stage::{Activity, Stage};

const TURNS: usize = 28;

/// Returns a world with a random subset of the `allowed` groups, and that subset.
pub fn scenario(seed: u64, allowed: &[Group]) -> (Vec<Group>, Scenario) {
    let (mut dice, mut schedule) = super::dice(seed);
    let topology = dice.pick(&[Topology::InServer, Topology::Replicas]);
    let semantics = dice.pick(&[Semantics::V0_4, Semantics::V0_5]);
    // A wrong rule needs no fault, and the oracles are strictest without one.
    let pace = Pace { turns: TURNS, faults: schedule.pick(&[0, 50]), recoveries: 2, idle_waits: 55 };
    let stage = dice.fork();
    let groups = choose_groups(&mut dice, allowed);
    let mut users = MixedUsers { stage: Stage::new(stage, groups.clone(), semantics) };
    let mut steps = users.set_up();
    steps.extend(schedule::steps(schedule, &mut users, pace));
    let target = Actor::Manager;
    let authenticates = groups.contains(&Group::Authors);
    (
        groups,
        Scenario {
            seed,
            topology,
            target,
            semantics,
            authenticates,
            retains_volumes: false,
            has_history: true,
            ineffective: 0,
            steps,
        },
    )
}

/// Chooses one kind of parent for certain, so that the operations of a seed often concern the same objects.
fn choose_groups(dice: &mut Dice, allowed: &[Group]) -> Vec<Group> {
    let parents: Vec<Group> = Group::PARENTS.into_iter().filter(|group| allowed.contains(group)).collect();
    // Permits have the fewest operations.
    let weight = |group: &Group| if *group == Group::Permits { 1 } else { 2 };
    let weighted: Vec<Group> = parents.iter().flat_map(|group| std::iter::repeat_n(*group, weight(group))).collect();
    let certain = (!weighted.is_empty()).then(|| dice.pick(&weighted));
    let mut groups = allowed.to_vec();
    groups.sort();
    groups.dedup();
    // The rare rules apply only where several groups meet, so some worlds have most of them.
    let share = dice.pick(&[40, 50, 85]);
    groups.retain(|group| Some(*group) == certain || dice.percent(if parents.contains(group) { 25 } else { share }));
    groups
}

struct MixedUsers {
    stage: Stage,
}

impl MixedUsers {
    fn set_up(&mut self) -> Vec<Step> {
        let stage = &mut self.stage;
        let mut steps = tenants::set_up(stage);
        if stage.has(Group::Replications) {
            steps.extend(replications::set_up(stage));
            steps.extend(stage.has(Group::Grants).then(grants::set_up).unwrap_or_default());
        }
        if stage.has(Group::Applications) {
            steps.extend(applications::set_up(stage));
            if stage.has(Group::Adoptions) && !stage.has(Group::Replications) {
                steps.extend([Step::Wait(Wait::Idle), super::applied(replications::adopter())]);
            }
        }
        if stage.has(Group::Permits) {
            steps.extend(permits::set_up(stage));
        }
        steps.push(Step::Wait(Wait::Idle));
        steps
    }
}

impl Users for MixedUsers {
    fn next_turn(&mut self) -> Vec<Step> {
        let all = [
            tenants::ACTIVITIES,
            replications::ACTIVITIES,
            applications::ACTIVITIES,
            permits::ACTIVITIES,
            regrets::ACTIVITIES,
            grants::ACTIVITIES,
            guards::ACTIVITIES,
        ];
        let enabled = all.into_iter().flatten().filter(|it| it.needs.iter().all(|group| self.stage.has(*group)));
        let weighted: Vec<&Activity> = enabled.flat_map(|it| std::iter::repeat_n(it, it.weight)).collect();
        loop {
            let activity = self.stage.dice.pick(&weighted);
            let steps = (activity.turn)(&mut self.stage);
            if !steps.is_empty() {
                return steps;
            }
        }
    }

    fn resources(&self) -> Vec<&'static str> {
        let mut resources = vec!["namespaces", "tenants", "configmaps", "secrets", "persistentvolumeclaims"];
        for (group, own) in [
            (Group::Replications, ["tenantresources", "globaltenantresources"]),
            (Group::Applications, ["applications", "resourcetrackers"]),
            (Group::Permits, ["resourcepermits", "rolebindings"]),
        ] {
            if self.stage.has(group) {
                resources.extend(own);
            }
        }
        resources
    }
}
