//! The decisions on one target, as pure functions of the live object, the inventory and the policy.

use compact_str::CompactString;
use object::Value;
use runtime::status::is_deleted;

use crate::item::Item;
use crate::managed;
use crate::names::Family;
use crate::parent::Parent;
use crate::policy::{Creation, Deletion, Policy};
use crate::prune::{Guard, Rules, is_generated};
use crate::removal::{AWAITS_HEIR, Cause, Content, Facts, Heir, Ownership, Verdict, decide, is_container, is_workload};
use crate::tracking::{self, Operations};

/// A target, and who it belongs to.
#[derive(Clone, Copy, Debug)]
pub struct Target<'a> {
    /// The inventory's entry; a new one has the default state.
    pub item: &'a Item,
    /// The field manager of the parent for it.
    pub manager: &'a str,
    /// The parent.
    pub parent: &'a Parent,
}

/// The effect of other claims on the object on this one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Rivals {
    /// Whether another item, which remains or orphans the object, records that it created it.
    pub created: bool,
    /// The item that created the object is being released, or was: the object is handed over.
    pub handed_over: bool,
}

/// Whether `target` created the object that lives, rather than adopted it.
///
/// The inventory records this, unless a crash came between the write and its record. In that case the object shows it:
/// the provenance label is among the fields that the parent applied on creation, or that it shares with a former parent
/// of any family that created it. The label alone proves nothing. Neither does the inventory, once the object has been
/// replaced by one with no trace of the parent.
pub fn is_created(live: &Value, target: Target<'_>, rivals: Rivals) -> bool {
    let Target { item, manager, .. } = target;
    if rivals.handed_over {
        return true;
    }
    if item.state.created {
        return is_ours(live, target);
    }
    live.label(tracking::LEGACY).is_some() && live.label(tracking::CREATED_BY).is_none()
        || !rivals.created && managed::owns_provenance(live, manager) && managed::came_first(live, manager)
}

/// Returns whether the object has a trace of the parent: applied fields, or the creation mark if the inventory records
/// the creation. An object without one is a replacement that another client created.
pub fn is_ours(live: &Value, target: Target<'_>) -> bool {
    let Target { item, manager, parent } = target;
    managed::applied(live, manager).is_some()
        || item.state.created && live.label(tracking::CREATED_BY) == Some(parent.family.label())
}

/// Decides whether `target` may be applied to the live object. Returns `created` for the outcome, or the reason why
/// not.
pub fn adopt(live: Option<&Value>, target: Target<'_>, creation: Creation, rivals: Rivals) -> Result<bool, String> {
    let Some(live) = live else { return Ok(true) };
    if is_created(live, target, rivals) {
        return Ok(true);
    }
    if live.label(tracking::MANAGED_BY) == Some(tracking::OF_ANOTHER) {
        return Err(format!("object {} is managed by another controller and {TAKEN}", Described(target.item)));
    }
    let was_adopted = target.item.state.last_apply.is_some() && managed::applied(live, target.manager).is_some();
    let is_own_orphan = live.label(tracking::MANAGED_BY).is_none() && managed::applied(live, target.manager).is_some();
    match creation {
        Creation::Merge => Ok(false),
        Creation::Owner if was_adopted => Ok(false),
        Creation::Owner if is_own_orphan => Err(format!(
            "object {} exists and {TAKEN}; it was orphaned, and `creation: Merge` manages it again",
            Described(target.item)
        )),
        Creation::Owner => Err(format!("object {} exists and {TAKEN}", Described(target.item))),
    }
}

pub(crate) const TAKEN: &str = "cannot be adopted";

/// Returns whether an item has failed because someone else's object has its name. The stored status has only the message for that.
#[doc(hidden)]
pub fn is_taken(item: &Item) -> bool {
    item.state.message.contains(TAKEN)
}

/// Returns whether a replication has applied a managed object without recording that, for example before a crash. An apply
/// that includes the provenance does not count: it was meant to create the object, and lost the race to its owner.
pub(crate) fn is_unrecorded(live: &Value, Target { manager, parent, .. }: Target<'_>) -> bool {
    parent.family == Family::Replications
        && live.label(tracking::MANAGED_BY).is_some()
        && managed::applied(live, manager).is_some()
        && !managed::owns_provenance(live, manager)
        // Its fields also stay in an object that it has orphaned.
        && !managed::is_managed_only_by_others(live, manager)
}

