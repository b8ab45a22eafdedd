//! Detects that someone else has changed which requests the manager's webhooks receive.
//!
//! The manager records a digest when it writes a configuration. That works across releases with different webhooks.

use kinds::read::Read;
use object::{Value, json};
use std::time::Duration;
use tokio::time::Instant;

/// The annotation of a webhook configuration that holds its [`scope_digest`].
pub const SCOPE_DIGEST: &str = "stanchion.dev/scope-digest";
const FIELDS: [&str; 7] =
    ["name", "rules", "namespaceSelector", "objectSelector", "matchConditions", "matchPolicy", "failurePolicy"];
const FIRST_HOLD: Duration = Duration::from_secs(5);
const LONGEST_HOLD: Duration = Duration::from_secs(300);

/// Returns a digest of the fields that decide whether a request can bypass the webhooks of a configuration.
pub fn scope_digest(configuration: &Value) -> String {
    let values = configuration.list("webhooks").iter().flat_map(|webhook| FIELDS.map(|field| webhook.sub(field)));
    // The API server defaults a missing selector to an empty one.
    let texts = values.map(json::to_string).map(|text| if text == "{}" { "null".to_owned() } else { text });
    format!("{:x}", super::bindings::fnv(texts.flat_map(String::into_bytes)))
}

/// Returns whether a configuration differs from the one that a manager registered.
pub fn is_narrowed(configuration: &Value) -> bool {
    configuration.annotation(SCOPE_DIGEST).is_some_and(|digest| digest != scope_digest(configuration))
}

/// Distrusts restored configurations for a time that doubles with each narrowing. Otherwise a controller that keeps narrowing
/// them would find the permissions granted each time.
#[derive(Default)]
pub struct Hold {
    length: Duration,
    until: Option<Instant>,
}

impl Hold {
    /// Notes that a narrowed configuration has been restored.
    pub fn start(&mut self, now: Instant) {
        self.length = (self.length * 2).clamp(FIRST_HOLD, LONGEST_HOLD);
        self.until = Some(now + self.length);
    }

    /// Returns whether the configurations are still distrusted.
    pub fn is_on(&self, now: Instant) -> bool {
        self.until.is_some_and(|until| now < until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use object::yaml;

    #[test]
    fn only_changes_of_scope_count() {
        let read = |fields: &str| yaml::parse(format!("webhooks: [{{name: a, {fields}}}]").as_bytes()).unwrap();
        let digest = scope_digest(&read("timeoutSeconds: 10"));
        for (fields, expected) in [
            ("namespaceSelector: {}, objectSelector: {}, clientConfig: {caBundle: x}", false),
            ("namespaceSelector: {matchExpressions: [{key: a, operator: DoesNotExist}]}", true),
            ("objectSelector: {matchLabels: {a: b}}", true),
            ("matchConditions: [{name: a, expression: 'false'}]", true),
            ("failurePolicy: Ignore", true),
        ] {
            let mut configuration = read(fields);
            assert!(!is_narrowed(&configuration));
            configuration.set_at(&["metadata", "annotations", SCOPE_DIGEST], digest.as_str().into());
            assert_eq!(is_narrowed(&configuration), expected, "{fields}");
        }
    }

    #[test]
    fn the_hold_doubles() {
        let (mut hold, now) = (Hold::default(), Instant::now());
        assert!(!hold.is_on(now));
        hold.start(now);
        assert!(hold.is_on(now) && !hold.is_on(now + FIRST_HOLD));
        hold.start(now);
        assert!(hold.is_on(now + FIRST_HOLD));
    }
}
