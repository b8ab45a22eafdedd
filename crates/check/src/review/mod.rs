//! The review of a change: the objects that each cluster will add, change, recreate and delete.

pub(crate) mod diff;
mod fate;
pub(crate) mod loss;
mod uncompared;

pub use diff::FieldChange;

use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::{Manifest, is_crd};
use crate::inventory::pairing::{Pairing, Revision};
use crate::inventory::{Deployer, Entry, Extent, Identity, Opaque, Site, Tool, Update, identity};
use crate::repository::fields::{list, text};
use crate::repository::is_generator;
use crate::secrets::Secrets;
use crate::settings::Settings;
use fate::{Fate, Successors, Trigger};
use loss::{Loss, Losses};
use object::{Map, map};
use std::collections::HashSet;
use uncompared::Uncompared;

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
    /// The number of current entries that were validated. The others are of skipped kinds.
    pub validated: usize,
    pub secrets: &'a Secrets,
    pub settings: &'a Settings,
}

/// The result of a review.
#[derive(Default)]
pub(crate) struct Effects<'a> {
    pub changes: Vec<Change>,
    /// The warnings about data, and about what was not compared.
    pub findings: Vec<Finding>,
    /// The previous entries that are deleted for good, with their current sites. Accepted deletions are left out.
    pub deleted: Vec<(&'a Site, Entry<'a>)>,
}

/// The site and the name of a deployer.
type DeployerKey<'a> = (&'a Site, &'a str);

impl<'a> Review<'a> {
    pub fn effects(&self) -> Effects<'a> {
        let mut comparison = Comparison {
            review: self,
            successors: Successors::new(self.pairing, self.old, self.new),
            losses: Losses::new(self.old, self.new, &self.settings.options.namespace),
            paired: self.pairing.previous.iter().flatten().copied().collect(),
            uncompared: HashSet::new(),
            effects: Effects::default(),
        };
        comparison.compare_deployers();
        comparison.compare_current_objects();
        comparison.compare_unknown_values();
        comparison.compare_removed_objects();
        let mut effects = comparison.effects;
        effects.changes.sort_by(|a, b| (&a.cluster, a.action, &a.object).cmp(&(&b.cluster, b.action, &b.object)));
        effects.changes.dedup();
        effects
    }

    fn previous(&self, position: usize) -> Option<&'a Entry<'a>> {
        self.pairing.previous[position].map(|previous| &self.old.entries[previous])
    }

    fn identity(&self, entry: &Entry<'a>) -> Identity<'a> {
        identity(&entry.manifest.value, &self.settings.options.namespace)
    }

    fn key_of_previous(&self, old: &'a Deployer) -> DeployerKey<'a> {
        (self.pairing.site(old), &old.name)
    }
}

fn key(deployer: &Deployer) -> DeployerKey<'_> {
    (&deployer.site, &deployer.name)
}

/// A review in progress.
struct Comparison<'a, 'r> {
    review: &'r Review<'a>,
    successors: Successors<'a>,
    losses: Losses<'a>,
    /// The positions of the previous entries that have a current version.
    paired: HashSet<usize>,
    /// The sites and the names of the changes with [`Action::Unknown`].
    uncompared: HashSet<(&'a Site, String)>,
    effects: Effects<'a>,
}

impl<'a> Comparison<'a, '_> {
    /// Reports the deployers whose unknown objects the change affects.
    fn compare_deployers(&mut self) {
        let Review { old, new, pairing, .. } = *self.review;
        for deployer in old.deployers {
            if let Some(uncompared) = uncompared::of_previous(&self.successors, deployer) {
                let current = self.successors.of(deployer).filter(|new| new.name == deployer.name);
                self.report_deployer(current.unwrap_or(deployer), pairing.site(deployer), uncompared);
            }
        }
        for deployer in new.deployers {
            if let Some(uncompared) = uncompared::of_current(&self.successors, deployer) {
                self.report_deployer(deployer, &deployer.site, uncompared);
            }
        }
    }