/// Returns whether a field conflict may be forced although the policy does not request it. That is the case if the
/// other owners only edited an object that this parent created (drift), changed only tracking, or are leaving or have left. A
/// manager that applies or scales keeps its fields.
pub fn is_drift(
    live: &Value,
    created: bool,
    conflicts: &[crate::cluster::FieldConflict<'_>],
    is_leaving: impl Fn(&str) -> bool,
) -> bool {
    !conflicts.is_empty()
        && conflicts.iter().all(|conflict| {
            tracking::is_tracking_field(conflict.field)
                || is_leaving(conflict.manager)
                || managed::has_left_role(live, conflict.manager)
                || created && !conflict.with_subresource && !managed::is_declarative(live, conflict.manager)
        })
}

/// Who else wants an object that a parent lets go of.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Heirs {
    /// There are none.
    #[default]
    None,
    /// Another item that was not applied yet, or did not record yet that the object is its own: it is given time to take
    /// the object over.
    Waiting,
    /// Another item that owns fields already.
    Holding,
}

/// The action that releases a target.
#[derive(Clone, Debug, PartialEq)]
pub enum Release {
    /// Nothing: the object is gone, or is not the parent's.
    Forget,
    /// It cannot be done now; why.
    Wait(&'static str),
    /// The object is deleted, if it still is the one that was looked at.
    Delete {
        /// Its uid.
        uid: CompactString,
        /// Its version.
        resource_version: CompactString,
    },
    /// The tracking is changed; then, if `fields` go too, an apply of nothing but the identity takes them.
    Disown {
        /// The JSON patch; may be empty.
        operations: Operations,
        /// Whether the parent's fields go.
        fields: bool,
    },
}

/// Returns the deletion policy of an item that its parent releases.
pub fn deletion(Item { state, .. }: &Item, parent: &Parent) -> Deletion {
    match state.policy {
        Some(policy) => policy.deletion,
        // Earlier releases recorded an item without its policy before the first write. It may have been Orphan.
        None if state.last_apply.is_none() && !state.created => Deletion::Orphan,
        None if parent.prune_without_policy => Deletion::Remove,
        None => Deletion::Orphan,
    }
}

/// Returns the action that releases `target` if nothing else is known about it. `live` is the current object.
///
/// `family_protects`: another of the parent's family protects the object.
pub fn release(
    live: Option<&Value>,
    target: Target<'_>,
    heirs: Heirs,
    rivals: Rivals,
    family_protects: bool,
) -> Release {
    let Some(live) = live else { return Release::Forget };
    let sharing = Sharing { heirs, rivals, family_protects, is_orphaned_by_creator: false };
    match decide(&facts(live, target, sharing, Facts::new(Content::Plain, Cause::Requested)), &Guard::default()) {
        Verdict::Leave => Release::Forget,
        Verdict::Wait(_) => Release::Wait(AWAITS_HEIR),
        Verdict::Delete(_) if is_deleted(live) => Release::Wait(DELETING),
        Verdict::Delete(_) => Release::Delete {
            uid: live.meta_str("uid").into(),
            resource_version: live.meta_str("resourceVersion").into(),
        },
        verdict => {
            let (operations, fields) = disowning(verdict, live, target, sharing);
            Release::Disown { operations, fields }
        }
    }
}

/// The message of an item whose object is being deleted.
pub(crate) const DELETING: &str = "waiting for resource deletion";

/// The effect of the other claims on an object on its release.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Sharing {
    pub heirs: Heirs,
    pub rivals: Rivals,
    /// Whether another parent of the family protects the object.
    pub family_protects: bool,
    /// Whether another item has created the object, and is orphaning it.
    pub is_orphaned_by_creator: bool,
}

/// Adds what the item and the other claims show to the facts about an object.
pub(crate) fn facts(live: &Value, target: Target<'_>, sharing: Sharing, known: Facts) -> Facts {
    let Target { item, parent, .. } = target;
    // The fields of an orphan that this item has never applied belong to an earlier parent of the same name.
    let is_untouched = item.state.last_apply.is_none()
        && live.label(tracking::MANAGED_BY).is_none()
        && parent.family == Family::Replications;
    let ownership = match is_ours(live, target) {
        true if has_created(live, target, sharing) => Ownership::Created,
        true if is_untouched => Ownership::None,
        true if known.content == Content::Data && is_generated(&item.identity.object(), live) => Ownership::Seeded,
        true => Ownership::Adopted,
        false => Ownership::None,
    };
    let heir = match sharing.heirs {
        Heirs::None => Heir::None,
        Heirs::Waiting => Heir::Awaited,
        Heirs::Holding => Heir::Ready,
    };
    // An earlier attempt may have orphaned the data without a record, and the reason for that may no longer show.
    let is_orphan = (parent.family, known.content, ownership)
        == (Family::Replications, Content::Data, Ownership::Created)
        && [tracking::MANAGED_BY, tracking::CREATED_BY, tracking::LEGACY].iter().all(|key| live.label(key).is_none());
    let is_kept = is_orphan || deletion(item, parent) == Deletion::Orphan;
    Facts { ownership, heir, is_kept, ..known }
}

