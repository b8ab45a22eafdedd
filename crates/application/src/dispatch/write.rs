//! Reads and writes one object of an Application.

use std::borrow::Cow;
use std::time::Duration;

use super::cause::Origin;
use super::{Error, described, drift, dropped, lasting, located, run_once};
use crate::api::kinds::APPLICATIONS;
use crate::api::metadata::Object;
use crate::api::{digest, names};
use crate::merge::placeholders;
use crate::merge::three_way::{self, Access, Change, was_incomplete};
use crate::multicluster::actor::Actor;
use crate::multicluster::{Fleet, Site};
use crate::policy::{Policies, Propagation, Stage};
use crate::tracker::Entry;
use client::{DeleteParams, Patch, PatchParams, WriteParams};
use keeper::guard::delete_if_unchanged;
use keeper::internal::removal;
use keeper::{Cluster, Identity, Kind, Scope};
use object::{Value, map};
use runtime::internal::controller::{WriteError, is_race, retry_on_conflict};
use runtime::status::is_deleted;

pub use crate::api::names::MANAGER;

const DISCOVERY_TIMEOUT: Duration = Duration::from_secs(10);

/// The result of applying an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Applied {
    /// The object is as declared; whether a request was needed for that.
    Done {
        /// Whether something was written.
        written: bool,
    },
    /// There was no such object, and it was made.
    Made,
    /// Another client has deleted it, and a policy prevents its recreation.
    Stale,
}

/// How an object is applied.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Attempt {
    /// Without effect, to see whether it can be.
    Trial,
    /// The object is written.
    Real {
        /// A trial found a moment ago that there is no such object.
        is_new: bool,
    },
}

/// Writes objects for one Application.
#[derive(Clone, Copy)]
pub struct Writer<'a> {
    /// The clusters.
    pub fleet: &'a Fleet,
    /// The Application as `NAMESPACE/NAME`, which is also its name in the keepers.
    pub owner: &'a str,
    /// Its policies.
    pub policies: &'a Policies,
    /// Whether the Application orphans its objects.
    pub orphans: bool,
    /// The identity that writes the objects. With `None`, it is the controller's own.
    pub actor: Option<&'a Actor>,
}

