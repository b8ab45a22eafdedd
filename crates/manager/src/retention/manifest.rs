//! The part of a PersistentVolumeClaim from which it can be created again.

use object::{Map, Value, json, map};

/// The largest manifest in bytes. All annotations of a volume share 256 KiB, which a claim must not be able to exhaust.
const MAX_SIZE: usize = 32 * 1024;

/// The prefixes of the labels and annotations that a new claim does not inherit. They describe the former binding, are
/// reserved for the manager, or would let a GitOps tool prune the claim again.
const DROPPED: [&str; 10] = [
    "pv.kubernetes.io/",
    "volume.kubernetes.io/",
    "volume.beta.kubernetes.io/storage-provisioner",
    "retention.stanchion.dev/",
    "projectcapsule.dev/protected-by",
    "protection.projectcapsule.dev/",
    "kubectl.kubernetes.io/last-applied-configuration",
    "applyset.kubernetes.io/",
    "argocd.argoproj.io/tracking-id",
    "kustomize.toolkit.fluxcd.io/name",
];

/// The name, labels, annotations and spec of a claim, without its volume.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Manifest(Value);

impl Manifest {
    /// Returns the manifest of a live claim. One that is too large loses its annotations, then its labels and selector.
    pub fn of(claim: &Value) -> Manifest {
        let spec = claim.get("spec").cloned().unwrap_or_default();
        let mut manifest = Value::from(map! { "metadata" => inherited_metadata(claim), "spec" => spec });
        manifest.remove_at(&["spec", "volumeName"]);
        for path in [["metadata", "annotations"], ["metadata", "labels"], ["spec", "selector"]] {
            if json::to_vec(&manifest).len() <= MAX_SIZE {
                break;
            }
            manifest.remove_at(&path);
        }
        Manifest(manifest)
    }

    /// Parses the result of [`Manifest::to_json`].
    pub fn parse(text: &str) -> Option<Manifest> {
        let manifest = json::parse(text.as_bytes()).ok()?;
        let has_spec = manifest.get("spec").and_then(Value::as_object).is_some();
        let has_name = !manifest.namespace().is_empty() && !manifest.name().is_empty();
        (has_spec && has_name).then_some(Manifest(manifest))
    }

    pub fn to_json(&self) -> String {
        json::to_string(&self.0)
    }

    pub fn namespace(&self) -> &str {
        self.0.namespace()
    }

    pub fn name(&self) -> &str {
        self.0.name()
    }

    /// Returns the manifest under another name.
    pub fn renamed(&self, namespace: &str, name: &str) -> Manifest {
        let mut manifest = self.0.clone();
        manifest.set_at(&["metadata", "namespace"], namespace.into());
        manifest.set_at(&["metadata", "name"], name.into());
        Manifest(manifest)
    }

    /// Returns a claim that names a volume.
    pub fn to_claim(&self, volume: &str) -> Value {
        let mut claim = self.0.clone();
        claim.set_at(&["apiVersion"], "v1".into());
        claim.set_at(&["kind"], "PersistentVolumeClaim".into());
        claim.set_at(&["spec", "volumeName"], volume.into());
        claim
    }
}

/// Returns the metadata with which a claim or a Secret is created again.
pub(super) fn inherited_metadata(object: &Value) -> Map {
    let mut metadata = map! { "namespace" => object.namespace(), "name" => object.name() };
    for field in ["labels", "annotations"] {
        let mut entries: Map = object.at(&["metadata", field]).and_then(Value::as_object).cloned().unwrap_or_default();
        entries.retain(|key, _| !DROPPED.iter().any(|prefix| key.starts_with(prefix)));
        if !entries.is_empty() {
            metadata.insert(field, entries);
        }
    }
    metadata
}

#[cfg(test)]
mod tests {
    use super::*;

    fn claim() -> Value {
        let text = "{metadata: {namespace: a, name: data, uid: u, ownerReferences: [{uid: o}], labels: {app: db},
            annotations: {pv.kubernetes.io/bind-completed: 'yes', note: kept}}, spec: {volumeName: v}, status: {}}";
        object::yaml::parse(text.as_bytes()).unwrap()
    }

    #[test]
    fn a_manifest_has_nothing_of_the_former_binding() {
        assert_eq!(
            Manifest::of(&claim()).to_json(),
            r#"{"metadata":{"annotations":{"note":"kept"},"labels":{"app":"db"},"name":"data","namespace":"a"},"spec":{}}"#
        );
    }

    #[test]
    fn large_annotations_are_dropped() {
        let mut claim = claim();
        claim.set_at(&["metadata", "annotations", "note"], "x".repeat(MAX_SIZE).into());
        assert_eq!(
            Manifest::of(&claim).to_json(),
            r#"{"metadata":{"labels":{"app":"db"},"name":"data","namespace":"a"},"spec":{}}"#
        );
    }
}
