//! Labels each bound PersistentVolume with the tenant of its claim, so that no other tenant can claim it later.

use crate::index::TENANT_LABEL;
use crate::shared::Shared;
use client::cache::Selection;
use client::resources::{NAMESPACES, PERSISTENT_VOLUMES};
use client::{Cache, Queue};
use object::{Value, map};
use runtime::internal::controller::{Controller, Error, Handle, Live, ignore_gone};
use std::sync::Arc;
use std::time::Duration;

const BY_NAMESPACE: &str = "claim-namespace";

/// The controller.
pub struct Volumes {
    shared: Arc<Shared>,
    volumes: Arc<Cache>,
}

impl Volumes {
    /// Creates the controller and connects it to `queue`.
    pub fn new(shared: Arc<Shared>, queue: &Queue) -> Self {
        let volumes = Cache::open(shared.client.api(&PERSISTENT_VOLUMES), Selection::default());
        volumes.index(BY_NAMESPACE, claim_namespace);
        let (queue, weak) = (queue.clone(), Arc::downgrade(&volumes));
        shared.tenancy.namespaces.subscribe(move |change| {
            let claimed =
                weak.upgrade().map(|volumes| volumes.indexed(BY_NAMESPACE, &change.key())).unwrap_or_default();
            claimed.iter().for_each(|volume| queue.add(volume.name().to_owned()));
        });
        Volumes { shared, volumes }
    }
}

impl Controller for Volumes {
    const NAME: &'static str = "persistentvolumes";
    type State = ();

    fn sources(&self) -> Vec<&Cache> {
        vec![&self.volumes]
    }

    async fn reconcile(&self, volume: &Handle, _: &mut ()) -> Result<Option<Duration>, Error> {
        let Some(namespace) = claim_namespace(volume.seen()).pop() else { return Ok(None) };
        let cached = self.shared.tenancy.tenant_of(&namespace);
        if cached.is_none_or(|tenant| label(volume.seen(), &namespace, &tenant).is_none()) {
            return Ok(None);
        }
        // The label lets a tenant claim the volume.
        let live = Live::read(&self.shared.client.api(&NAMESPACES), "", &namespace).await?;
        let Some(tenant) = live.as_ref().and_then(|live| live.label(TENANT_LABEL)) else { return Ok(None) };
        ignore_gone(volume.patch(|latest| label(latest, &namespace, tenant)).await).map(|()| None)
    }
}

/// Returns the patch that a volume needs if its claim is in a tenant's namespace.
fn label(volume: &Value, namespace: &str, tenant: &str) -> Option<Value> {
    // A released volume stays with its tenant, even if another tenant reuses the namespace's name.
    let is_released = volume.str_at(&["status", "phase"]) == Some("Released");
    let is_labelled = volume.label(TENANT_LABEL).is_some_and(|label| label == tenant || is_released);
    (!is_labelled && claim_namespace(volume) == [namespace])
        .then(|| map! { "metadata" => map! { "labels" => map! { TENANT_LABEL => tenant } } }.into())
}

fn claim_namespace(volume: &Value) -> Vec<String> {
    volume.str_at(&["spec", "claimRef", "namespace"]).map(str::to_owned).into_iter().collect()
}
