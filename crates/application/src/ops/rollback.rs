//! The revision history, and rollbacks.

use client::{Client, Patch, PatchParams, Resource, WriteParams};
use object::{Value, map};
use runtime::internal::Semantics;
use runtime::status::is_deleted;

use super::history::{self, ROLLBACKS, Record};
use super::seen::{Aspect, Intent, Seen};
use super::{Error, FIELD_MANAGER, OperationError, ownership, resources, update};
use crate::api::hold::Hold;
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::revision::Revision;
use crate::api::spec::list;
use crate::api::{names, rollouts, status};
use crate::version::{has_spec_of, pinned_revision, publish_version, rollback_replaces_edit};

/// The field manager that shares the record of rollbacks, so that the next `app up` does not remove it.
const RECORD_MANAGER: &str = "stanchion-rollback";

/// The field manager of a hold. No apply of another manager removes it.
const HOLD_MANAGER: &str = "stanchion-hold";

/// The most characters of a reason.
const MAX_REASON: usize = 500;

const SELF_REVIEWS: Resource =
    Resource::known("authentication.k8s.io", "v1", "selfsubjectreviews", "SelfSubjectReview", false);

/// The parameters of a rollback.
#[doc(hidden)]
#[derive(Clone, Copy, Debug, Default)]
pub struct RollbackRequest<'a> {
    /// The name, publish version or number of the target. The default is as for [`rollback`].
    pub to: Option<&'a str>,
    /// The reason to record.
    pub reason: &'a str,
    /// The precondition.
    pub seen: Option<&'a Seen>,
    /// Whether the spec stays as it is, and the target runs in its place until it changes.
    pub holds: bool,
}

/// The outcome of [`request`].
pub(super) struct Requested {
    pub application: Value,
    pub record: Record,
    pub warnings: Vec<String>,
    /// Whether the target was the current revision already.
    pub is_current: bool,
    /// Whether it was, but runs again because its rollout has not succeeded.
    pub replaces_run: bool,
}

/// A rollback that has been requested.
#[derive(Clone, Debug)]
pub struct Rollback {
    /// The name of the target revision.
    pub revision: String,
    /// The updated Application.
    pub application: Value,
}

/// Returns the revisions of an Application, oldest first, and decompressed unless they are damaged.
///
/// # Errors
///
/// If they cannot be listed.
pub async fn history(client: &Client, application: &Value) -> Result<Vec<Revision>, Error> {
    let all = Revision::list(client, application).await?;
    Ok(all.into_iter().map(|revision| Revision::decode(revision.object.clone()).unwrap_or(revision)).collect())
}

/// Returns a warning if a hold or the publish version of an Application pins a spec other than the one it has.
///
/// # Errors
///
/// If the revisions cannot be read.
pub async fn hidden_edit(client: &Client, application: &Value) -> Result<Option<String>, Error> {
    let (name, version) = (application.name(), publish_version(application));
    if let Some(hold) = Hold::of(application) {
        return Ok(Some(format!("application {name:?} is not deployed as declared: {}", hold.message())));
    }
    if version.is_empty() {
        return Ok(None);
    }
    let pinned = pinned_revision(client, application, &Revision::list(client, application).await?).await?;
    Ok(pinned.filter(|pinned| !has_spec_of(application, pinned)).map(|pinned| {
        let is_return = !["", pinned.name.as_str()].contains(&history::current(application));
        let rollback = if is_return { ", and it is rolled back to that revision, which can delete data" } else { "" };
        format!(
            "application {name:?} is pinned to {} by publish version {version:?}, so the changes to its spec are not deployed{rollback}; set a new --publish-version",
            pinned.name
        )
    }))
}

/// Rolls an Application back to a revision, given by name, publish version or number. The default is the last version
/// that succeeded before the one that the Application declares now.
///
/// # Errors
///
/// If the revision is missing or damaged, or the Application is being deleted. Nothing is changed in that case.
pub async fn rollback(client: &Client, namespace: &str, name: &str, to: Option<&str>) -> Result<Rollback, Error> {
    let requested =
        request(client, Semantics::default(), namespace, name, RollbackRequest { to, ..RollbackRequest::default() })
            .await?;
    Ok(Rollback { revision: requested.record.to, application: requested.application })
}

