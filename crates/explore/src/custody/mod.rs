//! Follows all data through the commits of a run, and finds what is lost although the user has not asked for that.
//!
//! A comparison of runs cannot show such a loss: every run has it, and a new cluster has no earlier data. One rule covers
//! passwords, IDs, claims and their directories: whoever has had one must still have it at the end of each step. The
//! user may remove it, or an edit may switch it off, but nothing else may then take its place.

mod containers;
mod holdings;
mod ledger;
#[cfg(test)]
mod tests;
mod values;

use crate::state::{Baseline, Checkpoint, Id, Symptom};
use ledger::Ledger;
use std::collections::BTreeSet;
use std::fmt;
use store::Revision;

/// A step or an upgrade.
pub(crate) struct Period<'a> {
    pub end: &'a Checkpoint,
    pub intent: Intent,
    /// The commits of the user's own writes.
    pub user_commits: BTreeSet<Revision>,
}

/// What the user asks for in a period.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Intent {
    /// The setup, in which every object is the user's.
    Setup,
    /// The first start of the operator.
    Start,
    /// A new manifest or another version of the operator. Neither asks to remove anything.
    Addition,
    /// A change, which may switch off whatever has needed some data.
    Edit,
    /// A change that pauses or stops a custom resource. Its Pods may go, but its data has to remain for their return.
    Pause,
    Deletion,
}

/// Data that one of its holders no longer has.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Loss {
    Deleted(Id),
    Overwritten {
        object: Id,
        field: String,
    },
    /// The value is still stored, but Pods no longer get it.
    Withheld {
        object: Id,
        field: String,
    },
    Unmounted(Id),
    /// A container gets another directory of the claim.
    Shifted(Id),
    Replaced {
        claim: Id,
        by: Id,
    },
}

/// Returns the losses in the last of some consecutive periods. `baseline` shows which values are generated.
pub(crate) fn losses(periods: &[Period<'_>], baseline: &Baseline) -> BTreeSet<Loss> {
    let mut ledger = Ledger::new(periods, &baseline.data_fields());
    periods.iter().fold(BTreeSet::new(), |_, period| ledger.follow(period))
}

impl Loss {
    /// Returns whether a difference from the references shows this loss.
    pub fn explains(&self, difference: &Symptom) -> bool {
        match (self, difference) {
            (Loss::Overwritten { object, field }, Symptom::Regenerated { object: name, field: changed }) => {
                field == changed && name.stands_for(object)
            }
            _ => false,
        }
    }
}

impl fmt::Display for Loss {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Loss::Deleted(object) => write!(f, "{object} is deleted"),
            Loss::Overwritten { object, field } => write!(f, "{object} gets a new value for {field}"),
            Loss::Withheld { object, field } => write!(f, "a container no longer gets {field} of {object}"),
            Loss::Unmounted(claim) => write!(f, "{claim} is no longer mounted"),
            Loss::Shifted(claim) => write!(f, "{claim} is mounted with another subPath"),
            Loss::Replaced { claim, by } => write!(f, "{by} takes the place of {}", claim.name),
        }
    }
}
