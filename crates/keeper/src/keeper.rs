//! The engine: what is declared is applied, what is no longer declared is released, what others change is put back.

use std::collections::{BTreeSet, HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use compact_str::CompactString;
use futures_util::future::BoxFuture;
use jiff::Timestamp;
use object::{Value, json};
use parking_lot::Mutex;
use tokio::sync::Notify;

use client::{Clock, Error};

use crate::cluster::{Cluster, Scope};
use crate::hold::Clearance;
use crate::identity::{Identity, Kind, ObjectKey};
use crate::index::{Claim, Index};
use crate::item::{Item, State};
use crate::matching::{Matched, match_items};
use crate::outage::Outages;
use crate::parent::Parent;
use crate::plan;
use crate::policy::{Deletion, Policy};
use crate::prune::{Guard, Rules};
use crate::slice::{Remainder, Slice, Successors, reject_new};
use crate::tracking;
use crate::turns::in_turns;

/// Decides from the live object (`None` if there is none) whether a target may be applied. An error is not shown: it
/// could hold what the object holds.
pub type Condition = Arc<dyn Fn(Option<&Value>) -> Result<bool, String> + Send + Sync>;

/// One rendered target.
#[derive(Clone)]
pub struct Desired {
    /// The object, with `apiVersion`, `kind` and a name; with a namespace if the kind is namespaced.
    pub object: Value,
    /// The tenant for which it was rendered; empty where there is none.
    pub tenant: CompactString,
    /// The place in the parent from which it was rendered.
    pub origin: CompactString,
    /// What its block asks for.
    pub policy: Policy,
    /// What its block's condition says.
    pub condition: Option<Condition>,
    /// If the live object went into the rendering, the version that was seen; empty if there was none.
    pub rendered_from: Option<CompactString>,
}

/// How much of the parent's targets a run is about.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Extent {
    /// All of them: what is in the inventory and not among the desired is released.
    Whole,
    /// Some of them: nothing is released. For a new namespace, or objects that drifted.
    Part,
    /// All of them, without changing anything.
    DryRun,
}

/// What a run is to do.
pub struct Run<'a> {
    /// Who declares it.
    pub parent: &'a Parent,
    /// The inventory as it was recorded last.
    pub inventory: Vec<Item>,
    /// What is declared. A run is only started when all of it could be rendered: what failed to render is not missing.
    pub desired: Vec<Desired>,
    /// How much of it this is.
    pub extent: Extent,
    /// Whether everything is asked for, even what a watch says is unchanged.
    pub verify: bool,
}

/// What a run did.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Outcome {
    /// The inventory as it is to be recorded now.
    pub items: Vec<Item>,
    /// Whether it differs from the one that the run was given.
    pub is_changed: bool,
    /// How many requests changed, or would have changed, something.
    pub writes: usize,
    /// How many targets could not be applied.
    pub apply_failures: usize,
    /// How many targets could not be released.
    pub release_failures: usize,
    /// Objects that somebody changes back again and again; they are left alone for a while.
    pub fought_over: Vec<Identity>,
    /// When the run has more to do than wait for the next resync: after this time.
    pub retry_after: Option<Duration>,
}

/// Records an inventory in the parent's status. It must be durable when it is answered.
pub trait Journal: Send + Sync {
    /// Records `items`, and sets the parent's finalizer. It is called before the write for a target that is new or has
    /// become an orphan, and before another parent releases an object that it hands over.
    fn record<'a>(&'a self, items: &'a [Item]) -> BoxFuture<'a, Result<(), Error>>;
}

/// Options of a keeper.
#[derive(Clone)]
pub struct Options {
    /// The label selector of everything that is managed, for the watches.
    pub selector: String,
    /// How many objects of one run are worked on at a time.
    pub width: usize,
    /// The time.
    pub clock: Clock,
}

impl Default for Options {
    fn default() -> Self {
        Options { selector: tracking::SELECTOR.to_owned(), width: 16, clock: Arc::new(clock::now) }
    }
}

/// Objects of one parent that are not as they were left.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Drift {
    /// The parent's key.
    pub parent: Arc<str>,
    /// The objects.
    pub objects: BTreeSet<ObjectKey>,
}

/// The engine. A clone is the same keeper.
#[derive(Clone)]
pub struct Keeper {
    pub(crate) shared: Arc<Shared>,
}

