//! Health probes of clusters.

use crate::cluster::Connections;
use application::multicluster::Route;
use client::Client;
use manager::application::clusters::{Access, Connector, names};
use object::Value;
use std::time::{Duration, Instant};

/// The timeout for a cluster's response.
const PATIENCE: Duration = Duration::from_secs(5);

/// How a cluster is.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Health {
    /// It responds. Holds its version and the latency.
    Ready {
        /// For example `v1.33.1`.
        version: String,
        /// The time from connecting to the response.
        latency: Duration,
    },
    /// Why it does not.
    Unreachable(String),
    /// It is being detached.
    Detaching,
    /// It was not probed.
    Unknown,
}

/// A client of the cluster of a Secret.
pub fn client(secret: &Value) -> Result<Client, String> {
    Ok(Client::new(Connections.connect_via(&Access::read(secret)?, &Route::read(secret)?)?))
}

/// Gets a path of a cluster, with a timeout.
pub async fn ask(client: &Client, path: &str) -> Result<Value, client::Error> {
    let late = || client::Error::Transport(format!("no response within {} s", PATIENCE.as_secs()));
    tokio::time::timeout(PATIENCE, client.get_path(path)).await.unwrap_or_else(|_| Err(late()))
}

/// Probes the cluster of a Secret. Rejected credentials are also reported, by listing its API groups.
pub async fn of(secret: &Value) -> Health {
    if secret.annotation(names::DETACHING).is_some() {
        return Health::Detaching;
    }
    let begin = Instant::now();
    let answers = async {
        let client = client(secret)?;
        let version = ask(&client, "/version").await.map_err(|error| error.to_string())?;
        let latency = begin.elapsed();
        ask(&client, "/apis").await.map_err(|error| format!("the credentials were rejected: {error}"))?;
        Ok(Health::Ready { version: version.str_at(&["gitVersion"]).unwrap_or_default().to_owned(), latency })
    };
    answers.await.unwrap_or_else(Health::Unreachable)
}
