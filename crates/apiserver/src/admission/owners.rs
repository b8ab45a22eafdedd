//! The OwnerReferencesPermissionEnforcement plugin. Changing the owners of an existing object requires permission to
//! delete it, and `blockOwnerDeletion` requires permission to update the owner's finalizers.

use super::plugins::Plugin;
use super::{Admit, Attributes, Context, Phase, Step, forbidden};
use crate::api::response::Outcome;
use crate::auth::authorize::{self, Decision};
use crate::registry::catalogue::{Catalogue, Resource};
use object::Value;
use std::collections::BTreeSet;
use std::sync::Arc;

/// Guards owner references.
#[derive(Clone, Copy, Debug, Default)]
pub struct OwnerReferences;

impl Admit for OwnerReferences {
    fn validate<'a>(
        &'a self,
        context: &'a Context,
        attributes: Attributes<'a>,
        object: Option<&'a Value>,
        _warnings: &'a mut Vec<String>,
    ) -> Step<'a, ()> {
        Box::pin(async move {
            // The status of a pod changes no owners.
            let of_status = attributes.resource.plural == "pods" && attributes.subresource == "status";
            match object {
                Some(object) if !of_status => check(context, attributes, object).await,
                _ => Ok(()),
            }
        })
    }

    fn name(&self, _: Phase) -> &'static str {
        Plugin::OwnerReferencesPermissionEnforcement.name()
    }

    fn concerns(&self, _: &Resource) -> bool {
        true
    }

    fn mutates(&self, _: &Resource) -> bool {
        false
    }
}

async fn check(context: &Context, attributes: Attributes<'_>, object: &Value) -> Outcome<()> {
    let resource = attributes.resource;
    let permission = authorize::Attributes {
        user: attributes.user,
        verb: "delete",
        group: &resource.group,
        version: &resource.version,
        resource: &resource.plural,
        subresource: attributes.subresource,
        name: attributes.name,
        namespace: attributes.namespace,
        path: "",
    };
    let reject = |why: String| Err(forbidden(attributes, Some(object), &why).into());
    let authorizer = &context.authorizer;
    if needs_delete(attributes.old, object)
        && let Decision::Deny(reason) = authorizer.authorize(permission).await
    {
        return reject(format!("cannot set an ownerRef on a resource you can't delete: {reason}, <nil>"));
    }
    let catalogue = context.registry.catalogue();
    for reference in newly_blocking(attributes.old, object) {
        let text = |key: &str| reference.str_at(&[key]).unwrap_or_default();
        let (version, kind) = (text("apiVersion"), text("kind"));
        let Some(owner) = resource_of(&catalogue, reference) else {
            return reject(format!(
                "cannot set blockOwnerDeletion in this case because cannot find RESTMapping for APIVersion {version} Kind \
                 {kind}: no matches for kind {} in version {}",
                object::go::quote(kind),
                object::go::quote(version)
            ));
        };
        let permission = authorize::Attributes {
            verb: "update",
            group: &owner.group,
            version: &owner.version,
            resource: &owner.plural,
            subresource: "finalizers",
            name: text("name"),
            namespace: if owner.namespaced { attributes.namespace } else { "" },
            ..permission
        };
        if let Decision::Deny(reason) = authorizer.authorize(permission).await {
            return reject(format!(
                "cannot set blockOwnerDeletion if an ownerReference refers to a resource you can't set finalizers on: \
                 {reason}, <nil>"
            ));
        }
    }
    Ok(())
}

/// Returns whether a write needs permission to delete its object. A create never does.
pub(crate) fn needs_delete(old: Option<&Value>, new: &Value) -> bool {
    old.is_some_and(|old| references(old) != references(new))
}

/// Returns the references that start to block the deletion of their owner.
pub(crate) fn newly_blocking<'o>(old: Option<&Value>, new: &'o Value) -> Vec<&'o Value> {
    let uid = |reference| Value::str_at(reference, &["uid"]);
    let old = old.map(references).unwrap_or_default();
    let blocking: BTreeSet<_> = old.iter().filter(|reference| blocks(reference)).map(uid).collect();
    references(new)
        .iter()
        .filter(|reference| blocks(reference) && !blocking.contains(&reference.str_at(&["uid"])))
        .collect()
}

/// Returns the resource of an owner.
pub(crate) fn resource_of<'c>(catalogue: &'c Catalogue, reference: &Value) -> Option<&'c Arc<Resource>> {
    let api_version = reference.str_at(&["apiVersion"]).unwrap_or_default();
    let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
    catalogue.kind(group, version, reference.str_at(&["kind"]).unwrap_or_default())
}

fn references(object: &Value) -> &[Value] {
    object.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default()
}

fn blocks(reference: &Value) -> bool {
    reference.get("blockOwnerDeletion").and_then(Value::as_bool) == Some(true)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_changed_references_need_permissions() {
        let object = |owners: &str| {
            object::yaml::parse(format!("{{metadata: {{ownerReferences: [{owners}]}}}}").as_bytes()).unwrap()
        };
        let (plain, blocking) = (object("{uid: a}"), object("{uid: a, blockOwnerDeletion: true}"));
        for (old, new, expected) in [
            (None, &plain, (false, 0)),
            (None, &blocking, (false, 1)),
            (Some(&plain), &blocking, (true, 1)),
            (Some(&blocking), &blocking, (false, 0)),
            (Some(&blocking), &plain, (true, 0)),
        ] {
            assert_eq!((needs_delete(old, new), newly_blocking(old, new).len()), expected, "{old:?} {new:?}");
        }
    }
}
