//! Labels each bound PersistentVolume with the tenant of its claim, so that no other tenant can claim it later.

use crate::generated::ignore_gone;
use crate::index::TENANT_LABEL;
use crate::shared::Shared;
use client::cache::Selection;
use client::resources::PERSISTENT_VOLUMES;
use client::{Cache, Error, Patch, PatchParams, Queue};
use object::{Value, map};
use runtime::runner::Reconciler;
use std::sync::Arc;
use std::time::Duration;

const BY_NAMESPACE: &str = "claim-namespace";

/// The controller. Its keys are namespaces.
pub struct Volumes {
    shared: Arc<Shared>,
    volumes: Arc<Cache>,
}

impl Volumes {
    /// Creates the controller and connects it to `queue`.
    pub fn new(shared: Arc<Shared>, queue: &Queue) -> Self {
        let volumes = Cache::open(shared.client.api(&PERSISTENT_VOLUMES), Selection::default());
        volumes.index(BY_NAMESPACE, claim_namespace);
        let (by_volume, by_namespace) = (queue.clone(), queue.clone());
        volumes
            .subscribe(move |change| claim_namespace(change.object()).into_iter().for_each(|name| by_volume.add(name)));
        shared.tenancy.namespaces.subscribe(move |change| by_namespace.add(change.key()));
        Volumes { shared, volumes }
    }
}

impl Reconciler for Volumes {
    const NAME: &'static str = "persistentvolumes";

    async fn sync(&self, namespace: &str) -> Result<Option<Duration>, Error> {
        let Some(tenant) = self.shared.tenancy.tenant_of(namespace) else { return Ok(None) };
        for volume in self.volumes.indexed(BY_NAMESPACE, namespace) {
            // A released volume stays with its tenant, even if another tenant reuses the namespace's name.
            let is_released = volume.str_at(&["status", "phase"]) == Some("Released");
            if volume.label(TENANT_LABEL).is_some_and(|label| label == tenant || is_released) {
                continue;
            }
            let patch = Patch::Merge(
                map! { "metadata" => map! { "labels" => map! { TENANT_LABEL => tenant.as_str() } } }.into(),
            );
            ignore_gone(
                self.shared
                    .client
                    .api(&PERSISTENT_VOLUMES)
                    .patch("", volume.name(), &patch, &PatchParams::default())
                    .await,
            )?;
        }
        Ok(None)
    }
}

fn claim_namespace(volume: &Value) -> Vec<String> {
    volume.str_at(&["spec", "claimRef", "namespace"]).map(str::to_owned).into_iter().collect()
}
