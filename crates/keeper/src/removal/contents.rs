//! Reads the data that the deletion of a Namespace, a Tenant, a CRD, a StatefulSet, a claim or a volume would take with it.

use std::collections::{BTreeSet, HashSet};

use client::resources::{
    CONFIG_MAPS, NAMESPACES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, SECRETS, STATEFUL_SETS,
};
use client::{Client, Error, ListParams, Resource};
use object::Value;
use runtime::internal::for_each_served;
use runtime::status::is_deleted;

use super::Contents;
use super::consumers::is_mounted;
use super::links::{CLAIM, Volume};
use crate::identity::ObjectKey;
use crate::managed::other_replications;
use crate::moves::TENANT_LABEL;
use crate::names::{MANAGED_BY, Naming};
use crate::prune::{
    APPLICATION_NAME, CRD, NAMESPACE, ORIGINAL_POLICY, Rules, TENANT, deletes_claims, has_marked_values, is_marked,
    is_parent, kind_of,
};

const APPLICATIONS: Resource = Resource::known("core.oam.dev", "v1beta1", "applications", "Application", true);
const TENANT_RESOURCES: Resource = Resource::known(TENANT.0, "v1beta2", "tenantresources", "TenantResource", true);
const GLOBAL_TENANT_RESOURCES: Resource =
    Resource::known(TENANT.0, "v1beta2", "globaltenantresources", "GlobalTenantResource", false);
const VOLUME: (&str, &str) = ("", "PersistentVolume");
const APPLICATION_NAMESPACE: &str = "app.oam.dev/namespace";
/// The number of objects in one response.
const PAGE: u32 = 500;

pub(super) type IsOwn<'a> = &'a (dyn Fn(&ObjectKey) -> bool + Sync);

/// The objects that a deletion would take with it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Inspection {
    /// Those that are marked, or are not the parent's.
    pub contents: Contents,
    /// The others, whose removal the parent decides itself.
    pub own: HashSet<ObjectKey>,
    /// The namespaces that are deleted with it, if it is a Tenant.
    pub namespaces: Vec<String>,
}

/// Returns whether an object is a Namespace, a Tenant or a CRD, which other objects cannot exist without.
pub fn is_container(key: &ObjectKey) -> bool {
    matches!(kind_of(key), NAMESPACE | TENANT | CRD)
}

/// Returns whether deleting an object can delete the data of others.
pub fn has_contents(key: &ObjectKey, object: &Value) -> bool {
    is_container(key)
        || deletes_claims(key, object)
        || volume_of(key, object).is_some()
        || claim_of(key, object).is_some()
}

/// Returns the name of an object's volume, if it is a claim that has one.
fn volume_of<'a>(key: &ObjectKey, object: &'a Value) -> Option<&'a str> {
    object.str_at(&["spec", "volumeName"]).filter(|name| kind_of(key) == CLAIM && !name.is_empty())
}

/// Returns the claim of an object, if it is a bound volume.
fn claim_of(key: &ObjectKey, object: &Value) -> Option<ObjectKey> {
    let is_bound = kind_of(key) == VOLUME && object.str_at(&["status", "phase"]) == Some("Bound");
    let field = |name| object.str_at(&["spec", "claimRef", name]).filter(|_| is_bound);
    Some(Volume::Claim(field("name")?.into()).key(field("namespace")?))
}

/// Returns whether a volume loses its data once its claim is gone, immediately or after a retention period.
fn is_reclaimed(volume: &Value) -> bool {
    volume.str_at(&["spec", "persistentVolumeReclaimPolicy"]) != Some("Retain")
        || volume.annotation(ORIGINAL_POLICY).is_some_and(|policy| policy != "Retain")
}

