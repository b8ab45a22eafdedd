//! Decides the action on each object of two revisions.

use super::fate::{Fate, Successors, Trigger};
use super::loss::{self, Loss};
use super::rendered::{self, Version};
use super::uncompared::{self, Uncompared};
use super::{
    Action, Change, Edits, Effects, FieldChange, NOT_COMPARED, Review, UpdateResult, diff, is_accepted, key, names,
};
use crate::finding::{Diagnostic, Severity};
use crate::input::{HelmOutput, Manifest, is_crd, is_namespaced, type_of};
use crate::inventory::phase::Phase;
use crate::inventory::servers::defined_type;
use crate::inventory::{Conversion, Deployer, Entry, Extent, Operation, Removal, Site, Tool, Update, has_protection};
use crate::platform;
use crate::proof::Doubt;
use crate::settings::Settings;
use object::Value;
use std::collections::{HashMap, HashSet};

const DESELECTED: &str = "its ApplicationSet deletes it in each cluster that the selector no longer matches";
const REMOVED: &str = "it is no longer in the files";
const PRUNED_BY_REMOVED: &str = "a deployer that leaves the cluster keeps running on the new files, and can delete it";

/// Lists the changes, given the current versions of the previous deployers.
pub(super) fn compare<'a>(review: &Review<'a>, successors: &Successors<'a>, edits: &Edits<'a>) -> Effects<'a> {
    let mut comparison = Comparison {
        review,
        successors,
        uncompared: HashSet::new(),
        containers: Vec::new(),
        unlisted: HashSet::new(),
        effects: Effects::default(),
    };
    for uncompared in uncompared::find(review, successors, edits) {
        comparison.report_uncompared(uncompared);
    }
    comparison.compare_current_objects();
    comparison.compare_removed_objects();
    comparison.delete_contents();
    comparison.effects
}

