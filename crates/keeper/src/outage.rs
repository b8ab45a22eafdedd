//! Backoff for parents whose requests fail for a reason that is likely to pass.

use crate::identity::{Identity, ObjectKey};
use std::collections::HashMap;
use std::time::Duration;
use tokio::time::Instant;

const SHORTEST_DELAY: Duration = Duration::from_secs(1);
const LONGEST_DELAY: Duration = Duration::from_secs(60);

pub use runtime::internal::controller::is_transient;

/// The current outage of each parent that has one. It is measured in time, because one run can have many failures.
#[derive(Debug, Default)]
pub(crate) struct Outages(HashMap<String, Outage>);

#[derive(Debug)]
struct Outage {
    since: Instant,
    /// The object of the latest failure.
    object: Identity,
}

impl Outages {
    /// Records a transient failure and returns the delay before the next attempt, which is the age of the outage.
    pub fn failed(&mut self, parent: &str, object: &Identity) -> Duration {
        let since = self.0.get(parent).map_or_else(Instant::now, |outage| outage.since);
        self.0.insert(parent.to_owned(), Outage { since, object: object.clone() });
        since.elapsed().clamp(SHORTEST_DELAY, LONGEST_DELAY)
    }

    /// Records a run that needs no retry. It ends the outage if it included the failed object; another slice does not.
    pub fn passed<'a>(&mut self, parent: &str, mut objects: impl Iterator<Item = &'a Identity>) {
        if self.0.get(parent).is_some_and(|outage| objects.any(|object| *object == outage.object)) {
            self.forget(parent);
        }
    }

    /// Returns whether a parent has an outage that started less than a minute ago.
    pub fn is_brief(&self, parent: &str) -> bool {
        self.0.get(parent).is_some_and(|outage| outage.since.elapsed() < LONGEST_DELAY)
    }

    /// Returns each parent that has an outage, with the object of its latest failure.
    pub fn objects(&self) -> Vec<(String, ObjectKey)> {
        self.0.iter().map(|(parent, outage)| (parent.clone(), outage.object.object())).collect()
    }

    pub fn forget(&mut self, parent: &str) {
        self.0.remove(parent);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Kind;

    #[tokio::test(start_paused = true)]
    async fn the_delay_doubles_until_the_failed_object_passes() {
        let map =
            |name: &str| Identity { kind: Kind::new("v1", "ConfigMap"), namespace: "n".into(), name: name.into() };
        let (mut outages, mut delays) = (Outages::default(), Vec::new());
        for _ in 0..9 {
            let delay = outages.failed("parent", &map("a"));
            delays.push((delay.as_secs(), outages.is_brief("parent")));
            outages.passed("parent", [&map("b")].into_iter());
            tokio::time::advance(delay).await;
        }
        assert_eq!(delays[..7], [1, 1, 2, 4, 8, 16, 32].map(|seconds| (seconds, true)));
        assert_eq!(delays[7..], [(60, false); 2]);
        outages.passed("parent", [&map("a")].into_iter());
        assert_eq!(outages.failed("parent", &map("a")), SHORTEST_DELAY);
    }
}