/// Returns whether deleting an object in a given state would also delete the `other` one, or its data.
pub fn contains(key: &ObjectKey, object: &Value, other: &ObjectKey) -> bool {
    match kind_of(key) {
        NAMESPACE => other.namespace == key.name,
        TENANT => {
            let names = object.at(&["status", "namespaces"]).and_then(Value::as_array).unwrap_or_default();
            kind_of(other) == NAMESPACE && names.iter().any(|name| name.as_str() == Some(other.name.as_str()))
        }
        VOLUME => claim_of(key, object).as_ref() == Some(other),
        CRD => {
            key.name.split_once('.').is_some_and(|(_, group)| other.group == group)
                && object.str_at(&["spec", "names", "kind"]).is_none_or(|kind| other.kind == kind)
        }
        _ => {
            deletes_claims(key, object)
                && (kind_of(other), &other.namespace) == (CLAIM, &key.namespace)
                && is_claim_of(&key.name, object, &other.name)
        }
    }
}

/// Returns whether a claim has the name `TEMPLATE-SET-ORDINAL` for one of the templates of a StatefulSet.
fn is_claim_of(name: &str, set: &Value, claim: &str) -> bool {
    let templates = set.at(&["spec", "volumeClaimTemplates"]).and_then(Value::as_array).unwrap_or_default();
    claim.rsplit_once('-').is_some_and(|(prefix, ordinal)| {
        ordinal.parse::<u32>().is_ok() && templates.iter().any(|it| prefix == format!("{}-{name}", it.name()))
    })
}

/// Returns the contents that [`inspect`] finds.
///
/// # Errors
///
/// A request fails.
pub async fn read_contents(
    client: &Client,
    key: &ObjectKey,
    live: &Value,
    rules: &Rules,
    is_own: IsOwn<'_>,
    is_preview: bool,
) -> Result<Contents, Error> {
    Ok(inspect(client, key, live, rules, is_own, is_preview).await?.contents)
}

/// Reads the namespaces of a Tenant, the data in a Namespace, the instances of a CRD, the claims of a StatefulSet or a
/// volume, and the volumes that are reclaimed with any claim. `is_own` selects the objects whose removal the parent decides
/// itself.
///
/// A forbidden request yields [`Contents::Forbidden`], unless `is_preview` is set. A preview has its user's permissions, and
/// must not promise that an object stays which the manager will delete.
///
/// # Errors
///
/// A request fails in another way.
pub async fn inspect(
    client: &Client,
    key: &ObjectKey,
    live: &Value,
    rules: &Rules,
    is_own: IsOwn<'_>,
    is_preview: bool,
) -> Result<Inspection, Error> {
    let found = Inspection { contents: Contents::Nothing, own: HashSet::new(), namespaces: Vec::new() };
    let mut reader = Reader {
        client,
        rules,
        is_own,
        found,
        is_incomplete: false,
        applications: BTreeSet::new(),
        replications: BTreeSet::new(),
    };
    let outcome = Box::pin(reader.read(key, live)).await;
    reader.tolerate(outcome)?;
    let outcome = Box::pin(reader.read_parents()).await;
    reader.tolerate(outcome)?;
    if reader.is_incomplete && !is_preview {
        reader.raise(Contents::Forbidden);
    }
    Ok(reader.found)
}

async fn namespaces_of(client: &Client, tenant: &Value) -> Result<Vec<Value>, Error> {
    let mut namespaces = Vec::new();
    let params = ListParams { label_selector: format!("{TENANT_LABEL}={}", tenant.name()), ..metadata() };
    let note = |namespace: Value| {
        let owners = namespace.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
        let is_dependent = owners.iter().any(|owner| owner.str_at(&["uid"]) == Some(tenant.meta_str("uid")));
        namespaces.extend(is_dependent.then_some(namespace));
    };
    for_each_served(&client.api(&NAMESPACES), "", params, note).await?;
    Ok(namespaces)
}

/// The state of one inspection.
struct Reader<'a> {
    client: &'a Client,
    rules: &'a Rules,
    is_own: IsOwn<'a>,
    found: Inspection,
    /// Whether a request was forbidden.
    is_incomplete: bool,
    /// The namespaces and names of the other Applications that have data among the contents.
    applications: BTreeSet<(String, String)>,
    /// The same for replications, each as the hash with which its field managers begin.
    replications: BTreeSet<String>,
}

