//! Comparing the live objects with the dispatched version, or with a version that has not been applied yet.

use std::borrow::Cow;
use std::collections::BTreeMap;

use client::{Client, PatchParams, WriteParams};
use confidential::Redactor;
use keeper::internal::prune::Reason;
use object::Value;

pub use super::change::Action;
use super::change::{Change, Effect};
use super::clusters::{Clusters, entry_of};
use super::dry_run::check_structure;
use super::forecast::{self, Forecast, Successor};
use super::{Error, charts, history, inputs, namespaced, resources, rollback};
use crate::api::hold::Hold;
use crate::api::kinds::APPLICATIONS;
use crate::api::revision::Revision;
use crate::api::rollouts::Cause;
use crate::api::spec::Component;
use crate::api::view::StatusView;
use crate::api::{names, status};
use crate::dispatch::cause::Origin;
use crate::dispatch::write::{MANAGER, Writer};
use crate::dispatch::{self, lasting, located, named, run_once};
use crate::helm::{Charts, Installation, Previewer, ValuesMask};
use crate::merge::normalize;
use crate::merge::three_way::{self, Access, Change as Write};
use crate::multicluster::Fleet;
use crate::policy::placement::Directory;
use crate::policy::{Policies, Stage};
use crate::tracker::{Entry, ResourceKey, Tracker, TrackerKind, Trackers};
use crate::version::preview::{Omission, Preview};
use crate::version::removal::Renderer;
use crate::version::{Version, period, pinned_revision, publish_version, rollback_target};
use crate::workflow::{self, Plan, Step, upgrade};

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
    Ok(uncorrected(Clusters::all(fleet), application, trackers).await?.into())
}

/// Like [`drift`], for the clusters that the caller can see.
pub(super) async fn uncorrected(
    clusters: Clusters<'_>,
    application: &Value,
    trackers: &Trackers,
) -> Result<Forecast, Error> {
    let mut forecast = Forecast { warnings: namespaced::unknown_manifests(trackers), ..Forecast::default() };
    for (tracker, entry) in healed(application, trackers).into_values().filter(|(_, entry)| entry.raw.is_some()) {
        forecast.changes.extend(match clusters.read(entry).await {
            Ok(live) => healing(clusters.fleet, application, tracker, entry, live).await?,
            Err(why) => Some(Change::unknown(entry, why)),
        });
    }
    Ok(forecast)
}

/// Returns the entries whose drift the manager corrects.
pub(super) fn healed<'a>(
    application: &Value,
    trackers: &'a Trackers,
) -> BTreeMap<ResourceKey, (&'a Tracker, &'a Entry)> {
    trackers.kept(StatusView::of(application).run.has_succeeded())
}

/// Returns the policies under which the objects of a tracker were dispatched.
pub(super) fn recorded_policies(application: &Value, tracker: &Tracker) -> Result<Policies, Error> {
    Ok(tracker.policies().transpose().unwrap_or_else(|| Policies::parse(application).map_err(Into::into))?)
}

/// Returns the change that would correct the drift of a `live` object, or the reason why its policies are invalid.
pub(super) async fn healing(
    fleet: &Fleet,
    application: &Value,
    tracker: &Tracker,
    entry: &Entry,
    live: Option<Value>,
) -> Result<Option<Change>, Error> {
    let policies = &recorded_policies(application, tracker)?;
    if policies.apply_once || tracker.has_finished(entry) {
        return Ok(None);
    }
    let writer = Writer { fleet, owner: &client::cache::key(application), policies, orphans: false, actor: None };
    let origin = Origin { revision: tracker.label(names::APP_REVISION), ..Origin::default() };
    let mut change = predict(writer, entry, live, (Stage::Keep, origin), false).await;
    if let Some(change) = change.as_mut().filter(|_| charts::is_written_by_helm(entry)) {
        let mut mask = ValuesMask::new(Redactor::default(), &[application], &[tracker]);
        Box::pin(change.mask_values(&mut mask, fleet)).await;
    }
    Ok(change)
}

