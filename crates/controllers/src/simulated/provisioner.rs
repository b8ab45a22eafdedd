//! The simulated volume provisioner: a default StorageClass, and a PersistentVolume for each of its PVCs.

use super::expansion::{REQUEST, bytes};
use super::{KubeletMode, kind_would_fail};
use crate::{Context, Controller, Wiring, pods};
use client::events::{EventType, Recorder};
use client::resources::{PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, STORAGE_CLASSES};
use client::{Cache, Result};
use kinds::read::Read;
use object::{Value, go, map, names};
use std::sync::Arc;
use std::time::Duration;

/// The provisioner of the default class.
const OWN: &str = "simulated.stanchion.dev/volumes";
const PROVISIONER: &str = "volume.kubernetes.io/storage-provisioner";
const PROVISIONED_BY: &str = "pv.kubernetes.io/provisioned-by";
/// The key for the default class.
const CLASS: &str = "";
const VOLUME: &str = "volume:";
/// How often a PVC looks for its data source, which can be of any kind.
const SOURCE_POLL: Duration = Duration::from_secs(2);

/// Creates and deletes PersistentVolumes.
pub struct Provisioner {
    context: Context,
    claims: Arc<Cache>,
    volumes: Arc<Cache>,
    classes: Arc<Cache>,
    recorder: Recorder,
}

impl Controller for Provisioner {
    const NAME: &'static str = "simulated-provisioner";

    fn new(wiring: &mut Wiring) -> Self {
        let (claims, volumes) = (wiring.cache(&PERSISTENT_VOLUME_CLAIMS), wiring.cache(&PERSISTENT_VOLUMES));
        let classes = wiring.cache(&STORAGE_CLASSES);
        wiring.queue().add(CLASS.to_owned());
        wiring.on_own(&claims);
        wiring.on(&volumes, |change, queue| queue.add(format!("{VOLUME}{}", change.key())));
        let context = wiring.context().clone();
        Provisioner { recorder: context.recorder(Self::NAME), context, claims, volumes, classes }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        if key == CLASS {
            self.make_class().await?;
        } else if let Some(name) = key.strip_prefix(VOLUME) {
            self.delete(name).await?;
        } else if let Some(claim) = self.claims.get_key(key) {
            return self.make(&claim).await;
        }
        Ok(None)
    }
}

impl Provisioner {
    /// Creates a default StorageClass if no class exists.
    async fn make_class(&self) -> Result<()> {
        if !self.classes.is_empty() {
            return Ok(());
        }
        let annotations = map! { "storageclass.kubernetes.io/is-default-class" => "true" };
        let mut class = map! {
            "apiVersion" => "storage.k8s.io/v1", "kind" => "StorageClass",
            "metadata" => map! { "name" => "standard", "annotations" => annotations },
            "provisioner" => OWN, "reclaimPolicy" => "Delete", "volumeBindingMode" => "Immediate",
        };
        if self.context.expands_volumes() || self.context.constraint_mode().is_some() {
            class.insert("allowVolumeExpansion", true);
        }
        match self.context.api(&STORAGE_CLASSES).create("", &class.into()).await {
            Err(error) if !error.is_already_exists() => Err(error),
            _ => Ok(()),
        }
    }

    /// Creates the PersistentVolume for a PVC. Returns the requeue delay if it waits for its data source.
    async fn make(&self, claim: &Value) -> Result<Option<Duration>> {
        let spec = claim.sub("spec");
        let Some(provisioner) = claim.annotation(PROVISIONER) else { return Ok(None) };
        if !spec.text("volumeName").is_empty() || pods::is_deleting(claim) {
            return Ok(None);
        }
        let name = format!("pvc-{}", claim.meta_str("uid"));
        if self.volumes.get("", &name).is_some() {
            return Ok(None);
        }
        if let Some(mode) = self.context.constraint_mode()
            && let Some(cause) = self.obstacle(claim).await?
        {
            if mode == KubeletMode::Strict {
                self.recorder.event(claim, EventType::Warning, "ProvisioningFailed", &cause);
                return Ok(Some(SOURCE_POLL));
            }
            let (reason, message) = kind_would_fail("PersistentVolumeClaim", &cause);
            self.recorder.event(claim, EventType::Warning, reason, &message);
        }
        let class = self.classes.get("", spec.text("storageClassName"));
        let policy = class.as_deref().map(|c| c.text("reclaimPolicy")).filter(|p| !p.is_empty()).unwrap_or("Delete");
        let reference = map! {
            "apiVersion" => "v1", "kind" => "PersistentVolumeClaim", "namespace" => claim.namespace(),
            "name" => claim.name(), "uid" => claim.meta_str("uid"),
        };
        let mut volume_spec = map! {
            "accessModes" => spec.sub("accessModes").clone(),
            "capacity" => map! { "storage" => spec.sub("resources").sub("requests").sub("storage").clone() },
            "claimRef" => reference, "persistentVolumeReclaimPolicy" => policy,
            "hostPath" => map! { "path" => format!("/simulated/{name}") },
            "storageClassName" => spec.text("storageClassName"),
        };
        if spec.has("volumeMode") {
            volume_spec.insert("volumeMode", spec.text("volumeMode"));
        }
        let annotations = map! { PROVISIONED_BY => provisioner };
        let volume = map! {
            "apiVersion" => "v1", "kind" => "PersistentVolume",
            "metadata" => map! { "name" => name, "annotations" => annotations }, "spec" => volume_spec,
        };
        match self.context.api(&PERSISTENT_VOLUMES).create("", &volume.into()).await {
            Err(error) if !error.is_already_exists() => Err(error),
            _ => Ok(None),
        }
    }

    /// Returns why a real provisioner would not create the volume of a PVC.
    async fn obstacle(&self, claim: &Value) -> Result<Option<String>> {
        let spec = claim.sub("spec");
        if spec.has("selector") {
            return Ok(Some("claim Selector is not supported".to_owned()));
        }
        let Some(reference) =
            ["dataSourceRef", "dataSource"].into_iter().find(|it| spec.has(it)).map(|it| spec.sub(it))
        else {
            return Ok(None);
        };
        let (kind, name) = (reference.text("kind"), reference.text("name"));
        let namespace = reference.sub("namespace").as_str().unwrap_or(claim.namespace());
        let resource =
            self.context.preferred(reference.text("apiGroup"), kind).filter(|_| names::path_segment(name).is_empty());
        let source = match &resource {
            Some(it) => self.context.api(it).find(if it.namespaced { namespace } else { "" }, name).await?,
            None => None,
        };
        let problem = match source {
            None => "not found",
            Some(_) if resource != Some(PERSISTENT_VOLUME_CLAIMS) => return Ok(None),
            Some(source) if pods::phase(&source) != "Bound" => "is not bound",
            Some(source) if bytes(&source, &REQUEST) > bytes(claim, &REQUEST) => "is larger than the request",
            Some(_) => return Ok(None),
        };
        Ok(Some(format!("failed to read the data source: {} {} {problem}", kind.to_lowercase(), go::quote(name))))
    }

    /// Deletes a released PersistentVolume if its reclaim policy requires that.
    async fn delete(&self, name: &str) -> Result<()> {
        let Some(volume) = self.volumes.get("", name) else { return Ok(()) };
        let over = pods::phase(&volume) == "Released"
            && volume.sub("spec").text("persistentVolumeReclaimPolicy") == "Delete"
            && volume.annotation(PROVISIONED_BY).is_some();
        if !over || pods::is_deleting(&volume) {
            return Ok(());
        }
        crate::volumes::delete_volume(&self.context.api(&PERSISTENT_VOLUMES), &volume).await
    }
}