impl Reader<'_> {
    async fn read(&mut self, key: &ObjectKey, live: &Value) -> Result<(), Error> {
        match kind_of(key) {
            NAMESPACE => self.read_namespaces(&[key.name.as_str()]).await,
            TENANT => {
                let namespaces = namespaces_of(self.client, live).await?;
                for namespace in &namespaces {
                    self.note(&NAMESPACES, namespace, Contents::Nothing);
                }
                let names: Vec<&str> = namespaces.iter().map(|namespace| namespace.name()).collect();
                self.found.namespaces = names.iter().map(|name| (*name).to_owned()).collect();
                self.read_namespaces(&names).await
            }
            CRD => self.read_instances(live).await,
            CLAIM => {
                self.read_volume(live).await?;
                self.read_users(key, std::slice::from_ref(live)).await
            }
            VOLUME => self.read_claim(key, live).await,
            _ if deletes_claims(key, live) => {
                let mut claims = self.list_claims(&key.namespace).await?;
                claims.retain(|claim| contains(key, live, &key_of(&PERSISTENT_VOLUME_CLAIMS, claim)));
                for claim in &claims {
                    // The claims that no parent manages are the StatefulSet's own.
                    self.note(&PERSISTENT_VOLUME_CLAIMS, claim, Contents::Nothing);
                    self.read_volume(claim).await?;
                }
                self.read_users(key, &claims).await
            }
            _ => Ok(()),
        }
    }

    /// Reads whether another workload uses one of the claims that are lost with an object.
    async fn read_users(&mut self, key: &ObjectKey, claims: &[Value]) -> Result<(), Error> {
        let has_data = |claim: &&Value| volume_of(&key_of(&PERSISTENT_VOLUME_CLAIMS, claim), claim).is_some();
        let names = Vec::from_iter(claims.iter().filter(has_data).map(Value::name));
        let is_own = self.is_own;
        let is_leaving = |workload: &ObjectKey| workload == key || is_own(workload);
        if self.rules.reads_neighbours()
            && !names.is_empty()
            && is_mounted(self.client, &key.namespace, &names, &is_leaving).await?
        {
            self.raise(Contents::Managed);
        }
        Ok(())
    }

    /// Reads the data in some namespaces, and their Applications and replications, whose data may be elsewhere.
    async fn read_namespaces(&mut self, names: &[&str]) -> Result<(), Error> {
        let rules = self.rules;
        let resources = data_resources(self.client, rules).await?;
        let is_data = |key: &ObjectKey, object: &Value| rules.is_data(key, object) || has_marked_values(key, object);
        let has_data = |key: &ObjectKey, object: &Value| rules.has_applied_data(key, object);
        for name in names {
            let claims = self.list_claims(name).await?;
            for claim in &claims {
                self.note(&PERSISTENT_VOLUME_CLAIMS, claim, Contents::Unmanaged);
                self.read_volume(claim).await?;
            }
            self.read_creators(name, &claims).await?;
            for resource in &resources {
                self.read_all(resource, name, &is_data).await?;
            }
            self.read_all(&APPLICATIONS, name, &|_, _| true).await?;
            self.read_all(&TENANT_RESOURCES, name, &has_data).await?;
        }
        Ok(())
    }

    async fn read_instances(&mut self, crd: &Value) -> Result<(), Error> {
        let group = crd.str_at(&["spec", "group"]).unwrap_or_default();
        let kind = crd.str_at(&["spec", "names", "kind"]).unwrap_or_default();
        if let Some(resource) = self.client.preferred_resource(group, kind).await? {
            return self.read_all(&resource, "", &|_, _| true).await;
        }
        // A CRD that no longer serves any version can still have stored instances.
        if !crd.at(&["status", "storedVersions"]).and_then(Value::as_array).unwrap_or_default().is_empty() {
            self.raise(Contents::Unmanaged);
        }
        Ok(())
    }

    /// Reads the volume that is reclaimed with a claim. One that no parent manages is the claim's own.
    async fn read_volume(&mut self, claim: &Value) -> Result<(), Error> {
        let key = key_of(&PERSISTENT_VOLUME_CLAIMS, claim);
        let Some(name) = volume_of(&key, claim) else { return Ok(()) };
        let volume = match self.client.api(&PERSISTENT_VOLUMES).find("", name).await {
            Ok(volume) => volume,
            Err(error) => return self.tolerate(Err(error)),
        };
        // Any claim can name any volume.
        let is_bound = |volume: &Value| {
            let field = |name| volume.str_at(&["spec", "claimRef", name]);
            field("namespace") == Some(claim.namespace()) && field("name") == Some(claim.name())
        };
        if let Some(volume) = volume.filter(|volume| is_bound(volume) && is_reclaimed(volume)) {
            self.note(&PERSISTENT_VOLUMES, &volume, Contents::Nothing);
        }
        Ok(())
    }

    /// Reads the claim that is bound to a volume.
    async fn read_claim(&mut self, key: &ObjectKey, volume: &Value) -> Result<(), Error> {
        let Some(ObjectKey { namespace, name, .. }) = claim_of(key, volume) else { return Ok(()) };
        let claim = self.client.api(&PERSISTENT_VOLUME_CLAIMS).find(&namespace, &name).await?;
        let Some(claim) = claim.filter(|claim| !is_deleted(claim)) else { return Ok(()) };
        self.note(&PERSISTENT_VOLUME_CLAIMS, &claim, Contents::Unmanaged);
        self.read_creators(&namespace, &[claim]).await
    }

    /// Reads the StatefulSets that have created some claims. A claim shows neither their marks nor their parents.
    async fn read_creators(&mut self, namespace: &str, claims: &[Value]) -> Result<(), Error> {
        if claims.is_empty() {
            return Ok(());
        }
        let api = self.client.api(&STATEFUL_SETS);
        let note = |set: Value| {
            let volume = Volume::StatefulSet(set.name().into());
            if !claims.iter().any(|claim| volume.includes(claim.name())) {
                return;
            }
            if is_marked(&set) {
                self.raise(Contents::Staying);
            } else if !(self.is_own)(&key_of(&STATEFUL_SETS, &set)) {
                self.note_parents(&set);
            }
        };
        let outcome = for_each_served(&api, namespace, metadata(), note).await;
        self.tolerate(outcome)
    }

    /// Reads whether another parent keeps its data among the contents.
    async fn read_parents(&mut self) -> Result<(), Error> {
        for (namespace, name) in std::mem::take(&mut self.applications) {
            let application = self.client.api(&APPLICATIONS).find(&namespace, &name).await?;
            match application {
                Some(application) if is_marked(&application) => self.raise(Contents::Staying),
                Some(_) => {}
                // It may be in another cluster, and keep its data.
                None => self.raise(Contents::Managed),
            }
        }
        if self.replications.is_empty() {
            return Ok(());
        }
        for resource in [GLOBAL_TENANT_RESOURCES, TENANT_RESOURCES] {
            let api = self.client.api(&resource);
            let note = |parent: Value| {
                let namespace = if resource.namespaced { parent.namespace() } else { "Cluster" };
                let naming = Naming::Replication { namespace: namespace.into(), name: parent.name().into() };
                if is_marked(&parent) && self.replications.contains(hash_in(&naming.manager("", "", 0))) {
                    self.raise(Contents::Staying);
                }
            };
            for_each_served(&api, "", metadata(), note).await?;
        }
        Ok(())
    }

    /// Returns the claims in a namespace that are not being deleted.
    async fn list_claims(&mut self, namespace: &str) -> Result<Vec<Value>, Error> {
        let mut claims = Vec::new();
        let params = ListParams { metadata_only: false, ..metadata() };
        let api = self.client.api(&PERSISTENT_VOLUME_CLAIMS);
        let outcome = for_each_served(&api, namespace, params, |claim| claims.push(claim)).await;
        self.tolerate(outcome)?;
        claims.retain(|claim| !is_deleted(claim));
        Ok(claims)
    }

    /// Reads the objects of one kind that `counts` selects.
    async fn read_all(
        &mut self,
        resource: &Resource,
        namespace: &str,
        counts: &(dyn Fn(&ObjectKey, &Value) -> bool + Sync),
    ) -> Result<(), Error> {
        let api = self.client.api(resource);
        // Only the status of a replication shows whether it has data.
        let params = ListParams { metadata_only: *resource != TENANT_RESOURCES, ..metadata() };
        let note = |object: Value| {
            if counts(&key_of(resource, &object), &object) {
                self.note(resource, &object, Contents::Unmanaged);
            }
        };
        let outcome = for_each_served(&api, namespace, params, note).await;
        // The server checks the permission even for a kind that it does not serve.
        if outcome.as_ref().is_err_and(Error::is_forbidden)
            && self.client.preferred_resource(&resource.group, &resource.kind).await?.is_none()
        {
            return Ok(());
        }
        self.tolerate(outcome)
    }

    /// Classifies one of the contents. It counts as `unmanaged` if it has neither a mark nor a parent.
    fn note(&mut self, resource: &Resource, object: &Value, unmanaged: Contents) {
        let key = key_of(resource, object);
        if is_deleted(object) {
            return;
        }
        if is_marked(object) && !is_parent(&key) {
            self.raise(Contents::Staying);
        } else if (self.is_own)(&key) {
            self.found.own.insert(key);
        } else if object.label(MANAGED_BY).is_some() || application_of(object).is_some() {
            self.raise(Contents::Managed);
            self.note_parents(object);
        } else {
            self.raise(unmanaged);
        }
    }

    fn note_parents(&mut self, object: &Value) {
        if let Some((name, namespace)) = application_of(object).zip(object.label(APPLICATION_NAMESPACE))
            && !name.is_empty()
            && !namespace.is_empty()
        {
            self.applications.insert((namespace.to_owned(), name.to_owned()));
        }
        if object.label(MANAGED_BY).is_some() {
            self.replications.extend(other_replications(object, "").map(|manager| hash_in(manager).to_owned()));
        }
    }

    fn raise(&mut self, contents: Contents) {
        self.found.contents = self.found.contents.max(contents);
    }

    /// Notes that a forbidden request may have hidden data.
    fn tolerate(&mut self, outcome: Result<(), Error>) -> Result<(), Error> {
        match outcome {
            Err(error) if error.is_forbidden() => self.is_incomplete = true,
            outcome => outcome?,
        }
        Ok(())
    }
}

