//! Checks `kubectl delete --cascade=orphan` for a replication.
//!
//! Kubernetes keeps no lasting trace of that option, so the controller cannot honor it, and would delete the objects.

use super::{Context, Rejection, Request, is};
use crate::api::replication::Stored;
use crate::api::{GLOBAL_TENANT_RESOURCES, TENANT_RESOURCES};
use object::Value;
use runtime::internal::{Semantics, typed};
use serde::Deserialize;

const IGNORED: &str =
    "--cascade=orphan does not keep the objects of a replication; set policy.deletion: Orphan in each block first";

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct DeleteOptions {
    propagation_policy: String,
    orphan_dependents: bool,
}

/// Rejects a deletion whose `options` ask to keep objects that the spec deletes. Release 0.4 accepts it, and gets a warning.
pub(super) fn check(
    semantics: Semantics,
    request: &Request<'_>,
    options: &Value,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let is_replication = is(request, &TENANT_RESOURCES) || is(request, &GLOBAL_TENANT_RESOURCES);
    let Some(old) = request.old.filter(|_| request.operation == "DELETE" && is_replication) else { return Ok(()) };
    let options: DeleteOptions = typed::read(options).unwrap_or_default();
    let asks_to_keep = options.propagation_policy == "Orphan" || options.orphan_dependents;
    let keeps_all = |Stored { spec, .. }| spec.orphan_blocks().count() == spec.resources.len();
    if !asks_to_keep || typed::read(old).is_ok_and(keeps_all) {
        return Ok(());
    }
    if semantics >= Semantics::V0_5 {
        return Err(IGNORED.into());
    }
    context.warnings.push(IGNORED.to_owned());
    Ok(())
}
