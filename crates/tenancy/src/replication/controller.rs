//! The controller of TenantResource and GlobalTenantResource.

use super::departures::{has_departed, has_moved, standing};
use super::dependencies::{Gate, Progress};
use super::inventory::{Inventory, Limits, key};
use super::pass::{Inputs, Pass, Stop, Totals};
use super::record::{PARENTS_AT_ONCE, Store, is_current, read_inventory, set_finalizer, write_status};
use super::surroundings::Neighbourhood;
use super::{Replication, Scope, dependencies, held, recovery, restores, targets};
use crate::api::replication::Stored;
use crate::api::resources::{Metadata, condition};
use crate::api::subject::split_account;
use crate::api::{GLOBAL_TENANT_RESOURCES, TENANT_RESOURCES};
use crate::resources::Unrenderable;
use crate::resources::identity::Account;
use crate::resources::inventory::{declaring_block, late_orphans};
use crate::resources::principal::{Principal, client_of, principal_of, releaser_of};
use crate::resources::{boundary, conditions, inventory, pages};
use crate::shared::pending::Request;
use crate::shared::{REPLICATION_PREFIX, Shared};
use client::{Cache, ListParams, Resource};
use keeper::internal::Slice;
use keeper::internal::prune::DELETION_HELD;
use keeper::internal::removal::Standing;
use keeper::{Deletion, Extent, Family, Item, Outcome, Parent, Policy, Run, State};
use object::{Map, Value, map};
use parking_lot::Mutex;
use runtime::internal::controller::{Controller, Error, Handle, Live, ignore_gone};
use runtime::internal::{Semantics, resync_after, typed};
use runtime::status::{self, Condition, is_deleted};
use std::collections::{BTreeSet, HashMap};
use std::sync::{Arc, OnceLock};
use std::time::Duration;
use tokio::time::Instant;

/// The annotation with which users request a reconciliation.
const REQUESTED_AT: &str = "reconcile.projectcapsule.dev/requestedAt";
/// The time that an API server gets to honor new RoleBindings.
const AUTHORIZATION_DELAY: Duration = Duration::from_secs(1);

pub(crate) struct Replications {
    shared: Arc<Shared>,
    limits: Limits,
    /// The paged inventories, by the key of their parent and with its UID. Only this controller writes them.
    paged: Mutex<HashMap<String, (String, Inventory)>>,
}

/// The start of a replication's latest pass over all namespaces.
pub(crate) struct WholePass {
    metadata: Metadata,
    /// When the next one is due.
    due: Instant,
}

/// One reconciliation of a parent that was read from the server.
struct Job<'a> {
    shared: &'a Shared,
    handle: Handle,
    stored: Stored,
    parent: Parent,
    /// The reason why the inventory cannot grow, other than its limit.
    obstacle: &'a OnceLock<String>,
}

impl Controller for Replications {
    const NAME: &'static str = "replications";
    type State = Option<WholePass>;

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.shared.tenant_resources, &self.shared.global_tenant_resources]
    }

    async fn reconcile(&self, cached: &Handle, last: &mut Self::State) -> Result<Option<Duration>, Error> {
        if let Some(delay) = self.shared.await_lists() {
            return Ok(Some(delay));
        }
        let (key, obstacle) = (cached.key(), OnceLock::new());
        let mut result = self.run(cached, last, self.shared.pending.take(&key), &obstacle).await;
        if result.is_err() && obstacle.get().is_some() {
            result = Box::pin(self.run(cached, last, Request::whole(), &obstacle)).await;
        }
        // A namespace that is requested before the next attempt must not narrow it.
        if result.is_err() {
            *last = None;
        }
        result
    }

    async fn absent(&self, key: &str) -> Result<Option<Duration>, Error> {
        let (namespace, name) = key.split_once('/').unwrap_or(("", key));
        let kind = if namespace.is_empty() { &GLOBAL_TENANT_RESOURCES } else { &TENANT_RESOURCES };
        if Live::read(&self.shared.client.api(kind), namespace, name).await?.is_none() {
            self.shared.pending.take(key);
            self.discard(key).await?;
        }
        Ok(None)
    }
}

