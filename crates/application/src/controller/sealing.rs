//! Seals the Secrets that a revision records, because more users can read revisions than Secrets.

use client::Error;
use client::events::EventType;
use confidential::{Redactor, Scope};
use object::Value;
use runtime::internal::sealing;

use super::Controller;
use crate::merge::normalize::is_core;
use crate::version::Version;

impl Controller {
    /// Seals the Secrets among the referred objects of a new revision.
    pub(super) async fn seal_referred(&self, application: &Value, revision: &mut Value) -> Result<(), Error> {
        let referred = revision.get_mut("spec").and_then(|spec| spec.get_mut("referredObjects")?.as_array_mut());
        let secrets: Vec<&mut Value> = referred.into_iter().flatten().filter(|it| is_core(it, "Secret")).collect();
        if !secrets.is_empty() {
            let key = sealing::key(&self.client).await?;
            let scope = Scope::Revisions { namespace: application.namespace(), application: application.name() };
            secrets.into_iter().for_each(|secret| key.seal_secret(scope, secret, &Redactor::default()));
        }
        Ok(())
    }

    /// Unseals the Secrets of a recorded version. A component for which that fails loses its recorded objects.
    pub(super) async fn unseal_referred(&self, application: &Value, version: &mut Version) -> Result<(), Error> {
        let sealed: Vec<_> = version.components.iter().filter(|it| version.definitions.is_sealed(it)).collect();
        if sealed.is_empty() {
            return Ok(());
        }
        let key = sealing::key(&self.client).await?;
        for component in sealed {
            if let Err(error) = version.definitions.unseal(&key, application, component) {
                version.definitions.forget_referred(component);
                let name = &component.name;
                let message = format!(
                    "component {name} uses its current objects, because a recorded Secret is unreadable: {error}"
                );
                self.record_event(application, EventType::Warning, "FailedUnseal", &message);
            }
        }
        Ok(())
    }
}
