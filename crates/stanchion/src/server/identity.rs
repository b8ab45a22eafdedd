//! Ties the keys in `pki` to the stored data, so that a server never serves a cluster with the wrong half of it.
//!
//! The data has a [`Record`] of the cluster's ID and of the keys that sign. `pki` has a [`Marker`] with the same ID.
//! A [`Home`] distinguishes the copies of one cluster's data.

mod home;

pub use home::Home;

use super::Error;
use super::pki::{self, Certificate, Pki};
use apiserver::auth::Tokens;
use apiserver::registry::Stored;
use kinds::read::Read;
use object::map;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::Path;
use store::{Entry, Expect, Store, Write, WriteError};
use store_etcd::internal::Anchor;

/// No built-in resource has this name, and the key of a custom resource starts with a group that contains a dot.
pub const KEY: &str = "/registry/clusteridentity/data";
const MARKER: &str = "cluster.json";
/// The bundle that Pods trust.
const ROOT_CA: &str = "/registry/configmaps/kube-system/kube-root-ca.crt";
/// An empty file in `pki`, which exists if the last start had an encryption configuration.
const ENCRYPTED: &str = "encrypted-at-rest";

/// The cluster identity in `pki`, as of the last start.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Marker {
    pub id: String,
    #[serde(rename = "signingCA")]
    pub signing_ca: String,
    #[serde(rename = "trustedCAs")]
    pub trusted_cas: Vec<String>,
    /// The IDs of all keys in `pki` that the cluster trusts. One that is missing at the next start is retired.
    #[serde(default)]
    pub keys: BTreeSet<String>,
}

/// The cluster identity in the data. Data of an earlier release has neither an ID nor a token key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Record {
    id: String,
    signing_ca: String,
    token_key: String,
    /// All keys that the server of the latest start trusted.
    keys: BTreeSet<String>,
    /// The keys that any server has retired, so that one with an outdated `pki` does not trust them.
    retired: BTreeSet<String>,
}

/// The IDs of a server's keys. The first of each list signs.
#[derive(Debug, Default)]
struct Keys {
    cas: Vec<String>,
    token_keys: Vec<String>,
    retired: BTreeSet<String>,
    trusted: BTreeSet<String>,
}

/// The data that the keys belong to.
#[derive(Debug, Default)]
struct Binding {
    marker: Option<Marker>,
    homes: Vec<Home>,
    /// Whether the keys may serve only their current cluster even without a marker. Release 0.4.0 let them serve any.
    is_exclusive: bool,
    /// Whether even a restored export must be recorded in `pki`. Release 0.4.0 let any machine restore one for all servers.
    is_strict: bool,
}

impl Binding {
    fn read(pki: &Pki, is_required: bool) -> Result<Binding, Error> {
        let homes = Home::all(pki)?;
        Ok(Binding {
            marker: Marker::read(pki)?,
            is_exclusive: is_required && !homes.is_empty(),
            homes,
            is_strict: false,
        })
    }
}

/// Why keys and data do not belong together.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
enum Mismatch {
    #[error(
        "pki belongs to an existing cluster, but the store is empty, and nodes would stop all their Pods: restore a backup, \
        or check --data-dir, --in-memory, --storage and --etcd-prefix"
    )]
    NoData,
    #[error(
        "this copy of the data is outdated, because the cluster was restored or moved to {0}: correct the storage flags, \
        or check whether etcd has an older snapshot"
    )]
    Outdated(Home),
    #[error(
        "this copy of the data was restored with another data directory, for example in a drill, and pki belongs to {0}: \
        correct the storage flags, or copy pki from that directory"
    )]
    RestoredElsewhere(Home),
    #[error("this is another copy of the data than that in {0}, which pki last served: check --etcd-prefix")]
    OtherPrefix(Home),
    #[error(
        "pki belongs to another cluster than the data: check --storage and --etcd-prefix, or restore the right pki"
    )]
    OtherCluster,
    #[error(
        "pki has keys that were retired, so old credentials would work again: copy the current pki, or finish the rotation"
    )]
    RetiredKeys,
    #[error("the data is from before a rotation of the keys: keep this pki, because an older one has retired keys")]
    BeforeRotation,
    #[error(
        "pki/ca.crt lacks the CA that signs for this cluster: replace pki with a copy from another server or a backup"
    )]
    OtherCa,
    #[error(
        "this server would reject the cluster's service account tokens: unless their key was replaced on purpose, copy pki \
        from another server or a backup, or pass the previous key in --service-account-key-file"
    )]
    OtherTokenKey,
}

