//! The Kubernetes versions of clusters, for `context.clusterVersion`.

use std::time::Duration;
use tokio::time::Instant;

use object::Value;

use super::Fleet;
use crate::api::error::Error;

const MAX_AGE: Duration = Duration::from_secs(300);
const TIMEOUT: Duration = Duration::from_secs(10);

impl Fleet {
    /// Returns a recent response of a cluster's `/version`.
    pub(crate) async fn version(&self, cluster: &str) -> Result<Value, Error> {
        let name = self.name_now(cluster);
        if let Some((_, version)) = self.server_versions.lock().get(&name).filter(|(at, _)| at.elapsed() < MAX_AGE) {
            return Ok(version.clone());
        }
        let client = self.client_as(&name, None).map_err(Error::Cluster)?;
        let response = tokio::time::timeout(TIMEOUT, client.get_path("/version")).await;
        let response = response.unwrap_or_else(|error| Err(client::Error::Transport(error.to_string())));
        let version = response.map_err(|error| Error::within("failed to get the cluster's version", error))?;
        self.server_versions.lock().insert(name, (Instant::now(), version.clone()));
        Ok(version)
    }
}
