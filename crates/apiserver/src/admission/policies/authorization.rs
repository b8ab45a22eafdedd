//! Prevents a policy from disclosing objects: its author needs permission to read the parameters that it refers to.
//!
//! Source: `pkg/registry/admissionregistration/*/authz.go`.

use super::params::ParamKind;
use crate::admission::Context;
use crate::auth::authorize::{Attributes, Decision};
use crate::auth::{MASTERS, UserInfo};
use crate::registry;
use crate::registry::catalogue::Resource;
use object::Value;
use object::field::{FieldError, Path};

/// Returns an error if the author of a policy or binding may not read its parameters. `old` is `None` for a create.
pub(crate) async fn param_access_error(
    context: &Context,
    user: &UserInfo,
    resource: &Resource,
    old: Option<&Value>,
    new: &Value,
) -> Option<FieldError> {
    let spec = Path::ROOT.child("spec");
    let (field, why) = match resource.plural.as_str() {
        "validatingadmissionpolicies" | "mutatingadmissionpolicies" => {
            ("paramKind", param_kind_denial(context, user, old, new).await?)
        }
        "validatingadmissionpolicybindings" => {
            ("paramRef", param_ref_denial(context, user, "validatingadmissionpolicies", new).await?)
        }
        "mutatingadmissionpolicybindings" => {
            ("paramRef", param_ref_denial(context, user, "mutatingadmissionpolicies", new).await?)
        }
        _ => return None,
    };
    Some(FieldError::forbidden(&spec.child(field), why))
}

fn param_kind(policy: &Value) -> Option<&Value> {
    policy.at(&["spec", "paramKind"]).filter(|kind| !kind.is_null())
}

async fn param_kind_denial(context: &Context, user: &UserInfo, old: Option<&Value>, new: &Value) -> Option<String> {
    let kind = param_kind(new)?;
    if old.and_then(param_kind) == Some(kind) {
        return None;
    }
    if is_allowed(context, user, "get", Some(kind), ("*", "*")).await {
        return None;
    }
    let text = |key: &str| kind.str_at(&[key]).unwrap_or_default();
    Some(format!(
        "user {} must have \"get\" permission on all objects of the referenced paramKind (kind={}, apiVersion={})",
        user.go_text(),
        text("kind"),
        text("apiVersion")
    ))
}

/// Upstream compares references by address, so every update is checked.
async fn param_ref_denial(context: &Context, user: &UserInfo, policies: &str, new: &Value) -> Option<String> {
    let reference = new.at(&["spec", "paramRef"]).filter(|reference| !reference.is_null())?;
    let text = |key: &str| reference.str_at(&[key]).unwrap_or_default();
    let verb = if text("name").is_empty() { "list" } else { "get" };
    let key = format!("/registry/{policies}/{}", new.str_at(&["spec", "policyName"]).unwrap_or_default());
    let policy = match context.registry.store.get(&key, None).await {
        Ok(Some(entry)) => registry::stored(&entry).ok().map(|stored| stored.value(0)),
        _ => None,
    };
    let kind = policy.as_ref().and_then(param_kind);
    if is_allowed(context, user, verb, kind, (text("namespace"), text("name"))).await {
        return None;
    }
    // Upstream takes the one for the other.
    let (user, verb) = (verb, user.go_text());
    Some(format!("user {user} does not have \"{verb}\" permission on the object referenced by paramRef"))
}

/// Whether a user may read a kind's objects. Where it is not known, they must be allowed to read everything.
async fn is_allowed(context: &Context, user: &UserInfo, verb: &str, kind: Option<&Value>, place: (&str, &str)) -> bool {
    if user.in_group(MASTERS) {
        return true;
    }
    let (namespace, name) = place;
    let kind = kind.map(ParamKind::read);
    let (group, version) = kind.as_ref().map_or(("*", "*"), ParamKind::group_version);
    let resource = kind.as_ref().and_then(|kind| kind.resource(&context.registry.catalogue()).ok());
    let resource = resource.as_ref().map_or("*", |resource| resource.plural.as_str());
    let attributes = Attributes { user, verb, group, version, resource, subresource: "", name, namespace, path: "" };
    matches!(context.authorizer.authorize(attributes).await, Decision::Allow(_))
}