/// A review in progress.
struct Comparison<'a, 'r> {
    review: &'r Review<'a>,
    successors: &'r Successors<'a>,
    /// The sites and the names of the changes with [`Action::Unknown`].
    uncompared: HashSet<(&'a Site, String)>,
    /// The Namespaces and CRDs that are deleted, also if they are created again.
    containers: Vec<(&'a Site, &'a Manifest)>,
    /// The names of the roots with changes that are not listed.
    unlisted: HashSet<&'a str>,
    effects: Effects<'a>,
}

impl<'a> Comparison<'a, '_> {
    /// Lists the objects that are added, changed or recreated.
    fn compare_current_objects(&mut self) {
        let review = self.review;
        let tracked = review.new.entries.iter().filter(|entry| entry.deployer.tracks(entry.manifest));
        let applied: HashSet<_> = tracked.map(|it| (key(it.deployer), review.identity(it))).collect();

        // Their objects may have been in the previous input that could not be built.
        let failed = review.old.deployers.iter().filter(|old| old.extent == Extent::Failed);
        let repaired = failed.filter(|old| self.successors.is_affected(old));
        let repaired: HashSet<_> = repaired.map(|old| review.key_of_previous(old)).collect();

        for (position, entry) in review.new.entries.iter().enumerate() {
            let site = &entry.deployer.site;
            let operation = self.successors.operation(entry.deployer);
            let Some(before) = review.previous(position) else {
                let is_applied = !review.pairing.is_dropped(entry.deployer)
                    && !entry.deployer.skips_crd(entry.manifest, self.successors.has_predecessor(entry.deployer));
                if is_applied && !repaired.contains(&key(entry.deployer)) {
                    self.record(entry, site, Action::Add, Vec::new(), None);
                    // A Namespace that had objects exists, even if no file declared it.
                    if entry.deployer.deletes_hook(&entry.manifest.value, operation) {
                        self.add_container(entry, site);
                    }
                }
                continue;
            };
            let (old, new) = (&before.manifest.value, &entry.manifest.value);
            let is_untracked = before.deployer.tracks(before.manifest) && !entry.deployer.tracks(entry.manifest);
            let is_applied = applied.contains(&(review.key_of_previous(before.deployer), review.identity(before)));
            if is_untracked && !is_applied && matches!(self.fate(before, false), Fate::Deleted(_)) {
                let cause = format!("it leaves the manifest of {}, which deletes it", before.deployer.name);
                self.record(entry, site, Action::Delete, Vec::new(), review.loss_of_deletion(before, &cause));
                continue;
            }
            let is_retained = is_applied || review.keeps_deployer(before, entry.deployer);
            let fate = self.fate(before, is_retained);
            if fate == Fate::Deleted(Trigger::Selector) {
                self.record(entry, site, Action::Delete, Vec::new(), review.loss_of_deletion(before, DESELECTED));
            }
            // A rollout comes sooner or later, so a worse hazard counts even if this change triggers none.
            let is_due = review.pairing.is_synced(entry.deployer)
                || review.settings.reviews && entry.added_hazard(Some(before)).is_some();
            let is_sent = (operation == Operation::Install || is_due && !entry.is_left_as_installed(before))
                && entry.deployer.request(entry.manifest).update != Update::Skip;
            let is_upgrade = review.settings.reviews && is_sent && operation == Operation::Upgrade;
            let conversion =
                entry.conversion(old).filter(|_| is_upgrade && review.keeps_deployer(before, entry.deployer));
            if conversion == Some(Conversion::Deleted) {
                self.record_conversion(before, entry);
                continue;
            }
            let handover;
            let recreation = match fate {
                _ if review.updates.get(position) == Some(&UpdateResult::Recreated) => {
                    Some("its update is rejected, so it is deleted and created again")
                }
                Fate::Deleted(Trigger::Reinstallation) => {
                    Some("its Helm release gets another name, namespace or chart, so Flux uninstalls it")
                }
                Fate::Deleted(Trigger::Interim) => {
                    Some("a deployer can see the new files before its own new settings, and then deletes it")
                }
                Fate::Deleted(Trigger::RemovedDeployer) => Some(PRUNED_BY_REMOVED),
                Fate::Deleted(Trigger::Removal) if is_retained => {
                    Some("a parent is deleted, renamed or replaced, which deletes it")
                }
                Fate::Deleted(Trigger::Removal) if before.deployer.tool == Tool::User => {
                    handover = format!("it leaves {}, whose deployer is assumed to delete it", before.deployer.name);
                    Some(handover.as_str())
                }
                Fate::Deleted(Trigger::Removal) => {
                    handover = format!(
                        "{} deletes it before or after {} applies it",
                        before.deployer.name, entry.deployer.name
                    );
                    Some(handover.as_str())
                }
                _ if conversion.is_some() => Some("it becomes a hook, so it is deleted and created again"),
                _ if is_sent => entry.deployer.recreation(old, new, operation),
                _ => None,
            };
            let manifests = [before.manifest, entry.manifest];
            let mut fields = diff::compare(manifests, [old, new], review.secrets);
            // An Application that is not edited can use a definition that is.
            let is_redefined = fields.is_empty() && review.renderings.is_affected(entry);
            if is_redefined {
                match review.renderings.both(before, entry) {
                    Some([old, new]) => fields = diff::compare(manifests, [&old, &new], review.secrets),
                    None => self.report_uncompared(uncompared::of_controller(entry, site)),
                }
            }
            let scaling = loss::of_scaling(old, if is_sent { new } else { old }, || review.autoscalers(new, site));
            // An autoscaler can affect the objects of an Application that render as before.
            let is_unchanged = is_redefined && fields.is_empty() && !review.renderings.is_unknown(entry);
            let scaling =
                scaling.or_else(|| is_unchanged.then(|| review.loss_of_update(before, entry, true)).flatten());
            let may_fail = is_sent && review.settings.reviews && entry.deployer.tracks(entry.manifest);
            let on_failure = may_fail.then(|| entry.deployer.deletion_on_failure(new, before, operation)).flatten();
            let without_api = entry
                .manifest
                .needs_other_api(before.manifest)
                .then_some("it is deleted unless the cluster has the API for which its chart now tests");
            let side_effect = scaling.or_else(|| review.loss_of_deletion(before, on_failure.or(without_api)?));
            let side_effect =
                side_effect.or_else(|| loss::of_regeneration(before, entry, operation).filter(|_| is_sent));
            if let Some(cause) = recreation {
                self.record(
                    entry,
                    site,
                    Action::Recreate,
                    fields,
                    review.loss_of_deletion(before, cause).or(side_effect),
                );
            } else if side_effect.is_some() || (is_sent || is_redefined) && !fields.is_empty() {
                let is_forced = entry.deployer.request(entry.manifest).update == Update::Force;
                let doubt =
                    review.doubt_about_update(position).filter(|_| is_forced && old.get("spec") != new.get("spec"));
                let cause = doubt.map(|doubt| format!("{doubt}, and a rejected update recreates it"));
                let loss = cause.and_then(|cause| {
                    review.loss_of_deletion(before, &cause).or_else(|| review.loss_of_cascade(before, &cause))
                });
                let is_validated = position < review.updates.len();
                let loss = loss.or(side_effect).or_else(|| review.loss_of_update(before, entry, is_validated));
                self.record(entry, site, Action::Change, fields, loss);
            } else if entry.deployer.ignores(new) && !before.deployer.ignores(old) {
                self.record(entry, site, Action::Orphan, Vec::new(), None);
            } else if review.pairing.site(before.deployer) != site
                && before.deployer.root_file.as_deref().is_some_and(|file| entry.deployer.has_read(file))
            {
                // It was a root only because nothing included it.
                self.record(entry, site, Action::Add, Vec::new(), None);
            }
        }
    }