fn has_created(live: &Value, target: Target<'_>, sharing: Sharing) -> bool {
    // Any other record of the creation is outdated, and must not keep the object alive.
    let is_current = sharing.heirs != Heirs::None || sharing.is_orphaned_by_creator;
    is_created(live, target, Rivals { created: sharing.rivals.created && is_current, ..sharing.rivals })
}

/// Returns the patch of the tracking for a verdict under which the object stays, and whether the parent's fields go.
pub(crate) fn disowning(verdict: Verdict, live: &Value, target: Target<'_>, sharing: Sharing) -> (Operations, bool) {
    let Target { manager, parent, .. } = target;
    match (verdict, sharing.heirs) {
        (Verdict::HandOver, _) => (
            [tracking::reprotect(live, parent, false, sharing.family_protects), tracking::date_heirs(live, manager)]
                .concat(),
            true,
        ),
        (Verdict::Withdraw, _) => (tracking::forget(live, parent), true),
        (_, Heirs::None) => (tracking::orphan(live, parent), false),
        // An heir that has recorded the object as its own would only put the provenance back.
        _ => {
            let mut operations =
                tracking::disown(live, manager, has_created(live, target, sharing) && !sharing.rivals.created);
            // The labels that were added under a false condition are not among the parent's applied fields.
            let unprotection = tracking::reprotect(live, parent, false, sharing.family_protects);
            for operation in unprotection.into_iter().chain(tracking::unmanage(live, manager)) {
                if !operations.contains(&operation) {
                    operations.push(operation);
                }
            }
            (operations, false)
        }
    }
}

/// Returns the patch for an object that is not the parent's. It only ends the protection that [`skip`] has given to an
/// earlier orphan of the same field manager.
pub(crate) fn leave(live: &Value, target: Target<'_>, sharing: Sharing) -> Operations {
    let unprotected = Policy { protect: false, ..Policy::default() };
    skip(Some(live), target, unprotected, sharing.family_protects).unwrap_or_default()
}

/// Returns whether the fields of a parent that leaves an object stay, because data depends on them.
pub(crate) fn leaves_fields(
    live: &Value,
    Target { item, manager, parent }: Target<'_>,
    facts: &Facts,
    rules: &Rules,
) -> bool {
    let key = item.identity.object();
    // An adopted orphan consists of the parent's fields.
    let is_sole_author =
        managed::applied(live, manager).is_some_and(managed::has_body) && !managed::has_other_author(live, manager);
    // Another creator would own these fields too, whatever users have edited since.
    let owns_alone = |field| managed::owners(live, &["f:spec", field]) == [manager];
    let is_creator = owns_alone("f:selector") && (is_workload(&key) || owns_alone("f:ports"));
    match (parent.family, facts.content) {
        // The fields that a permit has set in a Tenant or a Namespace store nothing, and may grant access.
        (Family::ResourcePermit, content) => content == Content::Data && is_sole_author && !is_container(&key),
        // It would take their removal for an edit.
        (Family::Replications, Content::Parent) => facts.heir == Heir::None,
        (Family::Replications, _) if is_creator => true,
        (Family::Replications, content) => is_sole_author && (content == Content::Data || rules.may_own_data(&key)),
    }
}

/// Returns the work that remains if a condition is false: updating the tracking of the parent's object to match the
/// policy.
pub fn skip(live: Option<&Value>, target: Target<'_>, policy: Policy, family_protects: bool) -> Option<Operations> {
    let live = live.filter(|live| managed::applied(live, target.manager).is_some())?;
    let mut operations = tracking::reprotect(live, target.parent, policy.protect, family_protects);
    if policy.deletion == Deletion::Orphan {
        operations.extend(tracking::remove_owner_reference(live, target.parent));
    }
    Some(operations)
}

/// `apiVersion/kind namespace/name` in parentheses, as upstream's texts have it.
struct Described<'a>(&'a Item);

impl std::fmt::Display for Described<'_> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "({})", self.0.identity)
    }
}
