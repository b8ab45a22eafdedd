//! Finds the Secrets and the claims that workloads use, regardless of who manages either.
//!
//! A parent sees only its own workloads. The others are read here, and a parent that deletes a workload first
//! [records](super::links) its volumes on the Secrets that it uses. A Secret is read before the workloads and is deleted only if
//! it is unchanged, so its deletion meets either the workload or the record.

use std::collections::HashSet;

use client::resources::{
    CRON_JOBS, DAEMON_SETS, DEPLOYMENTS, JOBS, PERSISTENT_VOLUME_CLAIMS, PODS, REPLICA_SETS, STATEFUL_SETS,
};
use client::{Client, Error, ListParams};
use object::Value;
use runtime::internal::for_each_served;
use runtime::status::{condition, is_deleted};

use super::contents::{IsOwn, key_of, metadata};
use super::links::{Volumes, claims_in_use, is_consumer, remaining, used_secrets, used_volumes};
use crate::identity::ObjectKey;

/// The Secrets of a namespace that workloads with remaining claims use.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Consumed {
    /// Those with these names.
    Named(HashSet<String>),
    /// Possibly all, because the manager is forbidden to read the workloads.
    Any,
}

impl Consumed {
    /// Reads the workloads of a namespace, except for those that `is_own` selects. A preview ignores what its user may not read.
    ///
    /// # Errors
    ///
    /// A request fails, and is not forbidden.
    pub async fn read(client: &Client, namespace: &str, is_own: IsOwn<'_>, is_preview: bool) -> Result<Self, Error> {
        match Box::pin(read_names(client, namespace, is_own)).await {
            Err(error) if error.is_forbidden() && is_preview => Ok(Consumed::Named(HashSet::new())),
            Err(error) if error.is_forbidden() => Ok(Consumed::Any),
            names => names.map(Consumed::Named),
        }
    }

    /// Returns whether the Secret with a name is among them.
    pub fn includes(&self, name: &str) -> bool {
        match self {
            Consumed::Named(names) => names.contains(name),
            Consumed::Any => true,
        }
    }
}

async fn read_names(client: &Client, namespace: &str, is_own: IsOwn<'_>) -> Result<HashSet<String>, Error> {
    let mut has_claims = false;
    for_each_served(&client.api(&PERSISTENT_VOLUME_CLAIMS), namespace, metadata(), |_| has_claims = true).await?;
    if !has_claims {
        return Ok(HashSet::new());
    }
    let mut consumers: Vec<(Volumes, Vec<String>)> = Vec::new();
    let note = |key: ObjectKey, workload: Value| {
        if is_consumer(&key, &workload) {
            let secrets = used_secrets(&workload).into_iter().map(str::to_owned).collect();
            consumers.push((used_volumes(&key, &workload), secrets));
        }
    };
    for_each_workload(client, namespace, is_own, note).await?;
    let used = consumers.iter().flat_map(|(volumes, _)| volumes).cloned().collect();
    let existing = remaining(client, namespace, used).await?;
    consumers.retain(|(volumes, _)| !volumes.is_disjoint(&existing));
    Ok(consumers.into_iter().flat_map(|(_, secrets)| secrets).collect())
}

/// Returns whether a workload that `is_own` does not select mounts one of some claims. Kubernetes would delay the claim's deletion only
/// until the next restart of its Pods.
pub(super) async fn is_mounted(
    client: &Client,
    namespace: &str,
    claims: &[&str],
    is_own: IsOwn<'_>,
) -> Result<bool, Error> {
    let mut is_found = false;
    let note = |_: ObjectKey, workload: Value| {
        is_found |= !has_ended(&workload)
            && claims_in_use(&workload).any(|volume| claims.iter().any(|name| volume.includes(name)));
    };
    for_each_workload(client, namespace, is_own, note).await?;
    Ok(is_found)
}

fn has_ended(workload: &Value) -> bool {
    let is_true = |name| condition(workload, name).is_some_and(|it| it.str_at(&["status"]) == Some("True"));
    is_deleted(workload)
        || matches!(workload.str_at(&["status", "phase"]), Some("Succeeded" | "Failed"))
        || is_true("Complete")
        || is_true("Failed")
}

async fn for_each_workload(
    client: &Client,
    namespace: &str,
    is_own: IsOwn<'_>,
    mut visit: impl FnMut(ObjectKey, Value) + Send,
) -> Result<(), Error> {
    let mut with_earlier_pods = HashSet::new();
    // The Pods stand for the workloads of operators, whose kinds are unknown.
    for resource in [STATEFUL_SETS, DEPLOYMENTS, REPLICA_SETS, DAEMON_SETS, CRON_JOBS, JOBS, PODS] {
        let note = |workload: Value| {
            let key = key_of(&resource, &workload);
            if !is_own(&key) && !is_replica(&key, &workload, &with_earlier_pods) {
                with_earlier_pods.extend(retains_pods(&workload).then(|| workload.meta_str("uid").to_owned()));
                visit(key, workload);
            }
        };
        let params = ListParams { metadata_only: false, ..metadata() };
        for_each_served(&client.api(&resource), namespace, params, note).await?;
    }
    Ok(())
}

/// Returns whether an object is a built-in workload.
pub fn is_workload(key: &ObjectKey) -> bool {
    matches!(key.group.as_str(), "apps" | "batch")
}

/// Returns whether the update strategy of a workload lets Pods of an earlier template run on.
fn retains_pods(workload: &Value) -> bool {
    let Some(strategy) = workload.at(&["spec", "updateStrategy"]).filter(|_| !is_deleted(workload)) else {
        return false;
    };
    strategy.str_at(&["type"]) == Some("OnDelete")
        || strategy.at(&["rollingUpdate", "partition"]).and_then(Value::as_int) > Some(0)
}

/// Returns whether an object belongs to a built-in workload, or is an earlier version of another. It may be outdated, and
/// outlives its owner for a while. The Pods of the owners with the UIDs in `lasting` stand for themselves.
fn is_replica(key: &ObjectKey, object: &Value, lasting: &HashSet<String>) -> bool {
    let owners = object.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
    let is_retired =
        !owners.is_empty() && object.at(&["spec", "replicas"]) == Some(&Value::Int(0)) && key.kind == "ReplicaSet";
    is_retired
        || owners.iter().any(|owner| {
            matches!(owner.str_at(&["apiVersion"]), Some("apps/v1" | "batch/v1"))
                && owner.str_at(&["uid"]).is_none_or(|uid| !lasting.contains(uid))
        })
}
