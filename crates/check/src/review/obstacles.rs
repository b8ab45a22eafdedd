//! The reasons why a deployer or a workload fails after a change, although the server accepts each of its objects.

use super::ciphertext::{damaged_entries, is_ciphertext, moved_ciphertext};
use super::edits::changed_fields;
use super::fate::Successors;
use super::project::Projects;
use super::waits::{self, Waits};
use super::watched::Watched;
use super::{Review, diff, is_accepted, loss, names, namespaces, ownership, prerequisites};
use crate::field;
use crate::finding::{Diagnostic, Finding, Severity};
use crate::input::files::KUSTOMIZATIONS;
use crate::input::origin::scalar_text;
use crate::inventory::replica::existing_claim;
use crate::inventory::{Deployer, Entry, Hazard, Method, Retained, Tool, Update, has_argo_option, has_flux_option};
use crate::proof::{Doubt, Judgement};
use crate::unknown::has_placeholder;
use crate::upgrade::is_default_class;
use kinds::quantity::Quantity;
use object::Value;
use std::borrow::Cow;
use std::collections::{HashMap, HashSet};
use std::path::Path;

/// Returns the obstacles that the change introduces.
pub(super) fn find<'a>(review: &Review<'a>, successors: &Successors<'a>) -> Vec<Finding> {
    let [old_projects, projects] = [review.old, review.new].map(|revision| Projects::new(revision.entries));
    let mut copies: HashMap<_, Vec<usize>> = HashMap::new();
    for (position, entry) in review.new.entries.iter().enumerate() {
        copies.entry((&entry.deployer.site, review.identity(entry))).or_default().push(position);
    }
    let mut known_namespaces = namespaces::known(review);
    let [old_waits, waits] = [review.old, review.new].map(|revision| Waits::new(revision.deployers));
    let mut late = prerequisites::late(review, &waits);
    let quotas = Vec::from_iter(review.new.entries.iter().filter(|entry| entry.manifest.kind() == "ResourceQuota"));
    let mut findings = Vec::new();
    for (position, entry) in review.new.entries.iter().enumerate() {
        let Entry { manifest, deployer, .. } = *entry;
        let before = review.previous(position);
        if deployer.is_unused() && before.is_none() {
            findings.extend(unlisted_file(review, entry));
        }
        if deployer.is_unused() || deployer.request(manifest).update == Update::Skip {
            findings.extend(before.and_then(|before| skipped_edit(before, entry)));
            continue;
        }
        let denial = projects.deny_object(entry);
        let mut warnings =
            Vec::from_iter(denial.filter(|_| before.and_then(|old| old_projects.deny_object(old)).is_none()));
        warnings.extend(before.and_then(|before| remaining_hook(review, before, entry)));
        warnings.extend(before.and_then(|before| unapplied_hook(before, entry)));
        warnings.extend(before.and_then(|before| retained_edit(before, entry)));
        let existing = before.map(|before| Cow::Borrowed(&before.manifest.value));
        let existing = existing.or_else(|| existing_claim(review.old, review.pairing, entry).map(Cow::Owned));
        warnings.extend(existing.and_then(|existing| unproven_resize(review, &existing, entry)));
        warnings.extend(before.and_then(|before| lost_substitution(before, entry)));
        if before.is_none() {
            warnings.extend(moved_ciphertext(review, entry));
            warnings.extend(standing_hazard(review, entry));
            warnings.extend(prerequisites::unconsumed_claim(review, entry));
        }
        warnings.extend(namespaces::absent(entry, &mut known_namespaces));
        warnings.extend(late.remove(&position));
        if is_ciphertext(entry) && !before.is_some_and(is_ciphertext) {
            warnings
                .push(format!("{} is not known to decrypt it, so the cluster gets SOPS's ciphertext", deployer.name));
        }
        warnings.extend(damaged_entries(review, before, entry));
        let never_runs = |entry: &Entry| entry.deployer.has_unknown_phase(&entry.manifest.value);
        if never_runs(entry) && !before.is_some_and(never_runs) {
            warnings.push("Argo CD never runs this hook, because it names no phase such as PreSync".to_owned());
        }
        if forces_apply(entry) && !before.is_some_and(forces_apply) {
            let cause = "Argo CD 3.2 and later fail on it: --force cannot be used with --server-side";
            warnings.push(format!("{cause}; remove Force=true, or add ServerSideApply=false"));
        }
        let copies = copies.get(&(&deployer.site, review.identity(entry))).map_or(&[][..], Vec::as_slice);
        if before.is_some_and(|before| before.manifest.value != manifest.value)
            && copies.iter().all(|copy| waits::waits_for_itself(&review.new.entries[*copy]))
        {
            let cause = "it deploys itself, and its previous settings no longer build it, so this change never arrives";
            warnings.push(format!("{cause}; keep the previous files until it has the new settings"));
        }
        let conflict = ownership::conflict(review, successors, before, entry, copies);
        let of_gap = if review.settings.require_coverage { Severity::Warning } else { Severity::Note };
        let quota = unchecked_quota(&quotas, before, entry).map(|message| (of_gap, message));
        for (severity, message) in
            warnings.into_iter().map(|message| (Severity::Warning, message)).chain(conflict).chain(quota)
        {
            let severity =
                if is_accepted(review.settings, manifest, &deployer.site) { Severity::Note } else { severity };
            let judgement = Judgement::of(severity, deployer.doubt);
            findings.push(manifest.finding(Diagnostic::new(judgement.severity, "", judgement.explain(&message))));
        }
    }

    let mut known = HashSet::new();
    for old in review.old.deployers {
        let obstacles = old_projects.deny_application(old).into_iter().chain(old_waits.deadlock(old));
        known.extend(obstacles.map(|obstacle| (review.key_of_previous(old), obstacle)));
    }
    let mut watched = Watched::default();
    for new in review.new.deployers {
        let Some(place) = &new.place else { continue };
        let denial = projects.deny_application(new).or_else(|| watched.ignores(review, new));
        let obstacles = denial.into_iter().chain(waits.deadlock(new)).chain(first_guess(review, new));
        for obstacle in obstacles.filter(|obstacle| !known.contains(&(super::key(new), obstacle.clone()))) {
            let is_accepted = review.settings.accepted.iter().any(|name| names(name, &new.name, &new.home().name));
            let severity = if is_accepted { Severity::Note } else { Severity::Warning };
            findings.push(place.finding(severity, format!("{}: {obstacle}", new.name)));
        }
    }
    findings.dedup();
    findings
}

