//! References to an object, a key or a port that the other objects of the same cluster lack.
//!
//! The server accepts such an object, and the rollout fails. A target that is absent altogether may come from an
//! operator, so it is reported only if the change breaks or adds the reference, or if another object has nearly its name.

mod allocations;
mod change;
mod fields;
mod rendered;

pub(crate) use change::Change;
pub(crate) use fields::{inputs, needs_of_pods};

use crate::finding::{Cause, Diagnostic, Severity};
use crate::input::origin::Origin;
use crate::input::{Manifest, pod_spec_path, type_of};
use crate::inventory::pairing::Revision;
use crate::inventory::{Deployer, Entry, Extent, Site, Tool};
use crate::parallel;
use crate::repository::fields::{entries, given, list, scalar, text};
use crate::repository::is_filled_by_controller;
use crate::settings::Settings;
use crate::unknown::has_placeholder;
use change::History;
use fields::{Reference, containers_of, references, undeclared_probe_ports};
use object::internal::spelling::{distance, nearest};
use object::{Map, Value};
use rendered::Rendered;
use std::collections::{BTreeMap, HashMap, HashSet};

const CLAIM: &str = "PersistentVolumeClaim";

/// The kind, the namespace and the name of an object.
pub(crate) type Name<'a> = [&'a str; 3];

/// Returns the diagnostics with the positions of their entries.
pub(crate) fn check(revision: Revision, change: Option<Change>, settings: &Settings) -> Vec<(usize, Diagnostic)> {
    let rendered = Rendered::of(revision, settings);
    let previous = Rendered::of(change.map(|change| change.old).unwrap_or_default(), settings);
    let (entries, old_entries) = (rendered.entries(), previous.entries());
    let deleted =
        change.map(|it| [it.deleted, &previous.deleted(&rendered, &it, settings)].concat()).unwrap_or_default();
    let change = change.map(|it| Change { old: Revision { entries: &old_entries, ..it.old }, deleted: &deleted, ..it });
    let found = check_entries(Revision { entries: &entries, ..revision }, change, settings);
    found
        .into_iter()
        .map(|(position, diagnostic)| rendered.attribute(position, diagnostic))
        .chain(rendered.conflicts())
        .collect()
}

