//! The record that a tenant member has written an Application, or an object that Applications are rendered from.

use object::Value;

/// Label: `true` once a member has written the object. Admission sets and retains it.
pub const CONFINED: &str = "app.stanchion.dev/confined";
/// Annotation: the generation that an administrator has reviewed. Setting it removes [`CONFINED`].
pub const UNCONFINE: &str = "app.stanchion.dev/unconfine";

/// Returns whether an object has the record.
pub fn is_confined(object: &Value) -> bool {
    object.label(CONFINED).is_some()
}
