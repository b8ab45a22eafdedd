//! Binds a retained volume to a claim again, with the permissions of the user. It needs no running manager.
//!
//! The volume is reserved for the claim's name first. It then gets that claim whether this code or a controller creates it,
//! and an interrupted restore can be repeated.

mod plan;

pub use plan::Refusal;

use super::manifest::Manifest;
use super::record::Record;
use super::secrets::{self, SecretError};
use super::volume::{Binding, ClaimRef, Volume, volume_name};
use client::resources::{NAMESPACES, PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, PODS};
use client::{Api, Client, DeleteParams, ListParams, Patch, PatchParams};
use object::names::dns1123_subdomain;
use object::{Value, map};
use plan::{Destination, Plan, check_namespace, plan};
use runtime::internal::controller::{Handle, Live};
use runtime::internal::for_each_listed;
use std::time::Duration;
use tenancy::index::TENANT_LABEL;
use tokio::time::{Instant, Interval, MissedTickBehavior};

const POLL_PERIOD: Duration = Duration::from_millis(250);
/// The annotation of a claim that was reconnected. Writing it makes the volume binder look at a lost claim again.
const RECONNECTED: &str = "retention.stanchion.dev/reconnected-at";

/// The volume to restore, and its destination.
#[derive(Clone, Debug)]
pub struct Request {
    /// The name of the PersistentVolume.
    pub volume: String,
    /// The namespace of the claim, if it differs from the recorded one.
    pub namespace: Option<String>,
    /// The name of the claim, if it differs from the recorded one.
    pub claim: Option<String>,
    /// Whether a claim of that name that has another volume may be deleted, together with the Pods that use it.
    pub replace: bool,
    /// Whether a missing claim is left for its controller to create.
    pub reserve_only: bool,
    /// The longest time to wait for the cluster.
    pub timeout: Duration,
    /// Whether the Secrets return too.
    pub secrets: Secrets,
}

/// The treatment of the Secrets that were retained with a volume.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Secrets {
    /// They are created before the claim, so that its Pods find them.
    Included,
    /// They are not created.
    Skipped,
    /// They are created, and the volume stays as it is. It may be bound.
    Only,
}

/// The result of a restore, with the `NAMESPACE/NAME` of the claim.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome {
    /// The volume is bound to the claim.
    Bound(String),
    /// The claim will get the volume when it is created.
    Reserved(String),
    /// Only Secrets were restored.
    Unchanged,
}

