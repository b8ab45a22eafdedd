//! Limits that several namespaces share, and [`custom`] quotas.
//!
//! Every such limit is a [`Budget`]. Admission reserves usage in the budget's [`ledger`] with a conditional write, so a limit
//! holds under parallel requests and across replicas. [`projection`] shows each namespace its share as a ResourceQuota.

pub mod batch;
pub mod custom;
pub mod ledger;
pub mod native;
pub mod pace;
pub mod projection;
pub mod reservation;
pub mod sources;
pub mod triggers;
pub mod usage;

use crate::api::amounts::Amounts;
use crate::api::ledger::Target;
use crate::api::matching::selects;
use crate::api::metadata::Field;
use crate::api::quota::{GlobalQuotaSpec, QuotaSpec};
use crate::api::{CUSTOM_QUOTAS, GLOBAL_CUSTOM_QUOTAS, GLOBAL_QUOTAS, GROUP, TENANTS, labels};
use crate::index::{TENANT_LABEL, Tenancy};
use crate::shared::custom_quotas::Compiled;
use client::Resource;
use kinds::read::Read;
use object::{Map, Value, map};
use runtime::internal::typed::{self, Raw};
use std::sync::Arc;

/// The index of GlobalResourceQuotas by the tenant that they are confined to, or the empty string.
pub const BY_TENANT: &str = "tenant";
/// Stands for all namespaces in the namespaces of a budget.
const ALL_NAMESPACES: &str = "*";

/// The field that declares a budget.
#[derive(Clone)]
pub enum Source {
    /// A GlobalResourceQuota.
    Global,
    /// An item of a Tenant's `resourceQuotas` with scope `Tenant`.
    Item(usize),
    /// A Tenant's annotation for `PLURAL.GROUP_VERSION`.
    Count(String),
    /// A Tenant's `namespaceOptions.quota`.
    Namespaces,
    /// A CustomQuota or GlobalCustomQuota.
    Custom(Arc<Compiled>),
}

/// A shared limit.
#[derive(Clone)]
pub struct Budget {
    pub source: Source,
    /// The quota or Tenant.
    pub owner: Arc<Value>,
    /// The owner's UID.
    uid: String,
    pub spec: QuotaSpec,
    /// The scopes of `spec` in the form of a ResourceQuota.
    scopes: Value,
    pub hard: Amounts,
}

impl Budget {
    fn new(source: Source, owner: &Arc<Value>, spec: QuotaSpec) -> Self {
        let scopes = map! { "spec" => typed::write(&spec.with_limits(&Amounts::new())) }.into();
        Budget {
            source,
            owner: owner.clone(),
            uid: owner.meta_str("uid").to_owned(),
            hard: spec.limits(),
            scopes,
            spec,
        }
    }

    /// Returns the budget of a GlobalResourceQuota that the API server has validated.
    pub fn global(quota: &Arc<Value>) -> Self {
        Budget::new(Source::Global, quota, GlobalQuotaSpec::of(quota).unwrap_or_default().quota)
    }

    /// Returns a budget that measures the resources that the `spec` of a ResourceQuota limits. It has no ledger.
    pub fn detached(spec: QuotaSpec) -> Self {
        Budget::new(Source::Global, &Arc::default(), spec)
    }

    /// Returns the budgets that a Tenant declares directly.
    pub fn of_tenant(tenant: &Arc<Value>) -> Vec<Self> {
        let count = |source, resource: &str, limit: &Value| {
            let hard = [(format!("count/{resource}"), Raw(limit.clone()))].into();
            Budget::new(source, tenant, QuotaSpec { hard, ..QuotaSpec::default() })
        };
        let items = items(tenant, false);
        let mut budgets: Vec<Self> = items.map(|(i, spec)| Budget::new(Source::Item(i), tenant, spec)).collect();
        for (key, limit) in Field::Annotations.of(tenant).iter() {
            if let Some((name, (resource, _))) =
                key.strip_prefix(labels::COUNT_QUOTA).and_then(|name| Some((name, name.split_once('_')?)))
            {
                budgets.push(count(Source::Count(name.to_owned()), resource.trim_end_matches('.'), limit));
            }
        }
        budgets.extend(
            tenant
                .at(&["spec", "namespaceOptions", "quota"])
                .map(|limit| count(Source::Namespaces, "namespaces", limit)),
        );
        budgets
    }

