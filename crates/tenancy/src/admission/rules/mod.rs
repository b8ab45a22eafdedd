//! The restrictions that a Tenant places on its namespaces and the objects in them.

mod audience;
mod classes;
pub(super) mod collisions;
pub(super) mod cordoning;
mod evaluation;
mod hostnames;
mod ingress_options;
mod metadata;
mod namespace_options;
mod node_selector;
mod promotion;
mod qos;
mod registries;
pub(super) mod resources;
mod schedulers;
mod service_options;
pub(super) mod services;
mod volumes;

use super::components::is_part_of_the_cluster;
use super::rejection::Rejection;
use super::{Context, is};
use crate::api::labels::{CONTROLLER, MANAGED_BY};
use crate::api::metadata::{Field, Metadata};
use crate::api::objects::{PodSpec, ServiceSpec};
use crate::api::rule::{Enforce, GroupVersionKind, Rendered};
use crate::api::subject::is_superuser;
use crate::api::tenant::{Tenant, Unparsable, read_spec};
use crate::index::{TENANT_LABEL, is_terminating};
use crate::shared::{Shared, rules};
use crate::tenant::keys::Keys;
use client::events::EventType;
use client::resources::NAMESPACES;
use kinds::read::Read;
use object::Value;
use parking_lot::Mutex;
use runtime::admission::Request;
use runtime::internal::controller::{Handle, ignore_gone};
use std::sync::Arc;

/// Why a write is rejected.
struct Denial {
    /// The reason of the event.
    reason: &'static str,
    message: String,
    /// Whether a read has failed, so that the same write may succeed later.
    is_transient: bool,
}

impl From<String> for Denial {
    fn from(message: String) -> Self {
        Denial { reason: "AdmissionFailed", message, is_transient: false }
    }
}

impl From<Unparsable> for Denial {
    fn from(error: Unparsable) -> Self {
        error.to_string().into()
    }
}

impl From<Denial> for Rejection {
    fn from(denial: Denial) -> Self {
        if denial.is_transient { Rejection::Unavailable(denial.message) } else { Rejection::Denied(denial.message) }
    }
}

impl From<client::Error> for Denial {
    fn from(error: client::Error) -> Self {
        let is_transient = keeper::internal::is_transient(&error);
        Denial { is_transient, ..format!("failed to check the tenant's restrictions: {error}").into() }
    }
}

type Check<T = ()> = Result<T, Denial>;

fn deny<T>(reason: &'static str, message: impl Into<String>) -> Check<T> {
    Err(Denial { reason, message: message.into(), is_transient: false })
}

/// A write within a tenant.
struct Write<'a> {
    shared: &'a Shared,
    request: &'a Request<'a>,
    tenant: &'a Tenant,
    /// The rules that apply to this namespace and user, in order.
    rules: Vec<&'a Rendered>,
    /// The messages of the audit rules that matched.
    audits: Mutex<Vec<String>>,
}

impl<'a> Write<'a> {
    fn enforced(&self) -> impl Iterator<Item = &'a Enforce> {
        self.rules.iter().copied().map(|rule| &rule.enforce)
    }
}

