//! The controller of pools and their claims. Its keys are the pool names, including those that only a claim mentions.

use super::allocation::{Allocation, State, allocate, bound};
use super::claims::{self, Report};
use super::overlap::Rivals;
use super::spec::{self, Claim, ClaimId, POOL_LABEL, Pool, Selectors, quota_name};
use super::{metrics, status};
use crate::api::labels::FINALIZER;
use crate::api::{POOL_CLAIMS, POOLS, discovery};
use crate::generated::{Generated, delete_unchanged, ignore_gone};
use crate::index::is_terminating;
use crate::quota::Budget;
use crate::quota::native::{quota_spec, without_invalid_entries};
use crate::quota::usage::{Amounts, amounts};
use crate::shared::Shared;
use crate::status::ready_status;
use crate::tenant::queue_own;
use client::cache::Selection;
use client::resources::{NAMESPACES, RESOURCE_QUOTAS};
use client::{Cache, Error, ListParams, Patch, PatchParams, Queue};
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::runner::{self, Reconciler};
use runtime::status::{generation, is_deleted, with_conditions};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::task::JoinSet;

const BY_POOL: &str = "pool";
const BY_NAME: &str = "name";
const WORKERS: usize = 4;
/// When to check again on a resource that is not served, or on a ResourceQuota that is being lowered. The watch misses
/// one that has lost its labels.
const RECHECK: Duration = Duration::from_secs(10);

struct Pools {
    shared: Arc<Shared>,
    queue: Queue,
    pools: Arc<Cache>,
    claims: Arc<Cache>,
    /// Opened for the first pool.
    quotas: OnceLock<Generated>,
}

/// Runs the controller until the future is dropped.
pub async fn run(shared: Arc<Shared>) {
    discovery::wait_for_permission(&shared.client, &POOL_CLAIMS).await;
    let (pools, claims) = (shared.pools.clone(), Cache::open(shared.client.api(&POOL_CLAIMS), Selection::default()));
    claims.index(BY_POOL, |claim| vec![pool_of(claim).to_owned()]);
    metrics::register(&shared.metrics, &pools, &claims);
    let controller = Arc::new(Pools { shared, queue: Queue::default(), pools, claims, quotas: OnceLock::new() });
    controller.subscribe();
    controller.pools.synced().await;
    controller.claims.synced().await;
    let mut tasks = JoinSet::new();
    runner::run(&mut tasks, controller.clone(), &controller.queue, WORKERS, &controller.shared.metrics);
    while tasks.join_next().await.is_some() {}
}

fn pool_of(claim: &Value) -> &str {
    claim.sub("spec").text("pool")
}

/// The objects that one allocation depends on.
struct Snapshot {
    /// The selected namespaces.
    namespaces: BTreeSet<String>,
    claims: Vec<Arc<Value>>,
    /// By namespace.
    quotas: BTreeMap<String, Arc<Value>>,
    /// By namespace. Measured only if claims compete for the pool's first grants.
    prior_usage: BTreeMap<String, Amounts>,
    /// By terminating namespace. Measured only if it is about to lose a grant.
    remaining_usage: BTreeMap<String, Amounts>,
}

/// An allocation with its input.
struct Plan {
    claims: Vec<Arc<Value>>,
    /// The reason for each claim that the pool cannot serve.
    rejected: BTreeMap<ClaimId, String>,
    /// The ResourceQuotas in namespaces that are not selected.
    obsolete: Vec<Arc<Value>>,
    state: State,
    allocation: Allocation,
}

impl Plan {
    /// Returns the namespace of each new grant. A namespace keeps a grant that it uses, even if the claim was already deleted.
    fn gaining(&self) -> impl Iterator<Item = String> {
        let known: BTreeSet<_> = self.state.grants.iter().map(|grant| &grant.uid).collect();
        let grants = self.allocation.grants.iter();
        grants.filter(move |grant| !known.contains(&grant.uid)).map(|grant| grant.id.namespace.clone())
    }
}