impl Replications {
    pub fn new(shared: Arc<Shared>, limits: Limits) -> Self {
        Replications { shared, limits, paged: Mutex::default() }
    }

    /// Passes all inventories to the keeper, and deletes the pages that no parent needs.
    pub async fn load(&self) {
        for kind in [&TENANT_RESOURCES, &GLOBAL_TENANT_RESOURCES] {
            while let Err(error) = self.load_all(kind).await {
                tracing::warn!(%error, kind = %kind.kind, "failed to load the inventory of managed objects; retrying");
                tokio::time::sleep(Duration::from_secs(1)).await;
            }
        }
        let needed: Vec<String> = self.paged.lock().values().map(|(uid, _)| uid.clone()).collect();
        let is_needed = |uid: &str| needed.iter().any(|needed| needed == uid);
        match pages::delete(&self.shared.client, ListParams::default(), is_needed).await {
            Err(error) if !error.is_unserved() => tracing::warn!(%error, "failed to delete unused InventoryPages"),
            _ => {}
        }
    }

    async fn load_all(&self, kind: &Resource) -> Result<(), client::Error> {
        let Shared { client, keeper, .. } = &*self.shared;
        let mut params = ListParams { limit: PARENTS_AT_ONCE, ..ListParams::default() };
        loop {
            let list = match client.api(kind).list("", &params).await {
                Err(error) if error.is_unserved() => return Ok(()),
                list => list?,
            };
            for object in &list.items {
                let stored: Stored = typed::read(object).unwrap_or_default();
                let (parent, inventory) = (parent(object, &stored), read_inventory(client, object, &stored).await?);
                keeper.set_restricted(&parent.key, boundary::is_restricted(object));
                keeper.load(&parent, &inventory.items().cloned().collect::<Vec<_>>());
                keeper.expect(&parent.key);
                self.retain(object, &stored, inventory);
            }
            if list.continue_token.is_empty() {
                return Ok(());
            }
            params.continue_token = list.continue_token;
        }
    }

    /// Keeps an inventory in memory if it is paged.
    fn retain(&self, object: &Value, stored: &Stored, inventory: Inventory) {
        if inventory.is_paged() {
            self.paged.lock().insert(client::cache::key(object), (stored.metadata.uid.clone(), inventory));
        }
    }

    /// Takes a parent's inventory from memory, or else reads it. With `verify`, someone else's change to a page is noticed.
    async fn inventory(&self, Job { handle, stored, .. }: &Job<'_>, verify: bool) -> Result<Inventory, Error> {
        let (client, object) = (&self.shared.client, handle.seen());
        let retained = self.paged.lock().remove(&client::cache::key(object));
        match retained {
            Some((uid, _)) if uid != stored.metadata.uid => {
                pages::delete(client, pages::of_parent(&uid), |_| false).await?;
            }
            Some((uid, inventory)) if !verify || is_current(client, &uid, &inventory).await? => return Ok(inventory),
            _ => {}
        }
        if stored.status.is_paged() {
            pages::delete_restored(client, &stored.metadata.uid).await?;
        }
        Ok(read_inventory(client, object, stored).await?)
    }

    /// Forgets a parent that is gone, and deletes its pages.
    async fn discard(&self, key: &str) -> Result<(), Error> {
        let parent = format!("{REPLICATION_PREFIX}{key}");
        self.shared.acts_as(&parent, &Principal::Manager);
        self.shared.keeper.forget(&parent);
        self.shared.gaps.lock().remove(key);
        self.shared.unlisted.lock().remove(key);
        let retained = self.paged.lock().remove(key);
        if let Some((uid, _)) = retained {
            pages::delete(&self.shared.client, pages::of_parent(&uid), |_| false).await?;
        }
        Ok(())
    }

