//! The delay that lets the changes of many objects share one reconciliation.
//!
//! A status, an Endpoints object or a quota's usage summarizes many objects. Computing it again after every change
//! would take quadratic time. A delay in proportion to their number keeps its share of the CPU constant instead.

use std::time::Duration;

/// The delay for each of the first few other objects. It saves writes, which cost more than reading those objects.
const PER_WRITE: Duration = Duration::from_millis(5);
/// The number of objects to which [`PER_WRITE`] applies.
pub(crate) const FEW: usize = 10;
/// The delay for every other object, which is about thirty times the duration of a cache read.
const PER_READ: Duration = Duration::from_micros(100);
const LONGEST: Duration = Duration::from_secs(15);

/// Returns how long to collect changes before a reconciliation that reads this many objects. A single one has no delay.
pub(crate) fn delay(objects: usize) -> Duration {
    weighted_delay(objects, 1)
}

/// Like [`delay`], for a reconciliation that spends `weight` times as much on each object.
pub(crate) fn weighted_delay(objects: usize, weight: u32) -> Duration {
    let times = |each: Duration, count: usize| each * u32::try_from(count).unwrap_or(u32::MAX);
    let others = objects.saturating_sub(1);
    (times(PER_WRITE, others.min(FEW)) + times(PER_READ * weight, others)).min(LONGEST)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_delay_grows_from_zero_to_a_limit() {
        let delays = [0, 1, 3, 1001, usize::MAX].map(|objects| delay(objects).as_millis());
        assert_eq!(delays, [0, 0, 10, 150, 15_000]);
    }
}