/// Decides whether keys may serve the copy `found`. `record` is `None` if the store is empty.
fn decide(binding: &Binding, found: Option<&Home>, record: Option<&Record>, keys: &Keys) -> Result<(), Mismatch> {
    let Binding { marker, homes, is_exclusive, is_strict } = binding;
    if let Some(home) = found.and_then(|found| homes.iter().find(|home| home.replaces(found))) {
        return Err(Mismatch::Outdated(home.clone()));
    }
    let needs_record = found.filter(|found| found.is_reserved || *is_strict);
    if let Some(home) = needs_record.and_then(|found| homes.iter().find(|home| found.replaces(home))) {
        return Err(Mismatch::RestoredElsewhere(home.clone()));
    }
    if let Some(home) = found.filter(|_| *is_exclusive).and_then(|found| homes.iter().find(|home| home.is_twin(found)))
    {
        return Err(Mismatch::OtherPrefix(home.clone()));
    }
    let Some(record) = record else {
        return if marker.is_some() || *is_exclusive { Err(Mismatch::NoData) } else { Ok(()) };
    };
    let is_other_cluster = match marker {
        Some(marker) if !record.id.is_empty() => marker.id != record.id,
        None if !is_exclusive => false,
        _ => homes.last().zip(found).is_some_and(|(home, found)| home.cluster != found.cluster),
    };
    if is_other_cluster {
        Err(Mismatch::OtherCluster)
    } else if keys.retired.union(&record.retired).any(|id| keys.trusted.contains(id)) {
        Err(Mismatch::RetiredKeys)
    } else if keys.retired.contains(&record.signing_ca) {
        Err(Mismatch::BeforeRotation)
    } else if lacks(&keys.cas, &record.signing_ca) {
        Err(Mismatch::OtherCa)
    } else if lacks(&keys.token_keys, &record.token_key) {
        Err(Mismatch::OtherTokenKey)
    } else {
        Ok(())
    }
}

fn lacks(known: &[String], id: &String) -> bool {
    !id.is_empty() && !known.contains(id)
}

/// Returns the keys that are retired once a server has started with `keys`.
fn retired(marker: Option<&Marker>, record: Option<&Record>, keys: &Keys) -> BTreeSet<String> {
    let listed = keys.retired.iter().chain(record.iter().flat_map(|it| &it.retired));
    let removed = marker.iter().flat_map(|it| &it.keys);
    // The keys of another server only count if the user has replaced one that signs. Otherwise, that server may be a
    // step ahead in a rotation.
    let replaced = record.filter(|it| lacks(&keys.cas, &it.signing_ca) || lacks(&keys.token_keys, &it.token_key));
    let replaced = replaced.iter().flat_map(|it| it.keys.iter().chain([&it.signing_ca]));
    listed.chain(removed).chain(replaced).filter(|id| !keys.trusted.contains(*id)).cloned().collect()
}

/// The saved objects that name the keys of their cluster.
#[derive(Debug, Default)]
pub struct Evidence {
    record: Option<bytes::Bytes>,
    root_ca: Option<bytes::Bytes>,
    home: Vec<Entry>,
}

impl Evidence {
    /// Retains an entry if it is one of those objects.
    pub fn observe(&mut self, entry: Entry) {
        match &entry.key[..] {
            KEY => self.record = Some(entry.value),
            ROOT_CA => self.root_ca = Some(entry.value),
            home::NAMESPACE | home::GENERATION => self.home.push(entry),
            _ => {}
        }
    }
}

/// Returns whether the server that owns `pki` last had an encryption configuration.
pub fn is_encrypted(pki: &Pki) -> bool {
    pki.file(ENCRYPTED).exists()
}

/// Creates or deletes an empty file, if its directory exists.
fn set_flag(file: &Path, is_set: bool) {
    let outcome: Result<(), Error> = match (file.exists(), is_set) {
        (false, true) if file.parent().is_some_and(Path::exists) => pki::write(file, "", 0o644).map_err(Into::into),
        (true, false) => std::fs::remove_file(file).map_err(Into::into),
        _ => Ok(()),
    };
    if let Err(error) = outcome {
        tracing::warn!(%error, file = %file.display(), "failed to record the storage settings for backups");
    }
}

/// Fails if a server could not read saved keys.
pub fn check_keys(pki: &Pki) -> Result<(), Error> {
    read_saved(pki).map(drop)
}

