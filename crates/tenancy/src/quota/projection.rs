//! Projects shared budgets onto ResourceQuotas: each namespace is limited to its own usage plus the amount that is
//! still available.

use super::ledger::Settlement;
use super::native::without_invalid_entries;
use super::pace::Pauses;
use super::usage::Usage;
use super::{Budget, Source, complete, confined_to, covers, extend_status, ledger, per_namespace};
use crate::api::amounts::{Amounts, add, entries, excess, get};
use crate::api::quota::{GlobalQuotaStatus, NamespaceUsage, QuotaSpec, ResourceQuota, Totals};
use crate::api::{GLOBAL_QUOTAS, TENANTS, labels};
use crate::generated::{Generated, QUOTA_ANNOTATIONS};
use crate::shared::Shared;
use crate::status::{ready_status, report_unenforced, write_status};
use client::resources::RESOURCE_QUOTAS;
use client::{Cache, Patch, PatchParams, Queue};
use object::{Value, map};
use runtime::internal::controller::{Controller, Error, Handle};
use runtime::internal::typed;
use runtime::status::{is_deleted, is_observed};
use std::sync::Arc;
use std::time::Duration;

/// The pause between two reconciliations of a quota whose ledger is busy.
const BUSY_PAUSE: Duration = Duration::from_millis(400);
/// How soon a budget is measured again while one of its resources cannot be counted.
const RECHECK: Duration = Duration::from_secs(10);

/// The GlobalResourceQuota controller.
pub struct GlobalQuotas {
    shared: Arc<Shared>,
    projections: Generated,
    reconciling: Pauses,
    lowering: Pauses,
}

impl GlobalQuotas {
    /// Creates the controller and adds the quotas that other objects affect to `queue`.
    pub fn new(shared: Arc<Shared>, queue: &Queue) -> Self {
        let (own, quotas) = (queue.clone(), shared.quotas.global.clone());
        shared.tenancy.namespaces.subscribe(move |change| {
            for namespace in [&change.old, &change.new].into_iter().flatten() {
                let candidates = super::candidates(&quotas, namespace);
                candidates
                    .iter()
                    .filter(|quota| covers(quota, namespace))
                    .for_each(|quota| own.add(quota.name().to_owned()));
            }
        });
        GlobalQuotas {
            projections: Generated::open(&shared.client, &RESOURCE_QUOTAS, labels::GLOBAL_QUOTA, queue),
            reconciling: Pauses::default(),
            lowering: Pauses::default(),
            shared,
        }
    }
}

impl Controller for GlobalQuotas {
    const NAME: &'static str = "globalresourcequotas";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.shared.quotas.global]
    }

    async fn reconcile(&self, handle: &Handle, (): &mut ()) -> Result<Option<Duration>, Error> {
        let (shared, quota, key) = (&self.shared, handle.seen(), handle.seen().name());
        if is_deleted(quota) {
            return Ok(None);
        }
        if let Some(wait) = self.reconciling.remaining(quota) {
            return Ok(Some(wait));
        }
        let budget = Budget::global(quota);
        let Settlement { usage, again, is_busy } = ledger::settle(shared, &budget).await?;
        if is_busy {
            self.reconciling.start(quota, BUSY_PAUSE);
        }
        // Lowering every share would also delay the next settlement, and so let the ledger grow.
        if (is_busy || again.is_some()) && is_observed(quota) && self.lowering.remaining(quota).is_none() {
            self.lowering.start(quota, BUSY_PAUSE);
        }
        let template = without_invalid_entries(&budget.spec);
        let name = budget.share_name().unwrap_or_default();
        let mark = if object::names::label_value(key).is_empty() { key } else { &name };
        let project = |namespace: &String| {
            let mut object = self.projections.object((&GLOBAL_QUOTAS, &**quota), namespace, &name, mark);
            complete(&mut object, &share(&template, &budget, &usage, namespace), &shared.tenancy);
            // The total of a quota that several tenants may share would reveal their usage to each other.
            if confined_to(quota).is_some() {
                annotate(&mut object, &budget, &usage);
            }
            object
        };
        let mut desired: Vec<Value> = usage.by_namespace.keys().map(project).collect();
        let deferred = self.lowering.defer_lowering(quota, &self.projections.cache, &mut desired);
        let errors = self.projections.sync(&shared.tenancy, key, &desired).await;
        if let Some(race) = errors.iter().cloned().map(Error::from).find(Error::is_race) {
            return Err(race);
        }
        let problems = budget.problems(&usage.unmeasured);
        report_unenforced(shared, quota, &problems);
        let mut status = ready_status(shared, quota, &errors, &problems);
        extend_status(&mut status, &report(&budget, &usage));
        write_status(handle.api(), quota, status).await?;
        errors.into_iter().next().map_or(Ok(earliest([again, deferred, recheck(&usage)])), |error| Err(error.into()))
    }
}

