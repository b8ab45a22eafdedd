//! What the controller reads and writes of applications themselves.

use client::events::EventType;
use client::{Error, Patch, PatchParams};
use object::{Value, map};

use super::Controller;
use crate::api::kinds::{APPLICATIONS, TRACKERS};
use crate::api::names;
use crate::api::status::Status;
use crate::dispatch::record::store;
use crate::tracker::{Tracker, Trackers, load, parts};

impl Controller {
    /// Changes the metadata of an Application.
    pub(super) async fn patch(&self, application: &Value, patch: Value) -> Result<(), Error> {
        self.patched(application, patch).await.map(drop)
    }

    /// Adds the controller's finalizer. Returns the changed Application, unless it no longer exists.
    pub(super) async fn add_finalizer(&self, application: &Value) -> Result<Option<Value>, Error> {
        let all = [application.meta_list("finalizers"), vec![names::FINALIZER]].concat();
        let metadata = map! { "finalizers" => all, "resourceVersion" => application.meta_str("resourceVersion") };
        self.patched(application, map! { "metadata" => metadata }.into()).await
    }

    async fn patched(&self, application: &Value, patch: Value) -> Result<Option<Value>, Error> {
        let api = self.client.api(&APPLICATIONS);
        let (namespace, name) = (application.namespace(), application.name());
        match api.patch(namespace, name, &Patch::Merge(patch), &PatchParams::default()).await {
            Ok(mut changed) => {
                self.wrote(&changed);
                changed.remove_at(&["metadata", "managedFields"]);
                Ok(Some(changed))
            }
            Err(error) if error.is_not_found() => Ok(None),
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

    /// Returns the trackers of an Application, or why they cannot be used. `listed` are those that were just listed.
    pub(super) async fn trackers(
        &self,
        application: &Value,
        revision: &str,
        publish_version: &str,
        listed: Vec<Value>,
    ) -> Result<Result<Trackers, String>, Error> {
        let key = client::cache::key(application);
        if let Some(all) = self.known_trackers(application, listed).await
            && let Ok(trackers) = Trackers::classify(all, application.meta_str("uid"), revision, publish_version)
            && has_no_garbage(&trackers)
        {
            return Ok(Ok(trackers));
        }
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

    /// Returns the listed or recently used trackers of a live Application, if the cache has exactly those versions.
    async fn known_trackers(&self, application: &Value, listed: Vec<Value>) -> Option<Vec<Tracker>> {
        let key = client::cache::key(application);
        let recent = self.memory.lock().recent.take(&key);
        let mut all = match recent {
            Some(recent) => recent,
            None => load::decode(&self.client, application.namespace(), &listed).await.ok()?,
        };
        for tracker in &mut all {
            tracker.rename_clusters(|name| self.fleet.name_now(name));
        }
        let names = self.tracker_names(&key);
        let is_current = |tracker: &Tracker| {
            let cached = self.trackers.get_key(tracker.name()).filter(|_| names.contains(tracker.name()));
            cached
                .is_some_and(|it| Some(it.meta_str("resourceVersion")) == tracker.metadata.str_at(&["resourceVersion"]))
        };
        let is_complete = all.len() == names.len() && all.iter().all(is_current);
        (is_complete && !runtime::status::is_deleted(application)).then_some(all)
    }

    /// Deletes the parts that an interrupted write or a deleted tracker has left behind.
    pub(super) async fn collect_parts(&self, key: &str) -> Result<(), Error> {
        let (parts, cached) = (self.trackers.indexed("parts", key), self.trackers.indexed("application", key));
        let parts: Vec<&Value> = parts.iter().map(AsRef::as_ref).collect();
        if parts::unused(&parts, &cached.iter().map(AsRef::as_ref).collect::<Vec<_>>()).is_empty() {
            return Ok(());
        }
        let (namespace, name) = key.split_once('/').unwrap_or_default();
        let application = map! { "metadata" => map! { "namespace" => namespace, "name" => name } };
        let stored = load::list(&self.client, &application.into()).await?;
        let unused = parts::unused(&parts, &stored.iter().collect::<Vec<_>>());
        parts::delete(&self.client.api(&TRACKERS), unused).await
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

/// Returns whether trackers give no occasion to delete anything. Garbage collection never relies on a cache.
fn has_no_garbage(trackers: &Trackers) -> bool {
    trackers.current.is_some()
        && trackers.history.iter().all(Tracker::is_archived)
        && trackers.component_revisions.is_none()
        && trackers.held().is_empty()
        && trackers.iter().all(|it| !it.is_deleting() && it.entries.iter().all(|entry| !entry.deleted))
}
