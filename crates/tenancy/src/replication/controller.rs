//! The controller of TenantResource and GlobalTenantResource.

use super::inventory::{Inventory, Limits};
use super::pass::{Inputs, Pass, Stop, Totals, releaser, spare_foreign};
use super::record::{Record, Store, is_current, lacks_pages, read_inventory};
use super::{Replication, Scope, held};
use crate::api::subject::split_account;
use crate::api::{GLOBAL_TENANT_RESOURCES, TENANT_RESOURCES};
use crate::resources::executor::Executor;
use crate::resources::identity::Account;
use crate::resources::{boundary, inventory, pages};
use crate::shared::pending::Request;
use crate::shared::{REPLICATION_PREFIX, Shared};
use client::{Api, Error, ListParams, Patch, PatchParams, Resource};
use keeper::internal::Slice;
use keeper::{Extent, Family, Item, Naming, Outcome, Parent, Run};
use kinds::read::Read;
use object::{Map, Value, map};
use parking_lot::Mutex;
use runtime::internal::resync_after;
use runtime::runner::Reconciler;
use runtime::status::{self, Condition, is_deleted};
use std::collections::HashMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

/// The number of parents, each with a large inventory, that are listed in one request.
const PAGE: u32 = 50;
/// The annotation with which users request a reconciliation.
const REQUESTED_AT: &str = "reconcile.projectcapsule.dev/requestedAt";
/// The time that an API server gets to honor new RoleBindings.
const AUTHORIZATION_DELAY: Duration = Duration::from_secs(1);

pub(crate) struct Replications {
    shared: Arc<Shared>,
    limits: Limits,
    /// The paged inventories, by the key of their parent and with its UID. Only this controller writes them.
    paged: Mutex<HashMap<String, (String, Inventory)>>,
    /// When each parent is due for its next whole pass.
    resyncs: Mutex<HashMap<String, Instant>>,
}

/// One reconciliation of a parent that is neither deleted nor cordoned.
struct Job<'a> {
    key: &'a str,
    declared: &'a Replication,
    record: &'a Record<'a>,
    request: Request,
    /// The reason why the inventory cannot grow, other than its limit.
    obstacle: Option<&'a Error>,
}

impl Reconciler for Replications {
    const NAME: &'static str = "replications";

