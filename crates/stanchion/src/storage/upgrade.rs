//! Decides which Kubernetes version a server serves, and upgrades the stored data.
//!
//! Servers on one etcd all serve the version of the data. The version is raised once no server requests an earlier one.
//! That fences the other servers, which then restart.

use super::peers::{MAX_PROBE_PAUSE, Peers};
use super::version::{KEY, Record, VersionError};
use super::{Error, backup};
use crate::server::shell_word;
use object::internal::version::{self, Version};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;
use store::{Range, Store, Transformer};
use store_etcd::internal::Fence;
use tokio::time::sleep;

/// How often a server that waits for an upgrade reads the registrations.
const POLL: Duration = Duration::from_secs(1);
/// How many reads in a row must allow the upgrade. A server that is only restarting registers again within them.
const SETTLED: usize = 6;
/// The leader releases this Lease after it has been fenced, so that the controllers resume without delay.
const LEASE: &str = "/registry/leases/kube-system/kube-controller-manager";
const EARLIER_RELEASE: &str = "a server of Stanchion 0.3.0 or earlier";

/// Checks that this server could restart as a version, with its flags and files as they are now.
pub trait Rehearsal: AsyncFn(Version) -> std::io::Result<()> {}

impl<T: AsyncFn(Version) -> std::io::Result<()>> Rehearsal for T {}

/// How an upgrade can be undone.
pub(super) enum WayBack {
    /// The data belongs to a test.
    None,
    /// A backup in this data directory.
    Backup(PathBuf, Arc<dyn Transformer>),
    /// An export from etcd's history with these flags. The history lasts for the interval, or for ever if that is zero.
    Export(String, Duration),
}

/// The Kubernetes version of a server's store.
pub struct Upgrade {
    pub(super) store: Arc<dyn Store>,
    pub(super) way_back: WayBack,
    /// The value of `--kubernetes-version`.
    pub(super) requested: Version,
    /// Set for a shared store, once the server is about to serve.
    pub(super) peers: Option<Arc<Peers>>,
}

impl Upgrade {
    /// Returns the version to serve. A server that `has_restarted` to serve the version of the data does not ask again.
    pub(super) async fn plan(&self, has_restarted: bool) -> Result<Version, Error> {
        let Some(peers) = &self.peers else { return Ok(self.requested) };
        let (stored, requested) = (Record::read(&*self.store, self.requested).await?.version, self.requested);
        if stored == requested || has_restarted && stored == version::selected() {
            return Ok(stored);
        }
        let failed = |error| format!("failed to check the other servers before the upgrade to {requested}: {error}");
        let mut servers = peers.limit(stored).await.map_err(failed)?.servers;
        if servers.is_empty() && !self.is_empty() && peers.has_earlier_release().await.map_err(failed)? {
            servers.push(EARLIER_RELEASE.to_owned());
        }
        if servers.is_empty() {
            return Ok(requested);
        }
        tracing::warn!(
            "serving Kubernetes {stored} until all servers on this etcd request {requested}; waiting for {}. \
             To keep a way back, run now: {}",
            servers.join(", "),
            self.export_command(stored),
        );
        Ok(stored)
    }

    /// Raises the version of the data to that of this process, and keeps other versions from being written to.
    pub(super) async fn commit(&self) -> Result<(), Error> {
        let selected = version::selected();
        let record = loop {
            let record = Record::read(&*self.store, self.requested).await?;
            if record.version >= selected {
                break record;
            }
            if let Some(raised) = self.raise(&record, selected).await? {
                break raised;
            }
        };
        if let Some(peers) = &self.peers {
            // If another server has upgraded the data since the plan, nothing matches the fence.
            let value = if record.version == selected { record.value() } else { Some(Default::default()) };
            let message = "the Kubernetes version of the stored data has changed, and this server is restarting";
            peers.etcd.set_fence(Fence { key: KEY.into(), value, exempt: LEASE.into(), message });
        }
        Ok(())
    }

    /// Waits until the data has another version than this process, and returns it. Meanwhile, it upgrades the data as soon
    /// as the other servers allow that. Fails if the data has become too new.
    pub async fn next_version(&self, rehearse: impl Rehearsal) -> Result<Version, VersionError> {
        let Some(peers) = &self.peers else { return std::future::pending().await };
        let upgrade = async {
            if version::selected() < self.requested {
                self.upgrade_when_allowed(peers, &rehearse).await;
            }
            std::future::pending().await
        };
        tokio::select! {
            changed = self.changed() => changed,
            never = upgrade => never,
        }
    }