    async fn run(
        &self,
        cached: &Handle,
        last: &mut Option<WholePass>,
        mut request: Request,
        obstacle: &OnceLock<String>,
    ) -> Result<Option<Duration>, Error> {
        // The cache lacks the inventory, and a prune must not rest on it anyway.
        let (shared, api) = (&*self.shared, cached.api());
        let object = shared.trust.enforce(api.resource(), cached.confirm().await?.into_value()).await?;
        let stored: Stored = typed::read(&object).map_err(Error::permanent)?;
        let job = &Job { shared, parent: parent(&object, &stored), handle: Handle::new(api, object), stored, obstacle };
        let Job { handle, stored, .. } = job;
        let metadata = &stored.metadata;
        shared.keeper.set_restricted(&job.parent.key, boundary::is_restricted(handle.seen()));
        if let Some(delay) = restores::await_tenants(shared, handle.seen(), stored) {
            *last = None;
            return Ok(Some(delay));
        }
        if !stored.is_observed() && stored.spec.has_orphans() && Box::pin(self.record_orphans(job)).await? {
            return Ok(Some(Duration::ZERO));
        }
        if Box::pin(self.recover(job)).await? {
            *last = None;
            return Ok(Some(Duration::ZERO));
        }
        if is_deleted(handle.seen()) {
            return self.clean_up(job).await;
        }
        let mut declared = match Replication::compile(stored) {
            Ok(declared) => declared,
            Err(error) => {
                job.fail(error).await?;
                return Box::pin(self.only_withdraw(job)).await;
            }
        };
        if declared.cordoned {
            let conditions = Vec::from_iter(job.progress().into_iter().chain([Condition::cordoned(true)]));
            write_status(handle, job.conditions(&conditions)).await?;
            return Box::pin(self.only_withdraw(job)).await;
        }
        declared.account = shared.defaults().resolve(declared.account.as_ref(), &metadata.namespace);
        let (started, requested) = (Instant::now(), handle.seen().annotation(REQUESTED_AT));
        let is_recent = |WholePass { metadata: known, due }: &WholePass| {
            *due > started && (&known.labels, &known.annotations) == (&metadata.labels, &metadata.annotations)
        };
        // A request for some namespaces is widened where that is necessary or cheap.
        request.is_whole |= declared.scope != Scope::Namespace
            || !stored.is_observed()
            || requested.is_some()
            || request.is_change && !stored.status.is_paged()
            || !last.as_ref().is_some_and(is_recent);
        if request.is_whole {
            let seed = u64::try_from(shared.now().as_second()).unwrap_or_default();
            let due = started.checked_add(keeper::jittered(declared.resync, &handle.key(), seed));
            *last = due.map(|due| WholePass { metadata: metadata.clone(), due });
        }
        let resync = last.as_ref().map_or(declared.resync, |last| last.due.saturating_duration_since(started));
        let retry = self.work(job, &declared, request).await?;
        if retry.is_some() {
            *last = None;
        }
        let removal: Value =
            map! { "metadata" => map! { "annotations" => map! { REQUESTED_AT => Value::Null } } }.into();
        let is_served = |latest: &Value| requested.is_some() && latest.annotation(REQUESTED_AT) == requested;
        ignore_gone(handle.patch(|latest| is_served(latest).then(|| removal.clone())).await)?;
        Ok(retry.into_iter().chain([resync_after(resync)]).min())
    }

