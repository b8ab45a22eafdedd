//! Selecting and opening the storage backend: a directory, memory or etcd.

mod backup;
mod keys;
mod opened;
mod peers;
mod upgrade;
mod version;

pub use opened::Opened;

use self::keys::Keys;
use crate::cluster::Kubeconfig;
use crate::server::shell_word;
use clap::Args as ClapArgs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::{Duration, SystemTime};
use store::{ListOptions, OpenError, Range, Store, Transformer};
use store_etcd::{Etcd, Hooks, TlsSource};

/// The prefix of every key.
pub const ROOT: &str = "/registry/";
const EVENTS: &str = "/registry/events/";
/// How long an Event lasts after an import or in a backup.
const EVENT_TTL: Duration = Duration::from_secs(3600);
/// The port of etcd's clients.
const PORT: u16 = 2379;
/// The prefix of the values that kube-apiserver writes.
const UPSTREAM: &[u8] = b"k8s\0";

type Error = Box<dyn std::error::Error + Send + Sync>;

/// The flags that select and configure the backend.
#[derive(Clone, Debug, ClapArgs)]
#[group(skip)]
pub struct Args {
    /// Use etcd instead of the data directory: etcd://HOST:PORT,HOST:PORT,... or, with TLS, etcds://...
    #[arg(long, value_name = "URL", env = "STANCHION_STORAGE")]
    storage: Option<String>,

    /// PEM file with the CA of etcd's serving certificate
    #[arg(long, value_name = "FILE", env = "STANCHION_ETCD_CAFILE")]
    etcd_cafile: Option<PathBuf>,

    /// PEM file with the client certificate for etcd; reloaded for each new connection
    #[arg(long, value_name = "FILE", requires = "etcd_keyfile", env = "STANCHION_ETCD_CERTFILE")]
    etcd_certfile: Option<PathBuf>,

    /// PEM file with the private key for --etcd-certfile
    #[arg(long, value_name = "FILE", requires = "etcd_certfile", env = "STANCHION_ETCD_KEYFILE")]
    etcd_keyfile: Option<PathBuf>,

    /// Prefix of all keys in etcd
    #[arg(long, value_name = "PREFIX", default_value = "/registry", env = "STANCHION_ETCD_PREFIX")]
    etcd_prefix: String,

    /// Interval between etcd compactions; 0 disables compaction
    #[arg(long, value_name = "TIME", default_value = "5m", value_parser = object::duration::go, env = "STANCHION_ETCD_COMPACTION_INTERVAL")]
    etcd_compaction_interval: Duration,

    /// EncryptionConfiguration file for encryption at rest; a server reloads it on SIGHUP
    #[arg(long, value_name = "FILE", env = "STANCHION_ENCRYPTION_PROVIDER_CONFIG")]
    encryption_provider_config: Option<PathBuf>,
}

/// The storage flags of `stanchion server`.
#[derive(Debug, ClapArgs)]
#[group(skip)]
pub struct ServerArgs {
    #[command(flatten)]
    common: Args,

    /// Also reload --encryption-provider-config every minute
    #[arg(
        long,
        value_name = "BOOL",
        default_value_t = false,
        default_missing_value = "true",
        num_args = 0..=1,
        action = clap::ArgAction::Set,
        env = "STANCHION_ENCRYPTION_PROVIDER_CONFIG_AUTOMATIC_RELOAD"
    )]
    encryption_provider_config_automatic_reload: bool,
}

/// A persistent backend.
pub enum Backend {
    /// The embedded store in this directory.
    Directory(PathBuf, Arc<dyn Transformer>),
    /// etcd.
    Etcd(Box<store_etcd::Options>, Hooks),
}

impl Args {
    /// Returns the backend that the flags select.
    pub fn backend(&self, data_dir: &Path) -> Result<Backend, Error> {
        self.backend_with(data_dir, self.keys()?.transformer())
    }

    pub fn is_etcd(&self) -> bool {
        self.storage.is_some()
    }

    pub fn has_encryption(&self) -> bool {
        self.encryption_provider_config.is_some()
    }

    /// Returns the URL of etcd and the prefix of the keys, if the data is there.
    pub fn etcd_address(&self) -> Option<(&str, &str)> {
        Some((self.storage.as_deref()?, self.etcd_prefix.as_str()))
    }

    fn keys(&self) -> Result<Keys, Error> {
        Keys::load(self.encryption_provider_config.as_deref())
    }

