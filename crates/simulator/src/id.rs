//! The names of objects, and access to their JSON.
//!
//! The oracles read objects with `serde_json`, so that they share no code with the system under test.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;

/// The label that assigns a namespace or an object to a tenant.
pub const TENANT: &str = "capsule.clastix.io/tenant";

/// The label of a namespace that has left its tenant.
pub const FORMER_TENANT: &str = "tenancy.stanchion.dev/former-tenant";

/// The label of a namespace in which a tenant may not write.
pub const CORDONED: &str = "projectcapsule.dev/cordoned";

/// The label of an object that a Tenant, a replication or a permit manages.
pub const MANAGED_BY: &str = "projectcapsule.dev/managed-by";

/// The label of an object that a replication or a permit protects.
pub const PROTECTED_BY: &str = "projectcapsule.dev/protected-by";

/// The label that names the Application of an object.
pub const APPLICATION: &str = "app.oam.dev/name";

/// The label of a ServiceAccount that gets the roles of a Tenant's promotions.
pub const PROMOTE: &str = "projectcapsule.dev/promote";

/// The label that makes the kubelet of a node `ready`, `unready` or `silent`.
pub const KUBELET: &str = "kubelet";

/// The label by which the GitOps tool finds its objects, as `kubectl apply --applyset` does.
pub const TRACKING: &str = "applyset.kubernetes.io/part-of";
/// The value of [`TRACKING`].
pub const APPLY_SET: &str = "platform";

/// The annotation by which a parent holds data until a user approves its deletion.
pub const CONFIRM: &str = "prune.stanchion.dev/confirm";
/// The annotation that limits how many objects a parent prunes at a time.
pub const MAX_COUNT: &str = "prune.stanchion.dev/max-count";
/// The annotation by which a user keeps data, whichever parent manages it.
pub const KEEP: &str = "prune.stanchion.dev/keep";

/// The annotation of a Secret or a ConfigMap whose values count as data.
pub const GENERATED: &str = "prune.stanchion.dev/generated";

/// The annotation without whose change an edit of an Application is not deployed.
pub const PUBLISH_VERSION: &str = "app.oam.dev/publishVersion";
/// The annotation in which an Application records its rollbacks.
pub const ROLLBACKS: &str = "app.stanchion.dev/rollbacks";
/// The annotation with the deadline after which the manager rolls an Application back.
pub const AUTO_ROLLBACK: &str = "app.stanchion.dev/auto-rollback";
pub const AUTO_ROLLBACK_PERIOD: &str = "app.stanchion.dev/auto-rollback-period";
/// The annotation of an Application that runs an earlier version without a change of its spec.
pub const HOLD: &str = "app.stanchion.dev/hold";
/// The label that stops the rollouts and the healing of an Application.
pub const PAUSE: &str = "controller.core.oam.dev/pause";
/// The annotation by which a workflow waits for the health of a plain object.
pub const WAIT_FOR_HEALTH: &str = "app.stanchion.dev/wait-for-health";
/// The annotation of a Pod whose containers never start.
pub const WAITING: &str = "simulated.stanchion.dev/waiting";
/// The annotation that lists the events for which a chart's manifest is a hook.
pub const HOOK: &str = "helm.sh/hook";
/// The annotation by which a chart keeps an object.
pub const RESOURCE_POLICY: &str = "helm.sh/resource-policy";

pub const CLAIM: &str = "PersistentVolumeClaim";
pub const CRD: &str = "CustomResourceDefinition";
/// The API group of the custom resources that users create.
pub const CUSTOM_GROUP: &str = "simulator.test";
/// The finalizer of a third party's operator.
pub const FINALIZER: &str = "simulator.test/operator";

/// The annotations by which a manifest states its purpose to the oracles. The product ignores them.
pub mod marks {
    /// The tenant for which a replication has rendered the object.
    pub const TENANT: &str = "simulator.test/tenant";
    /// The namespace whose tenant the object must not leave.
    pub const HOME: &str = "simulator.test/home";
    /// The object is declared under the condition `object == null`.
    pub const ONCE: &str = "simulator.test/once";
    /// The Secret without which the data of a claim cannot be read.
    pub const PASSWORD: &str = "simulator.test/password";
    /// The policy `whenDeleted` of the StatefulSet that has created a claim.
    pub const WHEN_DELETED: &str = "simulator.test/when-deleted";
    /// The permit that a RoleBinding belongs to.
    pub const PERMIT: &str = "simulator.test/permit";
    /// The duration of that permit, in seconds.
    pub const SECONDS: &str = "simulator.test/seconds";
    /// The end of the name of the claim that a ComponentDefinition renders.
    pub const SUFFIX: &str = "simulator.test/suffix";
    /// The label `part` of the namespaces for which a replication or its dependency cannot be rendered.
    pub const FAILS_IN: &str = "simulator.test/fails-in";
    /// The author of the object's parent may not create it.
    pub const FORBIDDEN: &str = "simulator.test/forbidden";
    /// A user has created the object, and no parent may adopt it.
    pub const UNMANAGED: &str = "simulator.test/unmanaged";
    /// The object leaves its parent only in a prune that exceeds a limit.
    pub const LIMITED: &str = "simulator.test/limited";
    /// The image of the Deployment on whose health the object's component depends.
    pub const AFTER: &str = "simulator.test/after";
    /// The key `version` that a ConfigMap has while no permit changes it.
    pub const RESTING: &str = "simulator.test/resting";
    /// The RoleBinding grants its access only while a parent declares it.
    pub const REVOCABLE: &str = "simulator.test/revocable";
}

