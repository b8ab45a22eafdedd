//! Which clusters an application concerns.

use std::collections::BTreeSet;

use compact_str::CompactString;
use object::Value;

use super::Controller;
use crate::api::names;
use crate::api::spec::text;
use crate::api::status::Status;
use crate::dispatch::Dispatcher;
use crate::policy::placement;
use crate::tracker::Trackers;
use crate::version::Version;

/// The field of the status with the clusters that selectors found.
const SELECTED: &str = "selectedClusters";

impl Controller {
    /// Notes which clusters concern an application, and says which of them cannot be asked.
    pub(super) fn place(&self, key: &str, trackers: &Trackers, status: &mut Status) {
        let entries = trackers.iter().filter(|tracker| !tracker.is_archived()).flat_map(|tracker| &tracker.entries);
        let mut clusters: BTreeSet<CompactString> = entries.map(|entry| entry.cluster.clone()).collect();
        let services = status.fields.get("services").and_then(Value::as_array).unwrap_or_default();
        clusters.extend(services.iter().map(|service| self.fleet.name_now(&text(service, "cluster"))));
        let troubles: Vec<String> = clusters.iter().filter_map(|cluster| self.fleet.trouble(cluster)).collect();
        self.fleet.place(key, clusters);
        match troubles.is_empty() {
            true => status.drop_conditions(&["ClustersReachable"]),
            false => status.condition("ClustersReachable", false, "Unreachable", &troubles.join("; ")),
        }
    }

    /// Returns the clusters that a version deploys to, including those that only an external Workflow names.
    pub(super) fn reach(&self, version: &Version) -> Vec<String> {
        let mut application = version.application.clone();
        if let Some(steps) = version.definitions.workflow().and_then(|workflow| workflow.get("steps")) {
            application.set_at(&["spec", "workflow", "steps"], steps.clone());
        }
        placement::reach(&application, self.fleet.as_ref())
    }

    /// Returns the clusters that the label selectors of an Application match, if it has any.
    pub(super) fn selection(&self, application: &Value) -> Option<Value> {
        placement::selection(application, self.fleet.as_ref()).map(Value::from)
    }
}

/// Returns the selection for which the workflow last started. KubeVela's CRD prunes it from the status.
pub(super) fn last_selection(status: &Status, trackers: &Trackers) -> Option<Value> {
    status
        .fields
        .get(SELECTED)
        .cloned()
        .or_else(|| trackers.current.as_ref()?.json_annotation(names::SELECTED_CLUSTERS))
}

/// Records a selection in the status and in the current tracker.
pub(super) async fn record_selection(
    selection: Option<Value>,
    status: &mut Status,
    dispatcher: &mut Dispatcher<'_>,
) -> Result<(), String> {
    let Some(selection) = selection else {
        status.fields.remove(SELECTED);
        return Ok(());
    };
    status.fields.insert(SELECTED, selection.clone());
    let current = dispatcher.trackers.current.as_mut();
    if current.is_some_and(|current| current.set_json_annotation(names::SELECTED_CLUSTERS, &selection)) {
        dispatcher.save(true).await?;
    }
    Ok(())
}