    fn backend_with(&self, data_dir: &Path, transformer: Arc<dyn Transformer>) -> Result<Backend, Error> {
        let Some(url) = &self.storage else { return Ok(Backend::Directory(data_dir.join("store"), transformer)) };
        let Address { endpoints, tls } = Address::parse(url).map_err(|why| format!("--storage {url}: {why}"))?;
        let tls = (tls || self.etcd_cafile.is_some()).then(|| self.tls()).transpose()?;
        let options = store_etcd::Options {
            root: ROOT.to_owned(),
            prefix: format!("/{}/", self.etcd_prefix.trim_matches('/')),
            compaction: self.etcd_compaction_interval,
            ..store_etcd::Options::at(endpoints)
        };
        Ok(Backend::Etcd(Box::new(options), Hooks { transformer, tls }))
    }

    /// Returns the flags with which another command reaches the same data in etcd.
    fn etcd_flags(&self) -> String {
        let absolute = |file: &Option<PathBuf>| Some(std::path::absolute(file.as_ref()?).ok()?.display().to_string());
        let flags = [
            ("storage", self.storage.clone()),
            ("etcd-prefix", Some(self.etcd_prefix.clone())),
            ("etcd-cafile", absolute(&self.etcd_cafile)),
            ("etcd-certfile", absolute(&self.etcd_certfile)),
            ("etcd-keyfile", absolute(&self.etcd_keyfile)),
            ("encryption-provider-config", absolute(&self.encryption_provider_config)),
        ];
        let given = flags.into_iter().filter_map(|(flag, value)| Some(format!("--{flag} {}", shell_word(&value?))));
        given.collect::<Vec<_>>().join(" ")
    }

    /// Returns a source that reads the certificate files again for every connection.
    fn tls(&self) -> Result<TlsSource, Error> {
        if self.etcd_cafile.is_none() {
            return Err("etcds:// requires --etcd-cafile, the CA of etcd's serving certificate".into());
        }
        let files = [&self.etcd_cafile, &self.etcd_certfile, &self.etcd_keyfile].map(Clone::clone);
        let load = move || -> Result<_, String> {
            let read = |file: &PathBuf| std::fs::read(file).map_err(|error| format!("{}: {error}", file.display()));
            let [authority, certificate, key] = files.each_ref().map(|file| file.as_ref().map_or(Ok(Vec::new()), read));
            let pems =
                Kubeconfig { authority: authority?, certificate: certificate?, key: key?, ..Kubeconfig::default() };
            let mut config = pems
                .tls()
                .map_err(|error| format!("invalid --etcd-cafile, --etcd-certfile or --etcd-keyfile: {error}"))?;
            config.alpn_protocols = vec![b"h2".to_vec()];
            Ok(Arc::new(config))
        };
        load()?;
        Ok(Arc::new(load))
    }
}

impl ServerArgs {
    pub fn common(&self) -> &Args {
        &self.common
    }

    /// Returns whether other servers may use the same store.
    pub fn is_shared(&self) -> bool {
        self.common.is_etcd()
    }
}

/// Returns when a copied object expires, if it does.
pub fn expiry(key: &str) -> Option<SystemTime> {
    key.starts_with(EVENTS).then(|| SystemTime::now() + EVENT_TTL)
}

/// Locks a server's data directory, so that no second server replaces its certificates or kubeconfig.
pub fn lock(data_dir: &Path) -> Result<std::fs::File, Error> {
    let lock = store::durable::lock_dir(data_dir).map_err(|error| format!("{}: {error}", data_dir.display()))?;
    lock.ok_or_else(|| {
        let dir = data_dir.join("store");
        // The recorded process ID is current only while the store itself is open.
        if !matches!(store::durable::lock_dir(&dir), Ok(None)) {
            return OpenError::Locked { dir: data_dir.to_owned(), owner: None }.into();
        }
        let owner = std::fs::read_to_string(dir.join("lock")).ok().and_then(|text| text.trim().parse().ok());
        OpenError::Locked { dir, owner }.into()
    })
}

