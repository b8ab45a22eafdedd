//! What the controller reads and writes of applications themselves.

use client::{Error, Patch, PatchParams};
use object::Value;

use super::Controller;
use crate::api::kinds::{APPLICATIONS, TRACKERS};
use crate::api::status::Status;
use crate::tracker::{Trackers, load};

impl Controller {
    /// Changes the application's metadata.
    pub(super) async fn patch(&self, application: &Value, patch: Value) -> Result<(), Error> {
        let api = self.client.api(&APPLICATIONS);
        let (namespace, name) = (application.namespace(), application.name());
        let changed = api.patch(namespace, name, &Patch::Merge(patch), &PatchParams::default()).await;
        match changed {
            Ok(changed) => {
                self.wrote(&changed);
                Ok(())
            }
            Err(error) if error.is_not_found() => Ok(()),
            Err(error) => Err(error),
        }
    }

    pub(super) async fn write_status(&self, application: &Value, status: Status) -> Result<(), Error> {
        let Some(patch) = status.patch(application) else { return Ok(()) };
        let api = self.client.api(&APPLICATIONS);
        let (namespace, name) = (application.namespace(), application.name());
        match api.patch(namespace, name, &Patch::Merge(patch), &PatchParams::status()).await {
            Ok(changed) => {
                self.wrote(&changed);
                Ok(())
            }
            Err(error) if error.is_not_found() => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// The trackers of an application, sorted; or why they cannot be used.
    pub(super) async fn trackers(
        &self,
        application: &Value,
        revision: &str,
        publish_version: &str,
    ) -> Result<Result<Trackers, String>, Error> {
        let key = client::cache::key(application);
        let mut objects = Vec::new();
        if runtime::status::is_deleted(application) {
            // A tracker that the cache does not have yet would leak its objects.
            objects = load::list(&self.client, application).await?;
        } else {
            for name in self.tracker_names(&key) {
                objects.extend(self.client.api(&TRACKERS).find("", &name).await?);
            }
        }
        let mut all = match load::decode(&self.client, application.namespace(), &objects).await {
            Err(Error::Content(why)) => return Ok(Err(why)),
            decoded => decoded?,
        };
        // Clusters may have been renamed since.
        for entry in all.iter_mut().flat_map(|tracker| &mut tracker.entries) {
            entry.cluster = self.fleet.name_now(&entry.cluster);
        }
        Ok(Trackers::classify(all, application.meta_str("uid"), revision, publish_version))
    }
}
