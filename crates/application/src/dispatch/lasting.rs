//! The live values that neither healing nor a rollback takes back: an autoscaler's replicas, and the size of a claim.

use std::borrow::Cow;

use client::{Error, ListParams};
use kinds::quantity::Quantity;
use object::Value;

use crate::api::metadata::Object;
use crate::api::revision::Revision;
use crate::api::rollouts::Record;
use crate::merge::three_way::owner_of;
use crate::multicluster::Fleet;
use crate::policy::Stage;
use crate::tracker::Entry;

const REPLICAS: [&str; 2] = ["spec", "replicas"];
const STORAGE: [&str; 4] = ["spec", "resources", "requests", "storage"];

/// Returns whether deploying a revision is a return to it: it has succeeded before, or one of `all` is later. Only a new
/// version sets those values. The metadata of the revisions is enough.
pub(crate) fn is_return(revision: &Revision, all: &[Revision]) -> bool {
    revision.succeeded_at().is_some()
        || Record::of(&revision.object).last_success().is_some()
        || all.iter().any(|other| other.number > revision.number)
}

/// Copies those values to a manifest or a patch with the labels of its Application, unless a new version sets them. Sends a
/// request only if the replicas differ.
///
/// # Errors
///
/// If the autoscalers cannot be listed for a reason that may pass. The workload must not be scaled down then.
pub(crate) async fn keep_live_values(
    fleet: &Fleet,
    entry: &Entry,
    stage: Stage,
    live: Option<&Value>,
    wanted: &mut Cow<'_, Value>,
) -> Result<(), Error> {
    let is_return = || owner_of(wanted).and_then(|owner| fleet.releases.terms(&owner)).is_some_and(|it| it.is_return);
    let Some(live) = live.filter(|_| stage == Stage::Keep || is_return()) else { return Ok(()) };
    if let Some(size) = live.at(&STORAGE).filter(|_| has_grown(live, wanted)) {
        wanted.to_mut().set_at(&STORAGE, size.clone());
    }
    let Some(replicas) = live.at(&REPLICAS) else { return Ok(()) };
    if wanted.at(&REPLICAS).is_some_and(|declared| declared != replicas) && is_autoscaled(fleet, entry).await? {
        wanted.to_mut().set_at(&REPLICAS, replicas.clone());
    }
    Ok(())
}

/// Returns whether a live object is a claim that is larger than its manifest. The API server lets no claim shrink.
fn has_grown(live: &Value, wanted: &Value) -> bool {
    let size = |object: &Value| Quantity::parse(object.str_at(&STORAGE)?).ok();
    live.kind() == "PersistentVolumeClaim" && size(live).zip(size(wanted)).is_some_and(|(live, wanted)| live > wanted)
}

async fn is_autoscaled(fleet: &Fleet, entry: &Entry) -> Result<bool, Error> {
    let id = &entry.identity;
    if id.namespace.is_empty() {
        return Ok(false);
    }
    // An Application need not have the permission to read autoscalers, and learns nothing else about them.
    let client = fleet.client_as(&entry.cluster, None).map_err(Error::Content)?;
    let Some(resource) = client.resource_of("autoscaling/v1", "HorizontalPodAutoscaler").await? else {
        return Ok(false);
    };
    let autoscalers = match client.api(&resource).list(&id.namespace, &ListParams::default()).await {
        Err(error) if error.is_forbidden() => return Ok(false),
        listed => listed?.items,
    };
    Ok(autoscalers.iter().any(|autoscaler| {
        let target = |key| autoscaler.str_at(&["spec", "scaleTargetRef", key]).unwrap_or_default();
        let group = target("apiVersion").split_once('/').map_or("", |(group, _)| group);
        (group, target("kind"), target("name")) == (&*id.kind.group, &*id.kind.kind, &*id.name)
    }))
}
