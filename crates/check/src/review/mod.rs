//! The review of a change: the objects that each cluster will add, change, recreate and delete.

mod adoption;
mod base;
mod ciphertext;
mod comparison;
mod derivation;
pub(crate) mod diff;
mod edits;
mod fate;
mod handover;
mod harmless;
mod inert;
pub(crate) mod loss;
mod namespaces;
mod obstacles;
mod overridden;
mod ownership;
mod prerequisites;
mod project;
mod public;
mod readers;
mod rendered;
mod renderings;
mod uncompared;
mod unrelated;
mod values;
mod volumes;
mod waits;
mod watched;

pub(crate) use adoption::Adoptions;
pub use base::may_interfere;
pub use diff::FieldChange;
pub(crate) use edits::Edits;
pub(crate) use public::is_public;
pub(crate) use rendered::placement;
pub(crate) use renderings::Renderings;
pub(crate) use unrelated::Unrelated;
pub use unrelated::unreported_manifests;

use crate::finding::{Finding, Severity};
use crate::input::Manifest;
use crate::inventory::pairing::{Pairing, Revision};
use crate::inventory::{Deployer, Entry, Identity, Removed, Site, Snapshot, identity};
use crate::secrets::Secrets;
use crate::settings::Settings;
use fate::Successors;
use object::{Map, map};
use std::collections::{HashMap, HashSet};
use std::path::Path;

pub(crate) const RACE: &str = "this happens if a deployer sees the new files before its own new settings";
pub(crate) const LEFTOVER: &str = "this happens only if something else has applied the previous version there";
const NOT_COMPARED: &str = "not compared: ";

/// The action on an object.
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
    /// It deploys objects that the change affects, but that are unknown.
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
    /// The action on it.
    pub action: Action,
    /// The fields that differ.
    pub fields: Vec<FieldChange>,
    /// Whether the action destroys data.
    pub loses_data: bool,
    /// Whether `--accept` names it.
    pub is_accepted: bool,
}

/// Adds the changes on another Kubernetes version, for which a chart can render other objects.
pub(crate) fn merge_changes(known: &mut Vec<Change>, mut others: Vec<Change>) {
    others.retain(|other| known.binary_search_by(|it| it.key().cmp(&other.key())).is_err());
    known.append(&mut others);
    known.sort_by(|a, b| a.key().cmp(&b.key()));
}

impl Change {
    /// Returns its position in a report.
    fn key(&self) -> (&str, Action, &str) {
        (&self.cluster, self.action, &self.object)
    }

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
    let [accepted, object] = [accepted, object].map(|name| name.trim_start_matches("./"));
    accepted == object || accepted.strip_prefix(object).and_then(|rest| rest.strip_prefix('@')) == Some(cluster)
}

pub(crate) fn is_accepted(settings: &Settings, manifest: &Manifest, site: &Site) -> bool {
    settings.accepted.iter().any(|accepted| names(accepted, &manifest.qualified_name(), &site.name))
}

/// The result of sending an update.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum UpdateResult {
    /// The server has validated it against the previous version, and the object stays.
    Validated,
    /// The server rejects it, so the object is deleted and created again.
    Recreated,
    /// The server has not compared the two versions.
    Unknown,
}

/// Compares two revisions.
pub(crate) struct Review<'a> {
    pub old: Revision<'a>,
    pub new: Revision<'a>,
    pub pairing: &'a Pairing<'a>,
    /// The server's response to the update of each current entry. The skipped entries come last, and have none.
    pub updates: Vec<UpdateResult>,
    /// The current files.
    pub files: &'a Snapshot,
    pub removed: &'a [Removed],
    pub renderings: &'a Renderings<'a>,
    pub secrets: &'a Secrets,
    pub settings: &'a Settings,
}

/// The result of a review.
#[derive(Default)]
pub(crate) struct Effects<'a> {
    pub changes: Vec<Change>,
    /// The possible changes of leftovers that a report leaves out, because they destroy no data.
    pub unlisted: Vec<Change>,
    /// The warnings about data, and about what was not compared.
    pub findings: Vec<Finding>,
    /// The previous entries that are deleted for good, with their current sites. Accepted deletions are left out.
    pub deleted: Vec<(&'a Site, Entry<'a>)>,
    /// Like `deleted`, for those that a review finds to be left in the cluster.
    pub orphaned: Vec<(&'a Site, Entry<'a>)>,
    /// The findings about each lost or uncompared object, by its cluster and its name.
    pub warnings: HashMap<(String, String), Vec<Finding>>,
    /// The paths that could not be checked out for the comparison. They belong to no cluster.
    pub paths: HashSet<String>,
}

