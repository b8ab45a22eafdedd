//! Corrects the records that an earlier release or a restore from a backup has left.

use client::PatchParams;
use keeper::internal::is_pruning_key;
use object::{Map, Value, map};
use runtime::internal::controller::Handle;
use runtime::status::is_deleted;

use super::Controller;
use super::cached::OWNERLESS;
use crate::api::error::Error;
use crate::api::metadata::Object;
use crate::api::revision::{self, Revision};
use crate::dispatch::Dispatcher;
use crate::dispatch::record::Slot;
use crate::tracker::Tracker;

impl Controller {
    /// Makes a live Application the owner of its revisions again. A backup has no owner references, and a revision
    /// without one would turn the next deletion into an orphaning.
    pub(super) async fn adopt_revisions(&self, object: &Handle) -> Result<(), Error> {
        let mut ownerless = self.revisions(object.seen());
        ownerless.retain(|revision| revision.object.get(OWNERLESS).is_some());
        if ownerless.is_empty() || is_deleted(&*object.confirm().await?) {
            return Ok(());
        }
        self.set_owners(&ownerless, vec![revision::owner(object.seen())].into()).await?;
        // A deletion with `--cascade=orphan` may have come in between, and found no reference to remove.
        if is_deleted(&*object.confirm().await?) {
            self.set_owners(&ownerless, Value::Null).await?;
        }
        Ok(())
    }

    async fn set_owners(&self, revisions: &[Revision], owners: Value) -> Result<(), Error> {
        for Revision { object, name, .. } in revisions {
            let metadata = map! { "uid" => object.uid(), "ownerReferences" => owners.clone() };
            self.patch_revision(object, name, map! { "metadata" => metadata }.into(), PatchParams::default()).await?;
        }
        Ok(())
    }
}

/// Removes the keys of GitOps tools that the manifests have inherited from their Application, as they did until
/// release 0.4.0. Healing then removes them from the objects.
pub(super) async fn disinherit(application: &Value, dispatcher: &mut Dispatcher<'_>) -> Result<(), Error> {
    let keys_of = |part: &'static str| {
        let keys = application.at(&["metadata", part]).and_then(Value::as_object).into_iter().flat_map(Map::keys);
        keys.filter(|key| is_pruning_key(key)).map(move |key| ["metadata", part, key])
    };
    let paths: Vec<[&str; 3]> = keys_of("labels").chain(keys_of("annotations")).collect();
    if paths.is_empty() {
        return Ok(());
    }
    let is_affected = |tracker: &Tracker| {
        let mut manifests = tracker.entries.iter().filter_map(|entry| entry.raw.as_ref());
        manifests.any(|manifest| {
            paths.iter().any(|path| manifest.at(path).is_some_and(|it| application.at(path) == Some(it)))
        })
    };
    let remove = |tracker: &mut Tracker| {
        for manifest in tracker.entries.iter_mut().filter_map(|entry| entry.raw.as_mut()) {
            for path in &paths {
                if manifest.at(path) == application.at(path) {
                    manifest.remove_at(path);
                }
            }
        }
        true
    };
    if dispatcher.trackers.current.as_ref().is_some_and(is_affected) {
        dispatcher.update(Slot::Current, remove).await?;
    }
    if dispatcher.trackers.root.as_ref().is_some_and(is_affected) {
        dispatcher.update(Slot::Root, remove).await?;
    }
    Ok(())
}
