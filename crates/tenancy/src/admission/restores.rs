//! Rejects the restore of a [misplaced] Secret. That loses nothing, and the new tenant never sees the values.

use super::namespaces::is_exempt;
use super::{Request, is};
use crate::api::labels::MOVED;
use crate::api::metadata::value_writers;
use crate::misplaced;
use crate::replication::recovery::is_parents_manager;
use crate::shared::Shared;
use crate::tenant::owners::is_administrator;
use client::resources::SECRETS;
use keeper::internal::restore::RESTORE_NAME;
use object::Value;
use runtime::internal::Semantics;

/// Checks a new object before its tenant labels are replaced.
pub(super) fn check(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), String> {
    if request.operation != "CREATE" || !is(request, &SECRETS) {
        return Ok(());
    }
    let Some(reason) = misplaced::explain(shared, object, request.namespace) else { return Ok(()) };
    // Release 0.4.0 lets an administrator copy a Secret with its labels. A parent's copy has those of its source too.
    let has_moved = shared.tenancy.namespace(request.namespace).is_some_and(|it| it.annotation(MOVED).is_some());
    let may_restore = has_moved || shared.semantics >= Semantics::V0_5 && is_administrator(shared, request);
    let is_restore = (may_restore || object.label(RESTORE_NAME).is_some())
        && !is_exempt(shared, request)
        && !value_writers(object).all(is_parents_manager);
    match is_restore {
        true => Err(format!("{reason}; restore it elsewhere, or create it without labels to hand it over")),
        false => Ok(()),
    }
}
