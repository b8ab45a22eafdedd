//! Ends the pause of an Application at the requested time.

use std::time::Duration;

use object::{Value, map};
use runtime::internal::controller::{Error, Handle};

use super::Controller;
use super::edits::patch_unless_edited;
use crate::api::{names, status};

impl Controller {
    /// Removes a pause whose end has come, and an end whose pause has been removed. Returns when to reconcile again, unless the
    /// Application has no valid end.
    pub(super) async fn expire_pause(&self, object: &Handle) -> Result<Option<Duration>, Error> {
        let application: &Value = object.seen();
        let Some(end) = status::pause_end(application) else { return Ok(None) };
        let left = Duration::try_from(end.duration_since(self.now())).unwrap_or_default();
        if status::pause(application).is_some() && !left.is_zero() {
            return Ok(Some(left));
        }
        let metadata = map! {
            "labels" => map! { names::PAUSE => Value::Null },
            "annotations" => map! { names::PAUSED_UNTIL => Value::Null },
        };
        // An edit in the meantime may be another pause.
        patch_unless_edited(object, application, map! { "metadata" => metadata }.into()).await?;
        Ok(Some(Duration::ZERO))
    }
}