/// Settles a Tenant's budgets, writes each namespace's share into `quotas`, and adds the limits that are not enforced
/// to `problems`. Returns when to do so again.
pub async fn reconcile_tenant(
    shared: &Shared,
    tenant: &Arc<Value>,
    quotas: &mut [Value],
    problems: &mut Vec<String>,
) -> Result<Option<Duration>, client::Error> {
    let mut next = None;
    for (path, budget) in per_namespace(tenant) {
        let idle = budget.idle_entries(shared).await;
        next = next.or((!idle.is_empty()).then_some(RECHECK));
        problems.extend(idle.iter().map(|problem| format!("{path}: {problem}")));
    }
    for quota in quotas.iter_mut() {
        quota.set_at(&["spec"], typed::write(&without_invalid_entries(&ResourceQuota::stored(quota).spec)));
    }
    for budget in Budget::of_tenant(tenant) {
        let Settlement { usage, again, .. } = ledger::settle(shared, &budget).await?;
        next = earliest([next, again, recheck(&usage)]);
        problems.extend(budget.problems(&usage.unmeasured).iter().map(|it| format!("{}: {it}", budget.field())));
        match &budget.source {
            Source::Item(i) => {
                for quota in
                    quotas.iter_mut().filter(|quota| quota.label(labels::RESOURCE_QUOTA) == Some(&i.to_string()))
                {
                    let share = share(&ResourceQuota::stored(quota).spec, &budget, &usage, quota.namespace());
                    quota.set_at(&["spec"], typed::write(&share));
                    annotate(quota, &budget, &usage);
                }
            }
            Source::Count(resource) => {
                let (key, used) = (format!("{}{resource}", labels::COUNT_USED), usage.by_object.len().to_string());
                if tenant.annotation(&key) != Some(&used) {
                    let patch = Patch::Merge(
                        map! { "metadata" => map! { "uid" => budget.uid.as_str(), "annotations" => map! { key.as_str() => used } } }.into(),
                    );
                    shared.client.api(&TENANTS).patch("", tenant.name(), &patch, &PatchParams::default()).await?;
                }
            }
            Source::Global | Source::Namespaces | Source::Custom(_) => {}
        }
    }
    Ok(next)
}

/// Returns the shortest of some delays.
pub fn earliest<const N: usize>(delays: [Option<Duration>; N]) -> Option<Duration> {
    delays.into_iter().flatten().min()
}

fn recheck(usage: &Usage) -> Option<Duration> {
    (!usage.unmeasured.is_empty()).then_some(RECHECK)
}

fn available(budget: &Budget, usage: &Usage) -> Amounts {
    let left = excess(&budget.hard, &usage.total);
    budget.hard.keys().map(|name| (name.clone(), get(&left, name))).collect()
}

/// Returns `template` with the share of a namespace as its limits.
fn share(template: &QuotaSpec, budget: &Budget, usage: &Usage, namespace: &str) -> QuotaSpec {
    let mut share = available(budget, usage);
    add(&mut share, usage.by_namespace.get(namespace).unwrap_or(&Amounts::new()));
    share.retain(|name, _| template.hard.contains_key(name));
    QuotaSpec { hard: entries(&share), ..template.clone() }
}

fn report(budget: &Budget, usage: &Usage) -> GlobalQuotaStatus {
    let by_namespace =
        usage.by_namespace.iter().map(|(name, used)| (name.clone(), NamespaceUsage { used: used.clone() }));
    GlobalQuotaStatus {
        namespaces: usage.by_namespace.keys().cloned().collect(),
        namespace_count: i64::try_from(usage.by_namespace.len()).unwrap_or(i64::MAX),
        total: Totals { hard: budget.hard.clone(), used: usage.total.clone(), available: available(budget, usage) },
        namespace_usage: by_namespace.collect(),
    }
}

/// Returns the annotation of a ResourceQuota with the tenant's total for a resource. `part` is `hard` or `used`.
pub fn total_annotation(part: &str, resource: &str) -> String {
    format!("{QUOTA_ANNOTATIONS}{part}-{}", resource.replace('/', "_"))
}

/// Reports the totals of a budget on a ResourceQuota, where owners can read them.
fn annotate(quota: &mut Value, budget: &Budget, usage: &Usage) {
    for (part, amounts) in [("hard", &budget.hard), ("used", &usage.total)] {
        for (name, amount) in amounts {
            let key = total_annotation(part, name);
            if object::names::qualified_name(&key).is_empty() {
                quota.set_at(&["metadata", "annotations", &key], amount.to_string().into());
            }
        }
    }
}
