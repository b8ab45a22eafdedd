//! The controllers that delay the deletion of claims, volumes and VolumeAttributesClasses while they are in use.

use super::{BY_CLAIM, claims_of_pod, index_by_claim};
use crate::context::paged;
use crate::pod_control::keep_first;
use crate::{Context, Controller, Wiring, batch, pods};
use client::resources::{PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES, PODS};
use client::{Cache, ListParams, Queue, Resource, Result};
use kinds::read::Read;
use object::internal::version::gate_enabled;
use object::{Value, map};
use runtime::internal::for_each_listed;
use std::collections::HashSet;
use std::sync::Arc;
use std::time::Duration;

const CLAIM_FINALIZER: &str = "kubernetes.io/pvc-protection";
const VOLUME_FINALIZER: &str = "kubernetes.io/pv-protection";
const CLASS_FINALIZER: &str = "kubernetes.io/vac-protection";
/// The index of the deleted claims that still have the finalizer, by namespace.
const TERMINATING: &str = "terminating";
const CLASSES: Resource =
    Resource::known("storage.k8s.io", "v1", "volumeattributesclasses", "VolumeAttributesClass", false);
/// The fields in which a claim or a volume names a VolumeAttributesClass.
const CLASS_FIELDS: [&[&str]; 3] = [
    &["spec", "volumeAttributesClassName"],
    &["status", "currentVolumeAttributesClassName"],
    &["status", "modifyVolumeStatus", "targetVolumeAttributesClassName"],
];

/// Delays the deletion of the claims that Pods use. A key is that of a claim, or a namespace with claims to release.
pub struct ClaimProtection {
    queue: Queue,
    context: Context,
    claims: Arc<Cache>,
    pods: Arc<Cache>,
}

impl Controller for ClaimProtection {
    const NAME: &'static str = "persistentvolumeclaim-protection-controller";

    fn new(wiring: &mut Wiring) -> Self {
        let context = wiring.context().clone();
        let (claims, pods) = (wiring.cache(&PERSISTENT_VOLUME_CLAIMS), wiring.cache(&PODS));
        index_by_claim(&pods);
        claims.index(TERMINATING, |claim| {
            Vec::from_iter(needs_release(claim, CLAIM_FINALIZER).then(|| claim.namespace().to_owned()))
        });
        wiring.on_own(&claims);
        wiring.on(&pods, |change, queue| {
            let gone = change.is_deletion() || change.new.as_deref().is_some_and(pods::is_terminal);
            let replaced = match (&change.old, &change.new) {
                (Some(old), Some(new)) => old.meta_str("uid") != new.meta_str("uid"),
                _ => false,
            };
            if gone || replaced || change.old.is_none() && tracks_use() {
                let before = change.old.as_deref().map(claims_of_pod).unwrap_or_default();
                let after = change.new.as_deref().map(claims_of_pod).unwrap_or_default();
                before.into_iter().chain(after).for_each(|key| queue.add(key));
            }
        });
        ClaimProtection { queue: wiring.queue().clone(), context, claims, pods }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        if !key.contains('/') {
            return self.release(key).await.map(|()| None);
        }
        let Some(claim) = self.claims.get_key(key) else { return Ok(None) };
        if let Some(updated) = self.with_unused_condition(&claim) {
            // The write queues the claim again.
            return self.context.api(&PERSISTENT_VOLUME_CLAIMS).update_status(&updated).await.map(|_| None);
        }
        if needs_release(&claim, CLAIM_FINALIZER) && !self.has_cached_user(&claim) {
            let waiting = self.claims.count_indexed(TERMINATING, claim.namespace());
            self.queue.after(claim.namespace().to_owned(), batch::delay(waiting));
        }
        protect(&self.context, &PERSISTENT_VOLUME_CLAIMS, &claim, CLAIM_FINALIZER, true).await
    }
}

fn tracks_use() -> bool {
    gate_enabled("PersistentVolumeClaimUnusedSinceTime")
}

impl ClaimProtection {
    /// Returns a bound claim with a new `Unused` condition, unless it already has the right one.
    fn with_unused_condition(&self, claim: &Value) -> Option<Value> {
        const UNUSED: &str = "Unused";
        if !tracks_use() || pods::is_deleting(claim) || pods::phase(claim) != "Bound" {
            return None;
        }
        let users = self.pods.indexed(BY_CLAIM, &client::cache::key(claim));
        let (status, reason, message) = match users.iter().any(|pod| !pods::is_terminal(pod)) {
            true => ("False", "PodUsingPVC", "A pod is currently referencing this PVC"),
            false => ("True", "NoPodsUsingPVC", "No pods are currently referencing this PVC"),
        };
        if pods::condition(claim, UNUSED).is_some_and(|condition| condition.text("status") == status) {
            return None;
        }
        let mut conditions = claim.sub("status").list("conditions").to_vec();
        conditions.retain(|condition| condition.text("type") != UNUSED);
        let since = pods::seconds(self.context.now());
        let condition = map! {
            "type" => UNUSED, "status" => status, "reason" => reason, "message" => message, "lastTransitionTime" => since,
        };
        conditions.push(condition.into());
        let mut claim = claim.clone();
        claim.set_at(&["status", "conditions"], conditions.into());
        Some(claim)
    }

