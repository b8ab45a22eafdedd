//! The fields by which an object refers to other objects.

use super::{CLAIM, Name, scoped};
use crate::input::type_of;
use crate::repository::fields::{entries, given, is_true, list, scalar, text};
use crate::unknown::has_placeholder;
use object::Value;

const SUB_PATH: &str = "subPath";

/// A field that names another object, and possibly a key or a port of it.
pub(super) struct Reference<'a> {
    pub field: String,
    pub kind: &'a str,
    pub name: &'a str,
    pub part: Option<String>,
}

impl<'a> Reference<'a> {
    /// Returns the object that it names in `user`.
    pub fn target(&self, user: &'a Value) -> Name<'a> {
        scoped([self.kind, user.namespace(), self.name])
    }

    /// Returns whether another field names the object, and this one only a key of it.
    pub fn is_indirect(&self) -> bool {
        self.field.ends_with(SUB_PATH)
    }

    /// Returns whether two references differ at most in their names, their parts and their positions in lists.
    pub fn is_like(&self, other: &Reference) -> bool {
        let [own, others] = [&self.field, &other.field].map(|field| field.chars().filter(|c| !c.is_ascii_digit()));
        self.kind == other.kind && own.eq(others)
    }
}

/// Returns the required references of an object. A review has more of them.
pub(super) fn references(object: &Value, reviews: bool) -> Vec<Reference<'_>> {
    let mut found = Vec::new();
    match type_of(object) {
        ("", _, "Pod") | ("apps" | "batch" | "networking.k8s.io" | "gateway.networking.k8s.io" | "autoscaling", ..) => {
            object.get("spec").into_iter().for_each(|spec| collect(spec, &mut vec![Step::Key("spec")], &mut found));
        }
        _ => {}
    }
    if reviews {
        found.extend(names(object));
        found.extend(sub_paths(object));
    }
    found
}

/// Returns the Pod template or the Pod of an object, as the path and the value of its spec.
fn pod_spec(object: &Value) -> Option<(String, &Value)> {
    let path: &[&str] = match type_of(object) {
        ("", _, "Pod") => &["spec"],
        ("batch", _, "CronJob") => &["spec", "jobTemplate", "spec", "template", "spec"],
        ("apps" | "batch", ..) => &["spec", "template", "spec"],
        _ => return None,
    };
    Some((path.join("."), object.at(path)?))
}

/// Returns the items of a list with their fields. `prefix` is the field of `parent`, with a final dot.
fn items<'a>(prefix: &str, parent: &'a Value, key: &str) -> Vec<(String, &'a Value)> {
    list(parent, &[key]).iter().enumerate().map(|(index, item)| (format!("{prefix}{key}[{index}]"), item)).collect()
}

fn containers<'a>(field: &str, pod: &'a Value) -> Vec<(String, &'a Value)> {
    ["initContainers", "containers"].map(|key| items(&format!("{field}."), pod, key)).concat()
}

/// Returns the references to ServiceAccounts, pull Secrets, roles and classes.
fn names(object: &Value) -> Vec<Reference<'_>> {
    let mut named = Vec::new();
    let mut pull_secrets = Vec::new();
    if let Some((field, pod)) = pod_spec(object) {
        let keys = [
            ("ServiceAccount", "serviceAccountName"),
            ("PriorityClass", "priorityClassName"),
            ("RuntimeClass", "runtimeClassName"),
        ];
        named.extend(keys.map(|(kind, key)| (kind, field.clone(), pod, key)));
        pull_secrets = items(&format!("{field}."), pod, "imagePullSecrets");
    }
    let child = |key: &str| object.get(key).unwrap_or(&Value::Null);
    match type_of(object) {
        ("", _, "ServiceAccount") => pull_secrets = items("", object, "imagePullSecrets"),
        ("", _, CLAIM) => named.push(("StorageClass", "spec".to_owned(), child("spec"), "storageClassName")),
        ("apps", _, "StatefulSet") => {
            for (field, claim) in items("spec.", child("spec"), "volumeClaimTemplates") {
                named.extend(
                    claim.get("spec").map(|spec| ("StorageClass", format!("{field}.spec"), spec, "storageClassName")),
                );
            }
        }
        ("networking.k8s.io", _, "Ingress") => {
            named.push(("IngressClass", "spec".to_owned(), child("spec"), "ingressClassName"));
        }
        ("rbac.authorization.k8s.io", _, "RoleBinding" | "ClusterRoleBinding") => {
            named.push((text(object, &["roleRef", "kind"]), "roleRef".to_owned(), child("roleRef"), "name"));
        }
        _ => {}
    }
    named.extend(pull_secrets.into_iter().map(|(field, secret)| ("Secret", field, secret, "name")));
    let references = named.into_iter().filter_map(|(kind, field, parent, key)| {
        Some(Reference { field: format!("{field}.{key}"), kind, name: given(parent, &[key])?, part: None })
    });
    references.collect()
}

