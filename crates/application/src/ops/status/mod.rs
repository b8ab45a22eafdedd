//! The complete status of an Application: its workflow, its objects and their Pods, drift, and held objects.

mod drift;
mod objects;
mod pods;
mod steps;
mod tree;

use client::Client;
use futures_util::future::join3;
use object::{Value, map};

use super::clusters::Clusters;
use super::held::Held;
use super::seen::Seen;
use super::{count, history, namespaced, summary};
use crate::api::metadata::Object;
use crate::api::revision::Revision;
use crate::tracker::Trackers;
use crate::workflow::{plan, recorded_plan};

/// Reads the status. A part that cannot be read is marked, or becomes a warning.
pub(super) async fn read(client: &Client, clusters: Clusters<'_>, application: &Value, trackers: &Trackers) -> Value {
    let (objects, revision, corrections) = join3(
        objects::inspect(clusters, application, trackers),
        Revision::fetch(client, application.namespace(), history::current(application)),
        drift::corrections(client, application, trackers),
    )
    .await;
    let mut warnings: Vec<String> = objects.iter().filter_map(|object| object.warning.clone()).collect();
    if namespaced::are_inferred(trackers) {
        let unknown = objects.iter().filter(|it| it.entry.raw.is_none() && !it.uid.is_empty());
        warnings.extend(unknown.map(|it| namespaced::unknown_manifest(it.entry)));
    }
    let revision = revision.unwrap_or_else(|error| {
        warnings.push(format!("failed to read the current revision: {error}"));
        None
    });
    // A pinned or rejected spec is not the one that runs.
    let deployed = revision.as_ref().map_or(application, Revision::application);
    let plan = revision.as_ref().map_or_else(|| plan(application, None).unwrap_or_default(), recorded_plan);
    let held = Held::of(application, trackers);
    let (tree, findings) = tree::describe(clusters, application, deployed, &objects);
    map! {
        "uid" => application.uid(),
        "resourceVersion" => application.resource_version(),
        "seen" => Seen::describe(application),
        "summary" => summary::with_findings(application, &findings),
        "workflow" => steps::describe(application, &plan),
        "clusters" => tree,
        "drift" => objects.iter().flat_map(|object| object.drift.clone()).collect::<Vec<_>>(),
        "corrections" => corrections,
        "held" => held.describe(application),
        "heldOmitted" => count(held.omitted),
        "warnings" => warnings,
    }
    .into()
}
