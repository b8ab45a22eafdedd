//! Admission: defaults and validation for Capsule's kinds, tenant rules, and the protection of managed objects.
//!
//! * `namespaces`: which tenant a namespace belongs to, and who may change it;
//! * `inquiry`: the dry run with which owners find their namespaces;
//! * `bookkeeping`: the work that a write to a namespace leaves for the controllers;
//! * `rules`: the restrictions on objects in a tenant, one file per rule;
//! * `restores`: the Secrets that a backup must not bring into another tenant;
//! * `specs`: validation of Capsule's own kinds;
//! * `pools`: defaults and guards for resource pools and their claims;
//! * `confinement`: the record that a replication or a permit template is confined;
//! * `trust`: the record that an administrator has written the content that a controller executes;
//! * `protection`, `permit_records`, `autoscaling`, `generated`: objects that only the controllers may change;
//! * [`webhooks`]: the requests that an external API server has to send here.

mod autoscaling;
mod bookkeeping;
pub(crate) mod boundary;
mod cascade;
mod components;
mod confinement;
mod executors;
mod generated;
pub(crate) mod inquiry;
mod joins;
pub(crate) mod namespaces;
mod nodes;
mod permit_records;
mod permits;
mod pools;
mod protection;
pub(crate) mod quota;
pub(crate) mod rejection;
mod restores;
mod rules;
pub(crate) mod specs;
mod trust;
pub(crate) mod unmanaged;
pub mod webhooks;

pub(crate) use protection::{index_parents, reduce, watch_pages};

use crate::api::labels::MANAGED_BY;
use crate::api::subject::is_superuser;
use crate::api::{GROUP, PERMITS, discovery};
use crate::index::TENANT_LABEL;
use crate::quota::batch::Batches;
use crate::resources::principal::TENANT_USERS;
use crate::shared::Shared;
use crate::tenant::provisioner::PROBE;
use crate::trust::content::holds_values;
use crate::trust::family::Family;
use client::Resource;
use client::resources::NAMESPACES;
use components::is_part_of_the_cluster;
use object::Value;
use parking_lot::Mutex;
use rejection::Rejection;
use runtime::admission::{Request, STARTING, wait_until};
use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};

/// The attributes of a request beyond [`Request`], and the warnings for its response.
#[derive(Debug)]
pub struct Context<'a> {
    /// Whether the write will not be stored. Admission then has no side effects.
    pub dry_run: bool,
    /// Warnings for the client.
    pub warnings: &'a mut Vec<String>,
}

/// Tenant admission. Clones share their state.
#[derive(Clone, Default)]
pub struct Admission {
    shared: Arc<OnceLock<Arc<Shared>>>,
    reserved: Arc<Mutex<BTreeSet<String>>>,
    applications: Arc<OnceLock<Family>>,
    /// Whether the sender of a request may be forged.
    skips_trust: bool,
    batches: Batches,
    semantics: runtime::internal::Semantics,
}

impl std::fmt::Debug for Admission {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Admission").finish_non_exhaustive()
    }
}

impl Admission {
    /// Returns whether the caches have synced.
    pub fn is_ready(&self) -> bool {
        self.shared.get().is_some()
    }

    /// Selects the semantics of this handler, and of the controllers that are opened with it.
    #[doc(hidden)]
    pub fn with_semantics(self, semantics: runtime::internal::Semantics) -> Self {
        Admission { semantics, ..self }
    }

    /// Returns the value of `--semantics`.
    #[doc(hidden)]
    pub fn semantics(&self) -> runtime::internal::Semantics {
        self.semantics
    }

    /// Keeps a namespace whose content the manager trusts out of all tenants.
    #[doc(hidden)]
    pub fn reserve(&self, namespace: &str) {
        self.reserved.lock().insert(namespace.to_owned());
    }

    /// Records trust in the inputs of Applications too. It has an effect only before the controllers are opened.
    #[doc(hidden)]
    pub fn record_trust_in(&self, applications: Family) {
        self.applications.get_or_init(|| applications);
    }

    /// Returns the same admission for requests whose sender may be forged. It records no trust, and waits for
    /// [`Admission::record_trust`] to do so.
    #[doc(hidden)]
    pub fn without_trust(self) -> Self {
        Admission { skips_trust: true, ..self }
    }

