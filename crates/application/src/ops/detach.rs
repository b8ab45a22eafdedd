//! Detaching a managed cluster.

use super::{forecast, resources};
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::dispatch::write::Writer;
use crate::gc::Occasion;
use crate::gc::execution::Execution;
use crate::gc::garbage::Garbage;
use crate::multicluster::{Connector, Fleet, names, records};
use crate::policy::Policies;
use crate::tracker::{Entry, ResourceKey, Trackers};
use client::resources::SECRETS;
use client::{Client, DeleteParams, Patch, PatchParams};
use keeper::internal::prune::Guard;
use keeper::internal::removal::{Heir, Verdict};
use object::{Value, map};
use std::collections::{BTreeMap, HashSet};
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The objects in a cluster, by the `NAMESPACE/NAME` of their Application.
pub type Inventory = BTreeMap<String, Vec<Entry>>;

/// What happens to the objects in the cluster.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cleanup {
    /// They remain and are no longer tracked.
    Orphan,
    /// They are deleted.
    Delete {
        /// How long to wait for the deletions.
        timeout: Duration,
        /// Whether to orphan the objects that cannot be deleted, instead of failing.
        force: bool,
    },
}

/// The reason that a cluster was not detached. The operation can be repeated.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A request to the control plane failed.
    #[error(transparent)]
    Request(#[from] client::Error),
    /// The name is that of the control plane.
    #[error("the local cluster holds the Applications and cannot be detached")]
    Local,
    /// Neither a Secret nor a tracker names the cluster.
    #[error("cluster {0} not found")]
    NotFound(String),
    /// Objects cannot be deleted without the cluster's credentials.
    #[error("failed to delete objects in cluster {0}: its Secret no longer exists")]
    NoCredentials(String),
    /// An object could not be deleted.
    #[error("{0}")]
    Delete(String),
    /// Some objects outlasted the timeout.
    #[error("{0} objects still exist")]
    Timeout(usize),
}

/// A cluster that is about to be detached.
pub struct Plan<'a> {
    client: &'a Client,
    name: &'a str,
    secret: Option<Value>,
    /// The objects that Applications manage there.
    pub inventory: Inventory,
}

impl<'a> Plan<'a> {
    /// Looks up a cluster whose Secret is, or was, in `namespace`. Changes nothing.
    pub async fn read(client: &'a Client, namespace: &str, name: &'a str) -> Result<Self, Error> {
        if name == names::LOCAL {
            return Err(Error::Local);
        }
        let secret = client.api(&SECRETS).find(namespace, name).await?;
        let secret = secret.filter(|secret| secret.label(names::CREDENTIAL_TYPE).is_some());
        let inventory: Inventory = records::held(client, name).await.or_else(ignore_not_found)?;
        if secret.is_none() && inventory.is_empty() {
            return Err(Error::NotFound(name.to_owned()));
        }
        Ok(Plan { client, name, secret, inventory })
    }

    /// Returns the number of managed objects in the cluster.
    pub fn objects(&self) -> usize {
        self.inventory.values().map(Vec::len).sum()
    }

    /// Detaches the cluster and returns the number of objects left in it. `progress` receives the number of pending deletions.
    pub async fn execute(
        &self,
        cleanup: Cleanup,
        connector: Arc<dyn Connector>,
        progress: impl FnMut(usize),
    ) -> Result<usize, Error> {
        let mut left = self.objects();
        match (&self.secret, cleanup) {
            (Some(secret), Cleanup::Delete { timeout, force }) => {
                // Connect first: a marked cluster is not available to a fleet that is read later.
                let fleet = Fleet::read(self.client, connector, secret.namespace()).await?;
                self.mark(secret, "delete".into()).await?;
                let outcome = self.delete_objects(&fleet, timeout, force, progress).await;
                if matches!(outcome, Err(Error::Delete(_))) {
                    self.mark(secret, Value::Null).await?;
                }
                left = outcome?;
            }
            (Some(secret), Cleanup::Orphan) => self.mark(secret, "orphan".into()).await?,
            (None, Cleanup::Delete { force: false, .. }) => return Err(Error::NoCredentials(self.name.to_owned())),
            (None, _) => {}
        }
        records::rewrite(self.client, self.name, None).await.or_else(ignore_not_found)?;
        if let Some(secret) = &self.secret {
            let params = DeleteParams::default().with_uid(secret.uid());
            self.client.api(&SECRETS).delete(secret.namespace(), self.name, &params).await.or_else(ignore_not_found)?;
        }
        Ok(left)
    }

    /// Sets or clears the annotation that stops controllers from writing to the cluster.
    async fn mark(&self, secret: &Value, value: Value) -> Result<(), client::Error> {
        let patch = map! { "metadata" => map! { "annotations" => map! { names::DETACHING => value } } };
        let api = self.client.api(&SECRETS);
        api.patch(secret.namespace(), self.name, &Patch::Merge(patch.into()), &PatchParams::default()).await.map(drop)
    }

