//! Decides which claims a pool grants. Performs no I/O.

use super::spec::{Claim, ClaimId, Pool};
use crate::api::amounts::{Amounts, add, excess, get};
use kinds::quantity::Quantity;
use std::collections::{BTreeMap, BTreeSet};

/// Capacity that a pool has set aside for a claim. It can outlast the claim.
#[derive(Clone, Debug, PartialEq)]
pub struct Grant {
    pub id: ClaimId,
    pub uid: String,
    pub amounts: Amounts,
}

/// The live state of a namespace's ResourceQuota.
#[derive(Debug, Default)]
pub struct Quota {
    /// The higher of `spec.hard` and `status.hard`. The API server enforces the latter, which follows with a delay.
    pub enforced: Amounts,
    pub used: Amounts,
}

/// The input of [`allocate`].
#[derive(Debug, Default)]
pub struct State {
    /// The namespaces that the pool selects.
    pub namespaces: BTreeSet<String>,
    /// The claims in those namespaces for resources that the pool offers.
    pub claims: Vec<Claim>,
    /// The stored grants.
    pub grants: Vec<Grant>,
    /// By namespace.
    pub quotas: BTreeMap<String, Quota>,
    /// The usage of each namespace before the pool's first grant. The claims that cover it are served first.
    pub prior_usage: BTreeMap<String, Amounts>,
    /// The usage of the objects that remain in each terminating namespace.
    pub remaining_usage: BTreeMap<String, Amounts>,
    /// Whether usage beyond a namespace's limit takes capacity. Its claim may be missing because a restore has not reached it yet.
    pub counts_uncovered: bool,
}

/// The result for one claim.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    Granted,
    /// The claim does not fit. Holds the available amount of each resource that is short.
    PoolExhausted(Amounts),
    /// An older claim waits. Holds the queued amount of each resource that both claim.
    QueueExhausted(Amounts),
}

/// A resource that claims wait for.
#[derive(Debug, PartialEq)]
pub struct Exhaustion {
    pub available: Quantity,
    pub requesting: Quantity,
}

/// The output of [`allocate`].
#[derive(Debug, Default)]
pub struct Allocation {
    /// The grants to store before any limit is written: those of claims by age, then those without a claim.
    pub grants: Vec<Grant>,
    /// The `hard` of the ResourceQuota in each selected namespace.
    pub limits: BTreeMap<String, Amounts>,
    /// Has no entry for a claim that is being released.
    pub outcomes: BTreeMap<ClaimId, Outcome>,
    pub exhaustions: BTreeMap<String, Exhaustion>,
    /// The namespaces that give capacity back. The result is safe only if their state was current.
    pub shrinking: BTreeSet<String>,
}

/// A claim, a grant, or both.
struct Entry<'a> {
    /// The grant that is counted against the pool.
    grant: Grant,
    request: Option<&'a Amounts>,
    /// The part of the grant that the ResourceQuota allows.
    allowed: Amounts,
    is_served: bool,
}

struct Allocator<'a> {
    pool: &'a Pool,
    state: &'a State,
    /// Its `limits` always match the entries.
    result: Allocation,
}

