//! The review of a change: what each cluster will add, change, recreate and delete.

pub(crate) mod diff;
mod fate;

pub use diff::FieldChange;

use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::{Manifest, is_crd, type_of};
use crate::inventory::pairing::{Pairing, Revision};
use crate::inventory::{Deployer, Entry, Extent, Identity, Removal, Site, Tool, Update, identity};
use crate::repository::fields::{list, text};
use crate::settings::Settings;
use diff::Secrets;
use fate::{Fate, Successors};
use object::{Map, Value, map};
use std::collections::HashSet;

const UNBUILT: &str = "its objects could not all be built";

/// What happens to an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Action {
    /// It is deleted.
    Delete,
    /// It is deleted and created again.
    Recreate,
    /// It is no longer applied, but stays in the cluster.
    Orphan,
    /// It is updated.
    Change,
    /// It is created.
    Add,
    /// It is a deployer whose objects could not be built in one of the revisions.
    Unknown,
}

impl Action {
    /// Returns the name in reports.
    pub fn name(self) -> &'static str {
        match self {
            Action::Delete => "delete",
            Action::Recreate => "recreate",
            Action::Orphan => "orphan",
            Action::Change => "change",
            Action::Add => "add",
            Action::Unknown => "unknown",
        }
    }
}

/// The effect of a change on one object in one cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The cluster, or else the directory, overlay or chart.
    pub cluster: String,
    /// The deploying object, or the path of a root.
    pub deployer: String,
    /// The object, as `Kind/namespace/name` or `Kind/name`.
    pub object: String,
    /// What happens to it.
    pub action: Action,
    /// The fields that differ.
    pub fields: Vec<FieldChange>,
    /// Whether the action destroys data.
    pub loses_data: bool,
    /// Whether `--accept` names it.
    pub is_accepted: bool,
}

impl Change {
    pub(crate) fn to_json(&self) -> Map {
        let field = |it: &FieldChange| map! { "field" => &*it.field, "old" => it.old.clone(), "new" => it.new.clone() };
        map! {
            "cluster" => &*self.cluster,
            "deployer" => &*self.deployer,
            "object" => &*self.object,
            "action" => self.action.name(),
            "fields" => self.fields.iter().map(field).collect::<Vec<_>>(),
            "losesData" => self.loses_data,
            "accepted" => self.is_accepted,
        }
    }
}

/// Returns whether a value of `--accept` names an object.
pub(crate) fn names(accepted: &str, object: &str, cluster: &str) -> bool {
    accepted == object || accepted.strip_prefix(object).and_then(|rest| rest.strip_prefix('@')) == Some(cluster)
}

pub(crate) fn is_accepted(settings: &Settings, manifest: &Manifest, site: &Site) -> bool {
    settings.accepted.iter().any(|accepted| names(accepted, &manifest.qualified_name(), &site.name))
}

/// Compares two revisions.
pub(crate) struct Review<'a> {
    pub old: Revision<'a>,
    pub new: Revision<'a>,
    pub pairing: &'a Pairing<'a>,
    /// The positions of the current entries whose update the server rejects, and which are therefore recreated.
    pub recreated: HashSet<usize>,
    pub settings: &'a Settings,
}

/// The result of a review.
#[derive(Default)]
pub(crate) struct Effects<'a> {
    pub changes: Vec<Change>,
    /// The warnings about data, and about what was not compared.
    pub findings: Vec<Finding>,
    /// The previous entries that are deleted for good, with their current sites.
    pub deleted: Vec<(&'a Site, Entry<'a>)>,
}

