//! A user's consent that a parent creates new data instead of waiting for a restore.

use jiff::Timestamp;
use object::Value;

/// Annotation of a parent: a time, optionally followed by namespaces, separated by spaces.
pub const SKIP_RESTORE: &str = "tenancy.stanchion.dev/skip-restore";

/// The restores for which a parent does not wait.
#[derive(Clone, Debug, Default)]
pub struct Skip {
    /// The consent does not extend to a restore that begins later.
    time: Option<Timestamp>,
    /// All, if it is empty.
    namespaces: Vec<String>,
}

/// An annotation that would have no effect, or would cover a restore that has not begun.
#[derive(Debug, thiserror::Error)]
#[error(
    "the annotation {SKIP_RESTORE} must be a time that is not in the future, such as {now:.0}, and then any namespaces, \
     separated by spaces"
)]
pub struct Invalid {
    now: Timestamp,
}

impl Skip {
    /// Reads the annotation of a parent. An invalid one covers nothing.
    pub fn of(parent: &Value) -> Self {
        let mut words = parent.annotation(SKIP_RESTORE).unwrap_or_default().split_whitespace();
        Skip { time: words.next().and_then(|time| time.parse().ok()), namespaces: words.map(str::to_owned).collect() }
    }

    /// Returns whether the parent continues in a namespace, despite a restore that has begun at `start`.
    pub fn covers(&self, start: Timestamp, namespace: &str) -> bool {
        self.time >= Some(start) && (self.namespaces.is_empty() || self.namespaces.iter().any(|it| it == namespace))
    }

    /// Checks an annotation that a user is writing. The user's clock may be a minute ahead.
    ///
    /// # Errors
    ///
    /// It is invalid.
    pub fn validate(&self, now: Timestamp) -> Result<(), Invalid> {
        let is_valid = self.time.is_some_and(|time| time.duration_since(now).as_mins() < 1)
            && self.namespaces.iter().all(|name| object::names::dns1123_label(name).is_empty());
        is_valid.then_some(()).ok_or(Invalid { now })
    }
}

/// Tells users how to end a wait in one namespace, or in all if that is empty.
pub fn instructions(namespace: &str) -> String {
    let (place, separator) = if namespace.is_empty() { ("all namespaces", "") } else { (namespace, " ") };
    format!(
        "to continue with new data in {place}, annotate the parent with {SKIP_RESTORE}=\"$(date -u +%FT%TZ){separator}{namespace}\""
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_consent_covers_only_its_namespaces_and_the_restores_that_had_begun() {
        let [start, now] = ["2030-01-01T10:00:00Z", "2030-01-01T10:05:00Z"].map(|time| time.parse().unwrap());
        for (value, covers, is_valid) in [
            ("2030-01-01T10:00:00Z", true, true),
            ("2030-01-01T11:00:09+01:00 blog shop", true, true),
            ("2030-01-01T10:00:00Z blog", false, true),
            ("2030-01-01T10:00:00Z blog,shop", false, false),
            ("2030-01-01T09:59:59Z", false, true),
            ("2030-01-01T12:05:00Z", true, false),
            ("true", false, false),
        ] {
            let parent = format!("metadata: {{annotations: {{tenancy.stanchion.dev/skip-restore: '{value}'}}}}");
            let skip = Skip::of(&object::yaml::parse(parent.as_bytes()).unwrap());
            assert_eq!((skip.covers(start, "shop"), skip.validate(now).is_ok()), (covers, is_valid), "{value}");
        }
    }
}
