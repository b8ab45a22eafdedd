//! The names of objects, and access to their JSON.
//!
//! The oracles read objects with `serde_json`, so that they share no code with what they judge.

use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::fmt;

/// The label that assigns a namespace or an object to a tenant.
pub const TENANT: &str = "capsule.clastix.io/tenant";

/// The label that makes the kubelet of a node `ready`, `unready` or `silent`.
pub const KUBELET: &str = "kubelet";

/// An object's name, written as `Kind/namespace/name` or `Kind/name`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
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
        let [kind, namespace, name] =
            ["/kind", "/metadata/namespace", "/metadata/name"].map(|path| text(object, path).to_owned());
        Id { kind, namespace, name }
    }

    /// Returns the group version of a kind that the generated users write.
    pub fn api_version(&self) -> &'static str {
        match self.kind.as_str() {
            "Namespace" | "ConfigMap" | "Secret" | "PersistentVolumeClaim" | "Pod" | "Service" | "Node" => "v1",
            "Lease" => "coordination.k8s.io/v1",
            "Deployment" | "StatefulSet" | "DaemonSet" => "apps/v1",
            "Job" => "batch/v1",
            "RoleBinding" => "rbac.authorization.k8s.io/v1",
            "Application" => "core.oam.dev/v1beta1",
            _ => "capsule.clastix.io/v1beta2",
        }
    }
}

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
    text(object, "/metadata/uid")
}

pub fn label<'a>(object: &'a Value, key: &str) -> &'a str {
    object["metadata"]["labels"][key].as_str().unwrap_or_default()
}

pub fn is_terminating(object: &Value) -> bool {
    !text(object, "/metadata/deletionTimestamp").is_empty()
}
