//! The controller of pools and their claims. Its keys are the pool names, including those that only a claim mentions.

use super::allocation::{Allocation, Grant, bound};
use super::claims::{self, Report};
use super::overlap::Rivals;
use super::plan::{Plan, Snapshot};
use super::spec::{self, ClaimId, POOL_LABEL, Pool, Selectors, quota_name};
use super::{metrics, restores, status};
use crate::api::amounts::Amounts;
use crate::api::labels::FINALIZER;
use crate::api::pool::{ClaimSpec, PoolRef, PoolSpec, PoolStatus};
use crate::api::{POOL_CLAIMS, POOLS, discovery};
use crate::generated::{self, Generated, delete_unchanged};
use crate::index::{TENANT_LABEL, is_terminating};
use crate::quota::native::without_invalid_entries;
use crate::quota::{Budget, complete, extend_status};
use crate::shared::Shared;
use crate::status::ready_status;
use client::cache::Selection;
use client::resources::{NAMESPACES, RESOURCE_QUOTAS};
use client::{Cache, ListParams, Patch, PatchParams, Queue};
use object::{Map, Value, map};
use runtime::internal::controller::{self, Controller, Error, Handle, ignore_gone, is_declared_change};
use runtime::status::{generation, is_deleted, with_conditions};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::task::JoinSet;

const BY_POOL: &str = "pool";
/// The index of pools by the namespaces that have grants.
const BY_GRANTEE: &str = "grantee";
const BY_NAME: &str = "name";
const WORKERS: usize = 4;
/// When to check again on a resource that is not served, or on a ResourceQuota that is being lowered. The watch misses
/// one that has lost its labels.
const RECHECK: Duration = Duration::from_secs(10);
/// When to verify a claim whose status alone has changed, which is normally this controller's doing.
const VERIFY_DELAY: Duration = Duration::from_secs(1);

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
    let (pools, claims) =
        (shared.quotas.pools.clone(), Cache::open(shared.client.api(&POOL_CLAIMS), Selection::default()));
    claims.index(BY_POOL, |claim| vec![ClaimSpec::stored(claim).pool]);
    pools.index(BY_GRANTEE, |pool| PoolStatus::of(pool).unwrap_or_default().claims.into_keys().collect());
    metrics::register(&shared.metrics, &pools, &claims);
    let pools = Arc::new(Pools { shared, queue: Queue::default(), pools, claims, quotas: OnceLock::new() });
    pools.subscribe();
    pools.pools.synced().await;
    pools.claims.synced().await;
    let mut tasks = JoinSet::new();
    controller::start(&mut tasks, pools.clone(), &pools.queue, WORKERS, &pools.shared.metrics);
    while tasks.join_next().await.is_some() {}
}

impl Controller for Pools {
    const NAME: &'static str = "resourcepools";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.pools]
    }

    async fn reconcile(&self, handle: &Handle, (): &mut ()) -> Result<Option<Duration>, Error> {
        // The cache may lack the last grants of the previous leader.
        let object = Arc::new(handle.confirm().await?.into_value());
        let pool = match is_deleted(&object) {
            true => Ok(Pool { spec: PoolSpec::of(&object).unwrap_or_default(), ..Pool::default() }),
            false => Pool::read(&object),
        };
        match pool {
            Ok(pool) => self.serve(handle, object, &pool).await,
            Err(problem) => {
                let status = ready_status(&self.shared, &object, &[client::Error::Content(problem)], &[]);
                store(handle, &object, status).await.map(|_| None)
            }
        }
    }

    /// Reports on the claims for a pool that does not exist.
    async fn absent(&self, name: &str) -> Result<Option<Duration>, Error> {
        let (claims, is_name) = (self.claims.indexed(BY_POOL, name), object::names::dns1123_subdomain(name).is_empty());
        // The cache queues a pool that it has yet to see.
        if claims.is_empty() || is_name && self.shared.client.api(&POOLS).find("", name).await?.is_some() {
            return Ok(None);
        }
        let (report, mut result) = (Report::Unassigned(spec::unavailable(name)), Ok(()));
        for claim in &claims {
            result = result.and(ignore_gone(claims::update(&self.shared, &self.handle(claim), &report, false).await));
        }
        result.map(|()| None)
    }
}

