//! Comparing the live objects with the dispatched version, or with a version that has not been applied yet.

use std::collections::BTreeMap;

use client::{Client, PatchParams, WriteParams};
use object::Value;

use super::dry_run::{check_structure, mask_secrets};
use super::forecast::{Forecast, name_revision};
use super::{Error, resources, rollback};
use crate::api::kinds::APPLICATIONS;
use crate::api::names;
use crate::dispatch::write::{MANAGER, Writer};
use crate::dispatch::{located, named};
use crate::merge::normalize;
use crate::merge::three_way::{self, Access, Change};
use crate::multicluster::Fleet;
use crate::policy::{Policies, Stage};
use crate::tracker::{Entry, ResourceKey, TrackerKind, Trackers};
use crate::version::preview::Omission;
use crate::version::removal::Renderer;
use crate::version::{Version, pinned_revision, publish_version};
use crate::workflow::upgrade;

/// What the manager would do with an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Action {
    /// It is created.
    Create,
    /// It is patched or replaced.
    Update,
    /// It is deleted and created again.
    Recreate,
    /// Garbage collection deletes it.
    Delete,
    /// It stays, but the Application no longer manages it.
    Orphan,
    /// It cannot be read or applied, for this reason.
    Error(String),
}

/// The difference for one object. The values of Secrets are masked.
#[derive(Clone, Debug)]
pub struct Difference {
    /// The kind, the name and, unless it is the local one, the cluster.
    pub object: String,
    /// What would happen.
    pub action: Action,
    /// The live state.
    pub before: Option<Value>,
    /// The state afterwards.
    pub after: Option<Value>,
}

/// The result of a comparison.
#[derive(Clone, Debug, Default)]
pub struct Diff {
    /// The objects that would change.
    pub differences: Vec<Difference>,
    /// The limits of the comparison.
    pub warnings: Vec<String>,
    /// Whether a new version has parts that cannot be compared in advance.
    pub is_uncertain: bool,
}

/// Returns what healing would change. Fields that `apply-once` exempts and finished Jobs do not count as drift.
///
/// # Errors
///
/// If the policies of the dispatched version cannot be read.
pub async fn drift(fleet: &Fleet, application: &Value, trackers: &Trackers) -> Result<Diff, Error> {
    let (owner, mut diff) = (client::cache::key(application), Diff::default());
    diff.warnings = super::namespaced::unknown_manifests(trackers);
    let is_complete = application.str_at(&["status", "workflow", "status"]) == Some("succeeded");
    for (tracker, entry) in trackers.kept(is_complete).into_values() {
        let policies = tracker.policies().transpose().unwrap_or_else(|| Policies::read(application));
        let policies = &policies.map_err(Error::Rejected)?;
        if !policies.apply_once && !tracker.has_finished(entry) {
            let writer = Writer { fleet, owner: &owner, policies, orphans: false, actor: None };
            diff.add(entry, predict(writer, entry, Stage::Keep).await);
        }
    }
    Ok(diff)
}

/// Returns what applying `application` would change, including what garbage collection would delete. Definitions,
/// Policies and Workflows among `files` take precedence over those in the cluster. Objects that the deletion guard
/// would hold are among the warnings. Nothing is written.
///
/// # Errors
///
/// If the Application is invalid, or a request to the control plane fails.
pub async fn plan(client: &Client, fleet: &Fleet, application: &Value, files: &[Value]) -> Result<Diff, Error> {
    let Forecast { mut diff, held } = forecast(client, fleet, application, files).await?;
    diff.warnings.extend(held);
    Ok(diff)
}

