//! `--add-ons`: upstream's components for the network, DNS, volumes and metrics, maintained as Applications.
//!
//! An add-on is removed only if the flag says so. A start without the flag must not take a cluster's network away.

mod change;
mod manifests;

use self::change::Change;
use self::manifests::ALL;
use super::kubeadm::Cluster;
use crate::server::flag_values::FlagError;
use ::controllers::InProcess;
use apiserver::Server;
use client::Client;
use std::sync::Arc;
use std::time::Duration;

const RETRY: Duration = Duration::from_secs(10);

/// The changes that the flag asks for.
#[derive(Default)]
pub struct AddOns(Vec<(&'static str, Change)>);

impl AddOns {
    /// Reads the flag's items. `cluster` is `None` unless the server has both real nodes and the manager.
    pub fn read(items: &[String], cluster: Option<&Cluster>) -> Result<Self, FlagError> {
        let invalid = |why: String| FlagError::Value("add-ons", why);
        if items.is_empty() {
            return Ok(Self::default());
        }
        let cluster = cluster.ok_or_else(|| invalid("requires --workloads real and --manager".into()))?;
        let names = ALL.each_ref().map(|add_on| add_on.name);
        let is_known = |item: &str| item == "all" || names.contains(&item.strip_prefix('-').unwrap_or(item));
        if let Some(item) = items.iter().find(|item| !is_known(item)) {
            return Err(invalid(format!("unknown add-on {item:?}; use all, or any of {}", names.join(", "))));
        }
        let has = |item: &str| items.iter().any(|given| given == item);
        let mut changes = Vec::new();
        for add_on in &ALL {
            let name = add_on.name;
            match (has(name), has(&format!("-{name}"))) {
                (true, true) => return Err(invalid(format!("{name} is both installed and removed"))),
                (false, true) => changes.push((name, Change::Remove)),
                (false, false) if !has("all") => {}
                _ => {
                    let application = add_on.application(cluster).map_err(|why| invalid(format!("{name}: {why}")))?;
                    changes.push((name, Change::Apply(application)));
                }
            }
        }
        Ok(AddOns(changes))
    }

    /// Makes each change, and repeats it until it has succeeded.
    pub async fn apply(&self, server: &Arc<Server>) {
        let changes = self.0.iter().map(|(name, change)| async move {
            let client = Client::new(Arc::new(InProcess::controller_manager(server.clone())));
            while let Err(error) = change.make(&client, name).await {
                tracing::warn!(%error, "failed to update the add-on {name}; retrying");
                tokio::time::sleep(RETRY).await;
            }
        });
        futures_util::future::join_all(changes).await;
    }
}
