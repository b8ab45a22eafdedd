//! The manifests that several workloads use.

use crate::id::{CRD, CUSTOM_GROUP, HOOK, Id, TENANT, WAITING, marks};
use serde_json::{Value, json};

/// The size of a claim that has not grown.
pub const CLAIM_SIZE: &str = "1Gi";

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
    json!({"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": CLAIM_SIZE}}})
}

/// Returns a Job whose Pod runs for some seconds, and which is deleted then.
pub fn job(path: &str, seconds: u32) -> Value {
    let mut job = lasting_job(path, seconds);
    job["spec"]["ttlSecondsAfterFinished"] = 0.into();
    job
}

/// Returns a Job whose Pod runs for some seconds, and which stays afterwards.
pub fn lasting_job(path: &str, seconds: u32) -> Value {
    let template = json!({
        "metadata": {"annotations": {"simulated.stanchion.dev/run-for": format!("{seconds}s")}},
        "spec": {"restartPolicy": "Never", "containers": [{"name": "main", "image": "job:1"}]},
    });
    object("Job", path, json!({"spec": {"template": template}}))
}

/// Returns a Job that a chart runs for some events. Helm would miss the result of one with a TTL.
pub fn hook(name: &str, events: &str) -> Value {
    annotated(lasting_job(name, 1), HOOK, events)
}

/// Returns a Job that fails at its first attempt.
pub fn failing(mut job: Value) -> Value {
    job["spec"]["backoffLimit"] = 0.into();
    job["spec"]["template"]["metadata"]["annotations"]["simulated.stanchion.dev/exit-code"] = "1".into();
    job
}

/// Returns a manifest with another annotation.
pub fn annotated(mut manifest: Value, key: &str, value: &str) -> Value {
    manifest["metadata"]["annotations"][key] = value.into();
    manifest
}

/// Returns a RoleBinding of a ClusterRole to one user.
pub fn role_binding(path: &str, role: &str, user: &str) -> Value {
    let role = json!({"apiGroup": "rbac.authorization.k8s.io", "kind": "ClusterRole", "name": role});
    object("RoleBinding", path, json!({"roleRef": role, "subjects": [{"kind": "User", "name": user}]}))
}

/// Returns a Deployment or a StatefulSet with one replica.
pub fn workload(kind: &str, name: &str, image: &str) -> Value {
    let labels = json!({"app": name});
    let template = json!({"metadata": {"labels": labels}, "spec": {"containers": [{"name": "main", "image": image}]}});
    object(kind, name, json!({"spec": {"replicas": 1, "selector": {"matchLabels": labels}, "template": template}}))
}

/// Returns the volume of a Pod that mounts the claim `data`.
pub fn data_volume() -> Value {
    json!({"name": "data", "persistentVolumeClaim": {"claimName": "data"}})
}

/// Returns the Deployment `web` with some volumes.
pub fn mounting(volumes: &[Value]) -> Value {
    let mut web = workload("Deployment", "web", "web:1");
    web["spec"]["template"]["spec"]["volumes"] = volumes.into();
    web
}

/// Returns a Deployment whose Pods never start.
pub fn never_starting(mut deployment: Value) -> Value {
    let template = &mut deployment["spec"]["template"];
    *template = annotated(template.take(), WAITING, "ImagePullBackOff");
    // The default would pass after the cluster counts as recovered.
    deployment["spec"]["progressDeadlineSeconds"] = 45.into();
    deployment
}

/// Returns the component of an Application that has some manifests.
pub fn component(name: &str, objects: Vec<Value>) -> Value {
    json!({"name": name, "type": "k8s-objects", "properties": {"objects": objects}})
}

/// Returns a StatefulSet whose claims have the policy `when_deleted`, and may need the Secret `password`.
pub fn stateful_set(name: &str, when_deleted: &str, password: Option<&str>) -> Value {
    let mut set = workload("StatefulSet", name, "database:1");
    let mut claim =
        annotated(json!({"metadata": {"name": "state"}, "spec": claim_spec()}), marks::WHEN_DELETED, when_deleted);
    if let Some(password) = password {
        claim = annotated(claim, marks::PASSWORD, password);
        set["spec"]["template"]["spec"]["containers"][0]["envFrom"] = json!([{"secretRef": {"name": password}}]);
    }
    set["spec"]["volumeClaimTemplates"] = json!([claim]);
    set["spec"]["persistentVolumeClaimRetentionPolicy"] = json!({"whenDeleted": when_deleted, "whenScaled": "Delete"});
    set
}

/// Returns the Secret that joins the member cluster.
pub fn member_cluster() -> Value {
    let labels = json!({"cluster.core.oam.dev/cluster-credential-type": "ServiceAccountToken"});
    let data = json!({"endpoint": "https://member.invalid", "token": "unused"});
    object("Secret", "vela-system/member", json!({"metadata": {"labels": labels}, "stringData": data}))
}

/// Returns a policy of an Application.
pub fn policy(name: &str, kind: &str, properties: Value) -> Value {
    json!({"name": name, "type": kind, "properties": properties})
}

/// Returns a CRD whose spec has some string fields.
pub fn custom_kind(kind: &str, fields: &[&str]) -> Value {
    let plural = format!("{}s", kind.to_lowercase());
    let properties = Value::from_iter(fields.iter().map(|field| (*field, json!({"type": "string"}))));
    let schema = json!({"type": "object", "properties": {"spec": {"type": "object", "properties": properties}}});
    let version = json!({"name": "v1", "served": true, "storage": true, "schema": {"openAPIV3Schema": schema}});
    let names = json!({"kind": kind, "plural": plural});
    let spec = json!({"group": CUSTOM_GROUP, "scope": "Namespaced", "names": names, "versions": [version]});
    object(CRD, &format!("{plural}.{CUSTOM_GROUP}"), json!({"spec": spec}))
}

/// Returns a ClusterRole that allows everything on some resources.
pub fn cluster_role(name: &str, group: &str, resources: &[&str]) -> Value {
    object("ClusterRole", name, json!({"rules": [{"apiGroups": [group], "resources": resources, "verbs": ["*"]}]}))
}

/// Returns the component of a Helm release whose chart renders some manifests.
pub fn chart(name: &str, objects: Vec<Value>) -> Value {
    let chart = json!({"source": "https://charts.invalid/objects-1.0.0.tgz"});
    json!({"name": name, "type": "helmchart", "properties": {"chart": chart, "values": {"objects": objects}}})
}

/// Returns a PersistentVolume that no provisioner has created.
pub fn volume(name: &str) -> Value {
    let spec = json!({
        "accessModes": ["ReadWriteOnce"], "capacity": {"storage": CLAIM_SIZE}, "hostPath": {"path": "/data"},
        "storageClassName": "manual",
    });
    object("PersistentVolume", name, json!({"spec": spec}))
}

/// Returns a claim that names a volume.
pub fn claim_of(path: &str, volume: &Value) -> Value {
    let mut manifest = claim(path);
    manifest["spec"]["storageClassName"] = volume["spec"]["storageClassName"].clone();
    manifest["spec"]["volumeName"] = volume["metadata"]["name"].clone();
    manifest
}

/// Returns a Pod with one container.
pub fn pod(path: &str, image: &str) -> Value {
    object("Pod", path, json!({"spec": {"containers": [{"name": "main", "image": image}]}}))
}