/// [`plan`], with the objects that would be held listed separately.
///
/// # Errors
///
/// If the Application is invalid, or a request to the control plane fails.
#[doc(hidden)]
pub async fn forecast(client: &Client, fleet: &Fleet, application: &Value, files: &[Value]) -> Result<Forecast, Error> {
    check_structure(application)?;
    let (namespace, name) = (application.namespace(), application.name());
    let live = client.api(&APPLICATIONS).find(namespace, name).await?;
    let mut trackers = match &live {
        Some(live) => resources::trackers(client, live).await?,
        None => Trackers::default(),
    };
    let revisions = rollback::history(client, application).await?;
    let pinned = pinned_revision(client, application, &revisions).await?;
    let (catalogue, incomplete) = super::namespaced::catalogue(client, namespace, files).await?;
    let rejected =
        |why: String| Error::Rejected(Vec::from_iter([why].into_iter().chain(incomplete.clone())).join("; "));
    let mut version =
        Version::resolve(&catalogue, application, pinned.as_ref()).await.map_err(|it| Error::Rejected(it.why))?;
    version.load_definitions(&catalogue, true).await.map_err(rejected)?;
    let holds = |revision: &&crate::api::revision::Revision| {
        revision.publish_version == publish_version(application) && version.is_held_by(application, revision)
    };
    let next = revisions.last().map_or(1, |last| last.number.saturating_add(1));
    let revision = pinned.as_ref().or(revisions.iter().rev().find(holds));
    let revision = revision.map_or_else(|| format!("{name}-v{next}"), |revision| revision.name.clone());
    let mut warnings = Vec::from_iter(rollback::hidden_edit(client, application).await?.into_iter().chain(incomplete));
    if let Some(live) = &live
        && live.str_at(&["status", "latestRevision", "name"]) == Some(&revision)
        && live.str_at(&["status", "workflow", "status"]) == Some("succeeded")
    {
        // The manager does not render a deployed version again.
        let mut forecast = Forecast::of_deployed(client, fleet, live, &trackers, files).await?;
        forecast.diff.warnings.splice(..0, warnings);
        return Ok(forecast);
    }
    version.definitions.load_referred(fleet, None, namespace, &version.components).await.map_err(Error::Rejected)?;
    let preview = version
        .validate()
        .and_then(|()| version.preview(&version.context(&revision), fleet))
        .map_err(Error::Rejected)?;
    warnings.extend(preview.omissions.iter().map(|omission| format!("not compared: {}", omission.message)));
    let (owner, policies) =
        (client::cache::key(application), Policies::read(&version.application).map_err(Error::Rejected)?);
    let writer = Writer { fleet, owner: &owner, policies: &policies, orphans: false, actor: None };
    let mut desired: BTreeMap<ResourceKey, Entry> = BTreeMap::new();
    for mut object in preview.objects {
        let mut components = version.components.iter().filter(|it| object.label(names::COMPONENT) == Some(&it.name));
        if object.label(names::TRAIT_TYPE).is_none() && components.any(|it| upgrade::concerns(it, &version.definitions))
        {
            upgrade::preserve(std::slice::from_mut(&mut object), &trackers);
        }
        // The kind may be one whose CRD an earlier step installs.
        let entry = writer.entry(object.clone()).await.ok().or_else(|| Entry::of(&object));
        desired.extend(entry.map(|entry| (entry.key(), entry)));
    }
    let mut diff = Diff { differences: Vec::new(), warnings, is_uncertain: !preview.omissions.is_empty() };
    for entry in desired.values() {
        diff.add(entry, predict(writer, entry, Stage::Update).await);
    }
    let mut garbage = trackers.kept(false);
    garbage.retain(|key, (tracker, _)| {
        !policies.collect.keep_legacy && !desired.contains_key(key) && tracker.kind != TrackerKind::Root
    });
    let mut desired: Vec<Entry> = desired.into_values().collect();
    for (_, entry) in garbage.into_values() {
        let may_apply = |omission: &Omission| omission.component.as_ref().is_none_or(|name| *name == entry.component);
        if preview.omissions.iter().any(may_apply) {
            diff.warnings.push(format!("{} is deleted unless a part that was not compared applies it", named(entry)));
            desired.push(entry.clone());
        }
    }
    live.iter().for_each(|live| name_revision(&mut trackers, live));
    let mut next = application.clone();
    pinned.iter().for_each(|pinned| next.set_at(&["spec"], pinned.spec()));
    let renderer = Renderer { client, catalogue: &catalogue, fleet, actor: None };
    let mut forecast = Forecast { diff, held: Vec::new() };
    forecast.add_garbage(&renderer, writer, trackers, desired, (&next, &revision)).await?;
    Ok(forecast)
}

