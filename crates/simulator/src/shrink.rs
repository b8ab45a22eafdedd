//! Removes the steps that a failure does not need.

use crate::scenario::{Scenario, Step};
use crate::{Error, child};
use std::cell::Cell;

/// Any removal can end a race, which would then take a thousand runs to shrink.
const MAX_RUNS: u32 = 150;

/// Returns a shorter scenario that still has a violation with this signature.
pub fn scenario(failing: &Scenario, signature: &str) -> Result<Scenario, Error> {
    let reached = child::run(failing, Some(signature))?.steps;
    eprintln!("shrinking the first {reached} of the {} steps of seed {}", failing.steps.len(), failing.seed);
    let runs = Cell::new(0);
    let fails = |units: &[&[Step]]| {
        if runs.replace(runs.get() + 1) >= MAX_RUNS {
            return Ok(false);
        }
        let outcome = child::run(&failing.with_steps(units.concat()), Some(signature))?;
        Ok(outcome.violations.iter().any(|violation| violation.signature == signature))
    };
    Ok(failing.with_steps(shrink(units(&failing.steps[..reached]), fails)?.concat()))
}

/// Returns the parts that can be removed. The promises of an episode hold only after all its earlier steps.
fn units(steps: &[Step]) -> Vec<&[Step]> {
    let begins_episode = |step: &Step| matches!(step, Step::Episode(_));
    let (single, episodes) = steps.split_at(steps.iter().position(begins_episode).unwrap_or(steps.len()));
    single.chunks(1).chain(episodes.chunk_by(|_, next| !begins_episode(next))).collect()
}

/// Returns a subsequence of `steps` that still `fails`, and from which no single step can be removed.
fn shrink<T: Clone>(mut steps: Vec<T>, fails: impl Fn(&[T]) -> Result<bool, Error>) -> Result<Vec<T>, Error> {
    let mut size = steps.len().div_ceil(4).max(1);
    loop {
        let before = steps.len();
        // Later steps depend on earlier ones, so removal starts at the end.
        let mut end = steps.len();
        while end > 0 {
            let start = end.saturating_sub(size);
            let candidate = [&steps[..start], &steps[end..]].concat();
            if fails(&candidate)? {
                steps = candidate;
            }
            end = start;
        }
        if size == 1 && steps.len() == before {
            return Ok(steps);
        }
        size = size.div_ceil(2);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_episode_is_removed_as_a_whole() {
        let wait = Step::Wait(crate::scenario::Wait::Idle);
        let episode = Step::Episode("name".to_owned());
        let steps = [&wait, &wait, &episode, &wait, &wait, &episode, &wait].map(Step::clone);
        assert_eq!(Vec::from_iter(units(&steps).iter().map(|unit| unit.len())), [1, 1, 3, 2]);
    }

    #[test]
    fn only_the_steps_of_the_failure_remain() {
        let fails = |steps: &[u32]| Ok([3, 41, 42].iter().all(|step| steps.contains(step)));
        assert_eq!(shrink((0..60).collect(), fails).unwrap(), [3, 41, 42]);
    }
}
