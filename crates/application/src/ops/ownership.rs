//! Attributes the spec that a rollback has restored to the client that deploys the Application.
//!
//! A client removes only the fields that it has applied itself. The workflow or the policies of the restored version would
//! otherwise become part of every later one.

use client::{Client, Patch, PatchParams};
use object::{Value, json, map};

use super::{Error, FIELD_MANAGER, OperationError, history, rollback, update};
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::spec::list;
use crate::merge::three_way::KUBECTL_LAST_APPLIED;

const ENTRIES: [&str; 2] = ["metadata", "managedFields"];
const SPEC: [&str; 2] = ["fieldsV1", "f:spec"];

/// Returns the field manager that sends the components of an Application with server-side apply, unless that is `app up`.
pub(super) fn other_applier(application: &Value) -> Option<&str> {
    let has_components = |entry: &&Value| entry.at(&["fieldsV1", "f:spec", "f:components"]).is_some();
    let appliers = list(application, &ENTRIES).iter().filter(|entry| is_apply(entry)).filter(has_components);
    appliers.filter_map(manager).find(|name| *name != FIELD_MANAGER)
}

/// Lets the next apply remove the fields that a rollback has written. `applier` is the result of [`other_applier`] before it.
pub(super) async fn settle(client: &Client, application: &Value, applier: Option<&str>) -> Result<(), OperationError> {
    write(client, application, |current| {
        merge_updates(current);
        applier.into_iter().for_each(|applier| move_spec(current, FIELD_MANAGER, applier));
        extend_last_applied(current);
    })
    .await
}

/// Lets `app up` remove the fields that a rollback has attributed to another client, if the Application still has that spec.
///
/// # Errors
///
/// A request fails.
pub async fn reclaim_restored_spec(client: &Client, namespace: &str, name: &str) -> Result<(), Error> {
    let Some(application) = client.api(&APPLICATIONS).find(namespace, name).await? else { return Ok(()) };
    let latest = history::Record::all(&application).into_iter().next();
    let Some((applier, latest)) = other_applier(&application).zip(latest) else { return Ok(()) };
    let revisions = rollback::history(client, &application).await?;
    if revisions.iter().any(|it| it.name == latest.to && crate::version::has_spec_of(&application, it)) {
        write(client, &application, |current| move_spec(current, applier, FIELD_MANAGER)).await?;
    }
    Ok(())
}

/// Stores a change of an Application's metadata, if it has an effect.
async fn write(client: &Client, application: &Value, change: impl Fn(&mut Value)) -> Result<(), OperationError> {
    let patch_of = &|current: &Value| {
        let mut changed = current.clone();
        change(&mut changed);
        (changed != *current).then(|| Patch::Merge(map! { "metadata" => changed.metadata().cloned() }.into()))
    };
    if patch_of(application).is_none() {
        return Ok(());
    }
    update(client, application.namespace(), application.name(), |current| async move {
        let Some(patch) = patch_of(&current) else { return Ok(()) };
        client
            .api(&APPLICATIONS)
            .patch(current.namespace(), current.name(), &patch, &PatchParams::default())
            .await
            .map(drop)
    })
    .await
}

/// Merges the updates of [`FIELD_MANAGER`] into its applied fields.
fn merge_updates(application: &mut Value) {
    let mut entries = list(application, &ENTRIES).to_vec();
    let own = Vec::from_iter(entries.extract_if(.., |entry| manager(entry) == Some(FIELD_MANAGER)));
    let has_updates = !own.iter().all(is_apply);
    if let Some(mut merged) = own.into_iter().reduce(patch::merge::apply).filter(|_| has_updates) {
        merged.set_at(&["operation"], "Apply".into());
        entries.push(merged);
        application.set_at(&ENTRIES, entries.into());
    }
}

/// Moves the applied fields of the spec from one manager to another.
fn move_spec(application: &mut Value, from: &str, to: &str) {
    let mut entries = list(application, &ENTRIES).to_vec();
    let is_of = |entry: &Value, name: &str| is_apply(entry) && manager(entry) == Some(name);
    let Some(source) = entries.iter_mut().find(|entry| is_of(entry, from)) else { return };
    let Some(fields) = source.remove_at(&SPEC) else { return };
    let mut moved = source.clone();
    moved.set_at(&["manager"], to.into());
    moved.set_at(&["fieldsV1"], map! { "f:spec" => fields }.into());
    let target = entries.extract_if(.., |entry| is_of(entry, to)).fold(moved, patch::merge::apply);
    entries.push(target);
    application.set_at(&ENTRIES, entries.into());
}

/// Adds the fields of the spec to the manifests that kubectl and a parent Application have recorded for a client-side apply.
fn extend_last_applied(application: &mut Value) {
    for key in [KUBECTL_LAST_APPLIED, names::LAST_APPLIED] {
        let Some(recorded) = application.annotation(key).and_then(|text| json::parse(text.as_bytes()).ok()) else {
            continue;
        };
        let extended = patch::merge::apply(map! { "spec" => application.spec().cloned() }.into(), recorded.clone());
        if extended.spec() != recorded.spec() {
            application.set_at(&["metadata", "annotations", key], json::to_string(&extended).into());
        }
    }
}

/// Returns the manager of an entry of `managedFields`, unless that is for a subresource.
fn manager(entry: &Value) -> Option<&str> {
    entry.str_at(&["manager"]).filter(|_| entry.get("subresource").is_none())
}

fn is_apply(entry: &Value) -> bool {
    entry.str_at(&["operation"]) == Some("Apply")
}
