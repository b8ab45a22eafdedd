//! References to a key, a port or a claim that the other objects of the same cluster lack.
//!
//! The server accepts such an object, and the rollout fails. A target that is absent altogether may come from an
//! operator, so it is reported only if the change removes it, or if an unused object has nearly its name.

use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::origin::Origin;
use crate::input::{Manifest, type_of};
use crate::inventory::pairing::Revision;
use crate::inventory::{Deployer, Entry, Extent, Site, Tool};
use crate::repository::fields::{entries, given, is_true, list, scalar, text};
use crate::repository::is_stub;
use crate::unknown::has_placeholder;
use object::internal::spelling::{distance, nearest};
use object::{Map, Value};
use std::collections::{BTreeMap, HashMap, HashSet};

const CLAIM: &str = "PersistentVolumeClaim";

/// The kind, the namespace and the name of an object.
type Name<'a> = [&'a str; 3];

/// A field that names another object, and possibly a key or a port of it.
struct Reference<'a> {
    field: String,
    kind: &'a str,
    name: &'a str,
    part: Option<String>,
}

/// Returns the diagnostics with the positions of their entries. `removed` are the entries that only the previous
/// revision has, with their current sites.
pub(crate) fn check(
    all: &[Entry],
    removed: &[(&Site, Entry)],
    has_unknown: impl Fn(&Site, &str) -> bool,
) -> Vec<(usize, Diagnostic)> {
    let mut sites: BTreeMap<&Site, Vec<(usize, Entry)>> = BTreeMap::new();
    for (position, entry) in all.iter().enumerate().filter(|(_, entry)| !entry.deployer.is_unreached()) {
        sites.entry(&entry.deployer.site).or_default().push((position, *entry));
    }
    let mut found = Vec::new();
    for (site, members) in sites {
        let mut objects = Objects { site, by_name: HashMap::new(), used: HashSet::new(), removed: HashSet::new() };
        objects.removed.extend(removed.iter().filter(|(own, _)| *own == site).map(|(_, it)| name(it.manifest)));
        members.iter().for_each(|(_, entry)| objects.by_name.entry(name(entry.manifest)).or_default().push(*entry));
        let references: Vec<_> = members.iter().map(|(_, entry)| references(&entry.manifest.value)).collect();
        for ((_, entry), references) in members.iter().zip(&references) {
            objects.used.extend(references.iter().map(|it| [it.kind, entry.manifest.value.namespace(), it.name]));
        }
        for ((position, entry), references) in members.iter().zip(&references) {
            let is_complete = || !has_unknown(site, entry.manifest.value.namespace());
            let faults = references.iter().filter_map(|it| Some((&*it.field, objects.fault(entry, it, is_complete)?)));
            for (field, fault) in faults.chain(objects.selector_fault(entry.manifest)).chain(objects.rival(entry)) {
                let message = if field.is_empty() { fault } else { format!("{field}: {fault}") };
                found.push((*position, Diagnostic::new(Severity::Warning, field, message).caused_by(Cause::Reference)));
            }
        }
        found.extend(node_port_conflicts(&members).into_iter().filter(|_| site.is_cluster));
    }
    found
}

/// Returns the namespace that a deployer gives to its objects.
pub(crate) fn target_namespace(deployer: &Deployer) -> Option<&str> {
    let object = &deployer.object;
    let target = given(object, &["spec", "destination", "namespace"]).or(given(object, &["spec", "targetNamespace"]));
    target.or((deployer.tool == Tool::Helm).then(|| object.namespace()))
}

/// Returns whether a deployer with unknown objects may create some in a namespace.
pub(crate) fn may_create_in(deployer: &Deployer, namespace: &str) -> bool {
    let target = target_namespace(deployer);
    deployer.extent != Extent::Whole && target.map_or(deployer.extent == Extent::Failed, |target| target == namespace)
}