    fn has_cached_user(&self, claim: &Value) -> bool {
        self.pods.indexed(BY_CLAIM, &client::cache::key(claim)).iter().any(|pod| is_scheduled(pod))
    }

    /// Releases the deleted claims of a namespace that no scheduled Pod uses, according to one live list.
    async fn release(&self, namespace: &str) -> Result<()> {
        let mut claims = self.claims.indexed(TERMINATING, namespace);
        claims.retain(|claim| !self.has_cached_user(claim));
        if claims.is_empty() {
            return Ok(());
        }
        let (mut used, mut failure) = (HashSet::new(), None);
        let note = |pod: Value| used.extend([&pod].into_iter().filter(|pod| is_scheduled(pod)).flat_map(claims_of_pod));
        for_each_listed(&self.context.api(&PODS), namespace, paged(false), note).await?;
        for claim in claims {
            let in_use = used.contains(&client::cache::key(&claim)) || self.has_cached_user(&claim);
            let outcome = protect(&self.context, &PERSISTENT_VOLUME_CLAIMS, &claim, CLAIM_FINALIZER, in_use).await;
            keep_first(&mut failure, outcome.map(drop));
        }
        failure.map_or(Ok(()), Err)
    }
}

fn is_scheduled(pod: &Value) -> bool {
    !pod.sub("spec").text("nodeName").is_empty()
}

/// Holds volumes that are bound.
pub struct VolumeProtection {
    context: Context,
    volumes: Arc<Cache>,
}

impl Controller for VolumeProtection {
    const NAME: &'static str = "persistentvolume-protection-controller";

    fn new(wiring: &mut Wiring) -> Self {
        let volumes = wiring.cache(&PERSISTENT_VOLUMES);
        wiring.on_own(&volumes);
        VolumeProtection { context: wiring.context().clone(), volumes }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(volume) = self.volumes.get_key(key) else { return Ok(None) };
        let in_use = pods::phase(&volume) == "Bound";
        protect(&self.context, &PERSISTENT_VOLUMES, &volume, VOLUME_FINALIZER, in_use).await
    }
}

/// Holds VolumeAttributesClasses that a claim or a volume names.
pub struct AttributesClassProtection {
    context: Context,
    /// `None` if the selected Kubernetes version lacks the kind.
    classes: Option<Arc<Cache>>,
}

impl Controller for AttributesClassProtection {
    const NAME: &'static str = "volumeattributesclass-protection-controller";

    fn new(wiring: &mut Wiring) -> Self {
        let classes = kinds::find("storage.k8s.io", "v1", "volumeattributesclasses").map(|_| wiring.cache(&CLASSES));
        if let Some(classes) = &classes {
            wiring.on_own(classes);
            for resource in [PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES] {
                let users = wiring.cache(&resource);
                wiring.on(&users, |change, queue| {
                    change.old.iter().flat_map(|old| classes_of(old)).for_each(|name| queue.add(name.to_owned()));
                });
            }
        }
        AttributesClassProtection { context: wiring.context().clone(), classes }
    }

    async fn sync(&self, key: &str) -> Result<Option<Duration>> {
        let Some(class) = self.classes.as_ref().and_then(|classes| classes.get_key(key)) else { return Ok(None) };
        let in_use = !needs_release(&class, CLASS_FINALIZER) || self.is_used(class.name()).await?;
        protect(&self.context, &CLASSES, &class, CLASS_FINALIZER, in_use).await
    }
}

impl AttributesClassProtection {
    /// Queries the server, because a cache may lack a claim that was just created.
    async fn is_used(&self, class: &str) -> Result<bool> {
        for resource in [PERSISTENT_VOLUME_CLAIMS, PERSISTENT_VOLUMES] {
            let users = self.context.api(&resource).list("", &ListParams::default()).await?;
            if users.items.iter().flat_map(classes_of).any(|name| name == class) {
                return Ok(true);
            }
        }
        Ok(false)
    }
}

fn classes_of(object: &Value) -> impl Iterator<Item = &str> {
    CLASS_FIELDS.into_iter().filter_map(|path| object.str_at(path))
}

fn needs_release(object: &Value, finalizer: &str) -> bool {
    pods::is_deleting(object) && object.meta_list("finalizers").contains(&finalizer)
}

/// Puts a finalizer on an object, or takes it off one that is deleted and not in use.
async fn protect(
    context: &Context,
    resource: &Resource,
    object: &Value,
    finalizer: &str,
    in_use: bool,
) -> Result<Option<Duration>> {
    let mut finalizers = object.meta_list("finalizers");
    let held = finalizers.contains(&finalizer);
    match (pods::is_deleting(object), held) {
        (true, true) if !in_use => finalizers.retain(|f| *f != finalizer),
        (false, false) => finalizers.push(finalizer),
        _ => return Ok(None),
    }
    let mut new = object.clone();
    new.set_at(&["metadata", "finalizers"], finalizers.into());
    context.api(resource).update(&new).await?;
    Ok(None)
}