    /// Lists an object that Helm deletes because it becomes a hook. The files still have it, so no reference shows that.
    fn record_conversion(&mut self, before: &Entry<'a>, entry: &Entry<'a>) {
        const CAUSE: &str =
            "it becomes a hook and so leaves the manifest of its release, and Helm deletes it in the upgrade";
        let (manifest, site) = (entry.manifest, &entry.deployer.site);
        let loss = self.review.loss_of_deletion(before, CAUSE);
        if loss.is_none() && !["Job", "Pod"].contains(&manifest.kind()) {
            let severity =
                if is_accepted(self.review.settings, manifest, site) { Severity::Note } else { Severity::Warning };
            let finding = manifest.finding(Diagnostic::new(
                severity,
                "",
                format!("{CAUSE}; keep it, and add a hook with another name"),
            ));
            self.effects.warn(&site.name, manifest.qualified_name(), finding);
        }
        self.record(entry, site, Action::Delete, Vec::new(), loss);
    }

    /// Lists the objects that are deleted or orphaned.
    fn compare_removed_objects(&mut self) {
        let review = self.review;
        let location = |entry: &Entry<'a>| (review.pairing.site(entry.deployer), review.identity(entry));
        let paired = (0..review.new.entries.len()).filter_map(|position| review.previous(position));
        let mut surviving: HashMap<_, Vec<&Entry>> = HashMap::new();
        paired.for_each(|entry| surviving.entry(location(entry)).or_default().push(entry));
        for (_, entry) in review.pairing.removed(review.old) {
            let Entry { manifest, deployer, .. } = *entry;
            let site = review.pairing.site(deployer);
            // A plain file with other content is an alternative, which is probably meant for another cluster.
            let is_copy = |other: &&Entry| {
                // Helm deletes what leaves its manifest, although a hook or a file in `crds` has the same name.
                let is_overlooked =
                    key(other.deployer) == key(deployer) && entry.is_in_manifest() && !other.is_in_manifest();
                other.deployer.stands_in_for(deployer)
                    && !is_overlooked
                    && (!entry.is_applied_by_hand() || other.manifest.value == manifest.value)
            };
            let survivors =
                Vec::from_iter(surviving.get(&location(entry)).into_iter().flatten().copied().filter(is_copy));
            let survives = !survivors.is_empty();
            let (action, cause) = match self.fate(entry, false) {
                _ if manifest.value.name().is_empty() => continue,
                Fate::Deleted(Trigger::Selector) => (Action::Delete, DESELECTED.to_owned()),
                // The deployer had declared it twice.
                _ if survivors.iter().any(|other| key(other.deployer) == key(deployer)) => continue,
                Fate::Deleted(_) if survives && deployer.tool != Tool::User => (
                    Action::Recreate,
                    format!("{} deletes it, although another deployer applies it too", deployer.name),
                ),
                _ if survives => continue,
                Fate::Deleted(Trigger::RemovedDeployer) => (Action::Delete, PRUNED_BY_REMOVED.to_owned()),
                Fate::Deleted(_) if deployer.tool == Tool::User => (Action::Delete, REMOVED.to_owned()),
                Fate::Deleted(_)
                    if deployer.prunes() && self.successors.of(deployer).is_some_and(|it| !it.prunes()) =>
                {
                    let advice = "unless its new settings arrive first; turn pruning off in an earlier change";
                    (Action::Delete, format!("{} deletes it, {advice}", deployer.name))
                }
                Fate::Deleted(_) if deployer.is_assumed_to_prune() => (
                    Action::Delete,
                    format!("{} is assumed to delete it, because its settings are unknown", deployer.name),
                ),
                Fate::Deleted(_) if let Some(lag) = lag_behind_files(entry) => {
                    (Action::Delete, format!("{lag}; {} then deletes it", deployer.name))
                }
                Fate::Deleted(_) => (Action::Delete, format!("{} deletes it", deployer.name)),
                Fate::Orphaned => {
                    self.record(entry, site, Action::Orphan, Vec::new(), None);
                    self.warn_if_tracked(entry, site);
                    let is_reported = review.settings.reviews && !is_accepted(review.settings, manifest, site);
                    self.effects.orphaned.extend(is_reported.then_some((site, *entry)));
                    continue;
                }
                // Accepting the change of its unknown part must not accept this too.
                Fate::Unknown if self.is_partly_built(deployer) && review.loss_of_deletion(entry, "").is_some() => {
                    self.report_uncompared(uncompared::of_lost_data(entry, site));
                    continue;
                }
                // The deployer that could not be built has been reported.
                Fate::Unknown | Fate::Kept => continue,
            };
            self.record(entry, site, action, Vec::new(), review.loss_of_deletion(entry, &cause));
            let is_reported = action == Action::Delete && !survives && !is_accepted(review.settings, manifest, site);
            self.effects.deleted.extend(is_reported.then_some((site, *entry)));
        }
    }

