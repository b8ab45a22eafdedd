//! The kinds of `capsule.clastix.io/v1beta2`, and the definitions that make a server serve them.

pub(crate) mod amounts;
pub(crate) mod configuration;
pub(crate) mod custom_quota;
pub(crate) mod discovery;
pub(crate) mod inherited;
pub(crate) mod labels;
pub(crate) mod ledger;
pub(crate) mod matching;
pub(crate) mod metadata;
mod migration;
pub(crate) mod objects;
pub(crate) mod permit;
pub(crate) mod pool;
pub(crate) mod quota;
pub(crate) mod replication;
pub(crate) mod resources;
pub(crate) mod rule;
pub(crate) mod subject;
pub(crate) mod tenant;
pub(crate) mod trust;
pub(crate) mod unenforced;

use client::{Client, Error, Resource};
use object::Value;
use runtime::crds;

/// The group of all kinds.
pub const GROUP: &str = "capsule.clastix.io";

/// Tenants.
pub const TENANTS: Resource = known("tenants", "Tenant", false);
/// Resources of one tenant.
pub const TENANT_RESOURCES: Resource = known("tenantresources", "TenantResource", true);
/// Resources of many tenants.
pub const GLOBAL_TENANT_RESOURCES: Resource = known("globaltenantresources", "GlobalTenantResource", false);
/// Permits.
pub const PERMITS: Resource = known("resourcepermits", "ResourcePermit", true);
/// Templates of permits in one namespace.
pub const PERMIT_TEMPLATES: Resource = known("resourcepermittemplates", "ResourcePermitTemplate", true);
/// Templates of permits everywhere.
pub const GLOBAL_PERMIT_TEMPLATES: Resource =
    known("globalresourcepermittemplates", "GlobalResourcePermitTemplate", false);
/// The configuration, an object called `default`.
pub const CONFIGURATIONS: Resource = known("capsuleconfigurations", "CapsuleConfiguration", false);

/// TenantOwners.
pub const TENANT_OWNERS: Resource = known("tenantowners", "TenantOwner", false);
/// GlobalResourceQuotas.
pub const GLOBAL_QUOTAS: Resource = known("globalresourcequotas", "GlobalResourceQuota", false);
/// RuleStatuses.
pub const RULE_STATUSES: Resource = known("rulestatuses", "RuleStatus", true);
/// QuantityLedgers.
pub const LEDGERS: Resource = known("quantityledgers", "QuantityLedger", true);

/// CustomQuotas.
pub(crate) const CUSTOM_QUOTAS: Resource = known("customquotas", "CustomQuota", true);
/// GlobalCustomQuotas.
pub(crate) const GLOBAL_CUSTOM_QUOTAS: Resource = known("globalcustomquotas", "GlobalCustomQuota", false);
/// ResourcePools.
pub(crate) const POOLS: Resource = known("resourcepools", "ResourcePool", false);
/// ResourcePoolClaims.
pub(crate) const POOL_CLAIMS: Resource = known("resourcepoolclaims", "ResourcePoolClaim", true);

/// The name of the CRD of Tenants.
pub(crate) const TENANTS_CRD: &str = "tenants.capsule.clastix.io";

/// The resources that are newer than the permissions of some installations. The manager runs without them.
const OPTIONAL: &[&str] =
    &["resourcepools", "resourcepoolclaims", "customquotas", "globalcustomquotas", "trustrecords"];

/// The pages in which large inventories continue.
pub(crate) const INVENTORY_PAGES: Resource =
    Resource::known("tenancy.stanchion.dev", "v1", "inventorypages", "InventoryPage", false);

/// The records of the objects that may act with the manager's permissions.
pub(crate) const TRUST_RECORDS: Resource =
    Resource::known("tenancy.stanchion.dev", "v1", "trustrecords", "TrustRecord", false);

const fn known(plural: &'static str, kind: &'static str, namespaced: bool) -> Resource {
    Resource::known(GROUP, "v1beta2", plural, kind, namespaced)
}

/// The CustomResourceDefinitions of all kinds.
///
/// # Errors
///
/// None, unless the file that comes with the program is broken.
pub fn definitions() -> Result<Vec<Value>, String> {
    let mut all = crds::parse(include_bytes!("tenant_crds.yaml"))?;
    all.extend(crds::parse(include_bytes!("crds.yaml"))?);
    Ok(all)
}

/// Installs the CRDs and waits until they are served. A CRD that came from elsewhere only gains the fields that it lacks.
///
/// # Errors
///
/// The server rejects a CRD.
pub async fn install(client: &Client) -> Result<(), Error> {
    let is_optional = |crd: &Value| crd.name().split_once('.').is_some_and(|(plural, _)| OPTIONAL.contains(&plural));
    let (optional, mut required): (Vec<_>, Vec<_>) =
        definitions().map_err(Error::Content)?.into_iter().partition(is_optional);
    // A new installation protects its limits, and any other keeps its setting.
    let live = client.api(&client::resources::CUSTOM_RESOURCE_DEFINITIONS).find("", TENANTS_CRD).await?;
    let setting = live.as_ref().map_or(Some("true"), |live| live.annotation(labels::PROTECT_LIMITS));
    if let Some((crd, setting)) = required.iter_mut().find(|crd| crd.name() == TENANTS_CRD).zip(setting) {
        crd.set_at(&["metadata", "annotations", labels::PROTECT_LIMITS], setting.into());
    }
    install_all(client, &required).await?;
    match install_all(client, &optional).await {
        Err(error) if error.is_forbidden() => {
            tracing::warn!(%error, "failed to install the CRDs of resource pools, custom quotas and trust records; continuing without them");
            Ok(())
        }
        installed => installed,
    }
}

async fn install_all(client: &Client, definitions: &[Value]) -> Result<(), Error> {
    for inherited in migration::prepare(client, definitions).await? {
        inherited::extend(client, inherited).await?;
    }
    crds::install(client, definitions).await
}

/// The field manager for the manager's own objects and those of tenants.
pub const MANAGER: &str = "projectcapsule.dev/controller";
