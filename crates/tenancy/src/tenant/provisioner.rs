//! Grants tenant users the permission to create and patch namespaces, but only while admission narrows it.
//!
//! RBAC cannot limit that permission to a tenant. The controller therefore sends a dry-run request that admission always
//! rejects, and binds the role only if it was rejected and nobody has narrowed the webhook configurations.

use super::narrowing::{Hold, is_narrowed};
use super::{owners, roles};
use crate::api::MANAGER;
use crate::api::objects::{OwnerReference, RoleBinding};
use crate::api::subject::{RBAC, RbacSubject, Subject};
use crate::generated::delete_unchanged;
use crate::shared::Shared;
use client::cache::Selection;
use client::resources::{CLUSTER_ROLE_BINDINGS, NAMESPACES};
use client::{Cache, Error, Patch, PatchParams, Queue, Resource, WriteParams};
use keeper::tracking::CREATED_BY;
use object::{Value, map};
use parking_lot::Mutex;
use runtime::internal::controller::{Live, is_declared_change};
use runtime::internal::typed;
use runtime::runner::Reconciler;
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;
use tokio::time::Instant;

/// The name of the namespace in the probe.
pub const PROBE: &str = "stanchion-admission-probe";
/// The cause in the status that rejects the probe.
pub const PROBE_CAUSE: &str = "AdmissionProbe";
const REGISTRATION: &str = "admissionregistration.k8s.io";
const MUTATING_WEBHOOKS: Resource =
    Resource::known(REGISTRATION, "v1", "mutatingwebhookconfigurations", "MutatingWebhookConfiguration", false);
/// ValidatingWebhookConfigurations.
pub const VALIDATING_WEBHOOKS: Resource =
    Resource::known(REGISTRATION, "v1", "validatingwebhookconfigurations", "ValidatingWebhookConfiguration", false);
/// The name of the manager's two webhook configurations.
pub const WEBHOOKS_NAME: &str = "stanchion-manager";
/// How long a starting manager may take to register its webhooks before Tenants report them as missing.
const GRACE: Duration = Duration::from_secs(5);
const KEY: &str = "provisioner";

/// The controller of the provisioner binding.
pub struct Provisioner {
    shared: Arc<Shared>,
    webhooks: Arc<Cache>,
    mutating_webhooks: Arc<Cache>,
    hold: Arc<Mutex<Hold>>,
    tenants: Queue,
    started: Instant,
}

impl Provisioner {
    /// Creates the controller and connects it to `queue`. `tenants` is the queue of the Tenant controller.
    pub fn new(shared: Arc<Shared>, queue: &Queue, tenants: Queue) -> Self {
        let hold: Arc<Mutex<Hold>> = Arc::default();
        let [webhooks, mutating_webhooks] = [VALIDATING_WEBHOOKS, MUTATING_WEBHOOKS].map(|resource| {
            let selection = Selection { field_selector: format!("metadata.name={WEBHOOKS_NAME}"), ..Selection::default() };
            let cache = Cache::open(shared.client.api(&resource), selection);
            let (queue, hold) = (queue.clone(), hold.clone());
            cache.subscribe(move |change| {
                match [&change.old, &change.new].map(|it| it.as_deref().is_some_and(is_narrowed)) {
                    [false, true] => {
                        tracing::warn!(
                            "another writer has changed {} {WEBHOOKS_NAME}; tenant owners cannot write namespaces until it stays restored",
                            resource.kind
                        );
                        queue.add(KEY.to_owned());
                    }
                    [true, false] => hold.lock().start(Instant::now()),
                    _ => {}
                }
                // API servers take a moment to load a webhook configuration.
                queue.after(KEY.to_owned(), Duration::from_millis(100));
            });
            cache
        });
        for cache in [&shared.configurations, &shared.tenant_owners, &shared.promoted_owners] {
            let queue = queue.clone();
            cache.subscribe(move |change| {
                if is_declared_change(change) {
                    queue.add(KEY.to_owned());
                }
            });
        }
        let own = queue.clone();
        shared.cluster_role_bindings.subscribe(move |change| {
            if change.old.as_ref().is_some_and(|old| old.label(CREATED_BY) == Some(roles::CREATOR)) {
                own.add(KEY.to_owned());
            }
        });
        let (own, promoted) = (queue.clone(), shared.promoted_owners.clone());
        shared.tenancy.tenants.subscribe(move |change| {
            if !promoted.is_empty() && is_declared_change(change) {
                own.add(KEY.to_owned());
            }
        });
        queue.add(KEY.to_owned());
        Provisioner { shared, webhooks, mutating_webhooks, hold, tenants, started: Instant::now() }
    }

    /// Returns whether some requests may bypass the webhooks, even if the probe does not.
    fn is_narrowed(&self) -> bool {
        let mut configurations = self.webhooks.list().into_iter().chain(self.mutating_webhooks.list());
        configurations.any(|configuration| is_narrowed(&configuration)) || self.hold.lock().is_on(Instant::now())
    }