impl Reconciler for Pools {
    const NAME: &'static str = "resourcepools";

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.pools]
    }

    async fn sync(&self, name: &str) -> Result<Option<Duration>, Error> {
        // A cached status could lack the latest grants.
        let is_name = object::names::dns1123_subdomain(name).is_empty();
        let found = if is_name { self.shared.client.api(&POOLS).find("", name).await? } else { None };
        match found {
            Some(object) if is_deleted(&object) => self.reconcile(object, &Pool::default()).await,
            Some(object) => match Pool::read(&object) {
                Ok(pool) => self.reconcile(object, &pool).await,
                Err(problem) => {
                    let status = ready_status(&self.shared, &object, &[Error::Content(problem)], &[]);
                    self.store(object, status).await.map(|_| None)
                }
            },
            None => self.unassign(name).await.map(|()| None),
        }
    }
}

impl Pools {
    fn subscribe(&self) {
        let (queue, pools) = (self.queue.clone(), Arc::downgrade(&self.pools));
        self.pools.subscribe(move |change| {
            queue_own(&queue, change.key(), change);
            // The claims of other pools report what this one allows in their namespaces.
            let [old, new] = [&change.old, &change.new].map(|pool| {
                pool.as_ref()
                    .map(|it| [it.sub("spec"), it.sub("status").sub("claims"), it.sub("status").sub("namespaces")])
            });
            let versions = [&change.old, &change.new].into_iter().flatten().filter(|_| old != new);
            let namespaces: BTreeSet<&str> = versions.flat_map(|it| it.sub("status").strings("namespaces")).collect();
            for other in pools.upgrade().map(|pools| pools.list()).unwrap_or_default() {
                let is_affected = other.sub("status").members("claims").keys().any(|it| namespaces.contains(it));
                if is_affected && other.name() != change.object().name() {
                    queue.add(other.name().to_owned());
                }
            }
        });
        let queue = self.queue.clone();
        self.claims.subscribe(move |change| {
            for claim in [&change.old, &change.new].into_iter().flatten() {
                queue_own(&queue, pool_of(claim).to_owned(), change);
            }
        });
        let (queue, pools) = (self.queue.clone(), Arc::downgrade(&self.pools));
        self.shared.tenancy.namespaces.subscribe(move |change| {
            for pool in pools.upgrade().map(|pools| pools.list()).unwrap_or_default() {
                let selectors = Selectors::read(&pool).unwrap_or_default();
                let is_member = |it: &Option<Arc<Value>>| it.as_ref().is_some_and(|it| selectors.select(it));
                let has_grants = pool.sub("status").sub("claims").has(change.object().name());
                if is_member(&change.old) != is_member(&change.new) || has_grants && is_terminating(change.object()) {
                    queue.add(pool.name().to_owned());
                }
            }
        });
    }

    fn quotas(&self) -> &Generated {
        self.quotas.get_or_init(|| Generated::open(&self.shared.client, &RESOURCE_QUOTAS, POOL_LABEL, &self.queue))
    }

    /// Reconciles a pool. One that is being deleted is passed as a pool without namespaces.
    async fn reconcile(&self, mut object: Value, pool: &Pool) -> Result<Option<Duration>, Error> {
        let plan = self.plan(&object, pool).await?;
        let allocation = &plan.allocation;
        if !allocation.limits.is_empty() {
            object = self.set_finalizer(object, true).await?;
        }
        let status = status::of_allocation(pool, allocation);
        if status.get("claims").and_then(Value::as_object) != Some(object.sub("status").members("claims")) {
            object = self.store(object, status).await?;
        }
        let failures = self.write_quotas(&object, allocation).await;
        let mut errors = Vec::new();
        for quota in &plan.obsolete {
            errors.extend(self.delete_quota(&object, quota).await.err());
        }
        errors.extend(self.update_claims(&object, pool, &plan, &failures).await);
        errors.extend(failures.into_values());

        if is_deleted(&object) && errors.is_empty() && allocation.grants.is_empty() {
            return ignore_gone(self.set_finalizer(object, false).await).map(|()| None);
        }
        let idle = pool.entries(&object).idle_entries(&self.shared).await;
        let is_waiting = !allocation.shrinking.is_empty() || !idle.is_empty();
        self.report(object, pool, &plan, &errors, idle).await?;
        errors.into_iter().next().map_or(Ok(is_waiting.then_some(RECHECK)), Err)
    }

