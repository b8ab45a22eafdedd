//! The manifests that several workloads use.

use crate::id::{Id, TENANT};
use serde_json::{Value, json};

/// Returns an object with the given top-level fields. `path` is `name` or `namespace/name`.
pub fn object(kind: &str, path: &str, mut fields: Value) -> Value {
    let id = Id::new(kind, path);
    (fields["apiVersion"], fields["kind"]) = (id.api_version().into(), kind.into());
    fields["metadata"]["name"] = id.name.into();
    if !id.namespace.is_empty() {
        fields["metadata"]["namespace"] = id.namespace.into();
    }
    fields
}

pub fn namespace(name: &str, labels: Value) -> Value {
    object("Namespace", name, json!({"metadata": {"labels": labels}}))
}

pub fn tenant_namespace(name: &str, tenant: &str) -> Value {
    namespace(name, json!({TENANT: tenant}))
}

/// Returns a Tenant that the member owns.
pub fn tenant(name: &str, mut spec: Value) -> Value {
    let roles = ["admin", "capsule-namespace-deleter", "stanchion-application-editor"];
    spec["owners"] = json!([{"kind": "User", "name": "alice", "clusterRoles": roles}]);
    object("Tenant", name, json!({"spec": spec}))
}

pub fn config_map(path: &str, data: Value) -> Value {
    object("ConfigMap", path, json!({"data": data}))
}

pub fn claim(path: &str) -> Value {
    object("PersistentVolumeClaim", path, json!({"spec": claim_spec()}))
}

pub fn claim_spec() -> Value {
    json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})
}

/// Returns a Job whose Pod runs for some seconds.
pub fn job(path: &str, seconds: u32) -> Value {
    let template = json!({
        "metadata": {"annotations": {"simulated.stanchion.dev/run-for": format!("{seconds}s")}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "job:1"}]},
    });
    object("Job", path, json!({"spec": {"ttlSecondsAfterFinished": 0, "template": template}}))
}