impl Pools {
    fn subscribe(&self) {
        let (queue, pools) = (self.queue.clone(), Arc::downgrade(&self.pools));
        self.pools.subscribe(move |change| {
            // The claims of other pools report this pool's allowance in their namespaces.
            let [old, new] = [&change.old, &change.new].map(|pool| {
                let PoolStatus { claims, namespaces, .. } = PoolStatus::of(pool.as_ref()?).ok()?;
                Some((pool.as_ref().map(|pool| generation(pool)), claims, namespaces))
            });
            let Some(pools) = pools.upgrade().filter(|_| old != new) else { return };
            for namespace in old.iter().chain(&new).flat_map(|(_, _, namespaces)| namespaces) {
                let others = pools.indexed(BY_GRANTEE, namespace).into_iter().map(|other| other.name().to_owned());
                others.filter(|other| other != change.object().name()).for_each(|other| queue.add(other));
            }
        });
        let queue = self.queue.clone();
        self.claims.subscribe(move |change| {
            for claim in [&change.old, &change.new].into_iter().flatten() {
                match is_declared_change(change) {
                    true => queue.add(ClaimSpec::stored(claim).pool),
                    false => queue.after(ClaimSpec::stored(claim).pool, VERIFY_DELAY),
                }
            }
        });
        let (queue, pools) = (self.queue.clone(), Arc::downgrade(&self.pools));
        self.shared.tenancy.namespaces.subscribe(move |change| {
            let Some(pools) = pools.upgrade() else { return };
            let mut affected = pools.list();
            affected.retain(|pool| {
                let selectors = Selectors::of(pool);
                let [old, new] = [&change.old, &change.new].map(|it| {
                    let selected = it.as_ref().filter(|namespace| selectors.select(namespace));
                    let recorded = it.as_ref().map(|it| restores::recorded(it, pool.name())).unwrap_or_default();
                    (selected.map(|it| it.label(TENANT_LABEL)), recorded)
                });
                old != new
            });
            if is_terminating(change.object()) {
                affected.extend(pools.indexed(BY_GRANTEE, change.object().name()));
            }
            affected.iter().for_each(|pool| queue.add(pool.name().to_owned()));
        });
    }

    fn quotas(&self) -> &Generated {
        self.quotas.get_or_init(|| Generated::open(&self.shared.client, &RESOURCE_QUOTAS, POOL_LABEL, &self.queue))
    }

    fn handle(&self, claim: &Arc<Value>) -> Handle {
        Handle::new(&self.shared.client.api(&POOL_CLAIMS), claim.clone())
    }