/// Returns whether another deployer of the cluster applies an object too, or may do so: its objects are unknown, and Helm
/// starts the names of objects with that of their release.
pub(crate) fn may_be_shared(entry: &Entry, revision: Revision) -> bool {
    let own @ [_, namespace, own_name] = name(entry.manifest);
    let is_other = |other: &Deployer| other.site == entry.deployer.site && other.name != entry.deployer.name;
    let may_create = |other: &Deployer| {
        other.tool != Tool::User && may_create_in(other, namespace) && own_name.starts_with(other.object.name())
    };
    revision.deployers.iter().any(|other| is_other(other) && may_create(other))
        || revision.entries.iter().any(|other| is_other(other.deployer) && name(other.manifest) == own)
}

/// The objects of one site.
struct Objects<'a> {
    site: &'a Site,
    by_name: HashMap<Name<'a>, Vec<Entry<'a>>>,
    /// The targets of all references.
    used: HashSet<Name<'a>>,
    removed: HashSet<Name<'a>>,
}

impl Objects<'_> {
    fn fault(&self, user: &Entry, reference: &Reference, is_complete: impl Fn() -> bool) -> Option<String> {
        let Reference { field, kind, name, part } = reference;
        let target = [*kind, user.manifest.value.namespace(), name];
        if name.is_empty() || has_placeholder(name) || user.manifest.may_lack_value(field) {
            return None;
        }
        let Some(copies) = self.by_name.get(&target) else {
            return self.absence(target, is_complete).filter(|_| self.site.is_cluster);
        };
        // The user cannot fix a remote chart that is inconsistent in itself.
        let is_remote = |manifest: &Manifest| matches!(manifest.origin, Origin::Packed { .. });
        let part = part.as_ref().filter(|part| !part.is_empty() && !has_placeholder(part))?;
        let mut offered = Vec::new();
        for copy in copies {
            offered.extend(parts(copy.manifest).filter(|_| !is_remote(copy.manifest) || !is_remote(user.manifest))?);
        }
        if offered.contains(part) {
            return None;
        }
        let noun = if *kind == "Service" { "port" } else { "key" };
        let hint = match nearest(part, offered.iter().map(String::as_str)) {
            Some(similar) if noun == "key" => format!("did you mean {similar}?"),
            _ => format!("it has {}", offered.join(", ")),
        };
        Some(format!("{kind} {name} has no {noun} {part}; {hint}"))
    }

    fn absence(&self, target @ [kind, namespace, name]: Name, is_complete: impl Fn() -> bool) -> Option<String> {
        if self.removed.contains(&target) {
            return Some(format!("this change removes {kind} {name}"));
        }
        let letters = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
        let unused = self.by_name.keys().filter(|other| other[..2] == target[..2] && !self.used.contains(*other));
        let is_similar =
            |other: &&str| (1..=(name.len() / 4).min(2)).contains(&distance(&letters(other), &letters(name)));
        if let Some(similar) = unused.map(|[.., other]| *other).filter(is_similar).min() {
            return Some(format!("the cluster's objects have no {kind} {name}; did you mean {similar}?"));
        }
        let is_generated = |other: &Name| other[..2] == ["StatefulSet", namespace] && name.contains(other[2]);
        let is_missing = kind == CLAIM && is_complete() && !self.by_name.keys().any(is_generated);
        is_missing.then(|| format!("the cluster's objects have no {kind} {name}, so the Pod waits until it exists"))
    }

    /// Checks the selector and the named target ports of a Service against the workload whose name it starts with.
    fn selector_fault(&self, service: &Manifest) -> Option<(&'static str, String)> {
        let [_, namespace, own] = Some(name(service)).filter(|[kind, ..]| *kind == "Service")?;
        let selector = service.value.at(&["spec", "selector"])?.as_object()?;
        let prefixes = [own].into_iter().chain(own.rmatch_indices('-').map(|(end, _)| &own[..end]));
        let mut names = prefixes
            .flat_map(|it| ["Deployment", "StatefulSet", "DaemonSet", "Rollout"].map(|kind| [kind, namespace, it]));
        let workload = names.find_map(|name| self.by_name.get(&name)?.first())?.manifest;
        let is_selected = |workload: &Manifest| {
            pod_labels(workload)
                .is_some_and(|labels| selector.iter().all(|(key, value)| labels.get(key) == Some(value)))
        };
        let neighbours = || self.by_name.iter().filter(|(name, _)| name[1] == namespace).flat_map(|(_, all)| all);
        let (kind, name) = (workload.kind(), workload.name());
        if matches!(service.origin, Origin::Packed { .. }) {
            return None;
        }
        if !is_selected(workload) {
            let labels = pod_labels(workload)?;
            let is_known = |value: &Value| value.as_str().is_some_and(|text| !has_placeholder(text));
            let is_comparable =
                selector.iter().all(|(key, value)| is_known(value) && labels.get(key).is_some_and(is_known));
            let is_fault = is_comparable && !neighbours().any(|entry| is_selected(entry.manifest));
            return is_fault
                .then(|| ("spec.selector", format!("it matches no workload; {kind} {name} has other labels")));
        }
        let declares = |workload: &Manifest, port: &str| {
            let containers =
                ["containers", "initContainers"].map(|key| list(&workload.value, &["spec", "template", "spec", key]));
            containers.into_iter().flatten().flat_map(|it| list(it, &["ports"])).any(|it| text(it, &["name"]) == port)
        };
        let mut named = list(&service.value, &["spec", "ports"]).iter().filter_map(|port| given(port, &["targetPort"]));
        let port = named.find(|port| !has_placeholder(port) && !declares(workload, port))?;
        let is_fault = !neighbours().any(|entry| is_selected(entry.manifest) && declares(entry.manifest, port));
        is_fault.then(|| ("spec.ports", format!("{kind} {name} has no port named {port}")))
    }

    /// Finds an earlier deployer that applies the same object with another specification.
    fn rival(&self, entry: &Entry) -> Option<(&'static str, String)> {
        let (object, deployer) = (&entry.manifest.value, entry.deployer);
        let first = self.by_name.get(&name(entry.manifest)).filter(|_| self.site.is_cluster)?.first()?;
        let is_rival = first.deployer.name != deployer.name
            && first.deployer.top().name == deployer.top().name
            && ![first.deployer.tool, deployer.tool].contains(&Tool::User)
            && !first.manifest.is_chart_crd
            && !entry.manifest.is_chart_crd
            && first.manifest.value.get("apiVersion") == object.get("apiVersion")
            && first.manifest.kind() == entry.manifest.kind()
            && ["spec", "data"].iter().any(|key| first.manifest.value.get(key) != object.get(key));
        let message = || format!("{} and {} both apply it, with different content", first.deployer.name, deployer.name);
        (is_rival && !object.name().is_empty() && !has_placeholder(object.name())).then(|| ("", message()))
    }
}

