//! The Secrets and ConfigMaps that a Pod refers to, and the kubelet's errors when one of them or a key is missing.

use super::container::Container;
use kinds::read::Read;
use object::{Value, go};
use std::collections::{BTreeMap, BTreeSet};

/// Every namespace of a cluster has this ConfigMap, even if the controller that publishes it is disabled here.
const ROOT_CA: &str = "kube-root-ca.crt";

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum SourceKind {
    ConfigMap,
    Secret,
}

/// A Secret or ConfigMap in the Pod's namespace.
pub(super) type Source<'p> = (SourceKind, &'p str);

/// The sources that were looked up, with `None` for those that do not exist. Any other source counts as complete.
#[derive(Debug, Default)]
pub(super) struct Sources<'p>(pub BTreeMap<Source<'p>, Option<Value>>);

/// A reference that is not optional.
struct Reference<'p> {
    source: Source<'p>,
    keys: Vec<&'p str>,
}

/// Returns the sources without which a Pod cannot run.
pub(super) fn required(pod: &Value) -> BTreeSet<Source<'_>> {
    let references = Container::specs(pod).flat_map(of_environment).chain(mounted_volumes(pod).flat_map(of_volume));
    references.map(|reference| reference.source).filter(|source| *source != (SourceKind::ConfigMap, ROOT_CA)).collect()
}

impl<'p> Sources<'p> {
    /// Returns the first error in resolving a container's environment variables.
    pub fn environment_error(&self, namespace: &str, container: &'p Value) -> Option<String> {
        of_environment(container).find_map(|reference| {
            let (kind, name) = reference.source;
            // Environment variables cannot use a ConfigMap's binaryData.
            self.error(&reference, &["data"], |key| format!("couldn't find key {key} in {kind:?} {namespace}/{name}"))
        })
    }

    /// Returns the message of the FailedMount Event for each volume that cannot be mounted.
    pub fn mount_errors(&self, pod: &'p Value) -> Vec<String> {
        let message = |volume: &'p Value| {
            let mut errors: Vec<String> = Vec::new();
            for error in of_volume(volume).filter_map(|reference| self.file_error(&reference)) {
                if !errors.contains(&error) {
                    errors.push(error);
                }
            }
            let cause = if errors.len() > 1 { format!("[{}]", errors.join(", ")) } else { errors.pop()? };
            Some(format!("MountVolume.SetUp failed for volume {} : {cause}", go::quote(volume.text("name"))))
        };
        mounted_volumes(pod).filter_map(message).collect()
    }

    fn file_error(&self, reference: &Reference<'p>) -> Option<String> {
        self.error(reference, &["data", "binaryData"], |key| match reference.source.0 {
            SourceKind::ConfigMap => format!("configmap references non-existent config key: {key}"),
            SourceKind::Secret => format!("references non-existent secret key: {key}"),
        })
    }

    fn error(&self, reference: &Reference<'p>, fields: &[&str], no_key: impl Fn(&str) -> String) -> Option<String> {
        let Some(object) = self.0.get(&reference.source)? else {
            let (kind, name) = reference.source;
            return Some(format!("{} {} not found", format!("{kind:?}").to_lowercase(), go::quote(name)));
        };
        let exists = |key: &str| fields.iter().any(|field| object.members(field).contains_key(key));
        reference.keys.iter().find(|key| !exists(key)).map(|key| no_key(key))
    }
}

/// Returns the volumes that a container mounts. The kubelet ignores the others.
fn mounted_volumes(pod: &Value) -> impl Iterator<Item = &Value> {
    let mounts = Container::specs(pod).flat_map(|container| container.list("volumeMounts"));
    let names: BTreeSet<&str> = mounts.map(|mount| mount.text("name")).collect();
    pod.sub("spec").list("volumes").iter().filter(move |volume| names.contains(volume.text("name")))
}

fn of_environment(container: &Value) -> impl Iterator<Item = Reference<'_>> {
    let whole = container.list("envFrom").iter().filter_map(|entry| reference(entry, "configMapRef", "secretRef"));
    let single = container.list("env").iter().map(|entry| entry.sub("valueFrom"));
    whole.chain(single.filter_map(|entry| reference(entry, "configMapKeyRef", "secretKeyRef")))
}

fn of_volume(volume: &Value) -> impl Iterator<Item = Reference<'_>> {
    let entries = std::iter::once(volume).chain(volume.sub("projected").list("sources"));
    entries.filter_map(|entry| reference(entry, "configMap", "secret"))
}

/// Reads the reference in one of two fields of an entry, unless it is optional.
fn reference<'p>(entry: &'p Value, config_map: &str, secret: &str) -> Option<Reference<'p>> {
    let (kind, field) =
        [(SourceKind::ConfigMap, config_map), (SourceKind::Secret, secret)].into_iter().find(|(_, f)| entry.has(f))?;
    let selector = entry.sub(field);
    let name = selector.text(if selector.has("secretName") { "secretName" } else { "name" });
    let keys = std::iter::once(selector).chain(selector.list("items")).filter_map(|item| item.get("key")?.as_str());
    (!selector.flag("optional")).then(|| Reference { source: (kind, name), keys: keys.collect() })
}