pub(crate) struct Shared {
    pub index: Mutex<Index>,
    /// The kinds under management, or what is delayed, may have changed.
    pub watching: Notify,
    /// Something drifted.
    pub drifted: Notify,
    pub options: Options,
    pub outages: Mutex<Outages>,
    pub prune_rules: Mutex<Rules>,
    /// The number of held objects of each parent that has any.
    held: Mutex<HashMap<String, usize>>,
}

impl Shared {
    pub fn now(&self) -> Timestamp {
        (self.options.clock)()
    }
}

impl Keeper {
    /// A keeper that knows of nothing yet.
    pub fn new(options: Options) -> Self {
        let shared = Shared {
            index: Mutex::default(),
            watching: Notify::new(),
            drifted: Notify::new(),
            options,
            outages: Mutex::default(),
            prune_rules: Mutex::default(),
            held: Mutex::default(),
        };
        Keeper { shared: Arc::new(shared) }
    }

    /// Makes known what a parent manages. At the start of a program this is done for all parents before the first run,
    /// so that no run takes an object away from a parent that is yet unknown.
    pub fn load(&self, parent: &Parent, inventory: &[Item]) {
        let items = inventory.iter().map(|item| (item, false, item.state.may_protect()));
        self.claim(parent, items, true);
    }

    /// Sets whether a parent is restricted. It then fails to apply objects that an unrestricted parent protects.
    pub fn set_restricted(&self, parent: &str, is_restricted: bool) {
        let restricted = &mut self.shared.index.lock().restricted;
        match is_restricted {
            true => restricted.insert(parent.into()),
            false => restricted.remove(parent),
        };
    }

    /// Returns whether a parent is restricted.
    pub fn is_restricted(&self, parent: &str) -> bool {
        self.shared.index.lock().restricted.contains(parent)
    }

    /// Returns whether a run was cut short by transient errors, such as timeouts, that began less than a minute ago.
    #[doc(hidden)]
    pub fn was_interrupted(&self, parent: &Parent, outcome: &Outcome) -> bool {
        outcome.apply_failures > 0 && outcome.retry_after.is_some() && self.shared.outages.lock().is_brief(&parent.key)
    }

    /// Sets the rules of the deletion guard.
    #[doc(hidden)]
    pub fn set_prune_rules(&self, rules: Rules) {
        *self.shared.prune_rules.lock() = rules;
    }

    /// Returns the deletion guard of a parent object.
    #[doc(hidden)]
    pub fn guard(&self, parent: &Value) -> Guard {
        Guard::of(&self.shared.prune_rules.lock(), parent)
    }

    /// Returns the number of held objects, by the key of their parent.
    #[doc(hidden)]
    pub fn held(&self) -> HashMap<String, usize> {
        self.shared.held.lock().clone()
    }

    /// Forgets a parent that is gone, with what it claimed.
    pub fn forget(&self, parent: &str) {
        self.set_restricted(parent, false);
        self.shared.held.lock().remove(parent);
        self.shared.outages.lock().forget(parent);
        self.shared.index.lock().claim(&Arc::from(parent), Vec::new());
        self.shared.watching.notify_one();
    }

    /// The keys of the parents that protect an object from now on, although no status may say so yet.
    pub fn protectors(&self, object: &ObjectKey) -> Vec<Arc<str>> {
        self.shared.index.lock().protectors(object)
    }

    /// The keys of the parents that declare an object.
    pub fn claimants(&self, object: &ObjectKey) -> Vec<Arc<str>> {
        self.shared.index.lock().claimants(object)
    }

    /// How many objects are under management.
    pub fn objects(&self) -> usize {
        self.shared.index.lock().len()
    }

    /// How many kinds are watched by open watches.
    pub fn watched(&self) -> usize {
        self.shared.index.lock().live_kinds()
    }

    /// Waits until objects of some parent are no longer as they were left. Everything is told once, to one caller.
    pub async fn drifted(&self) -> Drift {
        loop {
            let next = self.shared.index.lock().next_drift();
            if let Some((parent, objects)) = next {
                return Drift { parent, objects };
            }
            self.shared.drifted.notified().await;
        }
    }

    /// Carries out what is declared: records what is new, applies, then releases what is no longer wanted. The caller
    /// records the outcome's items afterwards.
    ///
    /// Runs of one parent do not overlap; runs of several parents may. Every failure of a target is noted in its item
    /// and stops no other; the only error is that the inventory could not be recorded: then nothing was written that it
    /// should have said before.
    pub async fn reconcile(
        &self,
        cluster: &dyn Cluster,
        run: Run<'_>,
        journal: &dyn Journal,
    ) -> Result<Outcome, Error> {
        Ok(self.execute(cluster, run, journal, None).await?.0)
    }