fn pod_labels(workload: &Manifest) -> Option<&Map> {
    workload.value.at(&["spec", "template", "metadata", "labels"])?.as_object()
}

/// Returns the object that a manifest is, or that its controller creates.
pub(crate) fn name(manifest: &Manifest) -> Name<'_> {
    let object = &manifest.value;
    let (kind, name) = match type_of(object) {
        ("bitnami.com", _, "SealedSecret") => ("Secret", None),
        ("external-secrets.io", _, "ExternalSecret") => ("Secret", given(object, &["spec", "target", "name"])),
        (_, _, kind) => (kind, None),
    };
    [kind, object.namespace(), name.unwrap_or(object.name())]
}

/// Returns the keys or the ports of a target, or `None` if it may have others.
fn parts(target: &Manifest) -> Option<Vec<String>> {
    let object = &target.value;
    let keys = |paths: &[&[&str]]| {
        paths.iter().flat_map(|path| entries(object, path)).map(|(key, _)| key.to_owned()).collect()
    };
    let parts: Vec<String> = match type_of(object) {
        ("", _, "Service") if text(object, &["spec", "type"]) != "ExternalName" => list(object, &["spec", "ports"])
            .iter()
            .flat_map(|port| [scalar(port, &["port"]), scalar(port, &["name"])])
            .collect(),
        ("", _, "Secret" | "ConfigMap") if !is_stub(object) => keys(&[&["data"], &["stringData"], &["binaryData"]]),
        (_, _, "SealedSecret") => keys(&[&["spec", "encryptedData"], &["spec", "template", "data"]]),
        (_, _, "ExternalSecret") if object.at(&["spec", "dataFrom"]).is_none() => {
            let fetched = list(object, &["spec", "data"]).iter().map(|entry| scalar(entry, &["secretKey"]));
            let templated: Vec<String> = keys(&[&["spec", "target", "template", "data"]]);
            let is_open = object.at(&["spec", "target", "template", "templateFrom"]).is_some()
                || text(object, &["spec", "target", "creationPolicy"]) == "Merge";
            fetched.chain(templated).filter(|_| !is_open).collect()
        }
        _ => return None,
    };
    let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    let is_known = !parts.is_empty() && !parts.iter().any(|part| has_placeholder(part)) && !target.may_lack_value("");
    is_known.then_some(parts)
}