/// Rolls an Application back, and records the rollback in the same write.
pub(super) async fn request(
    client: &Client,
    semantics: Semantics,
    namespace: &str,
    name: &str,
    RollbackRequest { to, reason, seen, holds }: RollbackRequest<'_>,
) -> Result<Requested, OperationError> {
    if reason.chars().count() > MAX_REASON {
        return Err(OperationError::rejected(format!("the reason must not be longer than {MAX_REASON} characters")));
    }
    // A rollback must not fail because the server cannot name the user.
    let review = client.api(&SELF_REVIEWS).create("", &map! { "metadata" => map! {} }.into()).await.unwrap_or_default();
    let user = review.str_at(&["status", "userInfo", "username"]).unwrap_or_default();
    let intent = &Intent::default();
    let (application, record, consequences, current, applier) =
        update(client, namespace, name, |application| async move {
            seen.map_or(Ok(()), |seen| seen.check(&application, Aspect::Inventory))?;
            let revisions = history(client, &application).await?;
            let target = target(client, semantics, &application, &revisions, to).await?;
            intent.confirm(&application, target.name.as_str())?;
            let current = history::declared(&application, &revisions).filter(|it| it.name == target.name).cloned();
            let record = Record {
                time: format!("{:.0}", clock::now()),
                user: user.to_owned(),
                reason: reason.to_owned(),
                from: history::latest(&application, &revisions).to_owned(),
                to: target.name.clone(),
            };
            if holds {
                let mut patch =
                    holding_patch(&application, &record, &replaced_revisions(&application, &revisions), false);
                patch.set_at(&["metadata", "resourceVersion"], application.resource_version().into());
                let params = PatchParams { field_manager: HOLD_MANAGER.into(), ..PatchParams::default() };
                let held = client.api(&APPLICATIONS).patch(namespace, name, &Patch::Merge(patch), &params).await?;
                return Ok((held, record, Vec::new(), current, None));
            }
            let ending = Hold::of(&application)
                .map(|_| format!("the hold has ended, and the spec is now that of {}", target.name));
            let consequences = Vec::from_iter(ending.into_iter().chain(rival_warning(&application)));
            let mut next = pinned_to(application.clone(), &target);
            record.add_to(&mut next);
            let applier = ownership::other_applier(&application).map(str::to_owned);
            Ok::<_, OperationError>((
                declare(client, &application, next).await?,
                record,
                consequences,
                current,
                applier,
            ))
        })
        .await?;
    let replaces_run = current.as_ref().is_some_and(|revision| rollback_replaces_edit(&application, revision));
    let is_current = current.is_some() && !replaces_run;
    let pause =
        status::pause(&application).map(|pause| format!("the rollback waits, because the Application is {pause}"));
    let idle = is_current.then(|| {
        format!(
            "{} is the current revision, so no object changes; to run its workflow again, use `stanchion app restart {name}`",
            record.to
        )
    });
    let delay = idle.into_iter().chain(pause);
    if holds {
        return Ok(Requested { application, record, warnings: delay.collect(), is_current, replaces_run });
    }
    let warning = share_record(client, &application).await.err();
    let warning = warning.map(|error| format!("the next `app up` may remove the record of rollbacks: {error}"));
    let unowned = ownership::settle(client, &application, applier.as_deref()).await.err();
    let warning =
        unowned.map(|error| format!("the next apply may keep fields of the restored spec: {error}")).or(warning);
    Ok(Requested {
        application,
        record,
        warnings: delay.chain(consequences).chain(warning).collect(),
        is_current,
        replaces_run,
    })
}

/// Returns the revisions whose specs ordinary rollbacks have replaced since the last edit.
fn replaced_revisions<'a>(application: &Value, revisions: &'a [Revision]) -> Vec<&'a Revision> {
    let mut chain = vec![history::latest(application, revisions).to_owned()];
    for Record { from, to, .. } in Record::all(application) {
        if chain.last() != Some(&to) {
            break;
        }
        chain.push(from);
    }
    revisions.iter().filter(|it| chain.contains(&it.name) && !has_spec_of(application, it)).collect()
}

/// Returns the merge patch that holds an Application at the target of a rollback, and records that.
pub(crate) fn holding_patch(application: &Value, record: &Record, former: &[&Revision], is_automatic: bool) -> Value {
    let mut recorded = application.clone();
    record.add_to(&mut recorded);
    let running = application.annotation(names::ROLLBACK_TO).is_none().then(|| record.from.clone());
    let earlier = Hold::of(application);
    // Repeating a hold must not release the data that the automatic one has kept.
    let is_automatic = is_automatic || earlier.as_ref().is_some_and(|it| it.is_automatic && it.revision == record.to);
    let declared = earlier.map(|earlier| earlier.declared).or(running).unwrap_or_default();
    let hold = Hold { revision: record.to.clone(), is_automatic, declared };
    let annotations =
        map! { names::HOLD => hold.to_annotation(application, former), ROLLBACKS => recorded.annotation(ROLLBACKS) };
    map! { "metadata" => map! { "annotations" => annotations } }.into()
}

