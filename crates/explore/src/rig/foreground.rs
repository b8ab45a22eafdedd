//! Keeps a foreground deletion open, as Pods that stop one after another do.
//!
//! An operator that recreates the children of a deleted resource races with the garbage collector, which ends the deletion
//! as soon as it sees none. With slow dependents, the result does not depend on which of them is faster.

use crate::edit::to_json;
use crate::error::Cause;
use crate::scenario::Action;
use client::resources::LEASES;
use client::{Client, Patch, PatchParams};
use serde_json::json;

/// The namespaces and names of the Leases that block the deletion of each owner. No state has a Lease.
pub(crate) struct SlowDependents(Vec<Vec<(String, String)>>);

impl SlowDependents {
    /// Creates `count` of them for each object that a step deletes in the foreground.
    pub async fn create(client: &Client, action: &Action, count: usize) -> Result<SlowDependents, Cause> {
        let mut owners = Vec::new();
        for manifest in action.manifests.iter().filter(|manifest| action.deletes_in_foreground(manifest)) {
            let (id, namespace) = (&manifest.id, manifest.id.namespace_or_default());
            let Some(resource) = client.resource_of(manifest.api_version(), &id.kind).await? else { continue };
            let Some(live) = client.api(&resource).find(namespace, &id.name).await? else { continue };
            let uid = to_json(&live)["metadata"]["uid"].take();
            let owner = json!({
                "apiVersion": manifest.api_version(),
                "kind": id.kind,
                "name": id.name,
                "uid": uid,
                "blockOwnerDeletion": true,
            });
            let metadata = json!({
                "generateName": "slow-dependent-",
                "finalizers": ["stanchion.dev/slow-dependent"],
                "ownerReferences": [owner],
            });
            let lease = json!({"apiVersion": "coordination.k8s.io/v1", "kind": "Lease", "metadata": metadata});
            let mut leases = Vec::new();
            for _ in 0..count {
                let created = client.api(&LEASES).create(namespace, &to_object(&lease)?).await?;
                leases.push((namespace.to_owned(), created.name().to_owned()));
            }
            owners.push(leases);
        }
        Ok(SlowDependents(owners))
    }

    /// Lets the garbage collector remove up to `count` of each owner.
    pub async fn release(&mut self, client: &Client, count: usize) -> Result<(), Cause> {
        let patch = Patch::Merge(to_object(&json!({"metadata": {"finalizers": null}}))?);
        for leases in &mut self.0 {
            for (namespace, name) in leases.split_off(leases.len().saturating_sub(count)) {
                client.api(&LEASES).patch(&namespace, &name, &patch, &PatchParams::default()).await?;
            }
        }
        Ok(())
    }
}

fn to_object(value: &serde_json::Value) -> Result<object::Value, Cause> {
    Ok(object::json::parse(&serde_json::to_vec(value)?)?)
}