/// Why a volume is not bound.
#[derive(Debug, thiserror::Error)]
pub enum RestoreError {
    /// The restore has not begun.
    #[error(transparent)]
    Refused(#[from] Refusal),
    /// A request failed.
    #[error(transparent)]
    Request(#[from] client::Error),
    /// The Secrets cannot be restored. The volume has not been changed.
    #[error("{0}; --skip-secrets restores only the volume")]
    Secrets(#[from] SecretError),
    /// The server does not allow the deletion of the claim that is in the way.
    #[error("the existing claim cannot be deleted: {0}; lift its protection, or select another name with --claim")]
    Protected(#[source] client::Error),
    /// The claim was bound to another volume.
    #[error(
        "the claim was bound to {0} instead; check that it requests no more than the volume offers, and run the command again with --replace"
    )]
    Overtaken(String),
    /// The cluster has not done its part in time.
    #[error("timed out waiting until {0}; the volume stays reserved for the claim, and you can run the command again")]
    Timeout(&'static str),
}

/// Restores a volume, and returns once it is bound or reserved. `report` receives a line for each Secret, and for each
/// object that is deleted.
///
/// # Errors
///
/// See [`RestoreError`]. No error puts a volume at risk.
pub async fn restore(
    client: &Client,
    request: &Request,
    mut report: impl FnMut(&str),
) -> Result<Outcome, RestoreError> {
    let volumes = client.api(&PERSISTENT_VOLUMES);
    let claims = client.api(&PERSISTENT_VOLUME_CLAIMS);
    let names = [Some(&request.volume), request.namespace.as_ref(), request.claim.as_ref()];
    if let Some(name) = names.into_iter().flatten().find(|name| !dns1123_subdomain(name).is_empty()) {
        return Err(Refusal::InvalidName(name.clone()).into());
    }

    let object = volumes.get("", &request.volume).await?;
    let referenced = match ClaimRef::of(&object) {
        Some(claim) => Live::read(&claims, claim.namespace, claim.name).await?,
        None => None,
    };
    let volume = Volume::read(&object, referenced.as_deref(), None)
        .map_err(|invalid| Refusal::InvalidRecord(invalid.to_string()))?;
    let record = volume.record.as_ref().ok_or(Refusal::NotRetained)?;
    let namespace_name = request.namespace.as_deref().unwrap_or(record.claim.namespace());
    let claim_name = request.claim.as_deref().unwrap_or(record.claim.name());
    let manifest = record.claim.renamed(namespace_name, claim_name);

    let namespace = Live::read(&client.api(&NAMESPACES), "", namespace_name).await?;
    let occupant = Live::read(&claims, namespace_name, claim_name).await?;
    let occupants_volume = match occupant.as_deref().map(volume_name) {
        None | Some("") => None,
        Some(name) => Live::read(&volumes, "", name).await?,
    };
    let pods = if request.replace { pods_using(client, &manifest).await? } else { Vec::new() };
    let destination = Destination {
        manifest: &manifest,
        namespace: namespace.as_deref(),
        occupant: occupant.as_deref(),
        occupants_volume: occupants_volume.as_deref(),
        pods: &pods,
    };
    let tenant = record.tenant.as_deref().unwrap_or_default();
    if request.secrets == Secrets::Only {
        check_namespace(record, &destination)?;
        return match secrets::restore(client, &object, tenant, namespace_name, &mut report).await? {
            0 => Err(Refusal::NoSecrets.into()),
            _ => Ok(Outcome::Unchanged),
        };
    }
    let plan = plan(&object, &volume, record, &destination, request.replace)?;
    if request.secrets == Secrets::Included {
        secrets::restore(client, &object, tenant, namespace_name, &mut report).await?;
    }

    let record = Record { claim: manifest.clone(), deadline: None, ..record.clone() };
    let mut restore = Restore { client, volumes, claims, object: &object, record, polls: Polls::new(request.timeout) };
    let key = format!("{namespace_name}/{claim_name}");
    match plan {
        Plan::Create if request.reserve_only => {
            restore.reserve(None).await?;
            restore.await_reservation().await?;
            return Ok(Outcome::Reserved(key));
        }
        Plan::Create => {
            restore.reserve(None).await?;
            restore.create(&manifest).await?;
        }
        Plan::Offer => restore.reserve(None).await?,
        Plan::Reconnect(claim) => restore.reconnect(claim).await?,
        Plan::Replace(claim) => restore.replace(claim, &pods, &mut report).await?,
    }
    restore.await_binding().await?;
    Ok(Outcome::Bound(key))
}

/// The execution of a plan.
struct Restore<'a> {
    client: &'a Client,
    volumes: Api,
    claims: Api,
    /// The volume as the plan has seen it.
    object: &'a Value,
    /// The record with the new claim.
    record: Record,
    polls: Polls,
}

impl Restore<'_> {
    /// Points the volume at the claim's name, and removes its deadline. The write fails if the volume has changed since the
    /// plan was made, for example because it has expired.
    async fn reserve(&self, uid: Option<&str>) -> Result<(), client::Error> {
        let claim = &self.record.claim;
        let reference = map! {
            "apiVersion" => "v1", "kind" => "PersistentVolumeClaim", "namespace" => claim.namespace(),
            "name" => claim.name(), "uid" => uid, "resourceVersion" => Value::Null,
        };
        let mut patch = self.record.storing_patch();
        patch.set_at(&["spec", "claimRef"], reference.into());
        // Admission lets a claim name only a volume that has its tenant's label.
        patch.set_at(&["metadata", "labels", TENANT_LABEL], self.record.tenant.as_deref().into());
        patch.set_at(&["metadata", "resourceVersion"], self.object.meta_str("resourceVersion").into());
        self.volumes.patch("", self.object.name(), &Patch::Merge(patch), &PatchParams::default()).await.map(drop)
    }

    /// Creates the claim, unless its controller was faster.
    async fn create(&self, manifest: &Manifest) -> Result<(), client::Error> {
        let outcome = self.claims.create(manifest.namespace(), &manifest.to_claim(self.object.name())).await;
        match outcome {
            // Admission, such as a quota, can reject the request before the server notices that the name is taken.
            Err(error) if self.read_claim().await?.is_none() => Err(error),
            _ => Ok(()),
        }
    }

    async fn reconnect(&self, claim: &Value) -> Result<(), client::Error> {
        self.reserve(Some(claim.meta_str("uid"))).await?;
        let annotations = map! { RECONNECTED => clock::now().to_string() };
        let patch = Patch::Merge(map! { "metadata" => map! { "annotations" => annotations } }.into());
        match self.claims.patch(claim.namespace(), claim.name(), &patch, &PatchParams::default()).await {
            // A protected claim has to wait for the binder's resync.
            Err(error) if !error.is_forbidden() => Err(error),
            _ => Ok(()),
        }
    }

    async fn replace(
        &mut self,
        claim: &Value,
        pods: &[Value],
        report: &mut impl FnMut(&str),
    ) -> Result<(), RestoreError> {
        let occupant = Handle::new(&self.claims, claim.clone());
        occupant
            .delete(DeleteParams { dry_run: true, ..DeleteParams::default() })
            .await
            .map_err(RestoreError::Protected)?;
        self.reserve(None).await?;
        self.await_reservation().await?;
        if occupant.delete(DeleteParams::default()).await? {
            let kept = match volume_name(claim) {
                "" => String::new(),
                name => format!("; its volume {name} is retained"),
            };
            report(&format!("persistentvolumeclaim {} deleted{kept}", occupant.key()));
        }
        for pod in pods {
            let pod = Handle::new(&self.client.api(&PODS), pod.clone());
            if pod.delete(DeleteParams::default()).await? {
                report(&format!("pod {} deleted", pod.key()));
            }
        }
        while self.read_claim().await?.is_some_and(|current| current.meta_str("uid") == claim.meta_str("uid")) {
            self.polls.next("no Pod uses the replaced claim").await?;
        }
        // The replaced claim shows its controller's current declaration.
        Ok(self.create(&Manifest::of(claim)).await?)
    }

    /// Waits until the binder knows the reservation. A claim that a controller creates before that gets a new volume.
    async fn await_reservation(&mut self) -> Result<(), RestoreError> {
        while !matches!(phase(&self.volumes.get("", self.object.name()).await?), "Available" | "Bound") {
            self.polls.next("the volume is available").await?;
        }
        Ok(())
    }

    async fn await_binding(&mut self) -> Result<(), RestoreError> {
        loop {
            let object = self.volumes.get("", self.object.name()).await?;
            if let Some(claim) = self.read_claim().await? {
                let name = volume_name(&claim);
                if !name.is_empty() && name != object.name() {
                    return Err(RestoreError::Overtaken(name.to_owned()));
                }
                let binding = Volume::read(&object, Some(&claim), None).map(|volume| volume.binding());
                if matches!(binding, Ok(Binding::Bound(_))) && phase(&claim) == "Bound" {
                    return Ok(());
                }
            }
            self.polls.next("the claim is bound").await?;
        }
    }

    async fn read_claim(&self) -> Result<Option<Live>, client::Error> {
        Live::read(&self.claims, self.record.claim.namespace(), self.record.claim.name()).await
    }
}

/// The pace and the time limit of all waits of one restore.
struct Polls {
    ticks: Interval,
    started: Instant,
    timeout: Duration,
}

impl Polls {
    fn new(timeout: Duration) -> Self {
        let mut ticks = tokio::time::interval(POLL_PERIOD);
        ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
        Polls { ticks, started: Instant::now(), timeout }
    }

    async fn next(&mut self, awaited: &'static str) -> Result<(), RestoreError> {
        if self.started.elapsed() >= self.timeout {
            return Err(RestoreError::Timeout(awaited));
        }
        self.ticks.tick().await;
        Ok(())
    }
}

/// Returns the Pods that block the deletion of a claim, which are those that mount it and have a node.
async fn pods_using(client: &Client, claim: &Manifest) -> Result<Vec<Value>, client::Error> {
    let mut pods = Vec::new();
    for_each_listed(&client.api(&PODS), claim.namespace(), ListParams::default(), |pod| {
        let is_scheduled = pod.str_at(&["spec", "nodeName"]).is_some_and(|node| !node.is_empty());
        let mounts = pod.at(&["spec", "volumes"]).and_then(Value::as_array).unwrap_or_default();
        let is_mount = |mount: &Value| mount.str_at(&["persistentVolumeClaim", "claimName"]) == Some(claim.name());
        if is_scheduled && mounts.iter().any(is_mount) {
            pods.push(pod);
        }
    })
    .await?;
    Ok(pods)
}

fn phase(object: &Value) -> &str {
    object.str_at(&["status", "phase"]).unwrap_or_default()
}
