//! Evaluates one value against allow, deny and audit rules.
//!
//! Among the allow and deny rules that match, the last one decides. If none matches, the value passes only if there is no
//! allow rule for the property.

use super::{Check, Write, deny};
use crate::api::matching::Matcher;
use crate::api::rule::{Action, Enforce};

/// The number of allowed entries that a message lists.
const MAX_LISTED: usize = 10;

/// A property of objects that rules restrict with entries of type `T`.
pub struct Property<T> {
    pub name: &'static str,
    /// The reason of the event for a denial.
    pub reason: &'static str,
    /// The plural that introduces the allowed entries.
    pub plural: &'static str,
    /// Returns whether an entry of a rule matches a value.
    pub matches: fn(&T, &str) -> Result<bool, String>,
    /// Describes an entry.
    pub describe: fn(&T) -> String,
    /// Formats the message for a deny or audit rule that matched.
    pub message: fn(&Hit<'_, T>) -> String,
}

/// A deny or audit entry that matched a value.
pub struct Hit<'a, T> {
    pub property: &'a Property<T>,
    pub entry: &'a T,
    pub value: &'a str,
    pub path: &'a str,
    pub is_audit: bool,
}

impl Property<Matcher> {
    pub const fn matched(name: &'static str, reason: &'static str, plural: &'static str) -> Self {
        Property { name, reason, plural, matches: Matcher::matches, describe: |entry| entry.to_string(), message }
    }
}

impl Property<String> {
    pub const fn listed(name: &'static str, reason: &'static str, plural: &'static str) -> Self {
        Property { name, reason, plural, matches: |entry, value| Ok(entry == value), describe: String::clone, message }
    }
}

fn message<T>(hit: &Hit<'_, T>) -> String {
    hit.because(&format!("matched {} rule {}", if hit.is_audit { "audit" } else { "denied" }, hit.rule()))
}

impl<T> Hit<'_, T> {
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
    pub(super) fn evaluate<T, I>(
        &self,
        property: &Property<T>,
        value: &str,
        path: &str,
        entries: impl Fn(&'a Enforce) -> I,
    ) -> Check<Option<&'a T>>
    where
        T: 'a,
        I: IntoIterator<Item = &'a T>,
    {
        let message = |entry: &T, is_audit| (property.message)(&Hit { property, entry, value, path, is_audit });
        let (mut allowed, mut decision) = (Vec::new(), None);
        for rule in self.enforced().filter(|_| !value.is_empty()) {
            let (action, mut first) = (rule.action, None);
            for entry in entries(rule) {
                allowed.extend((action == Action::Allow).then_some(entry));
                if first.is_none() && (property.matches)(entry, value)? {
                    first = Some(entry);
                }
            }
            match first {
                Some(entry) if action == Action::Audit => self.audit(message(entry, true)),
                Some(entry) => decision = Some((action == Action::Allow, entry)),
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