    /// Plans an allocation and applies it. A pool that is being deleted is passed as one without namespaces.
    async fn serve(&self, handle: &Handle, mut object: Arc<Value>, pool: &Pool) -> Result<Option<Duration>, Error> {
        let stored = PoolStatus::of(&object).map_err(Error::permanent)?;
        let plan = self.plan(&object, pool, &status::grants(&stored)).await?;
        let allocation = &plan.allocation;
        if !allocation.limits.is_empty() {
            handle.set_finalizer(FINALIZER, true).await?;
        }
        let status = status::of_allocation(pool, allocation);
        if status.claims != stored.claims {
            let mut fields = Map::new();
            extend_status(&mut fields, &status);
            object = store(handle, &object, fields).await?;
        }
        let failures = self.write_quotas(&object, pool, allocation).await;
        let (quotas, mut errors) = (self.shared.client.api(&RESOURCE_QUOTAS), Vec::new());
        for quota in &plan.obsolete {
            errors.extend(delete_unchanged(&quotas, quota).await.err().map(Error::from));
        }
        errors.extend(self.record_grants(object.name(), &plan).await);
        let race = errors.extract_if(.., |error| error.is_race()).last();
        errors.extend(self.update_claims(&object, pool, &plan, &failures).await);
        race.map_or(Ok(()), Err)?;
        errors.extend(failures.into_values());

        if allocation.limits.is_empty() && allocation.grants.is_empty() && errors.is_empty() {
            handle.set_finalizer(FINALIZER, false).await?;
            if is_deleted(&object) {
                return Ok(None);
            }
        }
        let idle = pool.entries().idle_entries(&self.shared).await;
        // Only the next allocation can grant the capacity that this one has returned.
        let awaits_namespace = !allocation.exhaustions.is_empty() && !plan.state.remaining_usage.is_empty();
        let again = match allocation.shrinking.is_empty() {
            true => (!idle.is_empty() || awaits_namespace).then_some(RECHECK),
            false if status.claims != stored.claims => Some(Duration::ZERO),
            false => Some(RECHECK),
        };
        let mut fields = self.conditions(&object, pool, &plan, &errors, idle);
        extend_status(&mut fields, &status);
        store(handle, &object, fields).await?;
        errors.into_iter().next().map_or(Ok(again.into_iter().chain(plan.deferral).min()), Err)
    }

    /// Returns the conditions of a pool, and its `observedGeneration`. `idle` describes the entries that limit nothing.
    fn conditions(&self, object: &Value, pool: &Pool, plan: &Plan, errors: &[Error], idle: Vec<String>) -> Map {
        let allocation = &plan.allocation;
        let mut problems: Vec<client::Error> =
            errors.iter().filter(|it| !it.is_race()).cloned().map(Into::into).collect();
        let overdraft = status::overdraft(pool, &allocation.grants).filter(|_| !is_deleted(object));
        problems.extend(overdraft.map(client::Error::Content));
        let mut warnings = spec::warnings(pool);
        warnings.extend(idle);
        warnings.extend(status::overuse(allocation, &plan.state.quotas));
        let mut status = ready_status(&self.shared, object, &problems, &warnings);
        let exhausted = [status::exhausted(allocation)];
        let conditions = with_conditions(status.get("conditions"), &exhausted, generation(object), self.shared.now());
        status.insert("conditions", conditions);
        status
    }

    /// Allocates from the caches, but reads a namespace from the server before it gains a grant or loses capacity.
    async fn plan(&self, object: &Value, pool: &Pool, grants: &[Grant]) -> Result<Plan, Error> {
        let (mut snapshot, mut current) = (self.snapshot(object.name(), pool).await, BTreeSet::new());
        if grants.is_empty() {
            snapshot.prior_usage = self.measure_competitors(object, pool, &snapshot).await?;
        }
        loop {
            let plan = snapshot.plan(object.name(), pool, grants);
            let leaving =
                plan.obsolete.iter().filter(|_| !is_deleted(object)).map(|quota| quota.namespace().to_owned());
            let losing = plan.allocation.shrinking.iter().cloned().chain(leaving);
            let terminating = if plan.changes_grants() { snapshot.terminating.clone() } else { BTreeSet::new() };
            let unconfirmed: BTreeSet<String> =
                losing.chain(plan.gaining()).chain(terminating).filter(|it| !current.contains(it)).collect();
            if unconfirmed.is_empty() {
                return Ok(plan);
            }
            for namespace in unconfirmed {
                self.refresh(&mut snapshot, object, pool, &namespace).await?;
                current.insert(namespace);
            }
        }
    }

