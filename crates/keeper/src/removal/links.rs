//! Records on a Secret which volumes may need it, and finds out whether any of them remains.
//!
//! A workload shows which Secrets belong to which claims, but the claims outlive it. The link is therefore stored before the
//! workload or the claim leaves its parent. It consists of names, so it survives a restore.

use std::collections::BTreeSet;

use client::resources::{PERSISTENT_VOLUME_CLAIMS, STATEFUL_SETS};
use client::{Client, Error};
use compact_str::CompactString;
use object::Value;
use runtime::internal::for_each_served;
use runtime::status::is_deleted;

use super::applied::Applied;
use super::contents::metadata;
use crate::identity::ObjectKey;
use crate::prune::{STATEFUL_SET, has_claims, kind_of};

/// Annotation of a Secret or a generated ConfigMap: the [`Volume`]s that may need its values, separated by commas.
pub const NEEDED_BY: &str = "prune.stanchion.dev/needed-by";

pub(super) const CLAIM: (&str, &str) = ("", "PersistentVolumeClaim");

/// One or more claims in the namespace of a Secret.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Volume {
    /// The claim with this name.
    Claim(CompactString),
    /// The claims that the StatefulSet with this name has created.
    StatefulSet(CompactString),
}

/// A set of volumes.
pub type Volumes = BTreeSet<Volume>;

impl Volume {
    /// Returns the volume that an object is or creates. A StatefulSet whose spec is unknown may have created claims.
    pub fn of(key: &ObjectKey, object: &Value) -> Option<Self> {
        match kind_of(key) {
            CLAIM => Some(Volume::Claim(key.name.clone())),
            STATEFUL_SET if object.get("spec").is_none() || has_claims(key, object) => {
                Some(Volume::StatefulSet(key.name.clone()))
            }
            _ => None,
        }
    }

    /// Returns the claim or the StatefulSet in a namespace.
    pub fn key(&self, namespace: &str) -> ObjectKey {
        let ((group, kind), name) = match self {
            Volume::Claim(name) => (CLAIM, name),
            Volume::StatefulSet(name) => (STATEFUL_SET, name),
        };
        ObjectKey { group: group.into(), kind: kind.into(), namespace: namespace.into(), name: name.clone() }
    }

    /// Returns whether a claim belongs to the volume. Only the name `TEMPLATE-SET-ORDINAL` ties one to its StatefulSet.
    pub(super) fn includes(&self, claim: &str) -> bool {
        match self {
            Volume::Claim(name) => name == claim,
            Volume::StatefulSet(name) => claim.rsplit_once('-').is_some_and(|(prefix, ordinal)| {
                ordinal.parse::<u32>().is_ok() && prefix.strip_suffix(name.as_str()).is_some_and(|it| it.ends_with('-'))
            }),
        }
    }

    fn parse(text: &str) -> Option<Self> {
        match text.trim().split_once('/')? {
            ("claim", name) => Some(Volume::Claim(name.into())),
            ("statefulset", name) => Some(Volume::StatefulSet(name.into())),
            _ => None,
        }
    }

    fn text(&self) -> String {
        match self {
            Volume::Claim(name) => format!("claim/{name}"),
            Volume::StatefulSet(name) => format!("statefulset/{name}"),
        }
    }
}

/// Returns the volumes in the annotation of a Secret.
pub fn recorded(secret: &Value) -> Volumes {
    secret.annotation(NEEDED_BY).unwrap_or_default().split(',').filter_map(Volume::parse).collect()
}

/// Returns the volumes that an object is or creates, or that it has applied in its own namespace if it is a parent.
pub fn provided(key: &ObjectKey, object: &Value) -> Volumes {
    let applied = Applied::of(key, object).into_iter().flat_map(|it| it.items).map(|item| item.identity.object());
    let nearby = applied.filter(|it| it.namespace == key.namespace).filter_map(|it| Volume::of(&it, &Value::Null));
    Volume::of(key, object).into_iter().chain(nearby).collect()
}

/// Returns the claims that the Pods of a workload mount by name.
pub fn mounted(workload: &Value) -> impl Iterator<Item = Volume> {
    let volumes = list(pod_spec(workload), "volumes").iter();
    volumes.filter_map(|volume| Some(Volume::Claim(volume.str_at(&["persistentVolumeClaim", "claimName"])?.into())))
}

/// Returns the Secrets from which the Pods of a workload get variables or files.
pub fn used_secrets(workload: &Value) -> Vec<&str> {
    let pod = pod_spec(workload);
    let mut names = Vec::new();
    for container in list(pod, "containers").iter().chain(list(pod, "initContainers")) {
        names.extend(list(container, "env").iter().filter_map(|it| it.str_at(&["valueFrom", "secretKeyRef", "name"])));
        names.extend(list(container, "envFrom").iter().filter_map(|it| it.str_at(&["secretRef", "name"])));
    }
    for volume in list(pod, "volumes") {
        names.extend(volume.str_at(&["secret", "secretName"]));
        let sources = list(volume.get("projected").unwrap_or(&Value::Null), "sources");
        names.extend(sources.iter().filter_map(|source| source.str_at(&["secret", "name"])));
    }
    names
}