/// An action with the states before and after it, or `None` if nothing would happen.
type Prediction = Result<Option<(Action, Option<Value>, Option<Value>)>, String>;

async fn predict(writer: Writer<'_>, entry: &Entry, stage: Stage) -> Prediction {
    let Some(desired) = &entry.raw else { return Ok(None) };
    let (live, policies) = (writer.fleet.live(entry).await?, writer.policies);
    let Access::Write(_) = three_way::access(live.as_ref(), writer.owner, policies.rights(desired), &named(entry))?
    else {
        return Ok(None);
    };
    let Some(mut wanted) = policies.once(desired, live.as_ref(), stage)? else { return Ok(None) };
    if stage == Stage::Keep {
        let kept = crate::dispatch::autoscaling::keep_replicas(writer.fleet, entry, live.as_ref(), &mut wanted).await;
        kept.map_err(|error| error.to_string())?;
    }
    let (cluster, wanted) = (writer.site(&entry.cluster)?.cluster, normalize::manifest(wanted.into_owned()));
    let Some(live) = live else { return Ok(Some((Action::Create, None, Some(wanted)))) };
    // A server-side dry run adds the defaults of custom resources and the changes of webhooks.
    let (tried, local) = match three_way::change(Some(&live), &wanted, desired, &policies.strategy(desired))? {
        Change::None => return Ok(None),
        Change::Create(object) | Change::Recreate(object) => {
            return Ok(Some((Action::Recreate, Some(live), Some(normalize::stored(object)))));
        }
        Change::Patch(patch) => {
            let params = PatchParams { field_manager: MANAGER.into(), dry_run: true, ..PatchParams::default() };
            (cluster.patch(&entry.identity, &patch, &params).await, three_way::merge(&live, &wanted)?.1)
        }
        Change::Replace(object) => {
            let params = WriteParams { field_manager: MANAGER.into(), dry_run: true, ..WriteParams::default() };
            (cluster.replace(&entry.identity, &object, &params).await, object)
        }
    };
    let after = match tried {
        Err(error) if error.is_forbidden() || error.is_conflict() => local,
        tried => tried.map_err(|error| error.to_string())?,
    };
    Ok(Some((Action::Update, Some(normalize::stored(live)), Some(normalize::stored(after)))))
}

impl Diff {
    pub(super) fn add(&mut self, entry: &Entry, prediction: Prediction) {
        let Some((action, before, after)) = prediction.unwrap_or_else(|why| Some((Action::Error(why), None, None)))
        else {
            return;
        };
        let (mut before, mut after) = (before.map(displayed), after.map(displayed));
        if action == Action::Update && before == after {
            return;
        }
        let unmasked = before.clone();
        before.iter_mut().for_each(|before| mask_secrets(before, after.as_ref(), "before"));
        after.iter_mut().for_each(|after| mask_secrets(after, unmasked.as_ref(), "after"));
        self.differences.push(Difference { object: located(entry), action, before, after });
    }
}

/// Removes the status, and the metadata that changes with every version.
fn displayed(mut object: Value) -> Value {
    object.remove_at(&["status"]);
    for label in [names::APP_REVISION, names::REVISION_HASH] {
        object.remove_at(&["metadata", "labels", label]);
    }
    for annotation in [names::PUBLISH_VERSION, "kubectl.kubernetes.io/last-applied-configuration"] {
        object.remove_at(&["metadata", "annotations", annotation]);
    }
    normalize::without_bookkeeping(normalize::manifest(object))
}
