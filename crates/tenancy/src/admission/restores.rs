//! Rejects the restore of a [misplaced] object. That loses nothing, and the new tenant never sees the values.

use super::namespaces::is_exempt;
use super::{Rejection, Request};
use crate::api::metadata::field_managers;
use crate::misplaced::{self, Source};
use crate::replication::recovery::is_parents_manager;
use crate::shared::Shared;
use crate::tenant::owners::is_administrator;
use crate::velero;
use keeper::internal::moves;
use keeper::internal::restore::RESTORE_NAME;
use object::Value;
use runtime::internal::Semantics;

/// Checks a new object before its tenant labels are replaced.
pub(super) async fn check(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), Rejection> {
    if request.operation != "CREATE" || !request.subresource.is_empty() {
        return Ok(());
    }
    let explain = |source| misplaced::explain(shared, request.kind, object, request.namespace, source);
    let Some(reason) = explain(Source::SameName) else { return Ok(()) };
    // Release 0.4.0 lets an administrator copy a Secret with its labels. A parent's copy has those of its source too.
    let has_moved = shared.tenancy.namespace(request.namespace).is_some_and(|it| moves::has_moved(&it));
    let may_restore = (has_moved || shared.semantics >= Semantics::V0_5) && is_administrator(shared, request);
    let is_restore = (may_restore || object.label(RESTORE_NAME).is_some())
        && !is_exempt(shared, request)
        && !field_managers(object).all(is_parents_manager);
    if is_restore
        && (explain(Source::Unknown).is_some()
            || Box::pin(velero::restores_in_place(shared, object, request.namespace)).await?)
    {
        return Err(format!(
            "{reason}; restore it while the namespace is in the former, or create the object without labels to hand it over"
        )
        .into());
    }
    Ok(())
}