fn read_saved(pki: &Pki) -> Result<(Binding, Keys), Error> {
    pki.check_replaceable_keys()?;
    let keys = Keys::read(pki, &super::service_accounts::key_set_of(pki)?)?;
    Ok((Binding { is_strict: true, ..Binding::read(pki, true)? }, keys))
}

/// Fails if a server could not start with saved keys and saved data. Returns whether the keys include that of the tokens,
/// which can also be in the file of a flag. `origin` is the storage that the data has just been read from.
pub fn check_saved(pki: &Pki, evidence: Evidence, origin: Option<&crate::storage::Args>) -> Result<bool, Error> {
    let Evidence { record, root_ca, home } = evidence;
    let (binding, keys) = read_saved(pki)?;
    let has_cluster = record.is_some() || root_ca.is_some() || !home.is_empty();
    let record = record.map_or_else(|| Some(Record::of_root_ca(root_ca, &keys)), Record::decode);
    let record = record.ok_or(format!("{KEY} is damaged"))?;
    let found = origin.and_then(|storage| Home::of(home.iter(), storage));
    match decide(&binding, found.as_ref(), has_cluster.then_some(&record), &keys) {
        Ok(()) => Ok(true),
        Err(Mismatch::OtherTokenKey) => Ok(false),
        Err(mismatch) => Err(mismatch.into()),
    }
}

/// Fails if `entries` are another copy of a cluster's data than the one that `pki` belongs to.
pub fn check_copy(pki: &Pki, entries: &[Entry], storage: &crate::storage::Args) -> Result<(), Error> {
    let binding = Binding { homes: Home::all(pki)?, ..Binding::default() };
    Ok(decide(&binding, Home::of(entries.iter(), storage).as_ref(), None, &Keys::default())?)
}

/// The identity of a server that is starting.
pub(super) struct Identity<'a> {
    pub pki: &'a Pki,
    /// Whether the data ends with the server. The keys are never tied to such data.
    pub is_temporary: bool,
    pub storage: &'a crate::storage::Args,
    /// Whether a cluster without a record gets one. One that has a record is always checked.
    pub is_required: bool,
    /// Whether a copy that was restored from an export needs a confirmation, unless `pki` has recorded it.
    pub is_strict: bool,
    /// The value of `--accept-identity-change`.
    pub accepted: Option<&'a str>,
}

/// The identity that a running server started with. Without a record, it accepts any keys.
#[derive(Debug)]
pub(super) struct Started(Option<Record>);

impl Started {
    /// Fails if `pki` has changed in a way that a start would reject.
    pub fn check(&self, pki: &Pki, tokens: &Tokens) -> Result<(), Error> {
        let Started(Some(record)) = self else { return Ok(()) };
        let binding = Binding { marker: Marker::read(pki)?, ..Binding::default() };
        decide(&binding, None, Some(record), &Keys::of_server(pki, tokens)?)
            .map_err(|mismatch| format!("{mismatch}. If the change is intended, restart the server").into())
    }
}

/// The changes that a start has to store.
struct Update {
    record: Record,
    marker: Marker,
    /// The condition of the record's write, or `None` if the record is current.
    expect: Option<Expect>,
}

