//! Decides whether a change breaks a reference, or adds one whose target it fails to deploy.

use super::fields::{Reference, containers_of, names_of_binding, references};
use super::{Name, Objects, Resolution, container_ports, may_create_in, name};
use crate::input::Manifest;
use crate::input::origin::Origin;
use crate::inventory::pairing::{Pairing, Revision};
use crate::inventory::{Deployer, Entry, Extent, Site, Tool};
use crate::repository::fields::{entries, given, list, scalar, text};
use crate::repository::shared_depth;
use crate::review::is_accepted;
use crate::settings::Settings;
use crate::unknown::has_placeholder;
use object::Value;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::path::Path;
use std::sync::Arc;

/// The difference from the previous revision.
#[derive(Clone, Copy)]
pub(crate) struct Change<'a> {
    pub old: Revision<'a>,
    pub pairing: &'a Pairing<'a>,
    /// The previous entries that are deleted for good, with their current sites.
    pub deleted: &'a [(&'a Site, Entry<'a>)],
}

impl<'a> Change<'a> {
    /// Returns the previous version of a current entry.
    pub fn previous(&self, position: usize) -> Option<&'a Entry<'a>> {
        self.old.entries.get((*self.pairing.previous.get(position)?)?)
    }
}

/// The facts that decide whether a change breaks a reference.
pub(super) struct History<'a> {
    change: Change<'a>,
    new: Revision<'a>,
    settings: &'a Settings,
    /// The previous objects, by their current sites.
    before: HashMap<&'a Site, Objects<'a>>,
    deleted: HashMap<Name<'a>, Vec<&'a Site>>,
    /// The current objects outside of clusters. Any of their roots may be applied to the same cluster.
    unplaced: HashSet<Name<'a>>,
    /// The previous and the current objects in the files that nothing deploys.
    leftovers: [Vec<&'a Manifest>; 2],
}

impl<'a> History<'a> {
    pub fn new(change: Change<'a>, new: Revision<'a>, settings: &'a Settings) -> Self {
        let before = Objects::by_site(change.old, |deployer| change.pairing.site(deployer));
        let mut deleted: HashMap<Name, Vec<&Site>> = HashMap::new();
        for (site, Entry { manifest, .. }) in change.deleted {
            for name in names_of_binding(&manifest.value).chain([name(manifest)]) {
                deleted.entry(name).or_default().push(site);
            }
        }
        // The operator of an ExternalSecret deletes the previous target, if it owns that.
        for (position, entry) in new.entries.iter().enumerate() {
            let Some(old) = change.previous(position).map(|old| old.manifest) else { continue };
            let is_owner = matches!(text(&old.value, &["spec", "target", "creationPolicy"]), "" | "Owner");
            let site = &entry.deployer.site;
            if name(old)[2] != name(entry.manifest)[2] && is_owner && !is_accepted(settings, old, site) {
                deleted.entry(name(old)).or_default().push(site);
            }
        }
        let leftovers = [change.old, new].map(|revision| {
            let unused = revision.entries.iter().filter(|entry| entry.deployer.is_unused());
            unused.map(|entry| entry.manifest).collect()
        });
        let unplaced =
            new.entries.iter().filter(|entry| !entry.deployer.site.is_cluster && !entry.deployer.is_unreached());
        let unplaced = unplaced.map(|entry| name(entry.manifest)).collect();
        History { change, new, settings, before, deleted, unplaced, leftovers }
    }

