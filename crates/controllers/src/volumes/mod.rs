//! Volumes and the claims for them.

mod binder;
mod binding;
mod ephemeral;
mod matching;
mod plugins;
mod protection;

pub(crate) use binder::Binder;
pub(crate) use ephemeral::EphemeralVolumes;
pub(crate) use protection::{AttributesClassProtection, ClaimProtection, VolumeProtection};

use kinds::read::Read;
use object::Value;

/// The index of Pods by the keys of their claims.
pub(crate) const BY_CLAIM: &str = "claim";

/// Adds the index [`BY_CLAIM`].
pub(crate) fn index_by_claim(pods: &client::Cache) {
    pods.index(BY_CLAIM, claims_of_pod);
}

/// Returns the keys of the claims that a Pod uses.
pub(crate) fn claims_of_pod(pod: &Value) -> Vec<String> {
    let volumes = pod.sub("spec").list("volumes").iter();
    let names = volumes.filter_map(|volume| {
        if volume.has("persistentVolumeClaim") {
            Some(volume.sub("persistentVolumeClaim").text("claimName").to_owned())
        } else if volume.has("ephemeral") {
            Some(format!("{}-{}", pod.name(), volume.text("name")))
        } else {
            None
        }
    });
    names.map(|name| format!("{}/{name}", pod.namespace())).collect()
}

/// Deletes a released PersistentVolume, unless it has changed: a user may just have set its policy to `Retain`.
pub(crate) async fn delete_volume(api: &client::Api, volume: &Value) -> client::Result<()> {
    let resource_version = volume.meta_str("resourceVersion").to_owned();
    let params = client::DeleteParams { resource_version, ..client::DeleteParams::default() };
    runtime::internal::controller::Handle::new(api, volume.clone()).delete(params).await.map(drop)
}
