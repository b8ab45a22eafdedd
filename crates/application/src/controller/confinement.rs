//! Confines an Application that is rendered from a member's input, and lists those that are not confined.

use std::collections::BTreeMap;

use client::Error;
use client::events::EventType;
use object::{Value, map};

use super::Controller;
use crate::api::confinement::{CONFINED, UNCONFINE, is_confined};
use crate::definition::catalog::SYSTEM_NAMESPACE;
use crate::multicluster::boundary::Limits;
use crate::version::Version;

impl Controller {
    /// Sets the limits. It has an effect only before the controller runs.
    #[doc(hidden)]
    pub fn limit(&self, limits: Limits) {
        _ = self.fleet.limits.set(limits);
    }

    /// Logs the Applications in each tenant that are not confined. Their authors are unknown after an upgrade.
    #[doc(hidden)]
    pub async fn report_unconfined(&self) {
        self.applications.synced().await;
        let mut tenants: BTreeMap<String, Vec<String>> = BTreeMap::new();
        for application in self.applications.list().iter().filter(|application| !is_confined(application)) {
            if let Some(tenant) = self.fleet.tenant_of(application.namespace()) {
                tenants.entry(tenant.name).or_default().push(client::cache::key(application));
            }
        }
        for (tenant, applications) in tenants {
            tracing::warn!(
                tenant,
                applications = applications.join(","),
                "these Applications are not confined to their tenant; label any that a member wrote with {CONFINED}=true"
            );
        }
    }

    /// Ensures that the tenant of a confined Application has its permissions.
    pub(super) async fn grant(&self, application: &Value) -> Result<(), Error> {
        match &self.fleet.limits().boundary {
            Some(boundary) if is_confined(application) => boundary.grant(application.namespace()).await,
            _ => Ok(()),
        }
    }

    /// Confines an Application if a member wrote anything that its version has loaded.
    ///
    /// # Errors
    ///
    /// If the Application was not confined yet. The version must not be used then; the new label triggers a reconciliation.
    pub(super) async fn check_sources(&self, application: &Value, version: &Version) -> Result<(), String> {
        // An administrator may have promoted a member's definition by copying it, labels included.
        let is_promoted =
            |source: &Value| source.namespace() == SYSTEM_NAMESPACE && self.fleet.tenant_of(SYSTEM_NAMESPACE).is_none();
        let mut sources = version.definitions.loaded().chain(version.sources.iter().map(AsRef::as_ref));
        let source = sources.find(|source| is_confined(source) && !is_promoted(source));
        let Some(source) = source.filter(|_| !is_confined(application)) else { return Ok(()) };
        let kind = source.str_at(&["kind"]).unwrap_or("definition");
        let message = format!("the Application is confined, because a tenant member wrote {kind} {}", source.name());
        let metadata = map! {
            "uid" => application.meta_str("uid"),
            "labels" => map! { CONFINED => "true" },
            "annotations" => map! { UNCONFINE => Value::Null },
        };
        let patched = self.patch(application, map! { "metadata" => metadata }.into()).await;
        patched.map_err(|error| format!("failed to confine the Application: {error}"))?;
        self.record_event(application, EventType::Warning, "Confined", &message);
        Err(message)
    }
}
