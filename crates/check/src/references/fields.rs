//! The fields by which an object refers to other objects.

use super::{CLAIM, Name, scoped};
use crate::field;
use crate::input::{is_namespaced, pod_spec_path, type_of};
use crate::repository::fields::{entries, given, is_true, list, scalar, text};
use crate::unknown::has_placeholder;
use object::Value;

const SUB_PATH: &str = "subPath";
/// The kind under which a deployer refers to the bindings that have its ServiceAccount as a subject.
const BINDING: &str = "a binding of ServiceAccount";

/// A field that names another object, and possibly a key or a port of it.
pub(super) struct Reference<'a> {
    pub field: String,
    pub kind: &'a str,
    pub name: &'a str,
    pub part: Option<String>,
    /// Whether only a convention makes it a reference. Its controller may create the target instead of reading it.
    pub is_setting: bool,
    /// The target's namespace, if it can differ from the user's.
    namespace: Option<&'a str>,
}

impl<'a> Reference<'a> {
    fn new(field: String, kind: &'a str, name: &'a str, part: Option<String>) -> Self {
        Reference { field, kind, name, part, is_setting: false, namespace: None }
    }

    /// Returns the object that it names in `user`.
    pub fn target(&self, user: &'a Value) -> Name<'a> {
        scoped([self.kind, self.namespace.unwrap_or(user.namespace()), self.name])
    }

    /// Returns whether it is a Helm value, which the chart may not use.
    pub fn is_in_values(&self) -> bool {
        self.field.split('.').any(|key| ["values", "valuesObject"].contains(&key))
    }

    /// Returns whether another field names the object, and this one only a key of it.
    pub fn is_indirect(&self) -> bool {
        self.field.ends_with(SUB_PATH)
    }
}

/// Returns the required references of an object. A review has more of them.
pub(super) fn references(object: &Value, reviews: bool) -> Vec<Reference<'_>> {
    let mut found = Vec::new();
    match type_of(object) {
        ("", _, "Pod") | ("apps" | "batch" | "networking.k8s.io" | "gateway.networking.k8s.io" | "autoscaling", ..) => {
            object.get("spec").into_iter().for_each(|spec| collect("spec", spec, &mut found));
        }
        _ if let Some((field, pod)) = pod_spec(object).filter(|_| reviews) => collect(&field, pod, &mut found),
        _ => {}
    }
    if reviews {
        found.extend(names(object));
        found.extend(subjects(object));
        found.extend(sub_paths(object));
        let mut others = settings(object);
        others.retain(|other| found.iter().all(|known| known.target(object) != other.target(object)));
        found.extend(others);
    }
    found
}

/// Returns the objects without which the Pods of a workload do not start.
pub(crate) fn needs_of_pods(object: &Value) -> Vec<Name<'_>> {
    let mut required = pod_spec(object).map(|_| references(object, true)).unwrap_or_default();
    // An image can be public, so a Pod starts without its pull Secret.
    required.retain(|reference| !reference.field.contains("imagePullSecrets") && !reference.is_setting);
    required.iter().map(|reference| reference.target(object)).collect()
}

/// An object that a controller reads.
pub(crate) struct Input<'a> {
    field: String,
    /// The name is empty if a selector takes its place.
    pub target: Name<'a>,
    pub is_optional: bool,
}

/// Returns the inputs that `value` names at any depth. It is at `field` in an object of `namespace`.
pub(crate) fn inputs<'a>(field: &str, value: &'a Value, namespace: &'a str) -> Vec<Input<'a>> {
    // The references in these fields are those of the deployed objects, and no inputs of their build.
    const PASSED_ON: &[&str] = &["decryption", "healthChecks", "ignoreDifferences", "target", "values", "valuesObject"];
    let mut found = Vec::new();
    walk(field, "", value, &mut |field, key, value| {
        if PASSED_ON.contains(&key) {
            return false;
        }
        let implied =
            ["ConfigMap", "Secret"].into_iter().find(|kind| key.to_lowercase().contains(&kind.to_lowercase()));
        if let Some(kind) = given(value, &["kind"]).or(implied).or((key == "parentRefs").then_some("Gateway"))
            && (value.get("name").is_some() || value.get("selector").is_some())
        {
            let target = [kind, given(value, &["namespace"]).unwrap_or(namespace), text(value, &["name"])];
            found.push(Input { field: field.to_owned(), target, is_optional: is_true(value, &["optional"]) });
        } else if let Some(name) = given(value, &["secretName"]) {
            found.push(Input {
                field: field.to_owned(),
                target: ["Secret", namespace, name],
                is_optional: is_true(value, &["optional"]),
            });
        }
        true
    });
    found
}