    /// Records a new `Orphan` policy for data before anything can prune it or mark the spec as observed. Returns whether
    /// the inventory has changed.
    async fn record_orphans(&self, job: &Job<'_>) -> Result<bool, Error> {
        let (Job { shared, handle, stored, .. }, object) = (job, job.handle.seen());
        let inventory = self.inventory(job, true).await?;
        let late = late_orphans(&stored.spec, &shared.keeper.guard(object).rules, &Vec::from_iter(inventory.items()));
        let (removed, declared): (Vec<Item>, Vec<Item>) =
            late.into_iter().cloned().partition(|item| declaring_block(&stored.spec, item).is_none());
        let is_changed = !removed.is_empty() || !declared.is_empty();
        if let Some(first) = removed.first() {
            let message = format!("keeping {}: it left the spec when its block changed to Orphan", first.identity);
            shared.warn(object, "Orphaned", &message);
        }
        let store = Store::new(handle, stored, job.obstacle, inventory, self.limits, &stored.status.selected_tenants);
        // Pages are written one by one, and the old policy of the declared items identifies the block of the removed ones.
        for mut items in [removed, declared].into_iter().filter(|items| !items.is_empty()) {
            for State { policy, created, .. } in items.iter_mut().map(|item| &mut item.state) {
                policy.get_or_insert(Policy { protect: *created, ..Policy::default() }).deletion = Deletion::Orphan;
            }
            let journal = store.journal(&items);
            journal.replace(&items, &journal.holds);
            store.save(Map::new()).await?;
        }
        self.retain(object, stored, store.inventory.into_inner());
        Ok(is_changed)
    }

    /// Records the objects of a restored parent that no pass is going to record. Returns whether the inventory has changed.
    async fn recover(&self, job: &Job<'_>) -> Result<bool, Error> {
        let (Job { shared, handle, stored, .. }, object) = (job, job.handle.seen());
        let unlisted = shared.unlisted.lock().remove(&handle.key()).unwrap_or_default();
        let (mut targets, mut status) = (Vec::new(), Map::new());
        if recovery::is_needed(object, stored)
            && let Ok(declared) = Replication::compile(stored)
        {
            let account = shared.defaults().resolve(declared.account.as_ref(), object.namespace());
            status.insert("serviceAccount", account_value(shared, &principal_of(object, account, &shared.tenancy)));
            match targets::collect_stored(shared, object, declared, None).await {
                Ok(collected) => targets = collected.desired,
                Err(Unrenderable(why)) => {
                    shared.warn(object, "InventoryMissing", &format!("failed to find the restored objects: {why}"));
                }
            }
        }
        if targets.is_empty() && unlisted.is_empty() {
            return Ok(false);
        }
        let has_unlisted = !unlisted.is_empty();
        let inventory = self.inventory(job, true).await?;
        let missing = recovery::missing_items(&inventory, targets, unlisted);
        let store = Store::new(handle, stored, job.obstacle, inventory, self.limits, &stored.status.selected_tenants);
        if !missing.is_empty() {
            let journal = store.journal(&[]);
            journal.replace(&missing, &journal.holds);
            store.save(status).await?;
        }
        let inventory = store.inventory.into_inner();
        // A cordoned parent runs no pass that would claim the objects.
        if has_unlisted && stored.spec.cordoned {
            shared.keeper.load(&job.parent, &Vec::from_iter(inventory.items().cloned()));
        }
        self.retain(object, stored, inventory);
        Ok(!missing.is_empty())
    }

