//! Reads the data that the deletion of a Namespace, a Tenant or a CRD would take with it.

use client::resources::{NAMESPACES, PERSISTENT_VOLUME_CLAIMS, SECRETS};
use client::{Client, Error, ListParams, Resource};
use object::Value;
use runtime::internal::for_each_served;
use runtime::status::is_deleted;

use super::Contents;
use crate::identity::ObjectKey;
use crate::names::MANAGED_BY;
use crate::prune::{APPLICATION_NAME, CRD, NAMESPACE, TENANT, is_generated, kind_of};

const APPLICATIONS: Resource = Resource::known("core.oam.dev", "v1beta1", "applications", "Application", true);
const TENANT_LABEL: &str = "capsule.clastix.io/tenant";
/// The number of objects in one response.
const PAGE: u32 = 500;

type IsOwn<'a> = &'a (dyn Fn(&ObjectKey) -> bool + Sync);

/// Returns whether deleting an object deletes others: whether it is a Namespace, a Tenant or a CRD.
pub fn is_container(key: &ObjectKey) -> bool {
    matches!(kind_of(key), NAMESPACE | TENANT | CRD)
}

/// Returns whether deleting an object in a given state would also delete the `other` one.
pub(crate) fn contains(key: &ObjectKey, object: &Value, other: &ObjectKey) -> bool {
    match kind_of(key) {
        NAMESPACE => other.namespace == key.name,
        CRD => {
            key.name.split_once('.').is_some_and(|(_, group)| other.group == group)
                && object.str_at(&["spec", "names", "kind"]).is_none_or(|kind| other.kind == kind)
        }
        _ => false,
    }
}

/// Lists the data in a Namespace or in those of a Tenant, or the instances of a CRD. `is_own` selects the objects whose removal
/// the parent decides itself. What the client is forbidden to list counts as [`Contents::Unmanaged`], so that a user can still
/// approve the deletion.
///
/// # Errors
///
/// A request fails in another way.
pub async fn read_contents(
    client: &Client,
    key: &ObjectKey,
    live: &Value,
    is_own: IsOwn<'_>,
) -> Result<Contents, Error> {
    let read = async {
        match kind_of(key) {
            NAMESPACE => in_namespace(client, &key.name, is_own).await,
            TENANT => in_tenant(client, live, is_own).await,
            CRD => instances(client, live, is_own).await,
            _ => Ok(Contents::Nothing),
        }
    };
    match Box::pin(read).await {
        Err(error) if error.is_forbidden() => Ok(Contents::Unmanaged),
        contents => contents,
    }
}

/// Reads the namespaces that are deleted with a Tenant.
async fn in_tenant(client: &Client, tenant: &Value, is_own: IsOwn<'_>) -> Result<Contents, Error> {
    let params = ListParams { label_selector: format!("{TENANT_LABEL}={}", tenant.name()), ..metadata() };
    let (mut names, mut contents) = (Vec::new(), Contents::Nothing);
    for_each_served(&client.api(&NAMESPACES), "", params, |namespace: Value| {
        let owners = namespace.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
        let is_dependent = owners.iter().any(|owner| owner.str_at(&["uid"]) == Some(tenant.meta_str("uid")));
        names.extend(is_dependent.then(|| namespace.name().to_owned()));
    })
    .await?;
    for name in names {
        contents = contents.max(in_namespace(client, &name, is_own).await?);
    }
    Ok(contents)
}

/// Reads the claims, the generated Secrets, and the Applications, whose data may be anywhere.
async fn in_namespace(client: &Client, name: &str, is_own: IsOwn<'_>) -> Result<Contents, Error> {
    let claims = classify(client, &PERSISTENT_VOLUME_CLAIMS, name, &|key, _| !is_own(key)).await?;
    let secrets = classify(client, &SECRETS, name, &|key, secret| is_generated(key, secret) && !is_own(key)).await?;
    Ok(claims.max(secrets).max(classify(client, &APPLICATIONS, name, &|key, _| !is_own(key)).await?))
}

async fn instances(client: &Client, crd: &Value, is_own: IsOwn<'_>) -> Result<Contents, Error> {
    let group = crd.str_at(&["spec", "group"]).unwrap_or_default();
    let kind = crd.str_at(&["spec", "names", "kind"]).unwrap_or_default();
    match client.preferred_resource(group, kind).await? {
        Some(resource) => classify(client, &resource, "", &|key, _| !is_own(key)).await,
        // A CRD that no longer serves any version can still have stored instances.
        None => match crd.at(&["status", "storedVersions"]).and_then(Value::as_array).unwrap_or_default() {
            [] => Ok(Contents::Nothing),
            _ => Ok(Contents::Unmanaged),
        },
    }
}

/// Returns who manages the objects of one kind that `counts` selects.
async fn classify(
    client: &Client,
    resource: &Resource,
    namespace: &str,
    counts: &(dyn Fn(&ObjectKey, &Value) -> bool + Sync),
) -> Result<Contents, Error> {
    let mut contents = Contents::Nothing;
    let note = |object: Value| {
        let key = ObjectKey {
            group: resource.group.as_ref().into(),
            kind: resource.kind.as_ref().into(),
            namespace: object.namespace().into(),
            name: object.name().into(),
        };
        if !is_deleted(&object) && counts(&key, &object) {
            // An operator may copy the labels of an Application's object to the objects that it derives from it.
            let is_derived = object.at(&["metadata", "ownerReferences"]).is_some();
            let is_managed =
                object.label(MANAGED_BY).is_some() || object.label(APPLICATION_NAME).is_some() && !is_derived;
            contents = contents.max(if is_managed { Contents::Managed } else { Contents::Unmanaged });
        }
    };
    for_each_served(&client.api(resource), namespace, metadata(), note).await?;
    Ok(contents)
}

pub(super) fn metadata() -> ListParams {
    ListParams { metadata_only: true, limit: PAGE, ..ListParams::default() }
}