    /// Returns the usage of the namespaces, if it decides which of its first grants a plan may make. The ResourceQuotas of
    /// a new pool cannot report it yet.
    async fn measure_competitors(
        &self,
        object: &Value,
        pool: &Pool,
        snapshot: &Snapshot,
    ) -> Result<BTreeMap<String, Amounts>, Error> {
        let plan = snapshot.plan(object.name(), pool, &[]);
        let is_contested =
            plan.state.counts_uncovered || !plan.allocation.exhaustions.is_empty() || !snapshot.terminating.is_empty();
        if plan.allocation.grants.is_empty() || !is_contested {
            return Ok(BTreeMap::new());
        }
        let namespaces = match plan.state.counts_uncovered {
            true => plan.state.namespaces.clone(),
            false => plan.state.claims.iter().map(|claim| claim.id.namespace.clone()).collect(),
        };
        let budget = Budget::detached(pool.spec.quota.clone());
        let usage = budget.list(&self.shared, &Vec::from_iter(namespaces)).await?;
        for unmeasured in &usage.unmeasured {
            tracing::warn!(pool = object.name(), "{unmeasured}; claims for them are served by age");
        }
        Ok(usage.by_namespace)
    }

    /// Returns the usage of the objects in a terminating namespace. If some cannot be counted, that is the whole pool.
    async fn measure_remainder(&self, pool: &Pool, namespace: &str) -> Result<Amounts, Error> {
        let budget = Budget::detached(pool.spec.quota.clone());
        // A finalizer can keep a Pod beyond its grace period, and nothing shows that it has stopped.
        let usage = budget.list_at(&self.shared, &[namespace.to_owned()], jiff::Timestamp::UNIX_EPOCH).await?;
        Ok(if usage.unmeasured.is_empty() { usage.total } else { budget.hard })
    }

    async fn snapshot(&self, name: &str, pool: &Pool) -> Snapshot {
        let cached = self.shared.tenancy.every_namespace();
        let terminating = cached.iter().filter(|it| is_terminating(it) && pool.selectors.matches(it));
        let terminating = terminating.map(|namespace| namespace.name().to_owned()).collect();
        let namespaces = cached.iter().filter(|namespace| pool.selectors.select(namespace));
        let cache = &self.quotas().cache;
        cache.index(BY_NAME, |quota| vec![quota.name().to_owned()]);
        cache.synced().await;
        let quotas = cache.indexed(BY_NAME, &quota_name(name)).into_iter();
        Snapshot {
            namespaces: namespaces.map(|namespace| namespace.name().to_owned()).collect(),
            terminating,
            cached,
            claims: self.claims.indexed(BY_POOL, name),
            quotas: quotas.map(|quota| (quota.namespace().to_owned(), quota)).collect(),
            prior_usage: BTreeMap::new(),
            remaining_usage: BTreeMap::new(),
            counts_uncovered: self.shared.semantics >= runtime::internal::Semantics::V0_5,
            now: self.shared.now(),
        }
    }