/// Serves the claims that cover prior usage and then the others, each by creation time, name and namespace.
///
/// Capacity returns to the pool in two steps. First the limit is lowered, unless the namespace uses that capacity. A later
/// call removes the grant, once the lower limit is in force.
pub fn allocate(pool: &Pool, state: &State) -> Allocation {
    let mut entries = entries(state);
    let limits = state.namespaces.iter().map(|namespace| (namespace.clone(), pool.defaults.clone())).collect();
    let mut allocator = Allocator { pool, state, result: Allocation { limits, ..Allocation::default() } };
    entries.iter().for_each(|entry| allocator.raise(&entry.grant.id.namespace, &entry.allowed));

    let granted = total(&state.grants);
    allocator.withdraw(&mut entries, excess(&granted, &pool.hard));
    let mut free = excess(&pool.hard, &granted);
    // A recreated pool has no grants for the objects that remain in a terminating namespace.
    for (namespace, used) in &state.remaining_usage {
        let covered = total(state.grants.iter().filter(|grant| grant.id.namespace == *namespace));
        free = excess(&free, &excess(&excess(used, &pool.defaults), &covered));
    }
    let mut others = Vec::new();
    for entry in &mut entries {
        if allocator.covers_prior_usage(entry) { allocator.serve(entry, &mut free) } else { others.push(entry) }
    }
    for namespace in state.namespaces.iter().filter(|_| state.counts_uncovered) {
        free = excess(&free, &allocator.uncovered(namespace));
    }
    others.into_iter().for_each(|entry| allocator.serve(entry, &mut free));
    for entry in entries.iter_mut().rev() {
        let target = entry.request.filter(|_| entry.is_served).cloned().unwrap_or_default();
        allocator.lower(entry, target);
    }
    entries.into_iter().for_each(|entry| allocator.settle(entry));
    debug_assert!(
        excess(&excess(&total(&allocator.result.grants), &pool.hard), &excess(&granted, &pool.hard)).is_empty(),
        "an allocation overdraws its pool"
    );
    allocator.result
}

/// Returns the sum of some grants.
pub fn total<'a>(grants: impl IntoIterator<Item = &'a Grant>) -> Amounts {
    let mut total = Amounts::new();
    grants.into_iter().for_each(|grant| add(&mut total, &grant.amounts));
    total
}

/// Returns the claims that are in use. A namespace's usage beyond the defaults is attributed to its grants in order.
pub fn bound<'a>(pool: &Pool, grants: &'a [Grant], quotas: &BTreeMap<String, Quota>) -> BTreeSet<&'a ClaimId> {
    let mut unattributed: BTreeMap<_, _> =
        quotas.iter().map(|(namespace, quota)| (namespace, excess(&quota.used, &pool.defaults))).collect();
    let mut bound = BTreeSet::new();
    for grant in grants {
        if let Some(usage) = unattributed.get_mut(&grant.id.namespace).filter(|usage| overlaps(usage, &grant.amounts)) {
            *usage = excess(usage, &grant.amounts);
            bound.insert(&grant.id);
        }
    }
    bound
}

fn entries(state: &State) -> Vec<Entry<'_>> {
    let mut grants: BTreeMap<_, _> = state.grants.iter().map(|grant| (&grant.id, grant)).collect();
    let mut claims: Vec<&Claim> = state.claims.iter().filter(|claim| !claim.is_released).collect();
    claims.sort_by_key(|claim| (claim.was_waiting, &claim.created, &claim.id));
    let entry = |grant: Grant, request| Entry { allowed: grant.amounts.clone(), grant, request, is_served: false };
    let mut entries = Vec::new();
    for claim in claims {
        let amounts = grants.remove(&claim.id).map(|grant| grant.amounts.clone()).unwrap_or_default();
        entries.push(entry(Grant { id: claim.id.clone(), uid: claim.uid.clone(), amounts }, Some(&claim.amounts)));
    }
    entries.extend(grants.into_values().map(|grant| entry(grant.clone(), None)));
    entries
}