    /// Reconciles the objects of a parent, and writes its status. Returns when to retry before the next resync.
    async fn work(&self, job: &Job<'_>, declared: &Replication, request: Request) -> Result<Option<Duration>, Error> {
        let (shared, handle, object) = (job.shared, &job.handle, job.handle.seen());
        let principal = principal_of(object, declared.account.clone(), &shared.tenancy);
        let mut status = job.progress().map(|progress| job.conditions(&[progress])).unwrap_or_default();
        // Admission in other replicas lets only a recorded account write protected objects.
        status.insert("serviceAccount", account_value(shared, &principal));
        write_status(handle, status).await?;
        let inventory = self.inventory(job, request.is_whole).await?;
        let selected =
            if declared.namespace.is_empty() { shared.tenancy.select(&declared.tenants) } else { Vec::new() };
        let tenants: Vec<String> = selected.iter().map(|tenant| tenant.name().to_owned()).collect();
        let store = Store::new(handle, &job.stored, job.obstacle, inventory, self.limits, &tenants);
        let departed = select(&store, &request, |item| has_departed(&shared.tenancy, object, item));
        let mut again = Box::pin(job.withdraw(&principal, &store, departed)).await?;
        // The pass gets the first chance to hand these over. It may not know of a namespace that moves later.
        let is_moved = |item: &Item| has_moved(&shared.tenancy, &job.stored, item);
        let mut moved: BTreeSet<_> = select(&store, &request, is_moved).iter().map(key).collect();
        let retry = match job.apply(declared, request, &principal, &store, tenants).await {
            Ok(retry) => retry,
            Err(Stop::Failed { message, retry }) => {
                job.fail(message).await?;
                Box::pin(job.forget_deleted(&store)).await.map(|()| retry)?
            }
            Err(Stop::Superseded) => {
                moved.clear();
                Some(Duration::from_secs(1))
            }
            Err(Stop::Error(error)) => return Err(error),
        };
        if !moved.is_empty() {
            let size = store.inventory.lock().len();
            let rest = select(&store, &Request::whole(), |item| moved.contains(&key(item)) && is_moved(item));
            let waiting = Box::pin(job.withdraw(&principal, &store, rest)).await?;
            // The conditions may still report the items that were released.
            let refresh = (store.inventory.lock().len() < size).then_some(Duration::from_secs(1));
            again = [again, waiting, refresh].into_iter().flatten().min();
        }
        let inventory = store.inventory.into_inner();
        set_finalizer(handle, inventory.len() > 0).await?;
        self.retain(object, &job.stored, inventory);
        Ok(retry.into_iter().chain(again).min())
    }

    /// Releases a former tenant's items of a parent that is cordoned or invalid, because a copy may grant access.
    async fn only_withdraw(&self, job: &Job<'_>) -> Result<Option<Duration>, Error> {
        let (Job { handle, stored, .. }, inventory) = (job, self.inventory(job, true).await?);
        let store = Store::new(handle, stored, job.obstacle, inventory, self.limits, &stored.status.selected_tenants);
        job.forget_deleted(&store).await?;
        let tenancy = &job.shared.tenancy;
        let is_withdrawn = |item: &Item| has_departed(tenancy, handle.seen(), item) || has_moved(tenancy, stored, item);
        let items = select(&store, &Request::whole(), is_withdrawn);
        let retry = job.withdraw(&job.recorded_principal(), &store, items).await?;
        restores::record_tenants(job.shared, handle, stored.scope(), &store, false).await?;
        self.retain(handle.seen(), stored, store.inventory.into_inner());
        Ok(retry)
    }

    /// Releases all items of a deleted parent, and then removes its finalizer.
    async fn clean_up(&self, job: &Job<'_>) -> Result<Option<Duration>, Error> {
        let (shared, Job { handle, stored, .. }, object) = (job.shared, job, job.handle.seen());
        let inventory = self.inventory(job, true).await?;
        let store =
            Store::new(handle, &job.stored, job.obstacle, inventory, self.limits, &stored.status.selected_tenants);
        let principal = job.recorded_principal();
        let has_left = |item: &Item| standing(&shared.tenancy, object, stored.scope(), false, item) != Standing::Own;
        let withdrawn = select(&store, &Request::whole(), has_left);
        Box::pin(job.withdraw(&principal, &store, withdrawn)).await?;
        let items: Vec<Item> = store.inventory.lock().items().cloned().collect();
        let mut outcome = Outcome::default();
        if !items.is_empty() {
            outcome = job.release(&principal, false, &store, items).await?;
            let mut condition = verdict(&outcome, None);
            if outcome.release_failures > 0 && principal.is_account() {
                condition.message +=
                    "; if the ServiceAccount lacks a permission, grant it or change spec.serviceAccount";
            }
            let mut fields = job.conditions(&[condition]);
            // The recovery would otherwise record the released items again.
            if recovery::is_needed(object, stored) {
                fields.insert("observedGeneration", stored.metadata.generation);
            }
            store.save(fields).await?;
        }
        self.retain(object, stored, store.inventory.into_inner());
        if outcome.items.is_empty() {
            set_finalizer(handle, false).await?;
            return self.discard(&handle.key()).await.map(|()| None);
        }
        // If it lacks permissions, the user can unblock the deletion by specifying another account.
        let own = Account::of(&stored.spec.service_account, object.namespace());
        let account = shared.defaults().resolve(own.as_ref(), object.namespace());
        let current = account_value(shared, &principal_of(object, account, &shared.tenancy));
        if outcome.release_failures > 0 && current != account_value(shared, &principal) {
            return write_status(handle, map! { "serviceAccount" => current }).await.map(|()| Some(Duration::ZERO));
        }
        Ok(Some(outcome.retry_after.unwrap_or(Duration::from_secs(10))))
    }
}