    /// Runs only the part of [`Admission::admit`] that relies on the sender: it records trust and responds to inquiries.
    #[doc(hidden)]
    pub async fn record_trust(
        &self,
        request: &Request<'_>,
        object: &Value,
        context: &mut Context<'_>,
    ) -> Result<(), Rejection> {
        let request = &normalize(request, Some(object));
        // The namespace may have joined a tenant a moment ago.
        let is_outside =
            |shared: &&Arc<Shared>| !request.namespace.is_empty() && !shared.trust.is_guarded(request.namespace);
        if let Some(tenancy) = self.shared.get().filter(is_outside).map(|shared| &shared.tenancy) {
            Box::pin(tenancy.catch_up(&tenancy.namespaces, request.namespace)).await?;
        }
        match self.synced(request, Some(object)).await? {
            Some(shared) if inquiry::concerns(shared, request, object, context.dry_run) => {
                Err(inquiry::respond(shared, request))
            }
            Some(shared) => Box::pin(trust::record(shared, request, object, context)).await,
            None => Ok(()),
        }
    }

    /// Returns the families whose inputs need a record of trust.
    pub(crate) fn families(&self) -> Vec<Family> {
        std::iter::once(Family::tenancy()).chain(self.applications.get().cloned()).collect()
    }

    /// Connects admission to the synced caches. Only the first call has an effect.
    pub(crate) fn begin(&self, shared: &Arc<Shared>) {
        let _ = self.shared.set(shared.clone());
    }

    /// Runs all mutations. Returns whether the object changed.
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub async fn mutate_request(&self, request: &Request<'_>, object: &mut Value) -> Result<bool, String> {
        self.prepare(request, object, false).await.map_err(Rejection::into_message)
    }

    /// Runs [`Admission::mutate_request`], and also reports whether the client should retry.
    #[doc(hidden)]
    pub async fn prepare(&self, request: &Request<'_>, object: &mut Value, dry_run: bool) -> Result<bool, Rejection> {
        let request = &normalize(request, None);
        let Some(shared) = self.synced(request, Some(object)).await? else { return Ok(false) };
        if inquiry::concerns(shared, request, object, dry_run) {
            return Ok(false);
        }
        // An owner reference to a Tenant that only the cache still has would get the namespace deleted.
        let mut confirmed = None;
        while is(request, &NAMESPACES)
            && let Some(tenant) = namespaces::intended_tenant(shared, request, object)
            && confirmed.as_ref() != Some(&tenant)
        {
            if !dry_run {
                Box::pin(joins::announce(shared, request, &tenant)).await?;
            }
            Box::pin(shared.tenancy.catch_up(&shared.tenancy.tenants, &tenant)).await?;
            confirmed = Some(tenant);
        }
        rules::catch_up(shared, request, object).await?;
        restores::check(shared, request, object).await?;
        let mut changed = self.mutate(request, object)? | rules::mutate(shared, request, object).await?;
        if is(request, &NAMESPACES) {
            changed |= bookkeeping::mutate(shared, request, object);
        }
        if confinement::concerns(request) {
            changed |= confinement::mutate(shared, request, object)?;
        }
        changed |= trust::mark_values(shared, request, object);
        if pools::concerns(request) {
            changed |= Box::pin(pools::mutate(shared, request, object)).await?;
        }
        Ok(changed)
    }

    /// Runs all checks and reserves quota. `object` is the object to be stored, or `None` for a delete.
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub async fn validate_request(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        context: &mut Context<'_>,
    ) -> Result<(), String> {
        self.admit(request, object, context).await.map_err(Rejection::into_message)
    }