    /// Lists the objects that are added, changed or recreated.
    fn compare_current_objects(&mut self) {
        let review = self.review;
        let applied: HashSet<_> = review.new.entries.iter().map(|it| (key(it.deployer), review.identity(it))).collect();
        let synced = self.synced_deployers();
        let confidential = self.confidential_inputs();
        // Their objects may have been in the previous input that could not be built.
        let failed = review.old.deployers.iter().filter(|old| old.extent == Extent::Failed);
        let repaired = failed.filter(|old| !self.successors.lost_inputs(old).is_empty());
        let repaired: HashSet<_> = repaired.map(|old| review.key_of_previous(old)).collect();

        for (position, entry) in review.new.entries.iter().enumerate() {
            let site = &entry.deployer.site;
            let Some(before) = review.previous(position) else {
                if !repaired.contains(&key(entry.deployer)) {
                    self.record(entry, site, Action::Add, Vec::new(), None);
                }
                continue;
            };
            let (old, new) = (&before.manifest.value, &entry.manifest.value);
            let is_untracked = before.deployer.tracks(before.manifest) && !entry.deployer.tracks(entry.manifest);
            if is_untracked && matches!(self.fate(before, false), Fate::Deleted(_)) {
                let cause = format!("it leaves the manifest of {}, which deletes it", before.deployer.name);
                self.record(entry, site, Action::Delete, Vec::new(), self.losses.of_deletion(old, &cause));
                continue;
            }
            let is_retained = fate::is_same(before.deployer, entry.deployer)
                || applied.contains(&(review.key_of_previous(before.deployer), review.identity(before)));
            let fate = self.fate(before, is_retained);
            if fate == Fate::Deleted(Trigger::Selector) {
                let cause = "its ApplicationSet deletes it in each cluster that the selector no longer matches";
                self.record(entry, site, Action::Delete, Vec::new(), self.losses.of_deletion(old, cause));
            }
            let is_sent =
                synced.contains(&key(entry.deployer)) && entry.deployer.request(entry.manifest).update != Update::Skip;
            let handover;
            let recreation = match fate {
                _ if review.recreated.contains(&position) => {
                    Some("its update is rejected, so it is deleted and created again")
                }
                Fate::Deleted(Trigger::Reinstallation) => {
                    Some("its Helm release gets another name, namespace or chart, so Flux uninstalls it")
                }
                Fate::Deleted(Trigger::Removal) if is_retained => {
                    Some("a parent is renamed or replaced, which deletes it")
                }
                Fate::Deleted(Trigger::Removal) => {
                    handover = format!(
                        "{} deletes it before or after {} applies it",
                        before.deployer.name, entry.deployer.name
                    );
                    Some(handover.as_str())
                }
                _ if is_sent => entry.deployer.recreation(old, new),
                _ => None,
            };
            let masks_inputs = confidential.contains(&entry.manifest.qualified_name()) || is_generator(new);
            let fields = diff::compare(before.manifest, entry.manifest, review.secrets, masks_inputs);
            if let Some(cause) = recreation {
                self.record(entry, site, Action::Recreate, fields, self.losses.of_deletion(old, cause));
            } else if is_sent && !fields.is_empty() {
                let is_forced = entry.deployer.request(entry.manifest).update == Update::Force;
                let loss = match position >= review.validated && is_forced && old.get("spec") != new.get("spec") {
                    true => self.losses.of_deletion(old, "its kind is skipped, and a rejected update recreates it"),
                    false => None,
                };
                self.record(entry, site, Action::Change, fields, loss.or_else(|| self.losses.of_update(old, new)));
            }
        }
    }

    /// Reports the objects in which an unknown value changes, if data depends on that value.
    fn compare_unknown_values(&mut self) {
        let review = self.review;
        let deleting = review.new.deployers.iter().filter(|deployer| deployer.may_delete());
        let deleting: HashSet<&str> = deleting.map(|deployer| deployer.name.as_str()).collect();
        for (position, Entry { manifest, deployer, .. }) in review.new.entries.iter().enumerate() {
            let Some(before) = review.previous(position).filter(|_| !is_unused(deployer)) else { continue };
            let [old, new] = [before.manifest, manifest].map(|it| it.unknowns.fields_of(&it.value));
            if old == new {
                continue;
            }
            let name = manifest.qualified_name();
            let (deploys, is_forced) = (deleting.contains(&*name), deployer.request(manifest).update == Update::Force);
            let mut fields = old.symmetric_difference(&new).map(|(field, _)| field);
            if fields.any(|field| loss::may_depend_on(&manifest.value, field, deploys, is_forced)) {
                let Uncompared { severity, reason } = Uncompared::input(Opaque::Values.description(), true);
                self.report_uncompared(name, &deployer.site, manifest.place.finding(severity, reason));
            }
        }
    }

