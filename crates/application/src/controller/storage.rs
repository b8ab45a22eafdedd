//! What the controller reads and writes of applications themselves.

use client::events::EventType;
use client::{Error, Patch, PatchParams};
use object::{Value, map};

use super::Controller;
use crate::api::kinds::{APPLICATIONS, TRACKERS};
use crate::api::status::Status;
use crate::dispatch::record::store;
use crate::tracker::{Tracker, Trackers, load};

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
        for tracker in &mut all {
            tracker.rename_clusters(|name| self.fleet.name_now(name));
        }
        if let Err(why) = self.adopt(application, &mut all).await? {
            return Ok(Err(why));
        }
        Ok(Trackers::classify(all, application.meta_str("uid"), revision, publish_version))
    }

    /// Adopts the trackers that an earlier Application of the same name has left, as after a restore from a backup.
    async fn adopt(&self, application: &Value, trackers: &mut [Tracker]) -> Result<Result<(), String>, Error> {
        let uid = application.meta_str("uid");
        if !trackers.iter().any(|tracker| tracker.is_foreign(uid)) {
            return Ok(Ok(()));
        }
        let live = self.client.api(&APPLICATIONS).find(application.namespace(), application.name()).await?;
        if live.is_none_or(|live| live.meta_str("uid") != uid) {
            return Err(Error::Content("the Application has been replaced".to_owned()));
        }
        trackers.sort_by_key(Tracker::position);
        for (tracker, sequence) in trackers.iter_mut().zip(1..).filter(|(tracker, _)| tracker.is_foreign(uid)) {
            tracker.adopt(uid, sequence);
            if let Err(error) = store(&self.client.api(&TRACKERS), tracker).await {
                return Ok(Err(error.to_string()));
            }
            let message = format!("adopted ResourceTracker {} of an earlier Application of this name", tracker.name());
            self.record_event(application, EventType::Normal, "TrackerAdopted", &message);
        }
        Ok(Ok(()))
    }

    /// Lets the deleted trackers of an Application that no longer exists disappear. Their objects stay.
    pub(super) async fn release_ownerless(&self, key: &str) -> Result<(), Error> {
        let (namespace, name) = key.split_once('/').unwrap_or_default();
        for tracker in self.trackers.indexed("application", key).iter().filter(|it| runtime::status::is_deleted(it)) {
            if self.client.api(&APPLICATIONS).find(namespace, name).await?.is_some() {
                break;
            }
            let metadata =
                map! { "finalizers" => Value::Null, "resourceVersion" => tracker.meta_str("resourceVersion") };
            let patch = Patch::Merge(map! { "metadata" => metadata }.into());
            match self.client.api(&TRACKERS).patch("", tracker.name(), &patch, &PatchParams::default()).await {
                Err(error) if !error.is_not_found() => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }
}
