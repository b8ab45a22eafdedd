//! Rejects the restore of a [misplaced] object. That loses nothing, and the new tenant never sees the values.

use super::namespaces::is_exempt;
use super::{Rejection, Request};
use crate::api::metadata::field_managers;
use crate::index::TENANT_LABEL;
use crate::misplaced;
use crate::replication::recovery::is_parents_manager;
use crate::shared::Shared;
use crate::tenant::owners::is_administrator;
use keeper::internal::moves;
use keeper::internal::restore::RESTORE_NAME;
use keeper::internal::velero::{self, Source};
use object::Value;
use runtime::internal::Semantics;
use runtime::internal::controller::Error;

/// Checks an object before its tenant labels are replaced. Velero can be told to update one whose name is taken.
pub(super) async fn check(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), Rejection> {
    let keeps_labels = |old: &Value| [TENANT_LABEL, RESTORE_NAME].iter().all(|key| old.label(key) == object.label(key));
    if request.old.is_some_and(keeps_labels) || !request.subresource.is_empty() || is_exempt(shared, request) {
        return Ok(());
    }
    let explain = |source| misplaced::explain(shared, request.kind, object, request.namespace, source);
    let mut reason = explain(Source::Unknown).filter(|_| resembles_restore(shared, request, object));
    // Velero is asked only if the strictest source would make a difference.
    if reason.is_none() && explain(Source::SameName).is_some() {
        let source = Box::pin(velero::source(&shared.client, object, request.namespace)).await;
        reason = source.map_err(Error::from)?.and_then(explain);
    }
    let Some(reason) = reason else { return Ok(()) };
    Err(format!(
        "{reason}; restore it while the namespace is in the former, or create the object without labels to hand it over"
    )
    .into())
}

/// Returns whether a request may come from any backup tool.
fn resembles_restore(shared: &Shared, request: &Request<'_>, object: &Value) -> bool {
    // Release 0.4.0 lets an administrator copy a Secret with its labels. A parent's copy has those of its source too.
    let has_moved = shared.tenancy.namespace(request.namespace).is_some_and(|it| moves::has_moved(&it));
    let may_restore = (has_moved || shared.semantics >= Semantics::V0_5) && is_administrator(shared, request);
    request.operation == "CREATE"
        && (may_restore || object.label(RESTORE_NAME).is_some())
        && !field_managers(object).all(is_parents_manager)
}
