//! Recorded trust: in a namespace that is or was a tenant's, only content with a record gets the manager's permissions.
//!
//! Admission adds the record before an administrator's write is stored. A write that admission has not seen has none, so
//! it fails closed. A cached record can grant trust, but only a live read denies it.
//!
//! With `--semantics 0.5`, the namespace decides: nothing in such a namespace is trusted, so nothing is recorded.

pub(crate) mod content;
pub(crate) mod family;
pub(crate) mod marks;
pub(crate) mod record;
pub(crate) mod upkeep;

use crate::api::labels::{FORMER_TENANT, HAS_TENANT, RECORDED_UID};
use crate::api::metadata::Uid;
use crate::api::trust::RecordSpec;
use crate::api::{PERMITS, TRUST_RECORDS};
use crate::index::{TENANT_LABEL, Tenancy};
use client::resources::NAMESPACES;
use client::{Api, Cache, Client, Clock, Error, ListParams, Patch, PatchParams, Resource};
use content::{Content, UNTRUSTED_KEYS, contents, holds_values};
use family::Family;
use object::{Status, Value};
use parking_lot::Mutex;
use record::{Basis, Entry, UPGRADE_PREFIX};
use runtime::internal::Semantics;
use runtime::internal::confinement::{BY_NAMESPACE, UNRECORDED, confining_patch, is_confined};
use runtime::internal::controller::{Live, WriteError, retry_on_conflict};
use std::collections::HashMap;
use std::sync::Arc;

/// This process's observation of a namespace. It bridges the time until the namespace has its record.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Membership {
    /// It has been outside all tenants.
    Outside,
    /// It was outside and has joined a tenant. The objects that it brought are not recorded yet.
    Joining,
    /// It has been in a tenant.
    Inside,
}

/// The TrustRecords of a cluster.
pub(crate) struct Trust {
    client: Client,
    tenancy: Tenancy,
    records: Arc<Cache>,
    families: Vec<Family>,
    clock: Clock,
    semantics: Semantics,
    /// By the UID of the namespace.
    memberships: Arc<Mutex<HashMap<String, Membership>>>,
    /// Held while existing objects are recorded.
    snapshot: tokio::sync::Mutex<()>,
}

impl Trust {
    /// `records` is a cache of all TrustRecords, or an empty one if the namespace decides.
    pub fn new(
        client: &Client,
        tenancy: Tenancy,
        records: Arc<Cache>,
        families: Vec<Family>,
        clock: Clock,
        semantics: Semantics,
    ) -> Self {
        let memberships: Arc<Mutex<HashMap<String, Membership>>> = Arc::default();
        let observed = memberships.clone();
        tenancy.namespaces.subscribe(move |change| {
            let (uid, mut observed) = (change.object().uid(), observed.lock());
            let membership = match (change.object().label(TENANT_LABEL), observed.remove(uid)) {
                _ if change.is_deletion() => return,
                _ if is_restored(change.object()) || change.object().annotation(HAS_TENANT).is_some() => {
                    Membership::Inside
                }
                (Some(_), Some(Membership::Outside)) => Membership::Joining,
                (_, Some(known)) => known,
                (Some(_), None) => Membership::Inside,
                (None, None) => Membership::Outside,
            };
            observed.insert(uid.to_owned(), membership);
        });
        // An administrator releases a former tenant namespace by deleting its record.
        let observed = memberships.clone();
        records.subscribe(move |change| {
            if change.is_deletion() {
                observed.lock().remove(&RecordSpec::of(change.object()).subject.uid);
            }
        });
        Trust {
            client: client.clone(),
            tenancy,
            records,
            families,
            clock,
            semantics,
            memberships,
            snapshot: Default::default(),
        }
    }

    /// Returns the namespaced kinds that the running controllers act on.
    pub fn resources(&self) -> impl Iterator<Item = &Resource> {
        self.families.iter().flat_map(|family| &family.resources)
    }

    /// Returns whether everything in a namespace that is or was a tenant's is confined, regardless of its author.
    pub fn namespace_decides(&self) -> bool {
        self.semantics >= Semantics::V0_5
    }