fn check_entries(revision: Revision, change: Option<Change>, settings: &Settings) -> Vec<(usize, Diagnostic)> {
    let mut sites: BTreeMap<&Site, Vec<(usize, Entry)>> = BTreeMap::new();
    for (position, entry) in revision.entries.iter().enumerate().filter(|(_, entry)| !entry.deployer.is_unreached()) {
        sites.entry(&entry.deployer.site).or_default().push((position, *entry));
    }
    let history = change.map(|change| History::new(change, revision, settings));
    let mut found = Vec::new();
    let mut by_site = Objects::by_site(revision, |deployer| &deployer.site);
    for (site, members) in sites {
        let Some(mut objects) = by_site.remove(site) else { continue };
        let references = parallel::map(&members, |(_, entry)| references(&entry.manifest.value, settings.reviews));
        for ((_, entry), references) in members.iter().zip(&references) {
            objects.used.extend(references.iter().map(|reference| reference.target(&entry.manifest.value)));
        }
        let users = Vec::from_iter(members.iter().zip(&references));
        let faults = parallel::map(&users, |&((position, entry), references)| {
            let mut found = Vec::new();
            let mut warn = |field: &str, fault: String| {
                let message = if field.is_empty() { fault } else { format!("{field}: {fault}") };
                found.push((*position, Diagnostic::new(Severity::Warning, field, message).caused_by(Cause::Reference)));
            };
            for reference in references {
                let fault = match objects.resolve(entry, reference) {
                    Resolution::Found | Resolution::Unknown => continue,
                    Resolution::NoObject if reference.is_indirect() => continue,
                    Resolution::NoObject if reference.is_setting => None,
                    Resolution::NoObject => objects.absence(reference.target(&entry.manifest.value), revision),
                    Resolution::NoPart(offered) => missing_part(reference, &offered),
                };
                let breakage = history.as_ref().and_then(|history| history.breakage(*position, reference, &objects));
                // The keys or ports that a target has are more helpful than the history.
                let exists = objects.by_name.contains_key(&reference.target(&entry.manifest.value));
                if let Some(message) = if exists { fault.or(breakage) } else { breakage.or(fault) } {
                    warn(&reference.field, message);
                }
            }
            let selector_fault = objects.selector_fault(entry.manifest);
            let history = history.as_ref().filter(|_| selector_fault.is_none());
            for (field, fault) in selector_fault.into_iter().chain(objects.rival(entry, settings.reviews)) {
                warn(field, fault);
            }
            if settings.reviews && !is_remote(entry.manifest) {
                let ports = undeclared_probe_ports(&entry.manifest.value).into_iter();
                for (field, port) in ports.filter(|(field, _)| !entry.manifest.may_lack_value(field)) {
                    warn(&field, format!("the container has no port named {port}"));
                }
                for (field, fault) in history.iter().flat_map(|history| history.mismatches(*position, &objects)) {
                    warn(&field, fault);
                }
            }
            found
        });
        found.extend(faults.into_iter().flatten());
        found.extend(allocations::conflicts(&members).into_iter().filter(|_| site.is_cluster));
        for (removed, is_deleted) in change.iter().flat_map(|it| [(it.deleted, true), (it.orphaned, false)]) {
            let own = removed.iter().filter(|(own, _)| *own == site);
            found.extend(own.flat_map(|(_, old)| allocations::held_by(old, is_deleted, &members)));
        }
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
fn may_create_in(deployer: &Deployer, namespace: &str) -> bool {
    let target = target_namespace(deployer);
    deployer.is_incomplete() && target.map_or(deployer.extent == Extent::Failed, |target| target == namespace)
}

/// Returns whether an object may be among the unknown ones of another deployer of the cluster. Helm starts the names of
/// objects with that of their release.
pub(crate) fn may_be_rendered_by_other(entry: &Entry, revision: Revision) -> bool {
    let [_, namespace, own_name] = name(entry.manifest);
    let is_other = |other: &Deployer| other.site.may_overlap(&entry.deployer.site) && other.name != entry.deployer.name;
    let may_create = |other: &Deployer| {
        other.tool != Tool::User && may_create_in(other, namespace) && own_name.starts_with(other.object.name())
    };
    revision.deployers.iter().any(|other| is_other(other) && may_create(other))
}

/// The objects of one site.
struct Objects<'a> {
    site: &'a Site,
    by_name: HashMap<Name<'a>, Vec<Entry<'a>>>,
    /// The targets of all references.
    used: HashSet<Name<'a>>,
}

/// The result of following a reference.
#[derive(PartialEq, Eq)]
enum Resolution {
    Found,
    /// The reference or its target has an unknown part.
    Unknown,
    NoObject,
    /// The target has only these keys or ports.
    NoPart(Vec<String>),
}

impl<'a> Objects<'a> {
    fn new(site: &'a Site) -> Self {
        Objects { site, by_name: HashMap::new(), used: HashSet::new() }
    }

    /// Returns the deployed objects that each site is known to have. Those of wider selections of clusters come first.
    fn by_site(revision: Revision<'a>, site_of: impl Fn(&'a Deployer) -> &'a Site) -> HashMap<&'a Site, Self> {
        let mut members: BTreeMap<&Site, Vec<Entry>> = BTreeMap::new();
        for entry in revision.entries.iter().filter(|entry| !entry.deployer.is_unreached()) {
            members.entry(site_of(entry.deployer)).or_default().push(*entry);
        }
        let selections = Vec::from_iter(members.iter().filter(|(site, _)| site.is_selection()));
        let mut all = HashMap::new();
        for (&site, own) in &members {
            let objects = all.entry(site).or_insert_with(|| Objects::new(site));
            let wider = selections.iter().filter(|(other, _)| **other != site && other.covers(site));
            for entry in wider.flat_map(|(_, entries)| *entries).chain(own) {
                objects.by_name.entry(name(entry.manifest)).or_default().push(*entry);
            }
        }
        all
    }

    fn resolve(&self, user: &Entry, reference: &Reference) -> Resolution {
        let Reference { field, name, part, .. } = reference;
        let target = reference.target(&user.manifest.value);
        let has_unknown_namespace = target[1] != user.manifest.value.namespace() && has_placeholder(target[1]);
        let is_unknown = name.is_empty() || has_placeholder(name) || has_unknown_namespace && !reference.is_setting;
        if is_unknown || user.manifest.may_lack_value(field) || is_built_in(target) {
            return Resolution::Unknown;
        }
        let Some(copies) = self.by_name.get(&target) else { return Resolution::NoObject };
        let Some(part) = part.as_ref().filter(|part| !part.is_empty() && !has_placeholder(part)) else {
            return Resolution::Found;
        };
        let mut offered = Vec::new();
        for copy in copies {
            // The user cannot fix a remote chart that is inconsistent in itself.
            match parts(copy.manifest).filter(|_| !is_remote(copy.manifest) || !is_remote(user.manifest)) {
                None => return Resolution::Unknown,
                Some(parts) if parts.is_empty() && copies.len() > 1 => return Resolution::Unknown,
                Some(parts) => offered.extend(parts),
            }
        }
        if offered.contains(part) { Resolution::Found } else { Resolution::NoPart(offered) }
    }

    /// Explains why an absent object is probably a mistake, whatever the previous revision had.
    fn absence(&self, target @ [kind, namespace, name]: Name, revision: Revision) -> Option<String> {
        if !self.site.is_cluster || self.may_share(target, revision) {
            return None;
        }
        if let Some(similar) = self.similar(target) {
            return Some(format!("the cluster's objects have no {kind} {name}; did you mean {similar}?"));
        }
        let is_generated = |other: &Name| other[..2] == ["StatefulSet", namespace] && name.contains(other[2]);
        let has_unknown = || {
            revision.deployers.iter().any(|other| may_create_in(other, namespace) && other.site.may_overlap(self.site))
        };
        let is_missing = kind == CLAIM && !has_unknown() && !self.by_name.keys().any(is_generated);
        is_missing.then(|| format!("the cluster's objects have no {kind} {name}, so the Pod waits until it exists"))
    }

    /// Returns the name of an object that a reference to an absent one probably means: an unused one with nearly that name,
    /// or the generated one whose hash kustomize has not added to the reference.
    fn similar(&self, [kind, namespace, name]: Name) -> Option<&'a str> {
        let letters = |text: &str| text.replace(|c: char| c.is_ascii_digit(), "");
        let is_misspelt =
            |other: &str| (1..=(name.len() / 4).min(2)).contains(&distance(&letters(other), &letters(name)));
        let is_meant = |other: &&Name| {
            let is_near = other[1] == namespace;
            let is_unused = !self.used.contains(*other);
            if is_generated_from(other[2], name) {
                is_near || is_unused
            } else {
                is_near && is_unused && is_misspelt(other[2])
            }
        };
        self.by_name.keys().filter(|other| other[0] == kind).filter(is_meant).map(|[.., other]| *other).min()
    }

    /// Returns whether some clusters of this selection may get an object through another selection.
    fn may_share(&self, target: Name, revision: Revision) -> bool {
        let provides = |other: &Entry| name(other.manifest) == target && other.deployer.site.may_overlap(self.site);
        self.site.is_selection() && revision.entries.iter().any(provides)
    }

    /// Returns the objects of a namespace.
    fn in_namespace(&self, namespace: &str) -> impl Iterator<Item = &'a Manifest> {
        let neighbours = self.by_name.iter().filter(move |(name, _)| name[1] == namespace);
        neighbours.flat_map(|(_, all)| all).map(|entry| entry.manifest)
    }

    /// Checks the selector and the named target ports of a Service against the workload whose name it starts with.
    fn selector_fault(&self, service: &Manifest) -> Option<(&'static str, String)> {
        let [_, namespace, own] = Some(name(service)).filter(|[kind, ..]| *kind == "Service")?;
        let selector = service.value.at(&["spec", "selector"])?.as_object()?;
        let prefixes = [own].into_iter().chain(own.rmatch_indices('-').map(|(end, _)| &own[..end]));
        let mut names = prefixes
            .flat_map(|it| ["Deployment", "StatefulSet", "DaemonSet", "Rollout"].map(|kind| [kind, namespace, it]));
        let workload = names.find_map(|name| self.by_name.get(&name)?.first())?.manifest;
        let (kind, name) = (workload.kind(), workload.name());
        if is_remote(service) {
            return None;
        }
        if !selects(service, workload) {
            let labels = pod_labels(workload)?;
            let is_known = |value: &Value| value.as_str().is_some_and(|text| !has_placeholder(text));
            let is_comparable =
                selector.iter().all(|(key, value)| is_known(value) && labels.get(key).is_some_and(is_known));
            let is_fault = is_comparable && self.selected_by(service).next().is_none();
            return is_fault
                .then(|| ("spec.selector", format!("it matches no workload; {kind} {name} has other labels")));
        }
        let declares =
            |workload: &Manifest, port: &str| container_ports(workload).any(|it| text(it, &["name"]) == port);
        let mut named = list(&service.value, &["spec", "ports"]).iter().filter_map(|port| given(port, &["targetPort"]));
        let port = named.find(|port| !has_placeholder(port) && !declares(workload, port))?;
        let is_fault = !self.selected_by(service).any(|workload| declares(workload, port));
        is_fault.then(|| ("spec.ports", format!("{kind} {name} has no port named {port}")))
    }

    /// Returns the workloads whose Pods a Service selects.
    fn selected_by(&self, service: &Manifest) -> impl Iterator<Item = &'a Manifest> {
        self.in_namespace(service.value.namespace()).filter(|workload| selects(service, workload))
    }

    /// Finds an earlier deployer that applies the same object with other content. Two roots may be meant for different
    /// clusters, so they count only in a review, which lists their objects in one and excuses an existing conflict.
    fn rival(&self, entry: &Entry, reviews: bool) -> Option<(&'static str, String)> {
        let (object, deployer) = (&entry.manifest.value, entry.deployer);
        let first = self.by_name.get(&name(entry.manifest)).filter(|_| self.site.is_cluster)?.first()?;
        let is_rival = first.deployer.name != deployer.name
            && (reviews || first.deployer.top().name == deployer.top().name)
            && ![first.deployer.tool, deployer.tool].contains(&Tool::User)
            && !first.manifest.is_chart_crd
            && !entry.manifest.is_chart_crd
            && first.manifest.value.get("apiVersion") == object.get("apiVersion")
            && first.manifest.kind() == entry.manifest.kind()
            && content(&first.manifest.value) != content(object);
        let message = || format!("{} and {} both apply it, with different content", first.deployer.name, deployer.name);
        (is_rival && !object.name().is_empty() && !has_placeholder(object.name())).then(|| ("", message()))
    }
}

