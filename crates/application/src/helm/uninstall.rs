//! Runs the delete hooks of the releases that garbage collection is about to remove.
//!
//! A release without such hooks needs no Helm: its objects and Secrets are deleted like any others.

use std::collections::{BTreeMap, HashSet};
use std::time::Duration;

use client::resources::SECRETS;
use futures_util::future::BoxFuture;
use keeper::internal::prune::Guard;
use keeper::internal::removal::Verdict;
use keeper::{Identity, ObjectKey};
use object::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::command::Command;
use super::error::{Error, Result};
use super::inventory::Inventory;
use super::operation::Operation;
use super::plan::History;
use super::progress::{Outcome, Progress};
use super::record::Record;
use super::tracked::{Release, Target, is_of_helmchart};
use super::{preview, settings};
use crate::api::spec::list;
use crate::dispatch::Dispatcher;
use crate::gc;
use crate::gc::garbage::{Found, Garbage, Item};
use crate::tracker::ResourceKey;

/// Annotation of an Application: `true` deletes its releases without running their hooks.
const SKIP_HOOKS: &str = "app.stanchion.dev/skip-delete-hooks";
/// After waiting this long for a slot, a reconciliation reports its status and tries again.
const PATIENCE: Duration = Duration::from_secs(20);

/// Reads whether the Application has been edited since the verdicts were made.
type IsEdited<'a> = &'a (dyn Fn() -> BoxFuture<'a, bool> + Sync);

/// Uninstalls the releases that have delete hooks and whose Secrets are all to be deleted. Returns whether there were any.
///
/// # Errors
///
/// If a hook fails. [`Error::Running`] means that the status has to be reported first, or that an edit has superseded the
/// verdicts. Nothing may be deleted in any of these cases.
pub(crate) async fn run_delete_hooks(
    application: &Value,
    garbage: &Garbage,
    verdicts: &[Verdict],
    dispatcher: &mut Dispatcher<'_>,
    is_edited: IsEdited<'_>,
) -> Result<bool> {
    if runtime::status::is_deleted(application) {
        super::upkeep::stop_operations(dispatcher).await;
    }
    if application.annotation(SKIP_HOOKS) == Some("true") {
        return Ok(false);
    }
    let decided: Vec<(&Item, Verdict)> = garbage.items.iter().zip(verdicts.iter().copied()).collect();
    let is_announced = dispatcher.writer.fleet.releases.set_announced(dispatcher.writer.owner, false);
    let mut has_run = false;
    for target in doomed(&decided, garbage) {
        if skips_hooks(garbage, &target) {
            continue;
        }
        if let Some(object) = inherited_object(garbage, &target) {
            let warning = format!("release {}: no delete hooks were run, because {object} stays in use", target.name);
            dispatcher.writer.fleet.journal.note_warning(dispatcher.writer.owner, warning);
            continue;
        }
        let deleted = decided.iter().filter(|(item, verdict)| item.is_candidate() && verdict.is_deletion());
        let deletable = deleted.map(|(item, _)| item.entry.key()).collect();
        let name = target.name.clone();
        has_run |= uninstall(target, deletable, dispatcher, is_announced, is_edited).await.map_err(|error| match error {
            Error::Running(_) => error,
            _ => format!("failed to run the delete hooks of release {name}: {error}; to skip them, annotate the Application with {SKIP_HOOKS}=true").into(),
        })?;
    }
    Ok(has_run)
}

/// Returns a sentence for each release that the verdicts would uninstall, with the hooks that would run.
pub(crate) fn describe_uninstallations(application: &Value, garbage: &Garbage, verdicts: &[Verdict]) -> Vec<String> {
    let decided: Vec<(&Item, Verdict)> = garbage.items.iter().zip(verdicts.iter().copied()).collect();
    let describe = |target: Target| {
        let latest = latest_record(garbage, &target);
        let runs_hooks = application.annotation(SKIP_HOOKS) != Some("true")
            && !skips_hooks(garbage, &target)
            && inherited_object(garbage, &target).is_none();
        preview::describe(&target, "uninstalled", "delete", latest.as_ref().filter(|_| runs_hooks))
    };
    doomed(&decided, garbage).into_iter().map(describe).collect()
}

fn latest_record(garbage: &Garbage, target: &Target) -> Option<Record> {
    let secrets = garbage.items.iter().filter(|item| target.has_record(&item.entry.key()));
    secrets.filter_map(|item| Record::read(item.object().clone())).max_by_key(Record::number)
}

/// Returns an object of a release with delete hooks that another component has taken over. The hooks might destroy its data.
fn inherited_object(garbage: &Garbage, target: &Target) -> Option<ObjectKey> {
    let latest = latest_record(garbage, target)?;
    let mut events = latest.hooks().iter().flat_map(|hook| list(hook, &["events"]));
    events.find(|event| matches!(event.as_str(), Some("pre-delete" | "post-delete")))?;
    let objects = latest.objects().ok()?;
    // The manifest has a namespace for cluster-scoped objects too.
    let mut keys = objects
        .iter()
        .filter_map(Identity::of)
        .flat_map(|id| [id.object(), ObjectKey { namespace: "".into(), ..id.object() }]);
    keys.find(|object| garbage.is_deployed(&ResourceKey { cluster: target.cluster.clone(), object: object.clone() }))
}

fn skips_hooks(garbage: &Garbage, target: &Target) -> bool {
    let releases = garbage.trackers.iter().flat_map(|(tracker, _)| Release::all(tracker));
    releases.rev().find(|release| release.target == *target).is_some_and(|release| release.skips_hooks)
}

/// Returns the releases that lose all their Secrets now.
fn doomed(decided: &[(&Item, Verdict)], garbage: &Garbage) -> Vec<Target> {
    let present = decided.iter().filter(|(item, _)| matches!(item.found, Found::Present(_)));
    let mut releases = BTreeMap::new();
    for (item, verdict) in present.filter(|(item, _)| is_of_helmchart(&item.entry)) {
        if let Some(target) = Target::of_record(&item.entry) {
            *releases.entry(target).or_insert(true) &= verdict.is_deletion() && garbage.is_due(item, *verdict);
        }
    }
    let stays = |target: &Target| garbage.wanted.iter().any(|key| target.has_record(key));
    releases.into_iter().filter(|(target, is_due)| *is_due && !stays(target)).map(|(target, _)| target).collect()
}

async fn uninstall(
    target: Target,
    deletable: HashSet<ResourceKey>,
    dispatcher: &mut Dispatcher<'_>,
    is_announced: bool,
    is_edited: IsEdited<'_>,
) -> Result<bool> {
    let (writer, name) = (dispatcher.writer, target.name.clone());
    // Clean-up has to finish when the Application has lost its permissions, and hooks never get the manager's.
    let skip = |reason: String| {
        writer.fleet.journal.note_warning(writer.owner, format!("release {name}: no delete hooks were run: {reason}"));
        Ok(false)
    };
    if let Err(reason) = writer.fleet.admit(&target.cluster, writer.actor) {
        return skip(reason.to_string());
    }
    let memory = &writer.fleet.releases;
    memory.set_change(writer.owner, &target, None);
    if let Some(message) = memory.delayed(writer.owner, &target) {
        return Err(message.into());
    }
    let rules = dispatcher.trackers.iter().map(|tracker| tracker.prune_rules()).max_by_key(|it| it.data_kinds.len());
    let guard = Guard::of(&rules.unwrap_or_default(), &Value::Null);
    let (client, dispatcher) = (writer.fleet.client_as(&target.cluster, writer.actor)?, &Mutex::new(dispatcher));
    let inventory = Inventory { writer, dispatcher, client, target, component: None, is_adoption: false };
    match inventory.history().await {
        Err(Error::Cluster(error)) if error.is_forbidden() => return skip(error.to_string()),
        history => {
            let history = without_untrusted(&inventory, history?).await?;
            let has_objects = match &history.latest {
                Some(latest) if !history.was_deployed() => inventory.has_objects(latest).await?,
                _ => true,
            };
            if !has_hooks_to_run(&history, has_objects) {
                return Ok(false);
            }
        }
    }
    // The status is not written while the hooks run.
    if !is_announced {
        memory.set_announced(writer.owner, true);
        return Err(Error::Running(format!(
            "Waiting for the delete hooks of release {name}; to skip them, annotate the Application with {SKIP_HOOKS}=true."
        )));
    }
    if !runtime::internal::release_worker(&writer.party()) {
        return Err(Error::Busy);
    }
    let (settings, progress) =
        (settings::configured().unwrap_or_default(), Progress { deletable, ..Progress::default() });
    let (operation, began) = (Operation::start(&inventory, settings, Command::Uninstall, progress)?, Instant::now());
    loop {
        operation.attend(&inventory, &guard, true).await;
        let has_started = operation.progress.lock().has_started;
        match operation.outcome() {
            None if !has_started && began.elapsed() > PATIENCE => return Err(Error::Busy),
            None | Some(Outcome::Succeeded) if is_edited().await => {
                // The hook might destroy the data of a release that is wanted again.
                operation.delete_hook(&inventory).await?;
                return Err(Error::Running(gc::AWAITS_EDIT.to_owned()));
            }
            None => {}
            Some(Outcome::Succeeded) => {
                memory.clear_delay(writer.owner, &inventory.target);
                return Ok(true);
            }
            Some(Outcome::Failed(message)) => {
                memory.delay(writer.owner, &inventory.target, message.clone(), retry_wait);
                return Err(message.into());
            }
        }
    }
}

/// Returns the time until failed delete hooks run again, given the number of earlier failures.
fn retry_wait(failures: u32) -> Duration {
    Duration::from_secs(15 * 4_u64.pow(failures.min(4))).min(Duration::from_secs(3600))
}

/// Returns the history as Helm will see it, which ends with the newest trusted revision.
async fn without_untrusted(inventory: &Inventory<'_, '_, '_>, mut history: History) -> Result<History> {
    let (trusted, Inventory { writer, client, target, .. }) = (inventory.trusted().await?, inventory);
    let Some(ignored) = history.latest.take_if(|latest| !trusted.includes(latest)) else { return Ok(history) };
    let secret = ignored.secret.name();
    let warning = format!(
        "release {}: the hooks in Secret {secret} are ignored, because the Application did not write it",
        target.name
    );
    writer.fleet.journal.note_warning(writer.owner, warning);
    for secret in history.secrets.iter().rev() {
        if history.latest.is_none() {
            let found = client.api(&SECRETS).find(&target.namespace, secret.name()).await?;
            history.latest =
                runtime::runner::compute(|| found.and_then(Record::read).filter(|it| trusted.includes(it)));
        }
    }
    Ok(history)
}

/// `has_objects` specifies whether an installation has come far enough to need clean-up.
fn has_hooks_to_run(history: &History, has_objects: bool) -> bool {
    let Some(latest) = history.latest.as_ref().filter(|it| it.status() != "uninstalled" && has_objects) else {
        return false;
    };
    let of = |event: &'static str| {
        latest.hooks().iter().filter(move |hook| list(hook, &["events"]).contains(&event.into())).collect::<Vec<_>>()
    };
    let (before, after) = (of("pre-delete"), of("post-delete"));
    // If Helm was interrupted after these, the objects that they need may be gone.
    let have_succeeded = before.iter().all(|hook| hook.str_at(&["last_run", "phase"]) == Some("Succeeded"));
    !(latest.status() == "uninstalling" && have_succeeded || before.is_empty()) || !after.is_empty()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::helm::record::tests::record;
    use crate::helm::yaml;

    #[test]
    fn failed_hooks_are_repeated_ever_more_rarely() {
        assert_eq!(
            [0, 1, 2, 3, 4, u32::MAX].map(|failures| retry_wait(failures).as_secs()),
            [15, 60, 240, 960, 3600, 3600]
        );
    }

    #[test]
    fn helm_runs_only_for_the_delete_hooks_of_an_installed_release() {
        for (status, hook, expected) in [
            ("deployed", "{events: [pre-delete]}", true),
            ("deployed", "{events: [post-delete]}", true),
            ("deployed", "{events: [pre-install, test]}", false),
            ("failed", "{events: [pre-delete]}", false),
            ("uninstalling", "{events: [pre-delete], last_run: {phase: Running}}", true),
            ("uninstalling", "{events: [pre-delete], last_run: {phase: Succeeded}}", false),
        ] {
            let history = History {
                secrets: vec![yaml(&format!("metadata: {{labels: {{status: {status}}}}}"))],
                latest: Some(record(&format!("{{info: {{status: {status}}}, hooks: [{hook}]}}"))),
            };
            assert_eq!(has_hooks_to_run(&history, history.was_deployed()), expected, "{status} {hook}");
        }
    }
}