    pub fn records(&self) -> &Cache {
        &self.records
    }

    /// Returns the recorded kind that a predicate selects, and the API group of its family. If the namespace decides, no kind is.
    pub fn kind(&self, is_meant: impl Fn(&Resource) -> bool) -> Option<(Resource, &'static str)> {
        let families = if self.namespace_decides() { &[] } else { self.families.as_slice() };
        families.iter().find_map(|family| Some((family.recorded().find(&is_meant)?, family.group)))
    }

    /// Returns whether a cached namespace is or was a tenant's.
    pub fn is_guarded(&self, namespace: &str) -> bool {
        self.tenancy.namespace(namespace).is_some_and(|namespace| self.has_had_tenant(&namespace))
    }

    /// Returns whether a namespace is or was a tenant's, even if the cache does not have it yet.
    pub async fn guards(&self, namespace: &str) -> Result<bool, Error> {
        if namespace.is_empty() || self.tenancy.namespace(namespace).is_some() {
            return Ok(self.is_guarded(namespace));
        }
        Ok(self.client.api(&NAMESPACES).find("", namespace).await?.is_some_and(|it| self.has_had_tenant(&it)))
    }

    fn has_had_tenant(&self, namespace: &Value) -> bool {
        if self.namespace_decides() {
            return marks::has_had_tenant(namespace);
        }
        let record = || self.records.get("", &record::name_of_namespace(namespace.name()));
        namespace.label(TENANT_LABEL).is_some()
            || namespace.annotation(HAS_TENANT).is_some()
            || is_restored(namespace)
            || record().is_some_and(|record| record::is_about(&record, namespace))
            || self.membership(namespace).is_some_and(|it| it != Membership::Outside)
    }

    fn membership(&self, namespace: &Value) -> Option<Membership> {
        self.memberships.lock().get(namespace.uid()).copied()
    }

    /// Returns whether an object may be executed with the manager's permissions. `key` selects an entry of a ConfigMap or
    /// Secret, and is empty otherwise.
    ///
    /// # Errors
    ///
    /// The record cannot be read, or a conflict if the object is outdated.
    pub async fn verify(&self, resource: &Resource, object: &Value, key: &str) -> Result<bool, Error> {
        if !self.guards(object.namespace()).await? {
            return Ok(true);
        }
        let Some(content) = contents(resource, object).into_iter().find(|it| it.covers(key)) else { return Ok(false) };
        if self.namespace_decides() {
            return Ok(*resource == PERMITS && self.was_recorded(object, &content).await?);
        }
        if record::find(&self.cached_entries(object), &content).is_some() {
            return Ok(true);
        }
        self.upgrade().await?;
        self.join(object.namespace()).await?;
        if record::find(&self.entries(object).await?, &content).is_some() {
            return Ok(true);
        }
        // The entry of a version that has been replaced may be gone.
        let live = self.client.api(resource).find(object.namespace(), object.name()).await?;
        if live.is_some_and(|live| contents(resource, &live).contains(&content)) {
            return Ok(false);
        }
        let message = format!("{} {} has changed since it was read", resource.kind, object.name());
        Err(Status::new(409, "Conflict", message).into())
    }

    /// Returns whether the snapshot of a permit was recorded before the namespace decided. The records may have been uninstalled.
    async fn was_recorded(&self, permit: &Value, snapshot: &Content) -> Result<bool, Error> {
        match self.entries(permit).await {
            Err(error) if error.is_unserved() || error.is_forbidden() => Ok(false),
            entries => Ok(record::find(&entries?, snapshot).is_some()),
        }
    }

    /// Returns an object as it is if it is trusted or confined. Otherwise confines it first.
    pub async fn enforce(&self, resource: &Resource, object: Value) -> Result<Value, Error> {
        if is_confined(&object) || self.verify(resource, &object, "").await? {
            return Ok(object);
        }
        let reason = if self.namespace_decides() { BY_NAMESPACE } else { UNRECORDED };
        tracing::warn!(kind = %resource.kind, object = client::cache::key(&object), "confined, because {reason}");
        let mut patch = confining_patch(reason);
        patch.set_at(&["metadata", "resourceVersion"], object.meta_str("resourceVersion").into());
        let api = self.client.api(resource);
        api.patch(object.namespace(), object.name(), &Patch::Merge(patch), &PatchParams::default()).await
    }