impl Writer<'_> {
    /// Returns a cluster with the identity of the Application.
    ///
    /// # Errors
    ///
    /// Why it cannot be worked with.
    pub fn site(&self, cluster: &str) -> Result<Site, String> {
        self.fleet.site_as(cluster, self.actor)
    }

    /// The entry of a rendered object.
    ///
    /// # Errors
    ///
    /// If it has no identity, its cluster does not serve its kind, or discovery fails.
    pub async fn entry(&self, manifest: Value) -> Result<Entry, String> {
        Ok(self.scoped_entry(manifest).await?)
    }

    /// Returns the entry of a manifest, without a namespace if its kind is cluster-scoped.
    pub(crate) async fn scoped_entry(&self, mut manifest: Value) -> Result<Entry, Error> {
        let nameless = || Error::Invalid("an object has no apiVersion, kind or name".to_owned());
        let entry = Entry::of(&manifest).ok_or_else(nameless)?;
        let cluster = self.site(&entry.cluster).map_err(Error::Cluster)?.cluster;
        let scope =
            cluster.scope(&entry.identity.kind).await.map_err(|error| Error::request(&entry.identity, error))?;
        match scope {
            None => Err(Error::Invalid(format!(
                "no matches for kind {:?} in version {:?}",
                entry.identity.kind.kind,
                entry.identity.kind.api_version()
            ))),
            Some(Scope::Namespaced) => Ok(entry),
            Some(Scope::Cluster) => {
                manifest.remove_at(&["metadata", "namespace"]);
                Entry::of(&manifest).ok_or_else(nameless)
            }
        }
    }

    /// Brings the object of an entry to the `desired` state.
    ///
    /// # Errors
    ///
    /// Why it cannot be; nothing was written then.
    pub async fn apply(
        &self,
        entry: &Entry,
        desired: &Value,
        stage: Stage,
        attempt: Attempt,
    ) -> Result<Applied, String> {
        Ok(self.converge(entry, desired, stage, attempt).await?)
    }

    /// Writes an object unless it is known to be up to date.
    pub(super) async fn converge(
        &self,
        entry: &Entry,
        desired: &Value,
        stage: Stage,
        attempt: Attempt,
    ) -> Result<Applied, Error> {
        let dry_run = attempt == Attempt::Trial;
        let id = &entry.identity;
        let content = digest::of(desired).max(1);
        let Site { cluster, keeper, .. } = self.site(&entry.cluster).map_err(Error::Cluster)?;
        if keeper.is_settled(self.owner, id, content) || self.finished(entry, desired).is_some() {
            return Ok(Applied::Done { written: false });
        }
        if !dry_run && stage == Stage::Keep && keeper.left_alone(id).is_some() {
            return Err(Error::Contested(Box::new(id.clone())));
        }
        let mut applied = Applied::Done { written: false };
        let mut is_copy = false;
        let work = async {
            if let Some(copy) = self.verified_copy(entry, desired, stage) {
                is_copy = true;
                return Ok(Some(copy));
            }
            self.fleet.journal.note_copy(self.owner, entry, None);
            let (now, live) = self.write(cluster.as_ref(), entry, desired, stage, attempt).await?;
            applied = now;
            Ok::<_, Error>(live)
        };
        if dry_run {
            work.await?;
            return Ok(applied);
        }
        let live = keeper.noting(id, work).await?;
        if live.is_some() {
            let is_written = matches!(applied, Applied::Made | Applied::Done { written: true });
            let repaired = stage == Stage::Keep && is_written;
            // An autoscaler can go without a change of its workload, so replicas that were kept have to be compared again.
            // So do fields that were kept for data. The object is therefore recorded with a digest that its manifest does not have.
            let replicas = ["spec", "replicas"];
            let is_scaled =
                desired.at(&replicas).is_some_and(|it| live.as_ref().and_then(|live| live.at(&replicas)) != Some(it));
            let other_digest = (!content).max(1);
            let differs = is_scaled || self.fleet.journal.keeps_data(self.owner, entry);
            keeper.settle(self.owner, id, if differs { other_digest } else { content }, repaired);
            // After an upgrade of the manager, only data is worth a write to a namespace before the next rollout.
            if stage != Stage::Keep || self.is_irreplaceable(entry, desired) {
                Box::pin(self.mark_namespace(entry, desired)).await;
            }
        }
        if stage == Stage::Keep && applied == Applied::Made && self.is_irreplaceable(entry, desired) {
            self.fleet.journal.note_replaced_data(self.owner, located(entry));
        }
        if !is_copy {
            self.fleet.journal.note_copy(self.owner, entry, live);
        }
        Ok(applied)
    }

    /// Reads and writes an object, and retries if another writer came in between.
    async fn write(
        &self,
        cluster: &dyn Cluster,
        entry: &Entry,
        desired: &Value,
        stage: Stage,
        attempt: Attempt,
    ) -> Result<(Applied, Option<Value>), Error> {
        let dry_run = attempt == Attempt::Trial;
        let id = &entry.identity;
        let is_assumed = self.assumes_absent(desired) && attempt != (Attempt::Real { is_new: false });
        retry_on_conflict(|earlier| async move {
            if earlier > 0 || !is_assumed && attempt != (Attempt::Real { is_new: true }) {
                let live = cluster.get(id).await.map_err(|error| Error::request(id, error))?;
                if live.is_none() && !dry_run {
                    Box::pin(self.confirm_wanted(entry)).await?;
                }
                return self.write_over(cluster, entry, live, desired, stage, dry_run).await;
            }
            match self.write_over(cluster, entry, None, desired, stage, dry_run).await {
                // A quota or an allocated address rejects a create before the server finds that the object exists.
                Err(WriteError::Other(error)) if is_assumed && !error.is_transient() => {
                    Err(WriteError::Conflict(error))
                }
                // The object may have been restored already.
                Err(WriteError::Other(
                    error @ (Error::Restoring { .. } | Error::Unrestored { .. } | Error::IncompleteRestore { .. }),
                )) => Err(WriteError::Conflict(error)),
                outcome => outcome,
            }
        })
        .await
    }

    /// Checks without the caches that no command is removing a missing object.
    ///
    /// `app delete --force` and `cluster detach` first mark the Application or the cluster, but the watch of the object can be
    /// faster than theirs. The check must follow the read that has missed the object, so objects cannot share one.
    async fn confirm_wanted(&self, entry: &Entry) -> Result<(), Error> {
        if self.fleet.is_preview() {
            return Ok(());
        }
        let (namespace, name) = self.owner.split_once('/').unwrap_or_default();
        let application = self.fleet.client_as("", None)?.api(&APPLICATIONS).find(namespace, name).await?;
        if application.is_none_or(|application| is_deleted(&application)) {
            return Err(Error::Cluster(format!("Application {} is being deleted", self.owner)));
        }
        match self.fleet.is_attached(&entry.cluster).await? {
            true => Ok(()),
            false => Err(Error::Cluster(format!("cluster {} is being detached", entry.cluster))),
        }
    }

    /// Writes an object over the `live` one that was found.
    async fn write_over(
        &self,
        cluster: &dyn Cluster,
        entry: &Entry,
        live: Option<Value>,
        desired: &Value,
        stage: Stage,
        dry_run: bool,
    ) -> Result<(Applied, Option<Value>), WriteError<Error>> {
        let id = &entry.identity;
        let failed = |error: client::Error| {
            let is_moved = is_race(&error);
            let why = Error::request(id, error);
            if is_moved { WriteError::Conflict(why) } else { WriteError::Other(why) }
        };
        if let Some(live) = live.as_ref().filter(|live| is_deleted(live)) {
            self.observe(entry, live);
            if self.finished(entry, desired).is_some() {
                return Ok((Applied::Done { written: false }, None));
            }
            return Err(Error::Terminating(Box::new(id.clone())).into());
        }
        if self.assume_finished(entry, desired, live.as_ref()) {
            return Ok((Applied::Done { written: false }, None));
        }
        // A waiting step applies its objects again, which is no update.
        let is_applied = live.as_ref().is_some_and(|live| {
            // Nor is the run after a restore, whatever has changed the hash since. KubeVela's trackers have none.
            let is_restored = self.fleet.journal.restored(self.owner, Origin::of(desired).revision).is_some();
            let has_hash = desired.label(names::RENDER_HASH).is_some() && !is_restored;
            let label = if has_hash { names::RENDER_HASH } else { names::APP_REVISION };
            live.label(label).is_some() && live.label(label) == desired.label(label)
        });
        let is_healing = stage == Stage::Keep;
        let stage = if is_applied { Stage::Keep } else { stage };
        let rights = self.policies.rights(desired);
        let access = self
            .access(entry, live.as_ref(), rights, &described(id))
            .inspect_err(|_| self.note_taken(entry, live.as_ref()))?;
        let live = match live {
            Some(live) if stage == Stage::Update && access == Access::Write(None) && !dry_run => {
                Some(self.stop_sharing(cluster, id, live).await.map_err(failed)?)
            }
            live => live,
        };
        let origin = Origin::of(desired);
        let (mut wanted, declared) = match access {
            // No watch tells of what does not carry the labels: it is asked for each time.
            Access::Look => return Ok((Applied::Done { written: false }, None)),
            Access::Join(sharers) => {
                let live = live.unwrap_or_default();
                if live.annotation(names::SHARED_BY) == Some(&sharers) {
                    return Ok((Applied::Done { written: false }, Some(live)));
                }
                let patch = map! { "metadata" => map! {
                    "resourceVersion" => live.resource_version(),
                    "annotations" => map! { names::SHARED_BY => sharers },
                } };
                let written =
                    cluster.patch(id, &Patch::Merge(patch.into()), &patching(dry_run)).await.map_err(failed)?;
                // The first Application may hold the object for deletion, and does not watch it then.
                if let Some((queue, first)) =
                    self.fleet.listener.get().zip(three_way::owner_of(&live)).filter(|_| !dry_run)
                {
                    queue(&first);
                }
                return Ok((Applied::Done { written: true }, Some(written)));
            }
            Access::Write(sharers) => {
                let Some(mut wanted) = self.policies.once(desired, live.as_ref(), stage).map_err(Error::Denied)? else {
                    return Ok((Applied::Stale, None));
                };
                if live.as_ref() == Some(&*wanted) || is_applied && self.policies.apply_once {
                    return Ok((Applied::Done { written: false }, live));
                }
                if stage == Stage::Keep && !is_applied && (live.is_none() || id.kind.kind == "Secret") {
                    self.check_restorable(id).await?;
                }
                lasting::keep_live_values(*self, entry, (stage, origin), live.as_ref(), &mut wanted).await?;
                placeholders::fill(&mut wanted, live.as_ref());
                let mut declared = Cow::Borrowed(desired);
                if let Some(sharers) = sharers {
                    for object in [&mut wanted, &mut declared] {
                        object.to_mut().set_at(&["metadata", "annotations", names::SHARED_BY], sharers.as_str().into());
                    }
                }
                (wanted, declared)
            }
        };
        let change = lasting::change(*self, entry, origin, live.as_ref(), &mut wanted, &declared).await?;
        if live.as_ref().and_then(three_way::owner_of).is_none_or(|owner| owner != self.owner) {
            Box::pin(self.check_tenant(&entry.cluster, &id.namespace, located(entry))).await?;
        }
        let is_made = matches!(change, Change::Create(_));
        let params = WriteParams { field_manager: MANAGER.into(), dry_run, ..WriteParams::default() };
        let written = match change {
            Change::None => return Ok((Applied::Done { written: false }, live)),
            Change::Create(mut object) => {
                Box::pin(self.await_restore(entry, desired)).await?;
                run_once::hold(&mut object);
                cluster.create(id, &object, &params).await
            }
            Change::Patch(patch) => match cluster.patch(id, &patch, &patching(dry_run)).await {
                // The watch would take that edit for a part of this write, so nothing would correct it.
                Ok(result) if !dry_run && was_incomplete(&patch, &result, &wanted, &declared) => {
                    Err(object::Status::new(409, "Conflict", "the object was edited while it was patched").into())
                }
                result => result,
            },
            Change::Replace(object) => cluster.replace(id, &object, &params).await,
            Change::Recreate(mut object) => {
                let old = live.clone().unwrap_or_default();
                let clearance = Box::pin(self.clear_recreation(entry, &old, &object, origin)).await?;
                // The old object is only deleted if its replacement is valid. It still holds its name, address and quota.
                match cluster.create(id, &object, &WriteParams { dry_run: true, ..params.clone() }).await {
                    Err(error) if !is_in_use(&error) => return Err(failed(error)),
                    _ if dry_run => return Ok((Applied::Done { written: true }, live)),
                    _ => {}
                }
                let old = self.release(entry, &old).await?.unwrap_or(old);
                let deletion = exactly(&old, Some(Propagation::Cascading));
                removal::delete(cluster, id, old.uid(), clearance, deletion).await.map_err(failed)?;
                run_once::hold(&mut object);
                cluster.create(id, &object, &params).await
            }
        };
        if !is_made && written.as_ref().is_err_and(client::Error::is_invalid) {
            self.fleet.releases.note_rejection(self.owner, entry.key());
        }
        let written = written.map_err(failed)?;
        let version = written.resource_version();
        let is_changed = dry_run || live.as_ref().is_none_or(|live| live.resource_version() != version);
        if stage == Stage::Keep
            && !dry_run
            && let Some(drift) = drift::describe(&described(id), live.as_ref(), &written)
        {
            self.fleet.journal.note_drift(self.owner, drift);
        }
        let applied = if is_made { Applied::Made } else { Applied::Done { written: is_changed } };
        match dropped::first(&wanted, &written).filter(|_| !dry_run) {
            Some(field) if is_healing => Err(Error::Dropped { object: Box::new(id.clone()), field }.into()),
            // The object is not settled, so healing reports the field, and applies it once the CRD has it.
            Some(_) => Ok((applied, None)),
            None => Ok((applied, Some(written))),
        }
    }

    /// Removes the annotation that lets other Applications join, unless one already has. Returns the live object.
    async fn stop_sharing(&self, cluster: &dyn Cluster, id: &Identity, live: Value) -> client::Result<Value> {
        if live.annotation(names::SHARED_BY) != Some(self.owner) {
            return Ok(live);
        }
        let patch = map! { "metadata" => map! {
            "resourceVersion" => live.resource_version(),
            "annotations" => map! { names::SHARED_BY => Value::Null },
        } };
        cluster.patch(id, &Patch::Merge(patch.into()), &patching(false)).await
    }

    /// Returns the live object of an entry, if the Application owns or shares it.
    ///
    /// # Errors
    ///
    /// If it cannot be known.
    pub async fn owned(&self, entry: &Entry) -> Result<Option<Value>, String> {
        let cluster = self.cleanup_cluster(&entry.cluster)?;
        let failed = |error| Error::request(&entry.identity, error);
        let get = async |id: Identity| match cluster.scope(&id.kind).await? {
            Some(_) => cluster.get(&id).await,
            None => Ok(None),
        };
        let mut live = get(entry.identity.clone()).await.map_err(failed)?;
        if live.is_none() {
            // The recorded version may no longer be served, while the object still exists.
            for kind in self.other_versions(entry).await? {
                if live.is_none() {
                    live = get(Identity { kind, ..entry.identity.clone() }).await.map_err(failed)?;
                }
            }
        }
        Ok(live.filter(|live| !self.is_off_limits(live) && !self.is_of_namesake(entry, live)).filter(|live| {
            three_way::owner_of(live).is_some_and(|owner| owner == self.owner)
                || live.annotation(names::SHARED_BY).is_some_and(|all| all.split(',').any(|one| one == self.owner))
        }))
    }

    /// Returns the kind of an entry in the other served versions of its API group.
    async fn other_versions(&self, entry: &Entry) -> Result<Vec<Kind>, Error> {
        let own = &entry.identity.kind;
        if own.group.is_empty() {
            return Ok(Vec::new());
        }
        let (client, path) = (self.fleet.client_as(&entry.cluster, None), format!("/apis/{}", own.group));
        let group = tokio::time::timeout(DISCOVERY_TIMEOUT, client.map_err(Error::Cluster)?.get_path(&path)).await;
        let group = match group.unwrap_or_else(|_| Err(client::Error::Transport("discovery timed out".to_owned()))) {
            Err(error) if error.is_not_found() => return Ok(Vec::new()),
            group => group.map_err(|error| Error::request(&entry.identity, error))?,
        };
        let versions = crate::api::spec::list(&group, &["versions"]).iter().filter_map(|it| it.str_at(&["version"]));
        Ok(versions.filter(|it| *it != own.version).map(|it| Kind { version: it.into(), ..own.clone() }).collect())
    }
}

/// Returns whether a create failed only because the object that it replaces still exists.
fn is_in_use(error: &client::Error) -> bool {
    error.is_already_exists()
        || ["already allocated", "exceeded quota"].iter().any(|text| error.to_string().contains(text))
}

pub(super) fn exactly(live: &Value, propagation: Option<Propagation>) -> DeleteParams {
    DeleteParams {
        propagation: (propagation == Some(Propagation::Cascading)).then_some(client::Propagation::Background),
        ..delete_if_unchanged(live.uid(), live.resource_version())
    }
}

pub(crate) fn patching(dry_run: bool) -> PatchParams {
    PatchParams { field_manager: MANAGER.into(), dry_run, ..PatchParams::default() }
}