/// Reports a path that exists only below a subdirectory, if all previous paths start at the top of the repository.
fn first_guess(review: &Review, new: &Deployer) -> Option<String> {
    let is_guessed = |deployer: &Deployer| deployer.doubt == Some(Doubt::GuessedSource);
    let known = || review.old.deployers.iter().filter(|old| !old.paths.is_empty());
    let is_first = is_guessed(new) && !new.parent.as_deref().is_some_and(is_guessed);
    (is_first && known().next().is_some() && !known().any(|old| is_guessed(old)))
        .then(|| Doubt::GuessedSource.reason().to_owned())
}

/// Reports a new object that nothing deploys, although it lies beside one that a kustomization or a deployer has.
fn unlisted_file(review: &Review, added: &Entry) -> Option<Finding> {
    let is_namesake =
        |old: &Entry| (old.manifest.kind(), old.manifest.name()) == (added.manifest.kind(), added.manifest.name());
    if review.pairing.removed(review.old).any(|(_, old)| is_namesake(old)) {
        return None;
    }
    // An unused kustomization can include a file that a deployer applies too.
    let is_copy = |other: &Entry| other.manifest.file() == added.manifest.file() && !other.deployer.is_unreached();
    if review.new.entries.iter().any(is_copy) {
        return None;
    }
    let directory = Path::new(added.manifest.file()).parent();
    let mut in_use =
        review.new.entries.iter().filter(|entry| !entry.deployer.is_unreached() && !entry.is_applied_by_hand());
    if !in_use.any(|entry| Path::new(entry.manifest.file()).parent() == directory) && !is_below_overlay(review, added) {
        return None;
    }
    let is_accepted = is_accepted(review.settings, added.manifest, &added.deployer.site);
    let severity = if is_accepted { Severity::Note } else { Severity::Warning };
    let message = "it is new, but nothing deploys it; list its file or its directory in a kustomization";
    Some(added.manifest.finding(Diagnostic::new(severity, "", message)))
}