    /// Trusts an object that a controller has just written, if its namespace needs that.
    pub async fn vouch(&self, resource: &Resource, object: &Value) -> Result<(), Error> {
        if !self.guards(object.namespace()).await? {
            return Ok(());
        }
        self.upgrade().await?;
        self.add(resource, object, contents(resource, object), Basis::Written).await
    }

    /// Annotates the copy of a ConfigMap or Secret with the keys that are not trusted in its source. Admission would
    /// otherwise record them as written by the manager.
    pub fn mark_copy(&self, source: &Value, copy: &mut Value) {
        let is_meant = |it: &Resource| {
            holds_values(it) && copy.str_at(&["kind"]) == Some(&*it.kind) && copy.str_at(&["apiVersion"]) == Some("v1")
        };
        let Some((resource, _)) = self.kind(is_meant) else { return };
        // A namespace that the cache does not have yet may be a tenant's.
        if self.tenancy.namespace(source.namespace()).is_some_and(|namespace| !self.has_had_tenant(&namespace)) {
            return;
        }
        let entries = self.cached_entries(source);
        let untrusted = contents(&resource, source).into_iter().filter(|it| record::find(&entries, it).is_none());
        let (keys, path) =
            (untrusted.map(|it| it.key).collect::<Vec<_>>(), ["metadata", "annotations", UNTRUSTED_KEYS]);
        match keys.is_empty() {
            true => _ = copy.remove_at(&path),
            false => copy.set_at(&path, keys.join(",").into()),
        }
    }

    pub fn cached_entries(&self, object: &Value) -> Vec<Entry> {
        Entry::all(self.records.get("", object.uid()).as_deref())
    }

    pub async fn entries(&self, object: &Value) -> Result<Vec<Entry>, Error> {
        Ok(Entry::all(self.api().find("", object.uid()).await?.as_ref()))
    }

    /// Replaces the entries for an object with the result of `change`. A record without entries is deleted.
    pub async fn update(
        &self,
        resource: &Resource,
        object: &Value,
        change: &(dyn Fn(&[Entry]) -> Vec<Entry> + Sync),
    ) -> Result<(), Error> {
        let (api, name) = (self.api(), object.uid());
        retry_on_conflict(|_| async {
            let stored = Live::read(&api, "", name).await?;
            let before = Entry::all(stored.as_deref());
            let after = change(&before);
            let written = match stored {
                Some(stored) if after.is_empty() => stored.delete(None).await.map_err(Error::from),
                _ if after == before => Ok(()),
                Some(stored) => api.update(&record::with_entries(stored.into_value(), &after)).await.map(drop),
                None => {
                    let new = record::with_entries(record::new(name, Some((resource, object))), &after);
                    api.create("", &new).await.map(drop)
                }
            };
            written.map_err(|error| match error.is_conflict() || error.is_already_exists() {
                true => WriteError::Conflict(error),
                false => WriteError::Other(error),
            })
        })
        .await
    }

    /// Returns whether the objects that an earlier release left in an API group have been recorded.
    pub async fn is_upgraded(&self, group: &str) -> Result<bool, Error> {
        let name = format!("{UPGRADE_PREFIX}{group}");
        Ok(self.records.get("", &name).is_some() || self.api().find("", &name).await?.is_some())
    }

    /// Trusts the objects in tenants that are not confined, once in the life of a cluster.
    async fn upgrade(&self) -> Result<(), Error> {
        let work = async {
            let _lock = self.snapshot.lock().await;
            for family in &self.families {
                if !self.is_upgraded(family.group).await? {
                    self.record_existing(family, "", Basis::Upgrade).await?;
                    self.create(&record::new(&format!("{UPGRADE_PREFIX}{}", family.group), None)).await?;
                }
            }
            Ok::<_, Error>(())
        };
        work.await.map_err(|error| match error.is_unserved() || error.is_forbidden() {
            true => Error::Transport(format!(
                "failed to record trust: {error}; the manager needs the CRD trustrecords.tenancy.stanchion.dev and permissions for it"
            )),
            false => error,
        })
    }