    /// Replaces one namespace in a snapshot with its live state.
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
            snapshot.remaining_usage.insert(namespace.to_owned(), self.measure_remainder(pool, namespace).await?);
        }
        match live {
            Some(live) if pool.selectors.select(&live) => snapshot.namespaces.insert(namespace.to_owned()),
            _ => snapshot.namespaces.remove(namespace),
        };
        let claims = discovery::list(client, &POOL_CLAIMS, namespace, ListParams::default()).await?;
        snapshot.claims.retain(|claim| claim.namespace() != namespace);
        snapshot.claims.extend(claims.into_iter().filter(|claim| ClaimSpec::stored(claim).pool == name).map(Arc::new));
        match client.api(&RESOURCE_QUOTAS).find(namespace, &quota_name(name)).await? {
            Some(quota) => snapshot.quotas.insert(namespace.to_owned(), Arc::new(quota)),
            None => snapshot.quotas.remove(namespace),
        };
        Ok(())
    }

    /// Writes the ResourceQuotas, and returns the failures by namespace.
    async fn write_quotas(&self, object: &Value, pool: &Pool, allocation: &Allocation) -> BTreeMap<String, Error> {
        let (quotas, name, mut failures) = (self.quotas(), quota_name(object.name()), BTreeMap::new());
        for (namespace, hard) in &allocation.limits {
            let mut quota = quotas.object((&POOLS, object), namespace, &name, object.name());
            complete(&mut quota, &without_invalid_entries(&pool.spec.quota.with_limits(hard)), &self.shared.tenancy);
            let failure = generated::ignore_gone(quotas.write(&quota).await).err();
            failures.extend(failure.map(|error| (namespace.clone(), Error::from(error))));
        }
        failures
    }

    /// Records the grants in their namespaces. An admission policy may forbid that, which must not stop the pool.
    async fn record_grants(&self, pool: &str, plan: &Plan) -> Vec<Error> {
        let (mut grants, mut errors) = (BTreeMap::<&str, Vec<&Grant>>::new(), Vec::new());
        plan.allocation.grants.iter().for_each(|grant| grants.entry(&grant.id.namespace).or_default().push(grant));
        let api = self.shared.client.api(&NAMESPACES);
        for namespace in plan.settled.iter().filter(|it| !is_terminating(it)) {
            let grants = grants.remove(namespace.name()).unwrap_or_default();
            let handle = Handle::new(&api, namespace.clone());
            match ignore_gone(handle.patch(|latest| restores::recording(latest, pool, &grants)).await) {
                Err(Error::Request(error)) if matches!(error.code(), 400 | 403 | 422) => {
                    tracing::warn!(%error, namespace = namespace.name(), "failed to record the grants of a pool");
                }
                recorded => errors.extend(recorded.err()),
            }
        }
        errors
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
            let (namespace, claimed) = (claim.namespace(), ClaimSpec::stored(claim).amounts());
            rivals.cap(self.shared.tenancy.namespace(namespace)?.as_ref(), limits.get(namespace)?, &claimed)
        };
        let bound = bound(pool, grants, &plan.state.quotas);
        let granted: BTreeSet<_> = grants.iter().map(|grant| &grant.id).collect();
        let deletes = is_deleted(object) && pool.spec.config.delete_bound_resources;
        let reference = PoolRef { name: object.name().to_owned(), uid: object.meta_str("uid").to_owned() };
        let mut errors = Vec::new();
        for claim in &plan.claims {
            let id = ClaimId::of(claim);
            if deletes && claims::is_assigned(claim, &reference) {
                errors.extend(ignore_gone(claims::delete(&self.handle(claim)).await).err());
                continue;
            }
            let report = match plan.rejected.get(&id) {
                Some(reason) => Report::Unassigned(reason.clone()),
                None => Report::Assigned {
                    pool: &reference,
                    outcome: outcomes.get(&id),
                    is_bound: bound.contains(&id),
                    cap: cap(claim),
                    error: failures.get(&id.namespace).filter(|error| !error.is_race()),
                },
            };
            let updated = claims::update(&self.shared, &self.handle(claim), &report, granted.contains(&id)).await;
            errors.extend(ignore_gone(updated).err());
        }
        errors
    }
}

/// Sets fields of a pool's status, and returns the stored pool. Fails if its spec or status is no longer that of `basis`,
/// because the grants are valid only for those.
async fn store(handle: &Handle, basis: &Value, fields: Map) -> Result<Arc<Value>, Error> {
    let before = basis.get("status");
    let mut status = before.and_then(Value::as_object).cloned().unwrap_or_default();
    fields.into_iter().for_each(|(field, value)| _ = status.insert(field, value));
    // Capsule's CRD requires the field.
    status.get_or_insert("conditions", || Value::Array(Vec::new()));
    let status = Value::from(status);
    let build = |latest: &Value| -> Result<Option<Patch>, Error> {
        if generation(latest) != generation(basis) || latest.get("status") != before {
            return Err(Error::Stale(handle.describe()));
        }
        let operation = || map! { "op" => "add", "path" => "/status", "value" => status.clone() };
        Ok((before != Some(&status)).then(|| Patch::Json(vec![operation()].into())))
    };
    handle.write(&PatchParams::status(), &build).await?;
    Ok(handle.latest())
}
