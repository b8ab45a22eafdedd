//! Episodes: short sequences of operations with random details and faults, and the results that the manual promises.
//!
//! They cover the rules whose conditions random users rarely meet, and the features that the oracles' model lacks.

mod builtin;
mod clusters;
mod contents;
mod definitions;
mod deletion;
mod helm;
mod holds;
mod identity;
mod parent;
mod permits;
mod policies;
mod pools;
mod quotas;
mod rendering;
mod replications;
mod restores;
mod retention;
mod rollouts;
mod rules;
mod script;
mod sharing;
mod steps;
mod tenants;
mod updates;
mod volumes;
mod withdrawals;
mod workflows;

use crate::scenario::{Actor, Scenario, Semantics, Topology};
use script::Script;

const PER_SEED: u64 = 15;

/// One rule of the manual, or a few related ones.
struct Episode {
    /// Also the name of its namespace and its cluster-scoped objects.
    name: &'static str,
    /// Whether its namespaces are in a tenant of the member.
    is_in_tenant: bool,
    write: fn(&mut Script),
}

impl Episode {
    const fn new(name: &'static str, write: fn(&mut Script)) -> Self {
        Episode { name, is_in_tenant: false, write }
    }

    const fn in_tenant(name: &'static str, write: fn(&mut Script)) -> Self {
        Episode { name, is_in_tenant: true, write }
    }
}

/// Returns the episodes that can follow any other.
fn ordinary() -> impl Iterator<Item = &'static Episode> {
    let areas = [
        deletion::EPISODES,
        sharing::EPISODES,
        updates::EPISODES,
        workflows::EPISODES,
        rollouts::EPISODES,
        policies::EPISODES,
        replications::EPISODES,
        permits::EPISODES,
        tenants::EPISODES,
        quotas::EPISODES,
        identity::EPISODES,
        definitions::EPISODES,
        helm::EPISODES,
        clusters::EPISODES,
        holds::EPISODES,
        rules::EPISODES,
        pools::EPISODES,
        builtin::EPISODES,
        volumes::EPISODES,
        contents::EPISODES,
        withdrawals::EPISODES,
        rendering::EPISODES,
        steps::EPISODES,
        retention::EPISODES,
    ];
    areas.into_iter().flatten()
}

pub fn names() -> impl Iterator<Item = &'static str> {
    ordinary().chain(restores::EPISODES).map(|episode| episode.name)
}

/// Returns the episodes that follow those of the earlier turns, in a random order. `names` restricts them unless it is empty.
pub fn scenario(seed: u64, turn: u64, names: &[String]) -> Scenario {
    let (mut dice, mut schedule) = super::dice(seed);
    // Episodes wait a lot, and two idle replicas cost four times as much as the manager inside the server.
    let topology = dice.pick(&[Topology::InServer, Topology::InServer, Topology::Replicas]);
    let semantics = dice.pick(&[Semantics::V0_4, Semantics::V0_5]);
    let faults = schedule.pick(&[0, 60, 60]);
    let is_allowed = |episode: &&Episode| names.is_empty() || names.iter().any(|name| name == episode.name);
    let ordinary = Vec::from_iter(ordinary().filter(is_allowed));
    let restoring = Vec::from_iter(restores::EPISODES.iter().filter(is_allowed));
    let slots = (turn * PER_SEED..).take(ordinary.len().min(PER_SEED as usize));
    let mut chosen = Vec::from_iter(slots.map(|slot| *cyclic(&ordinary, slot)));
    dice.shuffle(&mut chosen);
    // A restore is part of the first episode, so that the backup has only its objects.
    let has_own_restore = !restoring.is_empty() && (turn % 4 != 1 || chosen.is_empty());
    if has_own_restore {
        chosen.insert(0, *cyclic(&restoring, turn - (turn + 2) / 4));
    }
    let mut retains_volumes = dice.percent(25);
    let mut steps = Vec::new();
    for episode in chosen {
        let mut script = Script::new(episode.name, semantics, dice.fork(), schedule.fork(), faults);
        script.set_up(episode.is_in_tenant);
        (episode.write)(&mut script);
        if steps.is_empty() && !has_own_restore {
            script.insert_restore();
        }
        retains_volumes |= script.needs_retention;
        steps.extend(script.finish());
    }
    let target = Actor::Manager;
    Scenario {
        seed,
        topology,
        target,
        semantics,
        authenticates: false,
        retains_volumes,
        has_history: true,
        ineffective: 0,
        steps,
    }
}

fn cyclic<T>(items: &[T], index: u64) -> &T {
    &items[(index % items.len() as u64) as usize]
}