    fn sources(&self) -> Vec<&client::Cache> {
        vec![&self.shared.tenant_resources, &self.shared.global_tenant_resources]
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>, Error> {
        if let Some(delay) = self.shared.await_lists() {
            return Ok(Some(delay));
        }
        let result = match self.run(key, self.shared.pending.take(key), None).await {
            Err(error) if lacks_pages(&error) => Box::pin(self.run(key, Request::whole(), Some(&error))).await,
            result => result,
        };
        // A namespace that is requested before the next attempt must not narrow it.
        if result.is_err() {
            self.shared.pending.whole(key);
        }
        result
    }
}

impl Replications {
    pub fn new(shared: Arc<Shared>, limits: Limits) -> Self {
        Replications { shared, limits, paged: Mutex::default(), resyncs: Mutex::default() }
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

    async fn load_all(&self, kind: &Resource) -> Result<(), Error> {
        let Shared { client, keeper, .. } = &*self.shared;
        let mut params = ListParams { limit: PAGE, ..ListParams::default() };
        loop {
            let list = match client.api(kind).list("", &params).await {
                Err(error) if error.is_unserved() => return Ok(()),
                list => list?,
            };
            for object in &list.items {
                let (parent, inventory) = (parent(object), read_inventory(client, object).await?);
                keeper.set_restricted(&parent.key, boundary::is_restricted(object));
                keeper.load(&parent, &inventory.items().cloned().collect::<Vec<_>>());
                keeper.expect(&parent.key);
                self.retain(object, inventory);
            }
            if list.continue_token.is_empty() {
                return Ok(());
            }
            params.continue_token = list.continue_token;
        }
    }

    /// Keeps an inventory in memory if it is paged.
    fn retain(&self, object: &Value, inventory: Inventory) {
        if inventory.is_paged() {
            self.paged.lock().insert(client::cache::key(object), (object.meta_str("uid").to_owned(), inventory));
        }
    }

    /// Takes a parent's inventory from memory, or else reads it. With `verify`, someone else's change to a page is noticed.
    async fn inventory(&self, object: &Value, verify: bool) -> Result<Inventory, Error> {
        let client = &self.shared.client;
        let retained = self.paged.lock().remove(&client::cache::key(object));
        match retained {
            Some((uid, _)) if uid != object.meta_str("uid") => {
                pages::delete(client, pages::of_parent(&uid), |_| false).await?;
            }
            Some((_, inventory)) if !verify || is_current(client, object, &inventory).await? => return Ok(inventory),
            _ => {}
        }
        read_inventory(client, object).await
    }

    /// Forgets a parent that is gone, and deletes its pages.
    async fn forget(&self, key: &str) -> Result<Option<Duration>, Error> {
        let parent = format!("{REPLICATION_PREFIX}{key}");
        self.shared.acts_as(&parent, &Executor::Manager);
        self.shared.keeper.forget(&parent);
        self.resyncs.lock().remove(key);
        let retained = self.paged.lock().remove(key);
        if let Some((uid, _)) = retained {
            pages::delete(&self.shared.client, pages::of_parent(&uid), |_| false).await?;
        }
        Ok(None)
    }

    fn api(&self, namespace: &str) -> Api {
        let kind = if namespace.is_empty() { &GLOBAL_TENANT_RESOURCES } else { &TENANT_RESOURCES };
        self.shared.client.api(kind)
    }

    async fn run(&self, key: &str, request: Request, obstacle: Option<&Error>) -> Result<Option<Duration>, Error> {
        let (namespace, name) = key.split_once('/').unwrap_or(("", key));
        let api = self.api(namespace);
        let Some(object) = api.find(namespace, name).await? else { return self.forget(key).await };
        let object = self.shared.trust.enforce(api.resource(), object).await?;
        let record = Record::new(&api, &object);
        self.shared.keeper.set_restricted(&format!("{REPLICATION_PREFIX}{key}"), boundary::is_restricted(&object));
        if is_deleted(&object) {
            return self.clean_up(key, &record).await;
        }
        if !status::is_observed(&object) {
            record.status(self.conditions(&object, &[Condition::reconciling()])).await?;
        }
        let mut declared = match Replication::read(&object) {
            Ok(declared) => declared,
            Err(error) => return record.status(self.failure(&object, &error)).await.map(|()| None),
        };
        if declared.cordoned {
            return record.status(self.conditions(&object, &[Condition::cordoned(true)])).await.map(|()| None);
        }
        declared.account = self.shared.defaults().resolve(declared.account.as_ref(), namespace);
        let request = self.widen(key, request, &declared, &object);
        if request.is_whole {
            let seed = u64::try_from(self.shared.now().as_second()).unwrap_or_default();
            let due = Instant::now().checked_add(keeper::jittered(declared.resync, key, seed));
            self.resyncs.lock().extend(due.map(|due| (key.to_owned(), due)));
        }
        let started = Instant::now();
        let retry = self.work(Job { key, declared: &declared, record: &record, request, obstacle }).await?;
        if retry.is_some() {
            self.shared.pending.whole(key);
        }
        if object.annotation(REQUESTED_AT).is_some() {
            let nothing = map! { "metadata" => map! { "annotations" => map! { REQUESTED_AT => Value::Null } } };
            api.patch(namespace, name, &Patch::Merge(nothing.into()), &PatchParams::default()).await?;
        }
        let due = self.resyncs.lock().get(key).copied();
        let resync = resync_after(due.map_or(declared.resync, |due| due.saturating_duration_since(started)));
        Ok(Some(retry.map_or(resync, |retry| retry.min(resync))))
    }

    /// Turns a request for some namespaces into one for all where that is necessary or cheap.
    fn widen(&self, key: &str, mut request: Request, declared: &Replication, object: &Value) -> Request {
        request.is_whole |= declared.scope != Scope::Namespace
            || !status::is_observed(object)
            || object.annotation(REQUESTED_AT).is_some()
            || request.is_change && !pages::is_paged(object)
            || self.resyncs.lock().get(key).is_none_or(|due| *due <= Instant::now());
        request
    }

    /// Reconciles the objects of a parent, and writes its status. Returns when to retry before the next resync.
    async fn work(&self, job: Job<'_>) -> Result<Option<Duration>, Error> {
        let (shared, Job { declared, record, .. }) = (&*self.shared, &job);
        let object = record.object;
        let executor = Executor::of(object, declared.account.clone(), &shared.tenancy);
        // Admission in other replicas lets only a recorded account write protected objects.
        record.status(map! { "serviceAccount" => account_value(shared, &executor) }).await?;
        let inventory = self.inventory(object, job.request.is_whole).await?;
        let selected =
            if declared.namespace.is_empty() { shared.tenancy.select(&declared.tenants) } else { Vec::new() };
        let tenants: Vec<String> = selected.iter().map(|tenant| tenant.name().to_owned()).collect();
        let store = Store::new(record, inventory, self.limits, &tenants);
        let retry = match self.apply(&job, &executor, &store, tenants).await {
            Ok(retry) => retry,
            Err(Stop::Failed { message, retry }) => {
                record.status(self.failure(object, &message)).await.map(|()| retry)?
            }
            Err(Stop::Superseded) => Some(Duration::from_secs(1)),
            Err(Stop::Error(error)) => return Err(error),
        };
        let inventory = store.inventory.into_inner();
        record.set_finalizer(inventory.len() > 0).await?;
        self.retain(object, inventory);
        Ok(retry)
    }

    async fn apply(
        &self,
        job: &Job<'_>,
        executor: &Executor,
        store: &Store<'_>,
        tenants: Vec<String>,
    ) -> Result<Option<Duration>, Stop> {
        let (shared, &Job { key, declared, record, ref request, obstacle }) = (&*self.shared, job);
        let (object, parent) = (record.object, &parent(record.object));
        self.check_dependencies(declared)?;
        shared.acts_as(&parent.key, executor);
        let limit = if declared.namespace.is_empty() { self.limits.global_items } else { self.limits.tenant_items };
        let (capacity, verify) =
            (if obstacle.is_some() { 0 } else { limit }, object.annotation(REQUESTED_AT).is_some());
        let mut pass = Pass::new(Inputs { shared, declared, object, parent, executor, store, capacity, verify })?;
        let (size, mut urgent) = (store.inventory.lock().len(), request.namespaces.clone());
        if request.is_whole {
            let requested = || {
                urgent.append(&mut shared.pending.take_namespaces(key));
                std::mem::take(&mut urgent)
            };
            pass.whole(requested).await.map_err(|stop| pass.classify(stop))?;
            held::expire_decisions(&self.api(object.namespace()), object).await?;
        } else {
            let is_incomplete = pass.some(urgent).await.map_err(|stop| pass.classify(stop))?;
            // Only a whole pass knows whether the other namespaces are ready, and who needs a cluster-scoped object.
            let has_shared_items = store.inventory.lock().in_namespace("").next().is_some();
            if is_incomplete || request.is_change && (has_shared_items || !status::is_ready(object)) {
                shared.enqueue(key);
            }
        }
        let Totals { outcome, rejected, is_newly_granted } = &pass.totals;
        let overflow = (*rejected > 0).then(|| match obstacle {
            Some(error) => format!("{rejected} new resources were not applied: {error}"),
            None => {
                format!("{rejected} new resources were not applied, because the inventory would exceed {limit} objects")
            }
        });
        let condition = pass.collector.failures.report(verdict(outcome, overflow));
        self.report(object, &condition, outcome);
        let is_ready = condition.status == Some(true);
        let mut fields = Map::new();
        if request.is_whole || !is_ready {
            fields = self.conditions(object, &[condition, Condition::cordoned(false)]);
            held::report(shared, object, store.inventory.lock().items(), &mut fields);
        }
        if declared.namespace.is_empty() {
            fields.insert("selectedTenants", tenants);
        }
        fields.insert("observedGeneration", status::generation(object));
        store.save(fields).await?;
        let has_new_room = *rejected > 0 && store.inventory.lock().len() < size;
        let retry = (has_new_room || *is_newly_granted && !is_ready).then_some(AUTHORIZATION_DELAY);
        Ok(outcome.retry_after.into_iter().chain(retry).chain(pass.collector.retry_after()).min())
    }

    /// Releases all items of a deleted parent, and then removes its finalizer.
    async fn clean_up(&self, key: &str, record: &Record<'_>) -> Result<Option<Duration>, Error> {
        let (shared, object) = (&*self.shared, record.object);
        let tenants: Vec<String> =
            object.sub("status").strings("selectedTenants").into_iter().map(Into::into).collect();
        let store = Store::new(record, self.inventory(object, true).await?, self.limits, &tenants);
        let items: Vec<Item> = store.inventory.lock().items().cloned().collect();
        // The account that applied the objects is tried first.
        let account = Account::of_replication(object).filter(|account| !shared.is_controller(&account.user()));
        let (parent, executor) = (parent(object), Executor::of(object, account, &shared.tenancy));
        let mut outcome = Outcome::default();
        if !items.is_empty() {
            let journal = store.journal(&items);
            let mut inventory = inventory::without_deleted_namespaces(&shared.client, &shared.tenancy, items).await?;
            inventory::honor_orphans(object.sub("spec"), &mut inventory);
            spare_foreign(shared, object, &executor, &mut inventory);
            shared.acts_as(&parent.key, &executor);
            let run = Run { parent: &parent, inventory, desired: Vec::new(), extent: Extent::Whole, verify: true };
            let releaser = releaser(shared, object, &executor);
            let releaser = releaser.as_deref();
            let slice = Slice { is_retained: &|_| false, guard: None, total: 0, room: 0, releaser };
            (outcome, _) =
                shared.keeper.reconcile_slice(&executor.client(&shared.client), run, &journal, &slice).await?;
            journal.replace(&outcome.items);
            store.save(self.conditions(object, &[verdict(&outcome, None)])).await?;
        }
        self.retain(object, store.inventory.into_inner());
        if outcome.items.is_empty() {
            record.set_finalizer(false).await?;
            return self.forget(key).await;
        }
        // If it lacks permissions, the user can unblock the deletion by specifying another account.
        if outcome.release_failures > 0
            && let Ok(declared) = Replication::read(object)
        {
            let account = shared.defaults().resolve(declared.account.as_ref(), object.namespace());
            let current = account_value(shared, &Executor::of(object, account, &shared.tenancy));
            if current != account_value(shared, &executor) {
                record.status(map! { "serviceAccount" => current }).await?;
                return Ok(Some(Duration::ZERO));
            }
        }
        Ok(Some(outcome.retry_after.unwrap_or(Duration::from_secs(10))))
    }

    fn check_dependencies(&self, declared: &Replication) -> Result<(), String> {
        declared.depends_on.iter().try_for_each(|name| match self.shared.replication(&declared.namespace, name) {
            None => Err(format!("dependency {name} not found")),
            Some(other) if !status::is_ready(&other) => Err(format!("dependency {name} not ready")),
            Some(_) => Ok(()),
        })
    }

    fn conditions(&self, object: &Value, changed: &[Condition]) -> Map {
        let old = object.at(&["status", "conditions"]);
        let conditions = status::with_conditions(old, changed, status::generation(object), self.shared.now());
        map! { "conditions" => conditions }
    }

    fn failure(&self, object: &Value, message: &str) -> Map {
        let condition = Condition::failed(message);
        self.report(object, &condition, &Outcome::default());
        let mut status = self.conditions(object, &[condition, Condition::cordoned(false)]);
        status.insert("observedGeneration", status::generation(object));
        status
    }

    /// Records Events for a new failure and for objects that keep drifting.
    fn report(&self, object: &Value, condition: &Condition, outcome: &Outcome) {
        let known = status::condition(object, "Ready").and_then(|c| c.str_at(&["message"]));
        if condition.status == Some(false) && known != Some(&condition.message) {
            self.shared.warn(object, "ReconcileFailed", &condition.message);
        }
        for target in &outcome.fought_over {
            let message = format!("another actor keeps reverting {target}");
            self.shared.warn(object, "FoughtOver", &message);
        }
    }
}

/// Returns the Ready condition for an outcome and a further problem.
fn verdict(outcome: &Outcome, problem: Option<String>) -> Condition {
    let mut problems = Vec::from_iter(problem);
    if outcome.apply_failures > 0 {
        problems.push(format!("applying of {} resources failed", outcome.apply_failures));
    }
    if outcome.release_failures > 0 {
        problems.push(format!("pruning of {} resources failed", outcome.release_failures));
    }
    if problems.is_empty() { Condition::ready() } else { Condition::failed(problems.join("; ")) }
}

/// Returns `status.serviceAccount`, which is null unless the executor is a ServiceAccount.
fn account_value(shared: &Shared, executor: &Executor) -> Value {
    let user = executor.user().unwrap_or_else(|| shared.user.clone());
    split_account(&user).map(|(namespace, name)| map! { "name" => name, "namespace" => namespace }).into()
}

/// Describes a replication to the keeper.
fn parent(object: &Value) -> Parent {
    let (namespace, name) = (object.namespace(), object.name());
    let is_global = namespace.is_empty();
    let reference = map! {
        "apiVersion" => GLOBAL_TENANT_RESOURCES.api_version(), "kind" => &*GLOBAL_TENANT_RESOURCES.kind,
        "name" => name, "uid" => object.meta_str("uid"),
    };
    Parent {
        key: format!("{REPLICATION_PREFIX}{}", client::cache::key(object)).into(),
        family: Family::Replications,
        naming: Naming::Replication {
            namespace: if is_global { "Cluster" } else { namespace }.into(),
            name: name.into(),
        },
        owner_reference: is_global.then(|| reference.into()),
        service_account: None,
        prune_without_policy: object.at(&["spec", "pruningOnDelete"]).and_then(Value::as_bool).unwrap_or(true),
    }
}
