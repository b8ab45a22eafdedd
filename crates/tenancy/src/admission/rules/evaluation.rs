//! Evaluates one value against allow, deny and audit rules.
//!
//! Among the allow and deny rules that match, the last one decides. If none matches, the value passes only if there is no
//! allow rule for the property.

use super::{Check, Write, deny};
use crate::api::matching;
use kinds::read::Read;
use object::Value;

/// The number of allowed entries that a message lists.
const MAX_LISTED: usize = 10;

/// A property of objects that rules restrict.
pub struct Property {
    pub name: &'static str,
    /// The reason of the event for a denial.
    pub reason: &'static str,
    /// The plural that introduces the allowed entries.
    pub plural: &'static str,
    /// Returns whether an entry of a rule matches a value.
    pub matches: fn(&Value, &str) -> Result<bool, String>,
    /// Describes an entry.
    pub describe: fn(&Value) -> String,
    /// Formats the message for a deny or audit rule that matched.
    pub message: fn(&Hit<'_>) -> String,
}

/// A deny or audit entry that matched a value.
pub struct Hit<'a> {
    pub property: &'a Property,
    pub entry: &'a Value,
    pub value: &'a str,
    pub path: &'a str,
    pub is_audit: bool,
}

impl Property {
    /// Returns a property whose entries are `{exact, exp, negate}`.
    pub const fn matched(name: &'static str, reason: &'static str, plural: &'static str) -> Self {
        let message: fn(&Hit<'_>) -> String = |hit| {
            hit.because(&format!("matched {} rule {}", if hit.is_audit { "audit" } else { "denied" }, hit.rule()))
        };
        Property { name, reason, plural, matches: matching::matches, describe: matching::describe, message }
    }

    /// Returns a property whose entries are strings.
    pub const fn listed(name: &'static str, reason: &'static str, plural: &'static str) -> Self {
        Property {
            matches: |entry, value| Ok(entry.as_str() == Some(value)),
            describe: |entry| entry.as_str().unwrap_or_default().to_owned(),
            ..Property::matched(name, reason, plural)
        }
    }
}

impl Hit<'_> {
    /// Describes the entry.
    pub fn rule(&self) -> String {
        (self.property.describe)(self.entry)
    }

    /// Returns the verb for the outcome.
    pub fn outcome(&self) -> &'static str {
        if self.is_audit { "matched audit" } else { "is denied by" }
    }

    /// Formats the standard message with a detail.
    pub fn because(&self, detail: &str) -> String {
        format!("{} {:?} at {} {} namespace rule: {detail}", self.property.name, self.value, self.path, self.outcome())
    }
}

impl<'a> Write<'a> {
    /// Evaluates a non-empty value. `entries` returns the property's entries in an `enforce` body. Returns the entry that
    /// allowed the value, if any.
    pub(super) fn evaluate<I>(
        &self,
        property: &Property,
        value: &str,
        path: &str,
        entries: impl Fn(&'a Value) -> I,
    ) -> Check<Option<&'a Value>>
    where
        I: IntoIterator<Item = &'a Value>,
    {
        let message = |entry, is_audit| (property.message)(&Hit { property, entry, value, path, is_audit });
        let (mut allowed, mut decision) = (Vec::new(), None);
        for rule in self.rules.iter().filter(|_| !value.is_empty()) {
            let (action, mut first) = (rule.text("action"), None);
            for entry in entries(rule) {
                allowed.extend((action == "allow").then_some(entry));
                if first.is_none() && (property.matches)(entry, value)? {
                    first = Some(entry);
                }
            }
            match first {
                Some(entry) if action == "audit" => self.audit(message(entry, true)),
                Some(entry) => decision = Some((action == "allow", entry)),
                None => {}
            }
        }
        match decision {
            Some((true, entry)) => Ok(Some(entry)),
            Some((false, entry)) => deny(property.reason, message(entry, false)),
            None if allowed.is_empty() => Ok(None),
            None => {
                let mut listed: Vec<String> =
                    allowed.iter().take(MAX_LISTED).map(|entry| (property.describe)(entry)).collect();
                listed.extend((allowed.len() > MAX_LISTED).then(|| format!("and {} more", allowed.len() - MAX_LISTED)));
                let (Property { name, plural, .. }, listed) = (property, listed.join(", "));
                deny(
                    property.reason,
                    format!(
                        "{name} {value:?} at {path} is not allowed by namespace rule: value did not match any allowed rule. Allowed {plural}: {listed}"
                    ),
                )
            }
        }
    }

    /// Records that an audit rule matched.
    pub(super) fn audit(&self, message: String) {
        self.audits.lock().push(message);
    }
}

/// Returns the `workloads` of an `enforce` body if they apply to a target such as `pod/containers`, or else null.
pub fn workloads<'a>(rule: &'a Value, target: &str) -> &'a Value {
    let targets = rule.sub("workloads").list("targets");
    if targets.is_empty() || targets.iter().any(|entry| entry.as_str() == Some(target)) {
        rule.sub("workloads")
    } else {
        &Value::Null
    }
}
