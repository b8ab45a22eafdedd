//! The limit on the Pods of a simulated cluster, which keeps a mistyped replica count from using all memory.

use crate::api::response::Outcome;
use crate::registry::Selection;
use crate::rest::Request;
use crate::rest::hooks::Pending;
use object::selector::Condition;
use object::{Status, Value};
use store::Range;

/// Rejects a new Pod if the cluster is full. Finished Pods do not count. Requests in flight can exceed the limit.
pub(super) fn check<'a>(request: &'a Request<'_>, pod: &'a Value) -> Pending<'a, Outcome<()>> {
    let limit = *request.registry.pod_limit.get()?;
    let replica = request.registry.store.replica();
    // A cluster with fewer stored Pods needs no index of their phases.
    if replica.count(&Range::prefix(request.resource.storage.prefix.as_str())) < limit {
        return None;
    }
    Some(Box::pin(async move {
        let finished = vec!["Succeeded".to_owned(), "Failed".to_owned()];
        let unfinished = Selection::of_field("status.phase", Condition::NotIn(finished));
        if request.registry.indexes.count(replica, &request.resource, &unfinished).await? < limit {
            return Ok(());
        }
        let name = if pod.name().is_empty() { pod.meta_str("generateName") } else { pod.name() };
        let why = format!("the simulated cluster has reached its limit of {limit} Pods (--simulated-pod-limit)");
        Err(Status::forbidden(request.resource.qualified(), name, &why).into())
    }))
}