    /// Deletes an obsolete ResourceQuota. A deleted pool is not reconciled again, so it also deletes one that has changed.
    async fn delete_quota(&self, pool: &Value, quota: &Value) -> Result<(), Error> {
        let api = self.shared.client.api(&RESOURCE_QUOTAS);
        if !is_deleted(pool) {
            return delete_unchanged(&api, quota).await;
        }
        let params = client::DeleteParams::background().with_uid(quota.meta_str("uid"));
        ignore_gone(api.delete(quota.namespace(), quota.name(), &params).await)
    }

    /// Writes the whole status of a pool. `idle` describes the entries that limit nothing.
    async fn report(
        &self,
        object: Value,
        pool: &Pool,
        plan: &Plan,
        errors: &[Error],
        idle: Vec<String>,
    ) -> Result<(), Error> {
        let allocation = &plan.allocation;
        let mut problems: Vec<Error> = errors.iter().filter(|error| !error.is_conflict()).cloned().collect();
        problems
            .extend(status::overdraft(pool, &allocation.grants).filter(|_| !is_deleted(&object)).map(Error::Content));
        let mut warnings = spec::warnings(&object, pool);
        warnings.extend(idle);
        warnings.extend(status::overuse(allocation, &plan.state.quotas));
        let mut status = ready_status(&self.shared, &object, &problems, &warnings);
        let exhausted = [status::exhausted(allocation)];
        let conditions = with_conditions(status.get("conditions"), &exhausted, generation(&object), self.shared.now());
        status.insert("conditions", conditions);
        status::of_allocation(pool, allocation).into_iter().for_each(|(field, value)| _ = status.insert(field, value));
        self.store(object, status).await.map(drop)
    }

    /// Allocates from the caches, but reads a namespace from the server before it gains a grant or loses capacity.
    async fn plan(&self, object: &Value, pool: &Pool) -> Result<Plan, Error> {
        let (mut snapshot, mut current) = (self.snapshot(object.name(), pool).await, BTreeSet::new());
        if status::grants(object).is_empty() {
            snapshot.prior_usage = self.measure_competitors(object, &snapshot.plan(object, pool)).await?;
        }
        loop {
            let plan = snapshot.plan(object, pool);
            let leaving =
                plan.obsolete.iter().filter(|_| !is_deleted(object)).map(|quota| quota.namespace().to_owned());
            let losing = plan.allocation.shrinking.iter().cloned().chain(leaving);
            let unconfirmed: BTreeSet<String> =
                losing.chain(plan.gaining()).filter(|it| !current.contains(it)).collect();
            if unconfirmed.is_empty() {
                return Ok(plan);
            }
            for namespace in unconfirmed {
                self.refresh(&mut snapshot, object, pool, &namespace).await?;
                current.insert(namespace);
            }
        }
    }

    /// Returns the usage of the namespaces with claims, if a plan grants some claims and not others. The ResourceQuotas of
    /// a new pool cannot report it yet.
    async fn measure_competitors(&self, object: &Value, plan: &Plan) -> Result<BTreeMap<String, Amounts>, Error> {
        if plan.allocation.grants.is_empty() || plan.allocation.exhaustions.is_empty() {
            return Ok(BTreeMap::new());
        }
        let namespaces: BTreeSet<_> = plan.state.claims.iter().map(|claim| claim.id.namespace.clone()).collect();
        let budget = Budget::detached(object.sub("spec").sub("quota"));
        let usage = budget.list(&self.shared, &Vec::from_iter(namespaces)).await?;
        for unmeasured in &usage.unmeasured {
            tracing::warn!(pool = object.name(), "{unmeasured}; claims for them are served by age");
        }
        Ok(usage.by_namespace)
    }

