//! A server's store between being opened and being closed. Nothing in it changes before [`Opened::commit`].

use super::keys::Keys;
use super::peers::{MAX_PROBE_PAUSE, Peers};
use super::upgrade::{Rehearsal, Upgrade, WayBack};
use super::version::{Record, VersionError};
use super::{Backend, Error, ServerArgs, backup, open_etcd, with_remedy};
use apiserver::Server;
use bytes::Bytes;
use encryption::Encryption;
use object::internal::version::Version;
use std::net::SocketAddr;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;
use store::{Decoded, Embedded, Store, TransformError, Transformer};
use store_etcd::Etcd;
use tokio::task::JoinHandle;

const COPIES: &str = "ApplicationRevisions, ResourceTrackers and other objects with copies of Secrets";

/// The store of a server.
pub struct Opened {
    upgrade: Upgrade,
    etcd: Option<Arc<Etcd>>,
    data_dir: PathBuf,
    /// Taken by the task that reloads them.
    keys: Option<Keys>,
    reloads_periodically: bool,
    /// Whether the stored values may need to be re-encrypted.
    is_stale: bool,
    /// The task that maintains the endpoints of the `kubernetes` Service.
    publishing: Option<JoinHandle<()>>,
}

impl Opened {
    /// Opens the store without writing to it, and fails if its data is from a later version than `requested`. A `scratch`
    /// directory takes precedence and is never synced to disk.
    pub async fn open(
        args: &ServerArgs,
        data_dir: &Path,
        in_memory: bool,
        scratch: Option<&Path>,
        requested: Version,
    ) -> Result<(Self, apiserver::internal::IsEncrypted), Error> {
        let (keys, options) = (args.common.keys()?, store::Options::default());
        let deferred = Arc::new(Deferred { inner: keys.transformer(), has_seen_stale: AtomicBool::new(false) });
        let (mut etcd, mut way_back) = (None, WayBack::None);
        let store: Arc<dyn Store> = match args.common.backend_with(data_dir, keys.transformer())? {
            _ if let Some(dir) = scratch => Arc::new(Embedded::open_unsynced(dir, options, deferred.clone())?),
            // Without a disk to wait for, a writer thread would only add two context switches to each write.
            _ if in_memory => Arc::new(Embedded::in_memory_on_runtime(options)),
            Backend::Directory(dir, transformer) => {
                way_back = WayBack::Backup(data_dir.to_owned(), transformer);
                Arc::new(Embedded::open_with(dir, options, deferred.clone()).map_err(with_remedy)?)
            }
            Backend::Etcd(options, hooks) => {
                way_back = WayBack::Export(args.common.etcd_flags(), options.compaction);
                etcd.insert(Arc::new(open_etcd(*options, hooks).await?)).clone()
            }
        };
        Record::read(&*store, requested).await?;
        let is_stale = match etcd {
            Some(_) => args.common.encryption_provider_config.is_some(),
            None => deferred.has_seen_stale.load(Ordering::Relaxed),
        };
        let is_encrypted = keys.is_encrypted();
        let opened = Opened {
            upgrade: Upgrade { store, way_back, requested, peers: None },
            etcd,
            data_dir: data_dir.to_owned(),
            keys: Some(keys),
            reloads_periodically: args.encryption_provider_config_automatic_reload,
            is_stale,
            publishing: None,
        };
        Ok((opened, is_encrypted))
    }

    /// Returns the store if it is in etcd.
    pub fn etcd(&self) -> Option<&Etcd> {
        self.etcd.as_deref()
    }

    pub fn store(&self) -> Arc<dyn Store> {
        self.upgrade.store.clone()
    }

    /// Joins the servers that share the store, and returns the Kubernetes version to serve.
    pub async fn plan(&mut self, has_restarted: bool, address: SocketAddr) -> Result<Version, Error> {
        if let Some(etcd) = self.etcd.clone() {
            self.upgrade.peers =
                Some(Arc::new(Peers::join(etcd, &self.data_dir, self.upgrade.requested, address).await));
        }
        self.upgrade.plan(has_restarted).await
    }