impl<'a> Review<'a> {
    pub fn effects(&self) -> Effects<'a> {
        let successors = Successors::new(self.pairing, self.new);
        let secrets = Secrets::of(self.old.entries.iter().chain(self.new.entries).map(|entry| entry.manifest));
        let mut effects = Effects::default();
        let unbuilt = self.report_unbuilt(&successors, &mut effects);
        for (position, entry) in self.new.entries.iter().enumerate() {
            let site = &entry.deployer.site;
            let Some(before) = self.pairing.previous[position].map(|previous| &self.old.entries[previous]) else {
                if !unbuilt.contains(&(site, &entry.deployer.name)) {
                    self.record(entry, site, Action::Add, Vec::new(), "", &mut effects);
                }
                continue;
            };
            let fields = secrets.compare(before.manifest, entry.manifest);
            let is_retained = fate::is_same(before.deployer, entry.deployer) || self.is_shared(before);
            if self.recreated.contains(&position) {
                // The previous version is the one that is deleted.
                let entry = if data_in(&entry.manifest.value).is_none() && data_in(&before.manifest.value).is_some() {
                    before
                } else {
                    entry
                };
                let cause = "its update is rejected, so it is deleted and created again";
                self.record(entry, site, Action::Recreate, fields, cause, &mut effects);
            } else if self.fate(&successors, before, is_retained) == Fate::Deleted {
                let cause =
                    format!("{} deletes it before or after {} applies it", before.deployer.name, entry.deployer.name);
                let cause = if is_retained { "a parent is renamed or replaced, which deletes it" } else { &cause };
                self.record(entry, site, Action::Recreate, fields, cause, &mut effects);
            } else if !fields.is_empty() && entry.deployer.request(entry.manifest).update != Update::Skip {
                let (old, new) = (&before.manifest.value, &entry.manifest.value);
                let (action, cause) = match entry.deployer.recreation(old, new) {
                    Some(cause) => (Action::Recreate, cause),
                    None if scales_claims_away(old, new) => (Action::Change, "it is scaled down, which deletes Pods"),
                    None => (Action::Change, ""),
                };
                self.record(entry, site, action, fields, cause, &mut effects);
            }
        }
        let paired: HashSet<usize> = self.pairing.previous.iter().flatten().copied().collect();
        let surviving: HashSet<_> = paired.iter().map(|position| self.key(&self.old.entries[*position])).collect();
        for (_, entry) in self.old.entries.iter().enumerate().filter(|(position, _)| !paired.contains(position)) {
            let site = self.pairing.site(entry.deployer);
            let name = &entry.deployer.name;
            match self.fate(&successors, entry, false) {
                _ if entry.manifest.value.name().is_empty() => {}
                Fate::Deleted if surviving.contains(&self.key(entry)) && entry.deployer.tool != Tool::User => {
                    let cause = format!("{name} deletes it, although another deployer applies it too");
                    self.record(entry, site, Action::Recreate, Vec::new(), &cause, &mut effects);
                }
                _ if surviving.contains(&self.key(entry)) => {}
                Fate::Deleted => {
                    let cause = match entry.deployer.tool {
                        Tool::User => "it is no longer in the files".to_owned(),
                        _ => format!("{name} deletes it"),
                    };
                    self.record(entry, site, Action::Delete, Vec::new(), &cause, &mut effects);
                    effects.deleted.push((site, *entry));
                }
                Fate::Orphaned => self.record(entry, site, Action::Orphan, Vec::new(), "", &mut effects),
                Fate::Unknown => {
                    let mut ancestors = std::iter::successors(Some(entry.deployer), |it| it.parent.as_deref());
                    if let Some(failed) = ancestors.find_map(|old| successors.of(old)) {
                        self.report_unknown(failed, &failed.site, Severity::Warning, UNBUILT, &mut effects);
                    }
                }
                Fate::Kept => {}
            }
        }
        effects.changes.sort_by(|a, b| (&a.cluster, a.action, &a.object).cmp(&(&b.cluster, b.action, &b.object)));
        effects.changes.dedup();
        effects
    }

    fn key(&self, old: &Entry<'a>) -> (&'a Site, Identity<'a>) {
        (self.pairing.site(old.deployer), identity(&old.manifest.value, &self.settings.options.namespace))
    }

    /// Returns whether the previous deployer of an object still applies it, beside a new one.
    fn is_shared(&self, old: &Entry<'a>) -> bool {
        let namespace = &self.settings.options.namespace;
        let same_deployer = self.new.entries.iter().filter(|entry| entry.deployer.name == old.deployer.name);
        same_deployer
            .map(|entry| (&entry.deployer.site, identity(&entry.manifest.value, namespace)))
            .any(|key| key == self.key(old))
    }

    fn fate(&self, successors: &Successors<'a>, old: &Entry<'a>, is_retained: bool) -> Fate {
        match successors.fate(old.deployer, &old.manifest.value, is_retained) {
            // Helm never deletes the files of a chart's `crds` directory.
            Fate::Deleted if old.manifest.is_chart_crd && old.deployer.tool == Tool::Helm => Fate::Orphaned,
            fate => fate,
        }
    }

    /// Lists a change, and warns if it destroys data. `cause` says why the object, or a part of it, is deleted.
    fn record(
        &self,
        entry: &Entry,
        site: &Site,
        action: Action,
        fields: Vec<FieldChange>,
        cause: &str,
        effects: &mut Effects,
    ) {
        let Entry { manifest, deployer, .. } = *entry;
        let is_accepted = is_accepted(self.settings, manifest, site);
        let loss = match action {
            Action::Delete | Action::Recreate => data_in(&manifest.value),
            _ => (!cause.is_empty()).then_some("their claims"),
        };
        // Without a review, only a deployer is known to prune, but a removed CRD is always reported.
        let is_reported =
            deployer.tool != Tool::User || is_crd(&manifest.value) || self.settings.reviews && !deployer.is_unreached();
        if let Some(loss) = loss.filter(|_| is_reported) {
            let cluster = if site.is_cluster { format!(" in the cluster {}", site.name) } else { String::new() };
            let mut message = match deployer.tool {
                Tool::User if is_crd(&manifest.value) && action == Action::Delete => {
                    "the CRD is no longer in the files; deleting it deletes its custom resources".to_owned()
                }
                _ => format!("data loss{cluster}: {cause}, together with {loss}"),
            };
            message.extend(deployer.doubt.map(|doubt| format!("; {}", doubt.reason())));
            let severity = if is_accepted { Severity::Note } else { Severity::Warning };
            effects.findings.push(manifest.finding(Diagnostic::new(severity, "", message)));
        }
        if !deployer.is_unreached() || loss.is_some() && is_reported {
            effects.changes.push(Change {
                cluster: site.name.clone(),
                deployer: deployer.name.clone(),
                object: manifest.qualified_name(),
                action,
                fields,
                loses_data: loss.is_some(),
                is_accepted,
            });
        }
    }

    /// Reports the deployers that the change may affect, but whose objects are unknown in a revision. Returns those whose
    /// previous objects are unknown.
    fn report_unbuilt(&self, successors: &Successors<'a>, effects: &mut Effects) -> HashSet<(&'a Site, &'a String)> {
        let mut unbuilt = HashSet::new();
        let mut known = HashSet::new();
        for old in self.old.deployers.iter().filter(|old| !old.is_unreached()) {
            let has_failed = old.extent == Extent::Failed;
            let successor = successors.of(old);
            if old.extent != Extent::Whole
                && old.tool != Tool::User
                && successors.fate(old, &Value::Null, successor.is_some()) == Fate::Deleted
            {
                let message = "this change deletes its objects, some of which are unknown and may hold data";
                self.report_unknown(old, self.pairing.site(old), Severity::Warning, message, effects);
            }
            let Some(new) = successor else { continue };
            known.insert((&new.site, &new.name));
            unbuilt.extend(has_failed.then_some((&new.site, &new.name)));
            let prunes = new.tool != Tool::User && new.deletes(&Value::Null, Removal::Prune);
            let has_lost_part = match (old.extent, new.extent) {
                (Extent::Partial(before), Extent::Partial(after)) => after < before,
                (Extent::Partial(_), Extent::Whole) => true,
                _ => false,
            };
            let (severity, message) = match (has_failed, new.extent == Extent::Failed) {
                // Another root of the site has failed.
                (false, true) if old.name != new.name => continue,
                (false, true) => (Severity::Warning, UNBUILT),
                (false, false) if has_lost_part && prunes => {
                    (Severity::Warning, "a part that could not be built is gone, and its objects may hold data")
                }
                (true, false) if prunes => (
                    Severity::Warning,
                    "its previous objects could not be built, and those that are gone may hold data; `stanchion charts pull --base` fetches missing charts",
                ),
                (true, false) => (Severity::Note, "its previous objects could not be built"),
                (true, true) if prunes && old.object.get("spec") != new.object.get("spec") => (
                    Severity::Warning,
                    "its objects are unknown in both revisions, and those that are gone may hold data",
                ),
                (true, true) if old.object != new.object => {
                    (Severity::Note, "its objects are unknown in both revisions")
                }
                _ => continue,
            };
            self.report_unknown(new, &new.site, severity, message, effects);
        }
        for new in self.new.deployers.iter().filter(|new| new.extent == Extent::Failed && !new.is_unreached()) {
            if !known.contains(&(&new.site, &new.name)) {
                self.report_unknown(new, &new.site, Severity::Note, UNBUILT, effects);
            }
        }
        unbuilt
    }

    fn report_unknown(
        &self,
        deployer: &Deployer,
        site: &Site,
        severity: Severity,
        message: &str,
        effects: &mut Effects,
    ) {
        if deployer.is_unreached() {
            return;
        }
        let is_accepted = self.settings.accepted.iter().any(|accepted| names(accepted, &deployer.name, &site.name));
        let severity = if is_accepted { Severity::Note } else { severity };
        let message = format!("not compared: {}: {message}", deployer.name);
        let finding = match &deployer.place {
            Some(place) => place.finding(severity, message),
            None => Finding::in_file(severity, &deployer.name, 0, message),
        };
        effects.findings.extend((self.settings.reviews && !effects.findings.contains(&finding)).then_some(finding));
        effects.changes.push(Change {
            cluster: site.name.clone(),
            deployer: deployer.name.clone(),
            object: deployer.name.clone(),
            action: Action::Unknown,
            fields: Vec::new(),
            loses_data: false,
            is_accepted,
        });
    }
}