    /// Explains how the change breaks a reference of the entry at `position` that does not resolve in `now`. The first
    /// rule that applies decides.
    pub fn breakage(&self, position: usize, reference: &Reference, now: &Objects) -> Option<String> {
        let Reference { kind, name, .. } = *reference;
        let user = self.new.entries.get(position)?;
        let target = reference.target(&user.manifest.value);
        let nothing = Objects::new(now.site);
        let before = self.before.get(now.site).unwrap_or(&nothing);
        let exists = now.by_name.contains_key(&target);
        if !exists && !now.site.is_cluster && (!self.settings.reviews || self.unplaced.contains(&target)) {
            return None;
        }
        if !exists && self.deleted.get(&target).into_iter().flatten().any(|site| site.may_overlap(now.site)) {
            return Some(format!("this change removes {kind} {name}"));
        }
        if !self.settings.reviews || is_accepted(self.settings, user.manifest, now.site) {
            return None;
        }
        let old_user = self.change.previous(position);
        let mut old_references = old_user.map(|old| references(&old.manifest.value, true)).unwrap_or_default();
        old_references.retain(|old| old.is_like(reference));
        if exists {
            let part = reference.part.as_ref()?;
            let old_user = old_user.unwrap_or(user);
            let resolved = |old: &Reference| before.resolve(old_user, old) == Resolution::Found;
            // The name of a generated object changes with its keys.
            let is_renamed = |old: &&Reference| {
                old.part == reference.part && !now.by_name.contains_key(&old.target(&old_user.manifest.value))
            };
            let had_part = resolved(reference) || old_references.iter().filter(is_renamed).any(resolved);
            return had_part.then(|| format!("this change removes {part} from {kind} {name}"));
        }
        // An object that has left the files without being deleted is still in the cluster.
        if before.by_name.contains_key(&target) || self.may_be_unknown(target, now.site) {
            return None;
        }
        let is_added =
            old_user.is_none_or(|old| old_references.iter().all(|it| it.target(&old.manifest.value) != target));
        let [old_file, file] = self.leftovers.each_ref().map(|all| definition(all, target, user.manifest));
        // `flux::check_references` reports a source that nothing deploys.
        let is_followed = !reference.is_setting || matches!(kind, "ConfigMap" | "Secret");
        if let Some(file) = file.filter(|_| is_followed && (is_added || old_file.is_none())) {
            return Some(format!(
                "{kind} {name} is in {file}, but nothing deploys that file; list it in a kustomization"
            ));
        }
        if reference.is_setting {
            return None;
        }
        let mut new_references = references(&user.manifest.value, true);
        new_references.retain(|new| new.is_like(reference));
        let old_user = &old_user?.manifest.value;
        let old_targets: BTreeSet<Name> = old_references.iter().map(|old| old.target(old_user)).collect();
        let new_targets: BTreeSet<Name> = new_references.iter().map(|new| new.target(&user.manifest.value)).collect();
        // Positions in lists shift, so it replaces a reference only if more have gone than have resolving successors.
        let gone = old_targets.difference(&new_targets).filter(|old| before.by_name.contains_key(*old));
        let gone = Vec::from_iter(gone.map(|[_, namespace, old]| match *old == name {
            true => format!("the one in the namespace {namespace}"),
            false => (*old).to_owned(),
        }));
        let successors = new_targets.difference(&old_targets).filter(|new| now.by_name.contains_key(*new));
        (!old_targets.contains(&target) && gone.len() > successors.count())
            .then(|| format!("nothing is known to create {kind} {name}, which replaces {}", gone.join(" or ")))
    }

    /// Returns the fields and the faults of the selectors, target ports and images that matched only before the change.
    pub fn mismatches(&self, position: usize, now: &Objects) -> Vec<(String, String)> {
        let versions = self.change.previous(position).zip(self.new.entries.get(position));
        let Some(((old, new), before)) = versions.zip(self.before.get(now.site)) else { return Vec::new() };
        let mut found = match new.manifest.kind() {
            "Service" if self.has_lost_pods(old.manifest, before, new.manifest, now) => {
                vec![("spec.selector".to_owned(), "after this change, it matches no workload".to_owned())]
            }
            "Service" => lost_target_ports(old.manifest, before, new.manifest, now),
            _ => lost_images(old.manifest, new, now),
        };
        found.retain(|(field, _)| {
            !new.manifest.may_lack_value(field) && !is_accepted(self.settings, new.manifest, now.site)
        });
        found
    }

    /// Returns whether a Service has selected a workload, and none is left that it selects or may select.
    fn has_lost_pods(&self, old: &Manifest, before: &Objects, new: &Manifest, now: &Objects) -> bool {
        let namespace = new.value.namespace();
        let selector = entries(&new.value, &["spec", "selector"]).map(|(_, value)| value.as_str().unwrap_or_default());
        let selector = Vec::from_iter(selector);
        let is_gone = |workload: &Manifest| {
            now.by_name.contains_key(&name(workload)) || self.deleted.contains_key(&name(workload))
        };
        let may_create = |other: &Arc<Deployer>| other.site == *now.site && may_create_in(other, namespace);
        let previous = Vec::from_iter(before.selected_by(old));
        !selector.is_empty()
            && !selector.into_iter().any(has_placeholder)
            && !previous.is_empty()
            && previous.into_iter().all(is_gone)
            && now.selected_by(new).next().is_none()
            && !self.new.deployers.iter().any(may_create)
    }

    /// Returns whether an object may be among those that could not be built. Helm starts their names with the release's.
    fn may_be_unknown(&self, [_, namespace, name]: Name, site: &Site) -> bool {
        let may_create = |deployer: &Deployer| {
            let is_in_scope = if namespace.is_empty() {
                deployer.extent != Extent::Whole
            } else {
                may_create_in(deployer, namespace)
            };
            deployer.tool != Tool::User && is_in_scope && name.starts_with(deployer.object.name())
        };
        self.new.deployers.iter().any(|deployer| deployer.site == *site && may_create(deployer))
    }
}