    /// Upgrades the data, and from now on keeps its encryption in line with the configuration file. Neither can be undone,
    /// so call it after the last check.
    pub async fn commit(&mut self) -> Result<(), Error> {
        let (store, earlier_backups) = (self.store(), backup::find(&self.data_dir));
        let waiting = self.postpone_copies().await;
        self.upgrade.commit().await?;
        if let Some((peers, encryption)) = waiting {
            tokio::spawn(encrypt_copies_later(peers, encryption));
        }
        match if self.is_stale { store.reencode().await } else { Ok(()) } {
            Err(error) => tracing::error!(%error, "failed to re-encrypt the stored data; keep the old keys"),
            Ok(()) if self.is_stale && self.etcd.is_none() => {
                tracing::warn!("rewrote the stored data with the current encryption configuration");
                for path in earlier_backups {
                    tracing::warn!(path = %path.display(), "this backup keeps its earlier encryption, or lack of it");
                }
            }
            Ok(()) => {}
        }
        Ok(self.keys.take().map_or(Ok(()), |keys| keys.watch(&store, self.reloads_periodically))?)
    }

    /// Keeps copies of Secrets readable for a running server of an earlier release. Returns `None` if that is unnecessary.
    async fn postpone_copies(&self) -> Option<(Arc<Peers>, Arc<Encryption>)> {
        let (peers, encryption) = (self.upgrade.peers.clone()?, self.keys.as_ref()?.encryption());
        if !encryption.starts_encrypting_copies() || self.upgrade.is_empty() {
            return None;
        }
        match peers.has_earlier_release().await {
            Ok(false) => return None,
            Ok(true) => tracing::warn!("{COPIES} stay unencrypted while a server of Stanchion 0.3.0 or earlier runs"),
            Err(error) => tracing::warn!(%error, "{COPIES} stay unencrypted until the other servers have been checked"),
        }
        encryption.postpone_copies(true);
        Some((peers, encryption))
    }

    /// Starts to list the servers that share the store in the `kubernetes` Service.
    pub fn publish_servers(&mut self, server: &Arc<Server>) {
        self.publishing = self.upgrade.peers.clone().map(|peers| tokio::spawn(peers.publish_forever(server.clone())));
    }

    /// Removes this server from the `kubernetes` Service, unless it is the last one.
    pub async fn withdraw(&mut self, server: &Server) {
        let Some((task, peers)) = self.publishing.take().zip(self.upgrade.peers.as_ref()) else { return };
        task.abort();
        // An unreachable etcd must not delay the shutdown.
        _ = tokio::time::timeout(Duration::from_secs(1), peers.publish(server, false)).await;
    }

    /// Returns the Kubernetes version of the data.
    pub async fn stored_version(&self) -> Result<Version, VersionError> {
        Ok(Record::read(&*self.upgrade.store, self.upgrade.requested).await?.version)
    }

    /// Waits until the server has to restart as another Kubernetes version, and returns that.
    pub async fn next_version(&self, rehearse: impl Rehearsal) -> Result<Version, VersionError> {
        self.upgrade.next_version(rehearse).await
    }

    /// Waits until the server has to restart because etcd was restored.
    pub async fn restored(&self) {
        match &self.etcd {
            Some(etcd) => etcd.restored().await,
            None => std::future::pending().await,
        }
    }

    /// Closes the store. A server that `will_restart` stays registered.
    pub async fn close(&self, will_restart: bool) {
        if let Some(peers) = self.upgrade.peers.as_ref().filter(|_| !will_restart) {
            peers.leave().await;
        }
        self.upgrade.store.close().await;
    }
}

/// Encrypts the copies of Secrets once no server of an earlier release is running.
async fn encrypt_copies_later(peers: Arc<Peers>, encryption: Arc<Encryption>) {
    while !matches!(peers.has_earlier_release().await, Ok(false)) {
        tokio::time::sleep(MAX_PROBE_PAUSE).await;
    }
    encryption.postpone_copies(false);
    while let Err(error) = peers.etcd.reencode().await {
        tracing::error!(%error, "failed to encrypt {COPIES}; retrying");
        tokio::time::sleep(MAX_PROBE_PAUSE).await;
    }
    tracing::warn!("{COPIES} are now encrypted");
}

/// Hides stale values from the embedded store, which would otherwise rewrite its files as it opens.
struct Deferred {
    inner: Arc<dyn Transformer>,
    has_seen_stale: AtomicBool,
}

impl Transformer for Deferred {
    fn encode(&self, key: &str, value: Bytes) -> Result<Bytes, TransformError> {
        self.inner.encode(key, value)
    }

    fn decode(&self, key: &str, stored: Bytes) -> Result<Decoded, TransformError> {
        let decoded = self.inner.decode(key, stored)?;
        self.has_seen_stale.fetch_or(decoded.stale, Ordering::Relaxed);
        Ok(Decoded { stale: false, ..decoded })
    }
}