impl Allocator<'_> {
    /// Withdraws the newest unused grants of a pool that Capsule overdrew, or that was reduced without admission.
    fn withdraw(&mut self, entries: &mut [Entry<'_>], mut overdraft: Amounts) {
        for entry in entries.iter_mut().rev() {
            if overlaps(&overdraft, &entry.allowed) && self.lower(entry, Amounts::new()) {
                overdraft = excess(&overdraft, &entry.grant.amounts);
            }
        }
    }

    /// Returns whether a claim is for a resource of which its namespace used more than it is allowed so far.
    fn covers_prior_usage(&self, entry: &Entry<'_>) -> bool {
        entry.request.is_some_and(|request| overlaps(&self.uncovered(&entry.grant.id.namespace), request))
    }

    /// Returns the usage of a namespace beyond its allowance so far.
    fn uncovered(&self, namespace: &str) -> Amounts {
        let reported =
            self.state.quotas.get(namespace).filter(|_| self.state.counts_uncovered).map(|quota| &quota.used);
        let used = self.state.prior_usage.get(namespace).or(reported);
        used.zip(self.result.limits.get(namespace)).map(|(used, limit)| excess(used, limit)).unwrap_or_default()
    }

    /// Grants the amounts that a claim lacks, or queues it.
    fn serve(&mut self, entry: &mut Entry<'_>, free: &mut Amounts) {
        let Some(request) = entry.request else { return };
        let increase = excess(request, &entry.allowed);
        let waiting = self.result.exhaustions.iter().filter(|(name, _)| increase.contains_key(*name));
        let queued: Amounts = waiting.map(|(name, exhaustion)| (name.clone(), exhaustion.requesting)).collect();
        let short = excess(&increase, free);
        let outcome = if self.pool.is_ordered && !queued.is_empty() {
            Outcome::QueueExhausted(queued)
        } else if !short.is_empty() {
            let mut attainable = free.clone();
            add(&mut attainable, &entry.allowed);
            let available: Amounts = short.keys().map(|name| (name.clone(), get(&attainable, name))).collect();
            self.record_exhaustions(request, &available);
            Outcome::PoolExhausted(available)
        } else {
            *free = excess(free, &increase);
            self.raise(&entry.grant.id.namespace, &increase);
            add(&mut entry.allowed, &increase);
            let growth = excess(request, &entry.grant.amounts);
            add(&mut entry.grant.amounts, &growth);
            entry.is_served = true;
            Outcome::Granted
        };
        self.result.outcomes.insert(entry.grant.id.clone(), outcome);
    }

    fn record_exhaustions(&mut self, request: &Amounts, available: &Amounts) {
        for (name, &available) in available {
            let requesting = get(request, name);
            let exhaustion = self.result.exhaustions.entry(name.clone());
            exhaustion
                .and_modify(|exhaustion| exhaustion.requesting = exhaustion.requesting.plus(requesting))
                .or_insert(Exhaustion { available, requesting });
        }
    }

    fn raise(&mut self, namespace: &str, amounts: &Amounts) {
        if let Some(limit) = self.result.limits.get_mut(namespace) {
            add(limit, amounts);
        }
    }

    /// Lowers the allowance of an entry to `target`, unless the namespace would then exceed its limit. Returns whether
    /// it did.
    fn lower(&mut self, entry: &mut Entry<'_>, target: Amounts) -> bool {
        let (namespace, reduction) = (&entry.grant.id.namespace, excess(&entry.allowed, &target));
        if let Some(limit) = self.result.limits.get_mut(namespace).filter(|_| !reduction.is_empty()) {
            let mut lowered = self.pool.defaults.clone();
            add(&mut lowered, &excess(&excess(limit, &self.pool.defaults), &reduction));
            let quota = self.state.quotas.get(namespace);
            if quota.is_some_and(|quota| overlaps(&excess(&quota.used, &lowered), &reduction)) {
                return false;
            }
            *limit = lowered;
        }
        entry.allowed = target;
        true
    }

    /// Records an entry's grant. It shrinks only if the namespace neither uses nor may use the difference.
    fn settle(&mut self, Entry { mut grant, allowed, is_served, .. }: Entry<'_>) {
        let (namespace, returned) = (&grant.id.namespace, excess(&grant.amounts, &allowed));
        if !returned.is_empty() {
            self.result.shrinking.insert(namespace.clone());
        }
        let is_used = self.state.remaining_usage.get(namespace).is_some_and(|used| overlaps(used, &returned));
        if !is_used && returned.keys().all(|name| self.is_in_force(namespace, name)) {
            grant.amounts = allowed;
        }
        if is_served || !grant.amounts.is_empty() {
            self.result.grants.push(grant);
        }
    }

    fn is_in_force(&self, namespace: &str, resource: &str) -> bool {
        let limit = self.result.limits.get(namespace).and_then(|limits| limits.get(resource));
        let enforced = self.state.quotas.get(namespace).and_then(|quota| quota.enforced.get(resource));
        enforced.is_none_or(|enforced| limit.is_some_and(|limit| enforced <= limit))
    }
}