    async fn is_admission_active(&self) -> Result<bool, Error> {
        let probe = map! { "apiVersion" => "v1", "kind" => "Namespace", "metadata" => map! { "name" => PROBE } }.into();
        let params = WriteParams { dry_run: true, ..WriteParams::default() };
        let Err(error) = self.shared.client.api(&NAMESPACES).create_with("", &probe, &params).await else {
            return Ok(false);
        };
        // An API server names a webhook only in its message.
        let message = error.to_string();
        if error.has_cause(PROBE_CAUSE) {
            Ok(true)
        } else if message.contains(&format!("webhook \"namespaces.{WEBHOOKS_NAME}")) {
            if self.started.elapsed() > GRACE && client::failures::should_warn("webhooks", "unreachable") {
                tracing::warn!(%error, "the API server cannot call the webhooks, and rejects writes in tenants");
            }
            // An unreachable webhook fails closed, so it is a guard too.
            Ok(true)
        } else if error.is_already_exists() {
            Ok(false)
        } else if message.contains("projectcapsule.dev\"") {
            Err(Error::Content(format!("Capsule's webhook configurations are still installed; delete them: {message}")))
        } else {
            Err(error)
        }
    }

    fn subjects(&self) -> Vec<RbacSubject> {
        let shared = &self.shared;
        let mut subjects = owners::users(shared);
        subjects.extend(shared.configuration().administrators.iter().cloned());
        subjects.extend(shared.tenancy.parsed().iter().flat_map(|tenant| owners::promoted_owners(shared, tenant)));
        // One malformed ServiceAccount name must not block the others.
        subjects
            .iter()
            .map(Subject::to_rbac)
            .filter(|subject| !subject.api_group.is_empty() || !subject.namespace.is_empty())
            .collect()
    }

    async fn bind(&self, name: &str, is_active: bool) -> Result<(), Error> {
        let webhooks = Live::read(&self.shared.client.api(&VALIDATING_WEBHOOKS), "", WEBHOOKS_NAME).await?;
        let reference = webhooks.and_then(|webhooks| webhooks.owner_reference());
        // The cache may still show a configuration that is deleted.
        let is_active = is_active && (reference.is_some() || self.webhooks.is_empty());
        let subjects = if is_active { self.subjects() } else { Vec::new() };
        let api = self.shared.client.api(&CLUSTER_ROLE_BINDINGS);
        let mut metadata = map! { "name" => name, "labels" => map! { CREATED_BY => roles::CREATOR } };
        if let Some(reference) = reference {
            // Uninstalling the webhooks then revokes the permission, even if no manager runs.
            metadata.insert("ownerReferences", vec![reference]);
        } else if is_active {
            metadata.insert("annotations", map! { roles::IN_PROCESS => "true" });
        }
        let binding = map! {
            "apiVersion" => CLUSTER_ROLE_BINDINGS.api_version(), "kind" => "ClusterRoleBinding", "metadata" => metadata,
            "roleRef" => map! { "apiGroup" => RBAC, "kind" => "ClusterRole", "name" => name }, "subjects" => typed::write(&subjects),
        };
        let live = self.shared.cluster_role_bindings.get("", name);
        let binding = Value::from(binding);
        let is_current = live.is_some_and(|live| {
            RoleBinding::read(&live).subjects == subjects
                && live.label(CREATED_BY) == Some(roles::CREATOR)
                && live.annotation(roles::IN_PROCESS) == binding.annotation(roles::IN_PROCESS)
                && OwnerReference::of(&live).eq(OwnerReference::of(&binding))
        });
        if !is_current {
            let apply = Patch::Apply { object: binding, manager: MANAGER.to_owned(), force: true };
            api.patch("", name, &apply, &PatchParams::default()).await?;
        }
        for old in self.shared.cluster_role_bindings.list() {
            if old.label(CREATED_BY) == Some(roles::CREATOR) && old.name() != name {
                delete_unchanged(&api, &old).await?;
            }
        }
        Ok(())
    }
}

impl Reconciler for Provisioner {
    const NAME: &'static str = "rbac";

    async fn sync(&self, _: &str) -> Result<Option<Duration>, Error> {
        self.webhooks.synced().await;
        self.mutating_webhooks.synced().await;
        let probed = if self.is_narrowed() { Ok(false) } else { self.is_admission_active().await };
        let is_registered = !self.webhooks.is_empty();
        let is_active = match &probed {
            Ok(is_active) => *is_active,
            // Another admission policy may reject the probe first.
            Err(error) if error.is_forbidden() || error.is_invalid() || error.code() == 400 => is_registered,
            Err(_) => return probed.map(|_| None),
        };
        let is_starting = self.started.elapsed() < GRACE;
        let is_lacking = !is_active && !is_starting;
        if self.shared.lacks_admission.swap(is_lacking, Ordering::Relaxed) != is_lacking {
            self.shared.tenancy.tenants().iter().for_each(|tenant| self.tenants.add(tenant.name().to_owned()));
        }
        let configuration = self.shared.configuration();
        let applied = roles::apply(&self.shared.client, &configuration).await;
        self.bind(&configuration.rbac.provisioner, is_active && configuration.error.is_none()).await?;
        let is_expected = !is_active && (is_starting || is_registered);
        applied.map(|()| Some(Duration::from_secs(if is_expected { 1 } else { 60 })))
    }
}
