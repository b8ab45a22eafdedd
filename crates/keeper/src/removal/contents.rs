//! Reads the data that the deletion of a Namespace or a CRD would take with it.

use client::{Client, Error, ListParams, Resource};
use object::Value;
use runtime::internal::for_each_served;
use runtime::status::is_deleted;

use super::Contents;
use crate::identity::ObjectKey;
use crate::names::MANAGED_BY;
use crate::prune::{APPLICATION_NAME, CRD, NAMESPACE, kind_of};

const CLAIMS: Resource = Resource::known("", "v1", "persistentvolumeclaims", "PersistentVolumeClaim", true);
/// The number of objects in one response.
const PAGE: u32 = 500;

/// Returns whether deleting an object deletes others: whether it is a Namespace or a CRD.
pub fn is_container(key: &ObjectKey) -> bool {
    matches!(kind_of(key), NAMESPACE | CRD)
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

/// Lists the claims in a Namespace or the instances of a CRD. `is_own` selects those whose removal the parent decides itself.
/// What the client is forbidden to list counts as [`Contents::Unmanaged`], so that a user can still approve the deletion.
///
/// # Errors
///
/// A request fails in another way.
pub async fn read_contents(
    client: &Client,
    key: &ObjectKey,
    live: &Value,
    is_own: &(dyn Fn(&ObjectKey) -> bool + Sync),
) -> Result<Contents, Error> {
    let (resource, namespace) = match kind_of(key) {
        NAMESPACE => (Some(CLAIMS), key.name.as_str()),
        CRD => {
            let group = live.str_at(&["spec", "group"]).unwrap_or_default();
            let kind = live.str_at(&["spec", "names", "kind"]).unwrap_or_default();
            (client.preferred_resource(group, kind).await?, "")
        }
        _ => return Ok(Contents::Nothing),
    };
    let Some(resource) = resource else {
        // A CRD that no longer serves any version can still have stored instances.
        let has_stored =
            live.at(&["status", "storedVersions"]).and_then(Value::as_array).is_some_and(|it| !it.is_empty());
        return Ok(if has_stored { Contents::Unmanaged } else { Contents::Nothing });
    };
    let mut contents = Contents::Nothing;
    let note = |object: Value| {
        let key = ObjectKey {
            group: resource.group.as_ref().into(),
            kind: resource.kind.as_ref().into(),
            namespace: object.namespace().into(),
            name: object.name().into(),
        };
        if !is_deleted(&object) && !is_own(&key) {
            // An operator may copy the labels of an Application's object to the objects that it derives from it.
            let is_derived = object.at(&["metadata", "ownerReferences"]).is_some();
            let is_managed =
                object.label(MANAGED_BY).is_some() || object.label(APPLICATION_NAME).is_some() && !is_derived;
            contents = contents.max(if is_managed { Contents::Managed } else { Contents::Unmanaged });
        }
    };
    let params = ListParams { metadata_only: true, limit: PAGE, ..ListParams::default() };
    match for_each_served(&client.api(&resource), namespace, params, note).await {
        Err(error) if error.is_forbidden() => Ok(Contents::Unmanaged),
        listed => listed.map(|()| contents),
    }
}
