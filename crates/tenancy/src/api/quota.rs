//! GlobalResourceQuotas and ResourceQuotas.

use super::amounts::{self, Amounts, Entries};
use kinds::read::Read;
use object::Value;
use runtime::internal::typed::{self, Invalid, Raw};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// The `spec` of a ResourceQuota, which Tenants, GlobalResourceQuotas and ResourcePools embed.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct QuotaSpec {
    #[serde(skip_serializing_if = "Entries::is_empty")]
    pub hard: Entries,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub scopes: Vec<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scope_selector: Option<ScopeSelector>,
}

#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct ScopeSelector {
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub match_expressions: Vec<Raw>,
}

impl QuotaSpec {
    /// Parses a `spec` that the API server has validated.
    pub fn stored(spec: &Value) -> Self {
        typed::read(spec).unwrap_or_default()
    }

    /// Returns the entries of `hard` that are quantities.
    pub fn limits(&self) -> Amounts {
        amounts::amounts(&self.hard)
    }

    /// Returns a `spec` with the same scopes and other limits.
    pub fn with_limits(&self, limits: &Amounts) -> Self {
        let hard = amounts::entries(&amounts::exact(limits));
        QuotaSpec { hard, scopes: self.scopes.clone(), scope_selector: self.scope_selector.clone() }
    }

    /// Returns the requirements of `scopeSelector`.
    pub fn scope_requirements(&self) -> &[Raw] {
        self.scope_selector.as_ref().map_or(&[], |selector| &selector.match_expressions)
    }
}

/// A ResourceQuota.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct ResourceQuota {
    pub spec: QuotaSpec,
    pub status: QuotaStatus,
}

/// The limits that the API server enforces, and the usage that it has counted.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub struct QuotaStatus {
    #[serde(with = "amounts::list")]
    pub hard: Amounts,
    #[serde(with = "amounts::list")]
    pub used: Amounts,
}

impl ResourceQuota {
    /// Parses an object that the API server has validated.
    pub fn stored(object: &Value) -> Self {
        typed::read(object).unwrap_or_default()
    }
}

/// The `spec` of a GlobalResourceQuota.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct GlobalQuotaSpec {
    pub namespace_selectors: Vec<Raw>,
    pub quota: QuotaSpec,
}

impl GlobalQuotaSpec {
    pub fn of(quota: &Value) -> Result<Self, Invalid> {
        typed::read(quota.sub("spec"))
    }
}

/// The `status` of a GlobalResourceQuota, without its conditions.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct GlobalQuotaStatus {
    pub namespaces: Vec<String>,
    pub namespace_count: i64,
    pub total: Totals,
    pub namespace_usage: BTreeMap<String, NamespaceUsage>,
}

impl GlobalQuotaStatus {
    pub fn of(quota: &Value) -> Result<Self, Invalid> {
        typed::read(quota.sub("status"))
    }
}

/// The capacity of a quota or a pool, and how much of it is taken.
#[derive(Debug, Default, PartialEq, Serialize, Deserialize)]
#[serde(default)]
pub struct Totals {
    #[serde(with = "amounts::list")]
    pub hard: Amounts,
    #[serde(with = "amounts::list")]
    pub used: Amounts,
    #[serde(with = "amounts::list")]
    pub available: Amounts,
}

#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct NamespaceUsage {
    #[serde(with = "amounts::list")]
    pub used: Amounts,
}

#[cfg(test)]
mod tests {
    use super::super::custom_quota::{Declaration, Status};
    use super::super::pool::{ClaimSpec, ClaimStatus, PoolSpec, PoolStatus};
    use super::super::trust::RecordSpec;
    use super::*;

    type Compare = fn(&Value) -> Vec<String>;

    #[test]
    fn the_structs_of_limits_and_trust_records_match_their_crds() {
        // `runtime::status` maintains these two fields.
        const COMMON: &[&str] = &["conditions is not read", "observedGeneration is not read"];
        const LOCAL: &[&str] = &[COMMON[0], "namespaces is not in the schema", COMMON[1]];
        let cases: [(&str, &str, Compare, &[&str]); 11] = [
            ("globalresourcequotas", "spec", typed::compare::<GlobalQuotaSpec>, &[]),
            ("globalresourcequotas", "status", typed::compare::<GlobalQuotaStatus>, COMMON),
            ("globalcustomquotas", "spec", typed::compare::<Declaration>, &[]),
            ("globalcustomquotas", "status", typed::compare::<Status>, COMMON),
            ("customquotas", "spec", typed::compare::<Declaration>, &["namespaceSelectors is not in the schema"]),
            ("customquotas", "status", typed::compare::<Status>, LOCAL),
            ("resourcepools", "spec", typed::compare::<PoolSpec>, &[]),
            ("resourcepools", "status", typed::compare::<PoolStatus>, COMMON),
            ("resourcepoolclaims", "spec", typed::compare::<ClaimSpec>, &[]),
            ("resourcepoolclaims", "status", typed::compare::<ClaimStatus>, COMMON),
            ("trustrecords", "spec", typed::compare::<RecordSpec>, &[]),
        ];
        let definitions = super::super::definitions().unwrap();
        for (plural, part, compare, expected) in cases {
            let crd = definitions.iter().find(|crd| crd.name().starts_with(&format!("{plural}."))).unwrap();
            let schema = crd.sub("spec").list("versions")[0].at(&["schema", "openAPIV3Schema", "properties", part]);
            assert_eq!(compare(schema.unwrap()), expected, "{plural} {part}");
        }
    }
}
