//! Finds the workloads that leave their data behind, as a renamed StatefulSet does.
//!
//! Each writable mount of lasting storage needs a proof that its container still finds the data: the same directory of the
//! same storage at the same path, on the same nodes, and with the same paths in the container's settings.

use super::edits::shares_objects;
use super::loss::has_unknown_controller;
use super::settings::{Location, Settings};
use super::{Action, Change, Renderings, Review, is_accepted};
use crate::field;
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::{pod_spec_path, type_of};
use crate::inventory::replica::first_ordinal;
use crate::inventory::{Entry, Site};
use crate::platform::Preview;
use crate::repository::fields::{entries, given, is_true, list, text};
use crate::unknown::has_placeholder;
use object::{Value, json};
use std::borrow::Cow;
use std::cell::LazyCell;
use std::collections::{BTreeMap, HashMap, HashSet};
use std::path::{Path, PathBuf};

/// The types of volumes whose content comes from other objects.
const DERIVED_TYPES: [&str; 6] = ["configMap", "downwardAPI", "gitRepo", "image", "projected", "secret"];

/// The directories whose whole content belongs to a node's operating system.
const SYSTEM_PATHS: [&str; 7] =
    ["/dev", "/etc/localtime", "/lib/firmware", "/lib/modules", "/proc", "/sys", "/var/log"];
/// The directories with the sockets of its services. Further down, disks can be mounted.
const RUNTIME_PATHS: [&str; 2] = ["/run", "/var/run"];

#[derive(Clone, PartialEq, Eq, Hash)]
enum Storage {
    /// The namespace and the name of a claim. The first claim of a StatefulSet's template stands for all of them.
    Claim(String, String),
    /// The fields that locate a volume of another lasting type, such as `hostPath` or `nfs`.
    Inline(BTreeMap<String, String>),
    /// An empty volume that ends with its Pod.
    Scratch,
    /// Files that the container does not create.
    Provided,
}

#[derive(Clone)]
struct Mount {
    volume: String,
    path: PathBuf,
    storage: Storage,
    sub_path: String,
    is_writable: bool,
    /// Whether each node has its own content.
    is_on_node: bool,
    /// The number of Pods that each get a claim of their own from a template, or else 0.
    replicas: i64,
}

/// A container that runs as long as its Pod. A webhook or an operator may mount a claim that no such container names, so
/// that counts as a mount at the volume's name in a container without a name.
struct Container {
    /// The names of its workload and of itself.
    name: [String; 2],
    /// Whether it belongs to a Job or a CronJob.
    is_task: bool,
    mounts: Vec<Mount>,
    image: String,
    /// The paths in its settings, such as the value of `PGDATA`.
    locations: Vec<Location>,
    /// The fields that select the node of its Pod.
    placement: [Option<Value>; 3],
    /// Whether it runs on each of those nodes.
    is_daemon: bool,
}

/// The storage of one entry. That of a KubeVela Application is in the objects that it renders.
#[derive(Default)]
struct Volumes {
    claims: Vec<Storage>,
    containers: Vec<Container>,
}

/// Returns the object of a kind that is in a workload's cluster and that satisfies a condition.
type Find<'f, 'a> = &'f dyn Fn(&str, &dyn Fn(&Value) -> bool) -> Option<&'a Value>;

