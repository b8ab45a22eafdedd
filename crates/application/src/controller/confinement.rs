//! Confines an Application unless it and all its sources are trusted, and lists those that are not confined.

use std::collections::BTreeMap;

use client::Resource;
use client::events::EventType;
use object::Value;
use runtime::internal::confinement::{CONFINED_BECAUSE, UNRECORDED};
use runtime::internal::controller::Handle;

use super::Controller;
use crate::admission::confinement::executed_kinds;
use crate::api::confinement::is_confined;
use crate::api::error::Error;
use crate::api::kinds::{APPLICATIONS, DEFINITION_REVISIONS};
use crate::api::metadata::Object;
use crate::definition::catalog::{HELD_BY, SYSTEM_NAMESPACE};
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
                "these Applications are not confined to their tenant; review them with `stanchion tenant trust -A`"
            );
        }
    }

    /// Ensures that the tenant of a confined Application has its permissions.
    pub(super) async fn grant(&self, application: &Value) -> Result<(), client::Error> {
        match &self.fleet.limits().boundary {
            Some(boundary) if is_confined(application) => boundary.grant(application.namespace()).await,
            _ => Ok(()),
        }
    }

    /// Confines an Application unless it is trusted or confined already. Returns the confined version.
    pub(super) async fn enforce_trust(&self, object: &Handle) -> Result<Option<Handle>, client::Error> {
        let application: &Value = object.seen();
        let Some(boundary) = self.fleet.limits().boundary.as_ref().filter(|_| !is_confined(application)) else {
            return Ok(None);
        };
        if boundary.verify(&APPLICATIONS, application, "").await? {
            return Ok(None);
        }
        let mut changed = boundary.enforce(&APPLICATIONS, application.clone()).await?;
        if is_confined(&changed) {
            changed.remove_at(&["metadata", "managedFields"]);
            self.report_confined(&changed, changed.annotation(CONFINED_BECAUSE).unwrap_or(UNRECORDED));
        }
        Ok(Some(Handle::new(object.api(), changed)))
    }

    /// Confines an Application if anything that its version has loaded is not trusted.
    ///
    /// # Errors
    ///
    /// If the Application was not confined yet. The version must not be used then; the new label triggers a reconciliation.
    pub(super) async fn check_sources(&self, application: &Value, version: &Version) -> Result<(), Error> {
        if is_confined(application) {
            return Ok(());
        }
        let sources: Vec<&Value> =
            version.definitions.loaded().chain(version.sources.iter().map(AsRef::as_ref)).collect();
        for source in sources {
            let reason =
                self.distrust(source).await.map_err(|error| Error::within("failed to verify a source", error))?;
            if let Some(reason) = reason {
                let key = client::cache::key(application);
                let confined = self.fleet.confine(&key, application.uid(), &reason).await;
                confined.map_err(|error| Error::within("failed to confine the Application", error))?;
                return Err(self.report_confined(application, &reason).into());
            }
        }
        Ok(())
    }

    /// Returns why a source must not be executed with the manager's permissions.
    async fn distrust(&self, source: &Value) -> Result<Option<String>, Error> {
        let stored = source.at(&HELD_BY).unwrap_or(source);
        // An administrator may have promoted a member's definition by copying it, labels included.
        if stored.namespace() == SYSTEM_NAMESPACE && !self.fleet.guards(SYSTEM_NAMESPACE).await? {
            return Ok(None);
        }
        let kind = source.str_at(&["kind"]).unwrap_or("definition");
        if is_confined(source) {
            return Ok(Some(format!("a tenant member wrote {kind} {}", source.name())));
        }
        // Built-in definitions have no UID. Nor have those in an ApplicationRevision, which is a source itself.
        let Some(boundary) = self.fleet.limits().boundary.as_ref().filter(|_| !stored.uid().is_empty()) else {
            return Ok(None);
        };
        let is_meant = |resource: &Resource| stored.kind() == resource.kind;
        let resource = match source.at(&HELD_BY) {
            Some(_) => DEFINITION_REVISIONS,
            None => executed_kinds().into_iter().find(is_meant).ok_or_else(|| format!("unknown kind {kind}"))?,
        };
        if boundary.verify(&resource, stored, "").await? {
            return Ok(None);
        }
        if !resource.kind.ends_with("Revision") {
            boundary.enforce(&resource, stored.clone()).await?;
        }
        Ok(Some(format!("no administrator is known to have written {} {}", resource.kind, stored.name())))
    }

    fn report_confined(&self, application: &Value, reason: &str) -> String {
        let message = format!("the Application is confined, because {reason}");
        self.record_event(application, EventType::Warning, "Confined", &message);
        message
    }
}