/// Returns whether both lists have a positive amount of some resource.
fn overlaps(left: &Amounts, right: &Amounts) -> bool {
    left.iter().any(|(name, amount)| amount.sign().is_gt() && get(right, name).sign().is_gt())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pods(count: i64) -> Amounts {
        Amounts::from([("pods".to_owned(), Quantity::of_integer(count))])
    }

    fn id(namespace: &str) -> ClaimId {
        ClaimId { name: "claim".to_owned(), namespace: namespace.to_owned() }
    }

    /// A pool of ten Pods with a default of zero.
    fn pool() -> Pool {
        Pool { hard: pods(10), defaults: pods(0), ..Pool::default() }
    }

    /// Takes, for the namespaces `0`, `1` and so on, the Pods that are claimed, granted, enforced and used. Zero stands
    /// for no claim or no grant.
    fn state(rows: &[[i64; 4]]) -> State {
        let mut state = State::default();
        for (i, &[claimed, granted, enforced, used]) in rows.iter().enumerate() {
            let (name, uid) = (i.to_string(), String::new());
            let claim = Claim {
                id: id(&name),
                uid: uid.clone(),
                created: name.clone(),
                amounts: pods(claimed),
                is_released: false,
                was_waiting: false,
            };
            state.claims.extend((claimed > 0).then_some(claim));
            state.grants.extend((granted > 0).then(|| Grant { id: id(&name), uid, amounts: pods(granted) }));
            state.quotas.insert(name.clone(), Quota { enforced: pods(enforced), used: pods(used) });
            state.namespaces.insert(name);
        }
        state
    }

    /// Returns the grant and the limit of each namespace.
    fn result(pool: &Pool, state: &State) -> Vec<[i64; 2]> {
        let allocation = allocate(pool, state);
        let row = |namespace: &String| {
            let granted = total(allocation.grants.iter().filter(|grant| grant.id.namespace == *namespace));
            let limit = allocation.limits.get(namespace).cloned().unwrap_or_default();
            [granted, limit].map(|amounts| get(&amounts, "pods").value())
        };
        state.quotas.keys().map(row).collect()
    }

    #[test]
    fn grants_and_limits_follow_claims_quotas_and_usage() {
        type Case<'a> = (&'a str, &'a [[i64; 4]], &'a [[i64; 2]]);
        let cases: &[Case<'_>] = &[
            ("served by age", &[[6, 0, 0, 0], [6, 0, 0, 0], [4, 0, 0, 0]], &[[6, 6], [0, 0], [4, 4]]),
            ("an older claim takes no grant", &[[6, 0, 0, 0], [6, 6, 6, 0]], &[[0, 0], [6, 6]]),
            ("an increase that fits", &[[7, 5, 5, 0], [3, 3, 3, 0]], &[[7, 7], [3, 3]]),
            ("an increase that does not fit", &[[8, 5, 5, 0], [3, 3, 3, 0]], &[[5, 0], [3, 3]]),
            ("the same in use", &[[8, 5, 5, 1], [3, 3, 3, 0]], &[[5, 5], [3, 3]]),
            ("the limit is lowered first", &[[0, 9, 9, 0], [6, 0, 0, 0]], &[[9, 0], [0, 0]]),
            ("then the grant is removed", &[[0, 9, 0, 0], [6, 0, 0, 0]], &[[0, 0], [0, 0]]),
            ("usage outlasts the claim", &[[0, 9, 9, 2], [6, 0, 0, 0]], &[[9, 9], [0, 0]]),
            ("usage began while the limit was lowered", &[[0, 9, 0, 2]], &[[9, 9]]),
            ("a decrease that covers the usage", &[[2, 9, 9, 2]], &[[9, 2]]),
            ("a decrease that does not", &[[1, 9, 9, 2]], &[[9, 9]]),
            ("overdrawn: the newest yields", &[[6, 6, 6, 0], [6, 6, 6, 0]], &[[6, 6], [6, 0]]),
            ("overdrawn: the unused yields", &[[6, 6, 6, 0], [6, 6, 6, 1]], &[[6, 0], [6, 6]]),
            ("overdrawn: nothing is added", &[[6, 6, 6, 6], [6, 6, 6, 6], [1, 0, 0, 0]], &[[6, 6], [6, 6], [0, 0]]),
        ];
        for (name, rows, expected) in cases {
            assert_eq!(result(&pool(), &state(rows)), *expected, "{name}");
        }
    }

    #[test]
    fn uncovered_usage_can_reserve_capacity_for_its_own_claim() {
        for (counts_uncovered, rows, expected) in [
            (false, [[6, 0, 0, 0], [0, 0, 0, 6]], [[6, 6], [0, 0]]),
            (true, [[6, 0, 0, 0], [0, 0, 0, 6]], [[0, 0], [0, 0]]),
            (true, [[4, 0, 0, 0], [0, 0, 0, 6]], [[4, 4], [0, 0]]),
            (true, [[6, 0, 0, 0], [6, 0, 0, 6]], [[0, 0], [6, 6]]),
        ] {
            assert_eq!(result(&pool(), &State { counts_uncovered, ..state(&rows) }), expected, "{rows:?}");
        }
    }

    #[test]
    fn claims_that_cover_prior_usage_are_served_first() {
        let mut state = state(&[[10, 0, 0, 0], [1, 0, 0, 0]]);
        state.prior_usage.insert("1".to_owned(), pods(1));
        assert_eq!(result(&pool(), &state), [[0, 0], [1, 1]]);
        assert_eq!(result(&Pool { is_ordered: true, ..pool() }, &state), [[0, 0], [1, 1]]);
        // The defaults cover this usage.
        assert_eq!(result(&Pool { defaults: pods(1), ..pool() }, &state), [[10, 11], [0, 1]]);
    }

    #[test]
    fn an_ordered_queue_holds_back_newer_claims_and_increases() {
        let state = state(&[[9, 0, 0, 0], [1, 0, 0, 0], [3, 2, 2, 1], [1, 1, 1, 0]]);
        let outcomes: Vec<_> = allocate(&Pool { is_ordered: true, ..pool() }, &state).outcomes.into_values().collect();
        let queued = Outcome::QueueExhausted(pods(9));
        assert_eq!(outcomes, [Outcome::PoolExhausted(pods(7)), queued.clone(), queued, Outcome::Granted]);
    }

    #[test]
    fn a_namespace_that_leaves_keeps_its_grant_until_its_quota_is_deleted() {
        let mut state = state(&[[0, 5, 5, 5]]);
        state.namespaces.clear();
        assert_eq!(result(&pool(), &state), [[5, 0]]);
        state.quotas.clear();
        assert_eq!(allocate(&pool(), &state).grants, []);
    }

    #[test]
    fn a_terminating_namespace_keeps_its_grant_until_its_objects_are_gone() {
        let mut state = state(&[[0, 10, 0, 0]]);
        (state.namespaces, state.quotas) = Default::default();
        for (used, grants) in [(1, 1), (0, 0)] {
            state.remaining_usage.insert("0".to_owned(), pods(used));
            assert_eq!(allocate(&pool(), &state).grants.len(), grants);
        }
    }

    #[test]
    fn the_objects_of_a_terminating_namespace_count_once_with_or_without_a_grant() {
        for (granted, used, expected) in [(0, 5, 0), (0, 4, 6), (4, 4, 6), (2, 5, 0)] {
            let mut state = state(&[[0, granted, 0, 0], [6, 0, 0, 0]]);
            state.namespaces.remove("0");
            state.remaining_usage.insert("0".to_owned(), pods(used));
            assert_eq!(result(&pool(), &state)[1], [expected; 2], "{granted} {used}");
        }
    }

    #[test]
    fn usage_beyond_the_defaults_binds_the_oldest_claims() {
        let grant =
            |name: &str| Grant { id: ClaimId { name: name.into(), ..id("0") }, uid: String::new(), amounts: pods(2) };
        let (pool, grants) = (Pool { defaults: pods(1), ..pool() }, [grant("old"), grant("new")]);
        for (used, expected) in [(1, &[][..]), (3, &["old"]), (4, &["new", "old"])] {
            let bound = bound(&pool, &grants, &state(&[[0, 0, 5, used]]).quotas);
            assert_eq!(bound.iter().map(|id| id.name.as_str()).collect::<Vec<_>>(), expected);
        }
    }
}