/// Returns a warning for each volume in which a workload may no longer find its data after the change. The losses among
/// `changes` have their own warnings.
pub(super) fn abandoned(review: &Review, changes: &[Change]) -> Vec<Finding> {
    let previous = Volumes::of_all(review, review.old.entries, Renderings::before);
    let current = Volumes::of_all(review, review.new.entries, Renderings::after);
    let mut reported = HashSet::new();
    for (old, before) in review.old.entries.iter().zip(&previous).filter(|(_, before)| !before.claims.is_empty()) {
        let site = review.pairing.site(old.deployer);
        let names = [old.manifest.qualified_name(), format!("Namespace/{}", old.manifest.value.namespace())];
        if names.into_iter().flat_map(|name| changes_of(changes, site, name)).any(|change| change.loses_data) {
            reported.extend(before.claims.iter().map(|claim| (site, claim)));
        }
    }
    let mut mounted: HashMap<_, Vec<_>> = HashMap::new();
    for (new, after) in review.new.entries.iter().zip(&current) {
        let mounts = after.containers.iter().flat_map(|container| &container.mounts);
        mounts.for_each(|mount| mounted.entry((&new.deployer.site, &mount.storage)).or_default().push(new.deployer));
    }
    let warnings = |workload: &Entry, site: &Site, before: &Volumes, after: &[&Container]| {
        let mounts = before.data().filter(|(_, mount)| !reported.contains(&(site, &mount.storage)));
        let left = mounts.filter_map(|(container, mount)| {
            let heirs = before.heirs(container, after);
            let causes: Option<Vec<String>> = heirs.iter().map(|heir| container.difference(mount, heir)).collect();
            let mut users = mounted.get(&(site, &mount.storage)).into_iter().flatten();
            let is_unused = !users.any(|user| user.stands_in_for(workload.deployer));
            Some((mount, causes?.pop().or(is_unused.then(|| "no workload mounts it any more".to_owned()))?))
        });
        let mut named = HashSet::new();
        Vec::from_iter(left.filter(|(mount, _)| named.insert(&mount.storage)).map(|(mount, cause)| {
            let volume = match &mount.storage {
                Storage::Claim(_, name) => format!("claim {name}"),
                _ => format!("previous volume {}", mount.volume),
            };
            let doubt = super::uncompared::unreached_suffix(workload.deployer);
            let message = format!("its data is left behind in the {volume}, unless it has been moved: {cause}{doubt}");
            let is_accepted = is_accepted(review.settings, workload.manifest, site);
            let severity = if is_accepted { Severity::Note } else { Severity::Warning };
            workload.manifest.finding(Diagnostic::new(severity, "", message))
        }))
    };

    let pairs = || review.new.entries.iter().zip(&current).zip(&review.pairing.previous);
    // Each added container, and whether its whole workload is new.
    let mut added = Vec::new();
    for ((new, after), position) in pairs() {
        let is_new =
            |it: &&Container| position.is_none_or(|old| previous[old].containers.iter().all(|own| own.name != it.name));
        added.extend(after.containers.iter().filter(is_new).map(|it| (&new.deployer.site, it, position.is_none())));
    }
    // Only its likeness shows that a container has moved into or out of a workload that stays.
    let successors = |site: &Site, before: &Volumes, is_removed: bool| {
        let in_site = added.iter().filter(|(other, ..)| *other == site);
        let found = in_site.filter(|(_, new, is_whole)| {
            is_removed && *is_whole || before.containers.iter().any(|old| old.resembles(new))
        });
        Vec::from_iter(found.map(|(_, container, _)| *container))
    };

    let mut findings = Vec::new();
    for ((new, after), position) in pairs().filter(|((new, _), _)| !review.renderings.is_unknown(new)) {
        let Some(old) = *position else { continue };
        let (site, before) = (&new.deployer.site, &previous[old]);
        let after = Vec::from_iter(after.containers.iter().chain(successors(site, before, false)));
        // The message names a volume of the previous version.
        let restore =
            |it: Finding| Finding { message: review.old.entries[old].manifest.unknowns.restore(&it.message), ..it };
        findings.extend(warnings(new, site, before, &after).into_iter().map(restore));
    }
    let has_additions = changes.iter().any(|change| change.action == Action::Add);
    // An orphan keeps its claims, which matters only if something replaces it.
    let ends = |change: &Change| change.action == Action::Delete || change.action == Action::Orphan && has_additions;
    // A Job has usually finished, so its removal changes no mount.
    for (position, old) in review.pairing.removed(review.old).filter(|(_, old)| old.manifest.kind() != "Job") {
        let site = review.pairing.site(old.deployer);
        let found = warnings(old, site, &previous[position], &successors(site, &previous[position], true));
        if !found.is_empty() && changes_of(changes, site, old.manifest.qualified_name()).any(ends) {
            findings.extend(found);
        }
    }
    findings
}

/// Returns whether an update of a workload can leave data behind, without regard to other objects.
pub(super) fn are_moved(old: &Value, new: &Value) -> bool {
    let [before, after] = [old, new].map(|object| Volumes::of(std::slice::from_ref(object), "", &|_, _| None));
    before.data().any(|(container, mount)| {
        let heirs = before.heirs(container, &Vec::from_iter(&after.containers));
        heirs.iter().all(|heir| container.difference(mount, heir).is_some())
    })
}