    /// Returns the deployers that have something to do, because they gain, change or lose an object.
    fn synced_deployers(&self) -> HashSet<DeployerKey<'a>> {
        let review = self.review;
        let is_changed = |(position, entry): &(usize, &Entry<'a>)| {
            review.previous(*position).is_none_or(|before| {
                before.manifest.value != entry.manifest.value || !fate::is_same(before.deployer, entry.deployer)
            })
        };
        let changed = review.new.entries.iter().enumerate().filter(is_changed).map(|(_, entry)| key(entry.deployer));
        changed.chain(self.removed_entries().iter().map(|entry| review.key_of_previous(entry.deployer))).collect()
    }

    /// Returns the names of the deployers whose changed inputs may end in a Secret in any encoding, of their parents, and of the
    /// ConfigMaps with their Helm values.
    fn confidential_inputs(&self) -> HashSet<String> {
        let review = self.review;
        let is_changed = |(position, entry): &(usize, &Entry<'a>)| {
            review.previous(*position).is_none_or(|before| before.manifest.value != entry.manifest.value)
        };
        let changed = review.new.entries.iter().enumerate().filter(is_changed).map(|(_, entry)| entry);
        let of_secrets = changed.chain(self.removed_entries()).filter(|entry| entry.manifest.kind() == "Secret");
        let unknown = review.old.deployers.iter().chain(review.new.deployers).filter(|it| it.extent != Extent::Whole);
        let direct = of_secrets.map(|entry| entry.deployer).chain(unknown.map(AsRef::as_ref));
        let mut names = HashSet::new();
        for deployer in direct.flat_map(|it| std::iter::successors(Some(it), |it| it.parent.as_deref())) {
            if names.insert(deployer.name.clone()) {
                let sources = list(&deployer.object, &["spec", "valuesFrom"]).iter().map(|it| text(it, &["name"]));
                names.extend(sources.map(|name| format!("ConfigMap/{}/{name}", deployer.object.namespace())));
            }
        }
        names
    }

    fn removed_entries(&self) -> Vec<&'a Entry<'a>> {
        let entries = self.review.old.entries.iter().enumerate();
        entries.filter(|(position, _)| !self.paired.contains(position)).map(|(_, entry)| entry).collect()
    }

    /// Lists the objects that are deleted or orphaned.
    fn compare_removed_objects(&mut self) {
        let review = self.review;
        let location = |entry: &Entry<'a>| (review.pairing.site(entry.deployer), review.identity(entry));
        let surviving: HashSet<_> =
            self.paired.iter().map(|position| location(&review.old.entries[*position])).collect();
        let added = review.new.entries.iter().enumerate().filter(|(position, _)| review.previous(*position).is_none());
        let added: HashSet<_> = added.map(|(_, entry)| (entry.manifest.kind(), entry.manifest.name())).collect();
        for entry in self.removed_entries() {
            let Entry { manifest, deployer, .. } = *entry;
            let site = review.pairing.site(deployer);
            let survives = surviving.contains(&location(entry));
            let (action, cause) = match self.fate(entry, false) {
                _ if manifest.value.name().is_empty() => continue,
                // A file that nothing deployed is now in use.
                _ if is_unused(deployer) && added.contains(&(manifest.kind(), manifest.name())) => continue,
                Fate::Deleted(_) if survives && deployer.tool != Tool::User => (
                    Action::Recreate,
                    format!("{} deletes it, although another deployer applies it too", deployer.name),
                ),
                _ if survives => continue,
                Fate::Deleted(_) if deployer.tool == Tool::User => {
                    (Action::Delete, "it is no longer in the files".to_owned())
                }
                Fate::Deleted(_)
                    if deployer.prunes() && self.successors.of(deployer).is_some_and(|it| !it.prunes()) =>
                {
                    let advice = "unless its new settings arrive first; turn pruning off in an earlier change";
                    (Action::Delete, format!("{} deletes it, {advice}", deployer.name))
                }
                Fate::Deleted(_) => (Action::Delete, format!("{} deletes it", deployer.name)),
                Fate::Orphaned => {
                    self.record(entry, site, Action::Orphan, Vec::new(), None);
                    continue;
                }
                // The deployer that could not be built has been reported.
                Fate::Unknown | Fate::Kept => continue,
            };
            self.record(entry, site, action, Vec::new(), self.losses.of_deletion(&manifest.value, &cause));
            let is_reported = action == Action::Delete && !is_accepted(review.settings, manifest, site);
            self.effects.deleted.extend(is_reported.then_some((site, *entry)));
        }
    }

    fn fate(&self, old: &Entry<'a>, is_retained: bool) -> Fate {
        match self.successors.fate(old.deployer, &old.manifest.value, is_retained) {
            Fate::Deleted(_) if !old.deployer.tracks(old.manifest) => Fate::Orphaned,
            fate => fate,
        }
    }

    /// Lists a change, and warns if it destroys data or may do so.
    fn record(&mut self, entry: &Entry, site: &'a Site, action: Action, fields: Vec<FieldChange>, loss: Option<Loss>) {
        let Entry { manifest, deployer, .. } = *entry;
        let settings = self.review.settings;
        let is_accepted = is_accepted(settings, manifest, site);
        // Without a review, only a deployer is known to prune, but a removed CRD is always reported.
        let is_reported = settings.reviews || deployer.tool != Tool::User || is_crd(&manifest.value);
        let loses_data = matches!(loss, Some(Loss::Data(_)));
        match loss.filter(|_| is_reported) {
            Some(Loss::Data(sentence)) => {
                let mut message = match site {
                    _ if deployer.tool == Tool::User && is_crd(&manifest.value) && action == Action::Delete => {
                        "the CRD is no longer in the files; deleting it deletes its custom resources".to_owned()
                    }
                    Site { name, is_cluster: true } => format!("data loss in the cluster {name}: {sentence}"),
                    _ => format!("data loss: {sentence}"),
                };
                message.extend(deployer.doubt.map(|doubt| format!("; {}", doubt.reason())));
                let severity = if is_accepted { Severity::Note } else { Severity::Warning };
                self.effects.findings.push(manifest.finding(Diagnostic::new(severity, "", message)));
            }
            Some(Loss::Unknown) if !is_unused(deployer) => {
                let uncompared = Uncompared::input("the objects that a controller creates from it", true);
                let finding = manifest.place.finding(uncompared.severity, uncompared.reason);
                self.report_uncompared(manifest.qualified_name(), site, finding);
            }
            Some(Loss::Unknown) | None => {}
        }
        if !deployer.is_unreached() || loses_data {
            self.effects.changes.push(Change {
                cluster: site.name.clone(),
                deployer: deployer.name.clone(),
                object: manifest.qualified_name(),
                action,
                fields,
                loses_data,
                is_accepted,
            });
        }
    }

    fn report_deployer(
        &mut self,
        deployer: &Deployer,
        site: &'a Site,
        Uncompared { severity, mut reason }: Uncompared,
    ) {
        reason.extend(deployer.is_unreached().then_some("; no root is known to deploy it"));
        let finding = match &deployer.place {
            _ if is_unused(deployer) => return,
            Some(place) => place.finding(severity, reason),
            None => Finding::in_file(severity, &deployer.name, 0, reason),
        };
        self.report_uncompared(deployer.name.clone(), site, finding);
    }

    /// Lists an object whose effects are unknown, unless it is listed already. The finding has the reason.
    fn report_uncompared(&mut self, name: String, site: &'a Site, mut finding: Finding) {
        let settings = self.review.settings;
        if !settings.reviews || !self.uncompared.insert((site, name.clone())) {
            return;
        }
        let is_accepted = settings.accepted.iter().any(|accepted| names(accepted, &name, &site.name));
        if is_accepted {
            finding.severity = Severity::Note;
        }
        let cluster = if site.is_cluster { format!(" in the cluster {}", site.name) } else { String::new() };
        finding.message = format!("not compared: {name}{cluster}: {}", finding.message);
        self.effects.findings.push(finding);
        self.effects.changes.push(Change {
            cluster: site.name.clone(),
            deployer: name.clone(),
            object: name,
            action: Action::Unknown,
            fields: Vec::new(),
            loses_data: false,
            is_accepted,
        });
    }
}

/// Returns whether a deployer is a file, a kustomization or a chart that nothing is known to deploy.
fn is_unused(deployer: &Deployer) -> bool {
    deployer.tool == Tool::User && deployer.is_unreached()
}