    /// Runs [`Admission::validate_request`], and also reports whether the client should retry.
    #[doc(hidden)]
    pub async fn admit(
        &self,
        request: &Request<'_>,
        object: Option<&Value>,
        context: &mut Context<'_>,
    ) -> Result<(), Rejection> {
        let request = normalize(request, object);
        let Some(shared) = self.synced(&request, object).await? else { return Ok(()) };
        if object.is_some_and(|object| inquiry::concerns(shared, &request, object, context.dry_run)) {
            // The webhook with the secret path responds, and a client sees only one rejection.
            return if self.skips_trust { Ok(()) } else { Err(inquiry::respond(shared, &request)) };
        }
        // An AdmissionReview names the kind of the subresource's body, not that of the object.
        let mut parent = None;
        if request.kind == "Scale" && !request.subresource.is_empty() {
            parent = Box::pin(discovery::find(&shared.client, request.group, request.resource))
                .await
                .map_err(|e| e.to_string())?;
        }
        let request = &Request { kind: parent.as_ref().map_or(request.kind, |parent| &parent.kind), ..request };
        if request.user.starts_with("system:serviceaccount:") {
            Box::pin(executors::catch_up(shared, request, object)).await;
        }
        self.validate_cached(request, object, context.dry_run)?;
        if object.is_some_and(|object| permit_records::adds_label(shared, request, object)) {
            Box::pin(permit_records::check_label(shared, request)).await?;
        }
        if request.subresource == "scale" {
            Box::pin(autoscaling::validate(shared, request)).await?;
        }
        if is(request, &rules::collisions::INGRESSES) && !context.dry_run {
            Box::pin(rules::collisions::release(shared, request, object)).await;
        }
        if pools::concerns(request) {
            Box::pin(pools::validate(shared, request, object, context)).await?;
        }
        if request.group == GROUP && request.subresource.is_empty() {
            Box::pin(specs::review(shared, request, object, context)).await?;
        }
        if let Some(object) = object {
            if confinement::concerns(request) {
                confinement::validate(shared, request, object, context)?;
            }
            if namespaces::changes_stamp(shared, request, object) {
                Box::pin(namespaces::confirm_stamp(shared, request, object)).await?;
            }
            rules::validate(shared, request, object, context).await?;
            if is(request, &NAMESPACES) {
                Box::pin(quota::selection::validate(shared, request, object, context)).await?;
            }
        }
        if let Some(object) = object.filter(|_| shared.trust.kind(|it| is(request, it)).is_some()) {
            match self.skips_trust {
                true => Box::pin(trust::await_record(shared, request, object, context)).await?,
                false => Box::pin(trust::record(shared, request, object, context)).await?,
            }
        }
        quota::admit(shared, &self.batches, request, object, context).await?;
        if let Some(limit) = object.filter(|_| !context.dry_run)
            && let Some(kind) = specs::changed_limit(request, limit)
        {
            Box::pin(quota::webhooks::expect(shared, kind, limit, context)).await;
        }
        Ok(())
    }

    /// Checks the `options` of a request, which the released [`Request`] lacks.
    #[doc(hidden)]
    pub async fn check_options(
        &self,
        request: &Request<'_>,
        options: &Value,
        context: &mut Context<'_>,
    ) -> Result<(), Rejection> {
        let Some(shared) = self.shared.get() else { return Ok(()) };
        cascade::check(shared, request, options, context).await
    }

    /// Runs the mutations that need no I/O: defaults and tenant assignment, but no tenant rules. Servers call
    /// [`Admission::mutate_request`].
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub fn mutate(&self, request: &Request<'_>, object: &mut Value) -> Result<bool, String> {
        let request = &normalize(request, None);
        let Some(shared) = self.shared.get() else {
            return if is(request, &PERMITS) { Err(STARTING.to_owned()) } else { Ok(false) };
        };
        let changed = match request.group {
            _ if is(request, &NAMESPACES) => namespaces::mutate(shared, request, object)?,
            _ if is(request, &PERMITS) => permits::mutate(shared, request, request.subresource, object)?,
            GROUP if request.subresource.is_empty() => specs::mutate(request, object),
            _ => false,
        };
        Ok(namespaces::stamp(shared, request, object) | changed)
    }

    /// Runs the checks that need no I/O: protection, tenant membership and the namespace quota, but no tenant rules or shared
    /// quotas. It reserves nothing, so parallel requests can exceed the quota. Servers call [`Admission::validate_request`].
    ///
    /// # Errors
    ///
    /// The reason for rejecting the write.
    pub fn validate(&self, request: &Request<'_>, object: Option<&Value>) -> Result<(), String> {
        // The caller does not specify whether this is a dry run, and the probe must not pass.
        self.validate_cached(request, object, true)?;
        match (self.shared.get(), object) {
            (Some(shared), Some(object)) => {
                quota::check_namespace_count(shared, &normalize(request, Some(object)), object)
            }
            _ => Ok(()),
        }
    }

    fn validate_cached(&self, request: &Request<'_>, object: Option<&Value>, dry_run: bool) -> Result<(), Rejection> {
        let request = &normalize(request, object);
        let Some(shared) = self.shared.get() else { return Ok(()) };
        if dry_run && is(request, &NAMESPACES) && (request.operation, request.name) == ("CREATE", PROBE) {
            return Err(Rejection::Probe);
        }
        protection::check(shared, request, object)?;
        generated::validate(shared, request, object)?;
        rules::cordoning::validate(shared, request)?;
        let checked = match (request.group, request.resource, object) {
            ("", "namespaces", _) => namespaces::validate(shared, &self.reserved, request, object),
            ("", "nodes", Some(node)) => nodes::validate(shared, request, node),
            _ if is(request, &PERMITS) && !request.subresource.is_empty() => Ok(()),
            (_, _, Some(permit)) if is(request, &PERMITS) => permits::validate(shared, request, permit),
            _ if is(request, &PERMITS) => permits::delete(shared, request),
            (GROUP, ..) => specs::validate(shared, request, object),
            _ => Ok(()),
        };
        Ok(checked?)
    }

