//! The ordered table of rules. docs/deletion-reference.md has the same rows for users.

use runtime::internal::decisions;

use super::facts::{Cause, Choice, Content, Contents, Cordon, Facts, Heir, Need, Ownership, Standing};
use super::{Clearance, Obstacle, Verdict};
use crate::prune::{Guard, Reason};

/// A row of the table, named after the object to which it applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Row {
    /// It is not the parent's.
    NotOwned,
    /// It is in another tenant.
    Foreign,
    /// It is data in a namespace that has left its tenant.
    Stranded,
    /// A policy or a mark keeps it.
    Kept,
    /// Another parent has applied it too.
    Shared,
    /// It is held.
    Held,
    /// Another parent declares it, or may do so.
    Declared,
    /// A former heir declared it with the policy `Orphan`.
    Promised,
    /// It is data that another parent wants, but cannot inherit.
    Contended,
    /// Its parent is deleted, and its contents stay.
    ContentsStay,
    /// Its parent is deleted, and the claims that need it stay.
    ClaimsStay,
    /// It has the contents of others.
    ContentsOfOthers,
    /// It has moved under the same spec.
    Moved,
    /// It is data that no edit has removed, or an adopted object that a rollback removes.
    Unexplained,
    /// It is data that a rollback or an edit of a managed parent has removed.
    Indirect,
    /// It is a Secret whose claims remain.
    ClaimsRemain,
    /// It falls under a limit.
    Limited,
    /// Held or released data needs it.
    Needed,
    /// It has contents that the parent wants, keeps or holds.
    ContentsOfParent,
    /// A fact about it is unknown.
    Unknown,
    /// Its namespace is cordoned.
    Cordoned,
    /// It existed before the parent adopted it, or has the keys of other clients.
    Adopted,
    /// No other row applies.
    Other,
}

impl Row {
    /// The rows in their order.
    pub const ALL: [Row; 23] = [
        Row::NotOwned,
        Row::Foreign,
        Row::Stranded,
        Row::Kept,
        Row::Shared,
        Row::Held,
        Row::Declared,
        Row::Promised,
        Row::Contended,
        Row::ContentsStay,
        Row::ClaimsStay,
        Row::ContentsOfOthers,
        Row::Moved,
        Row::Unexplained,
        Row::Indirect,
        Row::ClaimsRemain,
        Row::Limited,
        Row::Needed,
        Row::ContentsOfParent,
        Row::Unknown,
        Row::Cordoned,
        Row::Adopted,
        Row::Other,
    ];
}

/// Returns the verdict about an object. The first row that applies decides.
pub fn decide(facts: &Facts, guard: &Guard) -> Verdict {
    let (row, verdict) = first_row(facts, guard);
    decisions::note("deletion", row);
    if let Verdict::Delete(_) = verdict {
        debug_assert!(
            facts.ownership == Ownership::Created && !facts.is_kept,
            "{row:?} deletes what is kept or not ours"
        );
        debug_assert!(facts.heir == Heir::None, "{row:?} deletes what another parent may want");
        debug_assert!(matches!(facts.standing, Standing::Own | Standing::Departed), "{row:?} deletes out of reach");
    }
    verdict
}

fn first_row(facts: &Facts, guard: &Guard) -> (Row, Verdict) {
    let is_data = facts.content == Content::Data;
    let may_follow_namespace = facts.is_redeclared && facts.heir != Heir::None || facts.heir == Heir::Unknown;
    let is_unknown =
        facts.standing == Standing::Unknown || facts.contents == Contents::Unknown || facts.need == Need::WaitingData;
    let is_cordoned = match facts.cordon {
        Cordon::None => false,
        Cordon::OfData => is_data || facts.content == Content::Owner && facts.bears_data(),
        Cordon::OfAll => !matches!(facts.content, Content::Access | Content::Mixed),
    };
    let stays_by_mark = match facts.content {
        Content::Data => facts.is_marked,
        // A tenant's credentials do not stay in a namespace that has left it.
        Content::Plain | Content::Access | Content::Owner => facts.is_marked && facts.standing == Standing::Own,
        Content::Parent | Content::Mixed => false,
    };
    match facts.standing {
        _ if facts.ownership == Ownership::None => return (Row::NotOwned, Verdict::Leave),
        Standing::Foreign => return (Row::Foreign, Verdict::Orphan),
        Standing::Departed if is_data && !may_follow_namespace => return (Row::Stranded, Verdict::Orphan),
        _ if facts.is_kept || stays_by_mark => return (Row::Kept, Verdict::Orphan),
        _ => {}
    }
    match (facts.cause, facts.choice, facts.heir) {
        (Cause::Held(_), Some(Choice::Release), _) => return (Row::Held, Verdict::Orphan),
        (_, _, Heir::Ready) => return (Row::Shared, Verdict::HandOver),
        (Cause::Held(reason), None, _) => return (Row::Held, Verdict::Hold(reason)),
        (_, _, Heir::Awaited) => return (Row::Declared, Verdict::Wait(Obstacle::Heir)),
        (_, _, Heir::Unknown) => return (Row::Declared, Verdict::Wait(Obstacle::Unknown)),
        (_, _, Heir::None) => {}
    }
    // An owner can be deleted without its contents.
    let contents = if facts.content == Content::Owner { Contents::Nothing } else { facts.contents };
    if let Some(decision) =
        spare(&Facts { contents, ..*facts }, guard).filter(|_| facts.ownership != Ownership::Adopted)
    {
        return decision;
    }
    match facts.ownership {
        _ if is_unknown => (Row::Unknown, Verdict::Wait(Obstacle::Unknown)),
        _ if is_cordoned => (Row::Cordoned, Verdict::Wait(Obstacle::Cordon)),
        Ownership::Adopted | Ownership::Seeded | Ownership::None => (Row::Adopted, Verdict::Withdraw),
        Ownership::Created => {
            let has_left = facts.standing == Standing::Departed;
            let keeps_data = match facts.content {
                Content::Parent => has_left || facts.is_marked,
                Content::Owner => has_left || facts.contents != Contents::Nothing,
                Content::Plain | Content::Access | Content::Data => false,
                Content::Mixed => return (Row::Adopted, Verdict::Withdraw),
            };
            (Row::Other, Verdict::Delete(Clearance { keeps_data }))
        }
    }
}

