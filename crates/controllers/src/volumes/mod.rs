//! Volumes and the claims for them.

mod binder;
pub(crate) mod binding;
mod ephemeral;
pub(crate) mod matching;
pub(crate) mod plugins;
mod protection;

pub(crate) use binder::Binder;
pub(crate) use ephemeral::EphemeralVolumes;
pub(crate) use protection::{AttributesClassProtection, ClaimProtection, VolumeProtection};

use kinds::read::Read;
use object::Value;
use std::sync::Arc;

/// The index of Pods by the keys of their claims.
pub(crate) const BY_CLAIM: &str = "claim";
/// The index of volumes by the key of their claim.
const BY_REFERENCE: &str = "claim-reference";
/// The index of the volumes without a claim by their storage class.
const UNRESERVED: &str = "unreserved";

/// Adds the indexes that [`candidates`] needs.
pub(crate) fn index_volumes(volumes: &client::Cache) {
    volumes.index(BY_REFERENCE, |volume| Vec::from_iter(referenced_claim(volume)));
    volumes.index(UNRESERVED, |volume| match referenced_claim(volume) {
        None => vec![matching::class(volume).to_owned()],
        Some(_) => Vec::new(),
    });
}

/// Returns the volumes that are reserved for the name of a claim, and the unreserved ones of its class.
pub(crate) fn candidates(volumes: &client::Cache, claim: &Value) -> Vec<Arc<Value>> {
    let mut all = volumes.indexed(BY_REFERENCE, &client::cache::key(claim));
    all.extend(volumes.indexed(UNRESERVED, matching::class(claim)));
    all
}

/// Returns the key of the claim that a volume is reserved for.
fn referenced_claim(volume: &Value) -> Option<String> {
    let reference = volume.sub("spec").sub("claimRef");
    (!reference.is_null()).then(|| format!("{}/{}", reference.text("namespace"), reference.text("name")))
}

/// Adds the index [`BY_CLAIM`].
pub(crate) fn index_by_claim(pods: &client::Cache) {
    pods.index(BY_CLAIM, claims_of_pod);
}

/// Returns the keys of the claims that a Pod uses.
pub(crate) fn claims_of_pod(pod: &Value) -> Vec<String> {
    let names = pod.sub("spec").list("volumes").iter().filter_map(|volume| claim_name(pod, volume));
    names.map(|name| format!("{}/{name}", pod.namespace())).collect()
}

/// Returns the name of the claim behind one of a Pod's volumes, if it has one.
pub(crate) fn claim_name(pod: &Value, volume: &Value) -> Option<String> {
    match volume.has("persistentVolumeClaim") {
        true => Some(volume.sub("persistentVolumeClaim").text("claimName").to_owned()),
        false => volume.has("ephemeral").then(|| format!("{}-{}", pod.name(), volume.text("name"))),
    }
}

/// Deletes a released PersistentVolume, unless it has changed: a user may just have set its policy to `Retain`.
pub(crate) async fn delete_volume(api: &client::Api, volume: &Value) -> client::Result<()> {
    let resource_version = volume.meta_str("resourceVersion").to_owned();
    let params = client::DeleteParams { resource_version, ..client::DeleteParams::default() };
    runtime::internal::controller::Handle::new(api, volume.clone()).delete(params).await.map(drop)
}
