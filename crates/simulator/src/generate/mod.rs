//! Generates a scenario from a seed. The generator knows what users do and what can fail, and no particular bug.
//!
//! An even seed is a [`mixed`] world, and an odd one has one of the [`focused`] workloads.

mod focused;
pub mod manifests;
mod mixed;
mod schedule;

use crate::dice::Dice;
use crate::scenario::Scenario;
use focused::{WORKLOADS, Workload};
pub use mixed::Group;

const MIXED: &str = "mixed";
/// The distance between the slots of two consecutive focused seeds. It has no divisor in common with their number.
const STRIDE: u64 = 7;

/// Seeds that differ by a multiple of this have the same world and users, but other faults, waits and latencies.
const VARIANT: u64 = 1_000_000_000_000;

pub struct Generated {
    pub workload: &'static str,
    /// The groups of operations in a mixed world.
    pub groups: Vec<Group>,
    pub scenario: Scenario,
}

pub fn workload_names() -> Vec<&'static str> {
    WORKLOADS.iter().map(|workload| workload.name).chain([MIXED]).collect()
}

/// Returns the name of a seed's workload.
pub fn workload_name(seed: u64) -> &'static str {
    focused_workload(seed).map_or(MIXED, |workload| workload.name)
}

/// Returns the scenario of a seed. A mixed world has a random subset of the `allowed` groups.
pub fn generate(seed: u64, allowed: &[Group]) -> Generated {
    let (groups, scenario) = match focused_workload(seed) {
        Some(workload) => (Vec::new(), focused::scenario(seed, workload)),
        None => mixed::scenario(seed, allowed),
    };
    Generated { workload: workload_name(seed), groups, scenario }
}

pub fn next_variant(seed: u64) -> u64 {
    seed.wrapping_add(VARIANT)
}

/// Returns the dice for the world of a seed, and those for its schedule.
fn dice(seed: u64) -> (Dice, Dice) {
    (Dice::new(seed % VARIANT), Dice::new(seed).fork())
}

/// The workloads take turns, so that even a short range of seeds has all of them.
fn focused_workload(seed: u64) -> Option<&'static Workload> {
    let slots: Vec<&Workload> = WORKLOADS.iter().flat_map(|it| std::iter::repeat_n(it, it.weight)).collect();
    let count = slots.len() as u64;
    let slot = seed % VARIANT / 2 % count * STRIDE % count;
    (!seed.is_multiple_of(2)).then(|| slots[slot as usize])
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::scenario::Step;
    use clap::ValueEnum;
    use std::collections::BTreeSet;

    #[test]
    fn a_scenario_has_at_least_twenty_operations_and_survives_its_file() {
        let operations = |step: &Step| match step {
            Step::Together(operations) => operations.len(),
            step => matches!(step, Step::Do(..) | Step::Race(..) | Step::Await(..)).into(),
        };
        for seed in 0..50 {
            let scenario = generate(seed, Group::value_variants()).scenario;
            assert!(scenario.steps.iter().map(operations).sum::<usize>() >= 20);
            assert_eq!(serde_json::from_str::<Scenario>(&scenario.to_text()).unwrap(), scenario);
        }
    }

    #[test]
    fn any_50_consecutive_seeds_have_every_workload() {
        for from in [0, 1, 977, u64::MAX - 50] {
            let names: BTreeSet<&str> = (from..from + 50).map(workload_name).collect();
            assert_eq!(names, BTreeSet::from_iter(workload_names()));
        }
    }

    #[test]
    fn a_world_has_only_the_allowed_groups() {
        let allowed = [Group::Permits, Group::Moves];
        let mut seen = BTreeSet::new();
        for seed in (0..40).step_by(2) {
            let Generated { groups, scenario, .. } = generate(seed, &allowed);
            assert!(!scenario.to_text().contains("core.oam.dev"), "seed {seed} has an Application");
            seen.extend(groups);
        }
        assert_eq!(seen, BTreeSet::from(allowed));
    }
}