    /// Returns whether this is a Tenant's limit on its namespaces.
    pub fn counts_namespaces(&self) -> bool {
        matches!(self.source, Source::Namespaces)
    }

    /// Returns whether this is a CustomQuota or GlobalCustomQuota.
    pub fn is_custom(&self) -> bool {
        matches!(self.source, Source::Custom(_))
    }

    /// Returns the names of the namespaces that share the budget. A terminating one counts until it is gone.
    pub fn namespaces(&self, tenancy: &Tenancy) -> Vec<String> {
        let namespaces = match &self.source {
            Source::Custom(_) if custom::covers_all(&self.owner) => return vec![ALL_NAMESPACES.to_owned()],
            Source::Custom(_) if !self.owner.namespace().is_empty() => return vec![self.owner.namespace().to_owned()],
            Source::Global | Source::Custom(_) => {
                let mut all = confined_to(&self.owner)
                    .map_or_else(|| tenancy.every_namespace(), |tenant| tenancy.all_namespaces(tenant));
                all.retain(|namespace| covers(&self.owner, namespace));
                all
            }
            _ => tenancy.all_namespaces(self.owner.name()),
        };
        namespaces.iter().map(|namespace| namespace.name().to_owned()).collect()
    }

    /// Returns the field of the owner that declares the budget, for messages.
    pub fn field(&self) -> String {
        match &self.source {
            Source::Global => "spec.quota".to_owned(),
            Source::Item(i) => format!("spec.resourceQuotas.items[{i}]"),
            Source::Count(resource) => format!("metadata.annotations[{}{resource}]", labels::COUNT_QUOTA),
            Source::Namespaces => "spec.namespaceOptions.quota".to_owned(),
            Source::Custom(_) => "spec.sources".to_owned(),
        }
    }

    /// Returns the name of the ResourceQuotas that hold each namespace's share, if the budget has any.
    pub fn share_name(&self) -> Option<String> {
        match self.source {
            Source::Global => Some(format!("capsule-global-quota-{}", digest(self.owner.name(), 10))),
            Source::Item(i) => Some(format!("capsule-{}-{i}", self.owner.name())),
            Source::Count(_) | Source::Namespaces | Source::Custom(_) => None,
        }
    }

    /// Returns the `targetRef` of the ledger.
    fn target(&self) -> Target {
        let [kind, namespace, name] =
            [&*self.owner_resource().kind, self.owner.namespace(), self.owner.name()].map(str::to_owned);
        Target { api_group: GROUP.to_owned(), kind, namespace, name, uid: self.uid.clone() }
    }

    fn owner_resource(&self) -> Resource {
        match self.source {
            Source::Global => GLOBAL_QUOTAS,
            Source::Custom(_) if self.owner.namespace().is_empty() => GLOBAL_CUSTOM_QUOTAS,
            Source::Custom(_) => CUSTOM_QUOTAS,
            _ => TENANTS,
        }
    }

    /// Returns the namespace and the name of the ledger, given the manager's namespace.
    fn ledger_location<'s>(&'s self, manager: &'s str) -> (&'s str, String) {
        let (name, own) = (self.owner.name(), self.owner.namespace());
        let (prefix, part) = match &self.source {
            Source::Global => ("global-resource-quota", String::new()),
            Source::Item(i) => ("tenant-resource-quota", format!("/{i}")),
            Source::Count(resource) => ("tenant-object-count", format!("/{resource}")),
            Source::Namespaces => ("tenant-namespaces", String::new()),
            // The plain name may be that of a GlobalCustomQuota's ledger.
            Source::Custom(_) if own == manager => ("custom-quota", String::new()),
            Source::Custom(_) => return (if own.is_empty() { manager } else { own }, name.to_owned()),
        };
        (manager, format!("{prefix}-{}", digest(&format!("{name}/{}{part}", self.uid), 16)))
    }
}

/// Returns the GlobalResourceQuotas that may select a namespace.
pub fn candidates(quotas: &client::Cache, namespace: &Value) -> Vec<Arc<Value>> {
    candidates_of(quotas, namespace.label(TENANT_LABEL).unwrap_or_default())
}

