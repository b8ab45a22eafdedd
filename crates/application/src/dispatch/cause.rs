//! Finds out whether a rollback or an edit is behind a version. The deletion table then decides whether that version may destroy data.

use std::collections::BTreeMap;

use client::Client;
use keeper::internal::prune::is_marked;
use keeper::internal::removal::Cause;
use object::Value;

use super::lineage::MAX_ANCESTORS;
use crate::api::auto_rollback::AutoRollback;
use crate::api::hold::Hold;
use crate::api::kinds::APPLICATIONS;
use crate::api::names;
use crate::api::revision::Revision;
use crate::api::rollbacks;
use crate::api::spec::{Component, list};
use crate::definition::catalog::Known;
use crate::merge::three_way::owner_of;
use crate::tracker::{Entry, ResourceKey};

/// The version that a manifest belongs to.
#[derive(Clone, Copy, Default)]
pub(crate) struct Origin<'a> {
    /// The name of its revision, or an empty string for the version that was dispatched last.
    pub revision: &'a str,
    /// The Application as a preview assumes it.
    pub previewed: Option<&'a Value>,
    /// The objects of the version that a preview assumes.
    pub objects: Option<&'a BTreeMap<ResourceKey, Entry>>,
    /// The definitions that a preview assumes.
    pub definitions: Option<&'a Known>,
    /// Whether Helm undoes the write if its operation fails. Healing completes it after a success.
    pub is_atomic: bool,
}

impl<'a> Origin<'a> {
    /// Returns the origin of a rendered manifest.
    pub fn of(manifest: &'a Value) -> Self {
        Origin { revision: manifest.label(names::APP_REVISION).unwrap_or_default(), ..Origin::default() }
    }
}

/// Returns the cause of the deletions of a revision if a rollback has selected it, or has selected the version of a parent that
/// declares the Application. No user has asked for an automatic rollback, so its cause is [`Cause::Unexplained`], as is that
/// of any version of a child whose parent has automatic rollbacks or keeps its data.
///
/// # Errors
///
/// If a parent cannot be read.
pub(crate) async fn of_rollback(
    client: &Client,
    application: &Value,
    revision: &str,
    is_preview: bool,
) -> Result<Option<Cause>, client::Error> {
    let mut cause = recorded(application, revision);
    let link = |child: &Value| Some((owner_of(child)?, Origin::of(child).revision.to_owned()));
    let mut next = link(application);
    for _ in 0..MAX_ANCESTORS {
        let Some((owner, revision)) = next.filter(|_| cause != Some(Cause::Unexplained)) else { break };
        let (namespace, name) = owner.split_once('/').unwrap_or_default();
        let parent = if_visible(client.api(&APPLICATIONS).find(namespace, name).await, is_preview)?;
        let Some(parent) = parent.flatten() else { break };
        // An object that Helm has just written does not name its revision yet.
        let revision = Hold::of(&parent).filter(|_| revision.is_empty()).map_or(revision, |hold| hold.revision);
        // The child knows nothing of the parent's health, so its version may be rolled back at any time.
        let is_revocable = AutoRollback::is_requested(&parent);
        cause = (is_revocable || is_marked(&parent))
            .then_some(Cause::Unexplained)
            .or(recorded(&parent, &revision))
            .or(cause);
        next = link(&parent);
    }
    Ok(cause)
}

/// Returns whether an edit can explain the update of a live object: its component or the policies differ from the version that
/// applied it, and its definitions do not. Nothing shows whether the values or the chart have changed an object of a release.
///
/// # Errors
///
/// If a revision cannot be read.
pub(super) async fn of_update(
    client: &Client,
    application: &Value,
    live: &Value,
    origin: Origin<'_>,
    is_preview: bool,
) -> Result<Cause, client::Error> {
    if live.annotation(names::PRODUCER) == Some(names::HELM_PRODUCER) {
        return Ok(Cause::Unexplained);
    }
    let fetch = async |name: &str| match name {
        "" => Ok(None),
        name => Revision::fetch(client, application.namespace(), name).await,
    };
    // A preview must not promise that data stays, if only its user may not read the revision.
    let Some(previous) = if_visible(fetch(Origin::of(live).revision).await, is_preview)? else {
        return Ok(Cause::Edit);
    };
    let Some(previous) = previous else { return Ok(Cause::Unexplained) };
    let recorded = if origin.previewed.is_some() { None } else { fetch(origin.revision).await? };
    let next = origin.previewed.or(recorded.as_ref().map(Revision::application)).unwrap_or(application);
    let declaration = |application: &Value| {
        let mut components = list(application, &["spec", "components"]).iter();
        let component = components.find(|it| it.str_at(&["name"]) == live.label(names::COMPONENT));
        (component.cloned(), list(application, &["spec", "policies"]).to_vec())
    };
    let [before, after] = [previous.application(), next].map(declaration);
    let component = Vec::from_iter(before.0.as_ref().map(Component::read));
    let definitions = |revision: &Revision| Known::read(&revision.object).digest_for(&component);
    let current = origin.definitions.map(|known| known.digest_for(&component)).or(recorded.as_ref().map(definitions));
    let is_redefined = current.is_some_and(|current| current != definitions(&previous));
    Ok(if before == after || is_redefined { Cause::Unexplained } else { Cause::Edit })
}

/// Turns a forbidden read into `None` in a preview, whose user may lack a permission of the manager. For the manager it stays an
/// error, because data must not be destroyed for want of a record.
pub(super) fn if_visible<T>(read: client::Result<T>, is_preview: bool) -> client::Result<Option<T>> {
    match read {
        Err(error) if is_preview && error.is_forbidden() => Ok(None),
        read => read.map(Some),
    }
}

/// Returns the cause of a rollback as far as the Application itself records it. Healing outlasts the pin of a rollback, so the history counts too.
pub(super) fn recorded(application: &Value, revision: &str) -> Option<Cause> {
    let cause = |is_automatic| if is_automatic { Cause::Unexplained } else { Cause::Rollback };
    if let Some(hold) = Hold::of(application).filter(|hold| hold.revision == revision) {
        return Some(cause(hold.is_automatic));
    }
    let annotation = |key| application.annotation(key).unwrap_or_default();
    let mut history = rollbacks::Record::all(application).into_iter().filter(|_| !revision.is_empty());
    // A rollback to the revision that runs already promises to change nothing, so the one that selected it still counts.
    if let Some(latest) = history.find(|record| record.to == revision && record.from != revision) {
        return Some(cause(latest.user == names::ROLLBACK_USER));
    }
    let number = revision.rsplit_once("-v").and_then(|(_, number)| number.parse::<i64>().ok());
    let last = annotation(names::LAST_REVISION).parse::<i64>().ok();
    let is_republished =
        !annotation(names::PUBLISH_VERSION).is_empty() && number.zip(last).is_some_and(|(number, last)| number < last);
    (is_republished || application.annotation(names::ROLLBACK_TO) == Some(revision)).then_some(Cause::Rollback)
}