/// Returns the top-level fields of an object, except its metadata and its status.
fn content(object: &Value) -> BTreeMap<&str, &Value> {
    entries(object, &[]).filter(|(key, _)| !["metadata", "status"].contains(key)).collect()
}

/// Describes a key or a port that a target lacks. A controller may fill a target that has none.
fn missing_part(Reference { kind, name, part, .. }: &Reference, offered: &[String]) -> Option<String> {
    let part = part.as_ref().filter(|_| !offered.is_empty())?;
    let noun = if *kind == "Service" { "port" } else { "key" };
    let hint = match nearest(part, offered.iter().map(String::as_str)) {
        Some(similar) if noun == "key" => format!("did you mean {similar}?"),
        _ => format!("it has {}", offered.join(", ")),
    };
    Some(format!("{kind} {name} has no {noun} {part}; {hint}"))
}

/// Returns whether a name is that of a kustomize generator, followed by the hash of its content.
pub(crate) fn is_generated_from(name: &str, generator: &str) -> bool {
    let hash = name.strip_prefix(generator).and_then(|rest| rest.strip_prefix('-')).unwrap_or_default();
    hash.len() == 10 && hash.chars().all(|c| "2456789bcdfghkmt".contains(c))
}

fn is_remote(manifest: &Manifest) -> bool {
    matches!(manifest.origin, Origin::Packed { .. })
}