impl Job<'_> {
    async fn apply(
        &self,
        declared: &Replication,
        Request { is_whole, is_change, namespaces: mut urgent }: Request,
        principal: &Principal,
        store: &Store<'_>,
        tenants: Vec<String>,
    ) -> Result<Option<Duration>, Stop> {
        let (shared, Job { stored, parent, .. }, object) = (self.shared, self, &**self.handle.seen());
        let (key, obstacle) = (self.handle.key(), self.obstacle.get());
        let gate = Gate::new(shared, declared, &store.inventory, is_whole)?;
        let only = (!is_whole).then(|| urgent.clone());
        shared.acts_as(&parent.key, principal);
        let limit = if declared.namespace.is_empty() { store.limits.global_items } else { store.limits.tenant_items };
        let (capacity, verify) =
            (if obstacle.is_some() { 0 } else { limit }, object.annotation(REQUESTED_AT).is_some());
        let mut pass =
            Pass::new(Inputs { shared, declared, object, stored, parent, principal, store, capacity, verify })?;
        pass.collector.gate = Some(gate);
        let size = store.inventory.lock().len();
        if is_whole {
            let requested = || {
                urgent.append(&mut shared.pending.take_namespaces(&key));
                std::mem::take(&mut urgent)
            };
            pass.whole(requested).await.map_err(|stop| pass.classify(stop))?;
        } else {
            let is_incomplete = pass.some(urgent).await.map_err(|stop| pass.classify(stop))?;
            // Only a whole pass knows whether the other namespaces are ready, and who needs a cluster-scoped object.
            let has_shared_items = store.inventory.lock().in_namespace("").next().is_some();
            if is_incomplete || is_change && (has_shared_items || !status::is_ready(object)) {
                shared.enqueue(&key);
            }
        }
        let Totals { outcome, rejected, missing_namespaces, is_newly_granted, has_data, taken, renewed } = &pass.totals;
        if *has_data || !taken.is_empty() {
            restores::mark_parent(&self.handle, taken).await?;
        }
        let overflow = (*rejected > 0).then(|| match obstacle {
            Some(reason) => format!("{rejected} new resources were not applied: {reason}"),
            None => {
                format!("{rejected} new resources were not applied, because the inventory would exceed {limit} objects")
            }
        });
        let mut skipped = missing_namespaces.first().map(|first| match missing_namespaces.len() - 1 {
            0 => format!("namespace {first} does not exist or is being deleted"),
            more => format!("namespace {first} and {more} more do not exist or are being deleted"),
        });
        // Capsule skips such targets without an error.
        if let Some(message) = skipped.take_if(|_| shared.semantics < Semantics::V0_5) {
            shared.warn(object, "NamespaceMissing", &format!("skipping resources, because {message}"));
        }
        let condition = pass.collector.failures.report(verdict(outcome, overflow.into_iter().chain(skipped)));
        self.report(&condition);
        for target in &outcome.fought_over {
            shared.warn(object, "FoughtOver", &format!("another actor keeps reverting {target}"));
        }
        let is_ready = condition.status == Some(true);
        restores::record_tenants(shared, &self.handle, declared.scope, store, is_ready).await?;
        let visited = std::mem::take(&mut pass.collector.visited);
        let progress = (*rejected == 0).then(|| Progress { gaps: pass.collector.failures.clone(), visited });
        dependencies::note_progress(shared, stored, progress, &store.inventory.lock(), only.as_ref());
        let mut fields = Map::new();
        if is_whole || !is_ready {
            let held = held::report(shared, object, &stored.status.conditions, &store.inventory.lock());
            let is_held = held.is_some();
            fields = self.conditions(&Vec::from_iter([condition, Condition::cordoned(false)].into_iter().chain(held)));
            if let Some(all) = fields.get_mut("conditions").and_then(Value::as_array_mut).filter(|_| !is_held) {
                all.retain(|condition| condition.str_at(&["type"]) != Some(DELETION_HELD));
            }
        }
        if declared.namespace.is_empty() {
            fields.insert("selectedTenants", tenants);
        }
        fields.insert("observedGeneration", stored.metadata.generation);
        store.save(fields).await?;
        if is_whole {
            let pending = held::pending(&store.inventory.lock(), renewed);
            held::expire_decisions(&self.handle, &pending).await?;
        }
        let has_new_room = *rejected > 0 && store.inventory.lock().len() < size;
        let retry = (has_new_room || *is_newly_granted && !is_ready).then_some(AUTHORIZATION_DELAY);
        Ok(outcome.retry_after.into_iter().chain(retry).chain(pass.collector.retry_after()).min())
    }

    /// Returns the principal that has applied the objects, regardless of the current spec.
    fn recorded_principal(&self) -> Principal {
        let account = Account::of(&self.stored.status.service_account, "");
        let account = account.filter(|it| !self.shared.is_controller(&it.user()));
        principal_of(self.handle.seen(), account, &self.shared.tenancy)
    }

    /// Drops the items of deleted namespaces when no pass does. They would protect the objects of a new namespace of that name.
    async fn forget_deleted(&self, store: &Store<'_>) -> Result<(), Error> {
        let Shared { client, keeper, tenancy, .. } = self.shared;
        let is_missing = |name: &str| !name.is_empty() && tenancy.namespace(name).is_none();
        let items = select(store, &Request::whole(), |item| is_missing(&item.identity.namespace));
        let (journal, count) = (store.journal(&items), items.len());
        let remaining = inventory::without_deleted_namespaces(client, tenancy, items).await?;
        if remaining.len() == count {
            return Ok(());
        }
        journal.replace(&remaining, &journal.holds);
        store.save(Map::new()).await?;
        keeper.retain(&self.parent, store.inventory.lock().items());
        Ok(())
    }

    /// Releases items of a former tenant, regardless of the spec and the principal's permissions. Returns when to
    /// retry.
    async fn withdraw(
        &self,
        principal: &Principal,
        store: &Store<'_>,
        items: Vec<Item>,
    ) -> Result<Option<Duration>, Error> {
        if items.is_empty() {
            return Ok(None);
        }
        let outcome = self.release(principal, true, store, items).await?;
        store.save(Map::new()).await?;
        Ok(outcome.retry_after)
    }

    /// Releases items without rendering anything. `has_left` is set for those of a former tenant. The caller saves the inventory.
    async fn release(
        &self,
        principal: &Principal,
        has_left: bool,
        store: &Store<'_>,
        items: Vec<Item>,
    ) -> Result<Outcome, Error> {
        let (Job { shared, stored, parent, .. }, object) = (self, self.handle.seen());
        let journal = store.journal(&items);
        let mut inventory = inventory::without_deleted_namespaces(&shared.client, &shared.tenancy, items).await?;
        inventory::honor_orphans(&stored.spec, &mut inventory);
        shared.acts_as(&parent.key, principal);
        let run = Run { parent, inventory, desired: Vec::new(), extent: Extent::Whole, verify: true };
        let surroundings = Neighbourhood::new(shared, object, parent, Some(stored), principal);
        let surroundings = if has_left { surroundings.withdrawing() } else { surroundings };
        let (guard, releaser) = (shared.keeper.guard(object), releaser_of(principal, &shared.client, has_left));
        let slice = Slice { releaser: releaser.as_deref(), ..Slice::releasing(&guard, &surroundings, &shared.client) };
        let (outcome, remainder) =
            shared.keeper.reconcile_slice(&client_of(principal, &shared.client), run, &journal, &slice).await?;
        journal.replace(&outcome.items, &remainder.holds);
        Ok(outcome)
    }

    /// Returns the condition that replaces the result of an earlier spec, unless this one has been observed.
    fn progress(&self) -> Option<Condition> {
        (!self.stored.is_observed()).then(Condition::reconciling)
    }

    fn conditions(&self, changed: &[Condition]) -> Map {
        conditions(&self.handle.latest(), changed, self.stored.metadata.generation, self.shared.now())
    }

    /// Reports that the replication cannot be rendered.
    async fn fail(&self, message: String) -> Result<(), Error> {
        self.shared.gaps.lock().remove(&self.handle.key());
        let condition = Condition::failed(message);
        self.report(&condition);
        let mut fields = self.conditions(&[condition, Condition::cordoned(false)]);
        fields.insert("observedGeneration", self.stored.metadata.generation);
        write_status(&self.handle, fields).await
    }

    /// Records an Event for a new failure.
    fn report(&self, ready: &Condition) {
        let known = condition(&self.stored.status.conditions, "Ready");
        if ready.status == Some(false) && known.is_none_or(|known| known.message != ready.message) {
            self.shared.warn(self.handle.seen(), "ReconcileFailed", &ready.message);
        }
    }
}