    async fn delete_objects(
        &self,
        fleet: &Fleet,
        timeout: Duration,
        force: bool,
        mut progress: impl FnMut(usize),
    ) -> Result<usize, Error> {
        let (started, owners) = (Instant::now(), self.owners().await?);
        let mut kept = HashSet::new();
        loop {
            let (mut left, mut failure) = (0, None);
            for owner in &owners {
                let (remaining, reason) = owner.remove(fleet, &mut kept).await?;
                left += remaining;
                failure = failure.or(reason.map(Error::Delete));
            }
            match failure.or_else(|| (started.elapsed() > timeout).then_some(Error::Timeout(left))) {
                _ if left == 0 => return Ok(kept.len()),
                Some(_) if force => return Ok(left + kept.len()),
                Some(error) => return Err(error),
                None => progress(left),
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns a sentence for each object with data that [`Cleanup::Delete`] would delete.
    #[doc(hidden)]
    pub async fn losses(&self, connector: Arc<dyn Connector>) -> Result<Vec<String>, Error> {
        let Some(secret) = &self.secret else { return Ok(Vec::new()) };
        let fleet = Fleet::read(self.client, connector, secret.namespace()).await?;
        let mut losses = Vec::new();
        for owner in self.owners().await? {
            let mut garbage = owner.garbage(&fleet).await?;
            // The Applications that share an object all leave the cluster, and the last one deletes it.
            garbage.items.iter_mut().for_each(|item| item.facts.heir = Heir::None);
            for loss in garbage.losses(&garbage.decide(&owner.guard)) {
                if !losses.contains(&loss) {
                    losses.push(loss);
                }
            }
        }
        Ok(losses)
    }

    async fn owners(&self) -> Result<Vec<Owner<'_>>, Error> {
        let mut owners = Vec::new();
        for (key, entries) in &self.inventory {
            let failed = |why: String| Error::Delete(format!("failed to read what Application {key} keeps: {why}"));
            let (namespace, name) = key.split_once('/').unwrap_or_default();
            let application = self.client.api(&APPLICATIONS).find(namespace, name).await?;
            let stored = match &application {
                Some(application) => {
                    resources::trackers(self.client, application).await.map_err(|it| failed(it.to_string()))?
                }
                None => Trackers::default(),
            };
            let application = application.unwrap_or_default();
            owners.push(Owner {
                key,
                policies: Policies::for_deletion(&application).map_err(|it| failed(it.to_string()))?,
                guard: forecast::guard(&stored, &application),
                trackers: restricted_to(stored, entries),
            });
        }
        Ok(owners)
    }
}

/// Returns trackers with exactly the given entries. Each stays with the policies under which it was dispatched.
fn restricted_to(mut trackers: Trackers, entries: &[Entry]) -> Trackers {
    let wanted: HashSet<ResourceKey> = entries.iter().map(Entry::key).collect();
    let Trackers { history, current, root, component_revisions, .. } = &mut trackers;
    for tracker in history.iter_mut().chain(current).chain(root).chain(component_revisions) {
        tracker.entries.retain(|entry| wanted.contains(&entry.key()));
    }
    let known: HashSet<ResourceKey> = trackers.iter().flat_map(|tracker| &tracker.entries).map(Entry::key).collect();
    let unknown = entries.iter().filter(|entry| !known.contains(&entry.key())).cloned();
    trackers.current.get_or_insert_default().entries.extend(unknown);
    trackers
}

/// The part of an Application in the cluster. It is removed as if the Application were deleted.
struct Owner<'a> {
    key: &'a str,
    policies: Policies,
    guard: Guard,
    trackers: Trackers,
}

impl Owner<'_> {
    fn writer<'a>(&'a self, fleet: &'a Fleet) -> Writer<'a> {
        Writer { fleet, owner: self.key, policies: &self.policies, orphans: false, actor: None }
    }

    async fn garbage(&self, fleet: &Fleet) -> Result<Garbage, Error> {
        let found = Garbage::find(self.writer(fleet), &self.trackers, Occasion::Deleting, &self.guard.rules).await;
        found.map_err(|error| Error::Delete(error.to_string()))
    }

    /// Removes the objects, and adds those that stay to `kept`. Returns how many are still the Application's, and a failure.
    async fn remove(&self, fleet: &Fleet, kept: &mut HashSet<ResourceKey>) -> Result<(usize, Option<String>), Error> {
        let garbage = self.garbage(fleet).await?;
        let mut execution = Execution::begin(self.writer(fleet), &garbage, &garbage.decide(&self.guard)).await;
        if execution.release_spared().await {
            execution.remove(|_| true).await;
        }
        let orphans = execution.gone.iter().filter(|(_, verdict)| *verdict == Verdict::Orphan);
        kept.extend(orphans.map(|(item, _)| item.entry.key()));
        Ok((garbage.items.len() - execution.gone.len(), execution.rest.failure().cloned()))
    }
}

fn ignore_not_found<T: Default>(error: client::Error) -> Result<T, client::Error> {
    if error.is_not_found() { Ok(T::default()) } else { Err(error) }
}
