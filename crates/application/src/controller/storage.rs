//! Loads, adopts and releases the trackers of an Application.

use std::sync::Arc;

use client::events::EventType;
use object::{Value, map};
use runtime::internal::controller::{Handle, Live, ignore_gone};
use runtime::status::is_deleted;

use super::Controller;
use super::pass::Reported;
use crate::api::error::Error;
use crate::api::kinds::{APPLICATIONS, TRACKERS};
use crate::api::metadata::Object;
use crate::api::names;
use crate::dispatch::record::update;
use crate::tracker::{Tracker, Trackers, load, parts};

impl Controller {
    /// Returns the trackers of an Application. `listed` are those that were just listed.
    pub(super) async fn trackers(
        &self,
        object: &Handle,
        revision: &str,
        publish_version: &str,
        listed: Vec<Value>,
    ) -> Result<Trackers, Error> {
        let application: &Value = object.seen();
        if let Some(all) = self.known_trackers(application, listed).await
            && let Ok(trackers) = Trackers::classify(all, application.uid(), revision, publish_version)
            && has_no_garbage(&trackers)
        {
            return Ok(trackers);
        }
        let (cached, mut objects) = (self.trackers.indexed("application", &object.key()), Vec::new());
        if is_deleted(application) || lacks_reported_tracker(application, &cached) {
            // A tracker that the cache does not have yet would leak its objects, or make its workflow run again.
            objects = load::list(&self.client, application).await?;
        } else {
            for tracker in cached {
                objects.extend(self.client.api(&TRACKERS).find("", tracker.name()).await?);
            }
        }
        let mut all = load::decode(&self.client, application.namespace(), &objects).await?;
        for tracker in &mut all {
            tracker.rename_clusters(|name| self.fleet.name_now(name));
        }
        self.adopt(object, &mut all).await?;
        Ok(Trackers::classify(all, application.uid(), revision, publish_version)?)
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
        let cached = self.trackers.indexed("application", &key);
        let is_current = |tracker: &Tracker| {
            let version = tracker.metadata.str_at(&["resourceVersion"]);
            cached.iter().any(|it| it.name() == tracker.name() && Some(it.resource_version()) == version)
        };
        let is_complete = all.len() == cached.len() && all.iter().all(is_current);
        (is_complete && !is_deleted(application)).then_some(all)
    }

    /// Deletes the parts that an interrupted write or a deleted tracker has left behind.
    pub(super) async fn collect_parts(&self, key: &str) -> Result<(), client::Error> {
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

    /// Adopts the trackers that an earlier Application of the same name has left, or that a backup has brought back. No edit
    /// has removed their objects, so their data is held.
    async fn adopt(&self, object: &Handle, trackers: &mut [Tracker]) -> Result<(), Error> {
        let uid = object.seen().uid();
        let versions = trackers.iter().filter(|it| !it.is_foreign(uid) && !it.label(names::APP_REVISION).is_empty());
        let revived: Vec<String> =
            versions.filter(|it| it.is_revived(trackers)).map(|it| it.name().to_owned()).collect();
        let is_stray = |tracker: &Tracker| tracker.is_foreign(uid) || revived.iter().any(|name| name == tracker.name());
        if !trackers.iter().any(is_stray) {
            return Ok(());
        }
        // They may be those of a later Application that the cache does not have yet.
        let application = object.confirm().await?;
        trackers.sort_by_key(Tracker::position);
        for (tracker, sequence) in trackers.iter_mut().zip(1..).filter(|(tracker, _)| is_stray(tracker)) {
            let origin =
                if tracker.is_foreign(uid) { "of an earlier Application of this name" } else { "from a backup" };
            let adopt = |tracker: &mut Tracker| {
                if !tracker.is_foreign(uid) {
                    tracker.mark_revived();
                }
                tracker.adopt(uid, sequence);
                true
            };
            update(&self.client.api(&TRACKERS), tracker, adopt).await?;
            let message = format!("adopted ResourceTracker {} {origin}", tracker.name());
            self.record_event(&application, EventType::Normal, "TrackerAdopted", &message);
        }
        Ok(())
    }

    /// Lets the deleted trackers of an Application that no longer exists disappear. Their objects stay.
    pub(super) async fn release_ownerless(&self, key: &str) -> Result<(), Error> {
        let (namespace, name) = key.split_once('/').unwrap_or_default();
        for tracker in self.trackers.indexed("application", key).into_iter().filter(|it| is_deleted(it)) {
            if Live::read(&self.client.api(&APPLICATIONS), namespace, name).await?.is_some() {
                break;
            }
            // A tracker that has changed may have been adopted.
            let release = |latest: &Value| {
                let patch = map! { "metadata" => map! { "finalizers" => Value::Null } };
                (latest.resource_version() == tracker.resource_version()).then(|| patch.into())
            };
            ignore_gone(Handle::new(&self.client.api(&TRACKERS), tracker.clone()).patch(release).await)?;
        }
        Ok(())
    }
}

/// Returns whether the status reports the results of a run whose tracker is not among the `cached` ones.
fn lacks_reported_tracker(application: &Value, cached: &[Arc<Value>]) -> bool {
    let Reported { run, has_applied, .. } = Reported::read(application);
    let keys = cached.iter().flat_map(|it| [it.label(names::APP_REVISION), it.annotation(names::PUBLISH_VERSION)]);
    (has_applied || run.is_over()) && !keys.flatten().any(|key| key == run.key)
}

/// Returns whether trackers give no occasion to delete anything. Garbage collection never relies on a cache.
fn has_no_garbage(trackers: &Trackers) -> bool {
    trackers.current.is_some()
        && trackers.history.iter().all(Tracker::is_archived)
        && trackers.component_revisions.is_none()
        && trackers.held().is_empty()
        && trackers.iter().all(|it| !it.is_deleting() && it.entries.iter().all(|entry| !entry.deleted))
}
