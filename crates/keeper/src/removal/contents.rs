//! Reads the data that the deletion of a Namespace, a Tenant, a CRD or a StatefulSet would take with it.

use client::resources::{CONFIG_MAPS, NAMESPACES, PERSISTENT_VOLUME_CLAIMS, SECRETS};
use client::{Client, Error, ListParams, Resource};
use object::Value;
use runtime::internal::for_each_served;
use runtime::status::is_deleted;

use super::Contents;
use super::links::{CLAIM, Volume};
use crate::identity::ObjectKey;
use crate::names::MANAGED_BY;
use crate::prune::{APPLICATION_NAME, CRD, NAMESPACE, Rules, TENANT, deletes_claims, is_marked, is_parent, kind_of};

const APPLICATIONS: Resource = Resource::known("core.oam.dev", "v1beta1", "applications", "Application", true);
const TENANT_RESOURCES: Resource = Resource::known(TENANT.0, "v1beta2", "tenantresources", "TenantResource", true);
const TENANT_LABEL: &str = "capsule.clastix.io/tenant";
/// The number of objects in one response.
const PAGE: u32 = 500;

type IsOwn<'a> = &'a (dyn Fn(&ObjectKey) -> bool + Sync);

/// Returns whether an object is a Namespace, a Tenant or a CRD, which other objects cannot exist without.
pub fn is_container(key: &ObjectKey) -> bool {
    matches!(kind_of(key), NAMESPACE | TENANT | CRD)
}

/// Returns whether deleting an object can delete the data of others.
pub fn has_contents(key: &ObjectKey, object: &Value) -> bool {
    is_container(key) || deletes_claims(key, object)
}

/// Returns whether deleting an object in a given state would also delete the `other` one.
pub(crate) fn contains(key: &ObjectKey, object: &Value, other: &ObjectKey) -> bool {
    match kind_of(key) {
        NAMESPACE => other.namespace == key.name,
        CRD => {
            key.name.split_once('.').is_some_and(|(_, group)| other.group == group)
                && object.str_at(&["spec", "names", "kind"]).is_none_or(|kind| other.kind == kind)
        }
        _ => {
            deletes_claims(key, object)
                && (kind_of(other), &other.namespace) == (CLAIM, &key.namespace)
                && Volume::StatefulSet(key.name.clone()).includes(&other.name)
        }
    }
}

/// Lists the data in a Namespace or in those of a Tenant, the instances of a CRD, or the claims of a StatefulSet. `is_own` selects the objects whose
/// removal the parent decides itself. Resources that the client is forbidden to list count as [`Contents::Unmanaged`],
/// so that a user can still approve the deletion.
///
/// # Errors
///
/// A request fails in another way.
pub async fn read_contents(
    client: &Client,
    key: &ObjectKey,
    live: &Value,
    rules: &Rules,
    is_own: IsOwn<'_>,
) -> Result<Contents, Error> {
    let read = async {
        match kind_of(key) {
            NAMESPACE => in_namespaces(client, &[key.name.to_string()], rules, is_own).await,
            TENANT => in_namespaces(client, &dependent_namespaces(client, key, live).await?, rules, is_own).await,
            CRD => instances(client, live, is_own).await,
            _ if deletes_claims(key, live) => {
                let is_inside = |claim: &ObjectKey, _: &Value| contains(key, live, claim);
                let claims = classify(client, &PERSISTENT_VOLUME_CLAIMS, &key.namespace, &is_inside, is_own).await?;
                // The claims that no parent manages are the StatefulSet's own.
                Ok(if claims == Contents::Unmanaged { Contents::Nothing } else { claims })
            }
            _ => Ok(Contents::Nothing),
        }
    };
    match Box::pin(read).await {
        Err(error) if error.is_forbidden() => Ok(Contents::Unmanaged),
        contents => contents,
    }
}

/// Returns the namespaces that are deleted with an object, if it is a Tenant.
///
/// # Errors
///
/// They cannot be listed.
pub async fn dependent_namespaces(client: &Client, key: &ObjectKey, live: &Value) -> Result<Vec<String>, Error> {
    let mut names = Vec::new();
    if kind_of(key) == TENANT {
        let params = ListParams { label_selector: format!("{TENANT_LABEL}={}", key.name), ..metadata() };
        let note = |namespace: Value| {
            let owners = namespace.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
            let is_dependent = owners.iter().any(|owner| owner.str_at(&["uid"]) == Some(live.meta_str("uid")));
            names.extend(is_dependent.then(|| namespace.name().to_owned()));
        };
        for_each_served(&client.api(&NAMESPACES), "", params, note).await?;
    }
    Ok(names)
}

