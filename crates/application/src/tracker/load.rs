//! Reading the trackers of an Application.

use client::{Client, Error, ListParams};
use object::Value;

use super::{Tracker, TrackerKind, parts};
use crate::api::kinds::TRACKERS;
use crate::api::names;
use crate::api::revision::Revision;
use crate::policy::Policies;

/// Lists the ResourceTrackers of an Application, bypassing every cache.
pub(crate) async fn list(client: &Client, application: &Value) -> Result<Vec<Value>, Error> {
    let (name, namespace) = (application.name(), application.namespace());
    let label_selector = format!("{}={name},{}={namespace}", names::APP_NAME, names::APP_NAMESPACE);
    Ok(client.api(&TRACKERS).list("", &ListParams { label_selector, ..ListParams::default() }).await?.items)
}

/// Decodes trackers. One that does not record its policies, such as KubeVela's, gets those of its revision.
///
/// # Errors
///
/// [`Error::Content`] if a tracker or a revision is damaged, otherwise the API server's.
pub(crate) async fn decode(client: &Client, namespace: &str, objects: &[Value]) -> Result<Vec<Tracker>, Error> {
    let mut trackers = Vec::with_capacity(objects.len());
    for object in objects {
        let mut tracker = parts::read(&client.api(&TRACKERS), object).await?;
        if tracker.kind == TrackerKind::Versioned
            && !tracker.has_policies()
            && let Some(revision) = Revision::fetch(client, namespace, tracker.label(names::APP_REVISION)).await?
        {
            tracker.set_json_annotation(names::POLICIES, &Policies::list_of(revision.application()));
        }
        trackers.push(tracker);
    }
    Ok(trackers)
}