    /// Returns whether the current version of a deployer has any known object.
    fn is_partly_built(&self, old: &'a Deployer) -> bool {
        let has_entry = |new: &Deployer| self.review.new.entries.iter().any(|entry| key(entry.deployer) == key(new));
        self.successors.of(old).is_some_and(has_entry)
    }

    /// Warns about orphaned data that a later change can delete. The files lack it then, so no review would show that.
    fn warn_if_tracked(&mut self, entry: &Entry<'a>, site: &'a Site) {
        let (review, Entry { manifest, deployer, .. }) = (self.review, *entry);
        let remains = !matches!(self.successors.fate_of_deployer(deployer), Fate::Deleted(_));
        let is_at_risk = remains && !deployer.is_unused() && deployer.endangers_orphan(manifest);
        if review.settings.reviews && is_at_risk && review.loss_of_deletion(entry, "").is_some() {
            let message = format!(
                "{} does not prune it, but still tracks it, so deleting or renaming that Application can delete it; \
                add the sync option Delete=false in an earlier change, and sync it",
                deployer.name
            );
            let severity =
                if is_accepted(review.settings, manifest, site) { Severity::Note } else { Severity::Warning };
            let finding = entry.finding(Diagnostic::new(severity, "", message));
            self.effects.warn(&site.name, manifest.qualified_name(), finding);
        }
    }

