//! One run for a parent: records its new items, applies its targets, and releases the other items.

use std::collections::{HashMap, HashSet};
use std::hash::{DefaultHasher, Hash, Hasher};
use std::sync::Arc;
use std::time::Duration;

use client::{Client, Error};
use compact_str::CompactString;
use object::{Value, json};

use crate::cluster::{Cluster, Scope};
use crate::identity::{Identity, Kind, ObjectKey};
use crate::index::Claim;
use crate::item::{Item, State};
use crate::keeper::{Desired, Extent, Journal, Keeper, Outcome, Run};
use crate::matching::{Matched, match_items};
use crate::parent::Parent;
use crate::plan::deletion;
use crate::policy::Deletion;
use crate::prune::{Guard, holds_values};
use crate::release::{Held, Prune};
use crate::removal::{Cause, is_container};
use crate::slice::{Remainder, RestoredBy, Restoring, Slice, reject_new};
use crate::surroundings::Surroundings;
use crate::turns::in_turns;
use crate::{plan, tracking};

impl Keeper {
    /// Reconciles a parent's whole inventory, or a slice of it.
    pub(crate) async fn execute(
        &self,
        cluster: &dyn Cluster,
        run: Run<'_>,
        journal: &dyn Journal,
        slice: Option<&Slice<'_>>,
    ) -> Result<(Outcome, Remainder), Error> {
        let before = run.inventory.clone();
        let restored_by = slice.and_then(|slice| slice.restored_by);
        let Prepared { mut matched, mut desired, homeless } =
            prepare(cluster, run.inventory, run.desired, restored_by).await;
        let rejected = reject_new(&mut matched, &mut desired, &before, slice.map_or(usize::MAX, |slice| slice.room));
        let holds = slice.map(|slice| slice.holds.clone()).unwrap_or_default();
        let mut remainder = Remainder { rejected: rejected.len(), holds, homeless, ..Remainder::default() };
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
        let (parent, verify, privileged) = (run.parent, run.verify, slice.map(|slice| slice.manager));
        let default = self.guard(&Value::Null);
        let guard = slice.map_or(&default, |slice| slice.guard);
        let surroundings = slice.map(|slice| slice.surroundings);
        let work = Work {
            keeper: self,
            cluster,
            parent,
            dry_run,
            verify,
            needs_proof: false,
            privileged,
            restored_by,
            guard,
            surroundings,
        };
        let (width, work, mut inherited) = (self.shared.options.width.max(1), &work, false);
        let apply = |group: Vec<(Item, Desired)>| async move {
            let mut done = Vec::with_capacity(group.len());
            for (item, desired) in group {
                done.push((work.apply(item, &desired).await, desired));
            }
            done
        };
        // An object whose namespace does not exist yet would be dropped, so Namespaces and CRDs come first.
        let (mut pending, mut later): (Vec<(Item, Desired)>, Vec<_>) =
            matched.wanted.into_iter().zip(desired).partition(|(item, _)| is_container(&item.identity.object()));
        while !pending.is_empty() || !later.is_empty() {
            if pending.is_empty() {
                pending = std::mem::take(&mut later);
            }
            in_turns(by_object(std::mem::take(&mut pending)), width, apply, |done| {
                for (mut done, desired) in done {
                    if done.item.is_none() {
                        remainder.homeless.extend(Identity::of(&desired.object));
                    }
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
                let unrecorded: Vec<Item> = pending.iter().chain(&later).map(|(item, _)| item.clone()).collect();
                journal.record(&sorted([&outcome.items[..], &unrecorded, &matched.unwanted, &kept].concat())).await?;
            }
        }
        if inherited {
            // The parent that hands an object over releases it only after this is recorded.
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
        let mut prune = Prune {
            guard,
            cause: slice.map_or(Cause::Requested, |slice| slice.cause),
            holds: &remainder.holds.clone(),
            is_over_limit: false,
            spared: &HashMap::new(),
        };
        let mut linkable = work.linkable(&matched.unwanted, &prune.guard.rules);
        prune.is_over_limit = work.exceeds_limit(prune, &matched.unwanted, slice.map_or(0, |slice| slice.total)).await;
        for item in &matched.unwanted {
            remainder.holds.remove(&item.identity.object());
        }
        let mut held = 0;
        // Once an object is orphaned, nothing shows that its Namespace or CRD has to stay. So those are decided first.
        // Generated values come last, because they stay with the volumes that remain.
        let mut others = matched.unwanted;
        let containers = Vec::from_iter(others.extract_if(.., |item| is_container(&item.identity.object())));
        let may_be_generated =
            |item: &mut Item| holds_values(&item.identity.object()) && prune.guard.rules.may_be_data(item);
        let values = Vec::from_iter(others.extract_if(.., may_be_generated));
        let may_be_mounted =
            |item: &Item| prune.guard.rules.reads_neighbours() && item.identity.kind.kind == "PersistentVolumeClaim";
        let spared = match containers.is_empty() && !others.iter().any(may_be_mounted) {
            true => HashMap::new(),
            false => Box::pin(work.find_spared(prune, &others, &linkable)).await,
        };
        prune.spared = &spared;
        let mut is_undecided = false;
        for mut items in [containers, others, values] {
            let awaits_containers = |item: &mut Item| is_undecided && deletion(item, parent) == Deletion::Orphan;
            for item in items.extract_if(.., awaits_containers) {
                linkable.note_unreleased(&item, false);
                outcome.items.push(item);
            }
            let mut results = Vec::with_capacity(items.len());
            let items = items.into_iter().map(|item| (item.tenant.clone(), item));
            in_turns(items, width, |item| work.release(item, prune, &linkable), |result| results.push(result)).await;
            for (done, hold) in results {
                if let Some(item) = &done.item {
                    linkable.note_unreleased(item, hold.is_some());
                    is_undecided |= hold.is_none() && is_container(&item.identity.object());
                    held += usize::from(hold.is_some());
                    if let Some(Held::Renewed(hold)) = &hold {
                        remainder.renewed.push(hold.uid.clone());
                    }
                    if let Some(Held::Renewed(hold) | Held::Earlier(hold)) = hold {
                        remainder.holds.insert(item.identity.object(), hold);
                    }
                }
                outcome.release_failures += usize::from(done.is_failure());
                outcome.take(done);
            }
        }
        if run.extent == Extent::Whole && prune.cause != Cause::Requested {
            match held {
                0 => self.shared.held.lock().remove(run.parent.key.as_str()),
                count => self.shared.held.lock().insert(run.parent.key.to_string(), count),
            };
        }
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
                self.shared.drifted.notify_one();
            }
        }
        self.shared.watching.notify_one();
    }

    /// Claims items, each with whether it is being released and whether it protects its object. With `replaces`, the
    /// parent's other claims end.
    pub(crate) fn claim<'a>(
        &self,
        parent: &Parent,
        items: impl Iterator<Item = (&'a Item, bool, bool)>,
        replaces: bool,
    ) {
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
                orphans_own: is_orphaned && item.state.created,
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

/// The settings that the targets of one run share.
pub(crate) struct Work<'a> {
    pub guard: &'a Guard,
    pub surroundings: Option<&'a dyn Surroundings>,
    pub keeper: &'a Keeper,
    pub cluster: &'a dyn Cluster,
    pub parent: &'a Parent,
    pub dry_run: bool,
    pub verify: bool,
    /// Whether `cluster` has more permissions than the identity that applied the targets.
    pub needs_proof: bool,
    /// The client that passes the protection of other parents.
    pub privileged: Option<&'a Client>,
    /// See [`Slice::restored_by`].
    pub restored_by: Option<&'a RestoredBy<'a>>,
}

/// The result for one target.
pub(crate) struct Done {
    /// The item to record, or `None` if it leaves the inventory.
    pub item: Option<Item>,
    pub writes: usize,
    pub fought_over: bool,
    pub retry_after: Option<Duration>,
    /// Whether the object was handed over, which its inventory does not record yet.
    pub inherited: bool,
    /// Whether the target has to be applied again, after the item has been recorded with its policy.
    pub needs_record: bool,
}

impl Done {
    /// Returns the result for an item that stays in the inventory.
    pub fn kept(item: Item, writes: usize) -> Self {
        Done { item: Some(item), writes, fought_over: false, retry_after: None, inherited: false, needs_record: false }
    }

    /// Returns the result for an item that leaves the inventory.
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

/// Returns the field manager of an item.
pub(crate) fn manager(parent: &Parent, item: &Item) -> CompactString {
    parent.naming.manager(&item.identity.namespace, &item.tenant, item.slot).into()
}

/// Returns a digest of a target, which is never 0. A condition counts too, because it rules out an owner reference.
pub(crate) fn digest(Desired { object, policy, condition, .. }: &Desired) -> u64 {
    let mut hasher = DefaultHasher::new();
    (json::to_string(object), policy, condition.is_some()).hash(&mut hasher);
    hasher.finish().max(1)
}

struct Prepared {
    matched: Matched,
    /// The target of each item in `matched.wanted`.
    desired: Vec<Desired>,
    /// The new targets whose namespace is missing. Each run would record them, only to drop them again.
    homeless: Vec<Identity>,
}

/// Resolves the scope of the targets, removes the fields that they may not set, and matches them with the inventory.
async fn prepare(
    cluster: &dyn Cluster,
    inventory: Vec<Item>,
    desired: Vec<Desired>,
    restored_by: Option<&RestoredBy<'_>>,
) -> Prepared {
    let mut scopes: HashMap<Kind, Option<Scope>> = HashMap::new();
    let mut seen: HashSet<(ObjectKey, CompactString, CompactString, u64)> = HashSet::with_capacity(desired.len());
    let mut items = Vec::with_capacity(desired.len());
    let (mut kept, mut homeless) = (Vec::with_capacity(desired.len()), Vec::new());
    for mut desired in desired {
        let Some(mut identity) = Identity::of(&desired.object) else { continue };
        let scope = match scopes.get(&identity.kind) {
            Some(scope) => *scope,
            None => {
                let scope = cluster.scope(&identity.kind).await.ok().flatten();
                // While a kind is not served, the inventory supplies its scope, so that its items still match.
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
        // The read leaves a missing permission to be reported for the item.
        if scope == Some(Scope::Namespaced)
            && restored_by.and_then(|restored_by| restored_by(&identity)) == Some(Restoring::WithoutNamespace)
            && inventory.iter().all(|item| item.identity.namespace != identity.namespace)
            && matches!(cluster.get(&identity).await, Ok(None))
        {
            homeless.push(identity);
            continue;
        }
        tracking::strip(&mut desired.object);
        let content = digest(&desired);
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
    Prepared { matched: match_items(inventory, items), desired: kept, homeless }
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