/// The path of the Restore by which the backup tool reports errors.
pub const FAILED_RESTORE: &str = "default/partial";

/// The value that users write into the objects that they edit by hand.
pub const EDITED: &str = "edited";

/// The name by which a promise or a merge patch refers to every object of a kind in a namespace.
pub const ANY: &str = "*";

/// An object's name, written as `Kind/namespace/name` or `Kind/name`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Id {
    pub kind: String,
    pub namespace: String,
    pub name: String,
}

impl Id {
    /// Returns the ID for `namespace/name`, or for the name of a cluster-scoped object.
    pub fn new(kind: &str, path: &str) -> Self {
        let (namespace, name) = path.rsplit_once('/').unwrap_or(("", path));
        Id { kind: kind.to_owned(), namespace: namespace.to_owned(), name: name.to_owned() }
    }

    pub fn of(object: &Value) -> Self {
        let metadata = &object["metadata"];
        let owned = |value: &Value| value.as_str().unwrap_or_default().to_owned();
        Id { kind: owned(&object["kind"]), namespace: owned(&metadata["namespace"]), name: owned(&metadata["name"]) }
    }

    /// Returns the ID in an entry of an inventory or a report, which has no `metadata`.
    pub fn in_reference(entry: &Value) -> Self {
        let [kind, namespace, name] = ["/kind", "/namespace", "/name"].map(|field| text(entry, field).to_owned());
        Id { kind, namespace, name }
    }

    /// Returns the ID of another object in the same namespace.
    pub fn sibling(&self, kind: &str, name: &str) -> Self {
        Id { kind: kind.to_owned(), namespace: self.namespace.clone(), name: name.to_owned() }
    }

    /// Returns the namespace of the object, or its name if it is a namespace.
    pub fn place(&self) -> &str {
        if self.kind == "Namespace" { &self.name } else { &self.namespace }
    }

    /// Returns the plural of a kind that the generated users write.
    pub fn resource(&self) -> String {
        match self.kind.as_str() {
            "Policy" => "policies".to_owned(),
            "NetworkPolicy" => "networkpolicies".to_owned(),
            kind if kind.ends_with('s') => format!("{}es", kind.to_lowercase()),
            kind => format!("{}s", kind.to_lowercase()),
        }
    }

    /// Returns the group version of a kind that the generated users write.
    pub fn api_version(&self) -> &'static str {
        self.group().map_or(CAPSULE, |group| group.version)
    }

    /// Checks that the kind is known, and that the ID has a namespace exactly if its objects do.
    pub fn check(&self) -> Result<(), String> {
        let group = self.group().ok_or_else(|| format!("{self} has an unknown kind"))?;
        match (group.namespaced.contains(&self.kind.as_str()), self.namespace.is_empty()) {
            (true, true) => Err(format!("{self} lacks its namespace")),
            (false, false) => Err(format!("{self} has a namespace, but its kind is cluster-scoped")),
            _ => Ok(()),
        }
    }

    fn group(&self) -> Option<&'static Group> {
        GROUPS.iter().find(|group| group.namespaced.iter().chain(group.cluster_scoped).any(|kind| *kind == self.kind))
    }
}

/// The kinds of one API group that scenarios can name.
struct Group {
    version: &'static str,
    namespaced: &'static [&'static str],
    cluster_scoped: &'static [&'static str],
}

const CAPSULE: &str = "capsule.clastix.io/v1beta2";

