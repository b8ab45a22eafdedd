//! Reports on a Tenant the quotas and pools in its namespaces that are not fully enforced.

use crate::index::is_owned_by;
use crate::limits::{Kind, Limit, problem};
use crate::shared::Shared;
use client::Queue;
use object::Value;
use runtime::internal::controller::is_declared_change;
use std::sync::Arc;

/// The most limits that the condition names.
const MAX_REPORTED: usize = 10;

/// Returns a message for each limit with a problem.
pub fn problems(shared: &Shared, tenant: &Value, namespaces: &[Arc<Value>]) -> Vec<String> {
    let local = namespaces.iter().flat_map(|it| Kind::CustomQuota.limits(shared.quotas.custom.list(it.name())));
    let messages = Limit::cluster_scoped(shared, tenant.name()).into_iter().chain(local).filter_map(|limit| {
        let problem = problem(&limit.object)?;
        if is_owned_by(&limit.object, tenant) || limit.kind == Kind::CustomQuota {
            return Some(format!("{limit} is not fully enforced: {problem}"));
        }
        // The message may name the namespaces and objects of other tenants.
        let applies = namespaces.iter().any(|namespace| limit.selects(namespace));
        applies.then(|| format!("{limit} is not fully enforced, as its conditions explain"))
    });
    messages.take(MAX_REPORTED).collect()
}

/// Queues the Tenants that a limit may concern when its problem changes.
pub fn subscribe(shared: &Shared, queue: &Queue) {
    for kind in Kind::ALL {
        let (tenancy, queue) = (shared.tenancy.clone(), queue.clone());
        kind.cache(shared).subscribe(move |change| {
            let [old, new] = [&change.old, &change.new].map(|limit| problem(limit.as_deref()?));
            if old == new && (new.is_none() || !is_declared_change(change)) {
                return;
            }
            match (kind, crate::quota::confined_to(change.object())) {
                (Kind::CustomQuota, _) => {
                    tenancy.tenant_of(change.object().namespace()).into_iter().for_each(|name| queue.add(name));
                }
                (_, Some(name)) => queue.add(name.to_owned()),
                (_, None) => tenancy.tenants().iter().for_each(|tenant| queue.add(tenant.name().to_owned())),
            }
        });
    }
}