/// Returns the name of the Application that manages an object.
fn application_of(object: &Value) -> Option<&str> {
    // An operator may copy the labels of an Application's object to the objects that it derives from it. A Tenant owns its
    // namespaces, regardless of their creator.
    let owners = object.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
    let is_derived = owners.iter().any(|owner| owner.str_at(&["kind"]) != Some(TENANT.1));
    object.label(APPLICATION_NAME).filter(|_| !is_derived)
}

/// Returns the part of a replication's field manager that identifies the replication.
fn hash_in(manager: &str) -> &str {
    manager.split_once('/').map_or(manager, |(hash, _)| hash)
}

pub(super) fn key_of(resource: &Resource, object: &Value) -> ObjectKey {
    ObjectKey {
        group: resource.group.as_ref().into(),
        kind: resource.kind.as_ref().into(),
        namespace: object.namespace().into(),
        name: object.name().into(),
    }
}

/// Returns the namespaced resources that can have data, other than claims. The data of a StatefulSet is in those.
async fn data_resources(client: &Client, rules: &Rules) -> Result<Vec<Resource>, Error> {
    let mut all = vec![SECRETS, CONFIG_MAPS];
    for listed in &rules.data_kinds {
        let (kind, groups) = match listed.split_once('.') {
            Some((kind, group)) => (kind, vec![group.to_owned()]),
            None => {
                let served = client.get_path("/apis").await?;
                let groups = served.get("groups").and_then(Value::as_array).unwrap_or_default().iter();
                (listed.as_str(), groups.filter_map(|it| it.str_at(&["name"])).chain([""]).map(str::to_owned).collect())
            }
        };
        for group in groups {
            all.extend(client.preferred_resource(&group, kind).await?.filter(|resource| resource.namespaced));
        }
    }
    Ok(all)
}

pub(super) fn metadata() -> ListParams {
    ListParams { metadata_only: true, limit: PAGE, ..ListParams::default() }
}
