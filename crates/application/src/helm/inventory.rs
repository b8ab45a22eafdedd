//! Keeps the objects of one release in the Application's trackers.
//!
//! The entries that are made here have no manifest and no component, so they are neither healed nor assessed. Dispatching
//! the component replaces those of the objects that it outputs.

use std::collections::HashSet;

use client::resources::{PERSISTENT_VOLUME_CLAIMS, SECRETS, STATEFUL_SETS};
use client::{Client, DeleteParams, ListParams, Patch, PatchParams};
use keeper::internal::prune::{Guard, Rules, has_claims};
use keeper::internal::removal::{self, Cause, Clearance, Contents, Facts, Inspection, Verdict, links};
use keeper::{Cluster, Identity, ObjectKey, Scope};
use object::{Map, Value, map};
use tokio::sync::Mutex;

use super::error::Result;
use super::plan::History;
use super::record::{Record, parse_name, secret_name};
use super::tracked::Target;
use crate::api::metadata::Object;
use crate::api::names;
use crate::dispatch::record::{Slot, update};
use crate::dispatch::write::Writer;
use crate::dispatch::{self, Dispatcher, described};

use crate::merge::three_way::{self, Access, Rights, owner_of};
use crate::policy::{Collect, is_kept_by_helm};
use crate::tracker::{Entry, Owner, ResourceKey, Tracker, Trackers};

/// Access to a release with the Application's identity.
#[derive(Clone)]
pub(super) struct Inventory<'a, 'b, 'c> {
    pub writer: Writer<'a>,
    pub dispatcher: &'a Mutex<&'b mut Dispatcher<'c>>,
    /// A client of the release's cluster.
    pub client: Client,
    pub target: Target,
    /// The component that deploys the release; `None` while it is uninstalled.
    pub component: Option<&'a str>,
    /// Whether the release is being adopted. Until that has succeeded, deleting the Application leaves it in place.
    pub is_adoption: bool,
}

/// What an object is to its release.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    /// It is in the manifest.
    Member,
    /// A Secret with a revision.
    Record,
    Hook,
    /// The namespace, or a CRD from the chart's `crds` directory. Helm never deletes these, and others may use them.
    Prerequisite,
}

/// Returns whether a hook is a run or is meant to be deleted after one. As in Helm, other hooks outlive their release.
fn is_transient(hook: &Value) -> bool {
    is_run(hook) || hook.annotation("helm.sh/hook-delete-policy").is_some_and(|it| it.contains("hook-succeeded"))
}

/// Returns whether Helm waits for a hook to complete.
pub(super) fn is_run(hook: &Value) -> bool {
    matches!(hook.kind(), "Job" | "Pod")
}

