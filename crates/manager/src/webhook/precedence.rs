//! Decides which replica maintains the webhook configurations while replicas want different ones, as in a rolling update.
//!
//! A starting replica takes over, so upgrades and rollbacks both take effect. The replicas that it supersedes leave the
//! configurations alone, but keep checking that it still runs: they set an annotation, which it removes. If the annotation
//! stays, they take over again. That ends an aborted rollout, and needs neither synchronized clocks nor writes at other times.

use object::Value;
use std::time::Duration;
use tokio::time::Instant;

/// The annotation that identifies the wanted webhooks. Replicas with the same version and flags have the same value.
pub const VARIANT: &str = "stanchion.dev/webhooks-variant";
/// The annotation with which a superseded replica asks whether the current variant is still wanted.
pub const CHALLENGE: &str = "stanchion.dev/webhooks-challenge";
/// The time between a response to a challenge and the next challenge.
const INTERVAL: Duration = Duration::from_secs(5);
/// How long a challenge may go unanswered.
const PATIENCE: Duration = Duration::from_secs(10);

/// A replica's action on the configurations.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Action {
    /// Correct drift, and remove a challenge.
    Maintain,
    /// Set a new challenge.
    Challenge,
    /// Decide again after this time.
    Wait(Duration),
}

/// A replica's standing.
#[derive(Default)]
pub enum Precedence {
    /// It has not registered its variant yet.
    #[default]
    Starting,
    Current,
    /// It has seen another variant, with this challenge or none, since this time.
    Superseded(Option<String>, Instant),
}

impl Precedence {
    /// Decides for a replica that wants `variant`, given the live ValidatingWebhookConfiguration.
    pub fn decide(&mut self, variant: &str, live: Option<&Value>, now: Instant) -> Action {
        let registered = live.and_then(|live| live.annotation(VARIANT));
        let challenge = live.and_then(|live| live.annotation(CHALLENGE));
        let since = match (&*self, registered) {
            (_, Some(registered)) if registered == variant => {
                *self = Precedence::Current;
                return Action::Maintain;
            }
            (Precedence::Starting, _) | (Precedence::Current, None) => return Action::Maintain,
            (Precedence::Superseded(seen, since), _) if seen.as_deref() == challenge => *since,
            _ => now,
        };
        *self = Precedence::Superseded(challenge.map(str::to_owned), since);
        // A deleted configuration counts as a challenge: the current replica gets the first chance to recreate it.
        let (limit, action) = match challenge.is_some() || live.is_none() {
            true => (PATIENCE, Action::Maintain),
            false => (INTERVAL, Action::Challenge),
        };
        Some(limit.saturating_sub(now - since)).filter(|rest| !rest.is_zero()).map_or(action, Action::Wait)
    }

    /// Notes that the replica has written its variant.
    pub fn registered(&mut self) {
        *self = Precedence::Current;
    }

    pub fn is_superseded(&self) -> bool {
        matches!(self, Precedence::Superseded(..))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use Action::{Challenge, Maintain, Wait};

    /// Runs steps of the time in seconds, the live variant (empty: deleted), the challenge and the expected action.
    fn check(steps: &[(u64, &str, &str, Action)]) {
        let (mut precedence, start) = (Precedence::default(), Instant::now());
        for &(seconds, variant, challenge, expected) in steps {
            let mut live = Value::from(object::Map::new());
            for (key, value) in [(VARIANT, variant), (CHALLENGE, challenge)].iter().filter(|it| !it.1.is_empty()) {
                live.set_at(&["metadata", "annotations", key], (*value).into());
            }
            let live = (!variant.is_empty()).then_some(&live);
            assert_eq!(precedence.decide("own", live, start + Duration::from_secs(seconds)), expected, "{seconds}");
        }
    }

    #[test]
    fn a_starting_replica_takes_over_and_repairs() {
        check(&[(0, "other", "", Maintain), (1, "own", "a", Maintain), (2, "", "", Maintain)]);
    }

    #[test]
    fn a_superseded_replica_waits_until_a_challenge_goes_unanswered() {
        check(&[
            (0, "own", "", Maintain),
            (1, "other", "", Wait(INTERVAL)),
            (6, "other", "", Challenge),
            (7, "other", "a", Wait(PATIENCE)),
            (8, "other", "", Wait(INTERVAL)),
            (14, "other", "b", Wait(PATIENCE)),
            (30, "other", "c", Wait(PATIENCE)),
            (40, "other", "c", Maintain),
        ]);
    }

    #[test]
    fn a_superseded_replica_recreates_a_deleted_configuration_last() {
        check(&[
            (0, "own", "", Maintain),
            (1, "other", "", Wait(INTERVAL)),
            (1, "", "", Wait(PATIENCE)),
            (11, "", "", Maintain),
        ]);
    }
}