    async fn changed(&self) -> Result<Version, VersionError> {
        loop {
            let watch = self.store.watch(&Range::key(KEY), self.store.revision()).await;
            match Record::parse(self.store.replica().get(KEY, None)?, self.requested) {
                Ok(record) if record.version != version::selected() => return Ok(record.version),
                // The record is encrypted with a key that this server has yet to load.
                Ok(_) | Err(VersionError::Unreadable) => {}
                Err(error) => return Err(error),
            }
            let has_event = match watch {
                Ok(mut watch) => watch.next().await.is_ok(),
                Err(_) => false,
            };
            if !has_event {
                sleep(POLL / 10).await;
            }
        }
    }

    /// Completes a rolling upgrade whose last earlier server was removed instead of restarted.
    async fn upgrade_when_allowed(&self, peers: &Peers, rehearse: &impl Rehearsal) {
        let (stored, mut allowed, mut probe_pause) = (version::selected(), 0, POLL);
        loop {
            sleep(POLL).await;
            let target = peers.limit(stored).await.map_or(stored, |limit| limit.version);
            allowed = if target > stored { allowed + 1 } else { 0 };
            if allowed < SETTLED {
                continue;
            }
            match self.try_upgrade(peers, target, rehearse).await {
                Ok(true) => return,
                Ok(false) => {}
                Err(error) => tracing::error!(%error, "failed to upgrade the stored data; retrying"),
            }
            probe_pause = (probe_pause * 2).min(MAX_PROBE_PAUSE);
            sleep(probe_pause).await;
        }
    }

    async fn try_upgrade(&self, peers: &Peers, target: Version, rehearse: &impl Rehearsal) -> Result<bool, Error> {
        if peers.has_earlier_release().await? {
            return Ok(false);
        }
        rehearse(target).await?;
        // Other servers may have started during the rehearsal.
        if peers.has_earlier_release().await? {
            return Ok(false);
        }
        let record = Record::read(&*self.store, self.requested).await?;
        let is_allowed = target > record.version && peers.limit(record.version).await?.version >= target;
        Ok(is_allowed && self.raise(&record, target).await?.is_some())
    }

    /// Provides a way back, logs the upgrade and records it. Returns `None` if another server was first.
    ///
    /// The log precedes the write, whose response may never be seen: the write also makes this server restart.
    async fn raise(&self, record: &Record, target: Version) -> Result<Option<Record>, Error> {
        let (store, stored, revision) = (&*self.store, record.version, self.store.revision());
        if self.is_empty() {
            return Ok(record.raise(store, target).await?);
        }
        if store.replica().get(KEY, None)?.map_or(0, |entry| entry.mod_revision) != record.revision() {
            return Ok(None);
        }
        let (way_back, backup) = match &self.way_back {
            WayBack::None => (String::new(), None),
            WayBack::Backup(data_dir, transformer) => {
                let path = backup::save(store, data_dir, stored, &**transformer).await?;
                (
                    format!(" The earlier data is in {}; delete it once you will not go back.", path.display()),
                    Some(path),
                )
            }
            WayBack::Export(_, history) => {
                let time =
                    if history.is_zero() { "before etcd is compacted".into() } else { format!("within {history:?}") };
                (
                    format!(" To keep a way back, run {time}: {} --revision {revision}", self.export_command(stored)),
                    None,
                )
            }
        };
        tracing::warn!(
            "upgrading the stored data from Kubernetes {stored} to {target} because of --kubernetes-version \
             (STANCHION_KUBERNETES_VERSION), so {stored} can no longer open it.{way_back}"
        );
        Ok(record.raise(store, target).await.inspect_err(|_| backup.iter().for_each(|path| backup::discard(path)))?)
    }

    fn export_command(&self, version: Version) -> String {
        let flags = if let WayBack::Export(flags, _) = &self.way_back { flags.as_str() } else { "" };
        format!("stanchion export {flags} -o {}", shell_word(&format!("backup-{version}.jsonl")))
    }

    pub(super) fn is_empty(&self) -> bool {
        self.store.replica().stats().keys == 0
    }
}
