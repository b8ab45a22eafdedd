//! The number of faults that each rule injected.

use crate::record::{FaultKind, Request, Run};
use serde::Serialize;
use std::collections::BTreeMap;

/// The faults that one rule injected.
#[derive(Debug, Serialize)]
pub struct FaultActivity {
    /// The rule's line in the faults file.
    pub line: u32,
    /// The fault.
    pub kind: FaultKind,
    /// The number of requests that it affected.
    pub count: u64,
}

/// The counts by rule. The servers of a suite share a faults file, so their counts add up.
#[derive(Default)]
pub(super) struct FaultCounts(BTreeMap<(u32, &'static str), FaultActivity>);

impl FaultCounts {
    pub fn into_rules(self) -> impl Iterator<Item = FaultActivity> {
        self.0.into_values()
    }

    pub fn start_run(&mut self, run: &Run) {
        for rule in &run.fault_rules {
            let activity = FaultActivity { line: rule.line, kind: rule.kind, count: 0 };
            self.0.entry((rule.rule, rule.kind.name())).or_insert(activity);
        }
    }

    pub fn request(&mut self, request: &Request) {
        if let Some(rule) = request.fault.and_then(|fault| self.0.get_mut(&(fault.rule, fault.kind.name()))) {
            rule.count += 1;
        }
    }
}

/// Returns whether an injected fault, other than a delay, decided the result of a request.
pub(super) fn is_injected_error(request: &Request) -> bool {
    request.fault.is_some_and(|fault| fault.kind != FaultKind::Delay)
}
