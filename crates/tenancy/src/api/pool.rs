//! ResourcePools and ResourcePoolClaims, in Capsule's format.

use super::amounts::{self, Amounts, Entries};
use super::quota::{QuotaSpec, Totals};
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::Value;
use runtime::internal::typed::{self, Invalid, Raw};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The `spec` of a ResourcePool.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct PoolSpec {
    pub selectors: Vec<Raw>,
    pub quota: QuotaSpec,
    pub defaults: Entries,
    pub config: PoolConfig,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PoolConfig {
    pub defaults_zero: bool,
    pub ordered_queue: bool,
    pub delete_bound_resources: bool,
}

impl PoolSpec {
    pub fn of(pool: &Value) -> Result<Self, Invalid> {
        typed::read(pool.sub("spec"))
    }
}

/// The `status` of a ResourcePool, without its conditions.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct PoolStatus {
    pub namespaces: Vec<String>,
    pub namespace_count: i64,
    pub claim_count: i64,
    /// The grants, by namespace.
    pub claims: BTreeMap<String, Vec<StoredGrant>>,
    pub allocation: Totals,
    pub exhaustions: BTreeMap<String, StoredExhaustion>,
}

#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredGrant {
    pub name: String,
    pub namespace: String,
    pub uid: String,
    #[serde(with = "amounts::list")]
    pub claims: Amounts,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct StoredExhaustion {
    #[serde(with = "amounts::single")]
    pub available: Option<Quantity>,
    #[serde(with = "amounts::single")]
    pub requesting: Option<Quantity>,
}

impl PoolStatus {
    pub fn of(pool: &Value) -> Result<Self, Invalid> {
        typed::read(pool.sub("status"))
    }
}

/// The `spec` of a ResourcePoolClaim.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ClaimSpec {
    pub pool: String,
    pub claim: Entries,
}

impl ClaimSpec {
    pub fn of(claim: &Value) -> Result<Self, Invalid> {
        typed::read(claim.sub("spec"))
    }

    /// Parses the `spec` of a claim that the API server has validated.
    pub fn stored(claim: &Value) -> Self {
        ClaimSpec::of(claim).unwrap_or_default()
    }

    /// Returns the entries that are quantities.
    pub fn amounts(&self) -> Amounts {
        amounts::amounts(&self.claim)
    }
}

/// The `status` of a ResourcePoolClaim, without its conditions.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct ClaimStatus {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub pool: Option<PoolRef>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct PoolRef {
    pub name: String,
    pub uid: String,
}

impl ClaimStatus {
    pub fn of(claim: &Value) -> Result<Self, Invalid> {
        typed::read(claim.sub("status"))
    }
}