/// Brings the caches up to date before a write to which they would apply managed metadata. The controller may already have
/// withdrawn it, because the Tenant has changed or the namespace has moved, and would not do so again.
pub(super) async fn catch_up(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<(), Rejection> {
    if is(request, &NAMESPACES)
        || !request.subresource.is_empty()
        || Scope::of(shared, request, object)?.is_none_or(|scope| scope.managed_keys(request, object).is_empty())
    {
        return Ok(());
    }
    let tenancy = &shared.tenancy;
    Box::pin(tenancy.catch_up(&tenancy.namespaces, request.namespace)).await?;
    if let Some(tenant) = tenancy.tenant_of(request.namespace) {
        Box::pin(tenancy.catch_up(&tenancy.tenants, &tenant)).await?;
    }
    Ok(())
}

/// Applies the tenant's defaults to an object. Returns whether it changed.
pub(super) async fn mutate(shared: &Shared, request: &Request<'_>, object: &mut Value) -> Result<bool, Rejection> {
    if !request.subresource.is_empty() {
        return Ok(false);
    }
    let Some(scope) = Scope::of(shared, request, object)? else { return Ok(false) };
    let write = scope.write(shared, request, object);
    let changed = match (request.group, request.resource, request.old) {
        ("", "namespaces", _) => namespace_options::mutate(&write, object)?,
        ("", "pods", None) => resources::mutate(&write, object) | node_selector::mutate(&write, object),
        ("", "persistentvolumeclaims", None) => volumes::mutate(&write, object)?,
        _ => false,
    };
    Ok(changed | metadata::mutate(&write, object) | classes::mutate(&write, object).await?)
}

/// Checks an object against the tenant's restrictions, and records events for audit rules and denials.
pub(super) async fn validate(
    shared: &Shared,
    request: &Request<'_>,
    object: &Value,
    context: &mut Context<'_>,
) -> Result<(), Rejection> {
    let Some(scope) = Scope::of(shared, request, object)? else { return Ok(()) };
    let write = scope.write(shared, request, object);
    let result = check(&write, object, context.dry_run).await;
    let audits = write.audits.into_inner();
    if !context.dry_run {
        audits.iter().for_each(|audit| shared.event(object, EventType::Normal, "NamespaceRuleAudit", audit));
        result.as_ref().err().into_iter().for_each(|denial| shared.warn(object, denial.reason, &denial.message));
    }
    context.warnings.extend(audits);
    result?;
    // The statuses record the managed keys only once the controller has seen this generation of the Tenant.
    let keys = scope.managed_keys(request, object);
    if !keys.is_empty()
        && !context.dry_run
        && !scope.tenant.is_deleted()
        && let Some(namespace) =
            shared.tenancy.namespace(request.namespace).filter(|it| !scope.tenant.has_configured(it))
    {
        let namespace = Handle::new(&shared.client.api(&NAMESPACES), namespace);
        ignore_gone(Box::pin(keys.store(&namespace)).await)?;
    }
    Ok(())
}

async fn check(write: &Write<'_>, object: &Value, dry_run: bool) -> Check {
    let request = write.request;
    if request.subresource.is_empty() || is(request, &NAMESPACES) {
        metadata::validate(write, object)?;
    }
    match (request.group, request.resource) {
        ("", "namespaces") => namespace_options::validate(write, object)?,
        ("", "pods") => {
            let spec: PodSpec<'_> = read_spec(object)?;
            resources::validate(write, &spec)?;
            schedulers::validate(write, &spec)?;
            qos::validate(write, object)?;
            registries::validate(write, &spec)?;
            node_selector::validate(write, &spec)?;
        }
        ("", "services") => {
            let spec: ServiceSpec<'_> = read_spec(object)?;
            services::validate(write, &spec)?;
            service_options::validate(write, object, &spec)?;
        }
        ("", "serviceaccounts") => promotion::validate(write, object)?,
        ("", "persistentvolumeclaims") => Box::pin(volumes::validate(write, object)).await?,
        ("networking.k8s.io", "ingresses") => {
            hostnames::validate(write, object)?;
            ingress_options::validate(write, &read_spec(object)?)?;
        }
        ("gateway.networking.k8s.io" | "route.openshift.io", _) => hostnames::validate(write, object)?,
        _ => {}
    }
    classes::validate(write, object).await?;
    // This rule is last, so that a write that another rule rejects reserves nothing.
    if is(request, &collisions::INGRESSES) {
        Box::pin(collisions::reserve(write, object, dry_run)).await?;
    }
    Ok(())
}

/// The Tenant and the rendered rules that govern a request.
struct Scope {
    tenant: Arc<Tenant>,
    rules: Arc<[Rendered]>,
}

impl Scope {
    fn of(shared: &Shared, request: &Request<'_>, object: &Value) -> Result<Option<Self>, String> {
        if is(request, &NAMESPACES) {
            let is_exempt = super::namespaces::is_exempt(shared, request) || request.old.is_some_and(is_terminating);
            let Some(tenant) = (if is_exempt { None } else { shared.tenancy.of(object)? }) else { return Ok(None) };
            // Moving a namespace into a tenant is not subject to that tenant's rules.
            let is_moved = request.old.is_some_and(|old| old.label(TENANT_LABEL) != Some(tenant.name()));
            let rules =
                if is_moved || is_superuser(request) { Arc::default() } else { rules::render(&tenant, object)?.into() };
            return Ok(Some(Scope { tenant, rules }));
        }
        let namespace = shared.tenancy.namespace(request.namespace).filter(|it| it.label(TENANT_LABEL).is_some());
        let Some(namespace) = namespace.filter(|_| !is_exempt(shared, request, object)) else { return Ok(None) };
        let Some(tenant) = shared.tenancy.of(&namespace)? else { return Ok(None) };
        Ok(Some(Scope { rules: shared.rules.get(&tenant, &namespace)?, tenant }))
    }

    fn write<'a>(&'a self, shared: &'a Shared, request: &'a Request<'a>, object: &Value) -> Write<'a> {
        let rules = self.rules.iter().filter(|rule| audience::includes(shared, &self.tenant, rule, request, object));
        Write { shared, request, tenant: &self.tenant, rules: rules.collect(), audits: Mutex::default() }
    }

    /// Returns the keys that the rules manage on a namespaced object.
    fn managed_keys(&self, request: &Request<'_>, object: &Value) -> Keys {
        Keys::of(&Metadata::default(), &self.rules).on_objects().on(kind(request, object))
    }
}

fn kind<'a>(request: &Request<'a>, object: &'a Value) -> GroupVersionKind<'a> {
    (request.group, object.text("apiVersion").rsplit('/').next().unwrap_or_default(), request.kind)
}

/// Returns whether a write to a namespaced object is outside the rules. Objects that the cluster's controllers create are
/// subject to them, because users write their templates.
fn is_exempt(shared: &Shared, request: &Request<'_>, object: &Value) -> bool {
    let is_controller = shared.is_controller(request.user);
    // A rule that is newer than an object must not block its finalization.
    let is_finalizing = |old: &Value| {
        runtime::status::is_deleted(old)
            && old.get("spec") == object.get("spec")
            && Field::ALL.iter().all(|field| field.of(old) == field.of(object))
    };
    is_ephemeral(request)
        || !matches!(request.subresource, "" | "ephemeralcontainers" | "resize")
        || is_controller && object.label(MANAGED_BY) == Some(CONTROLLER)
        || request.old.is_some_and(|old| is_part_of_the_cluster(request.user) || is_finalizing(old))
}

/// Returns whether a request creates an event or an access review.
pub(super) fn is_ephemeral(request: &Request<'_>) -> bool {
    matches!((request.group, request.resource), ("" | "events.k8s.io", "events") | ("authorization.k8s.io", _))
}
