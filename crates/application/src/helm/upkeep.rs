//! What releases need outside of their workflow steps, besides the healing of their objects.

use client::resources::{NAMESPACES, SECRETS};
use keeper::Identity;
use object::{Value, map};
use tokio::sync::Mutex;

use super::error::Error;
use super::inventory::Inventory;
use super::tracked::{Release, Target};
use super::values;
use super::versions::{Deployed, Failure, Proven};
use crate::api::revision::Revision;
use crate::api::rollouts;
use crate::dispatch::record::Slot;
use crate::dispatch::write::Writer;
use crate::dispatch::{self, Dispatcher};
use crate::tracker::Tracker;

fn releases(dispatcher: &Dispatcher<'_>) -> Vec<Release> {
    dispatcher.trackers.current.as_ref().map(Release::all).unwrap_or_default()
}

/// Returns whether the current version reads values from objects, which no watch covers.
pub(crate) fn has_values_sources(dispatcher: &Dispatcher<'_>) -> bool {
    releases(dispatcher).iter().any(|release| !release.sources.is_empty())
}

/// Returns a release whose `valuesFrom` sources have changed since its step ran. Unreadable sources change nothing.
pub(crate) async fn changed_values(dispatcher: &mut Dispatcher<'_>, app_namespace: &str) -> Option<String> {
    for Release { target, sources, values_digest, .. } in releases(dispatcher) {
        if sources.is_empty() {
            continue;
        }
        let hub = dispatcher.writer.fleet.client_as("", dispatcher.writer.actor).ok()?;
        let loaded = match values::load(&hub, &sources, app_namespace, &target.namespace).await {
            Ok(loaded) => loaded,
            Err(Error::Rejected(reason)) if !values_digest.is_empty() => {
                let Writer { fleet, owner, .. } = dispatcher.writer;
                fleet.journal.note_warning(owner, format!("release {} retains its values: {reason}", target.name));
                continue;
            }
            Err(_) => continue,
        };
        if loaded.digest() != values_digest {
            return Some(target.name);
        }
        // An earlier release has not recorded them. A failure is repeated by the next call, or reported by the next run.
        _ = super::provenance::track_optional_sources(dispatcher, &target, &sources, &loaded).await;
    }
    None
}

/// The reason why a workflow runs from its first step.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Start {
    /// The spec was edited, possibly back to that of an earlier version.
    Edit,
    /// The user has selected a version by its name.
    Selection,
    Restart,
    /// The clusters or the values have changed, or a backup was restored, but the version is the same.
    Repetition,
}

/// Prepares the releases of a version for a new run of its workflow. `revisions` have the metadata of the Application's.
pub(crate) async fn begin_run(
    dispatcher: &mut Dispatcher<'_>,
    version: &str,
    start: Start,
    revisions: &[Revision],
) -> Result<(), dispatch::Error> {
    let Writer { fleet, owner, .. } = dispatcher.writer;
    fleet.releases.begin_run(owner);
    // The current values are often what a hold has escaped from.
    let repeats_rollback = fleet.releases.terms(owner).is_some_and(|terms| terms.is_held)
        || dispatcher.trackers.current.as_ref().is_some_and(Failure::has_rollback);
    let has_records = dispatcher.trackers.root.as_ref().is_some_and(|root| !Deployed::all(root).is_empty());
    if has_records {
        let last_success = |name: &str| {
            let revision = revisions.iter().find(|revision| revision.name == name)?;
            Some(rollouts::Record::of(&revision.object).last_success()?.started.to_string())
        };
        let forgets = start == Start::Edit || start == Start::Restart && !repeats_rollback;
        let prepare = |root: &mut Tracker| {
            Proven::update(root, version, start != Start::Selection, &last_success)
                | (forgets && Deployed::forget(root, version))
        };
        dispatcher.update(Slot::Root, prepare).await?;
    }
    let mut releases = releases(dispatcher);
    if releases.is_empty() {
        return Ok(());
    }
    // A run that fails before it reaches a release must not start again and again for the same values.
    releases.iter_mut().for_each(|release| release.sources.clear());
    // Healing must not restore the objects of an earlier version before Helm has run its hooks.
    let is_return = matches!(start, Start::Edit | Start::Selection) && !dispatcher.trackers.history.is_empty();
    let reset = |tracker: &mut Tracker| {
        let withdrawn = releases.iter().filter(|it| is_return && it.target.withdraw(tracker, |_| true)).count();
        let has_reopened = match start {
            Start::Edit | Start::Selection => Failure::clear(tracker),
            Start::Restart => Failure::reopen(tracker),
            Start::Repetition => false,
        };
        Release::store_all(tracker, &releases) | has_reopened | (withdrawn > 0)
    };
    dispatcher.update(Slot::Current, reset).await
}

