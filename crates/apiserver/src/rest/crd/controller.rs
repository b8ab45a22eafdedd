//! The lifecycle of a CustomResourceDefinition.
//!
//! A CRD is reconciled during the request that changes it, so its resource is served when the response is sent. Only
//! the custom resources of a deleted CRD are removed in the background.

use super::cleanup::{self, Cleanups, Progress};
use super::{naming, serving};
use crate::api::generated::time;
use crate::api::response::Failure;
use crate::registry::catalogue::Resource;
use crate::registry::strategy::Part;
use crate::registry::{self, Registry, definition};
use crate::rest::hooks::CreateTransaction;
use futures_util::future::BoxFuture;
use object::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use store::{ListOptions, Range, ReadError, Revision};
use tokio::sync::MutexGuard;

/// The key prefix of CRDs.
pub(crate) const PREFIX: &str = "/registry/apiextensions.k8s.io/customresourcedefinitions/";

/// Serves the resources of CRDs, and deletes their custom resources with them.
pub(crate) struct Controller {
    registry: Arc<Registry>,
    known: tokio::sync::Mutex<Groups>,
    cleanups: Cleanups,
}

impl Controller {
    pub fn new(registry: Arc<Registry>) -> Self {
        Controller { registry, known: Default::default(), cleanups: Default::default() }
    }
}

/// The loaded CRDs, by group.
#[derive(Debug, Default)]
struct Groups {
    groups: BTreeMap<String, GroupState>,
}

/// The CRDs of a group by name, and the state that they share.
#[derive(Debug, Default)]
struct GroupState {
    definitions: BTreeMap<String, Serving>,
    taken: naming::ClaimedNames,
    /// Those that wait for names that others have.
    waiting: BTreeSet<String>,
    deleting: BTreeSet<String>,
    /// The CRDs that changed or were deleted since the catalogue was last updated.
    outdated: Vec<String>,
}

#[derive(Debug)]
struct Serving {
    /// The version that was read.
    revision: Revision,
    about: Arc<Value>,
    resources: Vec<Arc<Resource>>,
}

impl GroupState {
    /// Adds or replaces a CRD. Its resources are reused if they are unchanged.
    fn put(
        &mut self,
        name: &str,
        revision: Revision,
        about: Arc<Value>,
        resources: impl FnOnce(&Arc<Value>) -> Vec<Arc<Resource>>,
    ) {
        let held = self.take(name);
        if held.as_ref().is_some_and(|held| !keeps_watches(&held.about, &about)) {
            self.outdated.push(name.to_owned());
        }
        let resources = match held {
            Some(held) if same_resources(&held.about, &about) => held.resources,
            _ => resources(&about),
        };
        self.taken.add(&about);
        if !naming::is_true(conditions(&about), "NamesAccepted") {
            self.waiting.insert(name.to_owned());
        }
        if !about.meta_str("deletionTimestamp").is_empty() {
            self.deleting.insert(name.to_owned());
        }
        self.definitions.insert(name.to_owned(), Serving { revision, about, resources });
    }

    fn remove(&mut self, name: &str) {
        if self.take(name).is_some() {
            self.outdated.push(name.to_owned());
        }
    }

    fn take(&mut self, name: &str) -> Option<Serving> {
        self.waiting.remove(name);
        self.deleting.remove(name);
        let held = self.definitions.remove(name)?;
        self.taken.remove(&held.about);
        Some(held)
    }
}

/// The creation of a CRD. No other CRD is assigned names until this one is served.
pub(crate) struct Naming<'s> {
    controller: &'s Arc<Controller>,
    known: MutexGuard<'s, Groups>,
}

impl<'s> Naming<'s> {
    pub async fn start(controller: &'s Arc<Controller>) -> Self {
        Naming { controller, known: controller.known.lock().await }
    }
}

impl<'s> CreateTransaction<'s> for Naming<'s> {
    /// Adds the accepted names. Upstream stores them in a second write, after the response.
    fn complete(&self, definition: &Value) -> Value {
        let none = naming::ClaimedNames::default();
        let taken = self.known.groups.get(group_of(definition.name())).map_or(&none, |group| &group.taken);
        named(self.controller, definition, taken).unwrap_or_else(|| definition.clone())
    }

    fn commit(mut self: Box<Self>, key: String) -> BoxFuture<'s, ()> {
        Box::pin(async move { reconcile_one(self.controller, &mut self.known, &key).await })
    }
}

fn name_of(key: &str) -> &str {
    key.strip_prefix(PREFIX).unwrap_or(key)
}

/// Returns the group of a CRD, whose name is `PLURAL.GROUP`.
fn group_of(name: &str) -> &str {
    name.split_once('.').map_or("", |(_, group)| group)
}

/// Returns the CRD with its accepted names, or `None` if they are unchanged.
fn named(controller: &Controller, definition: &Value, taken: &naming::ClaimedNames) -> Option<Value> {
    let now = (controller.registry.clock)();
    let status = naming::status(definition, taken, &time(now))?;
    let mut new = definition.clone();
    new.set_at(&["status"], status);
    let catalogue = controller.registry.catalogue();
    let resource = catalogue.resource("apiextensions.k8s.io", "v1", "customresourcedefinitions")?;
    let ownership = resource.strategy.ownership();
    Some(ownership.updated(Part::Status, definition, new, "kube-apiserver", now.as_second(), None))
}