    /// Lists the objects that are deleted with their Namespace or their CRD, whatever their own deployers do.
    fn delete_contents(&mut self) {
        let review = self.review;
        for (container_site, container) in std::mem::take(&mut self.containers) {
            let cause = format!("{} is deleted, which deletes it", container.qualified_name());
            for (position, entry) in review.old.entries.iter().enumerate() {
                let site = review.pairing.site(entry.deployer);
                if !site.may_overlap(container_site) {
                    continue;
                }
                if !contains(container, &entry.manifest.value, review.settings) {
                    self.delete_rendered_contents(entry, site, container);
                    continue;
                }
                let name = entry.manifest.qualified_name();
                let is_listed = |change: &Change| change.cluster == site.name && change.object == name;
                if self.effects.changes.iter().any(|it| is_listed(it) && it.action <= Action::Recreate) {
                    continue;
                }
                let is_replaced = |it: &mut Change| is_listed(it) && it.action != Action::Unknown;
                let fields = self.effects.changes.extract_if(.., is_replaced).flat_map(|it| it.fields).collect();
                let action = if review.pairing.is_paired(position) { Action::Recreate } else { Action::Delete };
                self.record(entry, site, action, fields, review.loss_of_deletion(entry, &cause));
            }
        }
    }

    /// Warns about the data that an Application renders into a deleted container.
    fn delete_rendered_contents(&mut self, entry: &Entry<'a>, site: &'a Site, container: &Manifest) {
        let review = self.review;
        let preview = platform::is_application(&entry.manifest.value).then(|| review.renderings.before(entry));
        let Some(mut preview) = preview.flatten() else { return };
        preview.objects.retain(|object| contains(container, object, review.settings));
        let loss = rendered::of_deletion(&preview, &format!("{} is deleted", container.qualified_name()));
        let name = entry.manifest.qualified_name();
        let is_listed = |it: &Change| it.cluster == site.name && it.object == name;
        if loss.is_some() && !self.effects.changes.iter().any(|it| is_listed(it) && it.loses_data) {
            let listed = self.effects.changes.extract_if(.., |it| is_listed(it) && it.action == Action::Change);
            let fields = listed.flat_map(|it| it.fields).collect();
            self.record(entry, site, Action::Change, fields, loss);
        }
    }