/// Returns the existing objects that Helm values select by the usual keys. The values are at `field`.
fn existing<'a>(field: &str, values: &'a Value, namespace: &'a str) -> Vec<Input<'a>> {
    const KEYS: [(&str, &str); 4] = [
        ("existingClaim", CLAIM),
        ("existingConfigMap", "ConfigMap"),
        ("existingSecret", "Secret"),
        ("existingSecretName", "Secret"),
    ];
    let mut found = Vec::new();
    // Argo CD also takes the values as text.
    let lines = text(values, &[]).lines().filter_map(|line| line.split('#').next()).filter(|line| !line.contains("{{"));
    for (key, value) in lines.flat_map(|line| line.split(['{', ',', '}'])).filter_map(|it| it.trim().split_once(": ")) {
        let name = value.trim_matches([' ', '"', '\'']);
        let kind = KEYS.into_iter().find(|(known, _)| *known == key).filter(|_| name != "null");
        found.extend(kind.map(|(_, kind)| Input {
            field: field.to_owned(),
            target: [kind, namespace, name],
            is_optional: false,
        }));
    }
    walk(field, "", values, &mut |field, _, section| {
        let is_enabled = section.get("enabled") != Some(&Value::Bool(false));
        for (key, kind) in KEYS.into_iter().filter(|_| is_enabled) {
            // A chart can pass a value through `tpl`.
            let Some(name) = given(section, &[key]).filter(|name| !name.contains("{{")) else { continue };
            found.push(Input { field: field::child(field, key), target: [kind, namespace, name], is_optional: false });
        }
        is_enabled
    });
    found
}

/// Returns the references that only the conventions of their fields show. Those of a custom resource or an Ingress are its
/// inputs, its health checks, its project, and its ServiceAccount with the bindings.
fn settings(object: &Value) -> Vec<Reference<'_>> {
    let namespace = object.namespace();
    let reference = |Input { field, target: [kind, namespace, name], .. }| Reference {
        is_setting: true,
        namespace: Some(namespace),
        ..Reference::new(field, kind, name, None)
    };
    // The Pods of a StatefulSet run without its Service, but then have no names in DNS.
    if let (("apps", _, "StatefulSet"), Some(name)) = (type_of(object), given(object, &["spec", "serviceName"])) {
        let field = "spec.serviceName".to_owned();
        return vec![reference(Input { field, target: ["Service", namespace, name], is_optional: false })];
    }
    let is_covered = is_namespaced(object).is_none() || type_of(object).2 == "Ingress";
    let Some(spec) = object.get("spec").filter(|_| is_covered) else { return Vec::new() };
    let mut needed = inputs("spec", spec, namespace);
    needed.extend(spec.get("decryption").into_iter().flat_map(|keys| inputs("spec.decryption", keys, namespace)));
    let target = given(spec, &["destination", "namespace"]).or(given(spec, &["targetNamespace"])).unwrap_or(namespace);
    // The objects of another cluster are not among those of the deployer's own.
    let is_local = spec.get("kubeConfig").is_none()
        && spec.get("destination").is_none_or(|it| {
            text(it, &["name"]) == "in-cluster" || text(it, &["server"]).contains("kubernetes.default.svc")
        });
    let sources =
        items("spec.", spec, "sources").into_iter().chain(spec.get("source").map(|it| ("spec.source".to_owned(), it)));
    let of_argo = sources.filter_map(|(field, source)| Some((format!("{field}.helm"), source.get("helm")?)));
    for (field, parent) in of_argo.chain([("spec".to_owned(), spec)]).filter(|_| is_local) {
        for (key, values) in entries(parent, &[]).filter(|(key, _)| ["values", "valuesObject"].contains(key)) {
            needed.extend(existing(&format!("{field}.{key}"), values, target));
        }
    }
    for (field, check) in items("spec.", spec, "healthChecks") {
        let target =
            [text(check, &["kind"]), given(check, &["namespace"]).unwrap_or(namespace), text(check, &["name"])];
        needed.push(Input { field, target, is_optional: false });
    }
    for (kind, path) in [
        ("ServiceAccount", &["spec", "serviceAccountName"][..]),
        (BINDING, &["spec", "serviceAccountName"]),
        ("AppProject", &["spec", "project"]),
        ("AppProject", &["spec", "template", "spec", "project"]),
    ] {
        let Some(name) = given(object, path) else { continue };
        needed.push(Input { field: path.join("."), target: [kind, namespace, name], is_optional: false });
    }
    needed.into_iter().filter(|input| !input.is_optional).map(reference).collect()
}