/// Returns the GlobalResourceQuotas that may select the namespaces of a tenant, or for an empty name those of none.
pub fn candidates_of(quotas: &client::Cache, tenant: &str) -> Vec<Arc<Value>> {
    let tenant = Some(tenant).filter(|tenant| !tenant.is_empty());
    tenant.into_iter().chain([""]).flat_map(|tenant| quotas.indexed(BY_TENANT, tenant)).collect()
}

fn selectors(quota: &Value) -> &[Value] {
    quota.sub("spec").list("namespaceSelectors")
}

/// Returns whether a GlobalResourceQuota selects a namespace.
pub fn covers(quota: &Value, namespace: &Value) -> bool {
    selectors(quota).iter().any(|selector| selects(selector, namespace) == Ok(true))
}

/// Returns the tenant whose namespaces are the only ones that a GlobalResourceQuota can select.
pub fn confined_to(quota: &Value) -> Option<&str> {
    let [selector] = selectors(quota) else { return None };
    selector.str_at(&["matchLabels", TENANT_LABEL])
}

/// Returns the items of a Tenant's `resourceQuotas` if they have the scope `Namespace`, each with its path.
pub fn per_namespace(tenant: &Value) -> Vec<(String, Budget)> {
    items(tenant, true).map(|(i, spec)| (format!("spec.resourceQuotas.items[{i}]"), Budget::detached(spec))).collect()
}

/// Returns the items of a Tenant's `resourceQuotas` with their indexes, if their scope is as specified.
fn items(tenant: &Value, is_per_namespace: bool) -> impl Iterator<Item = (usize, QuotaSpec)> {
    let quotas = tenant.sub("spec").sub("resourceQuotas");
    let items = if (quotas.text("scope") == "Namespace") == is_per_namespace { quotas.list("items") } else { &[] };
    items.iter().map(QuotaSpec::stored).enumerate()
}

/// An entry of a Tenant's `rules[].quota`.
pub struct RuleQuota<'a> {
    pub name: &'a str,
    /// The entry's path, for messages.
    pub path: String,
    /// The name of the generated GlobalResourceQuota.
    pub object_name: String,
    /// The `spec` of the generated GlobalResourceQuota.
    pub spec: Value,
    /// Its field `quota`.
    pub quota: QuotaSpec,
}

/// Returns the quotas in a Tenant's rules.
pub fn of_rules(tenant: &Value) -> Vec<RuleQuota<'_>> {
    let mut quotas = Vec::new();
    for (i, rule) in tenant.sub("spec").list("rules").iter().enumerate() {
        for (j, entry) in rule.list("quota").iter().enumerate() {
            let (mut selector, mut quota, name) =
                (rule.members("namespaceSelector").clone(), entry.clone(), entry.text("name"));
            selector.object_entry("matchLabels").insert(TENANT_LABEL, tenant.name());
            quota.remove_at(&["name"]);
            let spec = map! { "namespaceSelectors" => vec![selector], "quota" => quota }.into();
            quotas.push(RuleQuota {
                name,
                path: format!("rules[{i}].quota[{j}]"),
                object_name: format!("{}-{name}", tenant.name()),
                spec,
                quota: QuotaSpec::stored(entry),
            });
        }
    }
    quotas
}

/// Adds the fields of a struct to a status.
pub fn extend_status(status: &mut Map, fields: &impl serde::Serialize) {
    if let Value::Object(fields) = typed::write(fields) {
        fields.into_iter().for_each(|(field, value)| _ = status.insert(field, value));
    }
}

/// Sets the `spec` of a generated ResourceQuota, and the labels by which capsule-proxy shows it to its namespace's tenant.
/// The webhooks skip generated objects, and so do not add them.
pub fn complete(quota: &mut Value, spec: &QuotaSpec, tenancy: &Tenancy) {
    quota.set_at(&["spec"], typed::write(spec));
    if let Some(tenant) = tenancy.tenant_of(quota.namespace()) {
        for label in labels::TENANT_LABELS {
            quota.set_at(&["metadata", "labels", label], tenant.as_str().into());
        }
    }
}

/// Returns the first bytes of a SHA-256 digest in hexadecimal.
pub fn digest(text: &str, bytes: usize) -> String {
    let digest = ring::digest::digest(&ring::digest::SHA256, text.as_bytes());
    digest.as_ref().iter().take(bytes).map(|byte| format!("{byte:02x}")).collect()
}