impl Inventory<'_, '_, '_> {
    pub fn role(&self, object: &Value) -> Role {
        if object.annotation("helm.sh/hook").is_some() {
            Role::Hook
        } else if Identity::of(object).is_some_and(|id| self.target.is_record(&id)) {
            Role::Record
        } else if self.target.is_member(object) {
            Role::Member
        } else {
            Role::Prerequisite
        }
    }

    pub fn owns(&self, object: &Value) -> bool {
        owner_of(object).is_some_and(|owner| owner == self.writer.owner)
    }

    /// Adds the Application's ownership metadata to an object or a patch.
    pub fn mark(&self, object: &mut Value) {
        let (namespace, name) = self.writer.owner.split_once('/').unwrap_or_default();
        object.set_at(&["metadata", "annotations", names::PRODUCER], names::HELM_PRODUCER.into());
        let labels = object.object_entry("metadata").object_entry("labels");
        labels.insert(names::APP_NAMESPACE, namespace);
        labels.insert(names::APP_NAME, name);
        if let Some(component) = self.component {
            labels.insert(names::COMPONENT, component);
        }
    }

    /// Checks that no other Application, policy or restriction forbids writing an object.
    pub fn check_access(&self, object: &Value) -> Result<()> {
        let entry = self.entry(object)?;
        let id = &entry.identity;
        self.writer.check_restrictions(id)?;
        let rights = Rights { take_over: true, ..self.writer.policies.rights(object) };
        match self.writer.access(&entry, Some(object), rights, &described(id))? {
            Access::Write(_) => Ok(()),
            _ => Err(format!("Helm cannot write {}, because it is read-only or shared", described(id)).into()),
        }
    }

    /// Checks that a live object may enter the trackers, from which it would be deleted with the release.
    pub async fn check_adoption(&self, live: &Value) -> Result<()> {
        let entry = self.entry(live)?;
        let is_known =
            self.role(live) == Role::Prerequisite || is_tracked(&self.dispatcher.lock().await.trackers, &entry);
        if is_known || self.writer.may_delete(&entry).await? {
            return Ok(());
        }
        Err(format!(
            "the release cannot adopt {}, because the Application may not delete it",
            described(&entry.identity)
        )
        .into())
    }

    /// Checks that an object of the release exists, or that no backup is expected to bring it.
    pub async fn await_restore(&self, object: &Value) -> Result<()> {
        let is_lasting = self.role(object) != Role::Hook || !is_transient(object);
        let Some(mut entry) = self.entry(object).ok().filter(|_| is_lasting) else { return Ok(()) };
        let wait = match Box::pin(self.writer.await_restore(&entry, object)).await {
            Ok(()) => return Ok(()),
            // Helm may create the namespace.
            Err(dispatch::Error::Request { source, .. }) if source.is_not_found() => return Ok(()),
            Err(wait) => wait,
        };
        let cluster = self.cluster()?;
        if cluster.scope(&entry.identity.kind).await? == Some(Scope::Cluster) {
            entry.identity.namespace.clear();
        }
        if cluster.get(&entry.identity).await?.is_some() { Ok(()) } else { Err(wait.into()) }
    }

    /// Returns the entry of an object as the cluster has returned it.
    pub fn entry(&self, object: &Value) -> Result<Entry> {
        let identity = Identity::of(object).ok_or("an object has no apiVersion, kind or name")?;
        let skip_gc = match self.role(object) {
            Role::Prerequisite => true,
            Role::Hook => Rules::default().is_data(&identity.object(), object) || !is_transient(object),
            Role::Member => self.is_adoption || !self.owns(object),
            Role::Record => self.is_adoption,
        };
        let (cluster, from_trait) = (self.target.cluster.clone(), self.target.marker().into());
        Ok(Entry { identity, cluster, from_trait, skip_gc, ..Entry::default() })
    }

    /// Records objects that are about to be written. Hooks and prerequisites outlive a version, and go to the root tracker.
    ///
    /// An earlier manifest of such an object is no longer healed. That would undo a failed upgrade, which only `atomic` may.
    pub async fn record(&self, objects: &[Value]) -> Result<()> {
        let mut dispatcher = self.dispatcher.lock().await;
        let (mut current, mut root) = (Vec::new(), Vec::new());
        for object in objects {
            let (entry, trackers) = (self.entry(object)?, &dispatcher.trackers);
            let is_versioned = matches!(self.role(object), Role::Member | Role::Record);
            let (known, added) = match find(&trackers.root, &entry) {
                _ if is_versioned && self.component.is_none() => continue,
                known if is_versioned && (known.is_none() || is_held(trackers, &entry)) => {
                    (find(&trackers.current, &entry), &mut current)
                }
                known => (known, &mut root),
            };
            if known.is_none_or(|known| is_versioned && known.raw.is_some()) {
                // The adoption of an object may have failed in an earlier version.
                let earlier = find(trackers.history.iter().filter(|it| is_active(it)), &entry);
                let is_borrowed = earlier.is_some_and(|it| it.skip_gc && it.from_trait == entry.from_trait);
                let skip_gc = entry.skip_gc || is_borrowed || known.is_some_and(|known| known.skip_gc);
                added.push(Entry { skip_gc, ..entry });
            }
        }
        if !root.is_empty() {
            open_root(&mut dispatcher.trackers);
            dispatcher.update(Slot::Root, |tracker| tracker.record(root)).await?;
        }
        if !current.is_empty() {
            dispatcher.update(Slot::Current, |tracker| tracker.record(current)).await?;
        }
        Ok(())
    }

    /// Returns whether the Jobs of the release have to show a result.
    pub fn proves_jobs(&self) -> bool {
        self.writer.fleet.releases.terms(self.writer.owner).is_some_and(|terms| terms.needs_health)
    }

    /// Lets the previous version heal its objects again, if Helm has rolled back to the revision that it dispatched.
    pub async fn resume_healing(&self, before: &History) -> Result<()> {
        let Some(restored) = before.secrets.iter().rfind(|it| it.label("status") == Some("deployed")) else {
            return Ok(());
        };
        let restored = self.entry(restored)?;
        let mut dispatcher = self.dispatcher.lock().await;
        let previous = dispatcher.trackers.history.iter().filter(|it| is_active(it));
        let previous = previous.filter(|it| find([*it], &restored).is_some_and(|entry| entry.raw.is_some()));
        let is_member = |entry: &&Entry| {
            entry.cluster == self.target.cluster && entry.raw.as_ref().is_some_and(|raw| self.target.is_member(raw))
        };
        let keys = previous.flat_map(|tracker| &tracker.entries).filter(is_member).map(Entry::key).collect();
        Ok(dispatcher.forget(Slot::Current, &keys).await?)
    }

    /// Returns whether deleting an object may destroy data. A Secret that a version has deployed may, even if it becomes a hook.
    pub async fn is_data(&self, live: &Value, guard: &Guard) -> Result<bool> {
        let entry = self.entry(live)?;
        let known = self.writer.known_facts(&entry, live, &guard.rules);
        if entry.identity.kind.kind == "Secret" && self.role(live) != Role::Record {
            let trackers = &self.dispatcher.lock().await.trackers;
            let was_deployed = find(trackers.history.iter().filter(|it| is_active(it)), &entry).is_some();
            if was_deployed || self.writer.policies.collects(live) == Collect::Never {
                return Ok(true);
            }
        }
        Ok(known.is_marked || self.writer.add_dependents(known, &entry, live, &guard.rules).await?.bears_data())
    }

    /// Returns whether a new StatefulSet would delete claims with it that exist already.
    pub async fn takes_over_claims(&self, object: &Value, guard: &Guard) -> Result<bool> {
        let key = self.entry(object)?.identity.object();
        if !has_claims(&key, object) || !guard.rules.is_data(&key, object) {
            return Ok(false);
        }
        let client = self.writer.fleet.client_as(&self.target.cluster, None)?;
        Ok(!links::remaining(&client, &key.namespace, links::provided(&key, object)).await?.is_empty())
    }

    /// Returns whether a failed operation may delete data that it has `created`. Others may have put their own into it since.
    pub async fn may_undo_creation(&self, live: &Value, created: &HashSet<ResourceKey>, guard: &Guard) -> Result<bool> {
        let entry = self.entry(live)?;
        let ResourceKey { cluster, object: key } = entry.key();
        let client = self.writer.fleet.client_as(&cluster, None)?;
        let is_own =
            |object: &ObjectKey| created.contains(&ResourceKey { cluster: cluster.clone(), object: object.clone() });
        let Inspection { mut contents, own, .. } =
            removal::inspect(&client, &key, live, &guard.rules, &is_own, false).await?;
        let is_claim = |inner: &ObjectKey| removal::is_container(&key) && inner.kind == PERSISTENT_VOLUME_CLAIMS.kind;
        for object in own.into_iter().filter(is_claim) {
            if !Box::pin(self.loses_volume(&ResourceKey { cluster: cluster.clone(), object }, created, guard)).await? {
                contents = Contents::Staying;
            }
        }
        let known = self.writer.known_facts(&entry, live, &guard.rules);
        let facts = Facts { contents, is_kept: known.is_kept || is_kept_by_helm(live), ..known };
        Ok(removal::decide(&facts, guard).is_deletion())
    }

    /// Returns whether a failed operation deletes a claim or a StatefulSet that it has `created`, or has done so.
    pub async fn loses_volume(&self, key: &ResourceKey, created: &HashSet<ResourceKey>, guard: &Guard) -> Result<bool> {
        let resource = if key.object.group.is_empty() { PERSISTENT_VOLUME_CLAIMS } else { STATEFUL_SETS };
        match self.client.api(&resource).find(&key.object.namespace, &key.object.name).await? {
            Some(live) if !runtime::status::is_deleted(&live) => self.may_undo_creation(&live, created, guard).await,
            _ => Ok(true),
        }
    }

    /// Returns the permission to delete an object that has left the manifest, if garbage collection would delete it
    /// whatever else has left. A Secret stays while its component has a held object, so that is not known yet. Only
    /// garbage collection links the Secrets of a workload with its claims.
    pub async fn clear(&self, live: &Value, guard: &Guard) -> Result<Option<Clearance>> {
        let (policies, entry) = (self.writer.policies, self.entry(live)?);
        let is_garbage = self.component.is_some()
            && entry.identity.kind.kind != "Secret"
            && !(guard.rules.reads_neighbours() && links::is_consumer(&entry.identity.object(), live))
            && !policies.collect.keep_legacy
            && policies.collects(live) == Collect::OnUpdate
            && self.owns(live)
            && live.annotation(names::SHARED_BY).is_none()
            && self.check_access(live).is_ok()
            && {
                let trackers = &self.dispatcher.lock().await.trackers;
                is_tracked(trackers, &entry) && find(&trackers.root, &entry).is_none()
            };
        if !is_garbage {
            return Ok(None);
        }
        let facts = self.writer.facts(&entry, live, &guard.rules).await?;
        let worst = Facts { cause: Cause::Unexplained, is_over_limit: guard.has_limits(), ..facts };
        Ok(match removal::decide(&worst, guard) {
            Verdict::Delete(clearance) => Some(clearance),
            _ => None,
        })
    }

    /// Removes the manifest of an object from every version, so that none creates it again.
    pub async fn stop_healing(&self, key: &ResourceKey) -> Result<()> {
        let withdraw = |tracker: &mut Tracker| self.target.withdraw(tracker, |entry| entry.key() == *key);
        let mut dispatcher = self.dispatcher.lock().await;
        let api = dispatcher.api();
        for tracker in dispatcher.trackers.history.iter_mut().filter(|it| is_active(it)) {
            update(&api, tracker, withdraw).await?;
        }
        Ok(dispatcher.update(Slot::Current, withdraw).await?)
    }

    /// Returns whether any object exists that a revision of the release has written.
    pub async fn has_objects(&self, latest: &Record) -> Result<bool> {
        let mut identities: Vec<Identity> = latest.objects()?.iter().filter_map(Identity::of).collect();
        {
            let trackers = &self.dispatcher.lock().await.trackers;
            let entries = trackers.history.iter().chain(&trackers.current).flat_map(|tracker| &tracker.entries);
            identities.extend(entries.filter(|it| self.target.has_entry(it)).map(|it| it.identity.clone()));
        }
        let cluster = self.cluster()?;
        for mut id in identities {
            match cluster.scope(&id.kind).await? {
                None => continue,
                Some(Scope::Cluster) => id.namespace.clear(),
                Some(Scope::Namespaced) => {}
            }
            if cluster.get(&id).await?.is_some_and(|live| self.role(&live) == Role::Member) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Restores Helm's labels on the revisions whose labels release 0.3.0 has replaced with those of the Application.
    pub async fn repair_labels(&self) -> Result<()> {
        let damaged: Vec<String> = {
            let trackers = &self.dispatcher.lock().await.trackers;
            let entries = trackers.iter().filter(|it| is_active(it)).flat_map(|tracker| &tracker.entries);
            let records = entries.filter(|it| it.cluster == self.target.cluster && self.target.is_record(&it.identity));
            let records = records.filter_map(|entry| Record::read(entry.raw.clone()?));
            records.filter(|record| !record.has_labels()).map(|record| record.secret.name().to_owned()).collect()
        };
        let api = self.client.api(&SECRETS);
        for name in damaged {
            let found = api.find(&self.target.namespace, &name).await?.filter(|live| self.owns(live));
            let Some(record) = found.and_then(Record::read) else { continue };
            let patch = Patch::Merge(map! { "metadata" => map! { "labels" => record.labels() } }.into());
            api.patch(&self.target.namespace, &name, &patch, &PatchParams::default()).await?;
            self.stop_healing(&self.entry(&record.secret)?.key()).await?;
        }
        Ok(())
    }

    /// Returns a revision, if it exists and can be read.
    pub async fn revision(&self, number: u64) -> Result<Option<Record>> {
        let name = secret_name(&self.target.name, number);
        let found = self.client.api(&SECRETS).find(&self.target.namespace, &name).await?;
        Ok(runtime::runner::compute(|| found.and_then(Record::read)))
    }

    /// Adopts the ConfigMap that an orphaned Application has left with the release.
    pub async fn adopt_summary(&self) -> Result<()> {
        let is_leftover = |live: &Value| {
            owner_of(live).is_none()
                && live.annotation("helm.oam.dev/chart").is_some()
                && live.str_at(&["data", "releaseName"]) == Some(&self.target.name)
        };
        let found = self.cluster()?.get(&self.target.summary()).await.or_else(|error| match error.is_forbidden() {
            true => Ok(None),
            false => Err(error),
        })?;
        self.adopt(found.filter(is_leftover).as_slice()).await
    }

    pub async fn forget_hook(&self, key: ResourceKey) -> Result<()> {
        Ok(self.dispatcher.lock().await.forget(Slot::Root, &HashSet::from([key])).await?)
    }

    /// Records and labels live objects of the release.
    pub async fn adopt(&self, objects: &[Value]) -> Result<()> {
        if self.component.is_none() {
            return Ok(());
        }
        let mut new = Vec::new();
        for live in objects {
            let entry = self.entry(live)?;
            if !self.owns(live) || !is_tracked(&self.dispatcher.lock().await.trackers, &entry) {
                self.check_access(live)?;
                self.check_adoption(live).await?;
                self.label(live, true).await?;
                new.push(live.clone());
            }
        }
        self.record(&new).await?;
        for live in &new {
            self.label(live, false).await?;
        }
        Ok(())
    }

    /// Marks a live object as the Application's, and no longer as that of a tool which would prune it.
    pub async fn label(&self, live: &Value, dry_run: bool) -> Result<()> {
        let (id, mut patch) = (self.entry(live)?.identity, Value::from(Map::new()));
        self.mark(&mut patch);
        for (path, value) in three_way::adoption(live, &patch) {
            patch.set_at(&path, value.into());
        }
        patch.set_at(&["metadata", "uid"], live.uid().into());
        let params = PatchParams { field_manager: names::MANAGER.into(), dry_run, ..PatchParams::default() };
        let patched = self.cluster()?.patch(&id, &Patch::Merge(patch), &params).await;
        Ok(patched.map(drop).map_err(|error| dispatch::Error::request(&id, error))?)
    }

    /// Deletes exactly the object that was read.
    pub async fn delete(&self, live: &Value, clearance: Clearance) -> Result<()> {
        let (cluster, id) = (self.cluster()?, self.entry(live)?.identity);
        removal::delete(&*cluster, &id, live.uid(), clearance, DeleteParams::background()).await?;
        Ok(())
    }

    pub fn cluster(&self) -> Result<std::sync::Arc<dyn Cluster>> {
        Ok(self.writer.site(&self.target.cluster)?.cluster)
    }

    pub async fn history(&self) -> Result<History> {
        history(&self.client, &self.target).await
    }

    /// Makes the current version list exactly the Secrets and the `manifests` of a deployed release.
    pub async fn settle(&self, history: &History, manifests: &[Value]) -> Result<()> {
        let (mut live, mut wanted) = (history.secrets.clone(), HashSet::new());
        for manifest in manifests {
            let mut manifest = manifest.clone();
            manifest.set_at(&["metadata", "labels", names::CLUSTER], self.target.cluster.clone().into());
            let entry = self.writer.entry(manifest).await?;
            let found = self.cluster()?.get(&entry.identity).await?;
            live.extend(found.filter(|live| self.role(live) == Role::Member));
            wanted.insert(entry.key());
        }
        self.adopt(&live).await?;
        let entries = live.iter().map(|live| self.entry(live)).collect::<Result<Vec<_>>>()?;
        wanted.extend(entries.iter().map(Entry::key));
        let latest = history.latest.as_ref().map_or("", |latest| latest.secret.name());

        let mut dispatcher = self.dispatcher.lock().await;
        let trackers @ Trackers { current, root, .. } = &dispatcher.trackers;
        let is_missing =
            |it: &Entry| find(current, it).is_none() && (find(root, it).is_none() || is_held(trackers, it));
        let missing: Vec<Entry> = entries.into_iter().filter(is_missing).collect();
        let update = |tracker: &mut Tracker| {
            tracker.record(missing)
                | self.target.complete_adoption(tracker)
                | self.target.retire_members(tracker, &wanted)
                | self.target.retire_records(tracker, latest, &wanted)
        };
        dispatcher.update(Slot::Current, update).await?;
        if dispatcher.trackers.root.is_some() {
            dispatcher.update(Slot::Root, |root| self.target.retire_records(root, latest, &wanted)).await?;
        }
        Ok(())
    }
}

/// Reads the stored state of a release.
pub(super) async fn history(client: &Client, target: &Target) -> Result<History> {
    let (api, Target { namespace, name, .. }) = (client.api(&SECRETS), target);
    let label_selector = format!("owner=helm,name={name}");
    let params = ListParams { label_selector, metadata_only: true, ..ListParams::default() };
    let mut secrets = api.list(namespace, &params).await?.items;
    secrets.retain(|secret| parse_name(secret.name()).is_some_and(|(release, _)| release == name));
    secrets.sort_by_key(|secret| parse_name(secret.name()).map(|(_, revision)| revision));
    for secret in &mut secrets {
        secret.set_at(&["apiVersion"], "v1".into());
        secret.set_at(&["kind"], "Secret".into());
    }
    let mut latest = None;
    for secret in secrets.iter().rev() {
        if latest.is_none() {
            let found = api.find(namespace, secret.name()).await?;
            latest = runtime::runner::compute(|| found.and_then(Record::read));
        }
    }
    Ok(History { secrets, latest })
}

pub(super) fn find<'a>(trackers: impl IntoIterator<Item = &'a Tracker>, entry: &Entry) -> Option<&'a Entry> {
    let mut entries = trackers.into_iter().flat_map(|tracker| &tracker.entries);
    entries.find(|it| !it.deleted && it.identity.name == entry.identity.name && it.key() == entry.key())
}

/// Returns whether a tracker that is in effect lists an object.
pub(super) fn is_tracked(trackers: &Trackers, entry: &Entry) -> bool {
    find(trackers.iter().filter(|it| is_active(it)), entry).is_some()
}

/// Returns whether the guard holds an object. That ends when the current version lists it again.
pub(super) fn is_held(trackers: &Trackers, entry: &Entry) -> bool {
    trackers.root.as_ref().is_some_and(|root| root.holds().contains_key(&entry.key()))
}

pub(super) fn is_active(tracker: &Tracker) -> bool {
    !tracker.is_archived() && !tracker.is_deleting()
}

/// Prepares a root tracker for an Application that has none, outside of its workflow.
pub(super) fn open_root(trackers: &mut Trackers) {
    let other = trackers.iter().next().filter(|_| trackers.root.is_none());
    let root = other.map(|other| {
        let [namespace, name, uid] = [names::APP_NAMESPACE, names::APP_NAME, names::APP_UID].map(|it| other.label(it));
        Tracker::root(Owner { namespace, name, uid }, other.compression)
    });
    trackers.root = trackers.root.take().or(root);
}