/// Returns the names under which the deployers that act as its subjects refer to a binding.
pub(super) fn names_of_binding(object: &Value) -> impl Iterator<Item = Name<'_>> {
    subjects(object).map(|account| [BINDING, account.namespace.unwrap_or(object.namespace()), account.name])
}

/// Returns the references of a binding to ServiceAccounts.
fn subjects(object: &Value) -> impl Iterator<Item = Reference<'_>> {
    let all = items("", object, "subjects").into_iter();
    all.filter(|(_, subject)| text(subject, &["kind"]) == "ServiceAccount").map(|(field, account)| Reference {
        namespace: given(account, &["namespace"]),
        ..Reference::new(field, "ServiceAccount", text(account, &["name"]), None)
    })
}

/// Returns the Pod template or the Pod of an object, as the path and the value of its spec.
fn pod_spec(object: &Value) -> Option<(String, &Value)> {
    let path = pod_spec_path(object)?;
    Some((path.join("."), object.at(path)?))
}

/// Returns the items of a list with their fields. `prefix` is the field of `parent`, with a final dot.
fn items<'a>(prefix: &str, parent: &'a Value, key: &str) -> Vec<(String, &'a Value)> {
    list(parent, &[key]).iter().enumerate().map(|(index, item)| (format!("{prefix}{key}[{index}]"), item)).collect()
}

fn containers<'a>(field: &str, pod: &'a Value) -> Vec<(String, &'a Value)> {
    ["initContainers", "containers"].map(|key| items(&format!("{field}."), pod, key)).concat()
}

/// Returns the containers of a Pod or a workload with their fields.
pub(super) fn containers_of(object: &Value) -> Vec<(String, &Value)> {
    pod_spec(object).map(|(field, pod)| containers(&field, pod)).unwrap_or_default()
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
        Some(Reference::new(format!("{field}.{key}"), kind, given(parent, &[key])?, None))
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
                    found.push(Reference::new(format!("{field}.{SUB_PATH}"), kind, name, Some(path.to_owned())));
                }
            }
        }
    }
    found
}

/// Returns the field and the port of each probe that names a port which its container lacks.
pub(super) fn undeclared_probe_ports(object: &Value) -> Vec<(String, &str)> {
    let mut found = Vec::new();
    for (field, container) in containers_of(object) {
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

/// Visits each map in `value` with its field and its closest key. `visit` returns whether to look inside it.
fn walk<'a>(field: &str, key: &'a str, value: &'a Value, visit: &mut dyn FnMut(&str, &'a str, &'a Value) -> bool) {
    if value.as_object().is_some() && !visit(field, key, value) {
        return;
    }
    let is_nested = |child: &Value| matches!(child, Value::Object(_) | Value::Array(_));
    for (key, child) in entries(value, &[]).filter(|(_, child)| is_nested(child)) {
        walk(&field::child(field, key), key, child, visit);
    }
    for (index, item) in list(value, &[]).iter().enumerate().filter(|(_, item)| is_nested(item)) {
        walk(&format!("{field}[{index}]"), key, item, visit);
    }
}

/// Collects the references in the spec of a workload, a route or an autoscaler.
fn collect<'a>(field: &str, spec: &'a Value, found: &mut Vec<Reference<'a>>) {
    walk(field, "spec", spec, &mut |field, key, value| {
        let Some((kind, name_field, parts)) = target(key, value) else { return true };
        let name = text(value, &[name_field]);
        let reference = |below: &str, part| Reference {
            namespace: given(value, &["namespace"]),
            ..Reference::new(format!("{field}.{below}"), kind, name, part)
        };
        found.extend(parts.is_empty().then(|| reference(name_field, None)));
        found.extend(parts.into_iter().map(|(below, part)| reference(&below, Some(part))));
        false
    });
}

/// The kind of a target, the field with its name, and the needed keys or ports with their fields.
type Target<'a> = (&'a str, &'static str, Vec<(String, String)>);

/// Reads a required reference from the value of a field named `key`.
fn target<'a>(key: &str, value: &'a Value) -> Option<Target<'a>> {
    let part = |path: &[&str]| value.at(path).map(|_| (path.join("."), scalar(value, path)));
    let keys = || {
        let items = list(value, &["items"]).iter().enumerate();
        items.map(|(index, item)| (format!("items[{index}].key"), scalar(item, &["key"]))).collect()
    };
    Some(match key {
        _ if is_true(value, &["optional"]) => return None,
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
