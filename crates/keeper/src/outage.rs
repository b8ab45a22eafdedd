//! Backoff for parents whose requests fail for a reason that is likely to pass.

use client::Error;
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

const SHORTEST_DELAY: Duration = Duration::from_secs(1);
const LONGEST_DELAY: Duration = Duration::from_secs(60);
/// An outage is over after this time without a failure.
const QUIET: Duration = Duration::from_secs(150);

/// Returns whether the same request may succeed later without any change by a user.
pub(crate) fn is_transient(error: &Error) -> bool {
    let Some(status) = error.status() else { return matches!(error, Error::Transport(_)) };
    match status.code {
        429 | 502..=504 => true,
        // A manifest that does not fit its schema gets a 500 without a reason too.
        500 => !status.reason.is_empty() || ["etcdserver", "rpc error"].iter().any(|s| status.message.starts_with(s)),
        409 => error.is_conflict() && crate::cluster::FieldConflict::read(error).is_empty(),
        _ => false,
    }
}

/// The current outage of each parent that has one. It is measured in time, because one run can have many failures.
#[derive(Debug, Default)]
pub(crate) struct Outages(HashMap<String, Outage>);

#[derive(Debug)]
struct Outage {
    first: Instant,
    last: Instant,
}

impl Outages {
    /// Records a transient failure and returns the delay before the next attempt, which is the age of the outage.
    pub fn failed(&mut self, parent: &str) -> Duration {
        let now = Instant::now();
        let first = self.current(parent).map_or(now, |outage| outage.first);
        self.0.insert(parent.to_owned(), Outage { first, last: now });
        (now - first).clamp(SHORTEST_DELAY, LONGEST_DELAY)
    }

    /// Returns whether a parent has an outage that started less than a minute ago.
    pub fn is_brief(&self, parent: &str) -> bool {
        self.current(parent).is_some_and(|outage| outage.first.elapsed() < LONGEST_DELAY)
    }

    pub fn forget(&mut self, parent: &str) {
        self.0.remove(parent);
    }

    fn current(&self, parent: &str) -> Option<&Outage> {
        self.0.get(parent).filter(|outage| outage.last.elapsed() < QUIET)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::Status;

    #[tokio::test(start_paused = true)]
    async fn the_delay_doubles_until_the_outage_is_over() {
        let (mut outages, mut delays) = (Outages::default(), Vec::new());
        for _ in 0..9 {
            let delay = outages.failed("a");
            delays.push((delay.as_secs(), outages.is_brief("a")));
            tokio::time::advance(delay).await;
        }
        assert_eq!(delays[..7], [1, 1, 2, 4, 8, 16, 32].map(|seconds| (seconds, true)));
        assert_eq!(delays[7..], [(60, false); 2]);
        tokio::time::advance(QUIET).await;
        assert_eq!(outages.failed("a"), SHORTEST_DELAY);
    }

    #[test]
    fn mistakes_in_a_manifest_are_not_transient() {
        for (status, expected) in [
            (Status::internal("failed calling webhook"), true),
            (Status::timeout("late"), true),
            (Status::unknown("etcdserver: leader changed"), true),
            (Status::unknown("failed to create typed patch object"), false),
            (Status::bad_request("no"), false),
        ] {
            assert_eq!(is_transient(&status.clone().into()), expected, "{}", status.message);
        }
    }
}