fn changes_of<'c>(changes: &'c [Change], site: &'c Site, name: String) -> impl Iterator<Item = &'c Change> {
    changes.iter().filter(move |change| change.object == name && change.cluster == site.name)
}

impl Container {
    /// Returns why another container is not proven to find the data of one of this container's mounts.
    fn difference(&self, mount: &Mount, heir: &Container) -> Option<String> {
        let is_inside = |path: &&PathBuf| self.mount_at(path).is_some_and(|shown| shown.path == mount.path);
        let covering = heir.mounts.iter().filter(|new| new.is_writable).map(|new| &new.path).filter(is_inside);
        if let Some(path) = covering.chain([&mount.path]).find(|path| self.content(path) != heir.content(path)) {
            return Some(format!("{} shows other content", path.display()));
        }
        if mount.is_on_node && (self.placement != heir.placement || self.is_daemon && !heir.is_daemon) {
            return Some("each node has its own copy, and the Pod may run on another node".to_owned());
        }
        if mount.replicas > 1 && heir.mount_at(&mount.path).is_some_and(|new| new.replicas == 0) {
            return Some("only the claim of the first replica is still mounted".to_owned());
        }
        // A path such as `/bitnami/postgresql` is a convention of the images that have its words in their names.
        let is_lost =
            |word: &&str| self.image.split(['/', ':', '@']).any(|part| part == *word) && !heir.image.contains(word);
        let word = mount.path.iter().filter_map(|word| word.to_str()).find(is_lost);
        if let Some(word) = word.filter(|_| !has_placeholder(&heir.image)) {
            return Some(format!("its image is no longer one of {word}, and may not use {}", mount.path.display()));
        }
        // Even an added setting can move the data, because it replaces a default.
        let is_relevant = |it: &&Location| is_inside(&&it.path) || it.may_hold_data();
        let [before, after] = [self, heir].map(|it| Vec::from_iter(it.locations.iter().filter(is_relevant)));
        (before != after)
            .then(|| format!("the container's settings may move its data within or out of {}", mount.path.display()))
    }

    /// Returns whether another container has its program or its name.
    fn resembles(&self, other: &Container) -> bool {
        self.is_task == other.is_task && (self.program() == other.program() || self.name[1] == other.name[1])
    }

    /// Returns the name of its image, without the registry and the version.
    fn program(&self) -> &str {
        self.image.rsplit('/').next().and_then(|name| name.split([':', '@']).next()).unwrap_or_default()
    }

    fn mount_at(&self, path: &Path) -> Option<&Mount> {
        self.mounts.iter().filter(|mount| path.starts_with(&mount.path)).max_by_key(|mount| &mount.path)
    }

    /// Returns the storage and its directory that appear at a path.
    fn content(&self, path: &Path) -> Option<(&Storage, PathBuf)> {
        let mount = self.mount_at(path)?;
        Some((&mount.storage, Path::new("/").join(&mount.sub_path).join(path.strip_prefix(&mount.path).ok()?)))
    }
}

impl Volumes {
    /// Returns the mounts in which containers can store data.
    fn data(&self) -> impl Iterator<Item = (&Container, &Mount)> {
        let mounts = self.containers.iter().flat_map(|it| it.mounts.iter().map(move |mount| (it, mount)));
        mounts.filter(|(_, mount)| mount.is_writable && mount.is_lasting())
    }

