//! A Tenant's `rules`.

use super::matching::{Matcher, Selector};
use super::metadata::{Field, Metadata, entries};
use super::subject::Subject;
use super::tenant::Binding;
use kinds::read::{Read, list_mut};
use object::Value;
use object::internal::wildcard;
use runtime::internal::typed::{self, Invalid, Raw};
use serde::Deserialize;
use std::collections::BTreeMap;

/// A group, a version and a kind.
pub type GroupVersionKind<'a> = (&'a str, &'a str, &'a str);
/// The kind Namespace.
pub const NAMESPACE: GroupVersionKind<'static> = ("", "v1", "Namespace");

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Rule {
    pub namespace_selector: Selector,
    pub audience: Vec<Subject>,
    pub enforce: Option<Enforce>,
    pub permissions: Permissions,
    pub quota: Vec<Raw>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Permissions {
    pub bindings: Vec<Binding>,
    pub promotions: Vec<Promotion>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Promotion {
    pub cluster_roles: Vec<String>,
    pub selector: Selector,
}

/// A rule whose templates are rendered for one namespace.
#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Rendered {
    pub audience: Vec<Subject>,
    pub enforce: Enforce,
    /// The rule in the form of a RuleStatus's `spec`.
    #[serde(skip)]
    pub source: Value,
}

impl Rendered {
    pub fn read(source: Value) -> Result<Self, Invalid> {
        let parsed: Rendered = typed::read(&source)?;
        Ok(Rendered { source, ..parsed })
    }

    /// Returns the rules that a RuleStatus reports as applied.
    pub fn published(rule_status: &Value) -> Result<Vec<Self>, Invalid> {
        rule_status.sub("status").list("rules").iter().cloned().map(Rendered::read).collect()
    }

    /// Returns the rule in the form of a RuleStatus's `status.rules`, where `apiGroups` is explicit.
    pub fn to_status(&self) -> Value {
        let mut status = self.source.clone();
        let listed = status.get_mut("enforce").map(|enforce| list_mut(enforce, "metadata")).unwrap_or_default();
        for (entry, rule) in listed.iter_mut().zip(&self.enforce.metadata) {
            entry.set_at(&["apiGroups"], rule.groups().into());
        }
        status
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Enforce {
    pub action: Action,
    pub workloads: Workloads,
    pub services: Services,
    pub ingress: Ingress,
    pub metadata: Vec<MetadataRule>,
}

#[derive(Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Action {
    Allow,
    #[default]
    Deny,
    Audit,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Workloads {
    pub targets: Vec<String>,
    pub registries: Vec<Matcher>,
    pub qos_classes: Vec<String>,
    pub schedulers: Vec<Matcher>,
    pub resources: Option<Resources>,
}

impl Enforce {
    /// Returns `workloads` if they apply to a target such as `pod/containers`.
    pub fn workloads_for(&self, target: &str) -> Option<&Workloads> {
        Some(&self.workloads).filter(|it| it.targets.is_empty() || it.targets.iter().any(|entry| entry == target))
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Resources {
    pub requests: BTreeMap<String, ResourcePolicy>,
    pub limits: BTreeMap<String, ResourcePolicy>,
}

#[derive(Deserialize)]
pub struct ResourcePolicy {
    pub policy: Policy,
    /// A quantity.
    #[serde(default)]
    pub value: Raw,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
pub enum Policy {
    Preserve,
    Default,
    Remove,
    MatchRequest,
    Ratio,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Services {
    pub types: Vec<String>,
    pub load_balancers: LoadBalancers,
    pub external_names: ExternalNames,
    pub node_ports: NodePorts,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct LoadBalancers {
    pub cidrs: Vec<String>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct ExternalNames {
    pub hostnames: Vec<Matcher>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct NodePorts {
    pub ports: Vec<PortRange>,
}

#[derive(Deserialize)]
pub struct PortRange {
    pub from: i64,
    pub to: i64,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct Ingress {
    pub types: Vec<String>,
    pub hostnames: Vec<Matcher>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct MetadataRule {
    api_groups: Vec<String>,
    pub kinds: Vec<String>,
    pub labels: Option<BTreeMap<String, KeyRule>>,
    pub annotations: Option<BTreeMap<String, KeyRule>>,
}

#[derive(Default, Deserialize)]
#[serde(default)]
pub struct KeyRule {
    pub values: Vec<Matcher>,
    pub required: bool,
    pub default: Option<String>,
    pub managed: Option<String>,
}

impl MetadataRule {
    pub fn entries(&self) -> impl Iterator<Item = (Field, &str, &KeyRule)> {
        static NONE: BTreeMap<String, KeyRule> = BTreeMap::new();
        entries(self.labels.as_ref().unwrap_or(&NONE), self.annotations.as_ref().unwrap_or(&NONE))
    }

    /// Returns `apiGroups`, with `v1` for the core group.
    pub fn groups(&self) -> Vec<&str> {
        let mut groups = Vec::new();
        for group in self.api_groups.iter().map(|group| if group.trim().is_empty() { "v1" } else { group.trim() }) {
            if !groups.contains(&group) {
                groups.push(group);
            }
        }
        if groups.is_empty() { vec!["v1"] } else { groups }
    }

    /// Returns whether the rule applies to a kind.
    pub fn targets(&self, kind: GroupVersionKind<'_>) -> bool {
        self.groups().iter().any(|group| self.kinds.iter().any(|name| targets(group, name.trim(), kind)))
    }
}

/// Returns whether an entry of `apiGroups` and one of `kinds` match a kind. Wildcards do not match Namespace.
pub fn targets(api_group: &str, pattern: &str, (group, version, kind): GroupVersionKind<'_>) -> bool {
    let is_kind =
        if group.is_empty() && kind == NAMESPACE.2 { pattern == kind } else { wildcard::matches(pattern, kind) };
    is_kind
        && match api_group {
            "v1" => group.is_empty(),
            _ if api_group.contains('/') => {
                !group.is_empty() && wildcard::matches(api_group, &format!("{group}/{version}"))
            }
            _ => wildcard::matches(api_group, group),
        }
}

/// Returns the `managed` values that rules specify for a kind.
pub fn managed<'a>(rules: impl IntoIterator<Item = &'a Rendered>, kind: GroupVersionKind<'_>) -> Metadata {
    values(rules, kind, |policy| &policy.managed)
}

/// Returns the `default` values that rules specify for a kind.
pub fn defaults<'a>(rules: impl IntoIterator<Item = &'a Rendered>, kind: GroupVersionKind<'_>) -> Metadata {
    values(rules, kind, |policy| &policy.default)
}

fn values<'a>(
    rules: impl IntoIterator<Item = &'a Rendered>,
    kind: GroupVersionKind<'_>,
    value: fn(&KeyRule) -> &Option<String>,
) -> Metadata {
    let mut metadata = Metadata::default();
    for rule in rules.into_iter().flat_map(|rule| &rule.enforce.metadata).filter(|rule| rule.targets(kind)) {
        for (field, key, policy) in rule.entries() {
            value(policy).iter().for_each(|value| metadata.insert(field, key, value));
        }
    }
    metadata
}