    fn fate(&self, old: &Entry<'a>, is_retained: bool) -> Fate {
        let is_left_by_helm = || {
            old.helm_output() == Some(HelmOutput::Retained)
                && self.review.new.entries.iter().any(|new| new.helm_output().is_some())
        };
        // A release that moves and changes is rendered as an upgrade, which lacks the hooks of only an installation.
        let runs_again = |new: &'a Deployer| {
            old.manifest.phase == Some(Phase::Install)
                && !old.deployer.is_uninstalled_by(new)
                && self.successors.operation(new) == Operation::Install
                && new.deletes_hook(&old.manifest.value, Operation::Install)
        };
        match self.successors.fate(old.deployer, &old.manifest.value, is_retained) {
            Fate::Orphaned if self.successors.of(old.deployer).is_some_and(runs_again) => {
                Fate::Deleted(Trigger::Removal)
            }
            Fate::Deleted(_) if !old.deployer.tracks(old.manifest) || is_left_by_helm() => Fate::Orphaned,
            fate => fate,
        }
    }

    /// Records the deletion of an object if it is a Namespace or a CRD.
    fn add_container(&mut self, entry: &Entry<'a>, site: &'a Site) {
        let is_container = entry.manifest.kind() == "Namespace" || is_crd(&entry.manifest.value);
        if self.review.settings.reviews && is_container && !entry.deployer.is_unused() {
            self.containers.push((site, entry.manifest));
        }
    }

    /// Lists a change, and warns if it destroys data or may do so.
    fn record(
        &mut self,
        entry: &Entry<'a>,
        site: &'a Site,
        action: Action,
        fields: Vec<FieldChange>,
        loss: Option<Loss>,
    ) {
        let Entry { manifest, deployer, .. } = *entry;
        let settings = self.review.settings;
        let is_accepted = is_accepted(settings, manifest, site);
        // Without a review, only a deployer is known to prune, but a removed CRD is always reported.
        let is_reported = settings.reviews || deployer.tool != Tool::User || is_crd(&manifest.value);
        if action <= Action::Recreate {
            self.add_container(entry, site);
        }
        let loses_data = matches!(loss, Some(Loss::Data(_)));
        // The edit of a leftover matters only if something outside the repository applies it and data is at risk.
        let is_listed = !deployer.is_unreached() || loses_data || settings.reviews && loss.is_some();
        match loss.filter(|_| is_reported) {
            Some(Loss::Data(sentence)) => {
                let mut message = match site {
                    _ if is_crd(&manifest.value) && sentence.starts_with(REMOVED) => {
                        "the CRD is no longer in the files; deleting it deletes its custom resources".to_owned()
                    }
                    Site { name, is_cluster: true, .. } => format!("data loss in the cluster {name}: {sentence}"),
                    _ => format!("data loss: {sentence}"),
                };
                message.extend(deployer.doubt.map(|doubt| format!("; {}", doubt.reason())));
                let severity = if is_accepted { Severity::Note } else { Severity::Warning };
                let finding = entry.finding(Diagnostic::new(severity, "", message));
                self.effects.warn(&site.name, manifest.qualified_name(), finding);
            }
            Some(Loss::Unknown) => self.report_uncompared(uncompared::of_controller(entry, site)),
            Some(Loss::Unproven(field)) => self.report_uncompared(uncompared::of_field(entry, site, &field)),
            None => {}
        }
        let changes = if is_listed { &mut self.effects.changes } else { &mut self.effects.unlisted };
        changes.push(Change {
            cluster: site.name.clone(),
            deployer: deployer.name.clone(),
            object: manifest.qualified_name(),
            action,
            fields,
            loses_data,
            is_accepted,
        });
        if !is_listed && settings.reviews && self.unlisted.insert(&deployer.top().name) {
            let message =
                format!("the changes of {} are not listed: {}", deployer.top().name, Doubt::Unreached.reason());
            self.effects.findings.push(manifest.finding(Diagnostic::new(Severity::Note, "", message)));
        }
    }

    /// Lists something whose effects are unknown, unless it is listed already.
    fn report_uncompared(&mut self, Uncompared { name, site, mut finding }: Uncompared<'a>) {
        let settings = self.review.settings;
        if !settings.reviews || !self.uncompared.insert((site, name.clone())) {
            return;
        }
        let is_accepted = settings.accepted.iter().any(|accepted| names(accepted, &name, &site.name));
        let cluster = if site.is_cluster { format!(" in the cluster {}", site.name) } else { String::new() };
        finding.message = format!("{NOT_COMPARED}{name}{cluster}: {}", finding.message);
        self.effects.add_unknown(name, &site.name, finding, is_accepted, settings);
    }
}

/// Returns why the cluster may lack a setting of the files that would prevent the deletion of an object.
fn lag_behind_files(Entry { manifest, deployer, .. }: &Entry) -> Option<&'static str> {
    let object = &manifest.value;
    if deployer.may_be_outdated() {
        Some("the parent of its deployer does not update every setting, so pruning may be enabled in the cluster")
    } else if has_protection(object) && deployer.may_lack_protection(object) {
        Some("it may never be updated, so the cluster may lack the protection that it has in Git")
    } else if has_protection(object) && deployer.syncs_by_hand() {
        Some("its Application is synced by hand, so the cluster may lack the protection that it has in Git")
    } else {
        None
    }
}

/// Returns whether an object is in a Namespace, or is a custom resource of a CRD.
fn contains(container: &Manifest, member: &Value, settings: &Settings) -> bool {
    let (group, _, kind) = type_of(member);
    if is_crd(&container.value) {
        return defined_type(&container.value) == Some((group, kind));
    }
    match (member.namespace(), is_namespaced(member)) {
        (_, Some(false)) | ("", None) => false,
        ("", Some(true)) => container.name() == settings.options.namespace,
        (namespace, _) => container.name() == namespace,
    }
}

