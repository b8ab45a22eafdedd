//! A backup tool that works like Velero: it creates each object again, with a new UID and without status or owners.

use crate::Error;
use crate::dice::Dice;
use crate::generate::manifests::{custom_kind, object};
use crate::id::{CLAIM, CRD, FAILED_RESTORE, Id, is_terminating, text};
use crate::scenario::Order;
use crate::state::State;
use crate::user::{api_of, convert};
use client::{Client, Patch, PatchParams};
use serde_json::{Value, json};

/// The namespaced kinds that the built-in controllers create again, or that must not run again.
const DERIVED_KINDS: [&str; 6] = ["Pod", "ReplicaSet", "ControllerRevision", "Endpoints", "EndpointSlice", "Job"];
/// The built-in cluster-scoped kinds that users create.
const CLUSTER_KINDS: [&str; 3] = ["Namespace", CRD, "ClusterRole"];
/// The ends of the API groups of the manager.
const MANAGER_GROUPS: [&str; 3] = ["clastix.io", "stanchion.dev", "oam.dev"];
const PARENT_KINDS: [&str; 4] = ["Application", "TenantResource", "GlobalTenantResource", "ResourcePermit"];

/// Returns the objects of a backup, in the order in which they are restored.
pub fn take(state: &State, order: Order) -> Vec<Value> {
    let saved = state.all().filter(|(id, object)| is_saved(state, id, object));
    let mut objects: Vec<Value> = saved.map(|(_, object)| object.clone()).collect();
    match order {
        Order::ParentsLast => objects.sort_by_cached_key(|object| PARENT_KINDS.contains(&text(object, "/kind"))),
        Order::Shuffled(seed) => Dice::new(seed).shuffle(&mut objects),
    }
    objects.sort_by_cached_key(|object| match text(object, "/kind") {
        "Tenant" if order == Order::ParentsLast => 0,
        "Namespace" | CRD => 1,
        _ => 2,
    });
    objects
}

fn is_saved(state: &State, id: &Id, object: &Value) -> bool {
    let place = id.place();
    let is_system = place.starts_with("kube-") || place == "capsule-system";
    if is_system || is_terminating(object) || state.namespace(place).is_some_and(is_terminating) {
        return false;
    }
    if !id.namespace.is_empty() {
        return !DERIVED_KINDS.contains(&id.kind.as_str());
    }
    let (group, _version) = text(object, "/apiVersion").split_once('/').unwrap_or_default();
    CLUSTER_KINDS.contains(&id.kind.as_str()) || MANAGER_GROUPS.iter().any(|end| group.ends_with(end))
}

/// Returns the CRD of Velero's Restores, and a Restore that has errors.
pub fn failure_report() -> [Value; 2] {
    let mut kind = custom_kind("Restore", &[]);
    (kind["metadata"]["name"], kind["spec"]["group"]) = ("restores.velero.io".into(), "velero.io".into());
    kind["spec"]["versions"][0]["schema"]["openAPIV3Schema"]["x-kubernetes-preserve-unknown-fields"] = true.into();
    [kind, object("Restore", FAILED_RESTORE, json!({"status": {"phase": "PartiallyFailed"}}))]
}

/// Gives an object the label by which Velero names that Restore.
pub fn label(object: &mut Value) {
    object["metadata"]["labels"]["velero.io/restore-name"] = Id::new("Restore", FAILED_RESTORE).name.into();
}

/// Restores one object. An existing object stays as it is, except that a Secret gets its saved data.
pub async fn restore(client: &Client, saved: &Value) -> Result<(), Error> {
    let id = Id::of(saved);
    let api = api_of(client, text(saved, "/apiVersion"), &id.kind).await?;
    let patch = async |patch: Value| -> Result<(), Error> {
        api.patch(&id.namespace, &id.name, &Patch::Merge(convert(&patch)?), &PatchParams::default()).await?;
        Ok(())
    };
    match api.create(&id.namespace, &convert(&without_identity(saved))?).await {
        Ok(_) => {
            // Velero only warns if this fails.
            _ = patch(json!({"metadata": {"managedFields": saved["metadata"]["managedFields"]}})).await;
            Ok(())
        }
        Err(error) if !error.is_already_exists() => Err(error.into()),
        Err(_) if id.kind == "Secret" => patch(json!({"data": saved["data"]})).await,
        Err(_) => Ok(()),
    }
}

fn without_identity(saved: &Value) -> Value {
    fn retain(object: &mut Value, is_kept: impl Fn(&str) -> bool) {
        if let Some(fields) = object.as_object_mut() {
            fields.retain(|key, _| is_kept(key));
        }
    }

    let mut object = saved.clone();
    retain(&mut object, |key| key != "status");
    retain(&mut object["metadata"], |key| ["name", "namespace", "labels", "annotations", "finalizers"].contains(&key));
    if object["kind"] == CLAIM {
        // The volume is provisioned again.
        retain(&mut object["spec"], |key| key != "volumeName");
        retain(&mut object["metadata"]["annotations"], |key| !key.starts_with("pv.") && !key.starts_with("volume."));
    }
    object
}
