//! Requests that end a stored tracker. A later Application of the same name has trackers of the same names, so each
//! request is bound to a UID.

use client::{Api, DeleteParams, Error, Patch, PatchParams};
use object::{Map, Value, map};

use super::Tracker;
use crate::api::metadata::Object;
use runtime::internal::controller::is_race;

impl Tracker {
    /// Deletes the tracker.
    pub(crate) async fn delete(&self, api: &Api) -> Result<(), Error> {
        let params = DeleteParams::default().with_uid(self.text(&["uid"]));
        self.unless_gone(api, api.delete("", self.name(), &params).await).await.map(drop)
    }

    /// Removes the tracker's finalizers.
    pub(crate) async fn release(&self, api: &Api) -> Result<(), Error> {
        self.patch_metadata(api, map! { "finalizers" => Value::Null }).await.map(drop)
    }

    /// Merges `metadata` into the stored tracker. Returns the result, unless the tracker is gone.
    pub(crate) async fn patch_metadata(&self, api: &Api, mut metadata: Map) -> Result<Option<Value>, Error> {
        metadata.insert("uid", self.text(&["uid"]));
        let patch = Patch::Merge(map! { "metadata" => metadata }.into());
        self.unless_gone(api, api.patch("", self.name(), &patch, &PatchParams::default()).await).await
    }

    /// Turns an error into `None` if the tracker no longer exists. Another UID fails a deletion with 409, and a patch with 422.
    async fn unless_gone(&self, api: &Api, outcome: Result<Value, Error>) -> Result<Option<Value>, Error> {
        match outcome {
            Err(error) if error.is_not_found() => Ok(None),
            Err(error) if is_race(&error) || error.is_invalid() => match api.find("", self.name()).await? {
                Some(live) if live.uid() == self.text(&["uid"]) => Err(error),
                _ => Ok(None),
            },
            outcome => outcome.map(Some),
        }
    }
}
