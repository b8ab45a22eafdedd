//! Records on a Secret which volumes or other data may need it, and finds out whether any of them remains.
//!
//! A workload shows which Secrets belong to which claims, but the claims outlive it. The link is therefore stored before the
//! workload or the claim leaves its parent. It consists of names, so it survives a restore.

use std::collections::BTreeSet;

use client::resources::{PERSISTENT_VOLUME_CLAIMS, STATEFUL_SETS};
use client::{Client, Error};
use compact_str::CompactString;
use object::Value;
use object::names::path_segment;
use runtime::internal::for_each_served;
use runtime::status::is_deleted;

use super::Content;
use super::applied::Applied;
use super::contents::metadata;
use super::scaling::ordinals;
use crate::identity::ObjectKey;
use crate::prune::{APPLICATION_NAME, GENERATED, Rules, STATEFUL_SET, has_claims, kind_of};

/// Annotation of a Secret or a generated ConfigMap: the [`Volume`]s that may need its values, separated by commas.
pub const NEEDED_BY: &str = "prune.stanchion.dev/needed-by";

pub(super) const CLAIM: (&str, &str) = ("", "PersistentVolumeClaim");

/// The number of Pods of a StatefulSet whose claims are considered. Its replicas can be any number.
const MAX_PODS: usize = 1000;

/// The start of a cluster-scoped object in [`NEEDED_BY`].
const CLUSTER: &str = "cluster";

/// One or more claims in the namespace of a Secret, or other data that may need it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Volume {
    /// The claim with this name.
    Claim(CompactString),
    /// The claims that the StatefulSet with this name has created.
    StatefulSet(CompactString),
    /// A PersistentVolume, a custom resource that owns data, or an object of a kind that the user has listed.
    Object {
        /// Its API group.
        group: CompactString,
        /// Its kind.
        kind: CompactString,
        /// Its name.
        name: CompactString,
        /// Whether it is in the namespace of the Secret, as opposed to none.
        is_namespaced: bool,
    },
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

    /// Returns the volume that an object is, if it is data that may need a Secret and [`Volume::of`] does not know its kind.
    pub fn of_content(content: Content, key: &ObjectKey) -> Option<Self> {
        let is_other = Volume::of(key, &Value::Null).is_none() && content.needs_secrets(key);
        let ObjectKey { group, kind, namespace, name } = key.clone();
        is_other.then_some(Volume::Object { group, kind, name, is_namespaced: !namespace.is_empty() })
    }

    /// Like [`Volume::of_content`], for an object of which only the kind is known.
    pub(crate) fn of_other(rules: &Rules, key: &ObjectKey) -> Option<Self> {
        Volume::of_content(Content::of(rules, key, &Value::Null), key)
    }

    /// Returns the object that a Secret in a namespace refers to.
    pub fn key(&self, namespace: &str) -> ObjectKey {
        let ((group, kind), name) = match self {
            Volume::Claim(name) => (CLAIM, name),
            Volume::StatefulSet(name) => (STATEFUL_SET, name),
            Volume::Object { group, kind, name, .. } => ((group.as_str(), kind.as_str()), name),
        };
        let namespace = if matches!(self, Volume::Object { is_namespaced: false, .. }) { "" } else { namespace };
        ObjectKey { group: group.into(), kind: kind.into(), namespace: namespace.into(), name: name.clone() }
    }

    /// Returns whether a claim belongs to the volume. Only the name `TEMPLATE-SET-ORDINAL` ties one to its StatefulSet.
    pub(super) fn includes(&self, claim: &str) -> bool {
        match self {
            Volume::Claim(name) => name == claim,
            Volume::StatefulSet(name) => claim.rsplit_once('-').is_some_and(|(prefix, ordinal)| {
                ordinal.parse::<u32>().is_ok() && prefix.strip_suffix(name.as_str()).is_some_and(|it| it.ends_with('-'))
            }),
            Volume::Object { .. } => false,
        }
    }

    fn parse(text: &str) -> Option<Self> {
        let (kind, name, is_namespaced) = match Vec::from_iter(text.trim().split('/'))[..] {
            ["claim", name] => return Some(Volume::Claim(name.into())),
            ["statefulset", name] => return Some(Volume::StatefulSet(name.into())),
            [kind, name] => (kind, name, true),
            [CLUSTER, kind, name] => (kind, name, false),
            _ => return None,
        };
        let (kind, group) = kind.split_once('.').unwrap_or((kind, ""));
        let is_valid = !name.is_empty() && [group, name].iter().all(|part| path_segment(part).is_empty());
        is_valid.then(|| Volume::Object { group: group.into(), kind: kind.into(), name: name.into(), is_namespaced })
    }

    fn text(&self) -> String {
        match self {
            Volume::Claim(name) => format!("claim/{name}"),
            Volume::StatefulSet(name) => format!("statefulset/{name}"),
            Volume::Object { group, kind, name, is_namespaced } => {
                let kind = if group.is_empty() { kind.to_string() } else { format!("{kind}.{group}") };
                if *is_namespaced { format!("{kind}/{name}") } else { format!("{CLUSTER}/{kind}/{name}") }
            }
        }
    }
}

/// Returns the volumes in the annotation of a Secret.
pub fn recorded(secret: &Value) -> Volumes {
    secret.annotation(NEEDED_BY).unwrap_or_default().split(',').filter_map(Volume::parse).collect()
}

