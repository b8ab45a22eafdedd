//! Loading and reloading `--encryption-provider-config`.

use super::{Error, ROOT};
use apiserver::internal::IsEncrypted;
use apiserver::registry::Stored;
use encryption::{Config, Encryption, GroupResource, Layout};
use std::collections::HashMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock};
use std::time::Duration;
use store::{Store, Transformer};
use tokio::signal::unix::{SignalKind, signal};

const RELOAD_INTERVAL: Duration = Duration::from_secs(60);

/// The API group of each built-in resource of any Kubernetes version. Their storage keys do not include it.
static GROUPS: LazyLock<HashMap<&str, &str>> = LazyLock::new(|| {
    let stored = kinds::resources().chain(kinds::internal::other_versions::resources());
    let stored = stored.filter_map(|resource| resource.storage);
    stored.map(|storage| (storage.resource, storage.group)).collect()
});

/// The encryption configuration in effect.
pub(super) struct Keys {
    file: Option<PathBuf>,
    config: Config,
    encryption: Arc<Encryption>,
}

impl Keys {
    /// Reads the file. Without one, nothing is encrypted and encrypted data is rejected.
    pub fn load(file: Option<&Path>) -> Result<Self, Error> {
        let config = file.map(read).transpose()?.unwrap_or_default();
        warn_of_unknown_resources(&config);
        let layout = Layout { resource_of, is_valid: |value| Stored::read(value.clone()).is_some() };
        Ok(Keys {
            file: file.map(Path::to_owned),
            encryption: Arc::new(Encryption::new(config.clone(), layout)),
            config,
        })
    }

    pub fn transformer(&self) -> Arc<dyn Transformer> {
        self.encryption.clone()
    }

    pub fn encryption(&self) -> Arc<Encryption> {
        self.encryption.clone()
    }

    /// Returns a test for encrypted keys that follows reloads.
    pub fn is_encrypted(&self) -> IsEncrypted {
        let encryption = self.encryption.clone();
        Box::new(move |key| encryption.encrypts(key))
    }

    /// Applies changes to the file on SIGHUP and, if `periodic`, every minute.
    pub fn watch(mut self, store: &Arc<dyn Store>, periodic: bool) -> std::io::Result<()> {
        let Some(file) = self.file.take() else { return Ok(()) };
        let (store, mut hangup) = (Arc::downgrade(store), signal(SignalKind::hangup())?);
        tokio::spawn(async move {
            loop {
                tokio::select! {
                    _ = hangup.recv() => {}
                    () = tokio::time::sleep(RELOAD_INTERVAL), if periodic => {}
                }
                let Some(store) = store.upgrade() else { return };
                if let Err(error) = self.reload(&file, &*store).await {
                    tracing::error!(%error, "failed to apply the encryption configuration; keep the old keys");
                }
            }
        });
        Ok(())
    }

    async fn reload(&mut self, file: &Path, store: &dyn Store) -> Result<(), Error> {
        let config = read(file)?;
        if config == self.config {
            return Ok(());
        }
        if let Some(resource) = config.unreadable(&self.config) {
            return Err(format!("it omits the provider or key that {resource} are currently stored with").into());
        }
        // Nothing may depend on a key that is about to be removed. A store in trouble may be waiting for a new one.
        if store.trouble().is_none() {
            store.reencode().await?;
        }
        warn_of_unknown_resources(&config);
        self.encryption.replace(config.clone());
        self.config = config;
        store.reencode().await?;
        tracing::warn!("reloaded the encryption configuration and rewrote the stored data");
        Ok(())
    }
}

fn read(file: &Path) -> Result<Config, Error> {
    let parse = || -> Result<Config, Error> { Ok(Config::parse(&std::fs::read(file)?)?) };
    parse().map_err(|error| format!("failed to load {}: {error}", file.display()).into())
}

/// Warns of names such as `secret` or `deployments`, which would leave data unencrypted.
fn warn_of_unknown_resources(config: &Config) {
    for GroupResource { group, resource } in config.resources() {
        if resource != "*" && !group.contains('.') && GROUPS.get(resource) != Some(&group) {
            tracing::warn!(resource, group, "the encryption configuration names a resource that does not exist");
        }
    }
}

fn resource_of(key: &str) -> GroupResource<'_> {
    let mut segments = key.strip_prefix(ROOT).unwrap_or(key).split('/');
    match (segments.next().unwrap_or_default(), segments.next()) {
        (group, Some(resource)) if group.contains('.') => GroupResource { group, resource },
        (resource, _) => GroupResource { group: GROUPS.get(resource).copied().unwrap_or_default(), resource },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_stored_resource_is_recognised_by_its_key() {
        for served in kinds::resources().filter(|resource| resource.group != "events.k8s.io") {
            let Some(storage) = served.storage else { continue };
            let expected = GroupResource { group: served.group, resource: served.plural };
            assert_eq!(resource_of(&format!("{ROOT}{}/a", storage.resource)), expected);
        }
        assert_eq!(resource_of("/registry/x.io/pets/a"), GroupResource { group: "x.io", resource: "pets" });
    }
}
