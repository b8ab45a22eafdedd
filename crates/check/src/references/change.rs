//! Decides whether a change breaks a reference, or adds one whose target it fails to deploy.

use super::fields::{Reference, names_of_binding, references};
use super::{Name, Objects, Resolution, container_ports, may_create_in, name};
use crate::input::{Manifest, pod_spec_path};
use crate::inventory::pairing::{Pairing, Revision};
use crate::inventory::{Deployer, Entry, Site, Tool};
use crate::repository::deploying_tool;
use crate::repository::fields::{entries, list, nodes, scalar, text};
use crate::review::is_accepted;
use crate::review::loss::has_operator_data;
use crate::settings::Settings;
use crate::unknown::has_placeholder;
use object::Value;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::sync::Arc;

/// The difference from the previous revision.
#[derive(Clone, Copy)]
pub(crate) struct Change<'a> {
    pub old: Revision<'a>,
    pub pairing: &'a Pairing<'a>,
    /// The previous entries that are deleted for good, with their current sites.
    pub deleted: &'a [(&'a Site, Entry<'a>)],
    /// Those that are no longer applied, but stay in the cluster.
    pub orphaned: &'a [(&'a Site, Entry<'a>)],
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
    /// The kinds of all objects in either revision, even if nothing deploys them.
    kinds: HashSet<&'a str>,
}

impl<'a> History<'a> {
    pub fn new(change: Change<'a>, new: Revision<'a>, settings: &'a Settings) -> Self {
        let mut before = Objects::by_site(change.old, |deployer| change.pairing.site(deployer));
        for Entry { manifest, deployer, .. } in change.old.entries.iter().filter(|_| settings.reviews) {
            let Some(objects) = before.get_mut(change.pairing.site(deployer)) else { continue };
            objects.used.extend(references(&manifest.value, true).iter().map(|it| it.target(&manifest.value)));
        }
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
        let kinds = change.old.entries.iter().chain(new.entries).map(|entry| name(entry.manifest)[0]).collect();
        let unplaced =
            new.entries.iter().filter(|entry| !entry.deployer.site.is_cluster && !entry.deployer.is_unreached());
        let unplaced = unplaced.map(|entry| name(entry.manifest)).collect();
        History { change, new, settings, before, deleted, unplaced, kinds }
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
        if exists {
            let part = reference.part.as_ref()?;
            let was_missing = matches!(before.resolve(user, reference), Resolution::NoPart(_));
            return (!was_missing).then(|| format!("after this change, {kind} {name} has no {part}"));
        }
        // An object that has left the files without being deleted is still in the cluster.
        if before.by_name.contains_key(&target) || self.may_be_unknown(target, now.site) {
            return None;
        }
        // `flux::check_references` reports an absent source, and an operator may create what its resource names.
        let is_input = deploying_tool(&user.manifest.value).is_some()
            && matches!(kind, "ConfigMap" | "Secret")
            && !reference.is_in_values();
        // The cluster has what its previous objects needed. If the files have no object of a kind, it gets those elsewhere.
        let is_provided = before.used.contains(&target)
            || !self.kinds.contains(kind)
            || now.may_share(target, self.new)
            || now.in_namespace(target[1]).any(|other| may_create(&other.value, name));
        if is_provided {
            return None;
        }
        let similar = now.similar(target);
        if reference.is_setting && !is_input && similar.is_none() {
            return None;
        }
        let hint = similar.map(|similar| format!("; did you mean {similar}?")).unwrap_or_default();
        let is_elsewhere = !["", user.manifest.value.namespace()].contains(&target[1]);
        let place = if is_elsewhere { format!(" in the namespace {}", target[1]) } else { String::new() };
        Some(format!("nothing is known to create {kind} {name}{place}{hint}"))
    }

    /// Returns the fields and the faults of the selectors and the target ports that the change leaves without a match.
    pub fn mismatches(&self, position: usize, now: &Objects) -> Vec<(String, String)> {
        let Some(new) = self.new.entries.get(position) else { return Vec::new() };
        let previous = self.change.previous(position).map(|old| old.manifest).zip(self.before.get(now.site));
        let mut found = match (new.manifest.kind(), previous) {
            ("Service", _) if self.lacks_pods(previous, new.manifest, now) => {
                vec![("spec.selector".to_owned(), "after this change, it matches no workload".to_owned())]
            }
            ("Service", Some((old, before))) => lost_target_ports(old, before, new.manifest, now),
            _ => Vec::new(),
        };
        found.retain(|(field, _)| {
            !new.manifest.may_lack_value(field) && !is_accepted(self.settings, new.manifest, now.site)
        });
        found
    }

    /// Returns whether the change leaves a Service without a workload that it selects or may select.
    fn lacks_pods(&self, previous: Option<(&Manifest, &Objects)>, new: &Manifest, now: &Objects) -> bool {
        const SELECTOR: [&str; 2] = ["spec", "selector"];
        let namespace = new.value.namespace();
        let selector = Vec::from_iter(entries(&new.value, &SELECTOR).filter_map(|(_, value)| value.as_str()));
        let may_deploy = |other: &Arc<Deployer>| other.site == *now.site && may_create_in(other, namespace);
        if selector.is_empty()
            || selector.into_iter().any(has_placeholder)
            || now.selected_by(new).next().is_some()
            || self.new.deployers.iter().any(may_deploy)
        {
            return false;
        }
        let selected = Vec::from_iter(previous.iter().flat_map(|(old, before)| before.selected_by(old)));
        if selected.is_empty() {
            let is_new = previous.is_none_or(|(old, _)| old.value.at(&SELECTOR) != new.value.at(&SELECTOR));
            return is_new && !now.in_namespace(namespace).any(|other| has_operator_data(&other.value));
        }
        selected.into_iter().map(name).all(|old| now.by_name.contains_key(&old) || self.deleted.contains_key(&old))
    }

    /// Returns whether an object may be among those that could not be built. Helm starts their names with the release's.
    fn may_be_unknown(&self, [_, namespace, name]: Name, site: &Site) -> bool {
        let may_create = |deployer: &Deployer| {
            let is_in_scope =
                if namespace.is_empty() { deployer.is_incomplete() } else { may_create_in(deployer, namespace) };
            deployer.tool != Tool::User && is_in_scope && name.starts_with(deployer.object.name())
        };
        self.new.deployers.iter().any(|deployer| deployer.site == *site && may_create(deployer))
    }
}

/// Returns whether a controller may create an object of this name for another one. Operators derive the name from that of
/// their resource, and cert-manager takes it from `secretName`.
fn may_create(object: &Value, name: &str) -> bool {
    let requests = |(key, value): (&str, &Value)| key == "secretName" && value.as_str() == Some(name);
    has_operator_data(object) && name.contains(object.name())
        || pod_spec_path(object).is_none() && nodes(object, |_, _| false).any(requests)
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
