//! The record that a controller acts on an object with the tenant's permissions instead of its own: because a member has
//! written it, or with `--semantics 0.5` because of its namespace.

use object::{Value, map};

use crate::status;

/// Label: `true` once a member has written the object. Admission sets and retains it.
pub const CONFINED: &str = "app.stanchion.dev/confined";
/// Annotation: the generation that an administrator has reviewed. Setting it removes [`CONFINED`].
pub const UNCONFINE: &str = "app.stanchion.dev/unconfine";
/// Annotation: why a controller has set [`CONFINED`].
pub const CONFINED_BECAUSE: &str = "app.stanchion.dev/confined-because";
/// The reason for confining an object that has no record of trust.
pub const UNRECORDED: &str = "no administrator is known to have written this version";
/// The reason for confining every object in a namespace.
pub const BY_NAMESPACE: &str = "its namespace is or was a tenant's";

const LABEL: [&str; 3] = ["metadata", "labels", CONFINED];
const ANNOTATION: [&str; 3] = ["metadata", "annotations", UNCONFINE];

/// The sender of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Author {
    /// An administrator, or anyone in a namespace that has never been a tenant's.
    Administrator,
    /// The manager or a component of the cluster.
    Controller,
    /// Anyone else. Owners can give access to any user, so no list of members exists.
    Member,
    /// Any sender, where the namespace decides.
    Anyone,
}

/// Returns whether an object has the record.
pub fn is_confined(object: &Value) -> bool {
    object.label(CONFINED).is_some()
}

/// Returns the merge patch with which a controller confines an object.
pub fn confining_patch(reason: &str) -> Value {
    let annotations = map! { UNCONFINE => Value::Null, CONFINED_BECAUSE => reason };
    map! { "metadata" => map! { "labels" => map! { CONFINED => "true" }, "annotations" => annotations } }.into()
}

/// Sets, retains or lifts the record. Returns whether the object changed. Repeating the call changes nothing.
///
/// # Errors
///
/// The reason why the confinement cannot be lifted.
pub fn record(old: Option<&Value>, object: &mut Value, author: Author) -> Result<bool, String> {
    let before = object.get("metadata").cloned();
    let old = old.unwrap_or(&Value::Null);
    let generation = status::generation(old).to_string();
    let reviewed = object.annotation(UNCONFINE).filter(|reviewed| old.annotation(UNCONFINE) != Some(reviewed));
    let remedy =
        || format!("an administrator lifts the confinement by setting the annotation {UNCONFINE}={generation}");
    if object.label(CONFINED).is_some_and(|value| value != "true") {
        return Err(format!("the label {CONFINED} can only be \"true\"; {}", remedy()));
    }
    match (author, reviewed.filter(|_| is_confined(old))) {
        (Author::Administrator, Some(reviewed)) if reviewed == generation => {
            object.remove_at(&LABEL);
            object.remove_at(&["metadata", "annotations", CONFINED_BECAUSE]);
        }
        (Author::Administrator, Some(reviewed)) => {
            return Err(format!(
                "the current generation is {generation}, not {reviewed:?}; after a review, {}",
                remedy()
            ));
        }
        (Author::Member, Some(_)) => return Err(format!("only {}", remedy())),
        (Author::Anyone, Some(_)) => {
            return Err(format!(
                "the confinement cannot be lifted, because {BY_NAMESPACE}; name a ServiceAccount that has the permissions, or move the object out of the tenant"
            ));
        }
        _ if matches!(author, Author::Member | Author::Anyone) || is_confined(old) || is_confined(object) => {
            object.set_at(&LABEL, "true".into());
            object.remove_at(&ANNOTATION);
        }
        _ => {}
    }
    Ok(before.as_ref() != object.get("metadata"))
}

/// Checks that a member's write has the record.
///
/// # Errors
///
/// The reason for rejecting the write.
pub fn require(object: &Value, author: Author) -> Result<(), String> {
    if author == Author::Member && !is_confined(object) {
        return Err(format!("the label {CONFINED} is required, but a mutating webhook was skipped or has removed it"));
    }
    Ok(())
}

/// Returns the warning for a write that confines an existing object, or that does not lift its confinement.
pub fn warning(kind: &str, old: Option<&Value>, object: &Value, author: Author) -> Option<String> {
    match (author, old.map(is_confined), is_confined(object)) {
        (Author::Member, Some(false), true) => {
            Some(format!("this edit confines the {kind}: it now has only the tenant's permissions"))
        }
        (Author::Administrator, Some(true), true) => {
            Some(format!("the {kind} stays confined until you set the annotation {UNCONFINE} to its generation"))
        }
        _ => None,
    }
}
