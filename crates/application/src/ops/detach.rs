//! Detaching a managed cluster.

use crate::api::metadata::Object;
use crate::dispatch::write::Writer;
use crate::multicluster::{Connector, Fleet, names, records};
use crate::policy::Policies;
use crate::tracker::Entry;
use client::resources::SECRETS;
use client::{Client, DeleteParams, Patch, PatchParams};
use futures_util::{StreamExt, stream};
use object::{Value, map};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;
use tokio::time::Instant;

const CONCURRENT_DELETES: usize = 10;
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
        let (started, policies) = (Instant::now(), Policies::default());
        loop {
            let all =
                self.inventory.iter().flat_map(|(owner, entries)| entries.iter().map(move |entry| (owner, entry)));
            let deletions = all.map(|(owner, entry)| {
                let writer = Writer { fleet, owner, policies: &policies, orphans: false, actor: None };
                async move {
                    match writer.owned(entry).await? {
                        None => Ok(true),
                        Some(live) => writer.remove(entry, &live).await,
                    }
                }
            });
            let results: Vec<Result<bool, String>> =
                stream::iter(deletions).buffer_unordered(CONCURRENT_DELETES).collect().await;
            let left = results.iter().filter(|result| **result != Ok(true)).count();
            let failure = results.into_iter().find_map(Result::err).map(Error::Delete);
            match failure.or_else(|| (started.elapsed() > timeout).then_some(Error::Timeout(left))) {
                _ if left == 0 => return Ok(0),
                Some(_) if force => return Ok(left),
                Some(error) => return Err(error),
                None => progress(left),
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

fn ignore_not_found<T: Default>(error: client::Error) -> Result<T, client::Error> {
    if error.is_not_found() { Ok(T::default()) } else { Err(error) }
}