impl Identity<'_> {
    /// Fails if the server would create a store although its keys belong to a cluster. Nothing has been written yet.
    pub fn check_new_store(&self) -> Result<(), Error> {
        let has_store = match self.pki.folder.with_file_name("store").read_dir() {
            Ok(files) => files.flatten().any(|file| file.file_name() != "lost+found"),
            Err(error) => error.kind() != std::io::ErrorKind::NotFound,
        };
        if !self.is_temporary && (has_store || self.storage.is_etcd()) {
            return Ok(());
        }
        let mut binding = Binding::read(self.pki, self.is_required)?;
        // The store is the only sign of a cluster in a directory of release 0.4.0.
        binding.is_exclusive |= self.is_required && has_store;
        self.confirm(&binding, None, None, &Keys::default())
    }

    /// Fails if the keys and the data do not belong together.
    pub async fn check(&self, store: &dyn Store, tokens: &Tokens) -> Result<(), Error> {
        self.plan(store, tokens).await.map(drop)
    }

    /// Records the keys in the data, and then the cluster in `pki`. A full disk postpones that until the next start.
    pub async fn commit(&self, store: &dyn Store, tokens: &Tokens) -> Result<Started, Error> {
        while let Some(Update { record, marker, expect }) = self.plan(store, tokens).await? {
            let written = match expect {
                Some(expect) => store.write(Write::put(KEY, expect, record.encode())).await.map(drop),
                None => Ok(()),
            };
            let failure = match written {
                Ok(()) => self.update_pki(&record, &marker).err().map(|error| error.to_string()),
                // Another server was faster, so its keys decide.
                Err(WriteError::Conflict { .. }) => continue,
                Err(error) => Some(error.to_string()),
            };
            if let Some(error) = failure {
                tracing::error!(error, "failed to record the identity of the cluster");
            }
            return Ok(Started(Some(record)));
        }
        Ok(Started(None))
    }

    /// Records the storage in `pki`. Call it once the system namespaces exist, and before the first request.
    /// Returns what etcd must keep while the server runs, if the keys are tied to its data.
    pub async fn record_storage(&self, store: &dyn Store) -> Result<Option<Anchor>, Error> {
        if self.is_temporary {
            return Ok(None);
        }
        set_flag(&self.pki.file(ENCRYPTED), self.storage.has_encryption());
        let Some(home) = Home::of_store(store, self.storage).await? else { return Ok(None) };
        if let Some(previous) = Home::all(self.pki)?.iter().find(|previous| home.replaces(previous)) {
            tracing::warn!("serving the restored copy in {home} instead of that in {previous}");
        }
        if let Err(error) = home.record(self.pki) {
            tracing::warn!(%error, "failed to record the storage in pki; an outdated copy of the data may be accepted");
        }
        let is_tied = self.storage.is_etcd() && Marker::read(self.pki)?.is_some();
        Ok(is_tied.then(|| home.into_anchor()))
    }

    /// Copies the decision to `pki`, where it survives a restore of older data.
    fn update_pki(&self, record: &Record, marker: &Marker) -> Result<(), Error> {
        if !record.retired.is_subset(&self.pki.listed()?) {
            tracing::warn!(
                "retiring keys that have been replaced: other servers accept them until you copy pki there and restart \
                them; then take a new backup"
            );
        }
        self.pki.retire(record.retired.clone())?;
        marker.write(self.pki)
    }

    async fn plan(&self, store: &dyn Store, tokens: &Tokens) -> Result<Option<Update>, Error> {
        if self.is_temporary {
            return Ok(None);
        }
        let binding = Binding { is_strict: self.is_strict, ..Binding::read(self.pki, self.is_required)? };
        let marker = &binding.marker;
        let found = Home::of_store(store, self.storage).await?;
        let entry = store.get(KEY, None).await?;
        if !(self.is_required || marker.is_some() || entry.is_some() || self.pki.is_rotating()?) {
            // Such a cluster accepts any keys, which an empty record expresses.
            self.confirm(&binding, found.as_ref(), Some(&Record::default()), &Keys::default())?;
            return Ok(None);
        }
        let keys = Keys::of_server(self.pki, tokens)?;
        let stored = match &entry {
            Some(entry) => Some(
                Record::decode(entry.value.clone())
                    .ok_or(format!("failed to read {KEY}: it is damaged or cannot be decrypted"))?,
            ),
            None => Record::of_earlier_release(store, &keys).await,
        };
        self.confirm(&binding, found.as_ref(), stored.as_ref(), &keys)?;
        let mut known =
            stored.iter().map(|it| &it.id).chain(marker.iter().filter(|_| stored.is_some()).map(|it| &it.id));
        let id = match known.find(|id| !id.is_empty()) {
            Some(id) => id.clone(),
            None => format!("{:016x}{:016x}", getrandom::u64()?, getrandom::u64()?),
        };
        let first = |ids: &[String]| ids.first().cloned().unwrap_or_default();
        let record = Record {
            id: id.clone(),
            signing_ca: first(&keys.cas),
            token_key: first(&keys.token_keys),
            keys: keys.trusted.clone(),
            retired: retired(marker.as_ref(), stored.as_ref(), &keys),
        };
        let expect = entry.map_or(Expect::Absent, |entry| Expect::Revision(entry.mod_revision));
        let marker = Marker { id, signing_ca: first(&keys.cas), trusted_cas: keys.cas, keys: keys.trusted };
        Ok(Some(Update { expect: (stored.as_ref() != Some(&record)).then_some(expect), record, marker }))
    }

    /// Returns the mismatch unless the user has accepted it. The code names one mismatch, so it cannot cover a later one.
    fn confirm(
        &self,
        binding: &Binding,
        found: Option<&Home>,
        record: Option<&Record>,
        keys: &Keys,
    ) -> Result<(), Error> {
        let Err(mismatch) = decide(binding, found, record, keys) else { return Ok(()) };
        let subject = match mismatch {
            Mismatch::NoData => self.is_temporary.to_string(),
            _ => format!("{found:?} {record:?} {keys:?}"),
        };
        let Binding { marker, homes, .. } = binding;
        let change = format!("{mismatch:?} {marker:?} {homes:?} {:?} {subject}", self.storage.etcd_address());
        let code = format!("{:08x}", crc32fast::hash(change.as_bytes()));
        if self.accepted == Some(&code) {
            return Ok(());
        }
        Err(format!("{mismatch}. If the change is intended, start once with --accept-identity-change={code}").into())
    }
}