/// Reads the data in some namespaces, and their Applications and replications, whose data may be elsewhere.
async fn in_namespaces(client: &Client, names: &[String], rules: &Rules, is_own: IsOwn<'_>) -> Result<Contents, Error> {
    let (resources, mut contents) = (data_resources(client, rules).await?, Contents::Nothing);
    let is_data = |key: &ObjectKey, object: &Value| rules.is_data(key, object);
    let has_data = |key: &ObjectKey, object: &Value| rules.has_applied_data(key, object);
    for name in names {
        for resource in &resources {
            contents = contents.max(classify(client, resource, name, &is_data, is_own).await?);
        }
        contents = contents.max(classify(client, &APPLICATIONS, name, &|_, _| true, is_own).await?);
        contents = contents.max(classify(client, &TENANT_RESOURCES, name, &has_data, is_own).await?);
    }
    Ok(contents)
}

/// Returns the namespaced resources that can have data. The data of a StatefulSet is in its claims.
async fn data_resources(client: &Client, rules: &Rules) -> Result<Vec<Resource>, Error> {
    let mut all = vec![PERSISTENT_VOLUME_CLAIMS, SECRETS, CONFIG_MAPS];
    for listed in &rules.data_kinds {
        let (kind, groups) = match listed.split_once('.') {
            Some((kind, group)) => (kind, vec![group.to_owned()]),
            None => {
                let served = client.get_path("/apis").await?;
                let groups = served.get("groups").and_then(Value::as_array).unwrap_or_default().iter();
                (listed.as_str(), groups.filter_map(|it| it.str_at(&["name"])).chain([""]).map(str::to_owned).collect())
            }
        };
        for group in groups {
            all.extend(client.preferred_resource(&group, kind).await?.filter(|resource| resource.namespaced));
        }
    }
    Ok(all)
}

async fn instances(client: &Client, crd: &Value, is_own: IsOwn<'_>) -> Result<Contents, Error> {
    let group = crd.str_at(&["spec", "group"]).unwrap_or_default();
    let kind = crd.str_at(&["spec", "names", "kind"]).unwrap_or_default();
    match client.preferred_resource(group, kind).await? {
        Some(resource) => classify(client, &resource, "", &|_, _| true, is_own).await,
        // A CRD that no longer serves any version can still have stored instances.
        None => match crd.at(&["status", "storedVersions"]).and_then(Value::as_array).unwrap_or_default() {
            [] => Ok(Contents::Nothing),
            _ => Ok(Contents::Unmanaged),
        },
    }
}

/// Returns who manages the objects of one kind that `counts` selects, other than those that the parent itself removes.
async fn classify(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    counts: &(dyn Fn(&ObjectKey, &Value) -> bool + Sync),
    is_own: IsOwn<'_>,
) -> Result<Contents, Error> {
    let mut contents = Contents::Nothing;
    let note = |object: Value| {
        let key = ObjectKey {
            group: resource.group.as_ref().into(),
            kind: resource.kind.as_ref().into(),
            namespace: object.namespace().into(),
            name: object.name().into(),
        };
        if is_deleted(&object) || !counts(&key, &object) {
            return;
        }
        if is_marked(&object) && !is_parent(&key) {
            contents = Contents::Staying;
        } else if !is_own(&key) {
            // An operator may copy the labels of an Application's object to the objects that it derives from it.
            let is_derived = object.at(&["metadata", "ownerReferences"]).is_some();
            let is_managed =
                object.label(MANAGED_BY).is_some() || object.label(APPLICATION_NAME).is_some() && !is_derived;
            contents = contents.max(if is_managed { Contents::Managed } else { Contents::Unmanaged });
        }
    };
    // Only the status of a replication shows whether it has data.
    let params = ListParams { metadata_only: *resource != TENANT_RESOURCES, ..metadata() };
    for_each_served(&client.api(resource), namespace, params, note).await?;
    Ok(contents)
}

pub(super) fn metadata() -> ListParams {
    ListParams { metadata_only: true, limit: PAGE, ..ListParams::default() }
}