/// Returns whether an update of a StatefulSet deletes claims.
fn scales_claims_away(old: &Value, new: &Value) -> bool {
    let [before, after] = [old, new].map(|object| {
        let start = object.at(&["spec", "ordinals", "start"]).and_then(Value::as_int).unwrap_or_default();
        start..start.saturating_add(object.at(&["spec", "replicas"]).and_then(Value::as_int).unwrap_or(1))
    });
    text(new, &["spec", "persistentVolumeClaimRetentionPolicy", "whenScaled"]) == "Delete"
        && !list(new, &["spec", "volumeClaimTemplates"]).is_empty()
        && !before.is_empty()
        && (after.start > before.start || after.end < before.end)
}

/// Returns the data that is lost when an object is deleted.
fn data_in(object: &Value) -> Option<&'static str> {
    let deletes_claims = text(object, &["spec", "persistentVolumeClaimRetentionPolicy", "whenDeleted"]) == "Delete"
        && !list(object, &["spec", "volumeClaimTemplates"]).is_empty();
    let has_storage =
        ["storage", "volumeClaimTemplate", "persistence"].iter().any(|key| object.at(&["spec", key]).is_some());
    match type_of(object) {
        ("", _, "PersistentVolumeClaim") => Some("the content of its volume"),
        ("", _, "PersistentVolume") => Some("its content, unless the reclaim policy retains it"),
        ("", _, "Namespace") => Some("every object in it"),
        ("apps", _, "StatefulSet") => deletes_claims.then_some("its claims"),
        _ if is_crd(object) => Some("its custom resources"),
        _ => has_storage.then_some("the storage that its operator may delete"),
    }
}