    /// Reconciles a parent's whole inventory, or a slice of it.
    pub(crate) async fn execute(
        &self,
        cluster: &dyn Cluster,
        run: Run<'_>,
        journal: &dyn Journal,
        slice: Option<&Slice<'_>>,
    ) -> Result<(Outcome, Remainder), Error> {
        let before = run.inventory.clone();
        let Prepared { mut matched, mut desired } = prepare(cluster, run.inventory, run.desired).await;
        let rejected = reject_new(&mut matched, &mut desired, &before, slice.map_or(usize::MAX, |slice| slice.room));
        let holds = slice.map(|slice| slice.holds.clone()).unwrap_or_default();
        let mut remainder = Remainder { unwanted: Vec::new(), rejected: rejected.len(), holds };
        for (item, desired) in matched.wanted.iter_mut().zip(&desired) {
            // As in Capsule, a target whose condition has never been true has no policy in its status.
            if desired.condition.is_none() || item.state.policy.is_some() || item.state.last_apply.is_some() {
                matched.is_new |= item.state.anticipate(desired.policy);
            }
            remainder.holds.remove(&item.identity.object());
        }
        let dry_run = run.extent == Extent::DryRun;
        let kept = match (slice, run.extent) {
            (Some(slice), Extent::Whole | Extent::Part) => {
                // The object is still wanted if its new item was rejected.
                let rejected: HashSet<ObjectKey> = rejected.into_iter().collect();
                let stays = |item: &mut Item| (slice.is_retained)(item) || rejected.contains(&item.identity.object());
                matched.unwanted.extract_if(.., stays).collect()
            }
            (None, Extent::Whole) => Vec::new(),
            _ => std::mem::take(&mut matched.unwanted),
        };
        let mut recorded = Vec::new();
        if !dry_run {
            if matched.is_new {
                recorded = sorted([&matched.wanted[..], &matched.unwanted, &kept].concat());
                journal.record(&recorded).await?;
            }
            let wanted =
                matched.wanted.iter().zip(&desired).map(|(item, desired)| (item, false, desired.policy.protect));
            let leaving = matched.unwanted.iter().map(|item| (item, true, item.state.may_protect()));
            let staying = kept.iter().map(|item| (item, false, item.state.may_protect()));
            self.claim(run.parent, wanted.chain(leaving).chain(staying), slice.is_none());
        }

        let mut outcome = Outcome::default();
        let (parent, successors) = (run.parent, slice.map(|slice| slice.successors));
        let (verify, privileged) = (run.verify, slice.map(|slice| slice.manager));
        let work = Work { keeper: self, cluster, parent, dry_run, verify, needs_proof: false, successors, privileged };
        let (width, work, mut inherited) = (self.shared.options.width.max(1), &work, false);
        let apply = |group: Vec<(Item, Desired)>| async move {
            let mut done = Vec::with_capacity(group.len());
            for (item, desired) in group {
                done.push((work.apply(item, &desired).await, desired));
            }
            done
        };
        let mut pending: Vec<(Item, Desired)> = matched.wanted.into_iter().zip(desired).collect();
        while !pending.is_empty() {
            in_turns(by_object(std::mem::take(&mut pending)), width, apply, |done| {
                for (mut done, desired) in done {
                    if let Some(item) = done.item.take_if(|_| done.needs_record) {
                        pending.push((item, desired));
                    }
                    outcome.apply_failures += usize::from(done.is_failure());
                    inherited |= done.inherited;
                    outcome.take(done);
                }
            })
            .await;
            if !pending.is_empty() {
                let unrecorded: Vec<Item> = pending.iter().map(|(item, _)| item.clone()).collect();
                journal.record(&sorted([&outcome.items[..], &unrecorded, &matched.unwanted, &kept].concat())).await?;
            }
        }
        if inherited {
            // Whoever hands an object over lets go of it when this is recorded, and not before.
            journal.record(&sorted([&outcome.items[..], &matched.unwanted, &kept].concat())).await?;
            self.shared.index.lock().recorded(&run.parent.key);
            self.shared.drifted.notify_one();
        }
        if run.extent != Extent::Whole {
            remainder.unwanted = std::mem::take(&mut matched.unwanted);
            outcome.items.extend(remainder.unwanted.iter().cloned());
        }
        let releaser = slice.and_then(|slice| slice.releaser);
        let work = &Work { cluster: releaser.unwrap_or(cluster), needs_proof: releaser.is_some(), ..*work };
        let unwanted =
            if let Some(&Slice { guard: Some(guard), total, .. }) = slice.filter(|_| run.extent == Extent::Whole) {
                let (released, held) = work.screen(guard, matched.unwanted, &mut remainder.holds, total).await;
                match held.len() {
                    0 => self.shared.held.lock().remove(run.parent.key.as_str()),
                    count => self.shared.held.lock().insert(run.parent.key.to_string(), count),
                };
                outcome.items.extend(held);
                released
            } else {
                Clearance::all(matched.unwanted)
            };
        let unwanted = unwanted.into_iter().map(|cleared| (cleared.0.tenant.clone(), cleared));
        in_turns(
            unwanted,
            width,
            |(item, clearance)| work.release(item, clearance),
            |done: Done| {
                outcome.release_failures += usize::from(done.is_failure());
                outcome.take(done);
            },
        )
        .await;
        outcome.items.extend(kept);
        outcome.items = sorted(std::mem::take(&mut outcome.items));
        let before = sorted(before);
        outcome.is_changed = outcome.items != before;
        if outcome.retry_after.is_none() {
            let objects = before.iter().chain(&outcome.items).map(|item| &item.identity);
            self.shared.outages.lock().passed(&run.parent.key, objects);
        }
        if !dry_run {
            self.unclaim(run.parent, before.iter().chain(&recorded), &outcome.items);
        }
        Ok((outcome, remainder))
    }

