//! Keeps a backup from bringing a Secret back into a namespace that has changed its tenant since.
//!
//! The tenant label of a saved object records where it was. A rejection loses nothing, and the new tenant never sees the values.

use super::namespaces::is_exempt;
use super::{Request, is};
use crate::abandoned::application_of;
use crate::api::metadata::value_writers;
use crate::index::TENANT_LABEL;
use crate::permit::strays::identity;
use crate::replication::recovery::is_parents_manager;
use crate::shared::Shared;
use crate::tenant::owners::is_administrator;
use client::resources::SECRETS;
use keeper::internal::prune::is_generated;
use keeper::internal::restore::RESTORE_NAME;
use keeper::tracking::{CREATED_BY, MANAGED_BY};
use object::Value;
use runtime::internal::Semantics;

/// Checks a new object before its tenant labels are replaced.
pub(super) fn check(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), String> {
    if request.operation != "CREATE" || !is(request, &SECRETS) {
        return Ok(());
    }
    let tenants = object.label(TENANT_LABEL).zip(shared.tenancy.tenant_of(request.namespace));
    let Some((saved, current)) = tenants.filter(|(saved, current)| saved != current) else { return Ok(()) };
    // Release 0.4.0 lets an administrator copy a Secret with its labels. A parent's copy has those of its source too.
    let may_restore = shared.semantics >= Semantics::V0_5 && is_administrator(shared, request);
    let is_restore = (may_restore || object.label(RESTORE_NAME).is_some())
        && !is_exempt(shared, request)
        && !value_writers(object).all(is_parents_manager);
    if !is_restore || !is_provided(object, request.namespace) {
        return Ok(());
    }
    Err(format!(
        "this Secret was made for tenant {saved:?}, but its namespace belongs to tenant {current:?}; \
         restore it elsewhere, or create it without labels to hand it over"
    ))
}

/// Returns whether a parent has provided a Secret to the tenant of a namespace. A generated password belongs to the data there
/// instead, and an Application in the namespace moves with it.
fn is_provided(secret: &Value, namespace: &str) -> bool {
    let is_copy = secret.label(CREATED_BY).is_some() && secret.label(MANAGED_BY).is_some();
    let is_deployed = application_of(secret).is_some_and(|(home, _)| home != namespace);
    (is_copy || is_deployed) && !is_generated(&identity(&SECRETS, secret).object(), secret)
}