    /// Returns the current version of a container, or else the most similar of the added ones, any of which may replace it.
    /// Another one, such as a backup, proves nothing by finding the data.
    fn heirs<'c>(&self, container: &Container, after: &[&'c Container]) -> Vec<&'c Container> {
        if let Some(new) = after.iter().find(|new| new.name == container.name && new.is_task == container.is_task) {
            return vec![new];
        }
        let likeness = |new: &Container| {
            let stores_data = new.mounts.iter().any(|mount| mount.is_writable && mount.is_lasting());
            (
                new.is_task == container.is_task,
                new.program() == container.program(),
                new.name[1] == container.name[1],
                stores_data,
            )
        };
        let added = after.iter().copied().filter(|new| self.containers.iter().all(|it| it.name != new.name));
        let best = added.clone().map(likeness).max();
        added.filter(|new| Some(likeness(new)) == best).collect()
    }

    /// Returns the volumes of each entry of a revision.
    fn of_all<'a>(
        review: &Review<'a>,
        all: &[Entry],
        render: fn(&Renderings<'a>, &Entry) -> Option<Preview>,
    ) -> Vec<Self> {
        const KINDS: [&str; 3] = ["ConfigMap", "PersistentVolume", "PersistentVolumeClaim"];
        let inputs = Vec::from_iter(all.iter().filter(|it| KINDS.contains(&it.manifest.kind())));
        let of_entry = |entry: &Entry| {
            let site = &entry.deployer.site;
            let objects = match review.renderings.is_affected(entry) {
                true => Cow::Owned(render(review.renderings, entry).unwrap_or_default().objects),
                false => Cow::Borrowed(std::slice::from_ref(&entry.manifest.value)),
            };
            let find = |kind: &str, is_wanted: &dyn Fn(&Value) -> bool| {
                let found = inputs.iter().filter(|it| it.manifest.kind() == kind && is_wanted(&it.manifest.value));
                let visible = found.filter(|it| shares_objects(site, &it.deployer.site));
                let closest = visible.max_by_key(|it| it.deployer.site == *site).map(|it| &it.manifest.value);
                objects.iter().find(|it| type_of(it).2 == kind && is_wanted(it)).or(closest)
            };
            Volumes::of(&objects, &review.settings.options.namespace, &find)
        };
        all.iter().map(of_entry).collect()
    }

    /// Returns the volumes of some objects. `namespace` is that of the objects that specify none.
    fn of(objects: &[Value], namespace: &str, find: Find) -> Self {
        let mut found = Volumes::default();
        for object in objects {
            let own = given(object, &["metadata", "namespace"]).unwrap_or(namespace);
            if type_of(object).2 == "PersistentVolumeClaim" {
                found.claims.push(Storage::Claim(own.to_owned(), object.name().to_owned()));
            }
            // An operator passes the `volumes` of its resource on to its Pods.
            let of_operator = object.get("spec").filter(|_| has_unknown_controller(object));
            let template = pod_spec_path(object).and_then(|path| object.at(path));
            let Some(pod) = template.or(of_operator.filter(|spec| spec.get("volumes").is_some())) else { continue };
            let named = |kind: &str, name: &str| {
                find(kind, &|it| it.name() == name && given(it, &["metadata", "namespace"]).unwrap_or(namespace) == own)
            };
            let is_on_node =
                |claim: &Value| find("PersistentVolume", &|volume| may_bind_host_path(claim, volume)).is_some();
            let mut volumes = Vec::new();
            for template in list(object, &["spec", "volumeClaimTemplates"]) {
                let ordinal = first_ordinal(object);
                let first = Storage::Claim(own.to_owned(), format!("{}-{}-{ordinal}", template.name(), object.name()));
                let replicas = object.at(&["spec", "replicas"]).and_then(Value::as_int).unwrap_or(1).max(1);
                volumes.push(Mount { replicas, ..Mount::unused(template.name(), first.clone(), is_on_node(template)) });
                found.claims.push(first);
            }
            for volume in list(pod, &["volumes"]) {
                let (storage, is_local) = match given(volume, &["persistentVolumeClaim", "claimName"]) {
                    Some(name) => (
                        Storage::Claim(own.to_owned(), name.to_owned()),
                        named("PersistentVolumeClaim", name).is_some_and(is_on_node),
                    ),
                    None => (inline_storage(volume), volume.get("hostPath").is_some()),
                };
                volumes.push(Mount::unused(text(volume, &["name"]), storage, is_local));
            }
            found.containers.extend(containers(object, pod, volumes, |name| named("ConfigMap", name)));
        }
        found
    }
}

impl Mount {
    fn is_lasting(&self) -> bool {
        matches!(self.storage, Storage::Claim(..) | Storage::Inline(_))
    }

    /// Returns a volume that no container mounts.
    fn unused(volume: &str, storage: Storage, is_on_node: bool) -> Self {
        let is_writable = storage != Storage::Provided;
        Mount {
            volume: volume.to_owned(),
            path: volume.into(),
            storage,
            sub_path: String::new(),
            is_writable,
            is_on_node,
            replicas: 0,
        }
    }
}