/// Returns the keys that a `subPath` selects from a volume that has a whole ConfigMap or Secret.
fn sub_paths(object: &Value) -> Vec<Reference<'_>> {
    let Some((field, pod)) = pod_spec(object) else { return Vec::new() };
    let mut found = Vec::new();
    for (field, container) in containers(&field, pod) {
        for (field, mount) in items(&format!("{field}."), container, "volumeMounts") {
            // The kubelet's own entries, such as `..data`, are no keys.
            let path = given(mount, &["subPath"])
                .filter(|path| !path.contains('/') && !path.starts_with("..") && *path != ".");
            let volume = list(pod, &["volumes"]).iter().find(|volume| volume.get("name") == mount.get("name"));
            let Some((path, volume)) = path.zip(volume) else { continue };
            for (key, source) in ["configMap", "secret"].into_iter().filter_map(|key| Some((key, volume.get(key)?))) {
                if let Some((kind, name_field, _)) = target(key, source).filter(|(.., keys)| keys.is_empty()) {
                    let name = text(source, &[name_field]);
                    found.push(Reference {
                        field: format!("{field}.{SUB_PATH}"),
                        kind,
                        name,
                        part: Some(path.to_owned()),
                    });
                }
            }
        }
    }
    found
}

/// Returns the field and the port of each probe that names a port which its container lacks.
pub(super) fn undeclared_probe_ports(object: &Value) -> Vec<(String, &str)> {
    let Some((field, pod)) = pod_spec(object) else { return Vec::new() };
    let mut found = Vec::new();
    for (field, container) in containers(&field, pod) {
        let declared = Vec::from_iter(list(container, &["ports"]).iter().map(|port| text(port, &["name"])));
        // The kubelet reads a string of digits as a number.
        let is_undeclared = |port: &&str| {
            port.parse::<u16>().is_err()
                && !declared.contains(port)
                && !declared.iter().chain([port]).any(|name| has_placeholder(name))
        };
        for probe in ["startupProbe", "livenessProbe", "readinessProbe"] {
            for handler in ["httpGet", "tcpSocket"] {
                let port = given(container, &[probe, handler, "port"]).filter(is_undeclared);
                found.extend(port.map(|port| (format!("{field}.{probe}.{handler}.port"), port)));
            }
        }
    }
    found
}

#[derive(Clone, Copy)]
enum Step<'a> {
    Key(&'a str),
    Index(usize),
}

/// Collects the references in `value`, which is at `path`.
fn collect<'a>(value: &'a Value, path: &mut Vec<Step<'a>>, found: &mut Vec<Reference<'a>>) {
    let key = path.iter().rev().find_map(|step| if let Step::Key(key) = step { Some(*key) } else { None });
    let Some((kind, name_field, parts)) = value.as_object().and(key).and_then(|key| target(key, value)) else {
        let fields = entries(value, &[]).map(|(key, field)| (Step::Key(key), field));
        let items = list(value, &[]).iter().enumerate().map(|(index, item)| (Step::Index(index), item));
        for (step, child) in fields.chain(items).filter(|(_, it)| matches!(it, Value::Object(_) | Value::Array(_))) {
            path.push(step);
            collect(child, path, found);
            path.pop();
        }
        return;
    };
    let field = path.iter().fold(String::new(), |field, step| match step {
        Step::Key(key) => crate::field::child(&field, key),
        Step::Index(index) => format!("{field}[{index}]"),
    });
    let name = text(value, &[name_field]);
    if parts.is_empty() {
        found.push(Reference { field: format!("{field}.{name_field}"), kind, name, part: None });
    }
    found.extend(parts.into_iter().map(|(below, part)| Reference {
        field: format!("{field}.{below}"),
        kind,
        name,
        part: Some(part),
    }));
}

/// The kind of a target, the field with its name, and the needed keys or ports with their fields.
type Target<'a> = (&'a str, &'static str, Vec<(String, String)>);

/// Reads a required reference within one namespace from the value of a field named `key`.
fn target<'a>(key: &str, value: &'a Value) -> Option<Target<'a>> {
    let part = |path: &[&str]| value.at(path).map(|_| (path.join("."), scalar(value, path)));
    let keys = || {
        let items = list(value, &["items"]).iter().enumerate();
        items.map(|(index, item)| (format!("items[{index}].key"), scalar(item, &["key"]))).collect()
    };
    Some(match key {
        _ if is_true(value, &["optional"]) || value.get("namespace").is_some() => return None,
        "secretKeyRef" | "secretRef" => ("Secret", "name", Vec::from_iter(part(&["key"]))),
        "configMapKeyRef" | "configMapRef" => ("ConfigMap", "name", Vec::from_iter(part(&["key"]))),
        "secret" => ("Secret", if value.get("name").is_some() { "name" } else { "secretName" }, keys()),
        "configMap" => ("ConfigMap", "name", keys()),
        "persistentVolumeClaim" => (CLAIM, "claimName", Vec::new()),
        "service" => ("Service", "name", Vec::from_iter(part(&["port", "number"]).or(part(&["port", "name"])))),
        "backendRefs" => (given(value, &["kind"]).unwrap_or("Service"), "name", Vec::from_iter(part(&["port"]))),
        "scaleTargetRef" => (text(value, &["kind"]), "name", Vec::new()),
        _ => return None,
    })
}
