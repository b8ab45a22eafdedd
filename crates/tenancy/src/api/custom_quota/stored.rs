//! The stored form of a CustomQuota or GlobalCustomQuota.

use crate::api::amounts;
use kinds::quantity::Quantity;
use kinds::read::Read;
use object::Value;
use runtime::internal::typed::{self, Invalid, Raw};
use serde::{Deserialize, Serialize};

/// A `spec` whose expressions are not compiled.
#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Declaration {
    #[serde(with = "amounts::single")]
    pub limit: Option<Quantity>,
    pub namespace_selectors: Vec<Raw>,
    pub scope_selectors: Vec<Raw>,
    pub sources: Vec<DeclaredSource>,
    pub options: Options,
}

#[derive(Clone, Debug, Default, PartialEq, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct DeclaredSource {
    pub api_version: String,
    pub kind: String,
    pub op: String,
    pub path: String,
    pub cel: String,
    pub selectors: Vec<Raw>,
}

#[derive(Debug, Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Options {
    pub emit_metric_per_claim_usage: bool,
}

impl Declaration {
    pub fn of(quota: &Value) -> Result<Self, Invalid> {
        typed::read(quota.sub("spec"))
    }
}

/// A `status` without its conditions.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Status {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub usage: Option<Total>,
    pub claims: Vec<CountedObject>,
    pub targets: Vec<Target>,
    /// Only a GlobalCustomQuota has this field.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespaces: Option<Vec<String>>,
}

impl Status {
    /// A status only reports, so a malformed one counts as empty.
    pub fn of(quota: &Value) -> Self {
        typed::read(quota.sub("status")).unwrap_or_default()
    }
}

/// `status.usage`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Total {
    #[serde(with = "amounts::single", skip_serializing_if = "Option::is_none")]
    pub used: Option<Quantity>,
    #[serde(with = "amounts::single", skip_serializing_if = "Option::is_none")]
    pub available: Option<Quantity>,
}

impl Total {
    /// Parses this part of a quota alone, which is much smaller than its claims.
    pub fn of(quota: &Value) -> Self {
        typed::read(quota.sub("status").sub("usage")).unwrap_or_default()
    }
}

/// An item of `status.claims`.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct CountedObject {
    pub group: String,
    pub version: String,
    pub kind: String,
    pub namespace: String,
    pub name: String,
    pub uid: String,
    #[serde(with = "amounts::single", skip_serializing_if = "Option::is_none")]
    pub usage: Option<Quantity>,
}

/// A source with its resolved kind.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct Target {
    pub group: String,
    pub version: String,
    pub kind: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub op: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub path: String,
    #[serde(skip_serializing_if = "String::is_empty")]
    pub cel: String,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub selectors: Vec<Raw>,
    /// `namespace` if the kind is served and namespaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub scope: Option<String>,
}