/// Returns what applying `application` would change, including what garbage collection would delete. Definitions,
/// Policies and Workflows among `files` take precedence over those in the cluster. Objects that the deletion guard
/// would hold are among the warnings. Nothing is written.
///
/// # Errors
///
/// If the Application is invalid, or a request to the control plane fails.
pub async fn plan(client: &Client, fleet: &Fleet, application: &Value, files: &[Value]) -> Result<Diff, Error> {
    Ok(of_apply(client, Clusters::all(fleet), application, files).await?.into())
}

/// Like [`plan`], for the clusters that the caller can see. No apply removes a hold, so it lasts unless the files end it.
pub(super) async fn of_apply(
    client: &Client,
    clusters: Clusters<'_>,
    application: &Value,
    files: &[Value],
) -> Result<Forecast, Error> {
    check_structure(application)?;
    let mut applied = Cow::Borrowed(application);
    if let Some(live) = client.api(&APPLICATIONS).find(application.namespace(), application.name()).await?
        && let Some(annotation) = live.annotation(names::HOLD)
    {
        let mut held = application.clone();
        held.set_at(&["metadata", "annotations", names::HOLD], annotation.into());
        if let Some(hold) = Hold::of(&held)
            && !Box::pin(inputs::would_end_hold(client, &live, &hold, files)).await?
        {
            applied = Cow::Owned(held);
        }
    }
    forecast(client, clusters, &applied, files).await
}

/// Unseals the Secrets of a recorded version, if the user can read the key. Otherwise the preview omits their components,
/// and this returns a warning for each.
async fn unseal_referred(client: &Client, application: &Value, version: &mut Version) -> Result<Vec<String>, Error> {
    let mut warnings = Vec::new();
    let sealed: Vec<_> = version.components.iter().filter(|it| version.definitions.is_sealed(it)).collect();
    let keys = if sealed.is_empty() { Vec::new() } else { runtime::internal::sealing::visible_keys(client).await? };
    for component in sealed {
        if !keys.iter().any(|key| version.definitions.unseal(key, application, component).is_ok()) {
            version.definitions.forget_referred(component);
            warnings.push(format!(
                "component {} has sealed Secrets, and you can list no key for them; if the manager has lost it, the current objects are copied",
                component.name
            ));
        }
    }
    Ok(warnings)
}

