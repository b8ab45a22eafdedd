//! The objects that a kubelet needs to run a Pod or to mount a PersistentVolume.

use compact_str::CompactString;
use kinds::read::Read;
use object::Value;

/// The annotation of a Pod that mirrors a kubelet's static Pod.
pub(crate) const MIRROR: &str = "kubernetes.io/config.mirror";
/// The volume types that have a `secretRef`.
const WITH_SECRET: [&str; 7] = ["cephfs", "cinder", "flexVolume", "iscsi", "rbd", "scaleIO", "storageos"];
/// The Secrets of a CSI volume that are for the node. The others are for the driver's controller.
const CSI_NODE_SECRETS: [&str; 3] = ["nodeExpandSecretRef", "nodePublishSecretRef", "nodeStageSecretRef"];

#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(crate) enum Kind {
    ConfigMap,
    Node,
    PersistentVolume,
    PersistentVolumeClaim,
    Pod,
    PodCertificateRequest,
    ResourceClaim,
    ResourceSlice,
    Secret,
    ServiceAccount,
    VolumeAttachment,
}

/// The name of an object, which need not exist.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(crate) struct Reference {
    pub kind: Kind,
    namespace: CompactString,
    name: CompactString,
}

impl Reference {
    pub fn new(kind: Kind, namespace: &str, name: &str) -> Self {
        Reference { kind, namespace: namespace.into(), name: name.into() }
    }
}

/// Returns the objects that a Pod refers to, possibly with repetitions.
pub(crate) fn of_pod(pod: &Value) -> Vec<Reference> {
    let (spec, status, mut found) = (pod.sub("spec"), pod.sub("status"), Vec::new());
    let mut add = |kind, name: &str| {
        if !name.is_empty() {
            found.push(Reference::new(kind, pod.namespace(), name));
        }
    };
    add(Kind::ServiceAccount, spec.text("serviceAccountName"));
    for secret in spec.list("imagePullSecrets") {
        add(Kind::Secret, secret.text("name"));
    }
    for container in ["initContainers", "containers", "ephemeralContainers"].iter().flat_map(|key| spec.list(key)) {
        for source in container.list("envFrom") {
            add(Kind::Secret, source.sub("secretRef").text("name"));
            add(Kind::ConfigMap, source.sub("configMapRef").text("name"));
        }
        for source in container.list("env").iter().map(|variable| variable.sub("valueFrom")) {
            add(Kind::Secret, source.sub("secretKeyRef").text("name"));
            add(Kind::ConfigMap, source.sub("configMapKeyRef").text("name"));
        }
    }
    for volume in spec.list("volumes") {
        add(Kind::Secret, volume.sub("secret").text("secretName"));
        add(Kind::Secret, volume.sub("azureFile").text("secretName"));
        add(Kind::Secret, volume.sub("csi").sub("nodePublishSecretRef").text("name"));
        for source in WITH_SECRET {
            add(Kind::Secret, volume.sub(source).sub("secretRef").text("name"));
        }
        add(Kind::ConfigMap, volume.sub("configMap").text("name"));
        for source in volume.sub("projected").list("sources") {
            add(Kind::Secret, source.sub("secret").text("name"));
            add(Kind::ConfigMap, source.sub("configMap").text("name"));
        }
        add(Kind::PersistentVolumeClaim, volume.sub("persistentVolumeClaim").text("claimName"));
        if volume.has("ephemeral") {
            add(Kind::PersistentVolumeClaim, &format!("{}-{}", pod.name(), volume.text("name")));
        }
    }
    for claim in spec.list("resourceClaims") {
        let mut generated = status.list("resourceClaimStatuses").iter();
        let generated =
            generated.find(|it| claim.has("resourceClaimTemplateName") && it.text("name") == claim.text("name"));
        add(Kind::ResourceClaim, generated.unwrap_or(claim).text("resourceClaimName"));
    }
    add(Kind::ResourceClaim, status.sub("extendedResourceClaimStatus").text("resourceClaimName"));
    found
}

/// Returns the Secrets that a node needs for the spec of a PersistentVolume.
pub(super) fn of_volume(spec: &Value) -> Vec<Reference> {
    let (claimed_in, azure) = (spec.sub("claimRef").text("namespace"), spec.sub("azureFile"));
    let in_tree = WITH_SECRET.iter().map(|source| spec.sub(source).sub("secretRef"));
    let secrets = in_tree.chain(CSI_NODE_SECRETS.iter().map(|key| spec.sub("csi").sub(key)));
    secrets
        .map(|secret| (secret.text("namespace"), secret.text("name")))
        .chain([(azure.text("secretNamespace"), azure.text("secretName"))])
        .filter(|(_, name)| !name.is_empty())
        .map(|(namespace, name)| {
            Reference::new(Kind::Secret, if namespace.is_empty() { claimed_in } else { namespace }, name)
        })
        .collect()
}
