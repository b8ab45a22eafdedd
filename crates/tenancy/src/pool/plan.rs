//! Derives a pool's allocation from the objects that were observed. Performs no I/O.

use super::allocation::{Allocation, Grant, State, allocate};
use super::spec::{Claim, ClaimId, Pool, deferral};
use super::{restores, status};
use crate::api::amounts::Amounts;
use jiff::Timestamp;
use object::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

/// The status of a claim during its [`deferral`].
const DEFERRED: &str = "the claim was waiting when it was backed up, and joins the queue a minute after its restore";

/// The objects that one allocation depends on.
pub struct Snapshot {
    /// The selected namespaces.
    pub namespaces: BTreeSet<String>,
    /// The namespaces that would be selected if they were not terminating.
    pub terminating: BTreeSet<String>,
    /// Every namespace, as the cache had it.
    pub cached: Vec<Arc<Value>>,
    pub claims: Vec<Arc<Value>>,
    /// By namespace.
    pub quotas: BTreeMap<String, Arc<Value>>,
    /// By namespace. Measured only if claims compete for the pool's first grants.
    pub prior_usage: BTreeMap<String, Amounts>,
    /// By terminating namespace. Measured only if the grants are about to change.
    pub remaining_usage: BTreeMap<String, Amounts>,
    /// See [`State::counts_uncovered`].
    pub counts_uncovered: bool,
    pub now: Timestamp,
}

/// An allocation with its input.
pub struct Plan {
    pub claims: Vec<Arc<Value>>,
    /// The reason for each claim that the pool cannot serve.
    pub rejected: BTreeMap<ClaimId, String>,
    /// The ResourceQuotas in namespaces that are not selected.
    pub obsolete: Vec<Arc<Value>>,
    /// The namespaces that record their grants, because no restore is expected to bring them a claim.
    pub settled: Vec<Arc<Value>>,
    /// The time until the next restored claim joins the queue, or a missing one leaves it.
    pub deferral: Option<Duration>,
    pub state: State,
    pub allocation: Allocation,
}

impl Plan {
    /// Returns the namespace of each new grant. A namespace keeps a grant that it uses, even if the claim was already deleted.
    pub fn gaining(&self) -> impl Iterator<Item = String> {
        let known: BTreeSet<_> = self.state.grants.iter().map(|grant| &grant.uid).collect();
        let grants = self.allocation.grants.iter();
        grants.filter(move |grant| !known.contains(&grant.uid)).map(|grant| grant.id.namespace.clone())
    }

    /// Returns whether a grant is new or has other amounts.
    pub fn changes_grants(&self) -> bool {
        let known: BTreeMap<_, _> = self.state.grants.iter().map(|grant| (&grant.id, &grant.amounts)).collect();
        self.allocation.grants.iter().any(|grant| known.get(&grant.id) != Some(&&grant.amounts))
    }
}

impl Snapshot {
    pub fn plan(&self, name: &str, pool: &Pool, grants: &[Grant]) -> Plan {
        let quotas = self.quotas.iter().map(|(namespace, quota)| (namespace.clone(), status::quota(quota))).collect();
        let (namespaces, prior_usage) = (self.namespaces.clone(), self.prior_usage.clone());
        let (grants, remaining_usage) = (grants.to_vec(), self.remaining_usage.clone());
        let mut state = State {
            namespaces,
            claims: Vec::new(),
            grants,
            quotas,
            prior_usage,
            remaining_usage,
            counts_uncovered: self.counts_uncovered,
        };
        let (mut rejected, mut deferrals) = (BTreeMap::new(), Vec::new());
        for claim in &self.claims {
            let id = ClaimId::of(claim);
            if let Some(delay) = deferral(claim, self.now).filter(|_| state.grants.iter().all(|it| it.id != id)) {
                rejected.insert(id, DEFERRED.to_owned());
                deferrals.push(delay);
                continue;
            }
            let is_selected = self.namespaces.contains(claim.namespace());
            match Claim::read(claim).and_then(|read| pool.accept(name, is_selected, &read).map(|()| read)) {
                Ok(claim) => state.claims.push(claim),
                Err(reason) => _ = rejected.insert(id, reason),
            }
        }
        let mut settled = Vec::new();
        for namespace in &self.cached {
            let mut expected = restores::expected(namespace, name, self.now);
            let is_selected = self.namespaces.contains(namespace.name());
            expected.retain(|(claim, _)| pool.accept(name, is_selected, claim).is_ok());
            let count = state.claims.len();
            for (claim, left) in expected {
                if !rejected.contains_key(&claim.id) && state.claims.iter().all(|it| it.id != claim.id) {
                    state.claims.push(claim);
                    deferrals.push(left);
                }
            }
            settled.extend((state.claims.len() == count).then(|| namespace.clone()));
        }
        let obsolete =
            self.quotas.values().filter(|quota| !self.namespaces.contains(quota.namespace())).cloned().collect();
        let deferral = deferrals.into_iter().min();
        Plan {
            claims: self.claims.clone(),
            rejected,
            obsolete,
            settled,
            deferral,
            allocation: allocate(pool, &state),
            state,
        }
    }
}