/// Loads all CRDs, at start-up or after changes were missed.
pub(crate) async fn reload(controller: &Arc<Controller>) -> Result<(), ReadError> {
    let page = controller.registry.store.list(&Range::prefix(PREFIX), ListOptions::default()).await?;
    let mut known = controller.known.lock().await;
    let stored = page.entries.iter().map(|entry| name_of(&entry.key).to_owned());
    let loaded = known.groups.values().flat_map(|group| group.definitions.keys().cloned());
    let names: BTreeSet<String> = stored.chain(loaded).collect();
    let mut groups: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for name in &names {
        groups.entry(group_of(name)).or_default().push(name);
    }
    for (group, names) in groups {
        reconcile(controller, &mut known, group, &names).await;
    }
    Ok(())
}

/// Returns whether a CRD's write at a revision, or its deletion, has been reconciled.
pub(crate) async fn is_current(controller: &Controller, key: &str, written: Option<Revision>) -> bool {
    let name = name_of(key);
    let known = controller.known.lock().await;
    let held = known.groups.get(group_of(name)).and_then(|group| group.definitions.get(name));
    match (held, written) {
        (Some(held), Some(written)) => held.revision >= written,
        (held, written) => held.is_none() && written.is_none(),
    }
}

/// Reconciles a CRD after a write: assigns the names in its group and updates the catalogue.
pub(crate) async fn changed(controller: &Arc<Controller>, key: &str) {
    let mut known = controller.known.lock().await;
    reconcile_one(controller, &mut known, key).await;
}

async fn reconcile_one(controller: &Arc<Controller>, known: &mut Groups, key: &str) {
    let name = name_of(key);
    reconcile(controller, known, group_of(name), &[name]).await;
}

/// Reconciles the changed CRDs of one group. A CRD that fails does not stop the others.
async fn reconcile(controller: &Arc<Controller>, known: &mut Groups, group: &str, changed: &[&str]) {
    let report = |name: &str, result: Result<(), Failure>| {
        if let Err(failure) = result {
            tracing::error!(?failure, name, "failed to serve a CRD");
        }
    };
    let held = known.groups.entry(group.to_owned()).or_default();
    // Every CRD is read before any is named. Otherwise one could take a name that an unread one has.
    for name in changed {
        report(name, read(controller, held, name).await);
    }
    // A change to one CRD may release names that another is waiting for.
    let waiting: Vec<String> = held.waiting.iter().filter(|name| !changed.contains(&name.as_str())).cloned().collect();
    for name in changed.iter().copied().chain(waiting.iter().map(String::as_str)) {
        report(name, assign_names(controller, held, name).await);
    }
    let resources = held.definitions.values().flat_map(|s| s.resources.iter().cloned());
    controller.registry.serve_group(serving::group(group, resources));
    held.outdated.drain(..).for_each(|name| controller.registry.crd_changes.notify(&name));
    for name in &held.deleting {
        start_cleanup(controller, name);
    }
    if held.definitions.is_empty() {
        known.groups.remove(group);
    }
}

fn conditions(definition: &Value) -> &[Value] {
    definition.at(&["status", "conditions"]).and_then(Value::as_array).unwrap_or_default()
}

/// Reloads one CRD.
async fn read(controller: &Arc<Controller>, group: &mut GroupState, name: &str) -> Result<(), Failure> {
    let entry =
        controller.registry.store.get(&format!("{PREFIX}{name}"), None).await.map_err(registry::read_failure)?;
    let Some(entry) = entry else {
        group.remove(name);
        return Ok(());
    };
    let stored = registry::stored(&entry)?;
    let definition = stored.value(entry.mod_revision);
    let about = Arc::new(definition::about(&definition));
    group.put(name, entry.mod_revision, about, |about| {
        serving::resources(&definition, about, stored, &controller.registry.converter)
    });
    Ok(())
}

fn same_resources(a: &Value, b: &Value) -> bool {
    let deleting = |d: &Value| !d.meta_str("deletionTimestamp").is_empty();
    a.meta_str("uid") == b.meta_str("uid")
        && deleting(a) == deleting(b)
        && a.get("status") == b.get("status")
        && definition::generation(a) == definition::generation(b)
}

/// Returns whether watches of a CRD's resources can continue. Marking the CRD for deletion does not end them.
fn keeps_watches(a: &Value, b: &Value) -> bool {
    a.meta_str("uid") == b.meta_str("uid")
        && definition::generation(a) == definition::generation(b)
        && a.at(&["status", "acceptedNames"]) == b.at(&["status", "acceptedNames"])
}

/// Computes the accepted names of a CRD and stores them.
async fn assign_names(controller: &Arc<Controller>, group: &mut GroupState, name: &str) -> Result<(), Failure> {
    let Some(own) = group.definitions.get(name) else { return Ok(()) };
    if naming::status(&own.about, &group.taken, &time((controller.registry.clock)())).is_none() {
        return Ok(());
    }
    controller
        .registry
        .rewrite(&format!("{PREFIX}{name}"), |definition| named(controller, definition, &group.taken))
        .await?;
    read(controller, group, name).await
}

/// Deletes the custom resources of a terminating CRD in the background, and then the CRD.
pub(crate) fn start_cleanup(controller: &Arc<Controller>, name: &str) {
    let Some(mut requests) = controller.cleanups.request(name) else { return };
    let (controller, name) = (controller.clone(), name.to_owned());
    tokio::spawn(async move {
        let key = format!("{PREFIX}{name}");
        loop {
            requests.mark_unchanged();
            let progress = cleanup::run(&controller.registry, &key).await.unwrap_or_else(|failure| {
                tracing::error!(?failure, name, "failed to delete the custom resources of a CRD");
                Progress::Waiting
            });
            match progress {
                Progress::Written => changed(&controller, &key).await,
                Progress::Waiting => cleanup::wait(&mut requests).await,
                Progress::Done if controller.cleanups.finish(&name, &requests) => return,
                Progress::Done => {}
            }
        }
    });
}
