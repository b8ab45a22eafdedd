//! The limit on the Pods of a simulated cluster, which keeps a mistyped replica count from using all memory.

use crate::rest::Request;
use object::{Status, Value};
use store::Range;

/// Returns the error for a new Pod if the cluster is full. Requests that are in flight can exceed the limit.
pub(super) fn refusal(request: &Request<'_>, pod: &Value) -> Option<Status> {
    let limit = *request.registry.pod_limit.get()?;
    let count = request.registry.store.replica().count(&Range::prefix(request.resource.storage.prefix.as_str()));
    (count >= limit).then(|| {
        let name = if pod.name().is_empty() { pod.meta_str("generateName") } else { pod.name() };
        let why = format!("the simulated cluster has reached its limit of {limit} Pods (--simulated-pod-limit)");
        Status::forbidden(request.resource.qualified(), name, &why)
    })
}
