//! Generates a scenario from a seed. The generator knows what users do and what can fail, and no particular bug.
//!
//! An even seed is a [`mixed`] world. The odd ones alternate between the [`focused`] workloads and [`episodes`].

mod episodes;
mod focused;
pub mod manifests;
mod mixed;
mod schedule;

use crate::dice::Dice;
use crate::scenario::{Operation, Scenario, Step, User};
pub use episodes::names as episode_names;
use focused::{WORKLOADS, Workload};
pub use mixed::Group;

pub const MIXED: &str = "mixed";
pub const EPISODES: &str = "episodes";

/// Seeds that differ by a multiple of this have the same world and users, but other faults, waits and latencies.
const VARIANT: u64 = 1_000_000_000_000;

pub struct Generated {
    pub workload: &'static str,
    /// The groups of operations in a mixed world.
    pub groups: Vec<Group>,
    pub scenario: Scenario,
}

/// The parts from which scenarios may be composed.
#[derive(Default)]
pub struct Allowed {
    /// A mixed world has a random subset of these.
    pub groups: Vec<Group>,
    /// The names of some episodes, or none for all.
    pub episodes: Vec<String>,
}

pub fn workload_names() -> Vec<&'static str> {
    WORKLOADS.iter().map(|workload| workload.name).chain([MIXED, EPISODES]).collect()
}

/// Returns the name of a seed's workload.
pub fn workload_name(seed: u64) -> &'static str {
    match Kind::of(seed) {
        Kind::Mixed => MIXED,
        Kind::Focused(workload) => workload.name,
        Kind::Episodes { .. } => EPISODES,
    }
}

/// Returns the scenario of a seed.
pub fn generate(seed: u64, allowed: &Allowed) -> Generated {
    let (groups, scenario) = match Kind::of(seed) {
        Kind::Mixed => mixed::scenario(seed, &allowed.groups),
        Kind::Focused(workload) => (Vec::new(), focused::scenario(seed, workload)),
        Kind::Episodes { turn } => (Vec::new(), episodes::scenario(seed, turn, &allowed.episodes)),
    };
    Generated { workload: workload_name(seed), groups, scenario }
}

pub fn next_variant(seed: u64) -> u64 {
    seed.wrapping_add(VARIANT)
}

/// Returns the step in which an administrator applies an object.
fn applied(manifest: serde_json::Value) -> Step {
    Step::Do(User::Admin, Operation::Apply(manifest))
}

/// Returns the dice for the world of a seed, and those for its schedule.
fn dice(seed: u64) -> (Dice, Dice) {
    (Dice::new(seed % VARIANT), Dice::new(seed).fork())
}

enum Kind {
    Mixed,
    Focused(&'static Workload),
    /// `turn` is the number of earlier seeds of this kind.
    Episodes {
        turn: u64,
    },
}

impl Kind {
    /// The workloads take turns, so that even a short range of seeds has all of them.
    fn of(seed: u64) -> Self {
        let turn = seed % VARIANT / 4;
        match seed % 4 {
            1 => {
                // The first round has every workload, and the later ones have those with more weight.
                let rounds = (0..).map(|round| Vec::from_iter(WORKLOADS.iter().filter(|it| it.weight > round)));
                let slots = Vec::from_iter(rounds.take_while(|round| !round.is_empty()).flatten());
                Kind::Focused(slots[(turn % slots.len() as u64) as usize])
            }
            3 => Kind::Episodes { turn },
            _ => Kind::Mixed,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum;
    use std::collections::BTreeSet;

    #[test]
    fn a_scenario_has_at_least_twenty_operations_and_survives_its_file() {
        let operations = |step: &Step| match step {
            Step::Together(operations) => operations.len(),
            step => matches!(step, Step::Do(..) | Step::Race(..) | Step::Await(..)).into(),
        };
        for seed in 0..64 {
            let scenario =
                generate(seed, &Allowed { groups: Group::value_variants().to_vec(), ..Allowed::default() }).scenario;
            assert_eq!(crate::lint::check(&scenario), Ok(()));
            assert!(scenario.steps.iter().map(operations).sum::<usize>() >= 20);
            assert_eq!(serde_json::from_str::<Scenario>(&scenario.to_text()).unwrap(), scenario);
        }
    }

    #[test]
    fn any_100_consecutive_seeds_have_every_workload() {
        for from in [0, 1, 977, u64::MAX - 100] {
            let names: BTreeSet<&str> = (from..from + 100).map(workload_name).collect();
            assert_eq!(names, BTreeSet::from_iter(workload_names()));
        }
    }

    #[test]
    fn the_first_64_seeds_have_every_episode_and_each_makes_a_promise() {
        let mut promising = BTreeSet::new();
        let mut current = String::new();
        for step in (0..64).flat_map(|seed| generate(seed, &Allowed::default()).scenario.steps) {
            match step {
                Step::Episode(name) => current = name,
                Step::Expect(_) => _ = promising.insert(current.clone()),
                _ => {}
            }
        }
        assert_eq!(promising.len(), episode_names().count());
    }

    #[test]
    fn a_world_has_only_the_allowed_groups() {
        let allowed = [Group::Permits, Group::Moves];
        let mut seen = BTreeSet::new();
        for seed in (0..40).step_by(2) {
            let Generated { groups, scenario, .. } =
                generate(seed, &Allowed { groups: allowed.to_vec(), ..Allowed::default() });
            assert!(!scenario.to_text().contains("core.oam.dev"), "seed {seed} has an Application");
            seen.extend(groups);
        }
        assert_eq!(seen, BTreeSet::from(allowed));
    }
}