impl Keys {
    fn of_server(pki: &Pki, tokens: &Tokens) -> Result<Keys, Error> {
        Keys::read(pki, &tokens.accounts.as_ref().map(|accounts| accounts.key_set()).unwrap_or_default())
    }

    fn read(pki: &Pki, set: &object::Value) -> Result<Keys, Error> {
        let signer = pki.ca()?.certificate.key_id();
        let mut cas: Vec<String> =
            Certificate::all(&pki::read(&pki.file("ca.crt"))?).iter().map(Certificate::key_id).collect();
        cas.sort_by_key(|id| *id != signer);
        Ok(Keys {
            cas,
            token_keys: set.list("keys").iter().map(|key| key.text("kid").to_owned()).collect(),
            retired: pki.listed()?,
            trusted: pki.accepted()?,
        })
    }
}

impl Record {
    fn decode(value: bytes::Bytes) -> Option<Record> {
        let record = Stored::read(value)?.value(0);
        let field = |name: &str| record.str_at(&[name]).map(str::to_owned);
        let [keys, retired] = ["keys", "retiredKeys"]
            .map(|name| record.list(name).iter().filter_map(|id| id.as_str()).map(str::to_owned).collect());
        Some(Record { id: field("id")?, signing_ca: field("signingCA")?, token_key: field("tokenKey")?, keys, retired })
    }

    fn encode(&self) -> bytes::Bytes {
        let record = map! {
            "apiVersion" => "stanchion.dev/v1", "kind" => "ClusterIdentity", "metadata" => map! { "name" => "data" },
            "id" => self.id.as_str(), "signingCA" => self.signing_ca.as_str(), "tokenKey" => self.token_key.as_str(),
            "keys" => Vec::from_iter(self.keys.iter().cloned()),
            "retiredKeys" => Vec::from_iter(self.retired.iter().cloned()),
        };
        Stored::new(&record.into(), 1).raw().clone()
    }

    /// Derives a record from the bundle that Pods trust. Returns `None` if the store has no cluster yet.
    async fn of_earlier_release(store: &dyn Store, keys: &Keys) -> Option<Record> {
        store.get(home::NAMESPACE, None).await.ok()??;
        let root_ca = store.get(ROOT_CA, None).await.ok().flatten();
        Some(Record::of_root_ca(root_ca.map(|entry| entry.value), keys))
    }

    fn of_root_ca(stored: Option<bytes::Bytes>, keys: &Keys) -> Record {
        let published = stored.and_then(Stored::read).map(|stored| stored.value(0)).unwrap_or_default();
        let cas: Vec<String> =
            Certificate::all(published.sub("data").text("ca.crt")).iter().map(Certificate::key_id).collect();
        let signer = cas.iter().find(|id| keys.cas.contains(id)).or(cas.first());
        Record { signing_ca: signer.cloned().unwrap_or_default(), ..Record::default() }
    }
}

impl Marker {
    /// Reads the marker of a `pki` directory, if it has one.
    pub fn read(pki: &Pki) -> Result<Option<Marker>, Error> {
        let file = pki.file(MARKER);
        let parse = |text: String| serde_json::from_str(&text).map_err(|error| format!("{}: {error}", file.display()));
        Ok(file.exists().then(|| pki::read(&file)).transpose()?.map(parse).transpose()?)
    }

    /// Writes the marker unless it is current.
    pub fn write(&self, pki: &Pki) -> Result<(), Error> {
        if Marker::read(pki)?.as_ref() != Some(self) {
            pki::write(&pki.file(MARKER), &(serde_json::to_string(self)? + "\n"), 0o644)?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
