//! What releases need after their workflow has ended, besides the healing of their objects.

use client::resources::NAMESPACES;
use keeper::Identity;
use object::{Value, json, map};

use super::tracked::Release;
use super::{sha256, values};
use crate::dispatch::record::Slot;
use crate::dispatch::{self, Dispatcher};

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
        let Ok(loaded) = values::load(&hub, &sources, app_namespace, &target.namespace).await else { continue };
        if sha256(&json::to_vec(&loaded.merged)) != values_digest {
            return Some(target.name);
        }
        // An earlier release has not recorded them. A failure is repeated by the next call, or reported by the next run.
        _ = super::provenance::track_optional_sources(dispatcher, &target, &sources, &loaded).await;
    }
    None
}

/// Forgets the sources before a new run. One that fails before it reaches a release must not start again and again.
pub(crate) async fn forget_values(dispatcher: &mut Dispatcher<'_>) -> Result<(), dispatch::Error> {
    if !has_values_sources(dispatcher) {
        return Ok(());
    }
    let mut releases = releases(dispatcher);
    releases.iter_mut().for_each(|release| release.sources.clear());
    dispatcher.update(Slot::Current, |tracker| Release::store_all(tracker, &releases)).await
}

/// Creates the missing namespaces of deployed releases with `createNamespace`. Returns whether it created any.
pub(crate) async fn create_namespaces(dispatcher: &Dispatcher<'_>) -> bool {
    let (writer, mut has_created) = (dispatcher.writer, false);
    for Release { target, .. } in releases(dispatcher).into_iter().filter(|release| release.creates_namespace) {
        let metadata = map! { "name" => target.namespace.as_str() };
        let namespace = Value::from(map! { "apiVersion" => "v1", "kind" => "Namespace", "metadata" => metadata });
        let is_allowed = Identity::of(&namespace).is_some_and(|id| writer.check_restrictions(&id).is_ok());
        let Ok(client) = writer.fleet.client_as(&target.cluster, writer.actor) else { continue };
        let api = client.api(&NAMESPACES);
        // If this fails, the error of healing already says that the namespace is missing.
        if is_allowed && matches!(api.find("", &target.namespace).await, Ok(None)) {
            has_created |= api.create("", &namespace).await.is_ok();
        }
    }
    has_created
}