/// Transfers a file or a directory, with all its content, to the owner of the directory that contains it. Otherwise, a
/// service could not read the files that root has created for it.
pub fn inherit_owner(path: &Path) -> Result<(), Error> {
    fn give(path: &Path, owner: &std::fs::Metadata) -> std::io::Result<()> {
        // The content comes first, so that the new owner cannot replace it with links meanwhile.
        if path.symlink_metadata()?.is_dir() {
            std::fs::read_dir(path)?.try_for_each(|entry| give(&entry?.path(), owner))?;
        }
        std::os::unix::fs::lchown(path, Some(owner.uid()), Some(owner.gid()))
    }
    if !rustix::process::geteuid().is_root() || !path.exists() {
        return Ok(());
    }
    let parent = path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let given = parent.metadata().and_then(|owner| if owner.uid() == 0 { Ok(()) } else { give(path, &owner) });
    Ok(given.map_err(|error| format!("failed to set the owner of {}: {error}", path.display()))?)
}

/// Opens a store in etcd, unless the prefix belongs to a kube-apiserver.
pub async fn open_etcd(options: store_etcd::Options, hooks: Hooks) -> Result<Etcd, Error> {
    let prefix = options.prefix.clone();
    let store = Etcd::open_with(options, hooks).await?;
    refuse_upstream(&store, &prefix).await?;
    Ok(store)
}

/// The remedy for a damaged data directory.
pub const REMEDY: &str = "Restore a backup, or run `stanchion store salvage` to save all readable objects.";

fn with_remedy(error: OpenError) -> Error {
    match error {
        OpenError::Damaged { .. } | OpenError::Missing { .. } | OpenError::Cut { .. } => {
            format!("{error}\n{REMEDY}").into()
        }
        error => error.into(),
    }
}

/// The data of upstream's server cannot be read, and must not be mixed with.
async fn refuse_upstream(store: &Etcd, prefix: &str) -> Result<(), Error> {
    let some = ListOptions { limit: 500, ..ListOptions::default() };
    let page = store.list(&Range::prefix(ROOT), some).await?;
    match page.entries.iter().find(|entry| entry.value.starts_with(UPSTREAM)) {
        Some(entry) => Err(format!(
            "etcd contains kube-apiserver data under {prefix} ({}): use a different --etcd-prefix",
            entry.key
        )
        .into()),
        None => Ok(()),
    }
}

/// Returns the default data directory.
pub fn default_folder() -> Result<PathBuf, Error> {
    let set = |name: &str| std::env::var_os(name).filter(|v| !v.is_empty()).map(PathBuf::from);
    set("XDG_DATA_HOME")
        .or_else(|| set("HOME").map(|home| home.join(".local/share")))
        .map(|base| base.join("stanchion"))
        .ok_or_else(|| "neither XDG_DATA_HOME nor HOME is set: specify --data-dir".into())
}

#[derive(Debug, PartialEq, Eq)]
struct Address {
    endpoints: Vec<String>,
    tls: bool,
}

impl Address {
    fn parse(url: &str) -> Result<Self, String> {
        let (tls, rest) = match url.split_once("://") {
            Some(("etcd", rest)) => (false, rest),
            Some(("etcds", rest)) => (true, rest),
            _ => return Err("must start with etcd:// or etcds://".to_owned()),
        };
        // Each may have the scheme again, as upstream's --etcd-servers has it.
        let bare = |part: &str| part.trim().rsplit("://").next().unwrap_or_default().trim_end_matches('/').to_owned();
        let endpoints = rest.split(',').map(bare).map(|host| {
            let port = host.rsplit_once(':').map(|(_, port)| port).filter(|port| !port.ends_with(']'));
            match port {
                _ if host.is_empty() || host.contains(['/', '@']) => Err(format!("{host:?} is not a valid HOST:PORT")),
                None => Ok(format!("{host}:{PORT}")),
                Some(port) if port.parse::<u16>().is_ok() => Ok(host),
                Some(port) => Err(format!("{port:?} is not a valid port")),
            }
        });
        Ok(Address { endpoints: endpoints.collect::<Result<_, _>>()?, tls })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn addresses_name_members() {
        let parsed = |url| Address::parse(url).map(|a| (a.endpoints.join(" "), a.tls));
        for (url, endpoints, tls) in [
            ("etcd://a:1", "a:1", false),
            ("etcds://a,b:2", "a:2379 b:2", true),
            ("etcd://a:1,etcd://b:2/", "a:1 b:2", false),
            ("etcd://[::1],[::1]:5", "[::1]:2379 [::1]:5", false),
        ] {
            assert_eq!(parsed(url), Ok((endpoints.to_owned(), tls)), "{url}");
        }
        for url in ["a:1", "http://a:1", "etcd://", "etcd://a:b", "etcd://a:1,", "etcd://user@a:1"] {
            assert!(parsed(url).is_err(), "{url}");
        }
    }
}