    /// Trusts the objects that a namespace has brought into its first tenant, where they had the manager's permissions.
    ///
    /// This requires that the process has seen the namespace outside. Otherwise members may have written unobserved.
    pub async fn join(&self, name: &str) -> Result<(), Error> {
        let Some(namespace) = self.tenancy.namespace(name) else { return Ok(()) };
        // The cache changes before its subscribers run.
        let is_joining = || match self.membership(&namespace) {
            Some(Membership::Outside) => namespace.label(TENANT_LABEL).is_some(),
            membership => membership == Some(Membership::Joining),
        };
        if !is_joining() {
            return Ok(());
        }
        let _lock = self.snapshot.lock().await;
        let name = record::name_of_namespace(name);
        if is_joining() && !self.api().find("", &name).await?.is_some_and(|it| record::is_about(&it, &namespace)) {
            for family in &self.families {
                self.record_existing(family, namespace.name(), Basis::Joined).await?;
            }
            self.create(&record::new(&name, Some((&NAMESPACES, &*namespace)))).await?;
        }
        self.memberships.lock().insert(namespace.uid().to_owned(), Membership::Inside);
        Ok(())
    }

    /// Trusts the objects that are not confined and the values that they read, in one namespace or in all.
    async fn record_existing(&self, family: &Family, namespace: &str, basis: Basis) -> Result<(), Error> {
        let is_wanted = |place: &str| ["", place].contains(&namespace) && self.is_guarded(place);
        for resource in &family.resources {
            let has_content = |it: &Value| is_wanted(it.namespace()) && !contents(resource, it).is_empty();
            for object in family::list(&self.client, resource, namespace, has_content).await? {
                self.add(resource, &object, contents(resource, &object), basis).await?;
            }
        }
        for source in family.values(&self.client).await? {
            if !source.is_confined
                && is_wanted(&source.namespace)
                && let Some(object) = self.client.api(&source.resource).find(&source.namespace, &source.name).await?
            {
                // A copy has the name of its source, through which an administrator goes on editing it.
                let params =
                    ListParams { field_selector: format!("metadata.name={}", source.name), ..ListParams::default() };
                let mut all = match object.label(keeper::tracking::MANAGED_BY).or(object.label("app.oam.dev/name")) {
                    Some(_) => self.client.api(&source.resource).list(namespace, &params).await?.items,
                    None => vec![object.clone()],
                };
                all.retain(|it| {
                    is_wanted(it.namespace()) && it.at(&["data", &source.key]) == object.at(&["data", &source.key])
                });
                for object in all {
                    let read = contents(&source.resource, &object)
                        .into_iter()
                        .filter(|it| it.covers(&source.key) && !it.is_marked(&object))
                        .collect();
                    self.add(&source.resource, &object, read, basis).await?;
                }
            }
        }
        Ok(())
    }

    async fn add(
        &self,
        resource: &Resource,
        object: &Value,
        contents: Vec<Content>,
        basis: Basis,
    ) -> Result<(), Error> {
        let time = (self.clock)();
        self.update(resource, object, &|entries| {
            let new = contents.iter().filter(|content| record::find(entries, content).is_none());
            let new = new.map(|content| Entry { content: content.clone(), basis, user: String::new(), time });
            entries.iter().cloned().chain(new).collect()
        })
        .await
    }

    async fn create(&self, record: &Value) -> Result<(), Error> {
        match self.api().create("", record).await {
            Err(error) if !error.is_already_exists() => Err(error),
            _ => Ok(()),
        }
    }

    fn api(&self) -> Api {
        self.client.api(&TRUST_RECORDS)
    }
}

/// Returns whether a namespace has the label of a former tenant, but has had no record under its UID.
fn is_restored(namespace: &Value) -> bool {
    namespace.label(FORMER_TENANT).is_some() && namespace.annotation(RECORDED_UID) != Some(namespace.uid())
}
