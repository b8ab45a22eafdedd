//! Deleting Applications.

use std::sync::Arc;

use client::{Client, DeleteParams, ListParams, Patch, PatchParams};
use keeper::internal::prune::Guard;
use object::{Value, map};
use runtime::status::is_deleted;

use super::{Error, forecast, namespaced, resources, update};
use crate::api::kinds::{APPLICATIONS, TRACKERS};
use crate::api::metadata::Object;
use crate::api::names;
use crate::api::revision::Revision;
use crate::definition::catalog::Catalogue;
use crate::dispatch::write::Writer;
use crate::dispatch::{Dispatcher, named};
use crate::gc::garbage::Garbage;
use crate::gc::{Occasion, leaves_objects};
use crate::multicluster::Fleet;
use crate::policy::Policies;
use crate::tracker::{Trackers, parts};
use crate::version::heirs::Rival;
use crate::version::removal::Renderer;

/// Requests the deletion of an Application. With `orphan`, the manager leaves its objects in place.
///
/// # Errors
///
/// If the Application is not found, or a request fails.
pub async fn delete(client: &Client, namespace: &str, name: &str, orphan: bool) -> Result<(), Error> {
    request(client, namespace, name, None, orphan).await
}

/// Requests the deletion of the Application with `uid`, or else of the first one that it reads. A successor is left unchanged.
async fn request(client: &Client, namespace: &str, name: &str, uid: Option<&str>, orphan: bool) -> Result<(), Error> {
    let target = std::sync::OnceLock::new();
    update(client, namespace, name, async |application| {
        let found = application.uid();
        if target.get_or_init(|| uid.unwrap_or(found).to_owned()) != found {
            return Ok(());
        }
        let finalizers = application.finalizers();
        if orphan && !finalizers.contains(&names::ORPHAN_FINALIZER) {
            if is_deleted(&application) {
                let why = format!(
                    "application {name:?} is already being deleted; add --force to orphan its remaining objects"
                );
                return Err(Error::Rejected(why));
            }
            set_finalizers(client, &application, [finalizers, vec![names::ORPHAN_FINALIZER]].concat()).await?;
        }
        let params = DeleteParams { uid: application.uid().to_owned(), ..DeleteParams::default() };
        client.api(&APPLICATIONS).delete(namespace, name, &params).await?;
        Ok(())
    })
    .await
    .map_err(Error::from)
}

/// Deletes an Application without the manager, and without waiting for its objects to disappear. Garbage collection
/// policies still apply. Returns the objects that may be left.
///
/// # Errors
///
/// If the trackers or the garbage collection policies cannot be read, or a request to the control plane fails.
pub async fn force(client: &Client, fleet: &Fleet, application: &Value, orphan: bool) -> Result<Vec<String>, Error> {
    let (namespace, name, uid) = (application.namespace(), application.name(), application.uid());
    let orphans = orphan || leaves_objects(application, &Revision::list(client, application).await?);
    let unreadable = |why| Error::Rejected(format!("{why}; correct the policy or add --orphan"));
    let policies =
        if orphans { Policies::default() } else { Policies::for_deletion(application).map_err(unreadable)? };
    request(client, namespace, name, Some(uid), orphans && !is_deleted(application)).await?;
    _ = fleet.stands_in.set(());
    let owner = client::cache::key(application);
    let writer = Writer { fleet, owner: &owner, policies: &policies, orphans, actor: None };
    let trackers = resources::trackers(client, application).await?;
    if namespaced::are_inferred(&trackers) {
        if orphan && is_deleted(application) {
            return Err(Error::Rejected(
                "orphaning the objects now requires permissions on ResourceTrackers".to_owned(),
            ));
        }
        return Ok(vec!["the manager completes the deletion, because you cannot remove ResourceTrackers".to_owned()]);
    }
    let guard = forecast::guard(&trackers, application);
    // An Application that the user cannot see may want the data, so a forbidden list is an error.
    let others = async {
        let listed = client.api(&APPLICATIONS).list("", &ListParams::default()).await?;
        Ok(listed.items.into_iter().map(Arc::new).collect())
    };
    let remains = find_remains(client, writer, application, others, &trackers, &guard).await;
    // If the manager has finished and the Application was created again, the trackers and objects may be the new one's.
    if client.api(&APPLICATIONS).find(namespace, name).await?.is_some_and(|current| current.uid() != uid) {
        return Ok(Vec::new());
    }
    let mut dispatcher = Dispatcher { writer, client, trackers, is_complete: true };
    let mut left = match remains {
        Ok((mut garbage, rivals)) => {
            let mut notes = garbage.note_rivals(rivals);
            notes.extend(dispatcher.sweep(&garbage, &garbage.decide(&guard)).await.err().map(String::from));
            notes
        }
        Err(why) => vec![why.to_string()],
    };
    for entry in resources::entries(&dispatcher.trackers) {
        match writer.owned(entry).await {
            Ok(None) => {}
            Ok(Some(_)) => left.push(format!("{} still exists", named(entry))),
            Err(why) => left.push(format!("{} may still exist: {why}", named(entry))),
        }
    }
    let api = client.api(&TRACKERS);
    for tracker in dispatcher.trackers.iter() {
        tracker.delete(&api).await?;
        tracker.release(&api).await?;
        parts::delete(&api, parts::listed(&tracker.metadata).collect()).await?;
    }
    let released = update(client, namespace, name, async |current| {
        if current.uid() != uid {
            return Ok(());
        }
        let mut finalizers = current.finalizers();
        finalizers.retain(|finalizer| ![names::FINALIZER, names::ORPHAN_FINALIZER].contains(finalizer));
        ignore_not_found(set_finalizers(client, &current, finalizers).await)
    });
    match released.await.map_err(Error::from) {
        Ok(()) | Err(Error::NotFound { .. }) => Ok(left),
        Err(error) => Err(error),
    }
}

/// Returns the objects that the deletion of an Application removes, and the other Applications that want them. Writes nothing.
pub(super) async fn find_remains(
    client: &Client,
    writer: Writer<'_>,
    application: &Value,
    others: impl Future<Output = client::Result<Vec<Arc<Value>>>>,
    trackers: &Trackers,
    guard: &Guard,
) -> Result<(Garbage, Vec<Rival>), Error> {
    let found = Garbage::find(writer, trackers, Occasion::Deleting, &guard.rules).await;
    let garbage = found.map_err(|error| Error::Rejected(error.to_string()))?;
    let catalogue = match namespaced::catalogue(client, application.namespace(), &[]).await {
        // An Application that cannot be rendered may want any data, which then stays.
        Err(Error::Request(error)) if error.is_forbidden() => Catalogue::offline(&[]),
        read => read?.0,
    };
    let renderer = Renderer { client, catalogue: &catalogue, fleet: writer.fleet, actor: None };
    let rivals = Box::pin(renderer.find_rivals(application, others, &garbage, guard)).await?;
    Ok((garbage, rivals))
}

async fn set_finalizers(client: &Client, application: &Value, finalizers: Vec<&str>) -> client::Result<Value> {
    let metadata = map! { "finalizers" => finalizers, "resourceVersion" => application.resource_version() };
    let patch = Patch::Merge(map! { "metadata" => metadata }.into());
    client.api(&APPLICATIONS).patch(application.namespace(), application.name(), &patch, &PatchParams::default()).await
}

fn ignore_not_found(outcome: client::Result<Value>) -> Result<(), Error> {
    match outcome {
        Err(error) if !error.is_not_found() => Err(error.into()),
        _ => Ok(()),
    }
}
