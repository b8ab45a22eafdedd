//! Queues the owner of a budget when its usage or its reservations change.

use super::{Budget, candidates, covers, custom, ledger};
use crate::api::ledger::{State, Target};
use crate::api::{GLOBAL_CUSTOM_QUOTAS, GLOBAL_QUOTAS, LEDGERS};
use crate::index::TENANT_LABEL;
use crate::shared::Shared;
use crate::shared::watches::{Detail, View};
use client::cache::Selection;
use client::{Cache, Queue, Resource};
use std::sync::Arc;
use std::time::Duration;

/// The delay that combines a burst of changes into one measurement.
const DEBOUNCE: Duration = Duration::from_millis(25);
/// The interval at which unused watches are closed.
const SWEEP: Duration = Duration::from_secs(60);

/// While it exists, this process measures usage from watches.
pub struct Triggers {
    shared: Arc<Shared>,
    _ledgers: Arc<Cache>,
}

impl Triggers {
    /// Connects the ledgers and the usage watches to the queues of Tenants, GlobalResourceQuotas and custom quotas.
    pub fn start(shared: &Arc<Shared>, tenants: Queue, global_quotas: Queue, custom_quotas: Queue) -> Self {
        let (weak, queues) = (Arc::downgrade(shared), (tenants.clone(), global_quotas.clone(), custom_quotas.clone()));
        shared.quotas.usage.start(Arc::new(move |view, namespace| {
            let Some(shared) = weak.upgrade() else { return };
            match view.detail {
                Detail::Amounts => enqueue(&shared, &view.resource, namespace, &queues.0, &queues.1),
                Detail::Labels | Detail::Content => custom::controller::enqueue(&shared, view, namespace, &queues.2),
            }
        }));
        let selection = Selection { namespace: ledger::namespace(shared).to_owned(), ..Selection::default() };
        let ledgers = Cache::open(shared.client.api(&LEDGERS), selection);
        ledgers.subscribe(move |change| {
            let target = Target::of(change.object());
            let queue = match target.kind.as_str() {
                "Tenant" => &tenants,
                kind if kind == GLOBAL_QUOTAS.kind => &global_quotas,
                kind if kind == GLOBAL_CUSTOM_QUOTAS.kind => &custom_quotas,
                _ => return,
            };
            if !State::of(change.object()).reservations.is_empty() {
                queue.after(target.name, 2 * DEBOUNCE);
            }
        });
        *shared.quotas.followed_ledgers.lock() = Arc::downgrade(&ledgers);
        Triggers { shared: shared.clone(), _ledgers: ledgers }
    }

    /// Periodically closes the watches of resources that no budget limits.
    pub async fn run(self) {
        loop {
            tokio::time::sleep(SWEEP).await;
            let (tenants, quotas) = (self.shared.tenancy.tenants(), self.shared.quotas.global.list());
            let mut budgets: Vec<_> = tenants.iter().flat_map(Budget::of_tenant).collect();
            budgets.extend(quotas.iter().map(Budget::global));
            self.shared.quotas.usage.retain(|view @ View { resource, .. }| match view.detail {
                Detail::Amounts => budgets.iter().any(|budget| budget.limits(&resource.group, &resource.plural)),
                Detail::Labels | Detail::Content => custom::controller::needs(&self.shared, view),
            });
        }
    }
}

impl Drop for Triggers {
    fn drop(&mut self) {
        self.shared.quotas.usage.stop();
    }
}

fn enqueue(shared: &Shared, resource: &Resource, namespace: &str, tenants: &Queue, global_quotas: &Queue) {
    let Some(namespace) = shared.tenancy.namespace(namespace) else { return };
    let limits = |budget: &Budget| budget.limits(&resource.group, &resource.plural);
    let tenant = namespace.label(TENANT_LABEL).and_then(|name| shared.tenancy.tenant(name));
    if let Some(tenant) = tenant.filter(|tenant| Budget::of_tenant(tenant).iter().any(limits)) {
        tenants.after(tenant.name().to_owned(), DEBOUNCE);
    }
    for quota in candidates(&shared.quotas.global, &namespace) {
        if covers(&quota, &namespace) && limits(&Budget::global(&quota)) {
            global_quotas.after(quota.name().to_owned(), DEBOUNCE);
        }
    }
}