fn references(object: &Value) -> Vec<Reference<'_>> {
    let mut found = Vec::new();
    match type_of(object) {
        ("", _, "Pod") | ("apps" | "batch" | "networking.k8s.io" | "gateway.networking.k8s.io" | "autoscaling", ..) => {
            object.get("spec").into_iter().for_each(|spec| collect(spec, &mut vec![Step::Key("spec")], &mut found));
        }
        _ => {}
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
    let items = || {
        let items = list(value, &["items"]).iter().enumerate();
        items.map(|(index, item)| (format!("items[{index}].key"), scalar(item, &["key"]))).collect()
    };
    Some(match key {
        _ if is_true(value, &["optional"]) || value.get("namespace").is_some() => return None,
        "secretKeyRef" | "secretRef" => ("Secret", "name", Vec::from_iter(part(&["key"]))),
        "configMapKeyRef" | "configMapRef" => ("ConfigMap", "name", Vec::from_iter(part(&["key"]))),
        "secret" => ("Secret", if value.get("name").is_some() { "name" } else { "secretName" }, items()),
        "configMap" => ("ConfigMap", "name", items()),
        "persistentVolumeClaim" => (CLAIM, "claimName", Vec::new()),
        "service" => ("Service", "name", Vec::from_iter(part(&["port", "number"]).or(part(&["port", "name"])))),
        "backendRefs" => (given(value, &["kind"]).unwrap_or("Service"), "name", Vec::from_iter(part(&["port"]))),
        "scaleTargetRef" => (text(value, &["kind"]), "name", Vec::new()),
        _ => return None,
    })
}

/// Returns a diagnostic for each node port that an earlier Service of the cluster has. The server would reject it.
fn node_port_conflicts(members: &[(usize, Entry)]) -> Vec<(usize, Diagnostic)> {
    let mut owners: HashMap<i64, Entry> = HashMap::new();
    let mut found = Vec::new();
    for (position, entry) in
        members.iter().filter(|(_, it)| it.manifest.kind() == "Service" && it.deployer.doubt.is_none())
    {
        for (index, port) in list(&entry.manifest.value, &["spec", "ports"]).iter().enumerate() {
            let Some(number) = port.get("nodePort").and_then(Value::as_int).filter(|number| *number != 0) else {
                continue;
            };
            let owner = owners.entry(number).or_insert(*entry);
            if name(owner.manifest) != name(entry.manifest) {
                // Two roots may be meant for two clusters of one name.
                let is_proven = owner.deployer.top().name == entry.deployer.top().name;
                let severity = if is_proven { Severity::Error } else { Severity::Warning };
                let field = format!("spec.ports[{index}].nodePort");
                let message =
                    format!("{field}: the port {number} is already allocated to {}", owner.manifest.qualified_name());
                found.push((*position, Diagnostic::new(severity, &field, message).caused_by(Cause::Reference)));
            }
        }
    }
    found
}