const GROUPS: &[Group] = &[
    Group {
        version: "v1",
        namespaced: &["ConfigMap", "Secret", CLAIM, "Pod", "Service", "ServiceAccount", "ResourceQuota"],
        cluster_scoped: &["Namespace", "Node", "PersistentVolume"],
    },
    Group {
        version: "apps/v1",
        namespaced: &["Deployment", "StatefulSet", "DaemonSet", "ReplicaSet"],
        cluster_scoped: &[],
    },
    Group { version: "batch/v1", namespaced: &["Job", "CronJob"], cluster_scoped: &[] },
    Group { version: "autoscaling/v2", namespaced: &["HorizontalPodAutoscaler"], cluster_scoped: &[] },
    Group { version: "networking.k8s.io/v1", namespaced: &["Ingress", "NetworkPolicy"], cluster_scoped: &[] },
    Group { version: "rbac.authorization.k8s.io/v1", namespaced: &["RoleBinding"], cluster_scoped: &["ClusterRole"] },
    Group { version: "discovery.k8s.io/v1", namespaced: &["EndpointSlice"], cluster_scoped: &[] },
    Group { version: "coordination.k8s.io/v1", namespaced: &["Lease"], cluster_scoped: &[] },
    Group { version: "scheduling.k8s.io/v1", namespaced: &[], cluster_scoped: &["PriorityClass"] },
    Group { version: "storage.k8s.io/v1", namespaced: &[], cluster_scoped: &["StorageClass"] },
    Group { version: "apiextensions.k8s.io/v1", namespaced: &[], cluster_scoped: &[CRD] },
    Group { version: "velero.io/v1", namespaced: &["Restore"], cluster_scoped: &[] },
    Group {
        version: "simulator.test/v1",
        namespaced: &["Database", "Tuning", "Queue"],
        cluster_scoped: &["Workspace"],
    },
    Group { version: "core.oam.dev/v1alpha1", namespaced: &["Policy", "Workflow"], cluster_scoped: &[] },
    Group {
        version: "core.oam.dev/v1beta1",
        namespaced: &[
            "Application",
            "ApplicationRevision",
            "ComponentDefinition",
            "TraitDefinition",
            "PolicyDefinition",
            "WorkflowStepDefinition",
        ],
        cluster_scoped: &["ResourceTracker"],
    },
    Group {
        version: CAPSULE,
        namespaced: &["TenantResource", "ResourcePermit", "ResourcePermitTemplate", "ResourcePoolClaim", "CustomQuota"],
        cluster_scoped: &[
            "Tenant",
            "TenantOwner",
            "CapsuleConfiguration",
            "GlobalTenantResource",
            "GlobalResourcePermitTemplate",
            "ResourcePool",
            "GlobalCustomQuota",
            "GlobalResourceQuota",
        ],
    },
];

impl fmt::Display for Id {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.namespace.as_str() {
            "" => write!(f, "{}/{}", self.kind, self.name),
            namespace => write!(f, "{}/{namespace}/{}", self.kind, self.name),
        }
    }
}

impl From<String> for Id {
    fn from(text: String) -> Self {
        let (kind, path) = text.split_once('/').unwrap_or((&text, ""));
        Id::new(kind, path)
    }
}

impl From<Id> for String {
    fn from(id: Id) -> Self {
        id.to_string()
    }
}

/// Returns the string at a JSON pointer, or an empty one.
pub fn text<'a>(value: &'a Value, pointer: &str) -> &'a str {
    value.pointer(pointer).and_then(Value::as_str).unwrap_or_default()
}

/// Returns the array at a JSON pointer, or an empty one.
pub fn items<'a>(value: &'a Value, pointer: &str) -> &'a [Value] {
    value.pointer(pointer).and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

pub fn uid(object: &Value) -> &str {
    object["metadata"]["uid"].as_str().unwrap_or_default()
}

pub fn label<'a>(object: &'a Value, key: &str) -> &'a str {
    object["metadata"]["labels"][key].as_str().unwrap_or_default()
}

pub fn annotation<'a>(object: &'a Value, key: &str) -> &'a str {
    object["metadata"]["annotations"][key].as_str().unwrap_or_default()
}

pub fn is_terminating(object: &Value) -> bool {
    object["metadata"]["deletionTimestamp"].is_string()
}

/// Returns the status of a condition, or an empty string.
pub fn condition<'a>(object: &'a Value, kind: &str) -> &'a str {
    items(object, "/status/conditions").iter().find(|it| it["type"] == kind).map_or("", |it| text(it, "/status"))
}

/// An object whose deletion a parent holds.
pub struct Hold<'a> {
    pub uid: &'a str,
    pub reason: &'a str,
}

/// Returns the holds in the status of an Application or a replication.
pub fn held(parent: &Value) -> impl Iterator<Item = Hold<'_>> {
    let of_replication = items(parent, "/status/processedItems").iter().map(|item| &item["status"]["hold"]);
    let all = items(parent, "/status/heldDeletions/objects").iter().chain(of_replication);
    all.map(|hold| Hold { uid: text(hold, "/uid"), reason: text(hold, "/reason") }).filter(|hold| !hold.uid.is_empty())
}