/// Returns whether Kubernetes creates an object by itself.
fn is_built_in([kind, _, name]: Name) -> bool {
    match kind {
        "ServiceAccount" => name == "default",
        "ConfigMap" => name == "kube-root-ca.crt",
        "PriorityClass" => name.starts_with("system-"),
        "Role" => name.starts_with("system:") || name == "extension-apiserver-authentication-reader",
        "ClusterRole" => name.starts_with("system:") || ["cluster-admin", "admin", "edit", "view"].contains(&name),
        _ => false,
    }
}

/// Removes the namespace from the name of a target that all namespaces share.
fn scoped([kind, namespace, name]: Name<'_>) -> Name<'_> {
    let is_global = kind.strip_prefix("Cluster").is_some_and(|rest| !rest.is_empty())
        || matches!(kind, "AppProject" | "IngressClass" | "PriorityClass" | "RuntimeClass" | "StorageClass");
    [kind, if is_global { "" } else { namespace }, name]
}

fn pod_labels(workload: &Manifest) -> Option<&Map> {
    let (_, template) = pod_spec_path(&workload.value).unwrap_or(&["spec", "template", "spec"]).split_last()?;
    workload.value.at(template)?.at(&["metadata", "labels"])?.as_object()
}

fn selects(service: &Manifest, workload: &Manifest) -> bool {
    let selector = service.value.at(&["spec", "selector"]).and_then(Value::as_object);
    let pair = selector.zip(pod_labels(workload));
    pair.is_some_and(|(selector, labels)| selector.iter().all(|(key, value)| labels.get(key) == Some(value)))
}

fn container_ports(workload: &Manifest) -> impl Iterator<Item = &Value> {
    containers_of(&workload.value).into_iter().flat_map(|(_, container)| list(container, &["ports"]))
}

/// Returns the object that a manifest is, or that its controller creates.
pub(crate) fn name(manifest: &Manifest) -> Name<'_> {
    let object = &manifest.value;
    let (kind, name) = match type_of(object) {
        ("bitnami.com", _, "SealedSecret") | ("onepassword.com", _, "OnePasswordItem") => ("Secret", None),
        ("external-secrets.io", _, "ExternalSecret") => ("Secret", given(object, &["spec", "target", "name"])),
        (_, _, kind) => (kind, None),
    };
    scoped([kind, object.namespace(), name.unwrap_or(object.name())])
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
        ("", _, "Secret" | "ConfigMap") if !is_filled_by_controller(object) => {
            keys(&[&["data"], &["stringData"], &["binaryData"]])
        }
        (_, _, "SealedSecret") => keys(&[&["spec", "encryptedData"], &["spec", "template", "data"]]),
        (_, _, "ExternalSecret") if object.at(&["spec", "dataFrom"]).is_none() => {
            let fetched = list(object, &["spec", "data"]).iter().map(|entry| scalar(entry, &["secretKey"]));
            let templated: Vec<String> = keys(&[&["spec", "target", "template", "data"]]);
            let is_open = object.at(&["spec", "target", "template", "templateFrom"]).is_some()
                || text(object, &["spec", "target", "creationPolicy"]) == "Merge";
            (!is_open).then(|| fetched.chain(templated).collect())?
        }
        _ => return None,
    };
    let parts: Vec<String> = parts.into_iter().filter(|part| !part.is_empty()).collect();
    let is_known = !parts.iter().any(|part| has_placeholder(part)) && !target.may_lack_value("");
    is_known.then_some(parts)
}