/// Returns the containers of a Pod that has some volumes. `config_map` finds a ConfigMap by its name.
fn containers<'a>(
    workload: &Value,
    pod: &Value,
    mut volumes: Vec<Mount>,
    config_map: impl Fn(&str) -> Option<&'a Value>,
) -> Vec<Container> {
    let in_pod = |container: &Value, mounts, locations| Container {
        name: [workload.name(), text(container, &["name"])].map(str::to_owned),
        is_daemon: type_of(workload).2 == "DaemonSet",
        is_task: type_of(workload).0 == "batch",
        mounts,
        image: text(container, &["image"]).to_owned(),
        locations,
        placement: ["nodeName", "nodeSelector", "affinity"].map(|key| pod.get(key).cloned()),
    };
    let mut found = Vec::new();
    let sidecars = list(pod, &["initContainers"]).iter().filter(|init| text(init, &["restartPolicy"]) == "Always");
    for container in list(pod, &["containers"]).iter().chain(sidecars) {
        // Most containers have no data, and their ConfigMaps can be large.
        let settings = LazyCell::new(|| Settings::of(workload, pod, container, &config_map));
        let mut mounts = Vec::new();
        for mount in list(container, &["volumeMounts"]).iter().chain(list(container, &["volumeDevices"])) {
            let Some(volume) = volumes.iter().find(|it| it.volume == text(mount, &["name"])) else { continue };
            mounts.push(Mount {
                path: given(mount, &["mountPath"]).unwrap_or(text(mount, &["devicePath"])).into(),
                sub_path: given(mount, &["subPathExpr"])
                    .map_or_else(|| text(mount, &["subPath"]).to_owned(), |expression| settings.expand(expression)),
                is_writable: volume.is_writable && !is_true(mount, &["readOnly"]),
                ..volume.clone()
            });
        }
        let locations = if mounts.iter().any(Mount::is_lasting) { settings.locations() } else { Vec::new() };
        found.push(in_pod(container, mounts, locations));
    }
    let is_mounted = |volume: &Mount| found.iter().flat_map(|it| &it.mounts).any(|it| it.storage == volume.storage);
    volumes.retain(|volume| matches!(volume.storage, Storage::Claim(..)) && !is_mounted(volume));
    found.extend((!volumes.is_empty()).then(|| in_pod(&Value::Null, volumes, Vec::new())));
    found
}

/// Returns whether a claim can bind a PersistentVolume that is a directory of any node that runs the Pod.
fn may_bind_host_path(claim: &Value, volume: &Value) -> bool {
    let [class, wanted] = [volume, claim].map(|object| text(object, &["spec", "storageClassName"]));
    let is_reserved = given(volume, &["spec", "claimRef", "name"]) == Some(claim.name());
    volume.at(&["spec", "hostPath"]).is_some()
        && volume.at(&["spec", "nodeAffinity"]).is_none()
        && given(claim, &["spec", "volumeName"]).map_or(is_reserved || class == wanted, |name| name == volume.name())
}

/// Returns the storage of a volume that names no claim. Any type that is not known here may hold data.
fn inline_storage(volume: &Value) -> Storage {
    let host_path = Path::new(text(volume, &["hostPath", "path"]));
    let is_service = |rest: &Path| {
        rest.iter().count() <= 1 && rest != Path::new("media") || rest.extension().is_some_and(|it| it == "sock")
    };
    let is_of_system = SYSTEM_PATHS.iter().any(|path| host_path.starts_with(path))
        || RUNTIME_PATHS.iter().any(|path| host_path.strip_prefix(path).is_ok_and(is_service));
    match entries(volume, &[]).find(|(_, source)| source.as_object().is_some()) {
        None | Some(("emptyDir" | "ephemeral", _)) => Storage::Scratch,
        Some((key, source)) if DERIVED_TYPES.contains(&key) || is_of_system || is_true(source, &["readOnly"]) => {
            Storage::Provided
        }
        Some((_, source)) => {
            let fields = entries(source, &[]).filter(|(key, _)| !["readOnly", "type"].contains(key));
            let leaves = fields.flat_map(|(key, value)| field::leaves(key, value));
            Storage::Inline(leaves.map(|(name, value)| (name, json::to_string(value))).collect())
        }
    }
}
