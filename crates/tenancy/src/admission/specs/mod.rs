//! Defaults and validation of Capsule's own kinds, beyond their schemas.

mod custom_quotas;
mod exposure;
mod orphans;
mod quotas;
mod replications;
mod rules;
mod tenants;

use super::Context;
use super::permit_records::may_end_permit;
use super::rejection::Rejection;
use crate::api::configuration::{Configuration, NodeMetadata};
use crate::api::matching::{Selector, regex};
use crate::api::subject::{Subject, split_account};
use crate::api::tenant::{Spec, Tenant, TenantOwner, read_spec};
use crate::api::{labels, unenforced};
use crate::limits::Kind;
use crate::permit::template::PermitTemplate;
use crate::shared::Shared;
use crate::tenant::owners::is_administrator;
use kinds::read::Read;
use object::selector::Labels;
use object::{Value, names};
use runtime::admission::Request;

/// The resources whose status only the controllers and administrators write, because decisions depend on it.
pub(super) const TRUSTED_STATUSES: [&str; 9] = [
    "tenantresources",
    "globaltenantresources",
    "tenants",
    "globalresourcequotas",
    "quantityledgers",
    "resourcepools",
    "resourcepoolclaims",
    "customquotas",
    "globalcustomquotas",
];

/// Applies defaults. Returns whether the object changed.
pub(super) fn mutate(request: &Request<'_>, object: &mut Value) -> bool {
    match request.resource {
        "tenantresources" | "globaltenantresources" => replications::add_policies(object, request.old),
        "tenants" if object.label(labels::NAME).unwrap_or_default() != object.name() => {
            object.set_at(&["metadata", "labels", labels::NAME], object.name().into());
            true
        }
        _ => false,
    }
}

pub(super) fn validate(shared: &Shared, request: &Request<'_>, object: Option<&Value>) -> Result<(), String> {
    if !request.subresource.is_empty() {
        let is_trusted = shared.is_controller(request.user) || is_administrator(shared, request);
        return if TRUSTED_STATUSES.contains(&request.resource) && !is_trusted {
            Err("only the controller writes this status".to_owned())
        } else {
            Ok(())
        };
    }
    let Some(object) = object else {
        let is_protected = request.resource == "tenants" && request.old.is_some_and(Tenant::prevents_deletion);
        return if is_protected { Err("tenant is protected and cannot be deleted".to_owned()) } else { Ok(()) };
    };
    if request.resource == "tenants" {
        tenants::validate_annotations(object, request.old)?;
    }
    match request.resource {
        _ if is_spec_unchanged(request, object) => Ok(()),
        "tenantresources" | "globaltenantresources" => replications::validate(object),
        "resourcepermittemplates" | "globalresourcepermittemplates" => {
            replications::validate(object).and_then(|()| PermitTemplate::read(object).map(drop))
        }
        "tenants" => validate_tenant(object).and_then(|()| quotas::validate_rules(shared, request, object)),
        "tenantowners" => {
            read_spec::<Option<TenantOwner>>(object)?.iter().try_for_each(|it| check_subject("spec", &it.subject()))
        }
        "capsuleconfigurations" => validate_configuration(&read_spec(object)?),
        "globalresourcequotas" => {
            // A Tenant that was stored with an invalid entry still generates its quota.
            let tolerated = if shared.is_controller(request.user) { Some(object) } else { request.old };
            quotas::check_entries(
                "spec.quota",
                object.sub("spec").sub("quota"),
                tolerated.map(|it| it.sub("spec").sub("quota")),
            )?;
            let is_generated = shared.is_controller(request.user) && quotas::is_declared(shared, object);
            let live = request.old.filter(|_| !is_generated && !may_end_permit(shared, request));
            quotas::validate("spec.quota", object.sub("spec"), live)
        }
        _ => Ok(()),
    }
}

/// Runs the checks of a Tenant's spec that need no other object.
///
/// # Errors
///
/// Returns the first invalid field.
pub fn validate_tenant(tenant: &Value) -> Result<(), String> {
    let spec: Spec = read_spec(tenant)?;
    tenants::validate(&spec)?;
    rules::validate(&spec.rules)
}

