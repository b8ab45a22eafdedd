//! One pass over the namespaces of a replication: renders and applies them in batches, and prunes at the end.
//!
//! A replication that fits its status needs one batch. A paged one has small batches, and serves the namespaces that are
//! requested meanwhile between them.

use super::inventory::key;
use super::record::Store;
use super::restores::{Data, has_foreign_values};
use super::surroundings::Neighbourhood;
use super::targets::{Collector, MOST_BYTES, MOST_TARGETS};
use super::{Replication, Scope, is_global, spare};
use crate::api::metadata::Uid;
use crate::api::replication::Stored;
use crate::resources::Unrenderable;
use crate::resources::boundary::declares;
use crate::resources::inventory::without_deleted_namespaces;
use crate::resources::principal::{Principal, client_of, releaser_of};
use crate::shared::{REPLICATION_PREFIX, Shared};
use crate::tenant::identity;
use client::Client;
use keeper::internal::removal::Cause;
use keeper::internal::{Remainder, Slice, namespace_of};
use keeper::{Desired, Extent, Identity, Item, Kind, Outcome, Parent, Run, tracking};
use object::{Map, Value, json};
use runtime::internal::controller::Error;
use runtime::status::{generation, is_deleted};
use std::collections::{BTreeSet, HashMap, HashSet, VecDeque};
use std::time::Duration;

/// The most bytes of cluster-scoped targets, which wait for the last batch.
const MOST_DEFERRED_BYTES: usize = 64 << 20;

/// The reason why a pass ended early. The inventory is stored and correct, except after an error.
pub enum Stop {
    /// The replication cannot be rendered. If a source could not be read, the pass is repeated after `retry`.
    Failed {
        message: String,
        retry: Option<Duration>,
    },
    /// The replication was edited or deleted meanwhile.
    Superseded,
    Error(Error),
}

impl From<Error> for Stop {
    fn from(error: Error) -> Self {
        Stop::Error(error)
    }
}

impl From<client::Error> for Stop {
    fn from(error: client::Error) -> Self {
        Stop::Error(error.into())
    }
}

impl From<Unrenderable> for Stop {
    fn from(Unrenderable(message): Unrenderable) -> Self {
        Stop::Failed { message, retry: None }
    }
}

/// The inputs of a pass.
pub struct Inputs<'a> {
    pub shared: &'a Shared,
    pub declared: &'a Replication,
    pub object: &'a Value,
    pub stored: &'a Stored,
    pub parent: &'a Parent,
    pub principal: &'a Principal,
    pub store: &'a Store<'a>,
    /// The number of items above which no new target is applied.
    pub capacity: usize,
    /// Whether objects are read even if a watch shows them unchanged.
    pub verify: bool,
}

/// The sum of the results of all batches.
#[derive(Default)]
pub struct Totals {
    /// Has no items; those are in the inventory.
    pub outcome: Outcome,
    /// The number of new targets that exceeded the capacity.
    pub rejected: usize,
    /// The namespaces that targets name, and that do not exist or are being deleted.
    pub missing_namespaces: BTreeSet<String>,
    /// Whether the tenant's user received RoleBindings, which the API server may not honor yet.
    pub is_newly_granted: bool,
    /// Whether a target has data that only a backup can bring back.
    pub has_data: bool,
    /// The names of the targets that exist with the values of another client.
    pub taken: BTreeSet<String>,
    /// The UIDs of the objects that the pass has decided to hold.
    pub renewed: BTreeSet<String>,
}

/// The state of a pass.
pub struct Pass<'a> {
    inputs: Inputs<'a>,
    client: Client,
    pub collector: Collector<'a>,
    pub totals: Totals,
    /// The namespaces that have been applied, each with its items that are no longer rendered.
    applied: HashMap<String, Vec<Item>>,
    /// The cluster-scoped targets, each with the namespace that it was rendered for and its size.
    deferred: Vec<(String, Desired, usize)>,
    /// The kinds that the inventory has as cluster-scoped. Discovery does not know a kind while it is not served.
    cluster_kinds: HashSet<Kind>,
}

/// Some namespaces, and all their targets.
#[derive(Default)]
struct Batch {
    namespaces: BTreeSet<String>,
    desired: Vec<Desired>,
}

impl<'a> Pass<'a> {
    /// Starts a pass. Fails for a TenantResource outside all tenants.
    pub fn new(inputs: Inputs<'a>) -> Result<Self, Unrenderable> {
        let Inputs { shared, declared, object, stored, principal, store, .. } = inputs;
        let client = client_of(principal, &shared.client);
        let collector = Collector::of_stored(declared, object, &stored.spec, shared, client.clone())?;
        let cluster_kinds = store.inventory.lock().in_namespace("").map(|item| item.identity.kind.clone()).collect();
        let (totals, applied, deferred) = Default::default();
        Ok(Pass { inputs, client, collector, totals, applied, deferred, cluster_kinds })
    }