impl<'a> Review<'a> {
    /// Returns the previous and the current autoscaler of a workload.
    fn autoscalers(&self, workload: &Value, site: &Site) -> [Option<&'a Value>; 2] {
        let shares_cluster = |other: &Site| other.may_overlap(site) || !other.is_cluster && !site.is_cluster;
        let find = |entries: &'a [Entry<'a>], site_of: &dyn Fn(&'a Deployer) -> &'a Site| {
            let own = entries.iter().filter(|entry| site_of(entry.deployer) == site);
            let others = entries.iter().filter(|entry| shares_cluster(site_of(entry.deployer)));
            loss::autoscaler_of(workload, own.chain(others).flat_map(|entry| self.renderings.with_objects(entry)))
        };
        [find(self.old.entries, &|old| self.pairing.site(old)), find(self.new.entries, &|new| &new.site)]
    }

    fn loss_of_deletion(&self, old: &Entry, cause: &str) -> Option<Loss> {
        if !platform::is_application(&old.manifest.value) {
            return loss::of_deletion(old, cause);
        }
        self.renderings.before(old).map_or(Some(Loss::Unknown), |preview| rendered::of_deletion(&preview, cause))
    }

    /// Returns the loss among the objects that an entry deploys, if it were deleted. A certain deletion lists those itself.
    fn loss_of_cascade(&self, old: &Entry, cause: &str) -> Option<Loss> {
        let name = old.manifest.qualified_name();
        let is_declared =
            |it: &Deployer| it.name == name && it.parent.as_deref().is_some_and(|it| key(it) == key(old.deployer));
        let is_deleted = |deployer: &Deployer| {
            let mut cascading = deployer.lineage().take_while(|it| it.deletes(&Value::Null, Removal::Cascade));
            cascading.any(is_declared)
        };
        let objects = self.old.entries.iter().filter(|it| is_deleted(it.deployer));
        let objects = objects.filter(|it| it.deployer.deletes(&it.manifest.value, Removal::Cascade));
        let mut is_unknown = self.old.deployers.iter().any(|it| it.is_incomplete() && is_deleted(it));
        for entry in objects {
            match self.loss_of_deletion(entry, cause) {
                Some(Loss::Data(_)) => {
                    return Some(Loss::Data(format!("{cause}, together with {}", entry.manifest.qualified_name())));
                }
                loss => is_unknown |= loss.is_some(),
            }
        }
        is_unknown.then_some(Loss::Unknown)
    }

    /// Returns the loss from an update that the server accepts. The validation reports the breaking changes of a CRD itself.
    fn loss_of_update(&self, before: &Entry, after: &Entry, is_validated: bool) -> Option<Loss> {
        let (old, new) = (&before.manifest.value, &after.manifest.value);
        if self.renderings.is_affected(after) {
            let Some((previous, current)) = self.renderings.before(before).zip(self.renderings.after(after)) else {
                return Some(Loss::Unknown);
            };
            let name = before.manifest.qualified_name();
            let mut of_charts = self.old.entries.iter().filter(|entry| entry.deployer.name == name);
            return rendered::of_update(
                Version { application: old, preview: &previous },
                Version { application: new, preview: &current },
                of_charts.any(|entry| entry.has_password() || loss::is_at_stake(&entry.manifest.value)),
                &|workload| self.autoscalers(workload, &after.deployer.site),
            );
        }
        let on_deletion = |cause: &str| self.loss_of_deletion(before, cause);
        self.settings.reviews.then(|| loss::of_update([old, new], is_validated, on_deletion)).flatten()
    }

    /// Returns why the cluster may reject the update of a current entry although no rejection was seen here.
    fn doubt_about_update(&self, position: usize) -> Option<&'static str> {
        let object = &self.new.entries[position].manifest.value;
        if loss::has_unknown_controller(object) {
            return Some("its operator may have a webhook");
        }
        (self.updates.get(position) != Some(&UpdateResult::Validated)).then_some("its update is not validated")
    }
}
