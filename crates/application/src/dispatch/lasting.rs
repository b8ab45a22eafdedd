//! The live values that neither healing nor a rollback takes back: an autoscaler's replicas, irreversible changes, and the
//! fields whose change would destroy data.

use std::borrow::Cow;

use client::ListParams;
use keeper::internal::removal::Verdict;
use keeper::internal::removal::scaling::{FIRST_ORDINAL, as_deletion, loses_claims, ordinals};
use object::Value;

use super::cause::Origin;
use super::write::Writer;
use super::{Error, described, located};
use crate::api::field;
use crate::api::revision::Revision;
use crate::merge::irreversible;
use crate::merge::three_way::{self, Change, owner_of};
use crate::policy::Stage;
use crate::tracker::{Entry, ResourceKey};

const REPLICAS: [&str; 2] = ["spec", "replicas"];

/// Returns whether deploying a revision is a return to it: it has succeeded before, or one of `all` is later. Only a new
/// version sets those values. The metadata of the revisions is enough.
pub(crate) fn is_return(revision: &Revision, all: &[Revision]) -> bool {
    revision.has_ever_succeeded() || all.iter().any(|other| other.number > revision.number)
}

/// Copies those values to a manifest or a patch with the labels of its Application, unless a new version sets them. Sends a
/// request only if the replicas differ.
///
/// # Errors
///
/// If the autoscalers or the Application cannot be read for a reason that may pass. The workload must not be scaled down then.
pub(crate) async fn keep_live_values(
    writer: Writer<'_>,
    entry: &Entry,
    (stage, origin): (Stage, Origin<'_>),
    live: Option<&Value>,
    wanted: &mut Cow<'_, Value>,
) -> Result<(), Error> {
    if let Some(live) = live.filter(|live| loses_claims(&entry.identity.object(), live, wanted))
        && Box::pin(spares_claims(writer, entry, origin, live, wanted)).await?
    {
        if !origin.is_atomic {
            note_kept(writer, entry, "its replicas, because scaling down would delete claims", "scale it");
        }
        let kept = ordinals(live);
        if ordinals(wanted).start != kept.start {
            wanted.to_mut().set_at(&FIRST_ORDINAL, kept.start.into());
        }
        wanted.to_mut().set_at(&REPLICAS, live.at(&REPLICAS).cloned().unwrap_or(Value::Int(1)));
    }
    let fleet = writer.fleet;
    let is_return = || owner_of(wanted).and_then(|owner| fleet.releases.terms(&owner)).is_some_and(|it| it.is_return);
    let Some(live) = live.filter(|_| stage == Stage::Keep || is_return()) else { return Ok(()) };
    irreversible::keep(live, wanted);
    let Some(replicas) = live.at(&REPLICAS) else { return Ok(()) };
    let declared = wanted.at(&REPLICAS);
    // Removing the field resets it to one replica.
    let was_declared = || three_way::original(live).is_some_and(|applied| Value::from(applied).at(&REPLICAS).is_some());
    // Zero replicas turn an autoscaler off, so it would neither reach nor leave them for a version.
    let changes_version = stage != Stage::Keep || Origin::of(live).revision != origin.revision;
    let starts_or_stops = changes_version && [declared, Some(replicas)].contains(&Some(&Value::Int(0)));
    if declared.map_or_else(was_declared, |declared| declared != replicas)
        && !starts_or_stops
        && is_autoscaled(writer, entry, origin).await.map_err(|error| Error::request(&entry.identity, error))?
    {
        wanted.to_mut().set_at(&REPLICAS, replicas.clone());
    }
    Ok(())
}

/// Returns the write that brings a live object to the `wanted` state. If the deletion table holds its recreation, the fields that
/// ask for one keep their live values.
///
/// # Errors
///
/// If the states cannot be compared, or the facts about a recreation cannot be read.
pub(crate) async fn change(
    writer: Writer<'_>,
    entry: &Entry,
    origin: Origin<'_>,
    live: Option<&Value>,
    wanted: &mut Cow<'_, Value>,
    declared: &Value,
) -> Result<Change, Error> {
    let mut strategy = writer.policies.strategy(declared);
    if live.is_some_and(|live| keeper::internal::restore::has_former_role(live, wanted)) {
        strategy.recreate_fields.push("roleRef".into());
    }
    let compare = |wanted: &Value| {
        three_way::change(live, wanted, declared, &strategy)
            .map_err(|reason| Error::within(described(&entry.identity), reason))
    };
    let change = compare(wanted)?;
    let Some(live) = live.filter(|_| matches!(change, Change::Recreate(_))) else { return Ok(change) };
    let differs = |applied: &Value| strategy.recreates(applied, declared);
    if !matches!(Box::pin(writer.decide_destruction(entry, live, origin, &differs)).await?, Verdict::Hold(_)) {
        return Ok(change);
    }
    note_kept(writer, entry, "its recreateFields, because recreating it would delete data", "delete it");
    for name in &strategy.recreate_fields {
        let path = field::steps(name);
        if let Some(value) = field::at(live, &path) {
            field::put(wanted.to_mut(), &path, value.clone());
        }
    }
    compare(wanted)
}

/// Returns whether the deletion table keeps the claims that scaling down a StatefulSet would delete.
async fn spares_claims(
    writer: Writer<'_>,
    entry: &Entry,
    origin: Origin<'_>,
    live: &Value,
    wanted: &Value,
) -> Result<bool, Error> {
    // A marked claim may not be back yet.
    writer.await_restore(entry, wanted).await?;
    // An edit says nothing about the replicas that someone else has added.
    let differs = |applied: &Value| {
        let [before, now] = [applied, live].map(ordinals);
        before != ordinals(wanted) && before.start <= now.start && now.end <= before.end
    };
    Ok(!writer.decide_destruction(entry, &as_deletion(live, wanted), origin, &differs).await?.is_deletion())
}

fn note_kept(writer: Writer<'_>, entry: &Entry, kept: &str, remedy: &str) {
    let message = format!("{} keeps {kept}; if you want that, {remedy} yourself", located(entry));
    writer.fleet.journal.note_kept_data(writer.owner, entry, message);
}

/// Returns the autoscalers that target a workload.
pub(crate) async fn autoscalers(writer: Writer<'_>, entry: &Entry) -> Result<Vec<Value>, client::Error> {
    let id = &entry.identity;
    if id.namespace.is_empty() {
        return Ok(Vec::new());
    }
    // An Application need not have the permission to read autoscalers, and learns nothing else about them.
    let client = writer.fleet.client_as(&entry.cluster, None).map_err(client::Error::Content)?;
    let Some(resource) = client.resource_of("autoscaling/v1", "HorizontalPodAutoscaler").await? else {
        return Ok(Vec::new());
    };
    let mut autoscalers = match client.api(&resource).list(&id.namespace, &ListParams::default()).await {
        Err(error) if error.is_forbidden() => Vec::new(),
        listed => listed?.items,
    };
    autoscalers.retain(|autoscaler| {
        let target = |key| autoscaler.str_at(&["spec", "scaleTargetRef", key]).unwrap_or_default();
        let group = target("apiVersion").split_once('/').map_or("", |(group, _)| group);
        (group, target("kind"), target("name")) == (&*id.kind.group, &*id.kind.kind, &*id.name)
    });
    Ok(autoscalers)
}

/// Returns whether an autoscaler targets a workload. One that the Application is about to prune does not count.
async fn is_autoscaled(writer: Writer<'_>, entry: &Entry, origin: Origin<'_>) -> Result<bool, client::Error> {
    let (fleet, id, autoscalers) = (writer.fleet, &entry.identity, autoscalers(writer, entry).await?);
    // The manager claims the objects of earlier versions until the workflow has shown which ones the current version has.
    let is_declared = |object: keeper::ObjectKey| match origin.objects {
        Some(objects) => objects.contains_key(&ResourceKey { object, cluster: entry.cluster.clone() }),
        None => fleet
            .site(&entry.cluster)
            .is_ok_and(|site| site.keeper.claimants(&object).iter().any(|it| &**it == writer.owner)),
    };
    let knows_pruned = !writer.policies.collect.keep_legacy && is_declared(id.object());
    let is_pruned = |autoscaler: &Value| {
        let (group, kind) = ("autoscaling".into(), "HorizontalPodAutoscaler".into());
        let key = keeper::ObjectKey { group, kind, namespace: id.namespace.clone(), name: autoscaler.name().into() };
        knows_pruned && owner_of(autoscaler).as_deref() == Some(writer.owner) && !is_declared(key)
    };
    Ok(!autoscalers.iter().all(is_pruned))
}