/// Handles the pending requests of a version's operations, whose steps may be suspended or terminated.
pub(crate) async fn attend(dispatcher: &mut Dispatcher<'_>, version: &str) {
    let (writer, dispatcher) = (dispatcher.writer, &Mutex::new(dispatcher));
    let changes = writer.fleet.releases.changes(writer.owner);
    let work =
        changes.iter().filter(|(_, change)| change.wanted.version == version).map(|(target, change)| async move {
            let terms = writer.fleet.releases.terms(writer.owner)?;
            let client = writer.fleet.client_as(&target.cluster, writer.actor).ok()?;
            let (component, is_adoption) = (Some(change.component.as_str()), change.is_adoption);
            let inventory = Inventory { writer, dispatcher, client, target: target.clone(), component, is_adoption };
            change.operation.attend(&inventory, &terms.guard, false).await;
            Some(())
        });
    futures_util::future::join_all(work.collect::<Vec<_>>()).await;
}

/// Kills the operations that wait for a hook of another version than the one that a rollback has returned to.
pub(crate) async fn stop_hooks(dispatcher: &mut Dispatcher<'_>, version: &str) {
    let (writer, dispatcher) = (dispatcher.writer, &Mutex::new(dispatcher));
    for (target, change) in writer.fleet.releases.changes(writer.owner) {
        let hook = change.operation.progress.lock().hook.clone().filter(|_| change.wanted.version != version);
        let Some((kind, name)) = hook.filter(|_| change.operation.outcome().is_none()) else { continue };
        writer.fleet.releases.set_change(writer.owner, &target, None);
        let stopped = async {
            if !writer.stops_pods() {
                return Err("only a hold or --semantics 0.5 would stop it".into());
            }
            let client = writer.fleet.client_as(&target.cluster, writer.actor)?;
            let inventory = Inventory { writer, dispatcher, client, target, component: None, is_adoption: false };
            change.operation.delete_hook(&inventory).await
        };
        if let Err(error) = stopped.await {
            writer.fleet.journal.note_warning(writer.owner, format!("the hook {kind} {name} keeps running: {error}"));
        }
    }
}

/// Kills the operations of an Application that is being deleted. A release that stays must not be left pending, because
/// Helm would reject every further operation.
pub(super) async fn stop_operations(dispatcher: &mut Dispatcher<'_>) {
    let (writer, dispatcher) = (dispatcher.writer, &Mutex::new(dispatcher));
    let targets: Vec<Target> = writer.fleet.releases.changes(writer.owner).into_keys().collect();
    for target in targets {
        writer.fleet.releases.set_change(writer.owner, &target, None);
        let name = target.name.clone();
        let marked = async {
            let client = writer.fleet.client_as(&target.cluster, writer.actor)?;
            let inventory = Inventory { writer, dispatcher, client, target, component: None, is_adoption: false };
            if let Some(pending) =
                inventory.history().await?.latest.filter(|it| it.is_pending() && inventory.owns(&it.secret))
            {
                inventory.client.api(&SECRETS).update(&pending.interrupted()?).await?;
            }
            Ok::<_, Error>(())
        };
        if let Err(error) = marked.await {
            let warning = format!("release {name}: failed to mark the interrupted revision as failed: {error}");
            writer.fleet.journal.note_warning(writer.owner, warning);
        }
    }
}

/// Creates the missing namespaces of deployed releases with `createNamespace`. Returns whether it created any.
pub(crate) async fn create_namespaces(dispatcher: &Dispatcher<'_>) -> bool {
    let (writer, mut has_created) = (dispatcher.writer, false);
    for Release { target, .. } in releases(dispatcher).into_iter().filter(|release| release.creates_namespace) {
        let metadata = map! { "name" => target.namespace.as_str() };
        let namespace = Value::from(map! { "apiVersion" => "v1", "kind" => "Namespace", "metadata" => metadata });
        let is_allowed = Identity::of(&namespace).is_some_and(|id| writer.check_restrictions(&id).is_ok())
            && writer.check_new_namespace(&target.cluster, &target.namespace).is_ok();
        let Ok(client) = writer.fleet.client_as(&target.cluster, writer.actor) else { continue };
        let api = client.api(&NAMESPACES);
        // If this fails, the error of healing already says that the namespace is missing.
        if is_allowed && matches!(api.find("", &target.namespace).await, Ok(None)) {
            has_created |= api.create("", &namespace).await.is_ok();
        }
    }
    has_created
}