    /// Returns what the objects in a terminating namespace use. If some cannot be counted, that is the whole pool.
    async fn measure_remainder(&self, object: &Value, namespace: &str) -> Result<Amounts, Error> {
        let budget = Budget::detached(object.sub("spec").sub("quota"));
        let usage = budget.list(&self.shared, &[namespace.to_owned()]).await?;
        Ok(if usage.unmeasured.is_empty() { usage.total } else { budget.hard })
    }

    async fn snapshot(&self, name: &str, pool: &Pool) -> Snapshot {
        let namespaces = self.shared.tenancy.every_namespace();
        let namespaces = namespaces.iter().filter(|namespace| pool.selectors.select(namespace));
        let cache = &self.quotas().cache;
        cache.index(BY_NAME, |quota| vec![quota.name().to_owned()]);
        cache.synced().await;
        let quotas = cache.indexed(BY_NAME, &quota_name(name)).into_iter();
        Snapshot {
            namespaces: namespaces.map(|namespace| namespace.name().to_owned()).collect(),
            claims: self.claims.indexed(BY_POOL, name),
            quotas: quotas.map(|quota| (quota.namespace().to_owned(), quota)).collect(),
            prior_usage: BTreeMap::new(),
            remaining_usage: BTreeMap::new(),
        }
    }

    /// Replaces what a snapshot holds of one namespace with its live state.
    async fn refresh(
        &self,
        snapshot: &mut Snapshot,
        object: &Value,
        pool: &Pool,
        namespace: &str,
    ) -> Result<(), Error> {
        let (client, name) = (&self.shared.client, object.name());
        let live = client.api(&NAMESPACES).find("", namespace).await?;
        if live.as_ref().is_some_and(is_terminating) && !is_deleted(object) {
            snapshot.remaining_usage.insert(namespace.to_owned(), self.measure_remainder(object, namespace).await?);
        }
        match live {
            Some(live) if pool.selectors.select(&live) => snapshot.namespaces.insert(namespace.to_owned()),
            _ => snapshot.namespaces.remove(namespace),
        };
        let claims = discovery::list(client, &POOL_CLAIMS, namespace, ListParams::default()).await?;
        snapshot.claims.retain(|claim| claim.namespace() != namespace);
        snapshot.claims.extend(claims.into_iter().filter(|claim| pool_of(claim) == name).map(Arc::new));
        match client.api(&RESOURCE_QUOTAS).find(namespace, &quota_name(name)).await? {
            Some(quota) => snapshot.quotas.insert(namespace.to_owned(), Arc::new(quota)),
            None => snapshot.quotas.remove(namespace),
        };
        Ok(())
    }

    /// Writes the ResourceQuotas, and returns the failures by namespace.
    async fn write_quotas(&self, object: &Value, allocation: &Allocation) -> BTreeMap<String, Error> {
        let (quotas, name, mut failures) = (self.quotas(), quota_name(object.name()), BTreeMap::new());
        for (namespace, hard) in &allocation.limits {
            let mut quota = quotas.object((&POOLS, object), namespace, &name, object.name());
            quota.set_at(&["spec"], without_invalid_entries(&quota_spec(object.sub("spec").sub("quota"), hard)));
            // After a conflict, the change that caused it triggers another reconciliation.
            if let Some(error) = ignore_gone(quotas.write(&quota).await).err().filter(|error| !error.is_conflict()) {
                failures.insert(namespace.clone(), error);
            }
        }
        failures
    }