/// Returns what the manager would do if the Application had the spec and the pins of `application`.
pub(super) async fn forecast(
    client: &Client,
    clusters: Clusters<'_>,
    application: &Value,
    files: &[Value],
) -> Result<Forecast, Error> {
    let (namespace, name, fleet) = (application.namespace(), application.name(), clusters.fleet);
    let live = client.api(&APPLICATIONS).find(namespace, name).await?;
    let mut application = crate::api::semantics::with_default_of(application, live.as_ref());
    // Others own these annotations, so an apply retains them.
    for key in [names::VALUES_REVISION, names::ROLLBACKS] {
        if let Some(value) = live.as_ref().and_then(|live| live.annotation(key)) {
            application.set_at(&["metadata", "annotations", key], value.into());
        }
    }
    let application = &application;
    let trackers = match &live {
        Some(live) => resources::trackers(client, live).await?,
        None => Trackers::default(),
    };
    let revisions = rollback::history(client, application).await?;
    let pinned = pinned_revision(client, application, &revisions).await?;
    let (catalogue, incomplete) = namespaced::catalogue(client, namespace, files).await?;
    // A revision has recorded its definitions.
    let incomplete = incomplete.filter(|_| pinned.is_none());
    let rejected =
        |why: String| Error::Rejected(Vec::from_iter([why].into_iter().chain(incomplete.clone())).join("; "));
    let mut version = Version::resolve(&catalogue, application, pinned.as_ref())
        .await
        .map_err(|it| Error::Rejected(it.why.into()))?;
    version.load_definitions(&catalogue, true).await.map_err(|error| rejected(error.into()))?;
    let holds = |revision: &&Revision| {
        revision.publish_version == publish_version(application) && version.is_held_by(application, revision)
    };
    let next = revisions.last().map_or(1, |last| last.number.saturating_add(1));
    let known = pinned.as_ref().or(revisions.iter().rev().find(holds));
    let revision = known.map_or_else(|| format!("{name}-v{next}"), |revision| revision.name.clone());
    let mut warnings = Vec::from_iter(rollback::hidden_edit(client, application).await?.into_iter().chain(incomplete));
    let pause = live.as_ref().and_then(status::pause);
    warnings.extend(pause.map(|pause| format!("nothing changes while the Application is {pause}")));
    if let Some(live) = &live
        && history::current(live) == revision
        && history::latest(live, &revisions) == revision
        && StatusView::of(live).run.has_succeeded()
        && !pinned.as_ref().is_some_and(|pinned| crate::version::rollback_replaces_edit(application, pinned))
        && charts::with_changed_values(client, application, &trackers, files).await.is_empty()
    {
        // The manager does not render a deployed version again.
        let mut forecast = Forecast::of_deployed(client, clusters, live, &trackers, files).await?;
        forecast.warnings.splice(..0, warnings);
        return Ok(forecast);
    }
    version
        .definitions
        .load_referred(fleet, None, namespace, &version.components)
        .await
        .map_err(|error| Error::Rejected(error.into()))?;
    warnings.extend(unseal_referred(client, application, &mut version).await?);
    let assumed = clusters.directory(live.as_ref().unwrap_or(application));
    version.validate()?;
    let directory: &(dyn Directory + Sync) = if clusters.denial.is_some() { &assumed } else { fleet };
    let owner = &client::cache::key(application);
    let succeeded: Vec<&Value> = revisions.iter().filter(|it| it.succeeded).map(Revision::application).collect();
    let root = trackers.root.as_ref().filter(|_| !namespaced::are_inferred(&trackers));
    let policies = Policies::read(&version.application).map_err(Error::Rejected)?;
    let installation =
        Installation { fleet, owner, policies: &policies, root, is_pinned: pinned.is_some(), succeeded: &succeeded };
    let (previewer, context) = (Previewer { files, installation: Some(installation) }, version.context(&revision));
    let preview = Box::pin(version.preview_with_charts(&context, directory, &previewer)).await;
    let (Preview { objects, omissions }, releases) = preview.map_err(|error| Error::Rejected(error.into()))?;
    warnings.extend(
        omissions.iter().map(|omission| format!("not compared: {}", omission.message)).chain(assumed.warning()),
    );
    let current = live.as_ref().and_then(|live| revisions.iter().find(|it| it.name == history::current(live)));
    let skipped = current.map(|current| skippable(&version.plan, current)).unwrap_or_default();
    let is_uncertain = !omissions.is_empty() || !skipped.is_empty() || assumed.warning().is_some();
    warnings.extend(skipped);
    let mut forecast = Forecast { warnings, is_uncertain, ..Forecast::default() };
    let writer = Writer { fleet, owner, policies: &policies, orphans: false, actor: None };
    let desired = desired_entries(client, writer, &version, objects, &trackers).await;
    let versions: Vec<&Value> = revisions.iter().map(Revision::application).chain([application]).collect();
    let mut mask = ValuesMask::new(releases.redactor.clone(), &versions, &Vec::from_iter(trackers.iter()));
    let (deployed, mut rejections) = (trackers.kept(false), Vec::new());
    let installs =
        |entry: &Entry| entry.identity.kind.kind == "CustomResourceDefinition" || charts::is_written_by_helm(entry);
    let may_add_kinds = !omissions.is_empty() || desired.values().any(installs);
    let is_return = known.is_some_and(|known| lasting::is_return(known, &revisions));
    let has_succeeded = known.is_some_and(Revision::has_ever_succeeded);
    let is_replaced = |entry: &Entry, live: Option<&Value>| {
        live.zip(entry.raw.as_ref()).is_some_and(|(live, raw)| run_once::is_replaced(&policies, live, raw))
    };
    let origin = Origin {
        revision: &revision,
        previewed: Some(application),
        objects: Some(&desired),
        definitions: Some(&version.definitions),
        is_atomic: false,
    };
    for (key, entry) in &desired {
        if !may_add_kinds && is_unserved(fleet, entry).await {
            let version = entry.identity.kind.api_version();
            forecast
                .warnings
                .push(format!("{} cannot be applied while its cluster does not serve {version}", located(entry)));
        }
        forecast.changes.extend(match clusters.read(entry).await {
            Ok(live) if charts::is_written_by_helm(entry) || live.as_ref().is_some_and(charts::is_orphaned_summary) => {
                let recorded = deployed.get(key).and_then(|(_, known)| known.raw.as_ref());
                let predicted =
                    Box::pin(predict_helm(writer, entry, &releases, recorded, live, origin, is_return)).await;
                let (change, rejection) =
                    predicted.unwrap_or_else(|error| (Some(Change::unknown(entry, error.to_string().into())), None));
                rejections.extend(rejection);
                change
            }
            Ok(None) if trackers.inheritable_outcome(entry).is_some() => None,
            Ok(live) if trackers.has_run(entry) || has_succeeded && is_replaced(entry, live.as_ref()) => {
                if live.zip(entry.raw.as_ref()).is_some_and(|(live, raw)| run_once::is_of_other_version(&live, raw)) {
                    let object = located(entry);
                    forecast.warnings.push(format!("{object} has already run for {revision}, so it stays as it is"));
                }
                None
            }
            Ok(live) => predict(writer, entry, live, (Stage::Update, origin), is_return).await,
            Err(why) => Some(Change::unknown(entry, why)),
        });
    }
    let undecided = if policies.collect.keep_legacy { Vec::new() } else { undecided(&trackers, &desired, &omissions) };
    let warn = |entry: &Entry| format!("{} is deleted unless a part that was not compared applies it", named(entry));
    let is_of_helm = |entry: &Entry| crate::helm::is_of_release(entry) || crate::helm::is_revision(entry);
    forecast.warnings.extend(undecided.iter().filter(|entry| !is_of_helm(entry)).map(warn));
    let mut next = application.clone();
    pinned.iter().for_each(|pinned| next.set_at(&["spec"], pinned.spec()));
    let renderer = Renderer { client, catalogue: &catalogue, fleet, actor: None };
    let revisions =
        deployed.into_values().map(|(_, entry)| entry).filter(|it| !it.deleted && releases.has_revision(it));
    let staying = desired.into_values().chain(undecided).chain(revisions.cloned()).collect();
    let guard = forecast::guard(&trackers, &next);
    forecast.add_recreations(&guard.rules);
    forecast.add_releases(&releases, clusters, &guard, &policies).await;
    let period = period::remainder(application, known, cause(application, live.as_ref(), &revision), clock::now());
    let successor = Successor { application: &next, revision: &revision, entries: Some(staying), period };
    forecast.add_garbage(&renderer, (clusters, writer), trackers, successor).await?;
    forecast.add_claims();
    for change in &mut forecast.changes {
        Box::pin(change.mask_values(&mut mask, fleet)).await;
    }
    forecast.warnings.extend(rejections.iter().map(|warning| mask.redact(warning)));
    Ok(forecast)
}

