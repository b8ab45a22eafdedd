//! Decides what a phase or a condition reports about the readiness of its resource.

use super::Fields;
use serde_json::Value;

/// The conditions that report whether the last reconciliation has succeeded.
const RECONCILED: [&str; 2] = [".status.conditions.Reconciled", ".status.conditions.Synced"];
/// Parts of the values that report a failure.
const FAILED: [&str; 9] =
    ["false", "fail", "error", "invalid", "degraded", "stalled", "notready", "unready", "unhealthy"];
/// Parts of the values that report that the operator waits.
const WAITING: [&str; 7] = ["unknown", "unavailable", "pending", "wait", "attempt", "retry", "retries"];
/// Parts of the values that report unfinished work.
const WORKING: [&str; 10] = [
    "creating",
    "starting",
    "initializing",
    "provisioning",
    "progress",
    "reconciling",
    "deploying",
    "installing",
    "updating",
    "upgrading",
];
/// The whole values that report success.
const READY: [&str; 11] = [
    "true",
    "ready",
    "running",
    "available",
    "active",
    "healthy",
    "synced",
    "deployed",
    "installed",
    "succeeded",
    "completed",
];

/// The meaning of a field that reports readiness.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Readiness {
    Ready,
    NotReady,
    /// The operator has stopped working, probably at the user's request.
    Paused,
    /// A phase can have any name. An unknown one counts as ready, which the report has to mention.
    Unrecognized,
}

impl Readiness {
    /// The fields that prove readiness by themselves, in order of precedence.
    pub const PROOFS: [&str; 3] = [".status.conditions.Ready", ".status.conditions.Available", ".status.ready"];
    /// The fields that name a phase.
    pub const PHASES: [&str; 3] = [".status.phase", ".status.state", ".status.status"];

    /// Returns the fields that report readiness, in order of precedence.
    pub fn paths() -> impl Iterator<Item = &'static str> {
        Self::PROOFS.into_iter().chain(Self::PHASES).chain(RECONCILED)
    }

    /// Returns the path and the value of the field that decides for an object: the first with a known meaning, if any has one.
    pub fn field(fields: &Fields) -> Option<(&'static str, &Value)> {
        let present = Self::paths().filter_map(|path| Some((path, fields.get(path).filter(|value| *value != "")?)));
        present.min_by_key(|(_, value)| Self::of(&value.to_string()) == Readiness::Unrecognized)
    }

    /// Classifies a value, regardless of case, quotes and separators.
    pub fn of(value: &str) -> Readiness {
        let word = value.to_lowercase().replace(['"', ' ', '-', '_'], "");
        if READY.contains(&word.as_str()) {
            Readiness::Ready
        } else if FAILED.iter().chain(&WAITING).chain(&WORKING).any(|part| word.contains(part)) {
            Readiness::NotReady
        } else if word.contains("paused") || word.contains("suspended") {
            Readiness::Paused
        } else {
            Readiness::Unrecognized
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_count_does_not_hide_a_failure() {
        let fields =
            Fields::from([(".status.ready".to_owned(), 0.into()), (".status.phase".to_owned(), "Failed".into())]);
        assert_eq!(Readiness::field(&fields).unwrap().0, ".status.phase");
    }

    #[test]
    fn only_a_known_word_proves_readiness() {
        for (values, expected) in [
            ("True Running Installed", Readiness::Ready),
            ("Progressing Reconciling Deploying Degraded NOT_READY Retrying Stalled", Readiness::NotReady),
            ("Suspended", Readiness::Paused),
            ("Inactive Retrieved 0/3", Readiness::Unrecognized),
        ] {
            values.split(' ').for_each(|value| assert_eq!(Readiness::of(value), expected, "{value}"));
        }
    }
}
