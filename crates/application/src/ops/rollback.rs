//! The revision history, and rollbacks.

use client::{Client, Patch, PatchParams, WriteParams};
use jiff::Timestamp;
use object::{Value, map};

use super::{Error, FIELD_MANAGER, update};
use crate::api::kinds::APPLICATIONS;
use crate::api::revision::Revision;
use crate::api::{names, status};
use crate::version::{has_spec_of, pinned_revision, publish_version};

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

/// Returns a warning if the publish version of an Application pins a spec other than the one it has.
///
/// # Errors
///
/// If the revisions cannot be read.
pub async fn hidden_edit(client: &Client, application: &Value) -> Result<Option<String>, Error> {
    let (name, version) = (application.name(), publish_version(application));
    if version.is_empty() {
        return Ok(None);
    }
    let pinned = pinned_revision(client, application, &Revision::list(client, application).await?).await?;
    Ok(pinned.filter(|pinned| !has_spec_of(application, pinned)).map(|pinned| {
        format!(
            "application {name:?} is pinned to {} by publish version {version:?}, so the changes to its spec are not deployed; set a new --publish-version",
            pinned.name
        )
    }))
}

/// Rolls an Application back to a revision or publish version. The default is the last version that succeeded before
/// the one that the Application declares now.
///
/// # Errors
///
/// If there is no such revision or it is damaged. The Application is unchanged in that case.
pub async fn rollback(client: &Client, namespace: &str, name: &str, to: Option<&str>) -> Result<Rollback, Error> {
    update(client, namespace, name, async |application| {
        let revisions = history(client, &application).await?;
        let target = Revision::decode(target(&application, &revisions, to).map_err(Error::Rejected)?.object.clone())?;
        Ok(Rollback { application: declare(client, application, &target).await?, revision: target.name })
    })
    .await
}

fn target<'a>(application: &Value, revisions: &'a [Revision], to: Option<&str>) -> Result<&'a Revision, String> {
    let name = application.name();
    if let Some(to) = to {
        let found = revisions.iter().rev().find(|it| it.name == to || !to.is_empty() && it.publish_version == to);
        return found.ok_or_else(|| {
            let known: Vec<&str> = revisions.iter().map(|revision| revision.name.as_str()).collect();
            format!(
                "application {name:?} has no revision or publish version {to:?}; its revisions are {}",
                known.join(", ")
            )
        });
    }
    // After an edit that produced no revision, the latest revision is the one to return to.
    let is_rejected =
        application.str_at(&["status", "status"]) == Some("rendering") && status::failure(application).is_some();
    let is_declared = |revision: &Revision| {
        application.str_at(&["status", "latestRevision", "name"]) == Some(&revision.name)
            && revision.publish_version == publish_version(application)
            && (!revision.publish_version.is_empty() || has_spec_of(application, revision) && !is_rejected)
    };
    let candidates = revisions.iter().filter(|revision| revision.succeeded && !is_declared(revision));
    candidates.max_by_key(|revision| (completed_at(revision), revision.number)).ok_or_else(|| {
        format!("application {name:?} has no earlier revision that succeeded; see `stanchion app history {name}`")
    })
}

fn completed_at(revision: &Revision) -> Option<Timestamp> {
    let paths = [["status", "workflowContext", names::COMPLETED_AT], ["status", "workflow", "endTime"]];
    paths.iter().filter_map(|path| revision.object.str_at(path)?.parse().ok()).max()
}

/// Sets the spec and the pin in one write, because a state in between would be deployed as a version of its own.
async fn declare(client: &Client, mut application: Value, target: &Revision) -> Result<Value, client::Error> {
    const PINS: [&str; 2] = [names::PUBLISH_VERSION, names::ROLLBACK_TO];
    application.set_at(&["spec"], target.spec());
    let annotations = application.object_entry("metadata").object_entry("annotations");
    annotations.retain(|key, _| !PINS.contains(&key));
    if target.publish_version.is_empty() {
        annotations.insert(names::ROLLBACK_TO, target.name.as_str());
    } else {
        annotations.remove(names::AUTO_UPDATE);
        annotations.insert(names::PUBLISH_VERSION, target.publish_version.as_str());
    }
    let mut metadata = application.metadata().cloned().unwrap_or_default();
    metadata.retain(|key, _| ["name", "namespace", "resourceVersion", "labels", "annotations"].contains(&key));
    let object = map! { "apiVersion" => APPLICATIONS.api_version(), "kind" => "Application", "metadata" => metadata, "spec" => target.spec() };
    // Applying lets the next `up` remove what its file lacks, but it does not remove the fields of other managers.
    let apply = Patch::Apply { object: object.into(), manager: FIELD_MANAGER.to_owned(), force: true };
    let (api, namespace, name) = (client.api(&APPLICATIONS), application.namespace(), application.name());
    let tried = api.patch(namespace, name, &apply, &PatchParams { dry_run: true, ..PatchParams::default() }).await;
    let parts: [&[&str]; 2] = [&["spec"], &["metadata", "annotations"]];
    if tried.is_ok_and(|tried| parts.iter().all(|path| tried.at(path) == application.at(path))) {
        return api.patch(namespace, name, &apply, &PatchParams::default()).await;
    }
    api.update_with(&application, "", &WriteParams { field_manager: FIELD_MANAGER.into(), ..WriteParams::default() })
        .await
}