/// Returns the items that match, within the namespaces of a request.
fn select(store: &Store<'_>, request: &Request, matches: impl Fn(&Item) -> bool) -> Vec<Item> {
    let inventory = store.inventory.lock();
    if request.is_whole {
        return inventory.items().filter(|it| matches(it)).cloned().collect();
    }
    request.namespaces.iter().flat_map(|name| inventory.in_namespace(name)).filter(|it| matches(it)).cloned().collect()
}

/// Returns the Ready condition for an outcome and further problems.
fn verdict(outcome: &Outcome, problems: impl IntoIterator<Item = String>) -> Condition {
    let mut problems = Vec::from_iter(problems);
    if outcome.apply_failures > 0 {
        problems.push(format!("applying of {} resources failed", outcome.apply_failures));
    }
    if outcome.release_failures > 0 {
        problems.push(format!("pruning of {} resources failed", outcome.release_failures));
    }
    if problems.is_empty() { Condition::ready() } else { Condition::failed(problems.join("; ")) }
}

/// Returns `status.serviceAccount`, which is null unless the principal is a ServiceAccount.
fn account_value(shared: &Shared, principal: &Principal) -> Value {
    let user = principal.user().unwrap_or_else(|| shared.user.clone());
    split_account(&user).map(|(namespace, name)| map! { "name" => name, "namespace" => namespace }).into()
}

/// Describes a replication to the keeper.
fn parent(object: &Value, stored: &Stored) -> Parent {
    let (namespace, name) = (object.namespace(), object.name());
    let is_global = namespace.is_empty();
    let reference = map! {
        "apiVersion" => GLOBAL_TENANT_RESOURCES.api_version(), "kind" => &*GLOBAL_TENANT_RESOURCES.kind,
        "name" => name, "uid" => stored.metadata.uid.as_str(),
    };
    Parent {
        key: format!("{REPLICATION_PREFIX}{}", client::cache::key(object)).into(),
        family: Family::Replications,
        naming: recovery::naming(object),
        owner_reference: is_global.then(|| reference.into()),
        service_account: None,
        prune_without_policy: stored.spec.prunes(),
    }
}