impl Effects<'_> {
    /// Adds the further objects and data that a step to or from the interim state destroys.
    pub fn add_interim(&mut self, mut step: Effects<'_>, whole: &Review) {
        let paired = whole.new.entries.iter().zip(&whole.pairing.previous).filter(|(_, previous)| previous.is_some());
        let lasting: HashSet<_> =
            paired.map(|(new, _)| (new.deployer.site.name.clone(), new.manifest.qualified_name())).collect();
        let harm = |change: &Change| (change.loses_data, change.loses_data || change.action <= Action::Recreate);
        for change in step.changes.iter().filter(|change| change.loses_data || change.action <= Action::Recreate) {
            let name = (change.cluster.clone(), change.object.clone());
            let is_same = |other: &Change| other.cluster == change.cluster && other.object == change.object;
            let listed = || self.changes.iter().filter(|other| is_same(other));
            let action = match lasting.contains(&name) {
                _ if listed().any(|other| harm(other) >= harm(change)) => continue,
                true => change.action.max(Action::Recreate),
                false if listed().any(|other| other.action == Action::Orphan) => change.action,
                false => continue,
            };
            for finding in step.warnings.remove(&name).unwrap_or_default() {
                self.findings.push(Finding { message: format!("{}; {RACE}", finding.message), ..finding });
            }
            let replaced = self.changes.extract_if(.., |other| is_same(other) && other.action != Action::Unknown);
            let fields = replaced.flat_map(|other| other.fields).collect();
            self.changes.push(Change { action, fields, ..change.clone() });
            let unknown = step.changes.iter().filter(|other| is_same(other) && other.action == Action::Unknown);
            self.changes.extend(unknown.cloned());
        }
        self.sort();
    }

    /// Adds the further findings of a review in which the clusters have the leftovers that they adopt.
    pub fn add_adoptions(&mut self, further: Effects<'_>) {
        let is_new = |finding: &Finding| !self.findings.contains(finding);
        let explain = |finding: Finding| Finding { message: format!("{}; {LEFTOVER}", finding.message), ..finding };
        for (object, findings) in further.warnings {
            self.warnings.entry(object).or_default().extend(findings.into_iter().filter(is_new).map(explain));
        }
        let findings = Vec::from_iter(further.findings.into_iter().filter(is_new).map(explain));
        self.findings.extend(findings);
        for change in further.changes {
            if change.loses_data {
                self.changes.retain(|other| other.key() != (&change.cluster, Action::Add, &change.object));
            }
            let is_harmful = change.loses_data || change.action == Action::Unknown;
            let is_known = self.changes.iter().any(|other| other.key() == change.key());
            if is_harmful && !is_known { &mut self.changes } else { &mut self.unlisted }.push(change);
        }
        self.sort();
    }

    fn warn(&mut self, cluster: &str, object: String, finding: Finding) {
        self.warnings.entry((cluster.to_owned(), object)).or_default().push(finding.clone());
        self.findings.push(finding);
    }

    fn sort(&mut self) {
        self.changes.sort_by(|a, b| a.key().cmp(&b.key()));
        self.changes.dedup();
    }

    /// Takes over the findings about paths that could not be checked out for the comparison. An accepted one is a note.
    pub fn take_uncompared(&mut self, findings: &mut Vec<Finding>, settings: &Settings) {
        for finding in findings.extract_if(.., |finding| finding.message.starts_with(NOT_COMPARED)) {
            let (path, is_accepted) = (finding.file.clone(), finding.severity == Severity::Note);
            self.paths.insert(path.clone());
            self.add_unknown(path.clone(), &path, finding, is_accepted, settings);
        }
    }

    /// Lists a change whose effects are unknown, and decides whether it fails the review.
    fn add_unknown(&mut self, name: String, cluster: &str, finding: Finding, is_accepted: bool, settings: &Settings) {
        let severity = match finding.severity {
            _ if is_accepted => Severity::Note,
            _ if settings.require_coverage => Severity::Error,
            severity => severity,
        };
        self.warn(cluster, name.clone(), Finding { severity, ..finding });
        self.changes.push(Change {
            cluster: cluster.to_owned(),
            deployer: name.clone(),
            object: name,
            action: Action::Unknown,
            fields: Vec::new(),
            loses_data: false,
            is_accepted,
        });
    }
}

/// The site and the name of a deployer.
type DeployerKey<'a> = (&'a Site, &'a str);

impl<'a> Review<'a> {
    pub fn effects(&self, edits: &Edits<'a>) -> Effects<'a> {
        let mut successors = Successors::new(self, edits);
        // A deployer is an object too. Whatever deletes it can delete its objects, and so further deployers.
        let mut effects = loop {
            let effects = comparison::compare(self, &successors, edits);
            if !successors.add_deletions(self.old, &effects.changes) {
                break effects;
            }
        };
        if self.settings.reviews {
            let changes = [&effects.changes[..], &effects.unlisted].concat();
            effects.findings.extend(volumes::abandoned(self, &changes));
            effects.findings.extend(obstacles::find(self, &successors));
        }
        effects.sort();
        effects
    }

    pub fn previous(&self, position: usize) -> Option<&'a Entry<'a>> {
        self.pairing.previous[position].map(|previous| &self.old.entries[previous])
    }

    pub fn identity(&self, entry: &Entry<'a>) -> Identity<'a> {
        identity(&entry.manifest.value, &self.settings.options.namespace)
    }

    pub fn key_of_previous(&self, old: &'a Deployer) -> DeployerKey<'a> {
        (self.pairing.site(old), key(old).1)
    }
}

/// Returns whether a revision has a file or a directory.
fn has_path(files: &Snapshot, path: &Path) -> bool {
    files.range(path.to_owned()..).next().is_some_and(|(file, _)| file.starts_with(path))
}

pub(crate) fn key(deployer: &Deployer) -> DeployerKey<'_> {
    (&deployer.site, deployer.normalized_name.as_deref().unwrap_or(&deployer.name))
}