    /// Removes the claims of the `claimed` items that are not among the `remaining` ones.
    fn unclaim<'a>(&self, parent: &Parent, claimed: impl Iterator<Item = &'a Item>, remaining: &[Item]) {
        let remaining: HashSet<_> =
            remaining.iter().map(|item| (item.identity.object(), manager(parent, item))).collect();
        let key: Arc<str> = Arc::from(parent.key.as_str());
        for claim in claimed.map(|item| (item.identity.object(), manager(parent, item))) {
            if !remaining.contains(&claim) {
                self.shared.index.lock().remove_claim(&key, &claim.0, &claim.1);
            }
        }
        self.shared.watching.notify_one();
    }

    /// Claims items, each with whether it is being released and whether it protects its object. With `replaces`, the
    /// parent's other claims end.
    fn claim<'a>(&self, parent: &Parent, items: impl Iterator<Item = (&'a Item, bool, bool)>, replaces: bool) {
        let now = self.shared.now();
        let key: Arc<str> = Arc::from(parent.key.as_str());
        let mut managers: HashSet<Arc<str>> = HashSet::new();
        let claims = items.map(|(item, is_leaving, protects)| {
            let manager = manager(parent, item);
            let known = managers.get(manager.as_str()).cloned();
            let manager = known.unwrap_or_else(|| {
                let new: Arc<str> = manager.as_str().into();
                managers.insert(new.clone());
                new
            });
            let is_orphaned = is_leaving && plan::deletion(item, parent) == Deletion::Orphan;
            let claim = Claim {
                parent: key.clone(),
                manager,
                created: item.state.created && !is_orphaned,
                is_recorded: item.state.created && !is_orphaned,
                protects: protects.then_some(parent.family),
                leaving: is_leaving.then_some(now),
                orphans: is_orphaned,
                content: 0,
                disturbed: false,
            };
            (item.identity.object(), item.identity.kind.version.clone(), claim)
        });
        let claims: Vec<_> = claims.collect();
        let mut index = self.shared.index.lock();
        match replaces {
            true => index.claim(&key, claims),
            false => claims.into_iter().for_each(|(object, version, claim)| index.add_claim(object, version, claim)),
        }
        self.shared.watching.notify_one();
    }
}

/// What the targets of one run have in common.
pub(crate) struct Work<'a> {
    pub keeper: &'a Keeper,
    pub cluster: &'a dyn Cluster,
    pub parent: &'a Parent,
    pub dry_run: bool,
    pub verify: bool,
    /// Whether `cluster` has more permissions than the identity that applied the targets.
    pub needs_proof: bool,
    pub successors: Option<&'a dyn Successors>,
    /// The cluster that passes the protection of other parents.
    pub privileged: Option<&'a dyn Cluster>,
}

/// What became of one target.
pub(crate) struct Done {
    /// The entry as it is to be recorded; `None` if the inventory has it no longer.
    pub item: Option<Item>,
    pub writes: usize,
    pub fought_over: bool,
    pub retry_after: Option<Duration>,
    /// Whether the object was handed over, which its inventory does not say yet.
    pub inherited: bool,
    /// Whether the target has to be applied again, after the item has been recorded with its policy.
    pub needs_record: bool,
}