/// Returns the decision about an object that has its parent's content and no heir, unless nothing keeps it.
fn spare(facts: &Facts, guard: &Guard) -> Option<(Row, Verdict)> {
    let rules = &guard.rules;
    let is_strict = rules.is_strict();
    let is_data = facts.bears_data();
    let has_claims = facts.need == Need::RemainingClaims;
    let has_other_data = facts.contents == Contents::Forbidden
        || rules.is_enabled && matches!(facts.contents, Contents::Managed | Contents::Unmanaged);
    let is_in_use = match facts.contents {
        Contents::Staying | Contents::Forbidden => true,
        Contents::Managed => rules.is_enabled,
        Contents::Unmanaged => is_strict,
        Contents::Nothing | Contents::Unknown => false,
    };
    let is_needed = has_claims && (rules.reads_neighbours() || rules.is_enabled && is_data);
    let orphan = |row| Some((row, Verdict::Orphan));
    let hold = |row, reason| Some((row, Verdict::Hold(reason)));
    match facts.cause {
        _ if facts.is_promised => orphan(Row::Promised),
        _ if facts.has_contender && is_data => orphan(Row::Contended),
        _ if facts.need == Need::ReleasedData => orphan(Row::Needed),
        // A hold could not be approved once the parent is gone.
        Cause::Requested if is_in_use => orphan(Row::ContentsStay),
        Cause::Requested if is_needed => orphan(Row::ClaimsStay),
        Cause::Requested => None,
        Cause::Held(_) if facts.need == Need::HeldData => hold(Row::Needed, Reason::NeededByData),
        Cause::Held(_) if facts.contents == Contents::Staying => hold(Row::ContentsOfParent, Reason::InUse),
        // An approval covers the data of others only if its reason has named them.
        Cause::Held(reason) if reason != Reason::InUse && has_other_data => hold(Row::ContentsOfOthers, Reason::InUse),
        Cause::Held(_) => None,
        _ if has_other_data => hold(Row::ContentsOfOthers, Reason::InUse),
        Cause::Moved if rules.is_enabled => hold(Row::Moved, Reason::Moved),
        Cause::Unexplained if rules.is_enabled && (is_data || has_claims) => {
            hold(Row::Unexplained, Reason::NotRemovedByEdit)
        }
        Cause::UndoneAdoption if rules.is_enabled => hold(Row::Unexplained, Reason::NotRemovedByEdit),
        Cause::Rollback if is_strict && is_data => hold(Row::Indirect, Reason::NotRemovedByEdit),
        Cause::Edit if is_strict && is_data && guard.is_managed => hold(Row::Indirect, Reason::NotRemovedByEdit),
        _ if rules.is_enabled && has_claims => hold(Row::ClaimsRemain, Reason::ClaimsRemain),
        _ if guard.is_invalid => hold(Row::Limited, Reason::InvalidSetting),
        _ if rules.confirm && is_data => hold(Row::Limited, Reason::NeedsConfirmation),
        _ if facts.is_over_limit => hold(Row::Limited, Reason::LimitExceeded),
        _ if facts.need == Need::HeldData => hold(Row::Needed, Reason::NeededByData),
        _ if facts.contents == Contents::Staying => hold(Row::ContentsOfParent, Reason::InUse),
        _ => None,
    }
}
