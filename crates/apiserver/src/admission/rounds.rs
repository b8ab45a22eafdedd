//! The two rounds of mutating admission.
//!
//! Policies and webhooks run in sequence. Those that request reinvocation run again, in the same order, if the object
//! changed after they ran.

use std::collections::HashSet;

/// The reinvocation state of one request.
#[derive(Debug, Default)]
pub struct Rounds {
    second: bool,
    webhooks: Reinvocation,
    policies: Reinvocation,
}

/// Which of the webhooks, or of the policies, see the object once more.
#[derive(Debug, Default)]
pub(crate) struct Reinvocation {
    second: bool,
    /// Ran, and would run again.
    called: HashSet<String>,
    /// Run again.
    again: HashSet<String>,
    /// How often one of them changed the object.
    changes: usize,
    /// How often the others had changed it when these last ran.
    seen: usize,
}

impl Rounds {
    /// Whether this is the second round.
    pub fn is_second(&self) -> bool {
        self.second
    }

    /// Starts the second round and returns true, if one is needed.
    pub(crate) fn next(&mut self) -> bool {
        if self.second || self.webhooks.changes + self.policies.changes == 0 {
            return false;
        }
        self.second = true;
        true
    }

    /// Of the webhooks.
    pub(crate) fn of_webhooks(&mut self) -> &mut Reinvocation {
        self.webhooks.start(self.second, self.policies.changes)
    }

    /// Of the policies.
    pub(crate) fn of_policies(&mut self) -> &mut Reinvocation {
        self.policies.start(self.second, self.webhooks.changes)
    }
}

impl Reinvocation {
    /// They are about to run; the others changed the object so often.
    fn start(&mut self, second: bool, others: usize) -> &mut Self {
        self.second = second;
        if second && others > self.seen {
            self.again.extend(self.called.drain());
        }
        self.seen = others;
        self
    }

    /// Whether one of them runs in this round.
    pub fn runs(&self, key: &str) -> bool {
        !self.second || self.again.contains(key)
    }

    /// The one that runs changed the object: those before it have to see that.
    pub fn changed(&mut self) {
        self.again.extend(self.called.drain());
        self.changes += 1;
    }

    /// One of those that may run again ran.
    pub fn ran(&mut self, key: &str) {
        self.called.insert(key.to_owned());
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_round_follows_only_a_change() {
        let mut rounds = Rounds::default();
        rounds.of_policies().ran("a");
        rounds.of_webhooks().ran("b");
        assert!(!rounds.next());
    }

    #[test]
    fn steps_before_a_change_are_reinvoked() {
        let mut rounds = Rounds::default();
        let policies = rounds.of_policies();
        policies.ran("a");
        policies.changed();
        policies.ran("b");
        rounds.of_webhooks().ran("w");
        assert!(rounds.next());
        let policies = rounds.of_policies();
        assert!(policies.runs("a") && !policies.runs("b") && !policies.runs("never"));
        assert!(!rounds.of_webhooks().runs("w"));
        assert!(!rounds.next());
    }

    #[test]
    fn changes_by_other_steps_cause_reinvocation() {
        let mut rounds = Rounds::default();
        rounds.of_policies().ran("a");
        let webhooks = rounds.of_webhooks();
        webhooks.changed();
        webhooks.ran("w");
        assert!(rounds.next());
        let policies = rounds.of_policies();
        assert!(policies.runs("a"));
        policies.changed();
        assert!(rounds.of_webhooks().runs("w"));
    }
}
