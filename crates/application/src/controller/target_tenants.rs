//! Keeps the record of the tenants in whose namespaces an Application has objects, which a restore compares with the present ones.

use std::collections::BTreeSet;
use std::time::Duration;

use keeper::internal::moves;
use runtime::internal::controller::{Error, Handle};
use runtime::internal::resync_after;

use super::Controller;
use crate::api::status;
use crate::tracker::{Tracker, load};

impl Controller {
    /// Records the tenants of an Application's other namespaces. Returns whether it has any such namespace.
    pub(super) async fn record_tenants(
        &self,
        object: &Handle,
        trackers: Vec<&Tracker>,
        has_succeeded: bool,
    ) -> Result<bool, Error> {
        let Some(boundary) = &self.fleet.limits().boundary else { return Ok(false) };
        let entries = trackers.iter().filter(|it| !it.is_archived()).flat_map(|it| &it.entries);
        let mut names =
            BTreeSet::from_iter(entries.filter(|it| it.cluster.is_empty()).map(|it| it.identity.namespace.as_str()));
        names.remove(object.seen().namespace());
        let namespaces = Vec::from_iter(names.into_iter().filter(|name| !name.is_empty()));
        object
            .patch(|latest| moves::recording(latest, &namespaces, |name| boundary.namespace(name), has_succeeded))
            .await?;
        Ok(!namespaces.is_empty())
    }

    /// Does so for a paused Application, whose namespaces can still move. Returns when to repeat it, because nothing watches
    /// its objects after a restart.
    pub(super) async fn record_paused_tenants(&self, object: &Handle) -> Result<Option<Duration>, Error> {
        let application = object.seen();
        if status::pause(application).is_none() || self.fleet.limits().boundary.is_none() {
            return Ok(None);
        }
        let stored = load::list(&self.client, application).await?;
        let trackers = match load::decode(&self.client, application.namespace(), &stored).await {
            // The pause must still expire. The status reports the tracker then.
            Err(client::Error::Content(_)) => return Ok(None),
            decoded => decoded?,
        };
        let has_targets = self.record_tenants(object, trackers.iter().collect(), false).await?;
        Ok(has_targets.then(|| resync_after(self.options.resync)))
    }
}