/// Returns whether the root of a leftover, other than a chart, is below the directory of a deployed kustomization.
fn is_below_overlay(review: &Review, leftover: &Entry) -> bool {
    let root = leftover.deployer.root_file.as_deref().filter(|file| !file.ends_with("Chart.yaml"));
    let directories = root.into_iter().flat_map(|file| file.ancestors().skip(2));
    let mut files = directories.flat_map(|directory| KUSTOMIZATIONS.map(|name| directory.join(name)));
    files.any(|file| review.new.deployers.iter().any(|it| !it.is_unreached() && it.files.contains(&file)))
}

/// Reports the edit of an object that its deployer does not update.
fn skipped_edit(before: &Entry, after: &Entry) -> Option<Finding> {
    let is_skipped = before.deployer.request(before.manifest).update == Update::Skip && !after.deployer.is_unreached();
    let field = is_skipped.then(|| changed_fields(&before.manifest.value, &after.manifest.value))?.pop_first()?;
    let message = format!("{} does not apply this edit, because it skips the existing object", after.deployer.name);
    Some(after.manifest.finding(Diagnostic::new(Severity::Note, &field, message)))
}

/// Reports a new or edited object in a namespace with one of `quotas`. Only the cluster knows how much of that is in use.
fn unchecked_quota(quotas: &[&Entry], before: Option<&Entry>, after: &Entry) -> Option<String> {
    let object = &after.manifest.value;
    let applies = |quota: &&&Entry| {
        quota.deployer.site.may_overlap(&after.deployer.site) && quota.manifest.value.namespace() == object.namespace()
    };
    let quota = quotas.iter().find(applies)?.manifest.name();
    before
        .is_none_or(|old| old.manifest.value.get("spec") != object.get("spec"))
        .then(|| format!("not checked: whether the namespace stays within ResourceQuota {quota}"))
}

/// Reports a claim that grows, if the files lack its class. The server has then only assumed that the class allows it.
fn unproven_resize(review: &Review, before: &Value, after: &Entry) -> Option<String> {
    let claim = (after.manifest.kind() == "PersistentVolumeClaim").then_some(&after.manifest.value)?;
    let sizes = [before, claim].map(|it| it.at(&["spec", "resources", "requests", "storage"]));
    let [old, new] = sizes.map(|size| Quantity::parse(&scalar_text(size?)?).ok());
    let may_grow = old.zip(new).map_or(sizes[0] != sizes[1], |(old, new)| old < new);
    let class = claim.str_at(&["spec", "storageClassName"]);
    let is_class = |Entry { manifest, deployer, .. }: &Entry| {
        manifest.kind() == "StorageClass"
            && class.map_or_else(|| is_default_class(&manifest.value), |class| class == manifest.name())
            && deployer.site.may_overlap(&after.deployer.site)
            && !deployer.is_unused()
    };
    // The server rejects the growth of a claim whose class is empty.
    if !may_grow || class == Some("") || review.new.entries.iter().any(is_class) {
        return None;
    }
    let class = class.map_or("the default StorageClass".to_owned(), |name| format!("StorageClass {name}"));
    Some(format!("resizing fails unless {class}, which is not among the files, allows expansion"))
}