/// Returns whether the annotation would have an effect on a Secret: an Application manages it, or it was generated.
pub fn is_linkable(secret: &Value) -> bool {
    secret.label(APPLICATION_NAME).is_some() || secret.annotation(GENERATED) == Some("true")
}

/// Returns the volumes that an object is or creates, or that it has applied in its own namespace if it is a parent.
pub fn provided(key: &ObjectKey, object: &Value) -> Volumes {
    let applied = applied_nearby(key, object).filter_map(|it| Volume::of(&it, &Value::Null));
    Volume::of(key, object).into_iter().chain(applied).collect()
}

/// Returns the same as [`provided`] for the other kinds of data.
pub(crate) fn provided_other(rules: &Rules, key: &ObjectKey, object: &Value) -> Volumes {
    applied_nearby(key, object).chain([key.clone()]).filter_map(|it| Volume::of_other(rules, &it)).collect()
}

fn applied_nearby(key: &ObjectKey, parent: &Value) -> impl Iterator<Item = ObjectKey> {
    let applied = Applied::of(key, parent).into_iter().flat_map(|it| it.items).map(|item| item.identity.object());
    applied.filter(|it| it.namespace == key.namespace)
}

/// Returns the volumes that an object is, creates or mounts.
pub fn used_volumes(key: &ObjectKey, object: &Value) -> Volumes {
    Volume::of(key, object).into_iter().chain(mounted(object)).collect()
}

/// Returns whether an object is a workload with both volumes and Secrets.
pub fn is_consumer(key: &ObjectKey, object: &Value) -> bool {
    !used_secrets(object).is_empty() && !used_volumes(key, object).is_empty()
}

/// Returns the claims that the Pods of a workload mount by name.
pub fn mounted(workload: &Value) -> impl Iterator<Item = Volume> {
    let volumes = list(pod_spec(workload), "volumes").iter();
    volumes.filter_map(|volume| Some(Volume::Claim(volume.str_at(&["persistentVolumeClaim", "claimName"])?.into())))
}

/// Returns the claims that the Pods of a workload use, by name or through the templates of a StatefulSet.
pub fn claims_in_use(workload: &Value) -> impl Iterator<Item = Volume> {
    mounted(workload).chain(templated_claims(workload).map(|(name, _)| Volume::Claim(name.into())))
}

/// Returns the name and the template of each claim that a StatefulSet has for its Pods.
pub fn templated_claims(set: &Value) -> impl Iterator<Item = (String, &Value)> {
    list(set.get("spec").unwrap_or(&Value::Null), "volumeClaimTemplates").iter().flat_map(move |template| {
        ordinals(set)
            .take(MAX_PODS)
            .map(move |ordinal| (format!("{}-{}-{ordinal}", template.name(), set.name()), template))
    })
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
    // The template of a workload is not validated as strictly as a Pod.
    names.retain(|name| !name.is_empty() && path_segment(name).is_empty());
    names
}

/// Returns whether a workload has claims, and reads a key of a Secret, by its name or with the whole Secret.
pub fn needs_key(workload: &Value, secret: &str, key: &str) -> bool {
    let pod = pod_spec(workload);
    let variables = list(pod, "containers").iter().chain(list(pod, "initContainers")).flat_map(|it| list(it, "env"));
    let references = variables.filter_map(|variable| variable.at(&["valueFrom", "secretKeyRef"]));
    let of_other_keys =
        references.filter(|it| it.str_at(&["name"]) == Some(secret) && it.str_at(&["key"]) != Some(key));
    let uses = used_secrets(workload).into_iter().filter(|name| *name == secret);
    claims_in_use(workload).next().is_some() && uses.count() > of_other_keys.count()
}

/// Returns the volumes of which an object exists and is not being deleted. If a request is forbidden, all may exist.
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
    for volume in volumes.iter().filter(|volume| matches!(volume, Volume::Object { .. })) {
        if exists(client, &volume.key(namespace)).await? {
            remaining.insert(volume.clone());
        }
    }
    Ok(remaining)
}

/// Returns whether an object exists and is not being deleted.
async fn exists(client: &Client, key: &ObjectKey) -> Result<bool, Error> {
    let resource = client.preferred_resource(&key.group, &key.kind).await?;
    let Some(resource) = resource.filter(|resource| resource.namespaced != key.namespace.is_empty()) else {
        return Ok(false);
    };
    Ok(client.api(&resource).find(&key.namespace, &key.name).await?.is_some_and(|object| !is_deleted(&object)))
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
    fn a_stored_annotation_names_other_kinds_of_data() {
        let stored = object::json::parse(include_bytes!("links-objects.fixture.json")).unwrap();
        let volumes = recorded(&stored);
        let keys = Vec::from_iter(volumes.iter().map(|volume| volume.key("shop").to_string()));
        assert_eq!(
            keys,
            ["PersistentVolumeClaim shop/uploads", "PersistentVolume disk", "Cluster.postgresql.cnpg.io shop/main"]
        );
        assert_eq!(Some(annotation(volumes.iter()).as_str()), stored.annotation(NEEDED_BY));
        for invalid in ["Cluster/", "Cluster/..", "Cluster.../main", "other/Cluster/main"] {
            assert_eq!(Volume::parse(invalid), None, "{invalid}");
        }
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