/// Returns the managers of the spec among `managedFields`. The one that wrote last comes last.
pub(crate) fn spec_managers<'a>(managed_fields: &'a Value) -> Vec<&'a str> {
    let entries = list(managed_fields, &[]).iter();
    let mut entries = Vec::from_iter(entries.filter(|entry| entry.at(&["fieldsV1", "f:spec"]).is_some()));
    let manager = |entry: &'a Value| entry.str_at(&["manager"]);
    // Times have whole seconds, and a GitOps tool undoes a rollback within one.
    entries.sort_by_key(|entry| (entry.str_at(&["time"]), manager(entry) != Some(FIELD_MANAGER)));
    entries.into_iter().filter_map(manager).collect()
}

/// Returns a warning if a client that is not run by hand manages the spec, because it would undo a rollback.
pub(super) fn rival_warning(application: &Value) -> Option<String> {
    let rival = spec_managers(application.at(&["metadata", "managedFields"])?)
        .into_iter()
        .rfind(|name| *name != FIELD_MANAGER && !name.starts_with("kubectl"))?;
    // The API server records these names for a client without a user agent, and for fields without a manager.
    let rival = if matches!(rival, "unknown" | "before-first-apply") { "an unnamed client" } else { rival };
    Some(format!(
        "the spec is managed by {rival}, whose next apply undoes the rollback; `stanchion app rollback --hold` lasts until it sends another spec"
    ))
}

/// Returns the decoded revision that `to` names, or else the default target.
pub(super) async fn target(
    client: &Client,
    semantics: Semantics,
    application: &Value,
    revisions: &[Revision],
    to: Option<&str>,
) -> Result<Revision, Error> {
    if is_deleted(application) {
        let name = application.name();
        return Err(Error::Rejected(format!("application {name:?} is being deleted, so it cannot be rolled back")));
    }
    let found = match to {
        Some(to) => history::find(application, revisions, to).map_err(Error::Rejected)?,
        None => previous(client, semantics, application, revisions).await?,
    };
    Ok(Revision::decode(found.object.clone())?)
}

/// Returns the default target. With `--semantics 0.5`, in the client or in the manager, that is no version that was rolled back.
async fn previous<'a>(
    client: &Client,
    semantics: Semantics,
    application: &Value,
    revisions: &'a [Revision],
) -> Result<&'a Revision, Error> {
    let name = application.name();
    let declared = history::declared(application, revisions).map(|revision| &revision.name);
    // Under a hold, the spec still selects the version that the user has left.
    let left = Hold::of(application).map(|hold| hold.declared);
    let is_other = |revision: &&Revision| ![declared, left.as_ref()].contains(&Some(&revision.name));
    let Some(latest) = last_good(revisions.iter().filter(is_other)) else {
        return Err(Error::Rejected(format!(
            "application {name:?} has no earlier revision that succeeded; see `stanchion app history {name}`"
        )));
    };
    if !was_rolled_back(latest, application, revisions) {
        return Ok(latest);
    }
    if semantics < Semantics::V0_5 {
        let trackers = resources::trackers(client, application).await?;
        if trackers.iter().all(|tracker| tracker.prune_rules().semantics < Semantics::V0_5) {
            return Ok(latest);
        }
    }
    default_target(revisions.iter().filter(is_other), application, revisions).ok_or_else(|| {
        Error::Rejected(format!(
            "application {name:?} has no earlier revision that succeeded and was not rolled back; \
             choose one from `stanchion app history {name}` with --to"
        ))
    })
}

/// Returns the last good one of the `candidates` that no rollback has left. `revisions` are all that the Application has.
pub(crate) fn default_target<'a>(
    candidates: impl Iterator<Item = &'a Revision>,
    application: &Value,
    revisions: &[Revision],
) -> Option<&'a Revision> {
    last_good(candidates.filter(|it| !was_rolled_back(it, application, revisions)))
}

/// Returns whether a rollback, and not an edit, has replaced a revision since it was last selected.
fn was_rolled_back(revision: &Revision, application: &Value, revisions: &[Revision]) -> bool {
    let selected = rollouts::Record::of(&revision.object).since_selection().first().map(|it| it.started);
    // The manager may not have begun a rollback yet, or an edit may have superseded it before that.
    let declared = history::latest(application, revisions);
    let has_left = |(index, record): (usize, &Record)| {
        let is_later = record.time.parse::<jiff::Timestamp>().ok().zip(selected).is_some_and(|(time, it)| time > it);
        record.from == revision.name && record.to != revision.name && (is_later || index == 0 && record.to == declared)
    };
    if Record::all(application).iter().enumerate().any(has_left) {
        return true;
    }
    let Some(selected) = selected else { return false };
    let others = revisions.iter().filter(|other| other.name != revision.name);
    let later = others.flat_map(|other| rollouts::Record::of(&other.object).0).filter(|entry| {
        matches!(entry.cause, rollouts::Cause::Edit | rollouts::Cause::Rollback) && entry.started > selected
    });
    later.min_by_key(|entry| entry.started).is_some_and(|next| next.cause == rollouts::Cause::Rollback)
}