    /// Waits until the caches hold the request's namespace, tenant and sender, so that a write cannot outrun its restrictions.
    /// Returns `None` for the writes that a starting server needs before there are caches.
    async fn synced(&self, request: &Request<'_>, object: Option<&Value>) -> Result<Option<&Arc<Shared>>, Rejection> {
        if !self.is_ready() {
            let is_governed = request.group == GROUP
                || request.operation == "CREATE" && matches!(request.resource, "pods" | "persistentvolumeclaims")
                || object.is_some_and(|object| object.label(TENANT_LABEL).is_some())
                || request.old.is_some_and(|old| old.label(protection::PROTECTED_BY).is_some());
            // An administrator's write would get no record of trust.
            let is_input = self.applications.get().is_some_and(|family| family.recorded().any(|it| is(request, &it)));
            // Quotas limit administrators too. A deletion never waits, because it may have to free a full disk.
            let may_be_limited = object.is_some()
                && !["", "kube-system", "capsule-system"].contains(&request.namespace)
                && !self.reserved.lock().contains(request.namespace);
            let is_governed = is_governed || (is_input || may_be_limited) && !is_part_of_the_cluster(request.user);
            if !is_governed && (is_superuser(request) || is_part_of_the_cluster(request.user)) {
                return Ok(None);
            }
            Box::pin(wait_until(|| self.is_ready())).await;
        }
        let shared = self.shared.get().ok_or(STARTING)?;
        let tenancy = &shared.tenancy;
        let is_unknown = !request.namespace.is_empty() && tenancy.namespace(request.namespace).is_none();
        if is_unknown || generated::needs_current_namespace(request, object) {
            Box::pin(tenancy.catch_up(&tenancy.namespaces, request.namespace)).await?;
        }
        let namespace = tenancy.namespace(request.namespace);
        let tenant =
            object.filter(|_| is(request, &NAMESPACES)).or(namespace.as_deref()).and_then(|n| n.label(TENANT_LABEL));
        // Whether an owner reference is restored depends on whether the Tenant is being deleted.
        let needs_current =
            is(request, &NAMESPACES) && object.is_some_and(|it| namespaces::drops_reference(request, it));
        if let Some(tenant) = tenant.filter(|tenant| needs_current || tenancy.tenants.get("", tenant).is_none()) {
            Box::pin(tenancy.catch_up(&tenancy.tenants, tenant)).await?;
        }
        if needs_review(shared, request, object) {
            Box::pin(shared.administrators.review(&shared.client, request, shared.now())).await?;
        }
        Ok(Some(shared))
    }
}

/// Returns whether only a review can tell if the sender of a request is an administrator, and a rule may depend on that.
fn needs_review(shared: &Shared, request: &Request<'_>, object: Option<&Value>) -> bool {
    let is_marked = |object: &Value| object.label(MANAGED_BY).or(object.label(protection::PROTECTED_BY)).is_some();
    let is_guarded = shared.trust.is_guarded(request.namespace);
    let matters = match shared.trust.namespace_decides() {
        true => {
            request.group == GROUP
                || is_guarded && !rules::is_ephemeral(request)
                || object.into_iter().chain(request.old).any(is_marked)
        }
        // The namespace of an object that a controller executes may be joining a tenant.
        false => shared.trust.kind(|it| is(request, it) && (is_guarded || !holds_values(it))).is_some(),
    };
    (matters || is(request, &NAMESPACES))
        && !namespaces::is_exempt(shared, request)
        && !request.user.starts_with(TENANT_USERS)
        && !shared.is_named_administrator(request)
}

/// Makes a request identify its object in one way. A collection delete has no name, and kube-apiserver reports a Namespace
/// as being in itself.
fn normalize<'a>(request: &Request<'a>, object: Option<&'a Value>) -> Request<'a> {
    let mut request = *request;
    if request.name.is_empty() {
        request.name = request.old.or(object).map_or("", Value::name);
    }
    match (request.group, request.resource) {
        ("", "namespaces") => request.namespace = "",
        ("", "pods") => request.kind = "Pod",
        _ => {}
    }
    request
}

fn is(request: &Request<'_>, resource: &Resource) -> bool {
    request.group == resource.group && request.resource == resource.plural
}