/// Returns a warning for each step that has another condition than in the `current` revision. A preview runs every step.
fn skippable(plan: &Plan, current: &Revision) -> Vec<String> {
    let warn = |Step { name, .. }: &Step| {
        format!(
            "not compared: step {name} has a new condition; if it is skipped, the objects that it applies are pruned"
        )
    };
    plan.newly_conditional(&workflow::recorded_plan(current)).map(warn).collect()
}

/// Returns why the manager would roll out a revision if the `live` Application became `application`.
fn cause(application: &Value, live: Option<&Value>, revision: &str) -> Cause {
    let requested = history::Record::all(application).into_iter().next().map(|record| record.to);
    if live.is_some_and(|live| history::current(live) == revision) {
        Cause::Repetition
    } else if rollback_target(application).or(requested).is_some_and(|target| target == revision) {
        Cause::Rollback
    } else {
        Cause::Edit
    }
}

/// Returns whether the cluster of an entry is known not to serve its kind in the version of its manifest.
async fn is_unserved(fleet: &Fleet, entry: &Entry) -> bool {
    let (Ok(client), kind) = (fleet.client_as(&entry.cluster, None), &entry.identity.kind) else { return false };
    let found = super::clusters::in_time(async { Ok(client.resource_of(&kind.api_version(), &kind.kind).await?) });
    matches!(found.await, Ok(None))
}

