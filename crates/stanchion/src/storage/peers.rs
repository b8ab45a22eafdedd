//! The servers that share an etcd prefix, and the latest Kubernetes version that all of them allow.

use apiserver::Server;
use apiserver::registry::Stored;
use object::internal::version::Version;
use object::{json, map};
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;
use store::ReadError;
use store_etcd::Etcd;
use store_etcd::internal::{PROBE, Registration};
use tokio::sync::Mutex;
use tokio::time::Instant;

const FIELD: &str = "kubernetesVersion";
/// The field of a registration with the server's advertised address.
const ADDRESS: &str = "address";
/// How often the endpoints of the `kubernetes` Service are compared with the registrations.
const PUBLISH_INTERVAL: Duration = Duration::from_secs(5);
/// How long a server of an earlier release has to react to a probe. It normally takes milliseconds.
const PROBE_WAIT: Duration = Duration::from_secs(3);
/// How long the absence of earlier releases is assumed after a probe, so that one start needs only one.
const PROBE_VALIDITY: Duration = Duration::from_millis(200);
/// The longest pause between probes, which the clients of earlier releases can see.
pub(super) const MAX_PROBE_PAUSE: Duration = Duration::from_secs(16);

/// This server's membership.
pub(super) struct Peers {
    pub etcd: Arc<Etcd>,
    id: String,
    /// The value of `--kubernetes-version`.
    requested: Version,
    registration: Registration,
    /// When a probe last found no earlier release. The lock keeps probes, which share a key, apart.
    unanswered: Mutex<Option<Instant>>,
}

/// The latest version that no server prevents.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Limit {
    pub version: Version,
    /// The IDs of the servers that prevent the requested version.
    pub servers: Vec<String>,
}

impl Peers {
    /// Registers this server. It replaces the entry of its predecessor in the same data directory, which must have ended.
    pub async fn join(etcd: Arc<Etcd>, data_dir: &Path, requested: Version, address: SocketAddr) -> Self {
        let inode = std::fs::metadata(data_dir).map_or(0, |metadata| metadata.ino());
        let place = crc32fast::hash(format!("{inode}:{}", data_dir.display()).as_bytes());
        let id = format!("{}-{place:08x}", rustix::system::uname().nodename().to_string_lossy());
        let record = json::to_string(&map! { FIELD => requested.to_string(), ADDRESS => address.to_string() }.into());
        let registration = etcd.register(&id, record.into()).await;
        Peers { etcd, id, requested, registration, unanswered: Mutex::default() }
    }

    /// Deletes the registration, so that an upgrade need not wait for it to expire.
    pub async fn leave(&self) {
        // An unreachable etcd must not delay the shutdown.
        let _ = tokio::time::timeout(Duration::from_secs(1), self.etcd.withdraw(&self.registration)).await;
    }

    /// Keeps the `kubernetes` Service pointed at the registered servers.
    pub async fn publish_forever(self: Arc<Self>, server: Arc<Server>) {
        loop {
            self.publish(&server, true).await;
            tokio::time::sleep(PUBLISH_INTERVAL).await;
        }
    }

    /// Points the `kubernetes` Service at the registered servers, with or without this one.
    pub async fn publish(&self, server: &Server, includes_self: bool) {
        let Ok(registrations) = self.etcd.registrations().await else { return };
        let address = |record: &[u8]| json::parse(record).ok()?.str_at(&[ADDRESS])?.parse().ok();
        let live = registrations.iter().filter(|(id, _)| includes_self || *id != self.id);
        let addresses: Vec<SocketAddr> = live.filter_map(|(_, record)| address(record)).collect();
        if let Err(failure) = server.publish_addresses(&addresses).await {
            tracing::debug!(?failure, "failed to update the endpoints of the kubernetes Service");
        }
    }

    /// Returns the limit that the registered servers set on an upgrade from `stored`.
    pub async fn limit(&self, stored: Version) -> Result<Limit, ReadError> {
        let registrations = self.etcd.registrations().await?;
        let others = registrations.iter().filter(|(id, _)| *id != self.id);
        Ok(limit(others.map(|(id, record)| (id.as_str(), &record[..])), stored, self.requested))
    }

    /// Returns whether a server of release 0.3.0 or earlier is running. Such a server neither registers nor follows the
    /// version of the data, but it writes the status of any CRD that lacks one. The probe is a CRD that serves nothing.
    pub async fn has_earlier_release(&self) -> Result<bool, ReadError> {
        const GROUP: &str = "upgrade.stanchion.dev";
        let mut unanswered = self.unanswered.lock().await;
        if unanswered.is_some_and(|time| time.elapsed() < PROBE_VALIDITY) {
            return Ok(false);
        }
        let name = format!("{PROBE}{:08x}.{GROUP}", crc32fast::hash(self.id.as_bytes()));
        let schema = map! { "openAPIV3Schema" => map! { "type" => "object" } };
        let crd = map! {
            "apiVersion" => "apiextensions.k8s.io/v1",
            "kind" => "CustomResourceDefinition",
            "metadata" => map! { "name" => name.as_str(), "uid" => name.as_str(), "generation" => 1 },
            "spec" => map! {
                "group" => GROUP,
                "scope" => "Cluster",
                "names" => map! { "plural" => "probes", "singular" => "probe", "kind" => "Probe", "listKind" => "ProbeList" },
                "conversion" => map! { "strategy" => "None" },
                "versions" => vec![map! { "name" => "v1", "served" => false, "storage" => true, "schema" => schema }],
            },
        };
        let key = format!("/registry/apiextensions.k8s.io/customresourcedefinitions/{name}");
        let is_answered = self.etcd.probe(&key, Stored::new(&crd.into(), 1).raw().clone(), PROBE_WAIT).await?;
        *unanswered = (!is_answered).then(Instant::now);
        Ok(is_answered)
    }
}

/// Returns the earliest version that a server requests, between `stored` and `requested`. A record that cannot be read
/// prevents any upgrade.
fn limit<'a>(others: impl Iterator<Item = (&'a str, &'a [u8])>, stored: Version, requested: Version) -> Limit {
    let minor = |record: &[u8]| json::parse(record).ok()?.str_at(&[FIELD])?.strip_prefix("1.")?.parse::<u8>().ok();
    let mut limit = Limit { version: requested, servers: Vec::new() };
    for (id, record) in others {
        let minor = minor(record).unwrap_or_default();
        if minor < requested.minor() {
            limit.version = limit.version.min(Version::from_minor(minor).map_or(stored, |version| version.max(stored)));
            limit.servers.push(id.to_owned());
        }
    }
    limit
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_earliest_request_limits_an_upgrade() {
        let version = |minor| Version::from_minor(minor).unwrap();
        for (others, expected, preventing) in [
            (&[][..], 36, 0),
            (&["1.36", "1.37", "1.99"], 36, 0),
            (&["1.36", "1.35"], 35, 1),
            (&["1.35", "1.34"], 34, 2),
            (&["1.33"], 34, 1),
            (&["next"], 34, 1),
        ] {
            let records: Vec<String> =
                others.iter().map(|text| format!(r#"{{"kubernetesVersion":"{text}"}}"#)).collect();
            let limit = limit(records.iter().map(|record| ("id", record.as_bytes())), version(34), version(36));
            assert_eq!((limit.version, limit.servers.len()), (version(expected), preventing), "{others:?}");
        }
    }
}
