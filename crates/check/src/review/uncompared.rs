//! Decides whether a change affects objects that are unknown, so that the list of changes is incomplete.

use super::fate::{Fate, Successors};
use crate::finding::Severity;
use crate::inventory::{Deployer, Extent, Opaque, Tool};
use object::Value;

/// Why the objects of a deployer were not all compared.
pub(super) struct Uncompared {
    pub severity: Severity,
    pub reason: String,
}

impl Uncompared {
    /// Returns the result for a change to an input. It is a warning if that can delete objects.
    pub fn input(description: &str, may_delete: bool) -> Self {
        let reason = format!("the change affects {description}");
        match may_delete {
            true => Uncompared::warning(reason + ", and can delete objects that may hold data"),
            false => Uncompared { severity: Severity::Note, reason },
        }
    }

    pub fn warning(reason: String) -> Self {
        Uncompared { severity: Severity::Warning, reason }
    }
}

/// Returns why a previous deployer may delete objects that are not listed. The first rule that applies decides.
pub(super) fn of_previous<'a>(successors: &Successors<'a>, old: &'a Deployer) -> Option<Uncompared> {
    let new = successors.of(old);
    if old.tool != Tool::User && matches!(successors.fate(old, &Value::Null, new.is_some()), Fate::Deleted(_)) {
        let cause = old.opaque.iter().find(|input| input.kind != Opaque::Revision)?.kind.description();
        let reason = format!("the change deletes its objects, which may hold data; some depend on {cause}");
        return Some(Uncompared::warning(reason));
    }
    // A deployer that is gone and leaves its objects deletes nothing.
    let new = new.or((old.tool == Tool::User).then_some(old))?;
    if new.tool == Tool::Argo && new.prunes() && !old.prunes() {
        let reason = "the change enables pruning, and the objects that earlier revisions have left may hold data";
        return Some(Uncompared::warning(reason.to_owned()));
    }
    // The objects of a source that is only removed are known.
    let is_replaced = successors.gained_inputs(new).contains(&Opaque::Revision);
    let kind = successors.lost_inputs(old).into_iter().find(|kind| *kind != Opaque::Revision || is_replaced)?;
    Some(Uncompared::input(kind.description(), new.may_delete()))
}

/// Returns why the objects of a current deployer are not all listed.
pub(super) fn of_current<'a>(successors: &Successors<'a>, new: &'a Deployer) -> Option<Uncompared> {
    let kind = successors.gained_inputs(new).into_iter().find(|kind| *kind != Opaque::Revision)?;
    let has_known_objects = matches!(kind, Opaque::Values | Opaque::Upgrade);
    // Any other input can only add objects.
    let may_remove = successors.has_predecessor(new) && (new.extent == Extent::Failed || has_known_objects);
    (may_remove || !has_known_objects).then(|| Uncompared::input(kind.description(), may_remove && new.may_delete()))
}