/// Returns the entries that the manager would record for rendered objects.
async fn desired_entries(
    client: &Client,
    writer: Writer<'_>,
    version: &Version,
    objects: Vec<Value>,
    trackers: &Trackers,
) -> BTreeMap<ResourceKey, Entry> {
    let mut desired = BTreeMap::new();
    for mut object in objects {
        let is_concerned = |it: &Component| {
            object.label(names::COMPONENT) == Some(&it.name) && upgrade::concerns(it, &version.definitions)
        };
        if object.label(names::TRAIT_TYPE).is_none() && version.components.iter().any(is_concerned) {
            upgrade::preserve(std::slice::from_mut(&mut object), trackers);
        }
        let entry = match writer.entry(object.clone()).await {
            Ok(entry) => Some(entry),
            // An earlier step may install the CRD, or the cluster is not visible.
            Err(_) => entry_of(client, &object).await,
        };
        desired.extend(entry.map(|entry| (entry.key(), entry)));
    }
    desired
}

/// Returns the deployed objects that are not `desired`, but that an omitted part may still apply.
fn undecided(trackers: &Trackers, desired: &BTreeMap<ResourceKey, Entry>, omissions: &[Omission]) -> Vec<Entry> {
    let mut garbage = trackers.kept(false);
    garbage.retain(|key, (tracker, entry)| {
        // The earlier revisions of a Helm release are recorded without a component. An inferred entry may lack it too.
        let is_unassigned = entry.component.is_empty() && (crate::helm::is_of_release(entry) || !tracker.is_stored());
        let may_apply =
            |it: &Omission| is_unassigned || it.component.as_ref().is_none_or(|name| *name == entry.component);
        !desired.contains_key(key) && tracker.kind != TrackerKind::Root && omissions.iter().any(may_apply)
    });
    garbage.into_values().map(|(_, entry)| entry.clone()).collect()
}

/// Returns what Helm would change in the `live` object, and a warning if that would be rejected.
async fn predict_helm(
    writer: Writer<'_>,
    entry: &Entry,
    releases: &Charts,
    recorded: Option<&Value>,
    live: Option<Value>,
    origin: Origin<'_>,
    is_return: bool,
) -> Result<(Option<Change>, Option<String>), dispatch::Error> {
    let mut manifests = [entry.raw.as_ref(), recorded].map(|manifest| manifest.map(Cow::Borrowed));
    let stage = if is_return { Stage::Keep } else { Stage::Update };
    for manifest in manifests.iter_mut().flatten() {
        lasting::keep_live_values(writer, entry, (stage, origin), live.as_ref(), manifest).await?;
    }
    let [wanted, recorded] = manifests;
    let entry = &Entry { raw: wanted.map(Cow::into_owned), ..entry.clone() };
    let Some(change) = charts::change(entry, releases, recorded.as_deref(), live.clone()) else {
        return Ok((None, None));
    };
    Ok((Some(change), charts::rejection(writer.fleet, entry, live.as_ref()).await))
}

