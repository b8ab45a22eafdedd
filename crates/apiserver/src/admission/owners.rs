//! The OwnerReferencesPermissionEnforcement plugin. Changing owner references requires permission to delete the object,
//! and `blockOwnerDeletion` requires permission to update the owner's finalizers.

use super::plugins::Plugin;
use super::{Admit, Attributes, Context, Phase, Step, forbidden};
use crate::api::response::Outcome;
use crate::auth::authorize::{self, Decision};
use crate::registry::catalogue::Resource;
use object::Value;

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
    let (new, old) = (references(object), attributes.old.map(references).unwrap_or_default());
    if new == old {
        return Ok(());
    }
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
    if let Decision::Deny(reason) = authorizer.authorize(permission).await {
        return reject(format!("cannot set an ownerRef on a resource you can't delete: {reason}, <nil>"));
    }
    let catalogue = context.registry.catalogue();
    for reference in new.iter().filter(|r| blocks(r)) {
        let uid = reference.str_at(&["uid"]);
        if old.iter().any(|known| known.str_at(&["uid"]) == uid && blocks(known)) {
            continue;
        }
        let text = |key: &str| reference.str_at(&[key]).unwrap_or_default();
        let (version, kind) = (text("apiVersion"), text("kind"));
        let (group, name) = version.split_once('/').unwrap_or(("", version));
        let Some(owner) = catalogue.kind(group, name, kind) else {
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

fn references(object: &Value) -> &[Value] {
    object.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default()
}

fn blocks(reference: &Value) -> bool {
    reference.get("blockOwnerDeletion").and_then(Value::as_bool) == Some(true)
}