/// Returns the volumes of which a claim exists and is not being deleted. If the client may not list claims, all may exist.
///
/// # Errors
///
/// A request fails in another way.
pub async fn remaining(client: &Client, namespace: &str, volumes: Volumes) -> Result<Volumes, Error> {
    if volumes.is_empty() {
        return Ok(volumes);
    }
    match Box::pin(read_remaining(client, namespace, &volumes)).await {
        Err(error) if error.is_forbidden() => Ok(volumes),
        found => found,
    }
}

/// Returns the annotation with which a live Secret also names `volumes`, or `None` if it already does. The earlier volumes
/// that are gone are dropped, so that the annotation does not grow for ever.
///
/// # Errors
///
/// The claims cannot be read.
pub async fn extended(client: &Client, secret: &Value, volumes: &Volumes) -> Result<Option<String>, Error> {
    let earlier = recorded(secret);
    if earlier.is_superset(volumes) {
        return Ok(None);
    }
    let earlier = remaining(client, secret.namespace(), earlier).await?;
    Ok(Some(annotation(earlier.union(volumes))))
}

fn annotation<'a>(volumes: impl Iterator<Item = &'a Volume>) -> String {
    Vec::from_iter(volumes.map(Volume::text)).join(",")
}

async fn read_remaining(client: &Client, namespace: &str, volumes: &Volumes) -> Result<Volumes, Error> {
    // Each volume that has a claim, with the name and the UID of the StatefulSet that the claim is deleted with.
    let mut found = BTreeSet::new();
    let note = |claim: Value| {
        let owners = claim.at(&["metadata", "ownerReferences"]).and_then(Value::as_array).unwrap_or_default();
        let owner = match owners {
            [owner] if owner.str_at(&["kind"]) == Some(STATEFUL_SET.1) => {
                Some(["name", "uid"].map(|field| owner.str_at(&[field]).unwrap_or_default().to_owned()))
            }
            _ => None,
        };
        let including = volumes.iter().filter(|volume| !is_deleted(&claim) && volume.includes(claim.name()));
        found.extend(including.map(|volume| (volume, owner.clone())));
    };
    for_each_served(&client.api(&PERSISTENT_VOLUME_CLAIMS), namespace, metadata(), note).await?;
    let mut remaining = Volumes::new();
    for (volume, owner) in found {
        let stays = match owner {
            Some([name, uid]) => {
                client.api(&STATEFUL_SETS).find(namespace, &name).await?.is_some_and(|set| set.meta_str("uid") == uid)
            }
            None => true,
        };
        remaining.extend(stays.then(|| volume.clone()));
    }
    Ok(remaining)
}

/// Returns the spec of the Pods of a controller, of a CronJob, or of a Pod itself.
fn pod_spec(workload: &Value) -> &Value {
    let paths: [&[&str]; 3] =
        [&["spec", "template", "spec"], &["spec", "jobTemplate", "spec", "template", "spec"], &["spec"]];
    paths.into_iter().find_map(|path| workload.at(path)).unwrap_or(&Value::Null)
}

fn list<'a>(value: &'a Value, field: &str) -> &'a [Value] {
    value.get(field).and_then(Value::as_array).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stored_annotation_is_read_and_written_back() {
        let stored = object::json::parse(include_bytes!("links.fixture.json")).unwrap();
        let volumes = recorded(&stored);
        assert_eq!(volumes, Volumes::from([Volume::Claim("uploads".into()), Volume::StatefulSet("db".into())]));
        assert_eq!(Some(annotation(volumes.iter()).as_str()), stored.annotation(NEEDED_BY));
    }

    #[test]
    fn a_statefulset_has_the_claims_with_its_name_and_an_ordinal() {
        let set = Volume::StatefulSet("db".into());
        for (claim, expected) in [
            ("data-db-0", true),
            ("wal-log-db-12", true),
            ("data-mydb-0", false),
            ("data-db-copy", false),
            ("db-0", false),
        ] {
            assert_eq!(set.includes(claim), expected, "{claim}");
        }
    }

    #[test]
    fn the_secrets_and_claims_of_every_shape_of_workload_are_found() {
        let pod = "{containers: [{env: [{valueFrom: {secretKeyRef: {name: a}}}]}], initContainers: [{envFrom: [{secretRef: {name: b}}]}],
                    volumes: [{secret: {secretName: c}}, {projected: {sources: [{secret: {name: d}}]}}, {persistentVolumeClaim: {claimName: data}}],
                    imagePullSecrets: [{name: registry}]}";
        for shape in ["POD", "{template: {spec: POD}}", "{jobTemplate: {spec: {template: {spec: POD}}}}"] {
            let workload = object::yaml::parse(format!("{{spec: {}}}", shape.replace("POD", pod)).as_bytes()).unwrap();
            assert_eq!(used_secrets(&workload), ["a", "b", "c", "d"], "{shape}");
            assert_eq!(Vec::from_iter(mounted(&workload)), [Volume::Claim("data".into())], "{shape}");
        }
    }
}