/// Returns what applying an entry would change in the `live` object.
async fn predict(
    writer: Writer<'_>,
    entry: &Entry,
    live: Option<Value>,
    (stage, origin): (Stage, Origin<'_>),
    is_return: bool,
) -> Option<Change> {
    match simulate(writer, entry, live, (stage, origin), is_return).await {
        Ok(prediction) => prediction.and_then(|(action, before, after)| Change::new(entry, action, before, after)),
        Err(error) => {
            Some(Change { is_rejected: is_rejection(&error), ..Change::unknown(entry, error.to_string().into()) })
        }
    }
}

/// Returns whether the manager would get the same error as a preview.
fn is_rejection(error: &dispatch::Error) -> bool {
    match error {
        dispatch::Error::Denied(_) => true,
        // An admission webhook or policy may deny the user what it allows the manager.
        dispatch::Error::Client(error) => {
            error.is_invalid()
                && !["denied request", "denied the request"].iter().any(|text| error.to_string().contains(text))
        }
        _ => false,
    }
}

/// An action with the states before and after it, or `None` if nothing would happen.
type Prediction = Result<Option<(Action, Option<Value>, Option<Value>)>, dispatch::Error>;

async fn simulate(
    writer: Writer<'_>,
    entry: &Entry,
    live: Option<Value>,
    (stage, origin): (Stage, Origin<'_>),
    is_return: bool,
) -> Prediction {
    let (Some(desired), policies) = (&entry.raw, writer.policies) else { return Ok(None) };
    let Access::Write(_) = writer.access(entry, live.as_ref(), policies.rights(desired), &named(entry))? else {
        return Ok(None);
    };
    let Some(mut wanted) = policies.once(desired, live.as_ref(), stage)? else { return Ok(None) };
    // A preview is no reconciliation, so only its caller knows of a return.
    let stage = if is_return { Stage::Keep } else { stage };
    lasting::keep_live_values(writer, entry, (stage, origin), live.as_ref(), &mut wanted).await?;
    let cluster = writer.site(&entry.cluster).map_err(dispatch::Error::Cluster)?.cluster;
    let mut wanted: Cow<'_, Value> = Cow::Owned(normalize::manifest(wanted.into_owned()));
    let Some(live) = live else { return Ok(Some((Action::Create, None, Some(wanted.into_owned())))) };
    // A server-side dry run adds the defaults of custom resources and the changes of webhooks.
    let (tried, local) = match lasting::change(writer, entry, origin, Some(&live), &mut wanted, desired).await? {
        Write::None => return Ok(None),
        Write::Create(object) | Write::Recreate(object) => {
            Box::pin(writer.clear_recreation(entry, &live, &object, origin)).await?;
            return Ok(Some((Action::Recreate, Some(live), Some(normalize::stored(object)))));
        }
        Write::Patch(patch) => {
            let params = PatchParams { field_manager: MANAGER.into(), dry_run: true, ..PatchParams::default() };
            (cluster.patch(&entry.identity, &patch, &params).await, three_way::merge(&live, &wanted)?.object)
        }
        Write::Replace(object) => {
            let params = WriteParams { field_manager: MANAGER.into(), dry_run: true, ..WriteParams::default() };
            (cluster.replace(&entry.identity, &object, &params).await, object)
        }
    };
    let after = match tried {
        Err(error) if error.is_forbidden() || runtime::internal::controller::is_race(&error) => local,
        tried => tried?,
    };
    Ok(Some((Action::Update, Some(normalize::stored(live)), Some(normalize::stored(after)))))
}

impl From<Forecast> for Diff {
    fn from(Forecast { changes, outlook, mut warnings, is_uncertain, is_pruning_uncertain, .. }: Forecast) -> Diff {
        let mut differences = Vec::new();
        for Change { entry, effect, before, after, .. } in changes {
            let object = located(&entry);
            match effect {
                Effect::Action(action) => differences.push(Difference { object, action, before, after }),
                Effect::NotVisible(why) => {
                    differences.push(Difference { object, action: Action::Error(why), before, after })
                }
                Effect::Hold(Reason::Moved) => {
                    warnings.push(format!("{object} would move, and be held: {}", Reason::Moved))
                }
                Effect::Hold(reason) => warnings.push(format!("{object} would be held: {reason}")),
            }
        }
        warnings.extend(outlook);
        Diff { differences, warnings, is_uncertain: is_uncertain || is_pruning_uncertain }
    }
}
