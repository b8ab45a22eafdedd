//! Checks `kubectl delete --cascade=orphan` for a replication or a Tenant.
//!
//! Kubernetes keeps no lasting trace of that option, so the controller of replications cannot honor it, and would delete the objects.

use super::{Context, Rejection, Request, is, joins};
use crate::api::replication::Stored;
use crate::api::resources::condition;
use crate::api::{GLOBAL_TENANT_RESOURCES, TENANT_RESOURCES, TENANTS};
use crate::resources::inventory::{honor_orphans, status_items};
use crate::shared::Shared;
use keeper::Deletion;
use keeper::internal::prune::DELETION_HELD;
use object::Value;
use runtime::internal::{Semantics, typed};
use serde::Deserialize;

const IGNORED: &str = "--cascade=orphan does not keep the objects of a replication; set policy.deletion: Orphan in each block and release the held objects first";

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct DeleteOptions {
    propagation_policy: String,
    orphan_dependents: bool,
}

/// Rejects a deletion whose `options` ask to keep objects that the spec deletes. Release 0.4 accepts it, and gets a warning.
pub(super) async fn check(
    shared: &Shared,
    request: &Request<'_>,
    options: &Value,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let is_replication = is(request, &TENANT_RESOURCES) || is(request, &GLOBAL_TENANT_RESOURCES);
    let Some(old) = request.old.filter(|_| request.operation == "DELETE" && (is_replication || is(request, &TENANTS)))
    else {
        return Ok(());
    };
    let options: DeleteOptions = typed::read(options).unwrap_or_default();
    let asks_to_keep = options.propagation_policy == "Orphan" || options.orphan_dependents;
    if asks_to_keep && !is_replication {
        return Box::pin(joins::check_none(shared, old)).await;
    }
    if !asks_to_keep || typed::read(old).is_ok_and(|stored| keeps_all(old, &stored)) {
        return Ok(());
    }
    if shared.semantics >= Semantics::V0_5 {
        return Err(IGNORED.into());
    }
    context.warnings.push(IGNORED.to_owned());
    Ok(())
}

/// Returns whether the deletion of a replication orphans all of its objects, including those that have left its spec.
fn keeps_all(replication: &Value, Stored { spec, status, .. }: &Stored) -> bool {
    let mut items = Vec::from_iter(status_items(replication).into_iter().map(|(item, _)| item));
    honor_orphans(spec, &mut items);
    spec.orphan_blocks().count() == spec.resources.len()
        && items.iter().all(|item| item.state.policy.is_none_or(|policy| policy.deletion == Deletion::Orphan))
        // The status of a large replication lacks some items.
        && condition(&status.conditions, DELETION_HELD).is_none()
}
