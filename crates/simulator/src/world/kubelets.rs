//! The heartbeats of the nodes that users create.

use crate::id::KUBELET;
use crate::{Error, user};
use client::resources::NODES;
use client::{Client, ListParams, Patch, PatchParams};
use controllers::internal::{NodeSettings, PodRange};
use object::map;
use serde_json::json;
use std::time::Duration;

const PERIOD: Duration = Duration::from_secs(4);

/// Returns settings with a short grace period, and with so few subnets that each is reused at once.
pub fn settings() -> Result<NodeSettings, Error> {
    let pod_ranges = vec![PodRange::new("10.244.0.0/22".parse()?, 24)?];
    Ok(NodeSettings { grace_period: 3 * PERIOD, pod_ranges, has_simulation: true, ..NodeSettings::default() })
}

pub async fn run(client: Client) {
    loop {
        // A user can delete a node at any moment.
        _ = report(&client).await;
        tokio::time::sleep(PERIOD).await;
    }
}

async fn report(client: &Client) -> Result<(), Error> {
    let params = ListParams { label_selector: format!("{KUBELET} in (ready,unready)"), ..ListParams::default() };
    for node in client.api(&NODES).list("", &params).await?.items {
        let lease = json!({
            "apiVersion": "coordination.k8s.io/v1", "kind": "Lease",
            "metadata": {"namespace": "kube-node-lease", "name": node.name()},
            "spec": {"renewTime": format!("{:.6}", clock::now())},
        });
        user::apply(client, &lease).await?;
        let status = if node.label(KUBELET) == Some("ready") { "True" } else { "False" };
        let patch = map! { "status" => map! { "conditions" => vec![map! { "type" => "Ready", "status" => status }] } };
        client.api(&NODES).patch("", node.name(), &Patch::Merge(patch.into()), &PatchParams::status()).await?;
    }
    Ok(())
}