impl Done {
    /// The target is done with, for now.
    pub fn kept(item: Item, writes: usize) -> Self {
        Done { item: Some(item), writes, fought_over: false, retry_after: None, inherited: false, needs_record: false }
    }

    /// The inventory has the target no longer.
    pub fn dropped(writes: usize) -> Self {
        Done { item: None, writes, fought_over: false, retry_after: None, inherited: false, needs_record: false }
    }

    fn is_failure(&self) -> bool {
        self.item.as_ref().is_some_and(|item| item.state.ready == Some(false))
    }
}

impl Outcome {
    fn take(&mut self, done: Done) {
        self.writes += done.writes;
        self.retry_after = [self.retry_after, done.retry_after].into_iter().flatten().min();
        if let Some(item) = done.item {
            if done.fought_over {
                self.fought_over.push(item.identity.clone());
            }
            self.items.push(item);
        }
    }
}

/// The field manager of an item.
pub(crate) fn manager(parent: &Parent, item: &Item) -> CompactString {
    parent.naming.manager(&item.identity.namespace, &item.tenant, item.slot).into()
}

/// A digest of what is applied under a policy; never 0.
pub(crate) fn digest(object: &Value, policy: Policy) -> u64 {
    let mut hasher = DefaultHasher::new();
    json::to_string(object).hash(&mut hasher);
    policy.hash(&mut hasher);
    hasher.finish().max(1)
}

struct Prepared {
    matched: Matched,
    /// As many as the matched wanted items, in their order.
    desired: Vec<Desired>,
}

/// Gives the rendered targets their scope, takes from them what no rendering may say, and finds their entries.
async fn prepare(cluster: &dyn Cluster, inventory: Vec<Item>, desired: Vec<Desired>) -> Prepared {
    let mut scopes: HashMap<Kind, Option<Scope>> = HashMap::new();
    let mut seen: HashSet<(ObjectKey, CompactString, CompactString, u64)> = HashSet::with_capacity(desired.len());
    let mut items = Vec::with_capacity(desired.len());
    let mut kept = Vec::with_capacity(desired.len());
    for mut desired in desired {
        let Some(mut identity) = Identity::of(&desired.object) else { continue };
        let scope = match scopes.get(&identity.kind) {
            Some(scope) => *scope,
            None => {
                let scope = cluster.scope(&identity.kind).await.ok().flatten();
                // While a kind is not served, what is known of it keeps its entries what they are.
                let known = inventory.iter().find(|item| {
                    (&item.identity.kind.group, &item.identity.kind.kind) == (&identity.kind.group, &identity.kind.kind)
                });
                let remembered = known.filter(|item| item.state.cluster_scoped).map(|_| Scope::Cluster);
                *scopes.entry(identity.kind.clone()).or_insert(scope.or(remembered))
            }
        };
        if scope == Some(Scope::Cluster) {
            identity.namespace = CompactString::default();
            desired.object.remove_at(&["metadata", "namespace"]);
        }
        tracking::strip(&mut desired.object);
        let content = digest(&desired.object, desired.policy);
        // A cluster-scoped object that each of many namespaces renders in the same way is one target.
        if !seen.insert((identity.object(), desired.tenant.clone(), desired.origin.clone(), content)) {
            continue;
        }
        items.push(Item {
            identity,
            tenant: desired.tenant.clone(),
            origin: desired.origin.clone(),
            slot: 0,
            state: State { cluster_scoped: scope == Some(Scope::Cluster), ..State::default() },
        });
        kept.push(desired);
    }
    Prepared { matched: match_items(inventory, items), desired: kept }
}

/// Groups the targets of each object, which must not be written concurrently, and returns each group with its tenant.
fn by_object(targets: Vec<(Item, Desired)>) -> Vec<(CompactString, Vec<(Item, Desired)>)> {
    let mut groups: HashMap<ObjectKey, (CompactString, Vec<(Item, Desired)>)> = HashMap::new();
    for (item, desired) in targets {
        let group = groups.entry(item.identity.object()).or_insert_with(|| (item.tenant.clone(), Vec::new()));
        group.1.push((item, desired));
    }
    groups.into_values().collect()
}

fn sorted(mut items: Vec<Item>) -> Vec<Item> {
    Item::sort(&mut items);
    items
}