/// Finds the target ports of a Service that its Pods no longer declare. Pods need not declare any port.
fn lost_target_ports(old: &Manifest, before: &Objects, new: &Manifest, now: &Objects) -> Vec<(String, String)> {
    let declared = |objects: &Objects, service: &Manifest| -> BTreeSet<String> {
        let ports = objects.selected_by(service).flat_map(container_ports);
        ports.flat_map(|port| [scalar(port, &["containerPort"]), scalar(port, &["name"])]).collect()
    };
    let target = |port: &Value| scalar(port, &[if port.get("targetPort").is_some() { "targetPort" } else { "port" }]);
    let offered = declared(now, new);
    let is_known = !offered.is_empty() && !offered.iter().any(|port| has_placeholder(port));
    let mut found = Vec::new();
    for (index, port) in list(&new.value, &["spec", "ports"]).iter().enumerate().filter(|_| is_known) {
        let number = target(port);
        let is_same = |old: &&Value| ["name", "port"].iter().any(|key| old.get(key) == port.get(key));
        let mut previous = list(&old.value, &["spec", "ports"]).iter().filter(is_same);
        if !has_placeholder(&number)
            && !offered.contains(&number)
            && previous.any(|port| declared(before, old).contains(&target(port)))
        {
            let fault = format!("after this change, the selected Pods do not declare the target port {number}");
            found.push((format!("spec.ports[{index}].targetPort"), fault));
        }
    }
    found
}

/// Finds the images that a kustomization no longer sets, because the change has left an entry of `images` without a match.
fn lost_images(old: &Manifest, new: &Entry, now: &Objects) -> Vec<(String, String)> {
    let old_entries = image_entries(old);
    let new_entries = image_entries(new.manifest);
    let has_result = |entry: &Value, container: &Value| {
        let result = given(entry, &["newName"]).unwrap_or(text(entry, &["name"]));
        repository(result) == repository(text(container, &["image"]))
    };
    let is_used = |entry: &Value| {
        let built = now.by_name.values().flatten().filter(|other| other.deployer.name == new.deployer.name);
        built.flat_map(|other| containers_of(&other.manifest.value)).any(|(_, it)| has_result(entry, it))
    };
    let old_containers = containers_of(&old.value);
    let mut found = Vec::new();
    for (field, container) in containers_of(&new.manifest.value) {
        let Some((_, previous)) = old_containers.iter().find(|(_, it)| it.get("name") == container.get("name")) else {
            continue;
        };
        let was_set = old_entries.iter().any(|entry| has_result(entry, previous));
        let is_set = new_entries.iter().any(|entry| has_result(entry, container));
        if !was_set || is_set || previous.get("image") == container.get("image") {
            continue;
        }
        let is_affected = |entry: &Value| !old_entries.contains(&entry) || has_result(entry, previous);
        if let Some(entry) = new_entries.iter().find(|entry| is_affected(entry) && !is_used(entry)) {
            let [name, image] = [text(entry, &["name"]), text(container, &["image"])];
            let fault = format!("the entry {name:?} of images matches nothing, so {image:?} is deployed as written");
            found.push((format!("{field}.image"), fault));
        }
    }
    found
}

/// Returns the entries of `images` in the kustomizations that have built an object, except those with variables.
fn image_entries(manifest: &Manifest) -> Vec<&Value> {
    let Origin::Kustomize { layers, .. } = &manifest.origin else { return Vec::new() };
    let all = layers.settings.iter().flat_map(|kustomization| list(&kustomization.value, &["images"]));
    all.filter(|entry| !text(entry, &["newName"]).contains('$')).collect()
}

/// Returns an image without its tag and its digest.
fn repository(image: &str) -> &str {
    let tagged = image.split('@').next().unwrap_or(image);
    tagged.rsplit_once(':').filter(|(_, tag)| !tag.contains('/')).map_or(tagged, |(name, _)| name)
}

/// Returns the file among `leftovers` that defines a target and is closest to its user. A kustomization may set the
/// namespace of a file that has none, or that lies beside the user's.
fn definition<'m>(leftovers: &[&'m Manifest], [kind, namespace, wanted]: Name, user: &Manifest) -> Option<&'m str> {
    let is_beside = |other: &Manifest| Path::new(other.file()).parent() == Path::new(user.file()).parent();
    let defines = |other: &&&Manifest| {
        let [own_kind, own_namespace, own_name] = name(other);
        [own_kind, own_name] == [kind, wanted] && (["", namespace].contains(&own_namespace) || is_beside(other))
    };
    let files = leftovers.iter().filter(defines).map(|other| other.file());
    files.max_by_key(|file| shared_depth(Path::new(file), Path::new(user.file())))
}