    async fn update_claims(
        &self,
        object: &Value,
        pool: &Pool,
        plan: &Plan,
        failures: &BTreeMap<String, Error>,
    ) -> Vec<Error> {
        let Allocation { grants, outcomes, limits, .. } = &plan.allocation;
        let rivals = Rivals::of(&self.shared, object, pool);
        let cap = |claim: &Value| {
            let (namespace, claimed) = (claim.namespace(), amounts(claim.sub("spec").members("claim")));
            rivals.cap(self.shared.tenancy.namespace(namespace)?.as_ref(), limits.get(namespace)?, &claimed)
        };
        let bound = bound(pool, grants, &plan.state.quotas);
        let granted: BTreeSet<_> = grants.iter().map(|grant| &grant.id).collect();
        let deletes = is_deleted(object) && object.sub("spec").sub("config").flag("deleteBoundResources");
        let mut errors = Vec::new();
        for claim in &plan.claims {
            let id = ClaimId::of(claim);
            if deletes && claim.str_at(&["status", "pool", "uid"]) == Some(object.meta_str("uid")) {
                errors.extend(claims::delete(&self.shared, claim).await.err());
                continue;
            }
            let report = match plan.rejected.get(&id) {
                Some(reason) => Report::Unassigned(reason.clone()),
                None => Report::Assigned {
                    pool: object,
                    outcome: outcomes.get(&id),
                    is_bound: bound.contains(&id),
                    cap: cap(claim),
                    error: failures.get(&id.namespace),
                },
            };
            errors.extend(claims::update(&self.shared, claim, &report, granted.contains(&id)).await.err());
        }
        errors
    }

    /// Reports on the claims for a pool that does not exist.
    async fn unassign(&self, name: &str) -> Result<(), Error> {
        let (report, mut result) = (Report::Unassigned(spec::unavailable(name)), Ok(()));
        for claim in self.claims.indexed(BY_POOL, name) {
            result = result.and(claims::update(&self.shared, &claim, &report, false).await);
        }
        result
    }

    /// Sets fields of a pool's status, and returns the stored pool. Fails if the pool changed since it was read.
    async fn store(&self, mut object: Value, fields: Map) -> Result<Value, Error> {
        let mut status = object.members("status").clone();
        fields.into_iter().for_each(|(field, value)| _ = status.insert(field, value));
        // Capsule's CRD requires the field.
        status.get_or_insert("conditions", || Value::Array(Vec::new()));
        if status == *object.members("status") {
            return Ok(object);
        }
        object.set_at(&["status"], status.into());
        self.shared.client.api(&POOLS).update_status(&object).await
    }

    async fn set_finalizer(&self, object: Value, is_wanted: bool) -> Result<Value, Error> {
        let mut finalizers = object.sub("metadata").strings("finalizers");
        if finalizers.contains(&FINALIZER) == is_wanted {
            return Ok(object);
        }
        finalizers.retain(|finalizer| *finalizer != FINALIZER);
        finalizers.extend(is_wanted.then_some(FINALIZER));
        let metadata = map! { "resourceVersion" => object.meta_str("resourceVersion"), "finalizers" => finalizers };
        let patch = Patch::Merge(map! { "metadata" => metadata }.into());
        self.shared.client.api(&POOLS).patch("", object.name(), &patch, &PatchParams::default()).await
    }
}

impl Snapshot {
    fn plan(&self, object: &Value, pool: &Pool) -> Plan {
        let quotas = self.quotas.iter().map(|(namespace, quota)| (namespace.clone(), status::quota(quota))).collect();
        let (namespaces, prior_usage) = (self.namespaces.clone(), self.prior_usage.clone());
        let (grants, remaining_usage) = (status::grants(object), self.remaining_usage.clone());
        let mut state = State { namespaces, claims: Vec::new(), grants, quotas, prior_usage, remaining_usage };
        let mut rejected = BTreeMap::new();
        for claim in &self.claims {
            let is_selected = self.namespaces.contains(claim.namespace());
            match Claim::read(claim).and_then(|read| pool.accept(object.name(), is_selected, &read).map(|()| read)) {
                Ok(claim) => state.claims.push(claim),
                Err(reason) => _ = rejected.insert(ClaimId::of(claim), reason),
            }
        }
        let obsolete =
            self.quotas.values().filter(|quota| !self.namespaces.contains(quota.namespace())).cloned().collect();
        Plan { claims: self.claims.clone(), rejected, obsolete, allocation: allocate(pool, &state), state }
    }
}
