//! Decides what an operator may change when it repairs a deleted child. Anything else is harm.

use super::{Transition, Weight};
use crate::custody::{self, Intent, Loss, Period};
use crate::differences;
use crate::evidence::is_setback;
use crate::perturbation::Fault;
use crate::state::{Id, Losses, Symptom, is_within};
use regex::Regex;
use std::collections::BTreeSet;
use std::sync::LazyLock;

/// Matches the name, the zone or the address of a simulated node. A new Pod can be placed on any of them.
static PLACEMENT: LazyLock<Option<Regex>> =
    LazyLock::new(|| Regex::new(r"(^|[^\w-])node-\d+\b|\bzone-[abc]\b|\b198\.51\.\d+\.\d+").ok());

/// A transition that repairs a child, or one of the steps after it.
pub(super) struct Repair<'a> {
    transition: &'a Transition<'a>,
    fault: &'a Fault,
    losses: Losses<'a>,
    /// The generated data that is lost beyond what the user has deleted with the child.
    replaced: BTreeSet<Loss>,
    /// Whether the new child differs from the references as it does in a new cluster.
    lacks_traces: bool,
}

impl<'a> Repair<'a> {
    /// Returns `None` for any other fault than a deleted child.
    pub fn new(transition: &'a Transition<'a>, fault: &'a Fault, differences: &[Symptom]) -> Option<Repair<'a>> {
        let is_regenerated = |difference: &Symptom| matches!(difference, Symptom::Regenerated { .. });
        let child = transition.deleted_child.filter(|_| differences.iter().any(is_regenerated));
        matches!(fault, Fault::DeletedChild { .. }).then(|| Repair {
            transition,
            fault,
            losses: transition.losses(),
            replaced: child.map(|child| replaced_data(transition, child)).unwrap_or_default(),
            lacks_traces: differences.iter().any(|difference| lacks_trace(transition, difference)),
        })
    }

    /// Returns the significance of a difference. The first rule that applies decides.
    pub fn weigh(&self, difference: &Symptom) -> Weight {
        let Some(object) = difference.object() else { return Weight::Harm };
        let is_lost = self.losses.includes(difference);
        match (object.builtin_kind(), difference) {
            _ if self.replaced.iter().any(|loss| loss.explains(difference)) => Weight::Harm,
            (_, Symptom::Deleted { .. }) if !is_lost => Weight::Expected,
            // A Job may set the new child up, or initialize the existing data again.
            ("Job", Symptom::Created { .. }) if self.belongs_to_child(object) => Weight::Expected,
            ("Job", Symptom::Created { .. }) => Weight::Doubt,
            ("Job", _) if difference.surplus().is_some() => Weight::Doubt,
            ("Job", _) => Weight::Hint,
            // The Pods may need the new child.
            ("Pod", Symptom::Deleted { .. }) => Weight::Doubt,
            _ if is_lost || difference.is_outdated_copy() => Weight::Harm,
            (_, Symptom::Regenerated { .. }) if self.fault.deletes(object) => Weight::Expected,
            _ if lacks_trace(self.transition, difference) => Weight::Hint,
            _ if self.fault.deletes(object) && !difference.is_in_status() => Weight::Harm,
            _ if is_placement(difference) => Weight::Hint,
            _ if difference.is_in_status() => self.weigh_status(object, difference),
            (_, Symptom::Field { field, .. }) if is_within(field, "metadata.annotations") => Weight::Hint,
            // A rollout restarts the Pods that need the new child.
            (_, Symptom::Field { field, expected: None, .. }) if field.contains(".metadata.annotations.") => {
                Weight::Hint
            }
            (_, Symptom::Regenerated { .. } | Symptom::Count { expected: 0, .. }) => Weight::Hint,
            _ => Weight::Harm,
        }
    }

    /// Returns the significance of a difference in a status. It may only gain a record of the repair.
    fn weigh_status(&self, object: &Id, difference: &Symptom) -> Weight {
        let state = self.transition.after;
        let number = |value: &Option<String>| value.as_deref()?.parse::<u64>().ok();
        match difference {
            _ if is_setback(difference, Some(state)) => Weight::Harm,
            _ if self.lacks_traces => Weight::Hint,
            _ if !differences::may_be_intended(difference, state, false, false) => Weight::Harm,
            // The cluster counts the Pods of a new workload by other revisions.
            _ if object.is_workload() && self.fault.deletes(object) => Weight::Hint,
            Symptom::Field { expected: None, .. } => Weight::Hint,
            Symptom::Field { actual, expected, .. } if number(actual) > number(expected) => Weight::Hint,
            _ => Weight::Doubt,
        }
    }

    fn belongs_to_child(&self, object: &Id) -> bool {
        let dependents = self.transition.before.dependents(&self.transition.deleted_child.into_iter().collect());
        dependents.into_iter().any(|id| object.stands_for(id))
    }
}

fn replaced_data(transition: &Transition<'_>, child: &Id) -> BTreeSet<Loss> {
    let versions = transition.after.versions.iter().filter(|version| version.object.id == *child);
    let deletions = versions.filter(|version| !version.exists || version.object.is_terminating());
    let user_commits = deletions.take(1).map(|version| version.object.revision).collect();
    let periods = [
        Period { end: transition.before, intent: Intent::Edit, user_commits: BTreeSet::new() },
        Period { end: transition.after, intent: Intent::Edit, user_commits },
    ];
    custody::losses(&periods, transition.baseline)
}

/// Returns whether the new child lacks something that only earlier steps have given the old one.
fn lacks_trace(transition: &Transition<'_>, difference: &Symptom) -> bool {
    let Symptom::Field { object, field, actual, expected } = difference else { return false };
    let has_history = |child: &Id| transition.before.created.iter().all(|new| new.id != *child);
    transition.deleted_child.is_some_and(|child| object.stands_for(child) && has_history(child))
        && (differences::is_trace(field, expected.as_deref(), actual.as_deref())
            || differences::is_autoscaled(difference, transition.after))
}

/// Returns whether two values differ only in the nodes that they refer to.
pub(super) fn is_placement(difference: &Symptom) -> bool {
    let Symptom::Field { actual: Some(actual), expected: Some(expected), .. } = difference else { return false };
    let masked = |pattern: &Regex, text| pattern.replace_all(text, "$1*");
    actual != expected && PLACEMENT.iter().any(|pattern| masked(pattern, actual) == masked(pattern, expected))
}