/// Reports a field whose variable Flux has substituted only before the change.
fn lost_substitution(before: &Entry, after: &Entry) -> Option<String> {
    let (old, new) = (&before.manifest.value, &after.manifest.value);
    let substitutes = |entry: &Entry| {
        entry.deployer.object.at(&["spec", "postBuild"]).is_some()
            && !has_flux_option(&entry.manifest.value, "substitute", "disabled")
    };
    if !substitutes(before) || substitutes(after) {
        return None;
    }
    let previous: HashMap<_, _> = field::leaves("", old).into_iter().collect();
    let is_left = |(name, value): &(String, &Value)| {
        previous.get(name).is_some_and(|old| old != value)
            && value.as_str().is_some_and(|text| has_placeholder(text) || text.contains("${"))
    };
    let (name, _) = field::leaves("", new).into_iter().find(is_left)?;
    Some(format!("the variable in {name} is no longer substituted, so it is deployed as written"))
}

/// Reports the hazard of a new object. The comparison reports that of an existing one as a loss.
fn standing_hazard(review: &Review, added: &Entry) -> Option<String> {
    let name = &added.deployer.name;
    Some(match added.added_hazard(None)? {
        Hazard::Rejection(_)
            if added.deployer.may_replace_in_upgrades()
                && review.pairing.installs_with_apply(added.deployer, review.old.deployers) =>
        {
            return None;
        }
        Hazard::Rejection(cause) => format!("{name} replaces it in each later rollout, which fails {cause}"),
        _ if loss::data_of(added).is_none() => return None,
        Hazard::DeletionOnFailure(cause) => format!("a later rollout of {name} can delete its data: {cause}"),
        Hazard::Regeneration => format!("each later sync of {name} replaces the values that its chart generates"),
        Hazard::Deletion(cause) => format!("a later rollout of {name} deletes its data: {cause}"),
    })
}

/// Reports an edit of a hook whose object stays as the installation has created it. A Job or a Pod has done its work.
fn unapplied_hook(before: &Entry, after: &Entry) -> Option<String> {
    let (old, new) = (&before.manifest.value, &after.manifest.value);
    let is_unapplied = after.is_left_as_installed(before)
        && after.deployer.leaves_hook(old)
        && !["Job", "Pod"].contains(&after.manifest.kind())
        && !after.manifest.has_generated_data
        && changed_fields(old, new).iter().any(|field| !field.starts_with("metadata."));
    is_unapplied.then(|| "an upgrade does not run this hook, so the cluster keeps its previous content".to_owned())
}

/// Reports an edit of a field whose live value Argo CD keeps. A value that a chart generates is meant to be kept.
fn retained_edit(before: &Entry, after: &Entry) -> Option<String> {
    let (old, new) = (&before.manifest.value, &after.manifest.value);
    let is_updated = after.deployer.random_inputs.is_empty() && !after.deployer.runs_as_hook(new);
    let aligned = Retained::of(after.deployer, new).align(old, new).filter(|_| is_updated)?;
    let retained = changed_fields(old, &aligned);
    // Removing such a field hands it over to the cluster, which is the purpose of the option.
    let mut edits = diff::differences("", old, new).into_iter().filter(|edit| edit.new.is_some());
    let field = edits.find(|edit| retained.contains(&edit.field))?.field;
    Some(format!("the edit of {field} is never applied, because RespectIgnoreDifferences=true keeps the live value"))
}

/// Returns whether Argo CD passes two options for an object that kubectl refuses together.
fn forces_apply(Entry { manifest, deployer, .. }: &Entry) -> bool {
    deployer.tool == Tool::Argo
        && deployer.request(manifest).method == Method::ServerSide
        && has_argo_option(&manifest.value, "Force=true")
}

/// Reports a hook that Helm creates while the object of its last run exists.
fn remaining_hook(review: &Review, before: &Entry, after: &Entry) -> Option<String> {
    let remains = after.deployer.is_release()
        && review.pairing.is_synced(after.deployer)
        && after.deployer.runs_as_hook(&after.manifest.value)
        && after.deployer.reuses_hook(&before.manifest.value, &after.manifest.value);
    remains.then(|| "the upgrade fails if this hook exists; its deletion policy lacks before-hook-creation".to_owned())
}