    /// Applies the targets in some namespaces, and prunes nothing. Returns whether a whole pass has to follow.
    pub async fn some(&mut self, namespaces: BTreeSet<String>) -> Result<bool, Stop> {
        let mut namespaces = VecDeque::from_iter(namespaces);
        while !namespaces.is_empty() {
            let batch = self.render(&mut namespaces).await?;
            self.apply(batch).await?;
        }
        let unwanted: BTreeSet<_> = self.applied.values().flatten().map(key).collect();
        let holds = self.inputs.store.inventory.lock().holds(&unwanted);
        Ok(!self.deferred.is_empty() || unwanted.iter().any(|(object, ..)| !holds.contains_key(object)))
    }

    /// Applies all targets, and releases the other items. The caller saves the last changes of the inventory. `urgent`
    /// returns the namespaces that were requested since its last call.
    pub async fn whole(&mut self, mut urgent: impl FnMut() -> BTreeSet<String>) -> Result<(), Stop> {
        let Inputs { shared, declared, parent, store, .. } = self.inputs;
        let total = store.inventory.lock().len();
        shared.keeper.retain(parent, store.inventory.lock().items());
        if declared.scope != Scope::Namespace {
            self.collector.outside_namespaces().await?;
            let desired = self.collector.take();
            return self.finish(Batch { desired, ..Batch::default() }, total).await;
        }
        let mut rest = VecDeque::from(self.collector.namespaces());
        if self.is_paged() {
            // These were created while no controller ran.
            let inventory = store.inventory.lock();
            rest.make_contiguous().sort_by_cached_key(|name| inventory.in_namespace(name).next().is_some());
        }
        loop {
            if self.is_paged() {
                self.some(urgent()).await?;
            }
            let batch = self.render(&mut rest).await?;
            if rest.is_empty() {
                return self.finish(batch, total).await;
            }
            self.apply(batch).await?;
        }
    }

    fn is_paged(&self) -> bool {
        self.inputs.store.inventory.lock().is_paged()
    }

    /// Takes namespaces from the front, and renders them until the batch is full.
    async fn render(&mut self, namespaces: &mut VecDeque<String>) -> Result<Batch, Stop> {
        let Inputs { shared, principal, store, .. } = self.inputs;
        self.totals.is_newly_granted |= identity::prepare(shared, principal).await?;
        self.collector.reload();
        let most = if self.is_paged() { store.limits.batch } else { MOST_TARGETS + 1 };
        let (mut batch, start) = (Batch::default(), self.collector.bytes());
        while batch.desired.len() < most
            && self.collector.bytes() - start < MOST_BYTES
            && let Some(namespace) = namespaces.pop_front()
        {
            if self.applied.remove(&namespace).is_some() {
                self.deferred.retain(|(rendered_for, ..)| *rendered_for != namespace);
            }
            self.collector.namespace(&namespace).await?;
            for target in self.collector.take() {
                if self.is_cluster_scoped(&target.object) {
                    let bytes = json::to_vec(&target.object).len();
                    self.deferred.push((namespace.clone(), target, bytes));
                } else {
                    batch.desired.push(target);
                }
            }
            batch.namespaces.insert(namespace);
        }
        if self.deferred.iter().map(|(.., bytes)| bytes).sum::<usize>() > MOST_DEFERRED_BYTES {
            return Err(
                Unrenderable(format!("the cluster-scoped resources exceed {} MiB", MOST_DEFERRED_BYTES >> 20)).into()
            );
        }
        Ok(batch)
    }

    /// Schedules a retry for a failure that a transient error may have caused.
    pub fn classify(&self, stop: Stop) -> Stop {
        match stop {
            Stop::Failed { message, retry: None } => Stop::Failed { message, retry: self.collector.retry_after() },
            other => other,
        }
    }

    fn is_cluster_scoped(&self, object: &Value) -> bool {
        object.namespace().is_empty() || Identity::of(object).is_some_and(|id| self.cluster_kinds.contains(&id.kind))
    }

    /// Applies a batch that is not the last.
    async fn apply(&mut self, Batch { namespaces, desired }: Batch) -> Result<(), Stop> {
        let store = self.inputs.store;
        let items: Vec<Item> = {
            let inventory = store.inventory.lock();
            namespaces.iter().flat_map(|namespace| inventory.in_namespace(namespace)).cloned().collect()
        };
        let unwanted = self.run(items, desired, Extent::Part, 0).await?;
        self.applied.extend(namespaces.into_iter().map(|namespace| (namespace, Vec::new())));
        for item in unwanted {
            self.applied.entry(item.identity.namespace.to_string()).or_default().push(item);
        }
        if store.inventory.lock().is_changed() {
            store.save(Map::new()).await?;
        }
        // A batch in which everything is settled sends no request.
        tokio::task::yield_now().await;
        if self.is_superseded() { Err(Stop::Superseded) } else { Ok(()) }
    }