/// Returns the revision that succeeded last, except those that the manager has rolled back since.
fn last_good<'a>(revisions: impl IntoIterator<Item = &'a Revision>) -> Option<&'a Revision> {
    let good = revisions.into_iter().filter(|it| it.succeeded && !rollouts::Record::of(&it.object).is_rejected());
    good.max_by_key(|revision| (revision.completed_at(), revision.number))
}

/// Returns an Application as a rollback would leave it. The deletion guard recognizes a rollback by its record.
pub(super) fn rolled_back(application: Value, target: &Revision) -> Value {
    let record =
        Record { from: history::current(&application).to_owned(), to: target.name.clone(), ..Record::default() };
    let mut next = pinned_to(application, target);
    record.add_to(&mut next);
    next
}

/// Returns an Application with the spec of a revision, and the annotation that pins it to that revision.
fn pinned_to(mut application: Value, target: &Revision) -> Value {
    const PINS: [&str; 3] = [names::PUBLISH_VERSION, names::ROLLBACK_TO, names::HOLD];
    // The next edit ends a pin that the user has not set, because nothing in their files would.
    let is_unpublished =
        publish_version(&application).is_empty() || application.annotation(names::ROLLBACK_TO).is_some();
    application.set_at(&["spec"], target.spec());
    let annotations = application.object_entry("metadata").object_entry("annotations");
    annotations.retain(|key, _| !PINS.contains(&key));
    if target.publish_version.is_empty() || is_unpublished {
        annotations.insert(names::ROLLBACK_TO, target.name.as_str());
    }
    if !target.publish_version.is_empty() {
        annotations.remove(names::AUTO_UPDATE);
        annotations.insert(names::PUBLISH_VERSION, target.publish_version.as_str());
    }
    application
}

/// Writes the spec and the pin together, because a state in between would be deployed as a version of its own.
async fn declare(client: &Client, before: &Value, application: Value) -> Result<Value, client::Error> {
    let mut metadata = application.metadata().cloned().unwrap_or_default();
    metadata.retain(|key, _| ["name", "namespace", "resourceVersion", "labels", "annotations"].contains(&key));
    // Applying the unchanged keys of other managers would share them, so that a GitOps tool could no longer remove them.
    let applied = keeper::managed::applied(before, FIELD_MANAGER);
    for (field, unchanged) in [("labels", before.labels()), ("annotations", before.annotations())] {
        let Some(entries) = metadata.get_mut(field).and_then(Value::as_object_mut) else { continue };
        let own = applied.map(|entry| keeper::managed::keys(entry, field)).unwrap_or_default();
        entries.retain(|key, value| {
            own.iter().any(|known| known == key) || unchanged.and_then(|all| all.get(key)) != Some(&*value)
        });
    }
    let object = map! { "apiVersion" => APPLICATIONS.api_version(), "kind" => "Application", "metadata" => metadata, "spec" => application.spec().cloned() };
    // Applying lets the next `up` remove what its file lacks, but it does not remove the fields of other managers.
    let apply = Patch::Apply { object: object.into(), manager: FIELD_MANAGER.to_owned(), force: true };
    let (api, namespace, name) = (client.api(&APPLICATIONS), application.namespace(), application.name());
    let tried = api.patch(namespace, name, &apply, &PatchParams { dry_run: true, ..PatchParams::default() }).await;
    let parts: [&[&str]; 2] = [&["spec"], &["metadata", "annotations"]];
    if tried.is_ok_and(|tried| parts.iter().all(|path| tried.at(path) == application.at(path))) {
        return api.patch(namespace, name, &apply, &PatchParams::default()).await;
    }
    let params = WriteParams { field_manager: FIELD_MANAGER.into(), ..WriteParams::default() };
    api.update_with(&application, "", &params).await
}

async fn share_record(client: &Client, application: &Value) -> Result<Value, client::Error> {
    let annotations = map! { ROLLBACKS => application.annotation(ROLLBACKS) };
    // With the UID, this cannot create an Application that has been deleted in the meantime.
    let metadata = map! { "name" => application.name(), "uid" => application.uid(), "annotations" => annotations };
    let object = map! { "apiVersion" => APPLICATIONS.api_version(), "kind" => "Application", "metadata" => metadata };
    let apply = Patch::Apply { object: object.into(), manager: RECORD_MANAGER.to_owned(), force: false };
    client.api(&APPLICATIONS).patch(application.namespace(), application.name(), &apply, &PatchParams::default()).await
}