/// Runs the checks that need requests, and warns about fields without effect. `object` is absent for a deletion.
pub(super) async fn review(
    shared: &Shared,
    request: &Request<'_>,
    object: Option<&Value>,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    if let ("tenantresources" | "globaltenantresources", Some(old)) = (request.resource, request.old) {
        match object {
            Some(new) if !is_spec_unchanged(request, new) => {
                orphans::review_own(shared, old, new).await?;
                orphans::review_shared(shared, request, object, context.warnings).await?;
            }
            None => orphans::review_shared(shared, request, None, context.warnings).await?,
            Some(_) => {}
        }
    }
    let Some(object) = object.filter(|_| !shared.is_controller(request.user)) else { return Ok(()) };
    context.warnings.extend(shared.schema_warnings.get().and_then(|all| all.get(request.resource)).cloned());
    if !is_spec_unchanged(request, object) {
        quotas::warn(shared, request, object, context).await;
    }
    match request.resource {
        "customquotas" | "globalcustomquotas" if !is_spec_unchanged(request, object) => {
            custom_quotas::review(shared, request, object, context).await?;
        }
        "tenants" => {
            // Validation has rejected a changed spec that cannot be parsed.
            let spec: Spec = read_spec(object).unwrap_or_default();
            context.warnings.extend(unenforced::of_tenant(&spec));
            if !is_spec_unchanged(request, object) {
                rules::validate_kinds(shared, &spec.rules).await?;
            }
        }
        "globaltenantresources" if !is_spec_unchanged(request, object) => {
            context.warnings.extend(replications::source_warning(object, shared.semantics));
        }
        "capsuleconfigurations" => context.warnings.extend(unenforced::of_configuration(object)),
        "rulestatuses" => context
            .warnings
            .push("a RuleStatus only reports rules and has no effect; set spec.rules of the Tenant".to_owned()),
        _ => {}
    }
    Ok(())
}

/// Returns the kind of the quota or pool that a write creates, or whose `spec` it changes.
pub(super) fn changed_limit(request: &Request<'_>, object: &Value) -> Option<Kind> {
    Kind::of(request.group, request.resource)
        .filter(|_| request.subresource.is_empty() && !is_spec_unchanged(request, object))
}

/// A stored object that is no longer valid can still have its labels and finalizers changed.
fn is_spec_unchanged(request: &Request<'_>, object: &Value) -> bool {
    request.old.is_some_and(|old| old.get("spec") == object.get("spec"))
}

fn validate_configuration(spec: &Configuration) -> Result<(), String> {
    let none = NodeMetadata::default();
    let nodes = spec.node_metadata.as_ref().unwrap_or(&none);
    for (path, pattern) in [
        ("protectedNamespaceRegex", &spec.protected_namespace_regex),
        ("nodeMetadata.forbiddenAnnotations.regex", &nodes.forbidden_annotations.denied_regex),
        ("nodeMetadata.forbiddenLabels.regex", &nodes.forbidden_labels.denied_regex),
    ] {
        regex(pattern)
            .map_err(|error| format!("spec.{path} {pattern:?} is not a valid regular expression: {error}"))?;
    }
    let account = &spec.impersonation;
    if account.global_default_service_account.is_empty() != account.global_default_service_account_namespace.is_empty()
    {
        return Err(
            "both globalDefaultServiceAccount and globalDefaultServiceAccountNamespace must be set together".to_owned()
        );
    }
    check_each("spec.users", spec.listed_users(), check_subject)?;
    check_each("spec.administrators", &spec.administrators, check_subject)
}

/// Checks each item of the list at `path`, passing its own path.
fn check_each<T>(path: &str, items: &[T], check: impl Fn(&str, &T) -> Result<(), String>) -> Result<(), String> {
    items.iter().enumerate().try_for_each(|(i, item)| check(&format!("{path}[{i}]"), item))
}

/// Checks each item of the list at the dotted path `field`, passing its full path.
fn each(
    path: &str,
    parent: &Value,
    field: &str,
    check: impl Fn(&str, &Value) -> Result<(), String>,
) -> Result<(), String> {
    let items = field.split('.').fold(parent, Value::sub).as_array().unwrap_or_default();
    check_each(&format!("{path}.{field}"), items, check)
}

/// Fails with `PATH is invalid: WHY` unless the condition holds.
fn require(condition: bool, path: &str, why: &str) -> Result<(), String> {
    if condition { Ok(()) } else { Err(format!("{path} is invalid: {why}")) }
}

fn require_none(path: &str, problems: Vec<String>) -> Result<(), String> {
    require(problems.is_empty(), path, &problems.join("; "))
}

fn check_subject(path: &str, subject: &Subject) -> Result<(), String> {
    let account = split_account(&subject.name);
    let is_account = account.is_some_and(|(namespace, name)| {
        names::dns1123_label(namespace).is_empty() && names::dns1123_subdomain(name).is_empty()
    });
    require(!subject.name.is_empty(), path, "name is empty")?;
    require(
        subject.kind != "ServiceAccount" || is_account,
        path,
        "Username must be in the form system:serviceaccount:namespace:name",
    )
}

fn require_valid(path: &str, selector: &Selector) -> Result<(), String> {
    require_none(path, selector.0.as_ref().err().cloned().into_iter().collect())
}

fn check_selector(path: &str, selector: &Value) -> Result<(), String> {
    require_none(path, Labels::from_object(selector).err().into_iter().collect())
}