    /// Applies the last batch and the cluster-scoped targets, and prunes for all batches. The deletion guard so sees the
    /// whole prune.
    async fn finish(&mut self, Batch { mut desired, .. }: Batch, total: usize) -> Result<(), Stop> {
        let success = self.collector.require_success();
        if !self.collector.gate.as_ref().is_some_and(|gate| gate.has_waited) {
            success.clone().map_err(Unrenderable)?;
        }
        desired.extend(self.deferred.drain(..).map(|(_, target, _)| target));
        let mut items: Vec<Item> = {
            let inventory = self.inputs.store.inventory.lock();
            let remaining = inventory.namespaces().filter(|namespace| !self.applied.contains_key(*namespace));
            remaining.flat_map(|namespace| inventory.in_namespace(namespace)).cloned().collect()
        };
        items.extend(self.applied.drain().flat_map(|(_, unwanted)| unwanted));
        self.run(items, desired, Extent::Whole, total).await?;
        let Err(message) = success else { return Ok(()) };
        self.inputs.store.save(Map::new()).await?;
        Err(Stop::Failed { message, retry: self.totals.outcome.retry_after })
    }

    /// Reconciles some items with their targets. Returns the items that remain to be released.
    async fn run(
        &mut self,
        items: Vec<Item>,
        mut desired: Vec<Desired>,
        extent: Extent,
        total: usize,
    ) -> Result<Vec<Item>, Stop> {
        let Inputs { shared, declared, object, stored, parent, principal, store, capacity, verify } = self.inputs;
        if object.label(tracking::MANAGED_BY).is_some() && desired.iter().any(|target| declares(&target.object)) {
            return Err(Unrenderable(
                "a generated replication cannot create further replications or permits".to_owned(),
            )
            .into());
        }
        if !declared.namespace.is_empty() {
            let is_above = |key: &str| is_global(key) || !key.starts_with(REPLICATION_PREFIX);
            desired.iter_mut().for_each(|target| spare(&shared.keeper, target, is_above));
        }
        let (journal, guard, collector) = (store.journal(&items), shared.keeper.guard(object), &self.collector);
        let data = Box::pin(Data::among(shared, object, declared.scope, &guard.rules, collector, &desired)).await?;
        self.totals.has_data |= !data.is_empty();
        let inventory = without_deleted_namespaces(&shared.client, &shared.tenancy, items).await?;
        let releaser = releaser_of(principal, &shared.client, false);
        let room = capacity.saturating_sub(store.inventory.lock().len());
        let restored_by = |id: &Identity| data.restored_by(id);
        let slice = Slice {
            is_retained: &|item: &Item| collector.retains(item, &guard.rules),
            guard: &guard,
            cause: Cause::Edit,
            holds: &journal.holds,
            surroundings: &Neighbourhood::new(shared, object, parent, Some(stored), principal),
            total,
            room,
            releaser: releaser.as_deref(),
            manager: &shared.client,
            restored_by: Some(&restored_by),
        };
        let run = Run { parent, inventory, desired, extent, verify };
        let (outcome, Remainder { unwanted, rejected, homeless, holds, renewed }) =
            shared.keeper.reconcile_slice(&self.client, run, &journal, &slice).await?;
        journal.replace(&outcome.items, &holds);
        Box::pin(data.mark_namespaces(shared, &outcome.items)).await;
        self.totals
            .taken
            .extend(outcome.items.iter().filter(|it| has_foreign_values(it)).map(|it| it.identity.name.to_string()));
        self.totals.rejected += rejected;
        self.totals.renewed.extend(renewed);
        // With the scope Namespace, only a namespace that has just gone is missing.
        if declared.scope != Scope::Namespace {
            self.totals.missing_namespaces.extend(homeless.iter().map(|id| namespace_of(id).to_owned()));
        }
        let sum = &mut self.totals.outcome;
        sum.apply_failures += outcome.apply_failures;
        sum.release_failures += outcome.release_failures;
        sum.fought_over.extend(outcome.fought_over);
        sum.retry_after = sum.retry_after.into_iter().chain(outcome.retry_after).min();
        Ok(unwanted)
    }

    fn is_superseded(&self) -> bool {
        let known = &self.inputs.stored.metadata;
        self.inputs.shared.replication(&known.namespace, &known.name).is_none_or(|cached| {
            cached.uid() != known.uid || generation(&cached) > known.generation || is_deleted(&cached)
        })
    }
}
